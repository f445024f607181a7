// wkim-client loses neither a message nor its connection.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { json } from 'node:stream/consumers';
import { Server } from '../sdk/server.mjs';
import { eventually, summary, test } from '../sdk/suite.mjs';
import { App, RUNS, same } from './client.mjs';

// By text: how often the moderator fails, which gives reason 15, or the reason with which it refuses.
const [outages, refusals] = [new Map(), new Map()];
const moderator = createServer(async (request, response) => {
  const text = /"content":"(\w*)"/.exec(Buffer.from((await json(request)).payload, 'base64'))?.[1];
  if (outages.get(text) > 0) response.statusCode = 500;
  outages.set(text, outages.get(text) - 1);
  response.end(JSON.stringify({ allow: !refusals.has(text), reason_code: refusals.get(text) }));
}).listen(0, '127.0.0.1');
await once(moderator, 'listening');
const server = await Server.one({ clientApi: { addr: '127.0.0.1:5400' }, storage: { sync: false },
  limits: { sendPerSecond: 30 },
  webhook: { before_send: { enabled: true, timeout: '30s', http_addr: `http://127.0.0.1:${moderator.address().port}` } } });

const numbers = (n) => Array.from({ length: n }, (_, i) => `m${i}`);
const base64 = (bytes) => Buffer.from(bytes).toString('base64');
const stored = async (from, to) => (await server.history(from, to, 1, { start_message_seq: 1 })).messages
  .map((m) => JSON.parse(Buffer.from(m.payload, 'base64')).content);
const settled = (c, messages) => eventually('no message waits', () => messages.every((m) => m.status !== c.names.MessageStatus.Wait));
const unsent = (c) => c.chat.unsent().map((m) => m.content.text);
const previews = (c) => c.sdk.conversationManager.conversations.map((v) => [v.channel.channelID, v.lastMessage.content.text]);

// Takes what arrives away from the SDK, until it is released in one piece, or in pieces of a given size.
function hold({ socket }) {
  const held = [];
  socket.emit = (name, ...args) => (name === 'message' ? held.push(Buffer.from(args[0])) : false);
  return Object.assign(held, {
    release(size = Infinity) {
      const all = Buffer.concat(held);
      delete socket.emit;
      for (let at = 0; at < all.length; at += size) socket.emit('message', new Uint8Array(all.subarray(at, at + size)).buffer, true);
    },
  });
}

function asyncStore() {
  const items = new Map();
  const later = (work) => (...args) => new Promise((done) => setTimeout(done, 2)).then(() => work(...args));
  return { items, getItem: later((key) => items.get(key) ?? null), setItem: later((key, value) => items.set(key, value)),
    removeItem: later((key) => items.delete(key)) };
}

