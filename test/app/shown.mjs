// What the adapter requests, and what an app hears, when a chat is shown and when it is not.
import assert from 'node:assert/strict';
import { Server } from '../sdk/server.mjs';
import { eventually, summary, test } from '../sdk/suite.mjs';
import { Watcher, payloadOf, shown } from './watcher.mjs';

const [LIST, CURSOR] = ['/conversation/retry', '/channel/messageupdates'];
const server = await Server.one({ storage: { sync: false }, clientApi: { addr: '127.0.0.1:5400', requestsPerSecond: 1000 } });
const range = (n) => [...Array(n).keys()];
let chats = 0;

// Ann's messages in a group with `uid`, or in their direct chat.
async function chatOf(uid, texts, type = 2) {
  const id = type === 1 ? uid : `群${++chats}`;
  const post = (route, body) => server.post(route, { channel_id: id, channel_type: type, login_uid: 'ann', enforce: false, ...body });
  const ids = [];
  if (type === 2) await server.group(id, ['ann', uid]);
  for (const content of texts) ids.push((await server.send('ann', id, type, { type: 1, content }, { wait: 1 })).data.message_idstr);
  return {
    post,
    of: (w) => w.channel(type === 1 ? 'ann' : id, type),
    read: (seq) => post('/channel/read', { message_seq: seq }),
    recall: (i) => post('/message/revoke', { message_id: ids[i] }),
    like: (i, by = 'ann') => post('/message/reaction', { message_id: ids[i], login_uid: by, emoji: '♥', on: true, ...by !== 'ann' && type === 1 && { channel_id: 'ann' } }),
    edit: (i, content) => post('/message/update',
      { message_id: ids[i], expected_version: '0', expected_content_epoch: '0', request_id: 'r', payload: payloadOf(content) }),
  };
}

async function open(w, chat, options) {
  const timeline = w.chat.timeline(chat.of(w), { at: 'newest', ...options });
  const text = () => timeline.getSnapshot().messages.map(shown).join(' ').replace(/x{9,}/g, 'long');
  const close = timeline.subscribe(() => {});
  await eventually('it opens', () => !timeline.getSnapshot().loading);
  await w.idle();
  return { close, shows: (expected) => eventually(expected, () => text() === expected).catch(() => assert.equal(text(), expected)) };
}

const load = (w, chat) => w.sdk.chatManager.syncMessages(chat.of(w), new w.names.SyncOptions());
const preview = (w, chat) => shown(w.sdk.conversationManager.findConversation(chat.of(w)).lastMessage);
const heard = (updates, text) => eventually(text, () => updates.some(({ messages }) => messages.some((m) => shown(m) === text)));
const heardRead = (updates, seq) => eventually('the receipt', () => updates.some(({ reads }) => reads.get('ann') === seq));

async function needsNoRequest(uid, type) {
  const chat = await chatOf(uid, ['a', 'b'], type);
  const w = await Watcher.of(server, uid);
  const view = await open(w, chat);
  await chat.read(1);
  await chat.like(0);
  await chat.like(1, uid);
  await view.shows('a♥1 b♥1!');
  await chat.edit(1, 'c');
  await view.shows('a♥1 c♥1!');
  await eventually('the preview', () => preview(w, chat) === 'c');
  await w.quiet();
  assert.deepEqual([w.requests, w.pages.filter(({ reads }) => reads?.length)], [[LIST], []]);
}

