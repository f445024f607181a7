// The adapter's requests go through its WebSocket, and by HTTP where that cannot carry them.
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { Server } from '../sdk/server.mjs';
import { eventually, summary, test } from '../sdk/suite.mjs';
import { App, RUNS } from './client.mjs';
import { Wait, mockBucket, show, watchTimers } from './device.mjs';

const [PAGE, UNREAD, READ] = ['/channel/messagesync', '/conversations/unread', '/conversations/read'];
const server = await Server.one({ storage: { sync: false }, files: (await mockBucket()).files,
  clientApi: { addr: '127.0.0.1:5400', selfService: true, requestsPerSecond: 1000 } });
const realFetch = fetch;
const apps = [];
const byHttp = []; // the routes of the newest user's HTTP requests
const group = (id) => ({ channel_id: id, channel_type: 2 });
const say = (id, content) => server.send('ann', id, 2, { type: 1, content }, { wait: 1, header: { red_dot: 1 } });
const nameOf = (frame) => (frame[0] >> 4 === 12 ? /([a-z_.]+)\0{8}/.exec(Buffer.from(frame).toString('latin1'))?.[1] : undefined);
const outcome = (promise) => promise.then(() => 'done', ({ code, message }) => code ?? message);
let users = 0;

globalThis.fetch = (url, init) => {
  if (init?.headers?.['X-WK-Uid'] === `user${users}`) byHttp.push(new URL(url).pathname);
  return realFetch(url, init);
};

// A user with a group of the same id. `c.change` gets each frame that leaves with its event's name, and returns what is sent.
async function open({ texts = ['hello'], change, ...options } = {}) {
  const uid = `user${++users}`;
  await server.group(uid, ['ann', uid]);
  for (const text of texts) await say(uid, text);
  const c = Object.assign(new App(RUNS.find(({ bare }) => !bare), server), { change, sent: [], events: [] });
  const send = c.sdk.connectManager.send.bind(c.sdk.connectManager);
  c.sdk.connectManager.send = (frame) => {
    const changed = c.change ? c.change(frame, nameOf(frame)) : frame;
    c.sent.push(nameOf(frame));
    if (changed) send(changed);
  };
  c.sdk.eventManager.addEventListener(({ type }) => c.events.push(type));
  c.page = (tries) => c.chat.api.post(PAGE, { ...group(uid), limit: 100 }, tries);
  c.unread = async () => (await server.post(UNREAD, { uid })).total;
  apps.push(c);
  return c.install(uid, { token: await server.token(uid, 1), ...options });
}

// Keeps back the frames of one event. `release` sends them, and all from then on.
function hold(c, event) {
  const held = [];
  c.change = (frame, name) => (name === event ? void held.push(Buffer.from(frame)) : frame);
  return Object.assign(held, { release() { c.change = undefined; held.forEach((frame) => c.socket.send(frame)); } });
}

const contents = ({ messages }) => messages.map(({ payload }) => JSON.parse(Buffer.from(payload, 'base64')).content);
const incompressible = (count) => Array.from({ length: count }, () => `长${randomBytes(30_000).toString('base64')}`);

async function kick({ uid }) {
  const { connections } = await (await fetch(`${server.api}/connz?uid=${uid}`)).json();
  await server.post('/conn/kick', { uid, conn_id: connections[0].id });
}

async function session(c) {
  await c.synced();
  const [channel, shown] = [c.channel(c.uid, 2), show(c, c.uid)];
  await eventually('the chat opens', () => shown().length === 1);
  await c.chat.read(channel, 1);
  await c.acked(await c.send(c.uid, 2, 'own'));
  await c.chat.edit(await c.chat.message(channel, 2), new c.names.MessageText('改 👍'));
  await eventually('the edit', () => shown().at(-1) === '改 👍');
  assert.deepEqual([(await c.chat.members(channel)).length, (await c.chat.unread()).total, c.errors], [2, 0, []]);
}

