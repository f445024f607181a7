// The adapter's timeline against the server's history, its member lists, and its silence after close.
// SEEDS and STEPS lengthen the random walk.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { isDeepStrictEqual } from 'node:util';
import { Server } from '../sdk/server.mjs';
import { eventually, summary, test } from '../sdk/suite.mjs';
import { App, RUNS, same } from './client.mjs';

const [SEEDS, STEPS] = [Number(process.env.SEEDS ?? 2), Number(process.env.STEPS ?? 40)];
const [PAGE, MAX] = [6, 18];
const FOLLOWED = 48; // the root of the thread that a walk keeps open
const server = await Server.one({ storage: { sync: false },
  clientApi: { addr: '127.0.0.1:5400', selfService: true, requestsPerSecond: 1000 } });
const group = (id) => ({ channel_id: id, channel_type: 2 });
const say = (id, content, more) => server.send('eve', id, 2, { type: 1, content }, { wait: 1, ...more });
const texts = (timeline) => Array.from(timeline.getSnapshot().messages, (m) => m.streamText || m.content.text);
const apps = [];

function check(name, body) {
  return test(name, () => body().finally(() => apps.splice(0).forEach((c) => c.chat.close())));
}

async function sayMany(id, count) {
  for (let i = 1; i <= count; i++) await say(id, `m${i}`);
}

// `c.hold(pattern)` keeps back the responses of some routes, which the server has already answered.
async function open(uid, id, run = RUNS[1]) {
  const c = new App(run, server);
  let gate;
  apps.push(Object.assign(c, { room: c.channel(id, 2), paths: [] }));
  c.hold = (pattern) => {
    const held = gate = Object.assign([], { pattern, release() { gate = undefined; held.splice(0).forEach((go) => go()); } });
    return held;
  };
  return c.install(uid, { listens: false, async around({ url }, make) {
    c.paths.push(new URL(url).pathname);
    const response = await make();
    if (gate?.pattern.test(url)) await new Promise((go) => gate.push(go));
    return response;
  } }).synced();
}

async function shown(c, options) {
  const timeline = c.chat.timeline(c.room, { pageSize: PAGE, maxMessages: MAX, ...options });
  timeline.close = timeline.subscribe(() => {});
  await eventually('it opens', () => !timeline.getSnapshot().loading);
  return timeline;
}

async function restore(name, skip, meanwhile) {
  const { dir } = await server.post('/cluster/backup', { name });
  await meanwhile?.();
  await server.stop();
  server.options.rootDir = `${server.folder}/${name}`;
  await server.configure();
  execFileSync(server.binary, ['restore', dir, '--config', server.config, '--skip-seq', skip || '0'], { stdio: 'pipe' });
  await server.start();
}

async function history(id) {
  return (await server.history('eve', id, 2, { start_message_seq: 1, limit: 10000, include: ['reactions'] })).messages;
}

// The snapshot is the server's history between its first and last message, and reaches each end that it claims.
// The lines of the main view come on top of that: at most one for each thread, and each a reply that still exists.
async function agrees(timeline, id, trace, { view, rootSeq } = {}) {
  const rows = await history(id);
  const { main, repliesTo } = threadsOf(rows);
  const all = { main, thread: repliesTo(rootSeq), plain: rows }[view ?? 'plain'].map((row) => [row.message_seq, row.revoke ? 'recalled'
    : atob(row.stream_data ?? '') || JSON.parse(atob(row.payload)).content, row.reactions?.length ?? 0, view ? repliesTo(row.message_seq).length : 0]);
  const isReply = (m) => rows.some((row) => row.message_seq === m.messageSeq && !main.includes(row));
  let [actual, expected] = [];
  await eventually('the timeline agrees', () => {
    const { messages, hasOlder, hasNewer, loading, error } = timeline.getSnapshot();
    const lines = messages.filter((m) => m.threadLine);
    actual = Array.from(messages.filter((m) => !m.threadLine), (m) =>
      [m.messageSeq, m.remoteExtra.revoke ? 'recalled' : m.streamText || m.content.text, m.reactions?.length ?? 0, m.thread?.count ?? 0]);
    expected = all.filter(([seq]) => (!hasOlder || seq >= messages[0]?.messageSeq) && (!hasNewer || seq <= messages[messages.length - 1]?.messageSeq));
    return !loading && !error && isDeepStrictEqual(actual, expected) && lines.every(isReply) && new Set(lines.map((m) => m.rootSeq)).size === lines.length;
  }, 90000).catch(() => assert.fail(`${view ?? 'plain'} after ${trace.slice(-12)}:\n${JSON.stringify(actual)}\n${JSON.stringify(expected)}`));
}