async function sending(check, open, uid) {
  await check('a long queue arrives in order despite reasons 22 and 15', async () => {
    const c = await open('queue');
    const reasons = new Set();
    const { onPacket } = c.sdk.chatManager;
    c.sdk.chatManager.onPacket = (packet) => reasons.add(packet.reasonCode) && onPacket(packet);
    c.sdk.config.sendCountOfEach = 1000;
    outages.set('m0', 5);
    c.socket._socket.cork(); // The node reads the first 40 at once, and takes 30.
    const sent = Promise.all(numbers(2).flatMap((text) => numbers(40).map((to) => c.send(to, 1, text))));
    c.socket._socket.uncork();
    await settled(c, await sent);
    for (const to of numbers(40)) same(await stored(c.uid, to), numbers(2));
    same([reasons.has(22), reasons.has(15), c.acks.map((a) => a.reasonCode), unsent(c)], [true, true, Array(80).fill(1), []]);
  });
  await check('chats send at once, unless the app sets a pace', async () => {
    const c = await open('pace');
    let sent = 0;
    c.socket.send = (data) => { sent += data[0] >> 4 === 3; };
    for (const to of numbers(100)) c.send(to, 1, 'hello');
    assert.equal(sent, 100);
    c.sdk.config.sendCountOfEach = 4;
    for (const to of numbers(12)) c.send(`paced-${to}`, 1, 'hello');
    assert.equal(sent, 104);
    await eventually('the rest follows', () => sent === 112);
  });
  await check('a refusal fails one message, which can be sent again; a stuck chat delays no other', async () => {
    const c = await open('refused');
    const { Fail, Normal, Wait } = c.names.MessageStatus;
    outages.set('stuck', Infinity);
    refusals.set('spam', 200);
    const [stuck, behind, spam, next] = await Promise.all([['a', 'stuck'], ['a', 'behind'], ['b', 'spam'], ['b', 'next']]
      .map(([to, text]) => c.send(to, 1, text)));
    await settled(c, [spam, next]);
    same([stuck, behind, spam, next].map((m) => m.status), [Wait, Wait, Fail, Normal]);
    same([(await c.acked(spam)).reasonCode, unsent(c)], [200, ['stuck', 'behind', 'spam']]);
    refusals.clear();
    same([c.chat.resend(next), c.chat.resend(behind), c.chat.resend(spam), c.chat.discard(stuck)], [false, false, true, true]);
    await settled(c, [spam, behind]);
    same([await stored(c.uid, 'a'), await stored(c.uid, 'b'), unsent(c)], [['behind'], ['next', 'spam'], []]);
  });
  await check('a message that cannot be sent fails, and the connection stays', async () => {
    const c = await open('unfit');
    const binary = Object.assign(new c.names.MessageText(''), { encode: () => Uint8Array.of(255) });
    const sent = await Promise.all([c.send('a', 1, 'x'.repeat(800_000)), c.sdk.chatManager.send(binary, c.channel('a', 1)), c.send('a', 1, 'fits')]);
    await settled(c, sent);
    same([c.acks.map((a) => a.reasonCode), c.links], [[11, 9, 1], ['connecting', 'online']]);
  });
  await check('unstored messages leave the list alone', async () => {
    const [c, peer] = [await open('typist'), await open('reader')];
    const options = Object.assign(new c.names.SendOptions(), { noPersist: true });
    await settled(c, [await c.send(peer.uid, 1, 'hello')]);
    await settled(c, await Promise.all([peer.uid, 'other'].map((to) =>
      c.sdk.chatManager.sendWithOptions(new c.names.MessageText('typing'), c.channel(to, 1), options))));
    await eventually('it arrives', () => peer.texts().includes('typing'));
    same([previews(c), previews(peer), peer.sdk.conversationManager.getAllUnreadCount()],
      [[[peer.uid, 'hello']], [[c.uid, 'hello']], 1]);
  });
  await check('the preview follows the queue after the list was read in between', async () => {
    const c = await open('preview');
    await settled(c, [await c.send('a', 1, 'first')]);
    outages.set('held', Infinity);
    const sent = await Promise.all(['held', 'last'].map((text) => c.send('a', 1, text)));
    await c.sdk.conversationManager.sync();
    outages.delete('held');
    await settled(c, sent);
    same(previews(c), [['a', 'last']]);
  });
  await check('the queue survives a reload: once, in order, and for its own user only', async () => {
    const store = asyncStore();
    const saved = (n) => eventually(`${n} are saved`, () => JSON.parse([...store.items].find(([key]) => key.includes('unsent'))?.[1] ?? '[]').length === n);
    const [first, tab] = [await open('saver', true, { store }), await open('saver', true, { store, deviceFlag: 2 })];
    refusals.set('spam', 200);
    await settled(first, [await first.send('a', 1, 'spam')]);
    refusals.clear();
    const held = hold(first);
    for (const text of ['unacknowledged', '你好 👍']) await first.send('a', 1, text);
    await eventually('the SENDACK is lost', () => held.some((packet) => packet[0] >> 4 === 4));
    tab.end();
    await tab.send('a', 1, 'other tab');
    await saved(4);
    tab.chat.close();
    first.chat.close();
    await first.send('a', 1, 'signed out');
    await first.install(uid('next'), { store }).synced();
    await settled(first, [await first.send('a', 1, 'mine')]);
    same([await stored(first.uid, 'a'), unsent(first)], [['mine'], []]);

    const again = open('saver', false, { store });
    const announced = [];
    again.sdk.chatManager.addMessageListener((m) => announced.push(m.content.text));
    await settled(again, [await again.send('a', 1, 'newer')]);
    same(await stored(again.uid, 'a'), ['unacknowledged', '你好 👍', 'other tab', 'newer']);
    same([announced, again.acks[0].reasonCode, unsent(again)],
      [['newer', 'spam', 'unacknowledged', '你好 👍', 'other tab'], 200, ['spam']]);
    assert.ok(again.chat.resend(again.chat.unsent()[0]));
    await saved(0);
    assert.equal((await stored(again.uid, 'a')).at(-1), 'spam');
  });
  await check('a broken store is reported, and messages still go out', async () => {
    const store = { getItem: () => '{', setItem() { throw new Error('full'); }, removeItem() {} };
    const c = await open('broken', true, { store });
    await settled(c, [await c.send('a', 1, 'hello')]);
    same(await stored(c.uid, 'a'), ['hello']);
    assert.match(c.errors.join(), /is damaged.*full/);
  });
}

