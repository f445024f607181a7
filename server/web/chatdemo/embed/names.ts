// What is stored is named after the other side's origin and the user, because the frame may share its origin with the app, the demo
// and other elements. It stays until the user signs out or another user signs in. The demo names and removes its items in the same way.
const NAME = 'wkim-chat ';
const STORAGES = ['sessionStorage', 'localStorage'] as const;

export const scopeOf = (origin: string, uid: string): string => `${NAME}${origin} ${encodeURIComponent(uid)} `;

/** Whether an item or a database of this name belongs to somebody else than these users. */
function isOfOthers(name: string, origin: string, users: string[]): boolean {
  return name.includes(`${NAME}${origin} `) && !users.some((uid) => name.includes(scopeOf(origin, uid)));
}

/** Undefined where the browser denies it, as some do to frames of other sites. */
export function storage(name: typeof STORAGES[number]): Storage | undefined {
  try {
    return window[name] ?? undefined;
  } catch {
    return undefined;
  }
}

export type Items = Pick<Storage, 'getItem' | 'setItem' | 'removeItem'>;

/** What one user has in this tab. */
export function sessionItems(scope: string): Items {
  return {
    getItem: (key) => sessionStorage.getItem(scope + key),
    setItem: (key, value) => sessionStorage.setItem(scope + key, value),
    removeItem: (key) => sessionStorage.removeItem(scope + key),
  };
}

export function removeItemsOfOthers(origin: string, users: string[]): void {
  for (const items of STORAGES.map(storage)) for (const key of Object.keys(items ?? {})) if (isOfOthers(key, origin, users)) items?.removeItem(key);
}

/** WebKit lists no databases to a frame of another origin. So each also has an item of its name in localStorage (device.ts). */
export async function removeDatabases(isGone: (name: string) => boolean): Promise<void> {
  if (!storage('localStorage')) return;
  const names = [...Object.keys(localStorage), ...(await indexedDB.databases?.() ?? []).map(({ name }) => name ?? '')];
  await Promise.all(names.filter(isGone).map((name) => new Promise((resolve, reject) => {
    Object.assign(indexedDB.deleteDatabase(name), { onsuccess: resolve, onerror: ({ target }: Event) => reject((target as IDBRequest).error) });
  })));
}

/** Removes what the node's origin has stored of all users of this app, except these. */
export async function keepOnly(app: string, users: string[]): Promise<void> {
  await removeDatabases((name) => isOfOthers(name, app, users));
  removeItemsOfOthers(app, users);
}