// What the main view and each thread should hold, given the history. A reply whose root is gone belongs to the main view.
function threadsOf(rows) {
  const rootOf = (row) => Number(row.topic?.slice('re:'.length));
  const seqs = new Set(rows.map((row) => row.message_seq));
  return { main: rows.filter((row) => !seqs.has(rootOf(row))), repliesTo: (seq) => rows.filter((row) => rootOf(row) === seq) };
}

function changesOf(c, timeline, random, threads) {
  const id = c.room.channelID;
  let n = 0;
  const change = (route, fields) => async () => {
    const rows = (await history(id)).filter((row) => !row.revoke && !row.stream_data);
    const near = rows.filter((row) => timeline.getSnapshot().messages.some((m) => m.messageSeq === row.message_seq));
    const among = [rows, rows.slice(-2), near.length ? near : rows][Math.min(2, random(4))];
    const row = among[random(among.length)];
    await server.post(route, { ...group(id), login_uid: 'eve', enforce: false, message_id: row.message_idstr, ...fields(row) });
  };
  const reply = async () => {
    const rows = await history(id);
    const root = [FOLLOWED, rows[random(rows.length)].message_seq, rows.at(-1 - random(3)).message_seq][random(3)];
    for (let i = [1, 2, PAGE + 1][random(3)]; i > 0; i--) await say(id, `reply ${++n}`, { topic: `re:${root}` });
  };
  return {
    ...threads && { reply, replyAgain: reply, replyOnceMore: reply },
    burst: () => sayMany(id, [1, 1, 3, MAX + 2][random(4)]),
    edit: change('/message/update', (row) => ({ expected_version: row.version ?? '0', expected_content_epoch: c.chat.api.epoch,
      request_id: `r${++n}`, payload: btoa(JSON.stringify({ type: 1, content: `edit ${n}` })) })),
    react: change('/message/reaction', (row) => ({ emoji: 'x', on: !row.reactions?.length })),
    recall: change('/message/revoke', () => ({})),
    remove: change('/message/delete', (row) => ({ message_id: undefined, message_seqs: [row.message_seq, row.message_seq + 1] })),
    async stream() {
      const event = { ...group(id), from_uid: 'eve', client_msg_no: `s${++n}` };
      await say(id, '', { is_stream: 1, client_msg_no: event.client_msg_no });
      for (const delta of ['a', 'b']) await server.post('/message/event', { ...event, event_id: delta, event_type: 'stream.delta', payload: { kind: 'text', delta } });
      await server.post('/message/event', { ...event, event_id: 'end', event_type: 'stream.finish' });
    },
  };
}

// Pages through the whole timeline, and returns its messages by their numbers.
async function pagedThrough(timeline, from, turn, more) {
  const met = new Map();
  const note = () => timeline.getSnapshot().messages.forEach((m) => met.set(m.messageSeq, m));
  for (await timeline.jump(from).then(note); timeline.getSnapshot()[more]; note()) await timeline[turn]();
  return [...met.values()];
}

// The messages of a view, and of the threads that can be reached from it.
async function reached(c, messages) {
  const found = messages.filter((m) => !m.threadLine);
  for (const { messageSeq: rootSeq } of found.filter((m) => m.thread)) {
    found.push(...await reached(c, await pagedThrough(await shown(c, { view: 'thread', rootSeq }), 'newest', 'older', 'hasOlder')));
  }
  return found;
}

async function linesCoverUnread(c, messages, what) {
  const rows = await history(c.room.channelID);
  const { conversations: [{ read_seq: read }] } = await c.chat.api.post('/conversation/retry', { channels: [group(c.room.channelID)] });
  const { main } = threadsOf(rows);
  const unread = rows.filter((row) => row.message_seq > read && !main.includes(row));
  const missed = unread.filter((row) => !messages.some((m) => m.threadLine && `re:${m.rootSeq}` === row.topic && m.messageSeq >= row.message_seq));
  const lines = messages.filter((m) => m.threadLine).map((m) => `${m.messageSeq} re:${m.rootSeq}`);
  assert.ok(!missed.length, `read to ${read}, no line for ${missed.map((row) => `${row.message_seq} ${row.topic}`)}; lines ${lines}; ${what}`);
}

