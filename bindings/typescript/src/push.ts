// Remembers the push registrations that this device has made for the user, so that a sign-in can renew them and a sign-out can remove them.
//
// The sign-out may come in another tab or after a reload, so a browser keeps the list in `localStorage`. A registration is noted
// before it is sent, because its response can be lost, and stays in the list until it is known to have no effect.
// The requests go out one after another, so the server sees a renewal and a removal in their order.
import { type ClientApi, followSignIns } from './api.js';
import type { Context } from './context.js';
import { SILENCE_MS, answered } from './silence.js';
import { type Subscribed, type Subscription, find, renew, turns } from './subscription.js';

const REGISTRATIONS_MAX = 10; // The server keeps no more.
const TRIES = 2; // The user is waiting.

interface Registration extends Subscribed {
  device_id: string;
  provider?: string;
}

type Body = Registration & { subscription?: Subscribed };

/** The lists of this program, which outlast an installation. They are all that there is without `localStorage`. */
const inMemory = new Map<string, Registration[]>();

/** Ends the browser's own subscription, which needs neither the server nor a token. False if there is no such one. */
async function unsubscribe(endpoint?: string): Promise<boolean> {
  return (await find(endpoint))?.subscription.unsubscribe() ?? false;
}

export class PushRegistrations {
  private readonly key: string;
  private readonly post: ClientApi['post'];
  /** By device: what the app has registered in this installation. */
  private readonly bodies = new Map<string, Body>();
  /** By device: the token and the endpoint of the last request that has succeeded. */
  private readonly confirmed = new Map<string, string>();
  private readonly inTurn = turns();
  private signedOut = false;

  /** It watches `api.post`, which is how an app registers with another provider than Web Push. */
  constructor(private readonly context: Context, scope: string) {
    const { api } = context;
    this.key = `wkim.push:${scope}`;
    this.post = api.post.bind(api);
    api.post = <T>(path: string, body: object = {}, tries?: number): Promise<T> => {
      if (path === '/push/register') return this.register(body as Body, {}, tries);
      if (path === '/push/unregister' && !('registered_ms' in body)) return this.unregister(body as Registration, tries);
      return this.post(path, body, tries);
    };
    followSignIns(api, () => this.reconcileAll());
    context.on('connection', ({ state }) => state === 'online' && this.reconcileAll());
  }

  registerWeb(deviceId: string, { address, key, scope }: Subscription): Promise<unknown> {
    return this.register({ device_id: deviceId, provider: 'web', ...address }, { key, scope });
  }

  /** Rejects if the device may still be notified. Another call then tries again. */
  async removeAll(): Promise<void> {
    this.signedOut = true;
    await this.inTurn(() => Promise.all(this.read().map(({ device_id, endpoint }) => this.remove({ device_id }, TRIES).catch(async (error) => {
      if (!await answered(unsubscribe(endpoint), SILENCE_MS, () => error).catch(() => false)) throw error;
      this.forget(device_id);
    }))));
  }

  private async register<T>(body: Body, { key, scope }: Subscribed, tries?: number): Promise<T> {
    if (this.signedOut) throw new Error('the user has signed out');
    const { device_id, provider, endpoint = body.subscription?.endpoint } = body;
    const one = { device_id, provider, endpoint, key, scope };
    const isValid = typeof device_id === 'string' && device_id;
    if (isValid) this.note(one);
    return this.inTurn(async () => {
      if (isValid) this.note(one); // A removal that was ahead of it has taken the note.
      const token = await this.context.api.token().catch(() => undefined);
      const answer = await this.post<T>('/push/register', body, tries);
      this.bodies.set(device_id, body);
      this.confirmed.set(device_id, `${token} ${endpoint}`);
      return answer;
    });
  }

  private unregister<T>(body: Registration, tries?: number): Promise<T> {
    return this.inTurn(() => this.remove(body, tries));
  }

  private async remove<T>(body: Registration, tries?: number): Promise<T> {
    const answer = await this.post<T>('/push/unregister', body, tries);
    this.forget(body.device_id);
    return answer;
  }

  // What fails here is tried again with the next connection or token.
  private reconcileAll(): void {
    for (const one of this.wanted()) this.reconcile(one).catch(() => undefined);
  }

  // The server drops the registrations when the app replaces a registered token, and no token shows whether it is such a one.
  private async reconcile(one: Registration): Promise<void> {
    const { device_id, provider } = one;
    const now = provider && one.endpoint ? await renew(one) : undefined;
    const hasEnded = !now && Boolean(one.key || one.scope);
    await this.inTurn(async () => {
      const body = now ? { device_id, provider, ...now.address } : this.bodies.get(device_id);
      const state = `${await this.context.api.token()} ${hasEnded ? 'ended' : (now ?? one).endpoint}`;
      if (!this.wanted().some((other) => other.device_id === device_id && other.endpoint === one.endpoint)) return;
      if (now) this.note({ device_id, provider, endpoint: now.endpoint, key: now.key, scope: now.scope });
      if (this.confirmed.get(device_id) === state) return;
      // The note of a subscription that has ended stays, because the user may allow notifications again.
      if (hasEnded) await this.post('/push/unregister', { device_id }, 1);
      else if (body) await this.post('/push/register', body, 1);
      this.confirmed.set(device_id, state);
    });
  }

  /** The stored list alone knows of a sign-out in another tab. */
  private wanted(): Registration[] {
    return this.context.closed ? [] : this.stored() ?? this.read();
  }

  private note(one: Registration): void {
    this.write([...this.read().filter(({ device_id }) => device_id !== one.device_id), one].slice(-REGISTRATIONS_MAX));
  }

  private forget(deviceId: string): void {
    this.bodies.delete(deviceId);
    this.confirmed.delete(deviceId);
    this.write(this.read().filter((one) => one.device_id !== deviceId));
  }

  private stored(): Registration[] | undefined {
    try {
      return this.context.page && [...JSON.parse(localStorage.getItem(this.key) || '[]') as Registration[]];
    } catch {
      return undefined; // The storage is forbidden or damaged.
    }
  }

  private read(): Registration[] {
    const [own, stored] = [inMemory.get(this.key) ?? [], this.stored() ?? []];
    return [...own.filter(({ device_id: id }) => !stored.some((one) => one.device_id === id)), ...stored];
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
