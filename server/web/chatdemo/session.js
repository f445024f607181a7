// Who is signed in in this tab: sessionStorage, so two tabs can be two people, and the token is in no
// address bar, bookmark or history.  kept.ts has the sign-ins that a new tab may take over.
import { hasEnded, keep } from './kept.js';

const KEY = 'wkim.session';

export function loadSession() {
  try {
    const s = JSON.parse(sessionStorage.getItem(KEY));
    return s && s.uid && s.token && s.api && !hasEnded(s) ? s : null;
  } catch {
    return null;
  }
}

export function saveSession(session) {
  keep(session);
  sessionStorage.setItem(KEY, JSON.stringify(session));
}

export function dropSession() {
  sessionStorage.removeItem(KEY);
}

// '#/chat?uid=alice&channel=team&type=2' -> {path, params}
export function route() {
  const [path, query] = location.hash.replace(/^#/, '').split('?');
  return { path: path || '/', params: new URLSearchParams(query ?? '') };
}

export function go(path, params = {}, replace = false) {
  const query = new URLSearchParams(params).toString();
  const url = `#${path}${query ? `?${query}` : ''}`;
  history[replace ? 'replaceState' : 'pushState']({ visited: true }, '', url);
}

// Whether Back or Forward has led to this address, and not a link or the address bar.
export function isRevisited() {
  return Boolean(history.state?.visited);
}