function losses(c) {
  const texts = [];
  c.chat.on('error', (error) => error.code === 'not_sent' && texts.push(error.unsent.content.text ?? 'file'));
  return texts;
}

const sendAll = (c, to, texts) => Promise.all(texts.map((text) => c.send(to, 1, text)));
const closed = (socket) => eventually('the socket is closed', () => socket.readyState === socket.CLOSED);

async function closing(check, open, uid) {
  await check('close writes what waits, and the next user sees none of it', async () => {
    const c = await open('leaver');
    const [{ socket }, lost, sent] = [c, losses(c), await sendAll(c, 'a', numbers(20))];
    const [held, send] = [hold(c), socket.send.bind(socket)];
    let written = 0;
    socket.send = (data) => { written++; send(data); };
    c.chat.close();
    assert.equal(written, 19);
    await server.send('b', c.uid, 1, { type: 1, content: 'private' });
    await c.install(uid('successor')).synced();
    held.release(7);
    await closed(socket);
    await settled(c, [await c.send('a', 1, 'mine')]);
    same([await stored(uid('leaver'), 'a'), sent.map((m) => m.messageSeq)], [numbers(20), sent.map((_, i) => i + 1)]);
    same([await stored(c.uid, 'a'), lost, c.acks.length, c.texts().includes('private'), c.links],
      [['mine'], [], 1, false, ['connecting', 'online']]);
  });
  await check('after close, retries keep the order, and each failure is reported', async () => {
    const c = await open('refused-late');
    const lost = losses(c);
    refusals.set('rude', 200);
    outages.set('overtaken', 1).set('late', 2).set('later', 1);
    await sendAll(c, 'a', ['overtaken', 'fine', 'rude', 'late', 'later']);
    c.chat.close();
    await closed(c.socket);
    same([await stored(c.uid, 'a'), lost], [['fine', 'late', 'later'], ['overtaken', 'rude']]);
  });
  await check('a listener may close between two SENDACKs of one frame', async () => {
    const c = await open('midway');
    const [held, lost] = [hold(c), losses(c)];
    const sent = await Promise.all(['a', 'b'].map((to) => c.send(to, 1, 'hello')));
    c.sdk.chatManager.addMessageStatusListener(() => c.chat.close());
    await eventually('both are answered', () => held.filter((packet) => packet[0] >> 4 === 4).length === 2);
    held.release();
    await closed(c.socket);
    same([sent.map((m) => m.messageSeq), lost], [[1, 1], []]);
  });
  await check('close reports what has no connection or file, unless the store keeps it', async () => {
    for (const [store, expected] of [[undefined, ['file', 'hello']], [asyncStore(), ['file']]]) {
      const c = open('offline', false, { store });
      const lost = losses(c);
      c.send('a', 1, 'hello');
      c.sdk.chatManager.send(new c.names.MessageImage(c.file('picture'), 1, 1), c.channel('a', 1));
      c.chat.close();
      same(lost, expected);
      if (store) await eventually('it is saved', () => store.items.size);
    }
  });
  await check('a connection that breaks or falls silent after close is reported', async () => {
    const c = await open('cut');
    const lost = losses(c);
    c.socket.send = () => {};
    const sent = await sendAll(c, 'a', numbers(3));
    c.chat.close();
    if (c.bare) c.timers.at(-1).fire();
    else c.socket.terminate();
    await settled(c, sent);
    await closed(c.socket);
    same(lost, numbers(3));
  });
  await check('discarding the queue sends no more of it', async () => {
    const c = await open('discarder');
    await sendAll(c, 'a', numbers(10));
    c.chat.unsent().forEach((message) => c.chat.discard(message));
    await settled(c, [await c.send('a', 1, 'last')]);
    same(await stored(c.uid, 'a'), ['m0', 'last']);
  });
}

