// How many requests the adapter needs to open a chat, to mark it as read and to catch up, and that the result is the server's.
import assert from 'node:assert/strict';
import { Server } from '../sdk/server.mjs';
import { eventually, summary, test } from '../sdk/suite.mjs';
import { Watcher } from './watcher.mjs';

const [ROW, MARK, PAGE, BATCH] = ['/conversation/retry', '/conversations/read', '/channel/messagesync', '/channel/messagesyncbatch'];
const server = await Server.one({ storage: { sync: false },
  clientApi: { addr: '127.0.0.1:5400', selfService: true, requestsPerSecond: 1000 } });
const range = (n) => [...Array(n).keys()];
let chats = 0;

// A group in which Ann has written `count` messages to `uid`.
async function groupOf(uid, count) {
  const fields = { channel_id: `group${++chats}`, channel_type: 2 };
  const say = (more = {}, from = 'ann') => server.send(from, fields.channel_id, 2, { type: 1, content: 'text', ...more }, { wait: 1 });
  await server.group(fields.channel_id, ['ann', uid]);
  for (let i = 0; i < count; i++) await say();
  const of = (w) => w.channel(fields.channel_id, 2);
  const counts = (w) => {
    const { unread, extra } = w.sdk.conversationManager.findConversation(of(w));
    return [unread, extra.read_seq, extra.mention_seq];
  };
  const has = (w, ...expected) => eventually(`${expected}`, () => `${counts(w)}` === `${expected}`).catch(() => assert.deepEqual(counts(w), expected));
  return { say, of, has, post: (route, body) => server.post(route, { ...fields, uid, ...body }) };
}

async function watcherOf(uid, options) {
  const w = await Watcher.of(server, uid, options);
  w.sdk.eventManager.addEventListener(({ type }) => { w.hints = (w.hints ?? 0) + Number(type === 'conversation_updated'); });
  await eventually('hints are on', () => w.shownCount !== undefined);
  await w.idle();
  return w;
}

// The requests since the last call, once the adapter has had this many hints about conversations and is idle.
async function requestsOf(w, hints = 0) {
  await eventually('the hints', async () => (w.hints ?? 0) >= hints && await w.chat.sync.queue === undefined && w.isIdle());
  return w.requests.splice(0);
}

async function open(w, group, options) {
  const timeline = w.chat.timeline(group.of(w), options);
  timeline.subscribe(() => {});
  await eventually('it opens', () => !timeline.getSnapshot().loading);
  return timeline.getSnapshot();
}

// Holds back the responses of a route. Returns a function that lets them through.
function hold(w, route) {
  const post = w.chat.context.post.bind(w.chat.context);
  let release;
  const released = new Promise((resolve) => { release = resolve; });
  w.chat.context.post = (path, ...rest) => post(path, ...rest).finally(() => {
    w.held = (w.held ?? 0) + Number(path === route);
    return path === route && released;
  });
  return release;
}

