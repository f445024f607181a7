// One user's items in the device's storage. A storage may be full, emptied, damaged or forbidden, and may never answer.
// Here each of those becomes a rejected promise or a missing item, so that nothing waits for it for long.
import type { Context } from './context.js';
import { Silence, answered as within } from './silence.js';

export const ANSWER_MS = 5000;
const CHARS_PER_MS = 2000; // of a slow device
const BLOB_ANSWER_MS = 60_000; // A call may have to wait for the files of other tabs.
const UNREADABLE_TRIES = 3;

/** Text by key. Each method may return a promise. An installation makes one call at a time. */
export interface DeviceStorage {
  get(key: string): string | null | undefined | Promise<string | null | undefined>;
  /** Replaces an item by what `change` makes of it, and removes it if that is undefined. No other tab may write in between. */
  update(key: string, change: (value: string | null | undefined) => string | undefined): unknown;
  keys(): readonly string[] | Promise<readonly string[]>;
  /** Removes an item without reading it. It is called when `update` has failed to remove one, as it does if the item is unreadable. */
  remove?(key: string): unknown;
}

/** Where `indexedDb()` keeps files. It is apart from the texts, so that those never wait for it. */
export interface BlobStorage {
  get(key: string): Promise<Blob | undefined>;
  put(key: string, blob: Blob): Promise<unknown>;
  remove(key: string): Promise<unknown>;
  keys(): Promise<string[]>;
}

/** The key of a storage's BlobStorage. The property is not enumerable, so an app's storage that copies ours gets the files too, as text. */
export const BLOBS = Symbol.for('wkim.blobs');

/** Rejects if the promise has not settled in time. */
export function answered<T>(promise: Promise<T>, ms: number): Promise<T> {
  return within(promise, ms, () => new Error('it does not answer'));
}

export function checkStorage(storage: DeviceStorage): void {
  if (![storage?.get, storage?.update, storage?.keys].every((method) => typeof method === 'function')) {
    throw new TypeError('the storage needs the methods get, update and keys, as indexedDb() has them');
  }
}

/** The part of a key that keeps servers and users apart. */
export function scopeOf(url: string, uid: string): string {
  return `${encodeURIComponent(url.replace(/\/+$/, ''))}:${encodeURIComponent(uid)}`;
}

export type News = 'outbox' | 'reads' | 'cleared';

/** By storage, so that a new installation reads what the closed one was still writing. */
const queues = new WeakMap<DeviceStorage, { last: Promise<unknown>; overdue: number }>();

export class Items {
  /** After a sign-out in any tab, nothing is read or written. */
  cleared = false;
  /** Told what another tab has changed. */
  readonly listeners: ((news: News) => void)[] = [];
  readonly blobs?: BlobStorage;
  private readonly prefix: string;
  private failing = false;
  private channel?: BroadcastChannel;

  constructor(private readonly context: Context, readonly storage: DeviceStorage, scope: string) {
    this.prefix = `wkim:${scope}:`;
    this.blobs = (storage as { [BLOBS]?: BlobStorage })[BLOBS];
    if (typeof BroadcastChannel === 'undefined') return;
    const channel = this.channel = new BroadcastChannel(this.prefix);
    channel.onmessage = ({ data }) => {
      // A write of this tab may have come after the other tab's removal.
      if (data === 'cleared' && !this.cleared) this.removeAll().catch((error) => this.failed(error));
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

  async remove(name: string): Promise<void> {
    await this.access(() => (this.cleared ? undefined : this.removeKey(this.prefix + name)));
  }

  async names(): Promise<string[]> {
    return this.namesIn(await this.access(() => this.storage.keys()));
  }

  /** Whether reading the item fails again and again. */
  async isUnreadable(name: string): Promise<boolean> {
    for (let tries = 0; tries < UNREADABLE_TRIES; tries++) if (await this.get(name).then(() => true, () => false)) return false;
    return true;
  }

  async getBlob(name: string): Promise<Blob | undefined> {
    return this.blobs && !this.cleared ? answered(this.blobs.get(this.prefix + name), BLOB_ANSWER_MS) : undefined;
  }

  /** IndexedDB keeps the order of the calls, so a sign-out finds a file whose write has begun. */
  async putBlob(name: string, blob: Blob): Promise<void> {
    if (this.blobs && !this.cleared) await answered(this.blobs.put(this.prefix + name, blob), BLOB_ANSWER_MS + blob.size / CHARS_PER_MS);
  }

  async removeBlob(name: string): Promise<void> {
    if (this.blobs) await answered(this.blobs.remove(this.prefix + name), BLOB_ANSWER_MS);
  }

  async blobNames(): Promise<string[]> {
    return this.blobs ? this.namesIn(await answered(this.blobs.keys(), BLOB_ANSWER_MS)) : [];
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
    return this.removeAll();
  }

  /** The app hears of the first failure, and of the next one after the storage has worked again. */
  failed(error: unknown): void {
    if (!this.failing) this.context.report(Object.assign(new Error(`the cache's storage has failed: ${error}`), { code: 'cache_failed' }));
    this.failing = true;
  }

  private namesIn(keys: readonly string[]): string[] {
    return keys.filter((key) => key.startsWith(this.prefix)).map((key) => key.slice(this.prefix.length));
  }

  private async removeKey(key: string): Promise<void> {
    const { storage } = this;
    try {
      await storage.update(key, () => undefined);
    } catch (error) {
      if (typeof storage.remove !== 'function') throw error;
      await storage.remove(key);
      if ((await storage.keys()).includes(key)) throw error;
    }
  }

  /** Removes all that it can before it rejects. The texts take one access, so that the user's next installation finds none of them. */
  private async removeAll(): Promise<void> {
    const errors: unknown[] = [];
    const note = (error: unknown): void => void errors.push(error);
    this.cleared = true;
    const texts = this.access(async (_, moved) => {
      for (const name of this.namesIn(await this.storage.keys())) await this.removeKey(this.prefix + name).catch(note).then(moved);
    });
    const blobs = this.blobNames().then((names) => Promise.all(names.map((name) => this.removeBlob(name).catch(note))));
    await Promise.all([texts.catch(note), blobs.catch(note)]);
    if (errors.length) throw errors[0];
  }

  /** While an access is overdue, the others fail at once. `late` tells `work` that its caller has given up, and `moved` restarts the wait. */
  private access<T>(work: (late: () => boolean, moved: () => void) => T | Promise<T>, chars: number = 0): Promise<T> {
    const queue = queues.get(this.storage) ?? { last: Promise.resolve(), overdue: 0 };
    queues.set(this.storage, queue);
    const result = queue.last.then(() => new Promise<T>((resolve, reject) => {
      if (queue.overdue) throw new Error('it does not answer');
      let late = false;
      const silence = new Silence(() => {
        late = true;
        queue.overdue++;
        reject(new Error('it does not answer'));
      });
      const moved = (): void => {
        if (!late) silence.allow(ANSWER_MS + chars / CHARS_PER_MS);
      };
      moved();
      void Promise.resolve().then(() => work(() => late, moved)).then(resolve, reject).then(() => {
        silence.stop();
        if (late) queue.overdue--;
      });
    }));
    queue.last = result.catch(() => undefined);
    return result;
  }
}

// FNV-1a.
function checksum(text: string): string {
  const { imul } = Math; // A sandbox makes each use of a global slow.
  let hash = 0x811c9dc5;
  for (let at = 0; at < text.length; at++) hash = imul(hash ^ text.charCodeAt(at), 0x01000193);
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
