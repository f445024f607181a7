// Removes what the browser has of former users: their items, their databases and their push registration.
import { FOLDER } from './frames.js';
import type { Session } from './messages.js';
import { removeItemsOfOthers, scopeOf, storage } from './names.js';
import { call } from './servant.js';

/** A browser has one push registration, which belongs to the user who made it last. */
export interface Registration {
  uid: string;
  body: { device_id: string; endpoint?: string };
  /** The sender's public key and the scope of the service worker, with which the page can subscribe again. */
  key?: string;
  scope?: string;
}

export const registry = {
  items: (storage('localStorage') ?? {}) as Record<string, string>,
  key: `wkim-push ${FOLDER}`,
  read: (): Registration | null => JSON.parse(registry.items[registry.key] ?? 'null'),
  post: (session: Session, path: string, body: object): Promise<void> => call(() => ({ type: 'post', session, path, body })),
};

export type Registry = typeof registry;

/** The name of this browser among the user's devices. It lasts until they sign out, so the next sign-in is another device. */
export function deviceIdOf(uid: string): string {
  try {
    return registry.items[`${scopeOf(FOLDER.origin, uid)}device`] ??= `${Math.random()}`.slice(2);
  } catch {
    return `${performance.timeOrigin}`; // The storage is full, so this page is a device of its own.
  }
}

/** Keeps only what belongs to `users`. `former` is the session that has ended, if it is known. */
export async function removeTraces(users: () => string[], former?: Session): Promise<void> {
  const push = registry.read();
  removeItemsOfOthers(FOLDER.origin, users());
  const removals = [call(() => ({ type: 'clear', users: users() })),
    push && !users().includes(push.uid) && import('./push.js').then(({ unregister }) => unregister(registry, push, former))];
  // An app may leave the page as soon as this settles, so one failure must not end the wait for the other.
  for (const result of await Promise.allSettled(removals)) {
    if (result.status === 'rejected') throw new Error(`The user's data may have stayed in this browser: ${result.reason?.message}`);
  }
}
