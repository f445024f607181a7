// Who is signed in to the demo in this browser. As with the element, a sign-in belongs to the browser: the user's tabs share it, each asks
// whether it still stands, and its end ends them all. The element asks its app, and the demo these records in localStorage.
//
// A record has a token only if the sign-in is to outlast its tabs, so that a new tab opens the chats, also without a network. The token
// goes after 30 days without use. The record ends when its user signs out, or when 50 newer ones push it out.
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
  /** The random id of its sign-in. It is missing if that could not be recorded. */
  signIn?: string;
  /** This browser among the user's devices. */
  deviceId?: string;
}

type Kept = Partial<Session> & { uid: string; usedAt: number };

const randomId = (): string => crypto.getRandomValues(new Uint32Array(3)).join('-');

function parse(key: string): Kept | undefined {
  try {
    return JSON.parse(localStorage.getItem(key) ?? '');
  } catch {
    return undefined;
  }
}

/** Returns them with the newest first, and removes those beyond the limit. */
function all(): Kept[] {
  const keys = Object.keys(localStorage).filter((key) => key.startsWith(PREFIX));
  const records = keys.flatMap((key) => parse(key) ?? []).sort((a, b) => b.usedAt - a.usedAt).slice(0, KEPT_MAX);
  for (const key of keys) if (!records.some(({ uid }) => PREFIX + uid === key)) localStorage.removeItem(key);
  return records;
}

export function isSignedIn(uid: string): boolean {
  return all().some((one) => one.uid === uid);
}

/** The ids of the sign-ins that stand. */
export function signIns(): string[] {
  return all().flatMap(({ signIn }) => signIn ?? []);
}

/** That of this user, or without a uid the one that was used last. It also removes the tokens that have ended. */
export function keptSession(uid?: string | null): Session | undefined {
  const records = all();
  for (const record of records.filter(({ token, usedAt }) => token && Date.now() - usedAt >= LIFE_MS)) {
    delete record.token;
    localStorage.setItem(PREFIX + record.uid, JSON.stringify(record));
  }
  return records.find((one) => one.token && (!uid || one.uid === uid)) as Session | undefined;
}

/** Whether the sign-in with this id is over. */
export function hasEnded(signIn?: string): boolean {
  return signIn !== undefined && !signIns().includes(signIn);
}

export function endSignIn(uid: string): void {
  localStorage.removeItem(PREFIX + uid);
}

/**
 * The server has ended this session, and may have signed out its device. So no new tab takes over either, but the sign-in stands,
 * because the user's other tabs may have a token that works.
 */
export function retire({ uid, token, deviceId }: Session): void {
  const record = parse(PREFIX + uid);
  if (!record) return;
  if (record.token === token) delete record.token;
  if (record.deviceId === deviceId) delete record.deviceId;
  localStorage.setItem(PREFIX + uid, JSON.stringify(record));
}

/** Notes a use of the session, which joins the user's sign-in or begins one. If the storage is full, it belongs to its tab alone. */
export function keep(session: Session): void {
  const { uid } = session;
  const record = parse(PREFIX + uid);
  const [signIn, deviceId] = [record?.signIn ?? randomId(), record?.deviceId ?? randomId()];
  session.deviceId ??= deviceId;
  try {
    localStorage.setItem(PREFIX + uid, JSON.stringify({ ...session.kept ? session : record, uid, signIn, deviceId, usedAt: Date.now() }));
    session.signIn = signIn;
  } catch {
    session.signIn = record?.signIn;
  }
}
