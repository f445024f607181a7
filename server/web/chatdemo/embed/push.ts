// Web Push. The subscription belongs to a service worker of the app, since a frame of another site may not ask for one.
// This file is loaded when it is needed, and is built alone, so it can share no state with the others but what it is given.
import type { Session } from './messages.js';
import type { Registration, Registry } from './traces.js';

export async function subscribe(publicKey: unknown, given?: ServiceWorkerRegistration): Promise<PushSubscription> {
  if (typeof publicKey !== 'string' || !publicKey) throw new TypeError('registerPush takes the public key that wkim-push --web-key prints.');
  if (!window.PushManager || !navigator.serviceWorker) throw new Error('This browser has no Web Push here. The page needs https.');
  const worker = given ?? (await navigator.serviceWorker.getRegistration() && await navigator.serviceWorker.ready);
  if (!worker) throw new Error('Register a service worker for this page before you call registerPush.');
  return worker.pushManager.subscribe({ userVisibleOnly: true, applicationServerKey: publicKey.trim() });
}

function note({ items, key }: Registry, one?: Registration): void {
  if (one) items[key] = JSON.stringify(one);
  else delete items[key];
}

/** The registration is noted before it is sent, because its response can be lost. */
export function register(registry: Registry, session: Session | undefined, subscription: PushSubscription): Promise<void> {
  if (!session) throw new Error('Nobody is signed in to the chat, or the app cannot be reached.');
  const [before, { endpoint, keys }] = [registry.read(), subscription.toJSON()];
  const body = { device_id: before?.uid === session.uid ? before.body.device_id : `web-${crypto.randomUUID()}`, provider: 'web', endpoint, ...keys };
  note(registry, { uid: session.uid, body });
  return registry.post(session, 'push/register', body);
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
