// wkim-client and an SDK in one of two runtimes: Node.js, or "bare", a context like a mini-program's.
// LOSE=0.3 drops that share of the pushed pages of changes.
import assert from 'node:assert/strict';
import { createRequire } from 'node:module';
import path from 'node:path';
import vm from 'node:vm';
import * as adapter from '../../examples/app/node_modules/wkim-client/dist/index.js';
import { cache } from '../../examples/app/node_modules/wkim-client/dist/cache/index.js';
import { JsClient } from '../sdk/js_client.mjs';
import { repository } from '../sdk/server.mjs';
import { eventually } from '../sdk/suite.mjs';

const esbuild = createRequire(path.join(repository, 'test/sdk/'))('esbuild');
const PACKAGES = { '1.3.5': 'wukongimjssdk-1.3.5', '1.4.0-beta.2': 'wukongimjssdk-1.4' };
const NEWER_THAN_ES2018 = ['BigInt', 'WeakRef', 'Intl', 'WebAssembly', 'Object.fromEntries', 'Object.hasOwn',
  'Promise.allSettled', 'Promise.any', 'String.prototype.replaceAll', 'String.prototype.matchAll', 'String.prototype.at',
  'Array.prototype.at', 'Array.prototype.findLast', 'Array.prototype.flat', 'Array.prototype.flatMap', 'globalThis'];

// Each SDK runs in one runtime; with the argument "crossed", in the other.
export const RUNS = Object.keys(PACKAGES).map((version, i) => {
  const bare = (i === 0) !== process.argv.includes('crossed');
  return { version, bare, name: `${version}-${bare ? 'bare' : 'node'}` };
});

// For logic that is the adapter's alone. This runtime is the stricter one.
export const BARE = RUNS.find(({ bare }) => bare);

const scripts = {};

function bareScript(version) {
  return scripts[version] ??= new vm.Script(esbuild.buildSync({
    stdin: { resolveDir: path.join(repository, 'test/sdk'), contents: `export * as sdk from '${PACKAGES[version]}';
      export * as adapter from '../../examples/app/node_modules/wkim-client/dist/index.js';
      export const clock = Date;
      export { cache } from '../../examples/app/node_modules/wkim-client/dist/cache/index.js';` },
    bundle: true, write: false, format: 'iife', globalName: 'bundle', platform: 'browser', logLevel: 'error',
  }).outputFiles[0].text);
}

function request({ url, method, header, data, dataType, success, fail }) {
  const controller = new AbortController();
  assert.equal(dataType, 'text');
  fetch(url, { method, headers: header, body: typeof data === 'object' ? new Uint8Array(data) : data, signal: controller.signal })
    .then(async (r) => success({ statusCode: r.status, data: await r.text(), header: Object.fromEntries(r.headers) }))
    .catch((error) => fail({ errMsg: `request:fail ${error.message}` }));
  return { abort: () => controller.abort() };
}

// It has timers, a console and `uni`, and cannot evaluate strings.
function loadBare(version, Socket, console, timers, intervals) {
  const connectSocket = ({ url }) => {
    const ws = Object.assign(new Socket(url), { binaryType: 'arraybuffer' });
    return {
      onOpen: (call) => ws.on('open', call),
      onMessage: (call) => ws.on('message', (data) => call({ data })),
      onClose: (call) => ws.on('close', call),
      onError: (call) => ws.on('error', call),
      send: ({ data }) => ws.send(new Uint8Array(data)),
      close: () => ws.close(),
    };
  };
  const watchedTimeout = (call, ms) => {
    const timer = setTimeout(call, ms);
    timers.push({ ms, fire() { clearTimeout(timer); call(); } });
    return timer;
  };
  const watchedInterval = (call, ms) => {
    const timer = setInterval(call, ms);
    intervals.push({ ms, fire: call, stop: () => clearInterval(timer) });
    return timer;
  };
  const context = vm.createContext({ setTimeout: watchedTimeout, clearTimeout, setInterval: watchedInterval, clearInterval, console,
    uni: { connectSocket } }, { codeGeneration: { strings: false, wasm: false } });
  vm.runInContext(NEWER_THAN_ES2018.map((name) => `delete this.${name};`).join(''), context);
  assert.equal(vm.runInContext(`[typeof fetch, typeof WebSocket, typeof TextEncoder, typeof URL, typeof atob, typeof crypto,
    typeof Blob, typeof AbortController, typeof EventTarget, typeof queueMicrotask, typeof Buffer, typeof BigInt]
    .every((type) => type === 'undefined')`, context), true);
  bareScript(version).runInContext(context);
  return { ...context.bundle, scope: context };
}

