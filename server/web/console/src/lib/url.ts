import { useLocation } from 'wouter';
// The useSearch of 'wouter' decodes the query, which would corrupt ids that contain "%".
import { useSearch } from 'wouter/use-browser-location';

export type Params = Record<string, string | number | undefined>;
type Query = Record<string, string | undefined>;

/** Ids always go in the query, because they may contain "/" or be "..". Empty values are omitted. */
export function url(path: string, params: Params = {}): string {
  const query = Object.entries(params)
    .filter(([, value]) => value !== undefined && value !== '')
    .map(([name, value]) => `${encodeURIComponent(name)}=${encodeURIComponent(value!)}`)
    .join('&');
  return query ? `${path}?${query}` : path;
}

/** The query of the current page, and a function that changes some of it. */
export function useParams(): [Query, (changes: Params) => void] {
  const [path, navigate] = useLocation();
  const params = Object.fromEntries(new URLSearchParams(useSearch()));
  return [params, (changes) => navigate(url(path, { ...params, ...changes }))];
}