async function walk(seed, threads) {
  let state = seed * 7919;
  const random = (n) => Math.floor((state = state * 48271 % 2147483647) / 2147483647 * n);
  const [id, trace] = [`${threads ? 'threads' : 'walk'}${seed}`, []];
  const any = (actions) => actions[trace[trace.push(Object.keys(actions)[random(Object.keys(actions).length)]) - 1]]();
  await server.group(id, ['eve', id]);
  await sayMany(id, 50);
  const c = await open(id, id, RUNS[seed % 2]);
  const views = threads ? [{ view: 'main' }, { view: 'thread', rootSeq: FOLLOWED }] : [{}];
  const timelines = await Promise.all(views.map((view) => shown(c, view)));
  const [timeline] = timelines;
  const changes = changesOf(c, timeline, random, threads);
  const faults = [];
  const watch = () => timeline.subscribe(() => {
    const { messages } = timeline.getSnapshot();
    if (messages.length > MAX + 1 || new Set(messages.map((m) => m.key)).size < messages.length) faults.push(texts(timeline));
  });
  let closers = [watch(), ...timelines.map((one) => one.close)];
  const moves = { older: timeline.older, newer: timeline.newer, newest: () => timeline.jump('newest'), unread: () => timeline.jump('unread'),
    anywhere: () => timeline.jump(1 + random(100) + 1000 * (seed - random(2))) };
  const steps = {
    change: () => any(changes),
    moves: () => Promise.all([any(moves), any(moves)]),
    send: async () => c.acked((await Promise.all([c.send(id, 2, 'own'), changes.burst()]))[0]),
    away: () => c.away(async () => { for (let i = 0; i < 3; i++) await any(changes); }),
    async jump() {
      const rows = threadsOf(await history(id)).main;
      const seq = rows[random(rows.length)].message_seq;
      await timeline.jump(seq);
      assert.ok(timeline.getSnapshot().messages.some((m) => m.messageSeq === seq), `${seq} is shown after ${trace.slice(-12)}`);
    },
    ...threads && {
      reply: changes.reply,
      ownReply: async () => c.acked(await c.chat.replyInThread({ channel: c.room, messageSeq: FOLLOWED }, new c.names.MessageText('own'))),
    },
    async lost() { // a page and its hints; the next page reveals that
      let lost = false;
      const stop = c.lose(({ type, dataJson }) => (dataJson?.updates ? !lost && (lost = true) : /^(message|channel)_updated$/.test(type)));
      await any({ edit: changes.edit, recall: changes.recall, remove: changes.remove });
      await eventually('a page is lost', () => lost).finally(stop);
      await changes.edit();
    },
    async closed() {
      closers.forEach((close) => close());
      for (let i = 0; i < 2; i++) await any(changes);
      closers = [watch(), ...timelines.map((one) => one.subscribe(() => {}))];
    },
    async slowPage() {
      const [held, moved] = [c.hold(/messagesync/), any(moves)];
      for (let i = 0; i < 2; i++) await any(changes);
      held.release();
      await moved;
    },
  };
  for (let step = 0; step < STEPS; step++) {
    if (step === STEPS >> 1) await c.away(() => restore(id, '1000').then(() => sayMany(id, 10)));
    else await any(steps);
    for (const [i, view] of views.entries()) await agrees(timelines[i], id, trace, view);
  }
  if (threads) await changes.reply().then(() => agrees(timeline, id, trace, views[0])); // so that some reply is unread
  const all = (await history(id)).map((row) => row.message_seq);
  if (threads) { // `agrees` does not wait for lines.
    await timeline.jump('newest');
    await eventually('the line of the last reply', () => timeline.getSnapshot().messages.some((m) => m.messageSeq === all.at(-1)), 90000);
  }
  for (const [from, turn, more] of [['newest', 'older', 'hasOlder'], [1, 'newer', 'hasNewer']]) {
    const met = await pagedThrough(timeline, from, turn, more);
    same((await reached(c, met)).map((m) => m.messageSeq).sort((a, b) => a - b), all);
    if (threads) await linesCoverUnread(c, met, `paged from ${from} after ${trace}`);
  }
  same([faults, all.at(-1) - all[0] > 1000], [[], true]);
}

async function member(id, count, others = []) {
  await server.group(id, ['eve', id, ...others]);
  await sayMany(id, count);
  return open(id, id);
}

