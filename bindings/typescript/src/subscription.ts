// The browser's side of Web Push, for the adapter and for the element.
//
// A subscription belongs to one service worker and one key of the sender. The browser may end or replace it at any time, and tells
// only the worker, which has no token. So a page remembers the worker and the key, and looks again whenever the user signs in.

/** What it takes to find a subscription again, and to make its successor. */
export interface Subscribed {
  endpoint?: string;
  /** The sender's public key, in base64url. */
  key?: string;
  /** The scope of the service worker. */
  scope?: string;
}

export interface Subscription extends Subscribed {
  /** The fields for `/push/register`. */
  address: { endpoint?: string };
}

/** Returns a function that runs steps one after another, whether or not they fail. */
export function turns(): <T>(step: () => Promise<T>) => Promise<T> {
  let pending: Promise<unknown> = Promise.resolve();
  return (step) => {
    const result = pending.then(step);
    pending = result.catch(() => undefined);
    return result;
  };
}

// A renewal with the old key must not come between the two steps of a change of the key.
const inTurn = turns();

async function workers(): Promise<readonly ServiceWorkerRegistration[]> {
  return typeof navigator !== 'undefined' && navigator.serviceWorker ? navigator.serviceWorker.getRegistrations() : [];
}

function keyOf({ options }: PushSubscription): string | undefined {
  const bytes = options?.applicationServerKey;
  return bytes ? btoa(String.fromCharCode(...new Uint8Array(bytes))).replace(/\+/g, '-').replace(/\//g, '_').replace(/=/g, '') : undefined;
}

export function describe(subscription: PushSubscription, scope?: string, key?: string): Subscription {
  const { endpoint, keys } = subscription.toJSON();
  return { address: { endpoint, ...keys }, endpoint, key: keyOf(subscription) ?? key, scope };
}

/** Asks for permission if that is needed. A subscription with another key is replaced. */
export async function subscribe(publicKey: unknown, given?: ServiceWorkerRegistration): Promise<Subscription> {
  if (typeof publicKey !== 'string' || !publicKey) throw new TypeError('registerPush takes the public key that wkim-push --web-key prints.');
  if (typeof PushManager === 'undefined' || !navigator.serviceWorker) throw new Error('This browser has no Web Push here. The page needs https.');
  const worker = given ?? (await navigator.serviceWorker.getRegistration() && await navigator.serviceWorker.ready);
  if (!worker) throw new Error('Register a service worker for this page before you call registerPush.');
  const options = { userVisibleOnly: true, applicationServerKey: publicKey.trim() };
  // The browser checks the key before it compares it, so a malformed key never costs the subscription that works.
  const subscription = await inTurn(() => worker.pushManager.subscribe(options).catch(async (error: Error) => {
    const former = error.name === 'InvalidStateError' && await worker.pushManager.getSubscription();
    if (!former) throw error;
    await former.unsubscribe();
    return worker.pushManager.subscribe(options);
  }));
  return describe(subscription, worker.scope, options.applicationServerKey);
}

/** The worker that has this very subscription. */
export async function find(endpoint?: string): Promise<{ worker: ServiceWorkerRegistration; subscription: PushSubscription } | undefined> {
  for (const worker of endpoint ? await workers() : []) {
    const subscription = await worker.pushManager.getSubscription();
    if (subscription && subscription.endpoint === endpoint) return { worker, subscription };
  }
  return undefined;
}

/**
 * The subscription that the worker has now, which is made anew if the browser has ended it. This never asks for permission, and never
 * replaces one, because the remembered key may be the older. Undefined if the worker or the permission is gone.
 */
export async function renew({ endpoint, key, scope }: Subscribed): Promise<Subscription | undefined> {
  const candidates = (await workers()).filter((one) => !scope || one.scope === scope);
  const worker = candidates.length === 1 ? candidates[0] : (await find(endpoint))?.worker;
  if (!worker) return undefined;
  const subscription = await inTurn(async () => {
    const existing = await worker.pushManager.getSubscription();
    if (existing || !key || Notification.permission !== 'granted') return existing;
    return worker.pushManager.subscribe({ userVisibleOnly: true, applicationServerKey: key });
  });
  return subscription ? describe(subscription, worker.scope, key) : undefined;
}
