// What the frame stores. Each item and database is named after the app's origin and the user, because the frame may share its
// origin with the app, the demo and other elements. They stay until the user signs out or another user signs in.
const NAME = 'wkim-chat ';
const memory = new Map<string, string>();

export const scopeOf = (app: string, uid: string): string => `${NAME}${app} ${encodeURIComponent(uid)} `;

/** Undefined where the browser denies storage to frames of other sites. */
function session(): Storage | undefined {
  try {
    return sessionStorage;
  } catch {
    return undefined;
  }
}

export function tabItems(scope: string): Pick<Storage, 'getItem' | 'setItem' | 'removeItem'> {
  const storage = session();
  return {
    getItem: (key) => (storage ? storage.getItem(scope + key) : memory.get(key) ?? null),
    setItem: (key, value) => (storage ? storage.setItem(scope + key, value) : memory.set(key, value)),
    removeItem: (key) => (storage ? storage.removeItem(scope + key) : memory.delete(key)),
  };
}

export async function removeDatabases(isGone: (name: string) => boolean): Promise<void> {
  if (!session()) return;
  const names = (await indexedDB.databases()).map(({ name }) => name ?? '').filter(isGone);
  await Promise.all(names.map((name) => new Promise((resolve, reject) => {
    Object.assign(indexedDB.deleteDatabase(name), { onsuccess: resolve, onerror: reject });
  })));
}

/** Removes what is stored of all users of this app, except these. */
export function keepOnly(app: string, users: string[]): Promise<void> {
  const isGone = (name: string): boolean => name.includes(`${NAME}${app} `) && !users.some((uid) => name.includes(scopeOf(app, uid)));
  for (const key of Object.keys(session() ?? {}).filter(isGone)) sessionStorage.removeItem(key);
  return removeDatabases(isGone);
}