async function reading() {
  await check('a window whose messages are all deleted shows the nearest others', async () => {
    const c = await member('emptied', 40);
    const timeline = await shown(c);
    for (const [at, next] of [['newest', 'm34'], [10, 'm13']]) {
      await timeline.jump(at);
      const seqs = Array.from(timeline.getSnapshot().messages, (m) => m.messageSeq);
      await c.away(() => server.post('/message/delete', { ...group('emptied'), message_seqs: seqs }));
      await eventually(`${next} is shown`, () => texts(timeline).includes(next), 90000);
    }
  });

  await check('a busy thread does not crowd the other messages out of the main view', async () => {
    await server.group('busy', ['eve', 'busy']);
    await sayMany('busy', 2);
    for (let i = 1; i <= 4 * PAGE; i++) await say('busy', `r${i}`, { topic: 're:1' });
    const c = await open('busy', 'busy');
    for (const at of ['newest', 'unread']) {
      const main = await shown(c, { view: 'main', at });
      const { hasOlder, hasNewer, messages: [root] } = main.getSnapshot();
      same([texts(main), root.thread?.count, hasOlder, hasNewer], [['m1', 'm2', `r${4 * PAGE}`], 4 * PAGE, false, false]);
    }
  });
  await check('only what was seen is read, and a jump passes over nothing', async () => {
    const c = await member('reader', 40);
    const unread = (n) => eventually(`${n} unread`, () => c.sdk.conversationManager.findConversation(c.room).unread === n);
    await c.chat.read(c.room, 10);
    const timeline = await shown(c);
    same([timeline.getSnapshot().firstUnread, texts(timeline)[3]], [11, 'm11']);
    timeline.seen(12);
    await timeline.jump(30);
    timeline.seen(31);
    await unread(28);
    await timeline.jump('newest');
    timeline.seen(40);
    await unread(0);
    await sayMany('reader', 30);
    await eventually('the window stays with its reader', () => timeline.getSnapshot().hasNewer && texts(timeline).includes('m40'));
    for (const bad of [{ at: 0 }, { at: 'top' }, { pageSize: 201 }, { maxMessages: 10 }]) assert.throws(() => c.chat.timeline(c.room, bad), /must be an integer/);
  });
  await check('a slow page does not bring back a deleted message', async () => {
    const c = await member('slow', 12);
    const timeline = await shown(c, { at: 'newest' });
    const [before, held, paged] = [timeline.getSnapshot(), c.hold(/messagesync/), timeline.older()];
    await eventually('the page is read', () => held.length);
    c.chat.show(c.room, (update) => c.updates.push(update));
    await server.post('/message/delete', { ...group('slow'), message_seqs: [2] });
    await eventually('the deletion', () => c.updates.some((update) => update.deletedSeqs.length));
    held.release();
    await paged;
    same([texts(timeline).slice(0, 2), before.messages.length], [['m1', 'm3'], PAGE]);
    assert.equal(timeline.getSnapshot().messages.at(-1), before.messages.at(-1));
  });
  await check('it follows a restore that reuses numbers, a removal and a return', async () => {
    const c = await member('restored', 2);
    const timeline = await shown(c);
    const shows = (text) => eventually(text, () => String(texts(timeline)) === text, 90000);
    await restore('again', 0, () => say('restored', 'lost').then(() => shows('m1,m2,lost')).then(() => c.end()));
    await c.away(() => say('restored', 'new'));
    await shows('m1,m2,new');
    await c.away(() => server.post('/channel/subscriber_remove', { ...group('restored'), subscribers: [c.uid] }));
    await shows('');
    await server.post('/channel/subscriber_add', { ...group('restored'), subscribers: [c.uid] });
    await say('restored', 'welcome');
    await eventually('the return', () => texts(timeline).includes('welcome'));
  });
  await check('a refused message can be resent or discarded, and then leaves the preview', async () => {
    const c = await member('refused', 1);
    const timeline = await shown(c);
    const previews = () => c.sdk.conversationManager.conversations.map((one) => one.lastMessage.content.text);
    const mute = (until) => server.post('/group/member', { ...group('refused'), member: c.uid, mute_until: until });
    await mute(-1);
    const sent = [await c.send('refused', 2, 'kept'), await c.send('refused', 2, 'dropped'), await c.send('reader', 2, 'outside')];
    await Promise.all(sent.map((m) => c.acked(m)));
    const [, kept, dropped] = timeline.getSnapshot().messages;
    same([kept.reason > 1, c.chat.discard(dropped), c.chat.discard(sent[2]), previews().some((text) => /dropped|outside/.test(text))], [true, true, true, false]);
    await mute(0);
    assert.ok(c.chat.resend(kept));
    await eventually('it is stored', () => timeline.getSnapshot().messages.find((m) => m.key === kept.key).messageSeq === 2);
    c.end();
    c.chat.discard(await c.send('refused', 2, 'offline'));
    await eventually('it is gone', () => String(texts(timeline)) === 'm1,kept');
    same([previews(), kept.status], [['kept'], c.names.MessageStatus.Fail]);
  });
}

