// What counts as read, in seeded random walks of one user with three devices, and what the options that hide messages leave.
// SEEDS and STEPS lengthen the walks.
//
// The rule: a message of somebody else stays unread until a device has shown it or a later one in its view, or the user has
// marked the chat as read. A mention stays until it was shown or the chat was marked. Own messages are never unread.
import assert from 'node:assert/strict';
import { isDeepStrictEqual } from 'node:util';
import { Server } from '../sdk/server.mjs';
import { eventually, summary, test } from '../sdk/suite.mjs';
import { App, RUNS, same } from './client.mjs';

const [SEEDS, STEPS] = [Number(process.env.SEEDS ?? 3), Number(process.env.STEPS ?? 40)];
const [PAGE, SCREEN] = [6, 3];
const BEFORE_POLL_MS = 25000; // The adapter reads the list again after a minute anyway.
const server = await Server.one({ storage: { sync: false },
  clientApi: { addr: '127.0.0.1:5400', selfService: true, requestsPerSecond: 1000 } });
const group = (id) => ({ channel_id: id, channel_type: 2 });
const apps = [];

function check(name, body) {
  return test(name, () => body().finally(() => apps.splice(0).forEach((c) => c.chat.close())));
}

async function say(from, id, content, { root, to, enforce, ...payload } = {}) {
  const { data } = await server.send(from, id, 2, { type: 1, content, mention: to && { uids: [to] }, ...payload },
    { wait: 1, enforce, topic: root ? `re:${root}` : '' });
  return data.message_seq;
}

// `c.requests` is the number of its requests that are under way.
function open(uid, id, options = {}) {
  const c = Object.assign(new App(RUNS[1], server), { requests: 0, paths: [], online: true });
  apps.push(Object.assign(c, { room: c.channel(id, 2), listed: () => c.sdk.conversationManager.findConversation(c.room) }));
  return c.install(uid, { listens: false, ...options, async around({ url }, make) {
    c.requests++;
    c.paths.push(new URL(url).pathname);
    try {
      return await make();
    } finally {
      setImmediate(() => c.requests--); // after the request that follows from this one has begun
    }
  } }).synced();
}

async function shown(c, options) {
  const timeline = c.chat.timeline(c.room, { pageSize: PAGE, maxMessages: 3 * PAGE, ...options });
  const stop = timeline.subscribe(() => {});
  await eventually('it opens', () => !timeline.getSnapshot().loading);
  return { ...timeline, stop, rows: () => timeline.getSnapshot().messages.filter((m) => m.messageSeq) };
}

async function listed(uid, id) {
  return (await server.post('/conversation/retry', { uid, channels: [group(id)] })).conversations[0];
}

// Opens a view at `at`, and scrolls down by up to `screens` screens. Returns the numbers of the messages that it has shown.
async function look(c, view, at, screens) {
  const timeline = await shown(c, { ...view, at });
  const from = typeof at === 'number' ? at : timeline.getSnapshot().firstUnread;
  const drawn = [];
  let screen = from ? timeline.rows().filter((m) => m.messageSeq >= from).slice(0, SCREEN) : timeline.rows().slice(-SCREEN);
  for (let i = 0; screen.length && i <= screens; i++) {
    const last = screen.at(-1).messageSeq;
    const below = () => timeline.rows().filter((m) => m.messageSeq > last).slice(0, SCREEN);
    drawn.push(...screen.filter((m) => !m.threadLine || m.mentionLine).map((m) => m.messageSeq), -last); // A line has no text.
    timeline.seen(last, screen[0].messageSeq);
    while (i < screens && !below().length && timeline.getSnapshot().hasNewer) await timeline.newer();
    screen = below();
  }
  timeline.stop();
  await new Promise(setImmediate); // The report begins its first request in a microtask.
  await eventually('it has reported', () => !c.requests);
  return { texts: drawn.filter((seq) => seq > 0), last: Math.max(0, ...drawn.map(Math.abs)) };
}

