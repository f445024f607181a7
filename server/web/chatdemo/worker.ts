// The service worker, which lets the demo or the element's frame load without a network. It keeps the page's own files and nothing
// else, so no response of an API passes through it. The build writes their hashes into this script: after an upgrade of the server,
// the browser therefore installs it anew, and the old files go.

/** The hash of each file, by its address. It is empty for one that the server writes. */
declare const FILES: Record<string, string>;
/** The addresses at which the server is asked first, each with the file that stands in for it. */
declare const FRESH: Record<string, string>;
declare const VERSION: string;

interface WorkerEvent extends Event {
  request: Request;
  waitUntil(work: Promise<unknown>): void;
  respondWith(response: Promise<Response>): void;
}

const PATIENCE_MS = 2000;
const worker = self as unknown as { skipWaiting(): Promise<void>; clients: { claim(): Promise<void> } };
const addressOf = (file: string): string => new URL(file, location.href).href;
const PREFIX = `wkim-demo ${addressOf('./')} `;
const on = (name: string, listener: (event: WorkerEvent) => void): void => addEventListener(name, listener as EventListener);
const kept = (address: string): Promise<Response | undefined> => caches.match(address, { cacheName: PREFIX + VERSION }).catch(() => undefined);

// The hashes keep two versions from mixing while a cluster is being upgraded.
async function install(): Promise<void> {
  const cache = await caches.open(PREFIX + VERSION);
  await cache.addAll(Object.entries(FILES).map(([file, integrity]) => new Request(file, { integrity, cache: 'no-cache' })));
  await worker.skipWaiting();
}

async function activate(): Promise<void> {
  for (const name of await caches.keys()) if (name.startsWith(PREFIX) && name !== PREFIX + VERSION) await caches.delete(name);
  await worker.clients.claim();
}

// The server's page comes first, so that an upgrade shows with the next load.
async function page(request: Request, file: string): Promise<Response> {
  const fresh = fetch(request);
  const soon = await Promise.race([fresh.catch(() => undefined), new Promise<undefined>((done) => setTimeout(done, PATIENCE_MS))]);
  if (soon && soon.status < 500) return soon;
  return await kept(addressOf(file)) ?? fresh;
}

on('install', (event) => event.waitUntil(install()));
on('activate', (event) => event.waitUntil(activate()));
on('fetch', (event) => {
  const { request, request: { url, method, mode } } = event;
  if (method !== 'GET') return;
  const addresses = [url, mode === 'navigate' && url.replace(/[?#].*/, '')];
  const [fresh] = addresses.flatMap((address) => Object.keys(FRESH).filter((file) => addressOf(file) === address));
  if (fresh) event.respondWith(page(request, FRESH[fresh]));
  else if (Object.keys(FILES).map(addressOf).includes(url)) event.respondWith(kept(url).then((response) => response ?? fetch(request)));
});

export {};
