import { Component, useEffect, useRef, type ReactNode } from 'react';
import { Redirect, useLocation } from 'wouter';
import { t } from '../lib/preferences';
import { can } from '../lib/session';
import { url, useParams } from '../lib/url';
import { missingGrant } from '../ui/Action';
import { Failure } from '../ui/feedback';
import { Page } from '../ui/layout';
import { menu, V2_PATHS } from './routes';

/** Keeps the menu usable if a page fails to render. */
class ErrorBoundary extends Component<{ children: ReactNode }, { error: Error | null }> {
  state = { error: null };

  static getDerivedStateFromError(error: Error): { error: Error } {
    return { error };
  }

  render(): ReactNode {
    return this.state.error ? <Failure error={this.state.error} /> : this.props.children;
  }
}

function Content({ path }: { path: string }): ReactNode {
  const [params] = useParams();
  if (V2_PATHS[path]) return <Redirect replace to={url(V2_PATHS[path], params)} />;
  const entries = menu().flatMap((group) => group.entries);
  const entry = entries.find((entry) => entry.path === path || entry.details?.[path]);
  if (!entry)
    return (
      <Page
        title={t('Page not found', '页面不存在')}
        hint={t('Choose a page from the menu.', '请从菜单中选择页面。')}
      />
    );
  if (!can(entry.grant)) {
    const home = path === '/' && entries.find((other) => can(other.grant));
    return home ? (
      <Redirect replace to={home.path} />
    ) : (
      <Page title={t('No access', '无权访问')} hint={missingGrant(entry.grant)} />
    );
  }
  const View = entry.details?.[path] ?? entry.page;
  return <View />;
}

export function CurrentPage(): ReactNode {
  const path = useLocation()[0].replace(/(.)\/$/, '$1');
  const main = useRef<HTMLElement>(null);
  useEffect(() => {
    main.current?.focus({ preventScroll: true });
    scrollTo(0, 0);
  }, [path]);
  return (
    <main id="content" ref={main} tabIndex={-1}>
      <ErrorBoundary key={path}>
        <Content path={path} />
      </ErrorBoundary>
    </main>
  );
}
