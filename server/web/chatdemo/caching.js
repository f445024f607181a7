// The adapter's cache in IndexedDB. <wkim-chat> loads this file only if it has the attribute `offline`.
import { cache } from 'wkim-client/cache';
import { indexedDb } from 'wkim-client/indexeddb';

const caches = new Map();

/** @param {string} [database] Each name has one cache. Without a name, the database has the adapter's default. */
export function cacheIn(database) {
  if (!caches.has(database)) caches.set(database, cache(indexedDb(database)));
  return caches.get(database);
}