const CASES = {
  'a shown group needs a request only for its preview': (uid) => needsNoRequest(uid, 2),
  'so does a direct chat': (uid) => needsNoRequest(uid, 1),
  async 'receipts come only on request, also after a reconnect, and an own read costs one request'(uid) {
    const chat = await chatOf(uid, ['a', 'b']);
    const [w, updates] = [await Watcher.of(server, uid), []];
    w.chat.show(chat.of(w), (update) => updates.push(update), { reads: true });
    await open(w, chat);
    await w.away(() => chat.read(1));
    await heardRead(updates, 1);
    await w.idle();
    await chat.read(2);
    await w.chat.read(chat.of(w), 2);
    await heardRead(updates, 2);
    await eventually('the own receipt', () => updates.some(({ reads }) => reads.get(uid) === 2));
    assert.deepEqual([w.requests, w.sdk.conversationManager.findConversation(chat.of(w)).unread], [['/conversations/read'], 0]);
    assert.throws(() => w.chat.show('team', () => {}), /Channel and a function/);
  },
  async 'no receipt is lost while a chat opens'(uid) {
    const chat = await chatOf(uid, ['a', 'b']);
    const [w, reads] = [await Watcher.of(server, uid), new Map()];
    const draw = (changed) => changed.forEach((seq, reader) => reads.set(reader, seq));
    const post = w.chat.context.post.bind(w.chat.context);
    let receipts;
    // The request for the cursor is slow, and Ann reads just before it arrives.
    w.chat.context.post = async (path, ...rest) => {
      if (path === CURSOR && !rest[1].update_cursor) await Promise.resolve().then(() => receipts).then(() => chat.read(2));
      const response = post(path, ...rest);
      if (path === '/channel/reads') receipts = response;
      return response;
    };
    await chat.read(1);
    await w.idle();
    w.chat.sync.history.canOpen = () => false; // As for a chat that is not listed. Otherwise one request has all of it.
    w.chat.show(chat.of(w), (update) => draw(update.reads), { reads: true });
    await Promise.all([w.chat.reads(chat.of(w)).then(draw), open(w, chat)]);
    await eventually('the receipt', () => reads.get('ann') === 2);
  },
  async 'a closed chat costs a few requests for the list, and catches up when it is shown'(uid) {
    const chat = await chatOf(uid, range(30).map((i) => `m${i}`));
    const [w, updates] = [await Watcher.of(server, uid), []];
    (await open(w, chat)).close();
    await eventually('the server knows', () => w.shownCount === 0);
    await chat.read(30);
    await chat.like(0);
    for (const i of range(29)) await chat.recall(i + 1);
    await eventually('the preview', () => preview(w, chat) === 'recalled');
    assert.deepEqual([new Set(w.requests), w.pages], [new Set([LIST]), []]);
    w.chat.show(chat.of(w), (update) => updates.push(update));
    await heard(updates, 'm0♥1');
  },
  async 'show begins with a reset if the chat has changed while nobody listened'(uid) {
    const chat = await chatOf(uid, ['a', 'b']);
    const w = await Watcher.of(server, uid);
    const resets = async () => {
      const updates = [];
      w.chat.show(chat.of(w), (update) => updates.push(update))(); // as React's strict mode does
      const stop = w.chat.show(chat.of(w), (update) => updates.push(update));
      await w.idle();
      stop();
      return updates.map(({ reset }) => reset);
    };
    await load(w, chat);
    assert.deepEqual(await resets(), []);
    const view = await open(w, chat); // It moves the cursor, as do the cache and a page that is already on its way.
    await chat.recall(1);
    await view.shows('a recalled');
    view.close();
    assert.deepEqual([await resets(), await resets()], [[true], []]);
    await server.post('/channel/subscriber_remove', { channel_id: chat.of(w).channelID, channel_type: 2, subscribers: [uid] });
    await eventually('the chat is gone', () => !w.chat.sync.history.loaded(chat.of(w)));
    assert.deepEqual(await resets(), [true]);
  },
  async 'open pins come back with the chat when the user is let in again'(uid) {
    const chat = await chatOf(uid, ['a']);
    const w = await Watcher.of(server, uid);
    const pins = w.chat.timeline(chat.of(w), { view: 'pinned' });
    const deny = (action) => server.post(`/channel/blacklist_${action}`, { channel_id: chat.of(w).channelID, channel_type: 2, uids: [uid] });
    pins.subscribe(() => {});
    await eventually('they open', () => !pins.getSnapshot().loading);
    await deny('add');
    await eventually('they are refused', () => pins.getSnapshot().error);
    await w.idle();
    await deny('remove');
    await w.sdk.conversationManager.sync();
    await eventually('they are back', () => !pins.getSnapshot().error && !pins.getSnapshot().loading);
  },
  async 'an app that listens to update hears of every loaded chat, also beyond the limit of the list'(uid) {
    const all = await Promise.all(range(129).map(() => chatOf(uid, ['a', 'b'])));
    const [w, [first], last] = [await Watcher.of(server, uid, { listens: true }), all, all.pop()];
    await Promise.all(all.map((chat) => load(w, chat)));
    await eventually('the server knows', () => w.shownCount === 128);
    await w.idle();
    await Promise.all([first.read(1), first.like(0)]);
    await Promise.all([heardRead(w.updates, 1), heard(w.updates, 'a♥1')]);
    assert.deepEqual(w.requests, []);
    await load(w, last);
    await eventually('it is back to hints', () => w.shownCount === 0);
    await Promise.all([first.read(2), last.like(1)]);
    await Promise.all([heardRead(w.updates, 2), heard(w.updates, 'b♥1')]);
  },
  async "the SDK's listener for edits hears what it has missed, and what follows"(uid) {
    const chat = await chatOf(uid, ['a', 'b']);
    const [w, updates] = [await Watcher.of(server, uid), []];
    await load(w, chat);
    await chat.edit(0, 'before');
    w.sdk.chatManager.addMessageUpdateListener((messages) => updates.push({ messages }));
    await heard(updates, 'before');
    await chat.edit(1, 'after');
    await heard(updates, 'after');
  },
  async 'a page that is lost or lacks content is replaced by one read'(uid) {
    const chat = await chatOf(uid, ['a', 'x'.repeat(5000)]);
    const w = await Watcher.of(server, uid);
    const view = await open(w, chat);
    const stop = w.lose(({ dataJson }) => dataJson?.updates);
    await chat.like(0, uid);
    await view.shows('a♥1! long').finally(stop);
    await chat.like(1);
    await view.shows('a♥1! long♥1');
    assert.deepEqual(w.requests, [CURSOR, CURSOR]);
  },
  async 'if the server does not get the list, hints do the same work'(uid) {
    const chat = await chatOf(uid, ['a', 'b']);
    const [w, updates] = [await Watcher.of(server, uid), []];
    const { connectManager } = w.sdk;
    const send = connectManager.send.bind(connectManager);
    connectManager.send = (frame) => Buffer.from(frame).includes('message_updates.show') || send(frame);
    await w.away(() => {});
    w.chat.show(chat.of(w), (update) => updates.push(update), { reads: true });
    const view = await open(w, chat);
    await Promise.all([chat.read(2), chat.like(0), chat.recall(1)]);
    await Promise.all([view.shows('a♥1 recalled'), heardRead(updates, 2), eventually('the preview', () => preview(w, chat) === 'recalled')]);
    assert.deepEqual(w.pages, []);
  },
};

server.options.cluster.slotCount = 4;
await server.configure();
try {
  await server.start();
  const results = Object.entries(CASES).map(([name, body], i) => [name, body(`user${i}`).catch((error) => error)]);
  for (const [name, result] of results) await test(name, async () => assert.ifError(await result));
} finally {
  await server.end();
}
process.exit(summary());
