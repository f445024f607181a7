// Chooses where the outbox lies: in the cache's storage, in that of the option `outbox`, or else in the `store`.
import type { Context } from '../context.js';
import type { Cache } from '../device.js';
import { BLOBS, type DeviceStorage, Items, scopeOf } from '../storage.js';
import { StorageShelf } from './journal.js';
import { Outbox } from './outbox.js';
import { type Store, StoreShelf } from './store.js';

export interface OutboxOptions {
  url: string;
  uid: string;
  store?: Store;
  outbox?: DeviceStorage;
  cache?: Cache;
}

/** With only a `store`, there are no items to keep, but the tabs still tell each other their news. */
const EMPTY: DeviceStorage = { get: () => undefined, update: () => undefined, keys: () => [] };

/** An unloading page cannot wait for IndexedDB. An app's own storage may encrypt, so nothing is written beside that. */
function storeBeside(storage?: DeviceStorage): Store | undefined {
  try {
    return storage && BLOBS in storage ? localStorage : undefined;
  } catch {
    return undefined; // It is missing or forbidden.
  }
}

/** Undefined if the app has given no place for it. */
export function openOutbox(context: Context, options: OutboxOptions): Outbox | undefined {
  const { device } = context;
  const scope = scopeOf(options.url, options.uid);
  const storage = device?.items.storage ?? options.outbox;
  const store = options.store ?? storeBeside(storage);
  const inStore = store && new StoreShelf(context, store, scope);
  if (!storage) return inStore && new Outbox(context, { items: new Items(context, EMPTY, scope), shelf: inStore, store: inStore });
  const items = device?.items ?? new Items(context, storage, scope);
  return new Outbox(context, { items, shelf: new StorageShelf(items), store: inStore, after: device?.loaded, ...device?.outboxLimits });
}
