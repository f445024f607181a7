// A user's device for the tests of the cache: one storage and one network, which its tabs share.
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import { createServer } from 'node:http';
import { createRequire } from 'node:module';
import os from 'node:os';
import { text } from 'node:stream/consumers';
import { repository } from '../sdk/server.mjs';
import { eventually } from '../sdk/suite.mjs';
import { App, RUNS } from './client.mjs';

// Takes any upload, and lets browsers cache downloads. `objects` has them by their paths, and `gate` may hold an upload back.
export async function mockBucket() {
  const objects = new Map();
  const bucket = { objects, gate: undefined };
  const server = createServer(async (request, response) => {
    response.setHeader('Access-Control-Allow-Origin', '*').setHeader('Access-Control-Allow-Headers', '*').setHeader('Access-Control-Allow-Methods', '*');
    const path = request.url.split('?')[0];
    if (request.method === 'GET') response.setHeader('Cache-Control', 'private,max-age=900');
    if (request.method === 'PUT') await bucket.gate?.(request);
    if (request.method === 'PUT') objects.set(path, Buffer.from(await text(request.setEncoding('latin1')), 'latin1'));
    if (request.method === 'GET' && !objects.has(path)) response.statusCode = 404;
    response.end(request.method === 'GET' ? objects.get(path) : undefined);
  }).listen(0, '127.0.0.1').unref();
  await once(server, 'listening');
  return Object.assign(bucket, { read: (id) => String([...objects].find(([path]) => path.endsWith(id))?.[1]),
    files: { s3: { publicUrl: `http://127.0.0.1:${server.address().port}`, bucket: 'chat', pathStyle: true, accessKey: 'test', secretKey: 'test' } } });
}

export const RELEASE = { version: '0.10.0', commit: '6484a553' };
export const RELEASE_0_9 = { version: '0.9.0', commit: '1ccc7bde' };

// The items that an earlier adapter has left in a storage, by their keys for this address and user. `at` is the time of that.
export function recordedCache(name, url, uid) {
  const { at, items } = JSON.parse(fs.readFileSync(new URL(`caches/${name}.json`, import.meta.url)));
  const prefix = `wkim:${encodeURIComponent(url)}:${encodeURIComponent(uid)}:`;
  return { at, items: Object.entries(items).map(([key, value]) => [prefix + key, value]) };
}

// The adapter of a release, from git, as a script that defines `released`.
export function releasedScript({ commit } = RELEASE) {
  const [folder, web] = [fs.mkdtempSync(`${os.tmpdir()}/wkim-adapter-`), `${repository}/server/web/`];
  try {
    execFileSync('tar', ['-x', '-C', folder], { input: execFileSync('git', ['archive', `${commit}:bindings/typescript/src`], { cwd: repository }) });
    return createRequire(web)('esbuild').buildSync({ bundle: true, write: false, globalName: 'released', nodePaths: [`${web}node_modules`],
      stdin: { resolveDir: folder, contents: "export * as adapter from './index.ts'; export { cache } from './cache/index.ts';" } }).outputFiles[0].text;
  } finally {
    fs.rmSync(folder, { recursive: true });
  }
}

let loaded;
// The last release's adapter, as the option `release` of a tab.
export const lastRelease = () => loaded ??= new Function(`${releasedScript()}; return released;`)();

export const storeOf = (items = new Map()) => ({ items, getItem: (key) => items.get(key), setItem: (key, value) => items.set(key, value), removeItem: (key) => items.delete(key) });

export const EXPIRED = { status: 403, body: 'Request has expired', header() {} };
export const never = () => new Promise(() => {});
let lastTimer, lastLimit;

async function byHttp({ url, method, headers, body }) {
  const response = await fetch(url, { method, headers, body: typeof body === 'object' ? new Uint8Array(await body.arrayBuffer()) : body });
  return { status: response.status, body: await response.text(), header: (name) => response.headers.get(name) };
}

