// The cache's storage in a browser. It uses IndexedDB directly, so that it asks nothing of the packages that an app has.
import { BLOBS, type BlobStorage, type DeviceStorage } from '../storage.js';

const ITEMS = 'items';

// WebKit freezes a page for the Back button in the middle of a transaction, which then blocks every other page. So such a page
// gives up its transactions when it is hidden, and begins them anew when it is shown again.
const running = new Set<IDBTransaction>();
const givenUp = new WeakSet<IDBTransaction>();
/** While the page is frozen, this resolves when it no longer is. */
let thaw: Promise<unknown> | undefined;

function freeze({ persisted }: PageTransitionEvent): void {
  if (!persisted) return;
  thaw = new Promise((done) => addEventListener('pageshow', () => done(thaw = undefined), { once: true }));
  for (const transaction of running) {
    try {
      transaction.abort();
      givenUp.add(transaction);
    } catch {
      // It is being committed already.
    }
  }
}

/** A database with one object store, which is opened when it is first needed. */
class Database {
  private opened?: Promise<IDBDatabase>;

  constructor(private readonly name: string) {}

  /** Resolves with the result of `work`'s request, once the transaction is complete. */
  async run<T>(mode: IDBTransactionMode, work: (store: IDBObjectStore) => IDBRequest<T>): Promise<T> {
    try {
      const database = await (this.opened ??= this.open());
      if (thaw) return thaw.then(() => this.run(mode, work));
      const transaction = database.transaction(ITEMS, mode);
      const request = work(transaction.objectStore(ITEMS));
      running.add(transaction);
      return await new Promise<T>((resolve, reject) => {
        transaction.oncomplete = () => resolve(request.result);
        transaction.onabort = () => reject(transaction.error ?? new Error('the transaction was aborted'));
      }).finally(() => running.delete(transaction))
        .catch((error) => (givenUp.has(transaction) ? this.run(mode, work) : Promise.reject(error)));
    } catch (error) {
      this.close(); // A connection can break, as when the user clears the site's data. The next access opens a new one.
      throw error;
    }
  }

  get<T>(key: string): Promise<T | undefined> {
    return this.run('readonly', (store) => store.get(key));
  }

  remove(key: string): Promise<void> {
    return this.run('readwrite', (store) => store.delete(key));
  }

  put(key: string, value: unknown): Promise<unknown> {
    return this.run('readwrite', (store) => store.put(value, key));
  }

  async keys(): Promise<string[]> {
    return (await this.run('readonly', (store) => store.getAllKeys())).map(String);
  }

  private open(): Promise<IDBDatabase> {
    return new Promise((resolve, reject) => {
      const request = indexedDB.open(this.name, 1);
      request.onupgradeneeded = () => request.result.createObjectStore(ITEMS);
      request.onerror = () => reject(request.error);
      request.onsuccess = () => {
        request.result.onversionchange = request.result.onclose = () => this.close();
        resolve(request.result);
      };
    });
  }

  private close(): void {
    this.opened?.then((database) => database.close(), () => undefined);
    this.opened = undefined;
  }
}

async function update(database: Database, key: string, change: (value?: string) => string | undefined): Promise<void> {
  const errors: unknown[] = [];
  await database.run('readwrite', (store) => {
    const read = store.get(key);
    read.onsuccess = () => {
      try {
        const after = change(read.result);
        if (after === read.result) return;
        if (after === undefined) store.delete(key);
        else store.put(after, key);
      } catch (error) {
        errors.push(error); // The browser would report it as uncaught, and tell us only of an abort.
      }
    };
    return read;
  });
  if (errors.length) throw errors[0];
}

/** Keeps the items in the IndexedDB database of this name, and unsent files in "NAME:files". Each is opened when it is first needed. */
export function indexedDb(name: string = 'wkim'): DeviceStorage {
  if (typeof addEventListener === 'function') addEventListener('pagehide', freeze, true);
  const texts = new Database(name);
  const blobs: BlobStorage = new Database(`${name}:files`);
  const storage: DeviceStorage = {
    get: (key) => texts.get<string>(key),
    keys: () => texts.keys(),
    update: (key, change) => update(texts, key, change),
    remove: (key) => texts.remove(key),
  };
  return Object.defineProperty(storage, BLOBS, { value: blobs });
}