class Model {
  passed = 0; // the last message that the main view has shown
  marked = 0;
  shown = new Set();

  constructor(id, devices) {
    Object.assign(this, { id, devices });
  }

  async history() {
    const { messages } = await server.history('eve', this.id, 2, { start_message_seq: 1 });
    return messages.map((row) => ({ seq: row.message_seq, own: row.from_uid === this.id, mention: Boolean(JSON.parse(atob(row.payload)).mention) }));
  }

  async holds(what) {
    const { id } = this;
    const online = this.devices.filter((c) => c.online);
    await eventually('the queues are empty', () => online.every((c) => !c.chat.unsent().length));
    const [messages, row] = [await this.history(), await listed(id, id)];
    const others = messages.filter((m) => !m.own);
    const [read, unread] = [others.filter((m) => m.seq <= row.read_seq), others.filter((m) => m.seq > row.read_seq)];
    const lost = read.filter((m) => m.seq > this.marked && (m.seq > this.passed || (m.mention && !this.shown.has(m.seq))));
    assert.deepEqual(lost, [], `read without being seen, ${what}`);
    const expected = [unread.length, unread.find((m) => m.mention)?.seq ?? 0];
    assert.deepEqual([row.unread, row.mention_seq ?? 0], expected, `the list, ${what}`);
    assert.equal((await server.post('/conversations/unread', { uid: id })).total, unread.length, `the total, ${what}`);
    const { reads } = await server.post('/channel/reads', { ...group(id), login_uid: 'eve' });
    const receipt = Number(reads.find(({ uid }) => uid === id)?.message_seq ?? 0);
    assert.equal(others.filter((m) => m.seq > receipt).length, unread.length, `the receipt, ${what}`);
    const states = () => online.map((c) => [c.listed()?.unread ?? 0, c.listed()?.simpleReminders[0]?.messageSeq ?? 0]);
    await eventually('the devices agree', () => states().every((state) => isDeepStrictEqual(state, expected)), 20000)
      .catch(() => assert.fail(`the devices have ${JSON.stringify(states())} and not ${expected}, ${what}`));
    return row;
  }

  async look(c, at, screens) {
    const { texts, last } = await look(c, { view: 'main' }, at, screens);
    texts.forEach((seq) => this.shown.add(seq));
    this.passed = Math.max(this.passed, last);
  }
}

async function walk(seed) {
  let state = seed * 7919;
  const random = (n) => Math.floor((state = state * 48271 % 2147483647) / 2147483647 * n);
  const pick = (list) => list[random(list.length)];
  const [id, trace] = [`walk${seed}`, []];
  await server.group(id, ['eve', id]);
  const roots = [await say('eve', id, 'one'), await say('eve', id, 'two')];
  const devices = [];
  for (const deviceFlag of [0, 1, 2]) devices.push(await open(id, id, { deviceFlag }));
  const model = new Model(id, devices);
  const connect = async (c) => {
    const { syncs } = c;
    c.sdk.connect();
    await eventually('caught up', () => c.syncs > syncs);
    c.online = true;
  };
  const online = async (c) => (c.online || await connect(c), c);
  const arrive = async () => {
    for (let i = pick([1, 2, 2 * PAGE]); i > 0; i--) await say('eve', id, 'news', { root: pick([0, 0, ...roots]), to: pick([id, '', '', '']) || undefined });
  };
  const steps = {
    arrive,
    arriveAgain: arrive,
    async switchOver(c) {
      if (!c.online) return connect(c);
      c.end();
      c.online = false;
    },
    send: (c) => c.send(id, 2, 'own'),
    reply: (c) => c.chat.replyInThread({ channel: c.room, messageSeq: pick(roots) }, new c.names.MessageText('own reply')),
    replyFromElsewhere: () => say(id, id, 'from a notification', { root: pick(roots) }),
    read: async (c) => model.look(await online(c), 'unread', random(4)),
    toEnd: async (c) => model.look(await online(c), 'newest', 0),
    toMention: async (c) => model.look(await online(c), (await listed(id, id)).mention_seq ?? 'unread', pick([0, 50])),
    thread: async (c) => look(await online(c), { view: 'thread', rootSeq: pick(roots) }, 'newest', 0),
    async mark(c) {
      const seq = 1 + random((await model.history()).length);
      await (await online(c)).chat.read(c.room, seq);
      model.marked = Math.max(model.marked, seq);
    },
  };
  for (let i = 0; i < STEPS; i++) {
    const [name, device] = [pick(Object.keys(steps)), random(devices.length)];
    trace.push(`${name}@${device}`);
    await steps[name](devices[device]);
    await model.holds(`after ${trace.slice(-8)}`);
  }
  for (const c of devices) await online(c);
  await model.holds('when all are back');
  await model.look(devices[0], 'unread', Infinity);
  assert.equal((await model.holds('at the end')).unread, 0);
}

