// One user's items in the device's storage. A storage may be full, emptied, damaged or forbidden, and may never answer.
// Here each of those becomes a rejected promise or a missing item, so that nothing waits for it for long.
import type { Context } from '../context.js';

const ANSWER_MS = 5000;
const CHARS_PER_MS = 2000; // of a slow device

/** Text by key. Each method may return a promise. An installation makes one call at a time. */
export interface DeviceStorage {
  get(key: string): string | null | undefined | Promise<string | null | undefined>;
  /** Replaces an item by what `change` makes of it, and removes it if that is undefined. No other tab may write in between. */
  update(key: string, change: (value: string | null | undefined) => string | undefined): unknown;
  keys(): readonly string[] | Promise<readonly string[]>;
}

export type News = 'outbox' | 'reads' | 'cleared';

/** By storage, so that a new installation reads what the closed one was still writing. */
const queues = new WeakMap<DeviceStorage, { last: Promise<unknown>; overdue: number }>();

export class Items {
  /** After a sign-out in any tab, nothing is read or written. */
  cleared = false;
  /** Told what another tab has changed. */
  readonly listeners: ((news: News) => void)[] = [];
  private failing = false;
  private channel?: BroadcastChannel;

  constructor(private readonly context: Context, private readonly storage: DeviceStorage, private readonly prefix: string) {
    if (typeof BroadcastChannel === 'undefined') return;
    const channel = this.channel = new BroadcastChannel(prefix);
    channel.onmessage = ({ data }) => {
      // A write of this tab may have come after the other tab's removal.
      if (data === 'cleared' && !this.cleared) this.remove().catch((error) => this.failed(error));
      this.listeners.forEach((listener) => listener(data));
    };
    context.onClose(() => {
      channel.close();
      this.channel = undefined;
    });
  }

  async get(name: string, chars: number = 0): Promise<string | undefined> {
    const value = await this.access(() => (this.cleared ? undefined : this.storage.get(this.prefix + name)), chars);
    return typeof value === 'string' ? value : undefined;
  }

  async update(name: string, change: (value?: string) => string | undefined, chars: number = 0): Promise<void> {
    await this.access((late) => this.cleared || this.storage.update(this.prefix + name, (value) =>
      (late() || this.cleared ? value ?? undefined : change(typeof value === 'string' ? value : undefined))), chars);
    this.failing = false;
  }

  async names(): Promise<string[]> {
    const keys = await this.access(() => this.storage.keys());
    return keys.filter((key) => key.startsWith(this.prefix)).map((key) => key.slice(this.prefix.length));
  }

  /** Also works after `close`, which the last write follows. */
  tell(news: News): void {
    if (typeof BroadcastChannel === 'undefined') return;
    const channel = this.channel ?? new BroadcastChannel(this.prefix);
    channel.postMessage(news);
    if (!this.channel) channel.close();
  }

  clear(): Promise<void> {
    this.tell('cleared');
    return this.remove();
  }

  /** The app hears of the first failure, and of the next one after the storage has worked again. */
  failed(error: unknown): void {
    if (!this.failing) this.context.report(Object.assign(new Error(`the cache's storage has failed: ${error}`), { code: 'cache_failed' }));
    this.failing = true;
  }

  /** One access, so that the user's next installation finds either all or nothing. */
  private remove(): Promise<void> {
    this.cleared = true;
    return this.access(async () => {
      for (const key of await this.storage.keys()) if (key.startsWith(this.prefix)) await this.storage.update(key, () => undefined);
    });
  }

  /** While an access is overdue, the others fail at once. `late` tells `work` that its caller has given up. */
  private access<T>(work: (late: () => boolean) => T | Promise<T>, chars: number = 0): Promise<T> {
    const queue = queues.get(this.storage) ?? { last: Promise.resolve(), overdue: 0 };
    queues.set(this.storage, queue);
    const result = queue.last.then(() => new Promise<T>((resolve, reject) => {
      if (queue.overdue) throw new Error('it does not answer');
      let late = false;
      const timer = setTimeout(() => {
        late = true;
        queue.overdue++;
        reject(new Error('it does not answer'));
      }, ANSWER_MS + chars / CHARS_PER_MS);
      void Promise.resolve().then(() => work(() => late)).then(resolve, reject).then(() => {
        clearTimeout(timer);
        if (late) queue.overdue--;
      });
    }));
    queue.last = result.catch(() => undefined);
    return result;
  }
}

// FNV-1a.
function checksum(text: string): string {
  let hash = 0x811c9dc5;
  for (let at = 0; at < text.length; at++) hash = Math.imul(hash ^ text.charCodeAt(at), 0x01000193);
  return (hash >>> 0).toString(16).padStart(8, '0');
}

const FORMAT = '1 ';
export const SEAL_CHARS = FORMAT.length + 8;

/** An item begins with its format and a checksum, so whatever `unseal` returns was written by this code. */
export function seal(text: string): string {
  return FORMAT + checksum(text) + text;
}

/** Undefined if the item is missing, damaged or of another format. */
export function unseal(item?: string): string | undefined {
  const text = item?.slice(SEAL_CHARS);
  return text !== undefined && item?.startsWith(FORMAT + checksum(text)) ? text : undefined;
}

export function parse<T>(item?: string): T | undefined {
  const text = unseal(item);
  return text === undefined ? undefined : JSON.parse(text);
}
