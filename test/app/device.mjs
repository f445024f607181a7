// A user's device for the tests of the cache: one storage and one network, which its tabs share.
import { once } from 'node:events';
import { createServer } from 'node:http';
import { text } from 'node:stream/consumers';
import { eventually } from '../sdk/suite.mjs';
import { App, RUNS } from './client.mjs';

// Takes any upload. `objects` has them by their paths.
export async function mockBucket() {
  const objects = new Map();
  const server = createServer(async (request, response) => {
    response.setHeader('Access-Control-Allow-Origin', '*').setHeader('Access-Control-Allow-Headers', '*').setHeader('Access-Control-Allow-Methods', '*');
    const path = request.url.split('?')[0];
    if (request.method === 'PUT') objects.set(path, Buffer.from(await text(request.setEncoding('latin1')), 'latin1'));
    response.end(request.method === 'GET' ? objects.get(path) : undefined);
  }).listen(0, '127.0.0.1').unref();
  await once(server, 'listening');
  return { objects, read: (id) => String([...objects].find(([path]) => path.endsWith(id))?.[1]),
    files: { s3: { publicUrl: `http://127.0.0.1:${server.address().port}`, bucket: 'chat', pathStyle: true, accessKey: 'test', secretKey: 'test' } } };
}

export class Device {
  items = new Map();
  tabs = [];
  online = true;
  /** Gets the name of each call of the storage and its key. It may throw, or return a promise. */
  fault;
  /** Gets each request, and may return a promise that holds it back. */
  gate;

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

  storage(tab) {
    const { items } = this;
    const call = (name, work) => async (...args) => {
      await new Promise(setImmediate);
      await this.fault?.(name, args[0]);
      return tab.dead ? [] : work(...args);
    };
    return { get: call('get', (key) => items.get(key)), keys: call('keys', () => [...items.keys()]),
      update: call('update', (key, change) => {
        const value = change(items.get(key));
        if (value === undefined) items.delete(key);
        else items.set(key, value);
      }) };
  }

  // `limits` are the options of the cache; null opens a tab without one.
  async open({ run = RUNS[1], limits = {}, ...options } = {}) {
    const token = await this.server.token(this.uid, 1);
    const tab = Object.assign(new App(run, this.server), { paths: [] });
    const request = async ({ url, method, headers, body }) => {
      const path = method === 'PUT' ? 'PUT' : new URL(url).pathname;
      await this.gate?.(path, tab);
      if (!this.online || tab.dead) throw new Error('there is no network');
      tab.paths.push(path);
      const response = await fetch(url, { method, headers, body: typeof body === 'object' ? new Uint8Array(await body.arrayBuffer()) : body });
      return { status: response.status, body: await response.text(), header: (name) => response.headers.get(name) };
    };
    this.tabs.push(tab);
    return tab.install(this.uid, { token, platform: { request }, cache: limits ? tab.cache(this.storage(tab), limits) : undefined, ...options });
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
    this.fault = this.gate = undefined;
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