const CASES = {
  async 'a session needs HTTP only for /route, and the app hears nothing of its requests'() {
    const c = await open();
    await session(c);
    assert.deepEqual(byHttp, ['/route']);
    await c.away(() => say(c.uid, 'missed'));
    byHttp.length = 0;
    assert.deepEqual([c.texts('ann'), (await c.chat.unread()).total, byHttp.includes(UNREAD)], [['missed'], 1, false]);
    assert.deepEqual(c.events.filter((type) => /^re(quest|sponse)/.test(type)), []);
    assert.ok(c.events.includes('message_updates.ready'));
  },
  async 'with a known address, /route is asked only after a failure'() {
    const c = await (await open({ wsUrl: server.ws })).synced();
    const reconnect = async (cause) => {
      await c.away(cause);
      return byHttp.splice(0).filter((path) => path === '/route').length;
    };
    assert.deepEqual([[...byHttp], await reconnect(() => {})], [[], 0]);
    c.socket.terminate();
    await eventually('it is back', () => c.syncs === 3);
    assert.deepEqual([byHttp.splice(0).includes('/route'), await reconnect(() => {})], [true, 0]);
  },
  async 'a stale token or address costs no wait, and the app does not hear of it'() {
    const c = await (await open({ token: async () => {
      await server.post('/user/token', { uid: `user${users}`, token: 'fresh', device_flag: 1 });
      return 'fresh';
    } })).synced();
    c.states.length = 0;
    await c.away(() => server.post('/user/token', { uid: c.uid, token: 'replaced', device_flag: 1 }));
    await c.away(() => { c.chat.connection.address = 'ws://127.0.0.1:5401'; });
    assert.deepEqual([c.states.map(({ status }) => status), c.links.includes('waiting'), c.errors],
      [Array(2).fill(c.names.ConnectStatus.Connected), false, []]);
  },
  async 'a wrong token ends the attempts, also with a known address'() {
    const c = await open({ wsUrl: server.ws, token: 'wrong' });
    await eventually('it fails', () => c.links.includes('failed'));
    assert.deepEqual([c.errors, c.links.includes('waiting')], [['unauthorized'], false]);
  },
  async 'without an offer, requests go by HTTP'() {
    const unknown = (frame) => Buffer.from(Buffer.from(frame).toString('latin1').replace('"requests"', '"whatever"'), 'latin1');
    const c = await open({ change: (frame, name) => (name === 'message_updates.enable' ? unknown(frame) : frame) });
    await session(c);
    assert.deepEqual([c.sent.includes('request'), byHttp.includes(PAGE)], [false, true]);
  },
  async 'a node that says nothing about an offer costs one attempt'() {
    const c = await open({ change: (frame, name) => (name === 'message_updates.enable' ? undefined : frame),
      around({ url }, make) {
        const wait = new Wait();
        const response = make();
        if (!url.endsWith('/route') && !c.waited) c.waited = !wait.pass(30_000);
        return response;
      } });
    await c.synced();
    assert.deepEqual([c.waited, c.sent.includes('request'), c.errors], [true, false, []]);
  },
  async "the app's own fetch or platform gets every request"() {
    const paths = [];
    const own = (url, init) => paths.push(new URL(url).pathname) && realFetch(url, init);
    const request = async ({ url, ...init }) => {
      const response = await own(url, init);
      return { status: response.status, body: await response.text(), header: (name) => response.headers.get(name) };
    };
    for (const options of [{ fetch: own }, { platform: { request } }]) {
      const c = await open(options);
      await session(c);
      assert.deepEqual([c.sent.includes('request'), paths.splice(0).includes(READ), byHttp], [false, true, []]);
      c.chat.close();
    }
  },
  async 'answers and errors are those of HTTP'() {
    const c = await (await open()).synced();
    const alone = new c.adapter.ClientApi({ url: 'http://127.0.0.1:5400', uid: c.uid, token: await server.token(c.uid, 1) });
    const ask = (api) => Promise.all([api.post(PAGE, group(c.uid)), api.get('/channel/subscribers', group(c.uid)), api.post(PAGE, group('长 closed')),
      api.post(READ, { channel_id: 7 }), api.post('/user/token'), api.get('/absent')].map((one) => one.catch(({ status, code, message }) => [status, code, message])));
    c.chat.api.epoch = 'unknown';
    const answers = await ask(c.chat.api);
    assert.deepEqual(byHttp, ['/route']);
    assert.deepEqual([answers, c.chat.api.epoch], [await ask(alone), alone.epoch]);
  },
  async 'a refused token is renewed, and the socket stays'() {
    const tokens = [];
    const c = await (await open({ token: async () => tokens[tokens.push(await server.token(`user${users}`, 1)) - 1] })).synced();
    c.chat.api.current = Promise.resolve('expired');
    assert.equal((await c.chat.unread()).total, 1);
    assert.deepEqual([tokens.length, byHttp, c.links], [2, ['/route'], ['connecting', 'online']]);
  },
  async 'files, a large request and one that the node turns away go by HTTP'() {
    const c = await (await open({ texts: incompressible(3) })).synced();
    await c.chat.upload(c.channel(c.uid, 2), c.file('text'));
    await c.chat.api.post(READ, { ...group(c.uid), message_seq: 1, padding: '长'.repeat(30_000) });
    assert.deepEqual(byHttp.splice(0).filter((path) => !path.startsWith('/file/')), ['/route', READ]);
    const held = hold(c, 'request.more'); // so that they stay open
    const pages = Array.from({ length: 40 }, () => c.page(1));
    await eventually('some are turned away', () => byHttp.includes(PAGE));
    held.release();
    assert.deepEqual((await Promise.all(pages)).map(({ messages }) => messages.length), Array(40).fill(3));
  },
  async 'a request does not wait behind a large message'() {
    const c = await (await open()).synced();
    c.change = () => undefined;
    const message = await c.send(c.uid, 2, 'x'.repeat(100_000));
    assert.deepEqual([contents(await c.page(1)), byHttp.includes(PAGE)], [['hello'], true]);
    c.chat.discard(message);
  },
  async 'messages pass a large answer'() {
    const texts = incompressible(20);
    const c = await (await open({ texts })).synced();
    const [held, page] = [hold(c, 'request.more'), c.page(1)];
    await eventually('the first piece', () => held.length);
    await say(c.uid, 'urgent');
    await c.acked(await c.send(c.uid, 2, 'reply'));
    await eventually('the message', () => c.texts().includes('urgent'));
    held.release();
    assert.deepEqual([contents(await page), byHttp], [texts, ['/route']]);
  },
  async 'answers are compressed only where there is a DecompressionStream'() {
    const texts = Array.from({ length: 10 }, (_, i) => `${i}`.padEnd(5000, '长'));
    const [c, real] = [await (await open({ texts })).synced(), DecompressionStream];
    const bytesOfPage = async () => {
      const before = c.socket._socket.bytesRead;
      assert.deepEqual(contents(await c.page(1)), texts);
      return c.socket._socket.bytesRead - before;
    };
    const compressed = await bytesOfPage();
    delete globalThis.DecompressionStream;
    const plain = await bytesOfPage().finally(() => { globalThis.DecompressionStream = real; });
    assert.deepEqual([compressed < 50_000, plain > 200_000, byHttp], [true, true, ['/route']]);
  },
  async 'when the socket ends, a request is repeated or fails as after a broken connection'() {
    const texts = incompressible(3);
    for (const end of [(c) => c.socket.terminate(), (c) => c.end(), (c) => c.sdk.connectManager.reConnect(), kick]) {
      const c = await (await open({ texts })).synced();
      const [held, once, repeated] = [hold(c, 'request.more'), c.page(1).catch((error) => error), c.page()];
      await eventually('both have begun', () => held.length >= 2);
      c.change = undefined;
      await end(c);
      assert.match(`${(await once).code}: ${(await once).message}`, /^network: the response of \S+ broke off: Error: the WebSocket has closed$/);
      assert.deepEqual(contents(await repeated), texts);
    }
  },
  async 'reads that the next connect repeats cause no error when their socket ends'() {
    const [c, told] = [await (await open()).synced(), new Set()];
    await server.post('/channel', { channel_id: 'stage', channel_type: 9, open: 1 });
    await c.chat.rooms.join('stage');
    const held = hold(c, 'request');
    c.chat.rooms.watch('stage', () => told.add('room'));
    c.chat.people.watch(['ann'], () => told.add('presence'));
    await eventually('both have left', () => ['/group/info', '/user/presence'].every((path) => held.some((frame) => frame.includes(path))));
    c.change = undefined;
    await c.away(() => {});
    await eventually('both are read', () => told.size === 2);
    assert.deepEqual(c.errors, []);
  },
  async 'a request that waits for the offer goes by HTTP if the socket ends first'() {
    const c = await open({ change: (frame, name) => (name === 'message_updates.enable' ? undefined : frame) });
    await eventually('it is online', () => c.links.includes('online'));
    const page = c.page(1);
    await new Promise(setImmediate);
    assert.equal(byHttp.includes(PAGE), false);
    c.end();
    assert.deepEqual(contents(await page), ['hello']);
  },
  async 'close ends the requests, and those that have left take effect'() {
    const c = await (await open()).synced();
    const { context } = c.chat;
    c.change = (frame, name) => {
      if (name === 'request' && Buffer.from(frame).includes(READ)) queueMicrotask(() => c.chat.close());
      return frame;
    };
    assert.equal(await outcome(c.chat.read(c.channel(c.uid, 2), 1)), 'the chat is closed');
    await eventually('it is read', async () => await c.unread() === 0);
    assert.deepEqual([context.socketRequests.open.size, byHttp], [0, ['/route']]);
  },
};

server.options.cluster.slotCount = 4;
await server.configure();
watchTimers();
try {
  await server.start();
  for (const [name, body] of Object.entries(CASES)) {
    byHttp.length = 0;
    await test(name, () => body().finally(() => apps.splice(0).forEach((c) => c.chat.close())));
  }
} finally {
  await server.end();
}
process.exit(summary());
