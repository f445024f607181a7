// Remembers the push registrations that this device has made for the user, so that a sign-out can remove them.
//
// The sign-out may come in another tab or after a reload, so a browser keeps the list in `localStorage`. A registration is noted
// before it is sent, because its response can be lost, and stays in the list until it is known to have no effect.
import type { ClientApi } from './api.js';
import type { Context } from './context.js';
import { SILENCE_MS, answered } from './silence.js';

const REGISTRATIONS_MAX = 10; // The server keeps no more.
const TRIES = 2; // The user is waiting.

interface Registration {
  device_id: string;
  /** Of a Web Push subscription. */
  endpoint?: string;
}

/** The lists of this program, which outlast an installation. They are all that there is without `localStorage`. */
const inMemory = new Map<string, Registration[]>();

/** Ends the browser's own subscription, which needs neither the server nor a token. False if there is no such one. */
async function unsubscribe(endpoint?: string): Promise<boolean> {
  if (!endpoint || typeof navigator === 'undefined') return false;
  for (const worker of await navigator.serviceWorker?.getRegistrations() ?? []) {
    const subscription = await worker.pushManager.getSubscription();
    if (subscription?.endpoint === endpoint) return subscription.unsubscribe();
  }
  return false;
}

export class PushRegistrations {
  private readonly key: string;
  private readonly post: ClientApi['post'];
  private pending: Promise<unknown> = Promise.resolve();
  private signedOut = false;

  /** It watches `api.post`, which is how an app registers with another provider than Web Push. */
  constructor(private readonly context: Context, scope: string) {
    const { api } = context;
    this.key = `wkim.push:${scope}`;
    this.post = api.post.bind(api);
    api.post = <T>(path: string, body: object = {}, tries?: number): Promise<T> => {
      if (path === '/push/register') return this.register(body as Registration, tries);
      if (path === '/push/unregister' && !('registered_ms' in body)) return this.unregister(body as Registration, tries);
      return this.post(path, body, tries);
    };
  }

  /** Rejects if the device may still be notified. Another call then tries again. */
  async removeAll(): Promise<void> {
    this.signedOut = true;
    await this.pending;
    await Promise.all(this.read().map(({ device_id, endpoint }) => this.unregister({ device_id }, TRIES).catch(async (error) => {
      if (!await answered(unsubscribe(endpoint), SILENCE_MS, () => error).catch(() => false)) throw error;
      this.forget(device_id);
    })));
  }

  private async register<T>(body: Registration & { subscription?: Registration }, tries?: number): Promise<T> {
    if (this.signedOut) throw new Error('the user has signed out');
    const { device_id, endpoint = body.subscription?.endpoint } = body;
    const others = this.read().filter((one) => one.device_id !== device_id);
    const isValid = typeof device_id === 'string' && device_id;
    if (isValid) this.write([...others, { device_id, endpoint }].slice(-REGISTRATIONS_MAX));
    const request = this.post<T>('/push/register', body, tries);
    this.pending = Promise.all([this.pending, request.catch(() => undefined)]).then(() => undefined);
    return request;
  }

  private async unregister<T>(body: Registration, tries?: number): Promise<T> {
    const answer = await this.post<T>('/push/unregister', body, tries);
    this.forget(body.device_id);
    return answer;
  }

  private forget(deviceId: string): void {
    this.write(this.read().filter((one) => one.device_id !== deviceId));
  }

  private read(): Registration[] {
    const own = inMemory.get(this.key) ?? [];
    try {
      const stored: Registration[] = JSON.parse(this.context.page && localStorage.getItem(this.key) || '[]');
      return [...own.filter(({ device_id: id }) => !stored.some((one) => one.device_id === id)), ...stored];
    } catch {
      return own; // The storage is forbidden or damaged.
    }
  }

  private write(list: Registration[]): void {
    if (list.length) inMemory.set(this.key, list);
    else inMemory.delete(this.key);
    if (!this.context.page) return;
    try {
      if (list.length) localStorage.setItem(this.key, JSON.stringify(list));
      else localStorage.removeItem(this.key);
    } catch {
      // The storage is forbidden or full. An app registers at each start, which fills the list again.
    }
  }
}