// The texts of the main view, and of the threads that can be reached from it.
async function reached(c, options, view = { view: 'main' }) {
  const rows = (await shown(c, { ...options, ...view, at: 'newest', pageSize: 50, maxMessages: 100 })).rows();
  const texts = rows.filter((m) => !m.threadLine).map((m) => m.content.text);
  assert.ok(rows.every((m) => m.fromUID !== 'bob' && !/hidden/.test(m.content.text)));
  for (const rootSeq of new Set(rows.filter((m) => m.thread || m.threadLine).map((m) => (m.threadLine ? m.rootSeq : m.messageSeq)))) {
    texts.push(...await reached(c, options, { view: 'thread', rootSeq }));
  }
  return texts.sort();
}

try {
  await server.start();
  for (let seed = 1; seed <= SEEDS; seed++) await check(`nothing is read unseen, seed ${seed}`, () => walk(seed));

  await check('a mention in a thread keeps its line, and the end of the chat does not read it', async () => {
    await server.group('lines', ['eve', 'ben']);
    await say('eve', 'lines', 'root');
    for (const to of [undefined, 'ben', undefined, undefined]) await say('eve', 'lines', 'reply', { root: 1, to });
    const c = await open('ben', 'lines');
    const timeline = await shown(c, { view: 'main' });
    const outline = () => timeline.rows().map((m) => [m.messageSeq, Boolean(m.threadLine), Boolean(m.mentionLine)]);
    same(outline(), [[1, false, false], [3, true, true], [5, true, false]]);
    timeline.seen(5, 5);
    await eventually('read up to the mention', async () => (await listed('ben', 'lines')).read_seq === 2);
    assert.equal((await listed('ben', 'lines')).mention_seq, 3);
    timeline.seen(5, 3);
    await eventually('all is read', async () => !(await listed('ben', 'lines')).unread);
    same([(await c.chat.message(c.room, 1)).content.text, await c.chat.message(c.room, 99)], ['root', undefined]);
    await assert.rejects(c.chat.message(c.room, '1'), /messageSeq must be an integer/);
  });

  await check('a send makes no request', async () => {
    await server.group('trips', ['eve', 'tim']);
    const c = await open('tim', 'trips');
    const before = c.paths.length;
    await c.acked(await c.send('trips', 2, 'own'));
    const { unread, read_seq: read } = await listed('tim', 'trips');
    assert.deepEqual([c.paths.slice(before), unread, read], [[], 0, 1]);
  });

  await check('every reply can be reached, whatever hides its root', async () => {
    await server.group('roots', ['eve', 'bob', 'cat']);
    const blocked = await say('bob', 'roots', 'hidden');
    const notice = await say('', 'roots', 'hidden notice', { visibles: ['eve'] });
    const nested = await say('bob', 'roots', 'hidden reply', { root: await say('eve', 'roots', 'a') });
    for (const [text, root] of Object.entries({ b: blocked, c: notice, d: nested })) await say('eve', 'roots', text, { root });
    const c = await open('cat', 'roots');
    const options = { hideBlocked: true, respectVisibles: true };
    const early = await shown(c, { ...options, view: 'main', at: 'newest', pageSize: 50, maxMessages: 100 });
    await c.chat.read(c.room, 99);
    await c.chat.people.block(['bob']);
    same(await reached(c, options), ['a', 'b', 'c', 'd']);
    await eventually('a view that was open leads there too', () => early.rows().some((m) => m.messageSeq === blocked && m.threadLine && !m.fromUID));
  });

  await check("with hideBlocked, a blocked person's message is neither the preview nor a mention", async () => {
    await server.group('list', ['eve', 'bob', 'dan']);
    for (const from of ['bob', 'eve', 'bob']) await say(from, 'list', `of ${from}`, { to: 'dan' });
    const c = await open('dan', 'list', { hideBlocked: true });
    const shows = (...expected) => eventually(`the list shows ${expected}`, () =>
      isDeepStrictEqual([c.listed().lastMessage?.messageSeq, c.listed().simpleReminders[0]?.messageSeq, c.listed().unread], expected));
    await shows(3, 1, 3);
    await c.chat.people.block(['bob']);
    await shows(2, 2, 3);
    await look(c, {}, 'newest', 0);
    await shows(2, undefined, 0);
    await say('bob', 'list', 'live', { to: 'dan' });
    await shows(2, undefined, 1);
    await c.chat.people.unblock(['bob']);
    await shows(4, 4, 1);
  });

  await check('a message without red_dot mentions nobody', async () => {
    await server.group('quiet', ['eve', 'quinn']);
    await say('eve', 'quiet', 'hello');
    const c = await open('quinn', 'quiet');
    const mentioned = [];
    c.sdk.chatManager.addMessageListener(() => setImmediate(() => mentioned.push(c.listed().simpleReminders[0]?.messageSeq ?? 0)));
    await server.send('eve', 'quiet', 2, { type: 1, content: 'psst', mention: { uids: ['quinn'] } }, { wait: 1, header: { red_dot: 0 } });
    await eventually('it arrives', () => mentioned.length === 1);
    await say('eve', 'quiet', 'look', { to: 'quinn' });
    await eventually('the next arrives', () => mentioned.length === 2);
    same(mentioned, [0, 3]);
  });

  await check("the back-end's enforced send for a user clears the unread count, also one that is still on its way", async () => {
    await server.group('race', ['eve', 'rae']);
    await say('rae', 'race', 'hello');
    const c = new App(RUNS[1], server);
    const held = [];
    let holds = false;
    apps.push(c);
    await c.install('rae', { async around({ url }, make) {
      const response = await make();
      if (holds && url.includes('/conversation/')) await new Promise((release) => held.push(release));
      return response;
    } }).synced();
    const chat = () => c.sdk.conversationManager.findConversation(c.channel('race', 2));

    await say('eve', 'race', 'a question');
    await eventually('it counts', () => chat().unread === 1);
    await say('rae', 'race', 'an answer', { enforce: true });
    await eventually('the send has read it', () => chat().unread === 0, BEFORE_POLL_MS);

    holds = true;
    await server.post('/conversations/setUnread', { uid: 'rae', ...group('race'), unread: 2 });
    await eventually('a row with the count is on its way', () => held.length);
    await say('rae', 'race', 'fast', { enforce: true });
    await eventually('the send has arrived', () => chat().lastMessage.content.text === 'fast');
    holds = false;
    const counts = [];
    c.sdk.conversationManager.addConversationListener(() => counts.push(chat().unread));
    held.forEach((release) => release());
    await eventually('the outdated row is read again', () => counts.some(Boolean) && chat().unread === 0, BEFORE_POLL_MS);
  });
} finally {
  await server.end();
}
process.exit(summary());
