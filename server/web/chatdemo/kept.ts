// Sign-ins that outlast their tab, so that a new tab opens the chats, also without a network. They are in localStorage, tokens
// included. One ends, in all tabs, when its user signs out, after 30 days without use, or when 50 newer ones push it out.
const PREFIX = `wkim.kept:${location.pathname.replace(/index\.html$/, '')}:`;
const KEPT_MAX = 50;
const LIFE_MS = 30 * 86_400_000; // The adapter's cache lasts as long.

export interface Session {
  uid: string;
  token: string;
  api: string;
  robot: string;
  /** The live room of a development server's sample. */
  room?: string;
  /** Why it outlasts its tab: the user has asked for that, or anybody can sign in under that name anyway. */
  kept?: 'asked' | 'open';
}

type Kept = Session & { usedAt: number };

function parse(key: string): Kept | undefined {
  try {
    const session: Kept = JSON.parse(localStorage.getItem(key) ?? '');
    return Date.now() - session.usedAt < LIFE_MS ? session : undefined;
  } catch {
    return undefined;
  }
}

/** Returns them with the newest first, and removes those that have ended. */
function all(): Kept[] {
  const keys = Object.keys(localStorage).filter((key) => key.startsWith(PREFIX));
  const sessions = keys.flatMap((key) => parse(key) ?? []).sort((a, b) => b.usedAt - a.usedAt).slice(0, KEPT_MAX);
  for (const key of keys) if (!sessions.some(({ uid }) => PREFIX + uid === key)) localStorage.removeItem(key);
  return sessions;
}

/** That of this user, or without a uid the one that was used last. */
export function keptSession(uid?: string | null): Session | undefined {
  return all().find((one) => !uid || one.uid === uid);
}

export function hasEnded({ kept, uid }: Session): boolean {
  return Boolean(kept) && !keptSession(uid);
}

export function forget(uid: string): void {
  localStorage.removeItem(PREFIX + uid);
}

/** Notes a use of the session. If the storage is full, it lasts only as long as its tab. */
export function keep(session: Session): void {
  try {
    if (session.kept) localStorage.setItem(PREFIX + session.uid, JSON.stringify({ ...session, usedAt: Date.now() }));
  } catch {
    forget(session.uid);
    session.kept = undefined;
  }
}
