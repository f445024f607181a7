// Changes in a room reach its viewers without requests. VIEWERS sets the size of the crowd.
import assert from 'node:assert/strict';
import { connect } from 'node:net';
import { Server } from '../sdk/server.mjs';
import { eventually, summary, test } from '../sdk/suite.mjs';
import { Watcher, payloadOf } from './watcher.mjs';

const VIEWERS = Number(process.env.VIEWERS ?? 100);
const [CONNECT, CONNACK, SUB, SUBACK, EVENT] = [1, 2, 10, 11, 12];
const PUBLIC_KEY = 'hSDwCYkwp1R0i33ctD73Wg2/Og0mOBr066SpjqqbTmo='; // of RFC 7748; payloads are never decrypted
const server = await Server.one({ storage: { sync: false }, clientApi: { addr: '127.0.0.1:5400' } });
const range = (n) => [...Array(n).keys()];

async function inBatches(items, work) {
  for (let i = 0; i < items.length; i += 50) await Promise.all(items.slice(i, i + 50).map(work));
}

async function roomOf(id, texts) {
  const post = (route, body) => server.post(route, { channel_id: id, channel_type: 9, login_uid: 'host', enforce: false, ...body });
  const ids = [];
  const say = async (content, more) => {
    await server.send('host', id, 9, { type: 1, content }, { wait: 1, ...more });
    ids.push((await server.history('host', id, 9, { start_message_seq: ids.length + 1 })).messages[0].message_idstr);
  };
  await server.post('/channel', { channel_id: id, channel_type: 9, open: 1 });
  for (const content of texts) await say(content);
  return {
    id, post, say,
    recall: (i) => post('/message/revoke', { message_id: ids[i] }),
    like: (i, uid = 'fan', on = true) => post('/message/reaction', { message_id: ids[i], login_uid: uid, emoji: '♥', on }),
    edit: (i, content) => post('/message/update',
      { message_id: ids[i], expected_version: '0', expected_content_epoch: '0', request_id: 'r', payload: payloadOf(content) }),
  };
}

async function viewerOf(room, uid, options) {
  const w = await Watcher.of(server, uid);
  const timeline = w.timeline(await w.chat.rooms.join(room.id), (text) => { w.shown = text.replace(/x{9,}/g, 'long'); }, options);
  await eventually('the timeline opens', () => w.shown);
  await w.idle();
  return Object.assign(w, {
    message: (i) => timeline.getSnapshot().messages[i],
    shows: (text) => eventually('it is shown', () => w.shown === text).catch(() => assert.equal(w.shown, text)),
  });
}

// Drops the next page that has a change.
function losePage({ sdk: { eventManager } }) {
  const notify = eventManager.notifyEventListeners;
  return new Promise((lost) => {
    eventManager.notifyEventListeners = (event) => {
      if (event.dataJson?.from === event.dataJson?.to) return notify(event);
      eventManager.notifyEventListeners = notify;
      return lost();
    };
  });
}

const text = (value) => Buffer.concat([Buffer.of(0, Buffer.byteLength(value)), Buffer.from(value)]);
const frame = (type, ...parts) => Buffer.concat([Buffer.of(type << 4, Buffer.concat(parts).length), ...parts]); // under 128 bytes

// A bare connection, which counts the events after which an adapter would have to make a request.
class Bystander {
  constructor(uid, token, room) {
    const [host, port] = server.tcp.split(':');
    Object.assign(this, { room, rest: Buffer.alloc(0), revision: '0'.repeat(16), requests: 0 });
    this.socket = connect(port, host).on('data', (data) => this.read(data));
    this.socket.write(frame(CONNECT, Buffer.of(5, 0), text(uid), text(uid), text(token), Buffer.alloc(8), text(PUBLIC_KEY)));
  }

  read(data) {
    for (this.rest = Buffer.concat([this.rest, data]); ;) {
      let [at, size] = [1, 0];
      do size += (this.rest[at] & 127) * 128 ** (at - 1); while (this.rest[at++] >= 128);
      if (at + size > this.rest.length) return;
      this.take(this.rest[0] >> 4, this.rest.toString('latin1', at, at + Math.min(size, 200)));
      this.rest = this.rest.subarray(at + size);
    }
  }

  take(type, head) {
    if (type === CONNACK) {
      this.socket.write(frame(EVENT, text(''), text('message_updates.enable'), Buffer.alloc(8), Buffer.from('{"enabled":true,"changes":true}')));
      this.socket.write(frame(SUB, Buffer.of(0), text(''), text(this.room), Buffer.of(9, 0), text('')));
    }
    this.joined ||= type === SUBACK && head.endsWith('\x01');
    if (type !== EVENT || !/message_updated|channel_updated|messages_changed/.test(head)) return;
    const [, from, to] = /"from":"(\w+)","to":"(\w+)"/.exec(head) ?? [];
    if (from !== this.revision) this.requests++;
    this.revision = to;
  }
}

server.options.cluster.slotCount = 4;
await server.configure();
await server.start();

