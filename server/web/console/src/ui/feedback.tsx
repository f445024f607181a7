import type { UseQueryResult } from '@tanstack/react-query';
import { useEffect, type ReactNode } from 'react';
import { localTime } from '../lib/format';
import { t } from '../lib/preferences';
import { createStore, useStore } from '../lib/store';

/** "bad" is red, and is reserved for trouble. */
export type Tone = 'good' | 'warn' | 'bad' | 'info' | 'neutral';

export function Badge({ tone = 'neutral', children }: { tone?: Tone; children: ReactNode }): ReactNode {
  return <span className={`badge ${tone}`}>{children}</span>;
}

export function Notice({ tone = 'info', children }: { tone?: Tone; children: ReactNode }): ReactNode {
  return (
    <div className={`notice ${tone}`} role={tone === 'bad' ? 'alert' : 'status'}>
      {children}
    </div>
  );
}

export function Failure({ error }: { error: Error | null }): ReactNode {
  return error && <Notice tone="bad">{error.message}</Notice>;
}

export function Empty({ children }: { children: ReactNode }): ReactNode {
  return <p className="empty">{children}</p>;
}

export function Loading(): ReactNode {
  return (
    <p className="empty" aria-busy="true">
      {t('Loading…', '加载中…')}
    </p>
  );
}

export function Unreachable({ nodes }: { nodes?: number[] }): ReactNode {
  if (!nodes?.length) return null;
  const ids = nodes.join(', ');
  return (
    <Notice tone="warn">{t(`Incomplete: no response from node ${ids}.`, `结果不完整：节点 ${ids} 没有响应。`)}</Notice>
  );
}

/** Renders the data of a query. After a failed refresh the old data stays, marked as stale. */
export function Loaded<T>({
  query,
  children,
}: {
  query: UseQueryResult<T>;
  children: (data: T) => ReactNode;
}): ReactNode {
  const since = localTime(new Date(query.dataUpdatedAt)).slice(11, 19);
  return (
    <>
      {query.error && (
        <Notice tone="bad">
          <span>
            {query.error.message}{' '}
            {query.data !== undefined && t(`Showing data from ${since}.`, `当前显示 ${since} 的数据。`)}
          </span>
          <button onClick={() => query.refetch()}>{t('Retry', '重试')}</button>
        </Notice>
      )}
      {query.isPending && <Loading />}
      {query.data !== undefined && children(query.data)}
    </>
  );
}

export const toast = createStore<{ text: string } | null>(null);

export function Toast(): ReactNode {
  const current = useStore(toast);
  useEffect(() => {
    const timer = setTimeout(() => toast.set(null), 8000);
    return () => clearTimeout(timer);
  }, [current]);
  return (
    <div className="toast" aria-live="polite">
      {current && <p>{current.text}</p>}
    </div>
  );
}
