// Web Push. The subscription belongs to a service worker of the app, since a frame of another site may not ask for one.
// This file is loaded when it is needed, and is built alone, so it can share no state with the others but what it is given.
import { renew, type Subscription } from '../../../../bindings/typescript/src/subscription.js';
import type { Session } from './messages.js';
import type { Registration, Registry } from './traces.js';

export { subscribe } from '../../../../bindings/typescript/src/subscription.js';

/** The token and the endpoint of this page's last request, unless that has failed. */
let sent: string | undefined;

function note({ items, key }: Registry, one?: Registration): void {
  if (one) items[key] = JSON.stringify(one);
  else delete items[key];
}

function post(registry: Registry, session: Session, path: string, body: Registration['body']): Promise<void> {
  sent = `${session.token} ${body.endpoint}`;
  return registry.post(session, path, body).catch((error) => {
    sent = undefined;
    throw error;
  });
}

/** The registration is noted before it is sent, because its response can be lost. */
export function register(registry: Registry, session: Session | undefined, { address, key, scope }: Subscription): Promise<void> {
  if (!session) throw new Error('Nobody is signed in to the chat, or the app cannot be reached.');
  const before = registry.read();
  const body = { device_id: before?.uid === session.uid ? before.body.device_id : `web-${crypto.randomUUID()}`, provider: 'web', ...address };
  note(registry, { uid: session.uid, body, key, scope });
  return post(registry, session, 'push/register', body);
}

/**
 * Gives the server the subscription that the browser has now. That is needed with every new token, because the server drops the registrations
 * when the app replaces a registered token, and no token shows whether it is such a one.
 */
export async function reconcile(registry: Registry, current: () => Session | undefined): Promise<void> {
  const known = registry.read();
  if (!known) return;
  const { device_id, endpoint } = known.body;
  const now = await renew({ ...known, endpoint });
  const [session, latest] = [current(), registry.read()]; // The user may have signed out or registered meanwhile.
  if (session?.uid !== known.uid || latest?.body.device_id !== device_id || latest.body.endpoint !== endpoint) return;
  if (sent === `${session.token} ${now?.endpoint}`) return;
  // The note of a subscription that has ended stays, because the user may allow notifications again.
  await (now ? register(registry, session, now) : post(registry, session, 'push/unregister', { device_id }));
}

/** Without the user's token or the server, ending the browser's subscription has the same effect. */
export async function unregister(registry: Registry, { uid, body: { device_id, endpoint } }: Registration, session?: Session): Promise<void> {
  const isRemoved = session?.uid === uid && await registry.post(session, 'push/unregister', { device_id }).then(() => true, () => false);
  const isCurrent = (): boolean => registry.read()?.body.device_id === device_id; // The next user may take the subscription over.
  for (const worker of await navigator.serviceWorker.getRegistrations()) {
    const subscription = await worker.pushManager.getSubscription();
    for (const shown of await worker.getNotifications()) if (shown.data?.message_id && shown.data.channel_id) shown.close();
    if (!isRemoved && isCurrent() && subscription?.endpoint === endpoint) await subscription?.unsubscribe();
  }
  if (isCurrent()) note(registry);
}
