// What is stored is named after the other side's origin and the user, because the frame may share its origin with the app, the demo
// and other elements. It stays until the user signs out or another user signs in.
const NAME = 'wkim-chat ';

export const scopeOf = (origin: string, uid: string): string => `${NAME}${origin} ${encodeURIComponent(uid)} `;

/** Whether an item or a database of this name belongs to somebody else than these users. */
export function isOfOthers(name: string, origin: string, users: string[]): boolean {
  return name.includes(`${NAME}${origin} `) && !users.some((uid) => name.includes(scopeOf(origin, uid)));
}

/** Undefined where the browser denies it, as some do to frames of other sites. */
export function tabStorage(): Storage | undefined {
  try {
    return sessionStorage ?? undefined;
  } catch {
    return undefined;
  }
}

export function removeItemsOfOthers(origin: string, users: string[]): void {
  for (const key of Object.keys(tabStorage() ?? {})) if (isOfOthers(key, origin, users)) sessionStorage.removeItem(key);
}
