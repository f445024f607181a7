// Asks the app who is signed in.
import type { Fault } from './faults.js';
import type { Session } from './messages.js';

/** The attribute token-url, or the property token. */
export type Source = string | (() => unknown);

/** The session is null if nobody is signed in to the app. */
export type Answer = { session: Session | null; fault?: undefined } | { fault: Fault; isOffline?: boolean };

const ANSWER_MS = 20_000;

/** Elements with the same source share its answers, because a new token may replace the one before it. */
export const underWay = new Map<unknown, Promise<Answer>>();

const failure = (source: Source, why: string, isTemporary?: boolean): { fault: Fault } =>
  ({ fault: { code: 'token_failed', message: `The app could not sign you in to the chat (${typeof source === 'string' ? source : 'token()'}: ${why}).`, isTemporary } });

async function read(source: Source): Promise<Answer> {
  let body;
  if (typeof source === 'string') {
    const response = await fetch(source, { credentials: 'include', cache: 'no-store', headers: { Accept: 'application/json' } });
    const { ok, status } = response;
    if (status === 401 || status === 403) return { session: null };
    if (!ok) return failure(source, `HTTP ${status}`, status >= 500 || status === 408 || status === 429);
    body = await response.json().catch((error) => (error.name === 'SyntaxError' ? {} : Promise.reject(error)));
  } else {
    body = await source();
  }
  if (body === null) return { session: null };
  const { uid, token, device_id: deviceId } = body ?? {};
  const isUid = (typeof uid === 'string' && uid !== '') || Number.isSafeInteger(uid);
  if (!isUid || typeof token !== 'string' || !/^[ -~]+$/.test(token)) return failure(source, 'the answer is not {uid, token}');
  return { session: { uid: String(uid), token, deviceId: deviceId && String(deviceId) } };
}

export function inTime<T>(work: Promise<T>): Promise<T> {
  return Promise.race([work, new Promise<T>((_, reject) => { setTimeout(reject, ANSWER_MS, new Error('timeout')); })]);
}

export function ask(source: Source): Promise<Answer> {
  const answer: Promise<Answer> = underWay.get(source) ?? inTime(read(source))
    .catch((error) => ({ ...failure(source, error?.message ?? error, true), isOffline: error instanceof TypeError || !navigator.onLine }))
    .finally(() => underWay.get(source) === answer && underWay.delete(source));
  underWay.set(source, answer);
  return answer;
}
