// What the frame stores. Where the browser denies it storage, the element keeps the drafts and unsent messages in the app's tab.
import type { Item } from './messages.js';
import { isOfOthers, removeItemsOfOthers, tabStorage } from './names.js';

export const mayStore = Boolean(tabStorage());
/** The frame's copy of what the element keeps. */
const copy = new Map<string, string | null>();
let standIn: Promise<void> | undefined;

export function takeItem({ key, value }: Item): void {
  copy.set(key, value);
}

export function tabItems(scope: string, post: (item: Item) => void): Pick<Storage, 'getItem' | 'setItem' | 'removeItem'> {
  if (mayStore) {
    return {
      getItem: (key) => sessionStorage.getItem(scope + key),
      setItem: (key, value) => sessionStorage.setItem(scope + key, value),
      removeItem: (key) => sessionStorage.removeItem(scope + key),
    };
  }
  const setItem = (key: string, value: string | null): void => {
    copy.set(key, value);
    post({ type: 'item', key, value });
  };
  return { getItem: (key) => copy.get(key) ?? null, setItem, removeItem: (key) => setItem(key, null) };
}

/** Without storage, the emoji picker gets a database in memory. */
export async function database(): Promise<void> {
  if (mayStore) return;
  await (standIn ??= import('fake-indexeddb').then(({ indexedDB, IDBKeyRange }) => {
    Object.defineProperties(window, { indexedDB: { value: indexedDB }, IDBKeyRange: { value: IDBKeyRange } });
  }));
}

export async function removeDatabases(isGone: (name: string) => boolean): Promise<void> {
  if (!mayStore) return;
  const names = (await indexedDB.databases()).map(({ name }) => name ?? '').filter(isGone);
  await Promise.all(names.map((name) => new Promise((resolve, reject) => {
    Object.assign(indexedDB.deleteDatabase(name), { onsuccess: resolve, onerror: reject });
  })));
}

/** Removes what is stored of all users of this app, except these. */
export function keepOnly(app: string, users: string[]): Promise<void> {
  removeItemsOfOthers(app, users);
  return removeDatabases((name) => isOfOthers(name, app, users));
}