// Notes the newest timer, in both runtimes. When a PUT begins, that is its limit of silence.
export function watchTimers() {
  if (lastTimer) return;
  const { setTimeout: set } = globalThis;
  lastTimer = {};
  globalThis.setTimeout = (call, ms, ...rest) => {
    const timer = set(call, ms, ...rest);
    lastTimer = { ms, get cleared() { return timer._destroyed; }, fire() { clearTimeout(timer); call(); } };
    if (ms >= 20_000) lastLimit = lastTimer;
    return timer;
  };
}

// Lets time pass at once for the wait that has just begun, and for no other. It needs `watchTimers`.
export class Wait {
  limit = lastLimit;
  elapsed = 0;

  // Returns false if the adapter has given up, which it has if it sets no new limit.
  pass(ms) {
    for (this.elapsed += ms; this.elapsed >= this.limit.ms && !this.limit.cleared;) {
      this.elapsed -= this.limit.ms;
      this.signal(this.limit.fire);
    }
    return !this.limit.cleared;
  }

  // Calls the adapter, and follows the limit that it sets in return.
  signal(call) {
    const [before, fired] = [lastLimit, call === this.limit.fire];
    call?.();
    if (lastLimit !== before) Object.assign(this, { limit: lastLimit }, !fired && { elapsed: 0 });
  }
}

// For a function of the app that never answers.
export function hang() {
  const wait = new Wait();
  setImmediate(() => wait.pass(wait.limit.ms));
  return never();
}

// What a link does to a response. Each returns whether it arrives. 'mute' is a slow link on a platform without streams.
const LINKS = {
  slow: (wait, received) => [1, 2, 3, 4].every(() => wait.pass(15_000) && (wait.signal(received), true)),
  mute: (wait) => wait.pass(30_000),
  lost: (wait) => wait.pass(3_600_000),
  stalled: (wait, received) => (wait.signal(received), wait.pass(3_600_000)),
};

export class Device {
  items = new Map();
  tabs = [];
  online = true;
  /** Gets the name of each call of the storage and its key. It may throw, or return a promise. */
  fault;
  /** Gets each request, and may return a promise that holds it back. */
  gate;
  /** Gets each request's route, and may return its response. */
  answer;
  /** Gets each request's route, and may return one of LINKS. It needs `watchTimers`. */
  link;
  /** Gets each upload, and may return its response or a promise. `waitOut` lets the upload's `limit` pass at once. */
  put;
  /** Makes the option `token` a function. It gets the user's token, and returns it or a promise. */
  token;
  /** As on Android, a larger item can be written but not read. */
  itemMax = Infinity;
  totalMax = Infinity;
  unreadable = new Set();
  /** Whether the storage has the method `remove`, which is optional. */
  removes = false;

  constructor(server, uid) {
    Object.assign(this, { server, uid });
  }

  get text() {
    return [...this.items.values()].join('\n');
  }

  // Whether the storage has a message with these words, whose payload is in base64.
  holds(words) {
    return [...this.text.matchAll(/"payload":"([^"]*)"/g)].some(([, payload]) => atob(payload).includes(words));
  }

  // Fills the storage from a file in caches/, and returns the time at which that was recorded.
  restore(name) {
    const { at, items } = recordedCache(name, `http://${this.server.options.clientApi.addr}`, this.uid);
    for (const [key, value] of items) this.items.set(key, value);
    return at;
  }

  storage(tab) {
    const { items } = this;
    const call = (name, work) => async (...args) => {
      await new Promise(setImmediate);
      await this.fault?.(name, args[0]);
      return tab.dead ? [] : work(...args);
    };
    const read = (key) => {
      if (this.unreadable.has(key) || items.get(key)?.length > this.itemMax) throw new Error('the row is too big');
      return items.get(key);
    };
    const remove = (key) => [items, this.unreadable].forEach((all) => all.delete(key));
    return { get: call('get', read), keys: call('keys', () => [...items.keys()]), ...this.removes && { remove: call('remove', remove) },
      update: call('update', (key, change) => {
        const value = change(read(key));
        if (value === undefined) return remove(key);
        if ([...items].reduce((sum, [other, { length }]) => sum + (other === key ? 0 : length), value.length) > this.totalMax) throw new Error('the disk is full');
        items.set(key, value);
      }) };
  }

