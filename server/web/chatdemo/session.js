// Who is signed in in this tab: sessionStorage, so two tabs can be two people, and the token is in no
// address bar, bookmark or history.  kept.ts has the sign-ins that the tabs share.
import { hasEnded, keep } from './kept.js';

const KEY = 'wkim.session';

export function loadSession() {
  try {
    const s = JSON.parse(sessionStorage.getItem(KEY));
    return s && s.uid && s.token && s.api && !hasEnded(s.signIn) ? s : null;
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

// An entry of the history belongs to the sign-in of its tab, because its address may name the user and whom they talk to.
const entry = () => ({ visited: true, signIn: loadSession()?.signIn });

export function go(path, params = {}, replace = false) {
  const query = new URLSearchParams(params).toString();
  const url = `#${path}${query ? `?${query}` : ''}`;
  history[replace ? 'replaceState' : 'pushState'](entry(), '', url);
}

// For an address to which a link has led.
export function claimAddress() {
  if (history.state?.signIn !== entry().signIn) history.replaceState(entry(), '');
}

// No page can remove an entry of the history, so one of a user who has signed out is emptied when the tab returns to it.
export function isFormerUsersAddress() {
  return hasEnded(history.state?.signIn);
}

// Whether Back or Forward has led to this address, and not a link or the address bar.
export function isRevisited() {
  return Boolean(history.state?.visited);
}