await test(`with ${VIEWERS} viewers, 100 recalls and 1,000 likes cause no request`, async () => {
  const room = await roomOf('show', range(200).map((i) => `m${i}`));
  const crowd = [];
  await inBatches(range(VIEWERS - 2), async (i) => {
    const one = new Bystander(`v${i}`, await server.token(`v${i}`, 0), room.id);
    crowd.push(one);
    await eventually(`v${i} joins`, () => one.joined);
  });
  const [all, few] = [await viewerOf(room, 'all', { pageSize: 200 }), await viewerOf(room, 'few', { pageSize: 2 })];
  for (const i of range(100)) await Promise.all([room.recall(i), ...range(10).map((k) => room.like(100 + (i + 7 * k) % 100, `fan${k}`))]);
  await all.shows(range(200).map((i) => (i < 100 ? 'recalled' : `m${i}♥10`)).join(' '));
  await few.shows('m198♥10 m199♥10');
  await Promise.all([all.quiet(), few.quiet()]);
  await eventually('everybody has the last page', () => crowd.every(({ revision }) => revision === all.pages.at(-1).to));
  const [skipped] = /^wkim_room_skipped_total.*$/m.exec(await (await fetch(`http://${server.options.manager.addr}/metrics`)).text());
  const requests = [all.requests, few.requests, crowd.filter((one) => one.requests).length];
  assert.deepEqual({ requests, skipped: Number(skipped.split(' ').at(-1)) }, { requests: [[], [], 0], skipped: 0 });
  crowd.forEach(({ socket }) => socket.destroy());
  return `${all.pages.length} events for each viewer`;
});

const CASES = {
  async 'a viewer that has missed a page reads the cursor once, also after the last page'() {
    const room = await roomOf('lossy', ['a', 'b', 'c']);
    const w = await viewerOf(room, 'lossy');
    await Promise.all([losePage(w), room.recall(0)]);
    await room.recall(1);
    await w.shows('recalled recalled c');
    // The read may have overtaken the second page, which must not be the next one to be lost.
    await eventually('the second page', () => w.pages.some(({ from, to }) => from !== to));
    await Promise.all([losePage(w), room.recall(2)]);
    await w.shows('recalled recalled recalled');
    assert.deepEqual(w.requests, ['/channel/messageupdates', '/channel/messageupdates']);
  },
  async "a user's own reactions stay theirs, wherever they were made"() {
    const room = await roomOf('mine', ['a', 'b', 'c']);
    await room.like(0, 'ann');
    const w = await viewerOf(room, 'ann');
    await w.chat.react(w.message(1), '♥');
    await room.like(2, 'ann');
    for (const i of range(3)) await room.like(i);
    await w.shows('a♥2! b♥2! c♥2!');
    await room.like(0, 'ann', false);
    await w.shows('a♥1 b♥2! c♥2!');
    await w.quiet();
    assert.deepEqual(w.requests, ['/message/reaction']);
  },
  async 'likes of long and streamed messages need no request, but an edit beyond 32 KiB does'() {
    const room = await roomOf('long', ['x'.repeat(5000), 'x'.repeat(5000), 'c', 'd']);
    const event = { from_uid: 'host', client_msg_no: 'answer' };
    await room.say('', { is_stream: 1, client_msg_no: 'answer' });
    await room.post('/message/event', { ...event, event_id: '1', event_type: 'stream.delta', payload: { kind: 'text', delta: 'e' } });
    await room.post('/message/event', { ...event, event_id: '2', event_type: 'stream.finish' });
    const w = await viewerOf(room, 'reader', { pageSize: 4 });
    await room.say('x'.repeat(200_000));
    for (const i of [0, 1, 4, 5]) await room.like(i);
    await room.edit(2, 'x'.repeat(30_000));
    await w.shows('long♥1 long d e♥1 long♥1');
    await w.quiet();
    assert.deepEqual(w.requests, []);
    await room.edit(3, 'x'.repeat(40_000));
    await w.shows('long♥1 long long e♥1 long♥1');
    assert.deepEqual(w.requests, ['/channel/messageupdates']);
  },
  async 'messages that are recalled at once need no request'() {
    const room = await roomOf('filter', ['a']);
    const w = await viewerOf(room, 'quick');
    const { connectManager } = w.sdk;
    const [unpacket, held] = [connectManager.unpacket, []];
    connectManager.unpacket = (data) => held.push(data);
    await room.say('spam');
    await room.recall(1);
    await eventually('the page has come', () => Buffer.concat(held).includes('messages_changed'));
    (connectManager.unpacket = unpacket)(new Uint8Array(Buffer.concat(held)));
    await w.shows('a recalled');
    await w.quiet();
    assert.deepEqual(w.requests, []);
  },
};
const results = Object.entries(CASES).map(([name, body]) => [name, body().catch((error) => error)]);
for (const [name, result] of results) await test(name, async () => assert.ifError(await result));

await test("messages expire by the server's clock, also loaded and unstored ones", async () => {
  const RealDate = Date;
  globalThis.Date = class extends RealDate { // The device is an hour ahead.
    static now = () => RealDate.now() + 3_600_000;
    constructor(...args) { super(...args.length ? args : [Date.now()]); }
  };
  try {
    const room = await roomOf('brief', []);
    await room.say('lasting', { expire: 3590 });
    const w = await viewerOf(room, 'ahead');
    const passed = [];
    w.sdk.chatManager.addMessageListener((message) => passed.push(message.content.text));
    await server.send('host', room.id, 9, { type: 1, content: 'unstored' }, { header: { no_persist: 1 }, expire: 1 });
    await server.send('host', room.id, 9, { type: 1, content: 'stored' }, { expire: 2 });
    await eventually('both arrive', () => passed.length === 2);
    await w.shows('lasting');
  } finally {
    globalThis.Date = RealDate;
  }
});

await server.end();
process.exit(summary());