  // `limits` are the options of the cache; null opens a tab without one. `release` is another adapter, with its `cache`.
  // With `outbox`, the storage is passed as that option. This adapter in Node.js uses its socket, and the others have a `platform`.
  async open({ run = RUNS[1], limits = {}, release, outbox, ...options } = {}) {
    const token = await this.server.token(this.uid, 1);
    const tab = Object.assign(new App(run, this.server), { paths: [], page: Object.assign(new EventTarget(), { hidden: false, defaultView: new EventTarget() }) }, release);
    tab.asksBeforeLeaving = () => !tab.page.defaultView.dispatchEvent(new Event('beforeunload', { cancelable: true }));
    tab.hide = (hidden = true) => Object.assign(tab.page, { hidden }).dispatchEvent(new Event('visibilitychange'));
    const through = (make) => async (request, onAbort, onProgress, onReceived) => {
      const [{ url, method, body }, limit, wait] = [request, lastTimer, new Wait()];
      const path = method === 'PUT' ? 'PUT' : new URL(url).pathname;
      await this.gate?.(path, tab);
      const answer = this.answer?.(path);
      if (answer) return answer;
      if (!this.online || tab.dead) throw new Error('there is no network');
      tab.paths.push(path);
      const given = method === 'PUT' && await this.put?.({ url, body, onAbort, onProgress, limit, waitOut: () => limit.cleared || limit.fire() });
      if (given) return given;
      const whole = await make(request);
      const link = method !== 'PUT' && LINKS[this.link?.(path)];
      return !link || link(wait, onReceived) ? whole : never();
    };
    const platform = { request: through(byHttp) };
    this.tabs.push(tab);
    tab.install(this.uid, { listens: false, token: this.token ? () => this.token(token) : token, page: tab.page, platform: run.bare || release ? platform : undefined,
      cache: limits ? tab.cache(this.storage(tab), limits) : undefined, outbox: outbox && this.storage(tab), ...options });
    const { context, context: { socketRequests: carrier } } = tab.chat;
    if (carrier) {
      const make = carrier.request.bind(carrier);
      carrier.request = through((request) => make(request, () => {}));
      context.given = platform; // for uploads
    }
    return tab;
  }

  close(tab) {
    tab.chat.close();
    this.tabs = this.tabs.filter((other) => other !== tab);
  }

  // As in a crash, it writes and sends nothing more.
  kill(tab) {
    tab.dead = true;
    tab.socket?.terminate();
    tab.end();
    this.close(tab);
  }

  disconnect() {
    this.online = false;
    this.tabs.forEach((tab) => tab.end());
  }

  async connect() {
    const before = this.tabs.map(({ syncs }) => syncs);
    this.online = true;
    for (const tab of this.tabs) {
      tab.end();
      tab.sdk.connect();
    }
    await eventually('the tabs are in step', () => this.tabs.every(({ syncs }, i) => syncs > before[i]));
  }

  end() {
    this.fault = this.gate = this.put = this.link = undefined;
    [...this.tabs].forEach((tab) => this.close(tab));
  }
}

export const wordsOf = (m) => (m.remoteExtra.revoke ? 'recalled' : m.streamText || (m.content.name ?? m.content.text));

// Opens a timeline, and returns a function that gives its messages' words.
export function show(tab, id, options) {
  const timeline = tab.chat.timeline(tab.channel(id, 2), { at: 'newest', ...options });
  const snapshot = timeline.getSnapshot;
  timeline.subscribe(() => {});
  return Object.assign(() => Array.from(snapshot().messages, wordsOf), { timeline, snapshot });
}

// The file's name is its content too.
export function sendFile(tab, id, name) {
  return tab.sdk.chatManager.send(new tab.chat.MessageFile(tab.file(name), name), tab.channel(id, 2));
}
