import { ArrowRightStartOnRectangleIcon, Bars3Icon, MagnifyingGlassIcon } from '@heroicons/react/24/outline';
import { useEffect, useRef, useState, type ReactNode } from 'react';
import { Link, useLocation } from 'wouter';
import { request } from '../lib/api';
import { language, t, theme } from '../lib/preferences';
import { can, session } from '../lib/session';
import { useStore } from '../lib/store';
import { url } from '../lib/url';
import { HealthBadge } from '../pages/Overview';
import { toast, Toast } from '../ui/feedback';
import { submitted } from '../ui/forms';
import { Brand, Preferences } from './common';
import { CurrentPage } from './CurrentPage';
import { menu } from './routes';
import { SignIn } from './SignIn';

function SearchBox(): ReactNode {
  const [path, navigate] = useLocation();
  const input = useRef<HTMLInputElement>(null);
  useEffect(() => {
    function focus(event: KeyboardEvent): void {
      if (event.key !== '/' || (event.target as Element).closest('input, textarea, select, dialog')) return;
      event.preventDefault();
      input.current?.focus();
      input.current?.select();
    }
    addEventListener('keydown', focus);
    return () => removeEventListener('keydown', focus);
  }, []);
  useEffect(() => {
    if (path !== '/search') input.current?.form?.reset();
  }, [path]);
  const label = t('Search for a uid, channel or message ID', '搜索 UID、频道或消息 ID');
  return (
    <form
      role="search"
      className="search"
      onSubmit={(event) => navigate(url('/search', { q: submitted(event).q.trim() }))}
    >
      <MagnifyingGlassIcon />
      <input
        ref={input}
        name="q"
        type="search"
        required
        autoComplete="off"
        autoCapitalize="none"
        aria-label={label}
        placeholder={label}
      />
      <kbd aria-hidden>/</kbd>
    </form>
  );
}

function Navigation({ open, onNavigate }: { open: boolean; onNavigate: () => void }): ReactNode {
  const [path] = useLocation();
  return (
    <nav className={open ? 'open' : undefined}>
      {menu().map(({ title, entries }) => {
        const allowed = entries.filter((entry) => can(entry.grant));
        return (
          allowed.length > 0 && (
            <div key={entries[0].path}>
              {title && <p>{title}</p>}
              {allowed.map((entry) => (
                <Link
                  key={entry.path}
                  href={entry.path}
                  onClick={onNavigate}
                  aria-current={path === entry.path || entry.details?.[path] ? 'page' : undefined}
                >
                  <entry.icon />
                  {entry.title}
                </Link>
              ))}
            </div>
          )
        );
      })}
    </nav>
  );
}

function signOut(): void {
  request('/manager/logout', { method: 'POST', keepalive: true }).catch((error: Error) =>
    toast.set({ text: `${t('Signed out in this browser only:', '仅在此浏览器中退出：')} ${error.message}` }),
  );
  session.set(null);
}

export function App(): ReactNode {
  useStore(language);
  useStore(theme);
  const account = useStore(session);
  const [menuOpen, setMenuOpen] = useState(false);
  if (!account)
    return (
      <>
        <SignIn />
        <Toast />
      </>
    );
  return (
    <div className="shell" key={account.token}>
      <a className="skip" href="#content">
        {t('Skip to content', '跳到正文')}
      </a>
      <header className="topbar">
        <button
          className="quiet menu"
          aria-label={t('Menu', '菜单')}
          aria-expanded={menuOpen}
          onClick={() => setMenuOpen(!menuOpen)}
        >
          <Bars3Icon />
        </button>
        <Brand />
        {can('user:r') && <SearchBox />}
        <span className="grow" />
        {can('overview:r') && <HealthBadge />}
        <Preferences />
        <bdi className="account">{account.username}</bdi>
        <button
          className="quiet"
          aria-label={t('Sign out', '退出登录')}
          title={t('Sign out', '退出登录')}
          onClick={signOut}
        >
          <ArrowRightStartOnRectangleIcon />
        </button>
      </header>
      <Navigation open={menuOpen} onNavigate={() => setMenuOpen(false)} />
      <CurrentPage />
      <Toast />
    </div>
  );
}