async function others() {
  await check('a member change does not read a long list again', async () => {
    const c = await member('hall', 0, Array.from({ length: 450 }, (_, i) => `u${i}`));
    const find = (uid) => c.sdk.channelManager.getSubscribes(c.room).find((one) => one.uid === uid);
    await server.post('/profile/set', { uid: 'dana', name: 'Dana' });
    await c.sdk.channelManager.syncSubscribes(c.room);
    c.paths.length = 0;
    await server.post('/group/member', { ...group('hall'), member: 'u7', mute_until: -1 });
    await server.post('/channel/subscriber_add', { ...group('hall'), subscribers: ['dana'] });
    await server.post('/channel/subscriber_remove', { ...group('hall'), subscribers: ['u8'] });
    await eventually('all three', () => find('u7').orgData.mute_until === -1 && find('dana')?.name === 'Dana' && !find('u8'));
    same(c.paths.filter((path) => path === '/channel/subscribers'), []);
    await c.away(() => server.post('/channel/subscriber_remove', { ...group('hall'), subscribers: ['u9'] }));
    await eventually('what was missed', () => !find('u9'));
  });
  await check('late responses do not reach the next user', async () => {
    await server.group('private', ['eve']);
    await server.post('/profile/set', { ...group('private'), name: 'Secret' });
    const c = await member('private', 1);
    const { channelManager } = c.sdk;
    const [held, timeline, eve] = [c.hold(/subscribers|messagesync|profiles/), c.chat.timeline(c.room), c.channel('evelyn', 1)];
    await server.post('/profile/set', { uid: 'evelyn', name: 'Evelyn' });
    timeline.subscribe(() => {});
    const late = [timeline.jump(1), channelManager.syncSubscribes(c.room), channelManager.fetchChannelInfo(eve)];
    await eventually('all are answered', () => held.length >= 3);
    late.push(channelManager.fetchChannelInfo(c.room));
    await c.install('next').synced();
    await channelManager.fetchChannelInfo(eve);
    held.release();
    await Promise.all(late);
    same([texts(timeline), channelManager.getSubscribes(c.room), channelManager.getChannelInfo(c.room), channelManager.getChannelInfo(eve).title],
      [[], [], undefined, 'Evelyn']);
  });
  await check('a 401 that Alipay or DingTalk reports as a failure renews the token', async () => {
    const { ClientApi, uniPlatform } = new App(RUNS[1], server).adapter;
    for (const status of ['status', 'statusCode']) {
      const tokens = [await server.token('ali', 1), 'old'];
      const platform = uniPlatform(({ url, header, success, fail }) => fetch(url, { headers: header }).then(async (r) =>
        (r.ok ? success : fail)({ [status]: r.status, data: await r.text(), errMsg: 'http status error' })));
      assert.ok((await new ClientApi({ url: 'http://127.0.0.1:5400', uid: 'ali', token: () => tokens.pop(), platform }).get('/route', {}, 1)).ws_addr);
    }
  });
}

try {
  await server.start();
  await reading();
  await others();
  // Last, because their skipped numbers also apply to new channels.
  await check('it shows what precedes the first message after a restore that skips numbers', async () => {
    const c = await member('skipped', 5);
    await c.away(() => restore('skipping', '1000').then(() => say('skipped', 'new')));
    const timeline = await shown(c, { at: (await history('skipped')).at(-1).message_seq });
    same([texts(timeline), timeline.getSnapshot().hasOlder], [['m3', 'm4', 'm5', 'new'], true]);
  });
  for (let seed = 1; seed <= SEEDS; seed++) {
    await check(`a random walk agrees with the history, seed ${seed}`, () => walk(seed));
    await check(`the main view and its threads agree with the history, seed ${seed}`, () => walk(seed, true));
  }
} finally {
  await server.end();
}
process.exit(summary());
