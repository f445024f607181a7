// The cache's storage in a browser.
import { type IDBPDatabase, openDB } from 'idb';
import type { DeviceStorage } from './storage.js';

const ITEMS = 'items';

/** Keeps the items in the IndexedDB database of this name, which is opened when it is first needed. */
export function indexedDb(name: string = 'wkim'): DeviceStorage {
  let opened: Promise<IDBPDatabase> | undefined;
  const close = (): void => {
    opened?.then((database) => database.close(), () => undefined);
    opened = undefined;
  };
  // A connection can break, as when the user clears the site's data. The next access then opens a new one.
  const use = async <T>(work: (database: IDBPDatabase) => Promise<T>): Promise<T> => {
    try {
      opened ??= openDB(name, 1, { upgrade: (database) => void database.createObjectStore(ITEMS), blocking: close, terminated: close });
      return await work(await opened);
    } catch (error) {
      close();
      throw error;
    }
  };
  return {
    get: (key) => use((database) => database.get(ITEMS, key)),
    keys: () => use(async (database) => (await database.getAllKeys(ITEMS)).map(String)),
    update: (key, change) => use(async (database) => {
      const { store, done } = database.transaction(ITEMS, 'readwrite');
      await Promise.all([done, store.get(key).then(async (before) => {
        const after = change(before);
        if (after !== before) await (after === undefined ? store.delete(key) : store.put(after, key));
      })]);
    }),
  };
}