async function timeouts(check, open) {
  await check('a silent connection is replaced, and its message stored once', async () => {
    const c = await open('silent');
    const held = hold(c);
    const [before, message] = [c.timers.length, c.send('a', 1, 'hello')];
    const deadline = c.timers.slice(before).find(({ ms }) => ms >= 30_000);
    await eventually('the SENDACK is lost', () => held.some((packet) => packet[0] >> 4 === 4));
    deadline.fire();
    await settled(c, [await message]);
    same([await stored(c.uid, 'a'), c.links.includes('waiting'), c.acks.map((a) => a.reasonCode)], [['hello'], true, [1]]);
  });
  await check('a message that always gets reason 15 fails after minutes, and the chat goes on', async () => {
    const c = await open('outage');
    const { onPacket } = c.sdk.chatManager;
    const waits = [];
    c.sdk.chatManager.onPacket = (packet) => {
      onPacket(packet);
      if (packet.reasonCode !== 15 || c.acks.length) return;
      waits.push(c.timers.at(-1).ms);
      c.timers.at(-1).fire();
    };
    outages.set('stuck', Infinity);
    await settled(c, await Promise.all([c.send('a', 1, 'stuck'), c.send('a', 1, 'behind')]));
    same([waits.length, waits.reduce((sum, ms) => sum + ms) > 240_000, c.acks.map((a) => a.reasonCode), unsent(c)],
      [15, true, [15, 1], ['stuck']]);
  });
}

// Takes over the clock of the liveness check. `pass` lets this many seconds go by at once.
function livenessClock(c) {
  const tick = c.intervals.find(({ ms }) => ms === 5000);
  tick.stop();
  return (seconds) => { for (let ms = tick.ms; ms <= seconds * 1000; ms += tick.ms) tick.fire(); };
}

