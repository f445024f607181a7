import { QueryClient, useQuery, type UseQueryResult } from '@tanstack/react-query';
import { t } from './preferences';
import { session } from './session';
import { url, type Params } from './url';

export const LIVE_MS = 2000;
const READ_TIMEOUT_MS = 30_000;

export interface Paged<T> {
  items: T[];
  next_cursor?: string | number;
  total?: number;
  unreachable?: number[];
  /** Of a list that is kept in memory: since when nothing is missing. */
  known_since_ms?: number;
}

export class ApiError extends Error {
  /** Status 0 means that there was no response. */
  constructor(
    readonly status: number,
    message: string,
    /** The feature waits for a higher feature level. */
    readonly upgradeNeeded = false,
  ) {
    super(message);
  }
}

export function hasStatus(error: unknown, ...statuses: number[]): boolean {
  return error instanceof ApiError && statuses.includes(error.status);
}

export const queries = new QueryClient({
  defaultOptions: {
    // The server may be on this machine, so the browser's idea of being offline does not count.
    queries: {
      networkMode: 'always',
      refetchOnWindowFocus: false,
      retry: (failures, error) => failures < 1 && hasStatus(error, 0, 502, 503, 504),
    },
    mutations: { networkMode: 'always', gcTime: 0 },
  },
});

session.subscribe(() => queries.clear());

async function errorText(response: Response): Promise<string> {
  const body = await response.json().catch(() => null);
  const text: unknown = t(body?.detail ?? body?.msg, body?.msg) ?? body?.error?.message ?? body?.error;
  return typeof text === 'string' ? text : `HTTP ${response.status} ${response.statusText}`;
}

/** A path without a leading slash is relative to /manager/v1/. */
export async function request(path: string, init: RequestInit = {}): Promise<Response> {
  const current = session.get();
  const response = await fetch(path.startsWith('/') ? path : `/manager/v1/${path}`, {
    ...init,
    cache: 'no-store',
    headers: { ...init.headers, ...(current && { Authorization: `Bearer ${current.token}` }) },
  }).catch(() => {
    throw new ApiError(0, t('The server did not respond.', '服务器没有响应。'));
  });
  if (response.ok) return response;
  if (response.status === 401 && current && current === session.get()) session.set(null);
  throw new ApiError(response.status, await errorText(response), response.headers.has('X-WK-Upgrade-Needed'));
}

export async function get<T>(path: string, params?: Params): Promise<T> {
  return (await request(url(path, params), { signal: AbortSignal.timeout(READ_TIMEOUT_MS) })).json();
}

export async function post<T = unknown>(path: string, body: object = {}): Promise<T> {
  const headers = { 'Content-Type': 'application/json' };
  return (await request(path, { method: 'POST', headers, body: JSON.stringify(body) })).json();
}

export function useApi<T>(
  path: string,
  params: Params = {},
  { every, enabled }: { every?: number; enabled?: boolean } = {},
): UseQueryResult<T> {
  return useQuery({ queryKey: [path, params], queryFn: () => get<T>(path, params), refetchInterval: every, enabled });
}
