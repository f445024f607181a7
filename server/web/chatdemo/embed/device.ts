// What the frame stores. Where the browser denies it storage, the element keeps the drafts and unsent messages in the app's tab.
import type { Item } from './messages.js';
import { type Items, sessionItems, storage } from './names.js';

export const mayStore = Boolean(storage('sessionStorage'));
/** The frame's copy of what the element keeps. */
const copy = new Map<string, string | null>();
let standIn: Promise<void> | undefined;

export function takeItem({ key, value }: Item): void {
  copy.set(key, value);
}

export function tabItems(scope: string, post: (item: Item) => void): Items {
  if (mayStore) return sessionItems(scope);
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

/** From now on, each of the user's databases is noted before it is opened, so that names.ts finds it in any browser. */
export function noteDatabases(scope: string): void {
  const { open } = IDBFactory.prototype;
  IDBFactory.prototype.open = function openNoted(name, ...rest) {
    if (name.includes(scope)) storage('localStorage')?.setItem(name, '');
    return open.call(this, name, ...rest);
  };
}