async function liveness(check, open) {
  await check('an idle connection stays, and a silent one is replaced within 30 s', async () => {
    const c = open('idle', false);
    const pass = livenessClock(c);
    await c.synced();
    for (const pongs of [1, 2, 3]) {
      pass(20);
      await eventually('the PING is answered', () => c.pongs >= pongs);
    }
    same(c.links, ['connecting', 'online']);
    hold(c);
    await server.send('a', c.uid, 1, { type: 1, content: 'missed' });
    pass(29);
    same([c.links.at(-1), c.last.status], ['waiting', c.names.ConnectStatus.Disconnect]);
    await eventually('it catches up', () => c.texts().includes('missed'));
  });
  await check('a hidden tab, whose timers run once a minute, gives up a silent connection at the second run', async () => {
    const c = open('hidden', false);
    const pass = livenessClock(c);
    const { clock } = c;
    await c.synced();
    hold(c);
    const { now } = clock;
    for (const [minutes, state] of [[1, 'online'], [2, 'waiting']]) {
      clock.now = () => now() + minutes * 60_000;
      pass(5);
      assert.equal(c.links.at(-1), state);
    }
  });
  await check('a large message on a slow link is given time', async () => {
    const c = open('uploader', false);
    const pass = livenessClock(c);
    await c.synced();
    c.socket.send = () => {};
    hold(c);
    await c.send('a', 1, 'x'.repeat(300_000));
    pass(55);
    assert.equal(c.links.at(-1), 'online');
    pass(20);
    assert.equal(c.links.at(-1), 'waiting');
    c.chat.unsent().forEach((message) => c.chat.discard(message));
  });
  await check('checkConnection probes or reconnects at once, but not after disconnect', async () => {
    const c = open('roamer', false);
    const pass = livenessClock(c);
    await c.synced();
    hold(c);
    c.chat.checkConnection();
    pass(10);
    c.chat.checkConnection();
    same(c.links, ['connecting', 'online', 'waiting', 'connecting']);
    await eventually('it is back', () => c.syncs === 2);
    c.end();
    c.chat.checkConnection();
    pass(60);
    same(c.links.slice(4), ['online']);
  });
}

const ODD = [[255, 254], 'plain text', 'null', '7', '[]', '{"type":1,"content":{"toString":1}}', '{"type":{"valueOf":1,"toString":1}}',
  '{"type":1000,"content":5,"extra":[null]}', '{"type":77}', `${'['.repeat(50_000)}${']'.repeat(50_000)}`];
const ODD_TEXTS = ['"mention":{"uids":1},"visibles":{"length":1}', '"reply":{"payload":"text"}',
  `"reply":${'{"payload":{"type":1,"reply":'.repeat(3000)}0${'}}'.repeat(3000)}`].map((more) => `{"type":1,"content":"odd",${more}}`);