// Arrays of another context are not deepEqual to ours.
export function same(actual, expected) {
  const local = (value) => (Array.isArray(value) ? Array.from(value, local) : value);
  assert.deepEqual(local(actual), local(expected));
}

export class App extends JsClient {
  constructor({ version, bare }, server) {
    let bundle;
    const [timers, intervals] = [[], []]; // of the bare runtime, so that a test need not wait for them
    const load = (Socket, console) => (bundle = loadBare(version, Socket, console, timers, intervals)).sdk;
    super({ sdk: version, load: bare && load });
    Object.assign(this, { adapter: bundle?.adapter ?? adapter, cache: bundle?.cache ?? cache, clock: bundle?.clock, scope: bundle?.scope ?? globalThis, bare, timers, intervals, node: server, tokens: 0 });
  }

  // Signs in, without waiting. `page` stands in for a browser's document, which the adapter looks up at this moment only.
  // An app that `listens` to `update` shows every chat that it has loaded.
  // `around` gets each request to the client API, and a function that makes it, through the socket or by HTTP.
  install(uid, { deviceFlag = 1, page, listens = true, around, ...options } = {}) {
    const platform = this.bare ? this.adapter.uniPlatform(request) : undefined;
    if (page) this.scope.document = page;
    Object.assign(this, { uid, updates: [], errors: [], links: [], syncs: 0 });
    this.chat = this.adapter.install(this.names, { url: `http://${this.node.options.clientApi.addr}`, uid, deviceFlag,
      platform,
      token: async () => {
        await this.node.post('/user/token', { uid, token: `t${++this.tokens}`, device_flag: deviceFlag });
        return `t${this.tokens}`;
      },
      ...options });
    delete this.scope.document;
    if (around) {
      const carrier = this.chat.context.socketRequests ?? platform;
      const make = carrier.request.bind(carrier);
      carrier.request = (asked, ...callbacks) => around(asked, () => make(asked, ...callbacks));
    }
    if (listens) this.chat.on('update', (update) => this.updates.push(update));
    if (process.env.LOSE) this.lose((event) => event.dataJson?.updates && Math.random() < Number(process.env.LOSE));
    this.chat.on('error', (error) => this.errors.push(error.code ?? error));
    this.chat.on('connection', ({ state }) => this.links.push(state));
    this.chat.on('synced', () => this.syncs++);
    return this;
  }

  // Drops the events for which `lost` is true. Returns a function that ends this.
  lose(lost) {
    const { eventManager } = this.sdk;
    const notify = eventManager.notifyEventListeners;
    eventManager.notifyEventListeners = (event) => lost(event) || notify(event);
    return () => { eventManager.notifyEventListeners = notify; };
  }

  async synced() {
    await eventually(`${this.uid} is in step`, () => this.syncs);
    return this;
  }

  async away(meanwhile) {
    const { syncs } = this;
    this.end();
    await meanwhile();
    this.sdk.connect();
    await eventually('caught up', () => this.syncs > syncs);
  }

  file(text) {
    const bytes = new TextEncoder().encode(text);
    return this.bare ? { size: bytes.length, type: '', arrayBuffer: async () => bytes.buffer } : new Blob([text]);
  }
}