const CASES = {
  async 'one request opens a chat with its receipts, and its changes follow'(uid) {
    const group = await groupOf(uid, 3);
    await group.post(MARK, { uid: 'ann', message_seq: 1 });
    const w = await watcherOf(uid);
    const receipts = w.chat.observe.reads(group.of(w));
    receipts.subscribe(() => {});
    assert.equal((await open(w, group)).firstUnread, 1);
    assert.deepEqual([...receipts.getSnapshot().value], [['ann', 1]]);
    await group.post(MARK, { uid: 'ann', message_seq: 3 });
    await eventually('the next receipt', () => receipts.getSnapshot().value.get('ann') === 3);
    assert.deepEqual(await requestsOf(w), [PAGE]);
  },
  async 'a chat opens at the position of the server, also if the list is behind'(uid) {
    const group = await groupOf(uid, 9);
    const w = await watcherOf(uid);
    w.lose(({ type }) => type === 'conversation_updated');
    await group.post(MARK, { message_seq: 6 });
    for (const view of [undefined, 'main']) {
      const { firstUnread, messages } = await open(w, group, { view, pageSize: 2 });
      assert.deepEqual([firstUnread, messages.map(({ messageSeq }) => messageSeq)], [7, [6, 7]]);
    }
  },
  async 'changes that overtake the first page are not lost'(uid) {
    const group = await groupOf(uid, 2);
    const { data: { message_idstr: id } } = await group.say();
    const w = await watcherOf(uid);
    const { connectManager } = w.sdk;
    const send = connectManager.send.bind(connectManager);
    connectManager.send = (frame) => Buffer.from(frame).includes('message_updates.show') || send(frame); // so that only hints come
    const release = hold(w, PAGE);
    let text;
    w.timeline(group.of(w), (now) => { text = now; });
    await eventually('the page is read', () => w.held);
    await group.post('/message/revoke', { login_uid: 'ann', enforce: false, message_id: id });
    await group.post('/conversations/clear', { message_seq: 1 });
    await requestsOf(w, 1);
    release();
    await eventually('both show', () => text === 'text recalled');
  },
  async 'a mark costs one request, and none on another device that has read as far'(uid) {
    const group = await groupOf(uid, 2);
    const [w, other] = [await watcherOf(uid), await watcherOf(uid, { deviceFlag: 0 })];
    await group.say({ mention: { uids: [uid] } });
    await group.has(w, 3, 0, undefined);
    await w.chat.read(group.of(w), 1);
    await Promise.all([group.has(w, 2, 1, 3), group.has(other, 2, 1, 3)]);
    assert.deepEqual([await requestsOf(w, 1), await requestsOf(other, 1)], [[MARK], [ROW]]);
    await w.chat.read(group.of(w), 3);
    await Promise.all([group.has(w, 0, 3, undefined), group.has(other, 0, 3, undefined)]);
    assert.deepEqual([await requestsOf(w, 2), await requestsOf(other, 2)], [[MARK], []]);
    await group.say();
    await Promise.all([group.has(w, 1, 3, undefined), group.has(other, 1, 3, undefined)]);
  },
  async 'marks that follow each other share a request, and each resolves when it is stored'(uid) {
    const group = await groupOf(uid, 20);
    const w = await watcherOf(uid);
    await Promise.all([1, 20, ...range(18).map((i) => i + 2)].map(async (seq) => {
      await w.chat.read(group.of(w), seq);
      assert.ok((await server.post(ROW, { uid, channels: [{ channel_id: group.of(w).channelID, channel_type: 2 }] })).conversations[0].read_seq >= seq);
    }));
    await group.has(w, 0, 20, undefined);
    assert.equal((await requestsOf(w)).filter((path) => path === MARK).length, 2);
    await group.post('/channel/subscriber_remove', { subscribers: [uid] });
    const results = await Promise.allSettled([21, 22, 23].map((seq) => w.chat.read(group.of(w), seq)));
    assert.deepEqual(results.map(({ reason }) => reason?.code), Array(3).fill('channel_not_accessible'));
  },
  async 'a late response to a mark undoes neither a new message nor "mark as unread", and holds up no later mark'(uid) {
    const [first, second, third] = [await groupOf(uid, 2), await groupOf(uid, 2), await groupOf(uid, 2)];
    const w = await watcherOf(uid);
    const release = hold(w, MARK);
    const marks = [[first, 2], [second, 2], [third, 1], [third, 2]].map(([group, seq]) => w.chat.read(group.of(w), seq));
    await eventually('they are stored', () => w.hints === 4);
    await Promise.all([first.say(), second.post('/conversations/setUnread', { unread: 1 })]);
    await Promise.all([first.has(w, 3, 0, undefined), second.has(w, 1, 1, undefined)]);
    release();
    await Promise.all(marks);
    await requestsOf(w);
    await Promise.all([first.has(w, 1, 2, undefined), second.has(w, 1, 1, undefined), third.has(w, 0, 2, undefined)]);
  },
  async 'only the marks of a chat that stays open can wait, and the others do not wait for them'(uid) {
    const group = await groupOf(uid, 3);
    const [w, sent] = [await watcherOf(uid), []];
    const release = hold(w, MARK);
    const post = w.chat.context.post;
    w.chat.context.post = (path, channel, body, ...rest) => {
      if (path === MARK) sent.push([body.message_seq, body.can_wait]);
      return post(path, channel, body, ...rest);
    };
    const timeline = w.chat.timeline(group.of(w));
    const close = timeline.subscribe(() => {});
    await eventually('it opens', () => !timeline.getSnapshot().loading);
    timeline.seen(1);
    await eventually('the first mark', () => sent.length);
    const marked = w.chat.read(group.of(w), 2);
    assert.equal(sent.length, 2);
    release();
    await marked;
    timeline.seen(3);
    close();
    await group.has(w, 0, 3, undefined);
    assert.deepEqual(sent, [[1, true], [2, undefined], [3, undefined]]);
  },
  async 'short gaps share a request, and a long one has its own'(uid) {
    const groups = [await groupOf(uid, 1), await groupOf(uid, 1), await groupOf(uid, 1), await groupOf(uid, 1)];
    const [w, gaps, heard] = [await watcherOf(uid), [1, 3, 201, 2], []];
    w.sdk.chatManager.addMessageListener((message) => heard.push(message));
    await w.away(() => Promise.all(groups.map((group, i) => Promise.all(range(gaps[i]).map(() => group.say())))));
    assert.deepEqual(groups.map((group) => heard.filter(({ channel }) => channel.isEqual(group.of(w))).map(({ messageSeq }) => messageSeq)),
      gaps.map((gap) => range(gap).map((i) => i + 2)));
    assert.deepEqual((await requestsOf(w)).filter((path) => path.startsWith(PAGE)), [BATCH, PAGE, PAGE]);
  },
  async 'gaps are read singly if their batch fails'(uid) {
    const groups = [await groupOf(uid, 1), await groupOf(uid, 1)];
    const [w, heard] = [await watcherOf(uid), []];
    const post = w.chat.context.post.bind(w.chat.context);
    w.chat.context.post = (path, ...rest) => post(path === BATCH ? '/absent' : path, ...rest);
    w.sdk.chatManager.addMessageListener(({ messageSeq }) => heard.push(messageSeq));
    await w.away(() => Promise.all(groups.map((group) => group.say())));
    assert.deepEqual([heard, w.errors], [[2, 2], []]);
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