async function receiving(check, open) {
  await check('any payload arrives, live and from history', async () => {
    const [c, eve] = [await open('target'), await open('eve')];
    const { MessageContent, UnknownContent } = c.names;
    const large = '长'.repeat(process.argv.includes('crossed') ? 260_000 : 70_000);
    c.sdk.register(77, () => Object.assign(new MessageContent(), { decodeJSON() { throw new Error('a decoder fails'); } }));
    await settled(eve, [await eve.send(c.uid, 1, large)]);
    for (const payload of [...ODD, ...ODD_TEXTS]) await server.send(eve.uid, c.uid, 1, null, { payload: base64(payload) });
    const expected = [large, ...ODD.map(() => 'unknown'), ...ODD_TEXTS.map(() => 'odd')];
    await eventually('all arrive and are acknowledged', () => c.messages.length === expected.length && c.recvacks === expected.length);
    for (const messages of [c.messages, await c.sdk.chatManager.syncMessages(c.channel(eve.uid, 1), new c.names.SyncOptions())]) {
      same(messages.map(({ content }) => (content instanceof UnknownContent ? 'unknown' : content.conversationDigest)), expected);
      for (const lastMessage of messages) {
        assert.ok(lastMessage.content.isVisiable(c.uid) && !Object.assign(new c.names.Conversation(), { lastMessage }).isMentionMe);
      }
    }
    same([c.links, c.errors], [['connecting', 'online'], []]);
  });
  await check('a topic that is not UTF-8, and a large event', async () => {
    const [c, eve] = [await open('topic'), await open('mallory')];
    const events = [];
    const packet = eve.sdk.chatManager.getSendPacket(new eve.names.MessageText('hello'), eve.channel(c.uid, 1), eve.names.Setting.fromUint8(8));
    const frame = Buffer.from(eve.sdk.config.proto.encode(Object.assign(packet, { topic: 'é-?' })));
    c.sdk.eventManager.addEventListener((event) => event.type === 'stream.delta' && events.push(event.dataJson.payload.delta.length));
    eve.socket.send(frame.fill(255, frame.indexOf('-?') + 1, frame.indexOf('-?') + 2));
    await eventually('the message', () => c.recvacks);
    const stream = { from_uid: eve.uid, channel_id: c.uid, channel_type: 1, client_msg_no: 'stream' };
    await server.send(eve.uid, c.uid, 1, { type: 1, content: '' }, { ...stream, is_stream: 1 });
    await server.post('/message/event', { ...stream, event_id: 'e', event_type: 'stream.delta', payload: { kind: 'text', delta: 'x'.repeat(200_000) } });
    await eventually('the event', () => events.length);
    same([c.texts()[0], events, c.links], ['hello', [200_000], ['connecting', 'online']]);
  });
  await check('packets may share a frame or span several, and listeners may throw', async () => {
    const c = await open('frames');
    const fail = () => { throw new Error('a listener fails'); };
    c.sdk.chatManager.listeners.unshift(fail);
    c.sdk.conversationManager.addConversationListener(fail);
    c.sdk.connectManager.connectStatusListeners.unshift(fail);
    c.chat.on('connection', fail);
    for (const size of [Infinity, 7]) {
      const held = hold(c);
      const texts = numbers(40).map((n) => n.padEnd(size === 7 ? 0 : 4000));
      for (const content of texts) await server.send('bulk', c.uid, 1, { type: 1, content });
      await eventually('all are held', () => held.filter((packet) => packet[0] >> 4 === 5).length === 40);
      held.release(size);
      same(c.messages.splice(0).map((m) => m.content.text), texts);
    }
    same([c.links, c.errors.length >= 160], [['connecting', 'online'], true]);
    c.socket.terminate();
    await eventually('it connects again', () => c.syncs === 2);
  });
  await check("another sender's client_msg_no hides no message", async () => {
    const c = await open('numbers');
    await server.group(c.uid, [c.uid, 'anna', 'eve']);
    const mine = await c.send(c.uid, 2, 'mine');
    for (const from of ['anna', 'eve']) await server.send(from, c.uid, 2, { type: 1, content: from }, { client_msg_no: mine.clientMsgNo });
    await eventually('both arrive', () => c.texts().join() === 'anna,eve');
  });
}

try {
  await server.start();
  for (const run of RUNS) {
    const apps = [];
    const uid = (name) => `${name}-${run.name}`;
    const check = (name, body) => test(`${run.name}: ${name}`, () => body().finally(() => apps.splice(0).forEach((c) => c.chat.close())));
    // Not async if it need not wait: the caller acts before the adapter has connected or read its store.
    const open = (name, wait = true, options = {}) => {
      apps.unshift(new App(run, server).install(uid(name), options));
      return wait ? apps[0].synced() : apps[0];
    };
    await sending(check, open, uid);
    await closing(check, open, uid);
    if (run.bare) await timeouts(check, open);
    if (run.bare) await liveness(check, open);
    await receiving(check, open);
    await check('a direct message of the system account is delivered, and adds no conversation', async () => {
      const c = await open('noticed');
      await server.send('____system', c.uid, 1, { type: 1, content: 'shipped' }, { header: { red_dot: 1 } });
      await eventually('the notice', () => c.messages.length);
      await server.send('shop', c.uid, 1, { type: 1, content: 'thanks' }, { header: { red_dot: 1 } });
      await eventually('the shop is listed', () => c.sdk.conversationManager.findConversation(c.channel('shop', 1))?.lastMessage);
      same(previews(c), [['shop', 'thanks']]);
    });
  }
} finally {
  await server.end();
}
process.exit(summary());
