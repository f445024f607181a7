// A stand-in for the push service that a test's browser lacks.
import { createECDH, randomBytes } from 'node:crypto';

export const newKey = () => createECDH('prime256v1').generateKeys('base64url');

// It runs in the page. The subscription outlasts a reload in sessionStorage, where a test can end it or take the permission away.
function pretend(keys) {
  const current = () => {
    const { endpoint, key } = JSON.parse(sessionStorage.subscription ?? '{}');
    return endpoint ? { endpoint, toJSON: () => ({ endpoint, keys }), unsubscribe: async () => delete sessionStorage.subscription,
      options: { applicationServerKey: Uint8Array.from(atob(key.replace(/-/g, '+').replace(/_/g, '/')), (one) => one.charCodeAt(0)).buffer } } : null;
  };
  Object.defineProperty(Notification, 'permission', { get: () => sessionStorage.permission ?? 'granted' });
  PushManager.prototype.getSubscription = async () => current();
  PushManager.prototype.subscribe = async ({ applicationServerKey: key }) => {
    if (Notification.permission !== 'granted') sessionStorage.hasAsked = 1;
    if (key.length !== 87) throw new DOMException('The key is malformed', 'InvalidAccessError');
    sessionStorage.subscription ??= JSON.stringify({ endpoint: `https://push.example.com/${crypto.randomUUID()}`, key });
    if (JSON.parse(sessionStorage.subscription).key !== key) throw new DOMException('A subscription with another key exists', 'InvalidStateError');
    return current();
  };
}

/** A script that a page must run first. */
export const PUSH_SERVICE = `(${pretend})(${JSON.stringify({ p256dh: newKey(), auth: randomBytes(16).toString('base64url') })})`;

/** The browser's subscription, as { endpoint, key }, or an empty object. */
export const subscriptionOf = (page) => page.evaluate(() => JSON.parse(sessionStorage.subscription ?? '{}'));
