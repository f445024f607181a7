// The adapter's cache, its shared outbox and its observables: single cases, and then a seeded random model with reloads,
// two tabs, hidden tabs, offline periods, slow links, requests and tokens that never come, uploads that stall or expire, and a failing storage.
// SEEDS, FIRST_SEED and STEPS vary the model, and ONLY selects by name.
import assert from 'node:assert/strict';
import { execFile, execFileSync } from 'node:child_process';
import { createRequire } from 'node:module';
import path from 'node:path';
import { isDeepStrictEqual, promisify } from 'node:util';
import { Server, repository } from '../sdk/server.mjs';
import { eventually, summary, test } from '../sdk/suite.mjs';
import { RUNS, same } from './client.mjs';
import { Device, EXPIRED, hang, mockBucket, never, sendFile, show, storeOf, watchTimers, wordsOf } from './device.mjs';
import { fileLife } from './file_life.mjs';
import { files } from './files.mjs';
import { forwards } from './forwards.mjs';
import { outbox } from './outbox.mjs';
import { receipts } from './receipts.mjs';
import { recovered } from './recovered.mjs';
import { released } from './released.mjs';
import { sight } from './sight.mjs';
import { waits } from './waits.mjs';

const { SEEDS = 2, FIRST_SEED = 1, STEPS = 30, ONLY = '' } = process.env;
const bucket = await mockBucket();
const server = await Server.one({ managerToken: 'manager', storage: { sync: false }, files: bucket.files,
  limits: { sendPerSecond: 1000 }, clientApi: { addr: '127.0.0.1:5400', selfService: true, requestsPerSecond: 1000 } });
server.post = async (route, body) => {
  const answer = await fetch((route.startsWith('/manager') ? `http://${server.options.manager.addr}` : server.api) + route,
    { method: 'POST', headers: { token: 'manager' }, body: JSON.stringify(body) });
  assert.ok(answer.ok, `${route}: ${answer.ok || await answer.text()}`);
  return answer.json();
};
const group = (id) => ({ channel_id: id, channel_type: 2 });
const say = (id, content, more, from = 'eve') => server.send(from, id, 2, { type: 1, content }, { wait: 1, ...more });
const history = async (id) => (await server.history('eve', id, 2, { start_message_seq: 1 })).messages;
const payloadOf = (row) => JSON.parse(Buffer.from(row.payload, 'base64'));
const change = async (route, id, words, fields) => server.post(route, { ...group(id), login_uid: 'eve', enforce: false,
  message_id: (await history(id)).find((row) => !row.revoke && payloadOf(row).content === words).message_idstr, ...fields });
const unreadOf = async (uid) => (await server.post('/conversations/unread', { uid })).total;
const listOf = (tab) => Array.from(tab.chat.observe.conversations().getSnapshot(), (c) => [c.channel.channelID, c.unread, c.lastMessage && wordsOf(c.lastMessage)]);
const unsentOf = (tab) => Array.from(tab.chat.unsent(), wordsOf);
const devices = [];

// What the user has written in a chat. A file counts by what the bucket holds for it.
async function storedBy(uid, id) {
  return (await history(id)).filter((row) => row.from_uid === uid).map(payloadOf).map(({ content, url }) => content ?? bucket.read(url));
}

async function becomes(read, expected, what = '') {
  let last;
  await eventually('', async () => isDeepStrictEqual(last = JSON.parse(JSON.stringify(await read()) ?? 'null'), expected))
    .catch(() => assert.fail(`${what}\n${JSON.stringify(last)} is not\n${JSON.stringify(expected)}`));
}

async function check(name, body) {
  if (name.includes(ONLY)) await test(name, () => body().finally(() => devices.splice(0).forEach((device) => device.end())));
}

// The user and the first group have the same id.
async function deviceOf(uid, ...others) {
  for (const id of [uid, ...others]) {
    await server.group(id, ['eve', 'mal', uid]);
    await server.post('/group/member', { ...group(id), member: 'eve', role: 'owner' });
    await say(id, `${id} 1`);
  }
  return devices[devices.push(new Device(server, uid)) - 1];
}

// Opens views online, and closes the tab when the storage has them.
async function visit(device, views, options) {
  const tab = await (await device.open(options)).synced();
  const shown = views.map(([id, view]) => show(tab, id, view));
  await eventually('the views are loaded', () => shown.every(({ snapshot }) => snapshot().messages.length && !snapshot().loading && !snapshot().cached));
  await tab.chat.profile(tab.channel('eve', 1));
  device.close(tab);
  // A slow start leaves time for an earlier write, with only some of the views. A small copy keeps just the last chat.
  const kept = options?.limits?.maxBytes ? views.slice(-1) : views;
  const hasPages = ([id]) => new RegExp(`"channel_id":"${id}"[^{}]*"pages":\\[\\{`).test(device.text);
  await eventually('the copy is written', () => kept.every(hasPages) && device.text.split('"look":').length > kept.length);
}

async function restore(name, meanwhile) {
  const { dir } = await server.post('/cluster/backup', { name });
  await meanwhile();
  await server.stop();
  server.options.rootDir = `${server.folder}/${name}`;
  await server.configure();
  execFileSync(server.binary, ['restore', dir, '--config', server.config, '--skip-seq', '0'], { stdio: 'pipe' });
  await server.start();
}

async function copying() {
  for (const run of RUNS) {
    await check(`${run.name}: offline, a reload shows the list, names, pins and a chat, to this user only`, async () => {
      const device = await deviceOf(`reload${Number(run.bare)}`);
      const { uid } = device;
      await server.post('/profile/set', { ...group(uid), name: 'Hiking' });
      await say(uid, '规则 👍');
      await change('/message/pin', uid, '规则 👍', { on: true });
      await visit(device, [[uid], [uid, { view: 'pinned' }]], { run });
      device.disconnect();
      const tab = await device.open({ run });
      const [chat, pins] = [show(tab, uid), show(tab, uid, { view: 'pinned' })];
      same((await tab.chat.profile(tab.channel(uid, 2))).name, 'Hiking');
      await becomes(() => [listOf(tab), chat(), pins(), chat.snapshot().cached], [[[uid, 2, '规则 👍']], [`${uid} 1`, '规则 👍'], ['规则 👍'], true]);
      for (const other of [{ uid: 'other' }, { url: 'http://localhost:5400' }]) {
        const stranger = await device.open({ run, ...other });
        await stranger.chat.context.device.loaded;
        same(listOf(stranger), []);
      }
    });
  }
  await check('a reconnect drops what the user may no longer see, also from chats that are not open', async () => {
    const ids = ['recalled', 'deleted', 'cut', 'cleared', 'left', 'erased', 'blocked', 'unpinned', 'hidden'];
    const device = await deviceOf('rights');
    for (const id of ids) {
      await server.group(id, ['eve', 'mal', 'gone', ...id === 'hidden' ? [] : ['rights']]);
      await server.post('/group/member', { ...group(id), member: 'eve', role: 'owner' });
      await say(id, `secret ${id}`, {}, { erased: 'gone', blocked: 'mal' }[id]);
      if (id === 'hidden') await server.post('/group/settings', { ...group(id), history: 'all' }).then(() => server.post('/channel/subscriber_add', { ...group(id), subscribers: ['rights'] }));
      await say(id, `kept ${id}`);
    }
    await change('/message/pin', 'unpinned', 'secret unpinned', { on: true });
    await visit(device, ids.map((id) => [id, { blocked: { hideBlocked: true }, unpinned: { view: 'pinned' } }[id]]));
    same(ids.filter((id) => device.holds(`secret ${id}`)), ids);
    await change('/message/revoke', 'recalled', 'secret recalled');
    await server.post('/message/delete', { ...group('deleted'), message_seqs: [1] });
    await server.post('/messages/retention', { ...group('cut'), through_seq: 1 });
    await server.post('/conversations/clear', { ...group('cleared'), uid: 'rights', message_seq: 1 });
    await server.post('/channel/subscriber_remove', { ...group('left'), subscribers: ['rights'] });
    await server.post('/manager/v1/user/erase', { uid: 'gone' });
    await server.post('/user/block', { uid: 'rights', uids: ['mal'] });
    await change('/message/pin', 'unpinned', 'secret unpinned', { on: false });
    await server.post('/group/settings', { ...group('hidden'), history: 'joined' });
    await eventually('the erasure', async () => (await history('erased')).every((row) => !atob(row.payload ?? '').includes('secret')));
    const tab = await (await device.open()).synced();
    await becomes(() => ids.filter((id) => device.holds(`secret ${id}`)), []);
    same([device.holds('kept left'), device.text.includes('"left"'), tab.errors], [false, false, []]);
    device.disconnect();
    await becomes(show(await device.open(), 'recalled'), ['recalled', 'kept recalled']);
  });
  await check('a message expires without a network, in its page, the preview and the storage', async () => {
    const device = await deviceOf('expiring');
    await say('expiring', 'brief', { expire: 3600 });
    await visit(device, [['expiring']]);
    device.disconnect();
    const { now } = Date;
    const end = ((await history('expiring'))[1].timestamp + 3601) * 1000;
    const ahead = end - 1000 - now();
    Date.now = () => now() + ahead;
    try {
      const tab = await device.open();
      const chat = show(tab, 'expiring');
      await becomes(() => [chat(), listOf(tab)[0]?.[2], device.holds('brief')], [['expiring 1'], null, false]);
    } finally {
      Date.now = now;
    }
  });
  await check('the copy stays within its bytes, and keeps the newest messages', async () => {
    const device = await deviceOf('bounded', 'bounded2');
    for (let i = 0; i < 30; i++) await say('bounded', `${i} ${'长'.repeat(100)}`);
    await visit(device, [['bounded2'], ['bounded']], { limits: { maxBytes: 8000 } });
    assert.ok(Buffer.byteLength(device.text) <= 8000, String(Buffer.byteLength(device.text)));
    device.disconnect();
    const chat = show(await device.open(), 'bounded');
    await becomes(() => [chat().at(-1)?.slice(0, 2), chat.snapshot().hasOlder], ['29', true]);
    assert.throws(() => device.tabs[0].cache(device.storage({}), { maxBytes: '1' }), /maxBytes must be an integer/);
  });
  await check('a sign-out empties the storage, and another tab writes no more', async () => {
    const device = await deviceOf('leaving');
    await visit(device, [['leaving']]);
    device.disconnect();
    const [first, second] = [await device.open(), await device.open()];
    await sendFile(first, 'leaving', 'private');
    await first.chat.read(first.channel('leaving', 2), 1);
    await becomes(() => [unsentOf(second), device.items.size], [['private'], 4]);
    await first.chat.signOut();
    device.close(first);
    await becomes(() => unsentOf(second), []);
    await device.connect();
    await second.acked(await second.send('leaving', 2, 'still here'));
    device.close(second);
    await (await device.open({ limits: null })).synced();
    same([[...device.items.keys()], first.errors.includes('not_sent'), await storedBy('leaving', 'leaving')], [[], true, ['still here']]);
  });
  const refuse = (name) => { throw new Error(name); };
  const FAULTS = { forbidden: refuse, full: (name) => name === 'update' && refuse(name), hanging: () => new Promise(() => {}), damaged: undefined };
  for (const [name, fault] of Object.entries(FAULTS)) {
    await check(`with a storage that is ${name}, the app goes on online`, async () => {
      const device = await deviceOf(name);
      await visit(device, [[name]]);
      device.fault = fault;
      if (!fault) device.items.forEach((value, key) => device.items.set(key, value.replace('"rows":[', '"rows":[7,')));
      const tab = await device.open();
      const chat = show(tab, name);
      await Promise.all([sendFile(tab, name, 'file'), tab.send(name, 2, 'text')]);
      await becomes(() => storedBy(name, name), ['file', 'text']);
      await becomes(() => [chat(), listOf(tab).length, [...new Set(tab.errors)]], [[`${name} 1`, 'file', 'text'], 1, fault ? ['cache_failed'] : []]);
    });
  }
}

async function sending() {
  await check('tabs show one outbox, a discard holds, and one tab sends it in order after its author has died', async () => {
    const device = await deviceOf('tabs');
    device.disconnect();
    const [author, ...others] = [await device.open(), await device.open(), await device.open()];
    const chat = show(others[0], 'tabs');
    await Promise.all([author.send('tabs', 2, 'first'), sendFile(author, 'tabs', 'photo'), sendFile(author, 'tabs', 'mistake'), author.send('tabs', 2, 'caption')]);
    await becomes(chat, ['first', 'photo', 'mistake', 'caption']);
    others[0].chat.discard(others[0].chat.unsent()[2]);
    await becomes(() => device.tabs.map(unsentOf), Array(3).fill(['first', 'photo', 'caption']));
    device.kill(author);
    await device.connect();
    await becomes(() => [chat(), others.map(unsentOf), [...device.items.keys()].filter((key) => key.includes(':file:'))], [['tabs 1', 'first', 'photo', 'caption'], [[], []], []]);
    same([await storedBy('tabs', 'tabs'), others.flatMap(({ paths }) => paths).filter((one) => one === 'PUT').length], [['first', 'photo', 'caption'], 1]);
  });
  for (const unsaved of ['nothing', 'id', 'content']) {
    await check(`a tab dies after sending a file of which ${unsaved} is left unsaved, and it is stored once`, async () => {
      const device = await deviceOf(`dying-${unsaved}`);
      const { uid } = device;
      const tab = await (await device.open()).synced();
      tab.sdk.chatManager.onPacket = () => {}; // No SENDACK arrives.
      const full = () => { throw new Error('full'); };
      const has = (key) => [...device.items.keys()].some((one) => one.includes(key));
      if (unsaved === 'content') device.fault = (_, key) => (key?.includes('file:') ? never() : undefined);
      device.gate = async (route) => {
        if (route !== 'PUT' || unsaved === 'nothing') return;
        if (unsaved === 'id') await eventually('the file is saved', () => has('file:') && !device.text.includes('"saving"'));
        device.fault = full;
      };
      await sendFile(tab, uid, 'once');
      await becomes(() => storedBy(uid, uid), ['once']);
      device.kill(tab);
      device.fault = device.gate = undefined;
      const next = await device.open();
      await next.acked(await next.send(uid, 2, 'after'));
      same([await storedBy(uid, uid), unsentOf(next), next.paths.includes('PUT')], [['once', 'after'], [], unsaved === 'id']);
    });
  }
  await check('a refusal and a resend show in both tabs, and a file beyond the bound waits in its own', async () => {
    const device = await deviceOf('muted');
    const mute = (until) => server.post('/group/member', { ...group('muted'), member: 'muted', mute_until: until });
    const [first, second] = [await device.open({ limits: { maxOutboxBytes: 1024 } }), await device.open()];
    const chat = show(second, 'muted');
    await mute(-1);
    await first.send('muted', 2, 'refused');
    await becomes(() => chat.snapshot().messages[1]?.reason, 25);
    await mute(0);
    second.chat.resend(second.chat.unsent()[0]);
    await sendFile(first, 'muted', 'x'.repeat(2000));
    await becomes(async () => [(await storedBy('muted', 'muted')).map(({ length }) => length).sort(), device.tabs.map(unsentOf), first.errors], [[2000, 7], [[], []], ['cache_failed']]);
  });
  await check("another tab's message stays behind an earlier one, although a message that the journal lacks is first", async () => {
    const device = await deviceOf('behind');
    device.disconnect();
    const [first, second] = [await device.open({ limits: { maxOutboxBytes: 1024 } }), await device.open()];
    await first.send('behind', 2, 'x'.repeat(2000));
    await first.send('behind', 2, 'earlier');
    await becomes(() => unsentOf(second), ['earlier']);
    await second.send('behind', 2, 'later');
    await becomes(() => unsentOf(first).length, 3);
    device.kill(second);
    await device.connect();
    await becomes(async () => (await storedBy('behind', 'behind')).map((words) => words.slice(0, 7)), ['xxxxxxx', 'earlier', 'later']);
  });
  await check('what was read offline is read later, and neither that nor a queued message reads what came meanwhile', async () => {
    const device = await deviceOf('reader');
    await visit(device, [['reader']]);
    device.disconnect();
    const tab = await device.open();
    const chat = show(tab, 'reader');
    await becomes(() => chat().length, 1);
    chat.timeline.seen(1);
    await tab.send('reader', 2, 'queued');
    await becomes(() => [listOf(tab), device.items.size], [[['reader', 0, 'queued']], 3]);
    device.kill(tab);
    for (const words of ['new', 'newer']) await say('reader', words);
    device.online = true;
    await device.open();
    await becomes(async () => [await storedBy('reader', 'reader'), await unreadOf('reader'), device.text.includes('"seq"')], [['queued'], 2, false]);
  });
  await check('offline, reading a part lowers the count, also with own messages among the unread ones', async () => {
    const device = await deviceOf('part');
    for (const from of ['part', 'eve', 'part', 'eve']) await say('part', `of ${from}`, { keep_unread: true }, from);
    await visit(device, [['part']]);
    device.disconnect();
    const tab = await device.open();
    await becomes(() => listOf(tab), [['part', 3, 'of eve']]);
    await tab.chat.read(tab.channel('part', 2), 1);
    await becomes(() => listOf(tab), [['part', 2, 'of eve']]);
  });
  await check('without a cache, a file waits for the network, and tabs with one store send and discard for each other', async () => {
    const device = await deviceOf('plain');
    const { items } = device;
    const store = storeOf(items);
    const [stays, closes] = [await device.open({ limits: null, store }), await device.open({ limits: null, store })];
    await Promise.all([stays.synced(), closes.synced()]);
    device.disconnect();
    await Promise.all([closes.send('plain', 2, 'closed'), stays.send('plain', 2, 'discarded'), sendFile(stays, 'plain', 'photo'), stays.send('plain', 2, 'caption')]);
    const third = await device.open({ limits: null, store });
    third.chat.discard(await eventually('it is restored', () => third.chat.unsent().find((m) => wordsOf(m) === 'discarded')));
    [closes, third].forEach((tab) => device.close(tab));
    await device.connect();
    await becomes(() => storedBy('plain', 'plain'), ['closed', 'photo', 'caption']);
    device.disconnect();
    await stays.send('plain', 2, 'moved');
    device.close(stays);
    device.online = true;
    await device.open({ store });
    await becomes(async () => [(await storedBy('plain', 'plain')).at(-1), [...items.keys()].some((key) => key.includes('unsent'))], ['moved', false]);
  });
  await check('an outbox that cannot be read at the start is shown when the storage works again', async () => {
    const device = await deviceOf('stalled');
    device.disconnect();
    const first = await device.open();
    await first.send('stalled', 2, 'saved');
    await becomes(() => device.holds('saved'), true);
    device.kill(first);
    let failures = 0;
    device.fault = (name, key) => {
      if (name === 'update' && key.endsWith('outbox-spare')) failures++;
      throw new Error('busy');
    };
    const next = await device.open();
    await becomes(() => failures >= 2, true, 'it tries again');
    device.fault = undefined;
    await becomes(() => unsentOf(next), ['saved']);
  });
  await check("the store's messages are shown, discarded and sent although the cache's storage is forbidden", async () => {
    const device = await deviceOf('storeonly');
    const items = new Map();
    const store = storeOf(items);
    device.disconnect();
    const first = await device.open({ limits: null, store });
    for (const words of ['one', 'discarded', 'two']) await first.send('storeonly', 2, words);
    device.close(first);
    device.fault = () => { throw new Error('forbidden'); };
    const closed = await device.open({ store });
    await becomes(() => unsentOf(closed), ['one', 'discarded', 'two']);
    device.close(closed);
    const next = await device.open({ store });
    await becomes(() => unsentOf(next), ['one', 'discarded', 'two']);
    same(closed.errors.includes('not_sent'), false);
    next.chat.discard(next.chat.unsent()[1]);
    await device.connect();
    await becomes(async () => [await storedBy('storeonly', 'storeonly'), items.size], [['one', 'two'], 0]);
  });
  await check('without the cache, a file that is sent before the first response waits and keeps its place', async () => {
    const device = await deviceOf('early');
    device.online = false;
    const tab = await device.open({ limits: null });
    await sendFile(tab, 'early', 'photo');
    await tab.send('early', 2, 'caption');
    await device.connect();
    await becomes(() => storedBy('early', 'early'), ['photo', 'caption']);
  });
}

async function observing() {
  await check('all that a page draws can be subscribed to, and an unchanged snapshot is the same object', async () => {
    const device = await deviceOf('drawn', 'quiet');
    const eve = await devices[devices.push(new Device(server, 'eve')) - 1].open({ limits: null });
    const tab = await device.open({ limits: null }); // It comes last, so that it cannot be online before it has subscribers.
    const { observe } = tab.chat;
    const room = tab.channel('drawn', 2);
    const seen = {};
    const all = { link: observe.connection(), list: observe.conversations(), profile: observe.profile(room), info: observe.group(room),
      members: observe.members(room), typing: observe.typing(room) };
    for (const [name, one] of Object.entries(all)) one.subscribe(() => { seen[name] = one.getSnapshot(); });
    await Promise.all([tab.synced(), eve.synced()]);
    const before = seen.list.find(({ channel }) => channel.channelID === 'quiet');
    await server.post('/profile/set', { ...group('drawn'), name: 'Drawn' });
    await server.post('/channel/subscriber_add', { ...group('drawn'), subscribers: ['dana'] });
    await say('drawn', 'newest');
    await becomes(() => [seen.link.state, seen.profile?.name, seen.info?.value.member_count, seen.members?.value.length, seen.list.map(({ unread }) => unread).sort()], ['online', 'Drawn', 4, 4, [1, 2]]);
    eve.chat.typing(eve.channel('drawn', 2));
    await becomes(() => seen.typing, ['eve']);
    assert.ok(seen.list.includes(before) && Object.isFrozen(before) && observe.typing(tab.channel('drawn', 2)) === all.typing && all.list.getSnapshot() === seen.list);
    await server.post('/channel/subscriber_remove', { ...group('drawn'), subscribers: ['drawn'] });
    await becomes(() => [seen.members.value, seen.members.error?.code, seen.list.length], [null, 'channel_not_accessible', 1]);
  });
  const example = path.join(repository, 'examples/app/');
  await check('Node.js exits after close', async () => {
    const program = `import { createRequire } from 'node:module'; import { install } from 'wkim-client'; import { cache } from 'wkim-client/cache';
      const chat = install(createRequire(${JSON.stringify(example)})('wukongimjssdk'), { url: 'http://127.0.0.1:5400', uid: 'job', token: '${await server.token('job', 1)}',
        cache: cache({ get() {}, update() {}, keys: () => [] }) });
      chat.on('synced', () => { chat.close(); console.log('closed'); });`;
    const { stdout } = await promisify(execFile)(process.execPath, ['--input-type=module', '-e', program], { cwd: example, timeout: 60000 });
    assert.match(stdout, /closed/);
  });
  // The other tests give the SDK the package `ws`, whose frames they can watch.
  await check("Node.js's own WebSocket connects again after a failed handshake and after a cut", async () => {
    const program = `import { createRequire } from 'node:module'; import net from 'node:net'; import { install } from 'wkim-client';
      const sockets = [];
      const relay = net.createServer((near) => {
        if (sockets.push(near.on('error', () => {})) <= 2) return near.destroy(); // without /route, and then with it
        near.pipe(net.connect(${new URL(server.ws).port}, '127.0.0.1').on('error', () => {}).unref()).pipe(near);
      });
      await new Promise((done) => relay.listen(0, '127.0.0.1', done));
      console.log = () => {};
      const chat = install(createRequire(${JSON.stringify(example)})('wukongimjssdk'), { url: 'http://127.0.0.1:5400',
        wsUrl: 'ws://127.0.0.1:' + relay.address().port, uid: 'cut', token: '${await server.token('cut', 1)}' });
      chat.on('connection', ({ state }) => console.info(state));
      chat.on('synced', () => {
        if (sockets.length === 3) return sockets[2].resetAndDestroy();
        chat.close();
        relay.close();
      });`;
    const { stdout } = await promisify(execFile)(process.execPath, ['--input-type=module', '-e', program], { cwd: example, timeout: 60000 });
    same(stdout.match(/^(waiting|online)$/gm), ['waiting', 'online', 'waiting', 'online']);
  });
  await check('an app without the cache does not load its code', async () => {
    const { metafile } = await createRequire(path.join(repository, 'test/sdk/'))('esbuild').build(
      { stdin: { contents: "export * from 'wkim-client';", resolveDir: example }, bundle: true, write: false, metafile: true });
    same(['dist/sending.js', 'dist/cache/'].map((part) => Object.keys(metafile.inputs).some((file) => file.includes(part))), [true, false]);
  });
}

function serverChanges(uid, ids, random) {
  let n = 0;
  const onAny = (route, fields) => async () => {
    const id = ids[random(ids.length)];
    const rows = (await history(id)).filter((row) => row.from_uid === 'eve' && !row.revoke);
    const row = rows[random(rows.length)];
    if (rows.length > 1) await server.post(route, { ...group(id), login_uid: 'eve', enforce: false, message_id: row.message_idstr, ...fields(row) });
  };
  const says = () => say(ids[random(ids.length)], `said ${++n}`);
  let member = true;
  const membership = () => {
    member = !member;
    return server.post(`/channel/subscriber_${member ? 'add' : 'remove'}`, { ...group(ids[2]), subscribers: [uid] });
  };
  return { says, membership, saysAgain: says,
    recall: onAny('/message/revoke', () => ({})),
    react: onAny('/message/reaction', () => ({ emoji: 'x', on: true })),
    pin: onAny('/message/pin', () => ({ on: random(3) > 0 })),
    remove: onAny('/message/delete', (row) => ({ message_id: undefined, message_seqs: [row.message_seq] })),
    clear: () => server.post('/conversations/clear', { ...group(ids[0]), uid, message_seq: 1 + random(3) }) };
}

const drawn = (tab) => JSON.stringify([listOf(tab).sort(), tab.views.map(({ snapshot }) =>
  [!!snapshot().cached, Array.from(snapshot().messages, (m) => [m.messageSeq, wordsOf(m), m.reactions?.length ?? 0])])]);

function withViews(tab, ids) {
  return Object.assign(tab, { views: [...ids.map((id) => show(tab, id)), show(tab, ids[0], { view: 'pinned' }), show(tab, ids[1], { view: 'main' })] });
}

// No message of another user is read unless a visible page has shown it or a later one.
async function checkReads({ device: { uid }, ids, shown, trace }) {
  for (const id of ids.slice(0, 2)) {
    const [row] = (await server.post('/conversation/retry', { uid, channels: [group(id)] })).conversations;
    const allowed = Math.max(shown.get(id) ?? 0, row?.deleted_to_seq ?? 0);
    const unseen = (await history(id)).filter(({ from_uid: from, message_seq: seq }) => from !== uid && seq > allowed && seq <= row?.read_seq);
    assert.deepEqual(unseen.map(({ message_seq: seq }) => seq), [], `read unseen in ${id} after ${trace}`);
  }
}

// Goes online, on a link that may still be slow, and checks the model's rules. An item's `fate` is 'stored', 'discarded', or 'either' if both are right.
async function settle(walk) {
  const { device, device: { uid }, ids, queued, trace, faulty } = walk;
  device.fault = undefined;
  await device.connect();
  await becomes(() => device.tabs.map((tab) => tab.chat.unsent().filter((m) => m.status === tab.names.MessageStatus.Wait).length), [0, 0], `${trace}`);
  for (const tab of device.tabs) {
    for (const message of tab.chat.unsent()) { // Only a file that was lost with the storage may have failed.
      assert.ok(faulty && message.content.name && tab.chat.discard(message), `${trace}`);
      queued.find(({ words }) => words === wordsOf(message)).fate = 'either';
    }
  }
  const fresh = devices[devices.push(new Device(server, uid)) - 1];
  const other = withViews(await (await fresh.open({ limits: null })).synced(), ids);
  await eventually('the fresh client has loaded', () => other.views.every(({ snapshot }) => !snapshot().loading));
  await eventually('', () => device.tabs.every((tab) => drawn(tab) === drawn(other)))
    .catch(() => assert.fail([trace, ...[...device.tabs, other].map(drawn)].join('\n')));
  fresh.end();
  await checkReads(walk);
  for (const id of ids) {
    const stored = await storedBy(uid, id);
    const wordsWith = (wanted) => queued.filter((item) => item.id === id && wanted(item)).map(({ words }) => words);
    const [either, round] = [wordsWith(({ fate }) => fate === 'either'), wordsWith(({ fate, done }) => fate === 'stored' && !done)];
    same([...new Set(stored)], stored);
    same(stored.filter((words) => !either.includes(words)).sort(), wordsWith(({ fate }) => fate === 'stored').sort());
    if (!faulty) assert.deepEqual(stored.filter((words) => round.includes(words)), round, `${stored} after ${trace}`);
  }
  queued.forEach((item) => { item.done = true; });
  device.unreadable.clear(); // What those items held must not be sent a second time.
  walk.faulty = false;
}

// `shown` has the newest message that a visible page has shown of each chat.
function pageSteps({ device, ids, pick, shown, met }) {
  const note = (id, seq) => shown.set(id, Math.max(seq, shown.get(id) ?? 0));
  const see = (tab, { timeline, snapshot }) => {
    const [id, seq] = [timeline.channel.channelID, Array.from(snapshot().messages).findLast((m) => m.messageSeq)?.messageSeq ?? 0];
    timeline.seen(seq);
    if (tab.page.hidden) (tab.unseen ??= []).push([id, seq]);
    else note(id, seq);
  };
  return {
    see() {
      const tab = pick(device.tabs);
      see(tab, pick(tab.views));
    },
    async background() {
      const [tab, words] = [pick(device.tabs), `unseen ${++met.hidden}`];
      tab.hide();
      await say(ids[0], words);
      if (device.online) await eventually('the hidden tab has it', () => tab.views[0]().includes(words));
      see(tab, tab.views[0]);
    },
    foreground() {
      const tab = pick(device.tabs);
      tab.unseen?.splice(0).forEach(([id, seq]) => note(id, seq));
      tab.hide(false);
    },
  };
}

// A link stays as it is until the next such step. Only lists and pages are large enough to be slow without a sign.
function linkSteps({ device, pick, met, seed }, reload) {
  let [link, losses, hangs] = [seed % 2 ? 'slow' : undefined, [], false];
  device.link = (route) => {
    const kind = losses.shift() ?? (link !== 'mute' || /list|messagesync/.test(route) ? link : undefined);
    if (kind) met[kind]++;
    return kind;
  };
  device.token = (token) => {
    if (!hangs) return token;
    hangs = false;
    met.token++;
    return hang();
  };
  return {
    link() { link = pick(['slow', 'slow', 'mute', undefined]); },
    loss() { losses = [pick(['lost', 'stalled']), 'lost']; },
    hangingToken() {
      hangs = true;
      return reload();
    },
  };
}

function stepsOf(walk) {
  const { device, ids, queued, random, pick, any } = walk;
  const changes = serverChanges(device.uid, ids, random);
  const queue = (send) => async () => {
    const item = { id: ids[random(2)], words: `own ${queued.length}`, fate: 'stored' };
    const message = await send(pick(device.tabs), item.id, item.words);
    queued.push(Object.assign(item, { no: message.clientMsgNo }));
    const isSaved = () => device.text.includes(message.clientMsgNo) && !new RegExp(`"${message.clientMsgNo}":\\{[^}]*"saving"`).test(device.text);
    if (!walk.faulty) await eventually('it is saved', () => isSaved() || message.messageSeq);
  };
  // With a failing storage, a message that neither the server nor a tab has may be lost.
  const excuseUnheld = async (items) => {
    const safe = [...device.tabs.flatMap(unsentOf), ...(await Promise.all(ids.map((id) => storedBy(device.uid, id)))).flat()];
    for (const item of items) if (!item.done && !safe.includes(item.words)) item.fate = 'either';
  };
  const replace = (how) => async () => {
    device[how](pick(device.tabs));
    if (walk.faulty) await excuseUnheld(queued);
    await walk.open();
  };
  const fault = (make) => () => {
    walk.faulty = true;
    queued.filter(({ fate, done }) => fate === 'discarded' && !done).forEach((item) => { item.fate = 'either'; }); // Its record may go.
    return make();
  };
  const destroy = (how) => fault(() => {
    const { text } = device;
    how();
    return excuseUnheld(queued.filter(({ no }) => text.includes(no)));
  });
  const troubled = (trouble) => () => {
    walk.troubles.set(`own ${queued.length}`, trouble);
    return steps.file();
  };
  const steps = {
    stalledFile: troubled('stall'), expiredFile: troubled('expire'),
    text: queue((tab, id, words) => tab.send(id, 2, words)), file: queue(sendFile), textAgain: () => steps.text(),
    change: () => any(changes), changeAgain: () => any(changes),
    offline: () => device.disconnect(), online: () => device.connect(),
    reload: replace('close'), crash: replace('kill'),
    ...pageSteps(walk), ...linkSteps(walk, replace('close')),
    async discard() {
      const tab = pick(device.tabs);
      const message = pick(tab.chat.unsent());
      const item = message && queued.find(({ words }) => words === wordsOf(message));
      if (!item) return;
      tab.chat.discard(message);
      item.fate = item.connected || walk.faulty ? 'either' : 'discarded';
      if (!walk.faulty) await eventually('the discard is saved', () => device.text.includes(`["${message.clientMsgNo}",`));
    },
    async regret() {
      for (const step of ['offline', pick(['text', 'file']), 'discard']) await steps[step]();
    },
    storage: () => any({
      flaky: fault(() => { let calls = 0; device.fault = () => { if (++calls % 3 === 0) throw new Error('flaky'); }; }),
      full: fault(() => { device.fault = (name) => { if (name === 'update') throw new Error('full'); }; }),
      unreadable: destroy(() => device.items.size && device.unreadable.add(pick([...device.items.keys()].sort()))),
      unreadableFiles: fault(() => [...device.items.keys()].filter((key) => key.includes(':file:')).forEach((key) => device.unreadable.add(key))),
      evicted: destroy(() => device.items.clear()),
      damaged: destroy(() => device.items.forEach((value, key) => device.items.set(key, value.slice(0, -3)))) }),
  };
  return steps;
}

// A troubled file's first upload stalls, or its first URL has expired. Neither excuses its loss or a change of order.
function troubledUploads({ troubles, met }) {
  const expired = new Set();
  return async ({ url, body, waitOut }) => {
    const words = Buffer.from(await body.arrayBuffer()).toString();
    const trouble = troubles.get(words);
    if (troubles.delete(words)) met[trouble]++;
    if (trouble === 'expire') expired.add(url);
    if (trouble !== 'stall') return expired.has(url) ? EXPIRED : undefined;
    waitOut();
    return never();
  };
}

// The user writes to the first two chats, and comes and goes in the third.
async function model(seed) {
  let state = seed * 7919;
  const random = (n) => Math.floor((state = state * 48271 % 2147483647) / 2147483647 * n);
  const pick = (list) => list[random(list.length)];
  const ids = ['a', 'b', 'c'].map((letter) => `model${seed}${letter}`);
  const [device, trace, queued] = [await deviceOf(...ids), [], []];
  const any = (actions) => actions[trace[trace.push(pick(Object.keys(actions))) - 1]]();
  const open = async () => withViews(await device.open({ run: RUNS[random(4) ? 1 : 0] }), ids);
  const walk = { seed, device, ids, trace, queued, random, pick, any, open, faulty: false, troubles: new Map(), shown: new Map(),
    met: { stall: 0, expire: 0, slow: 0, mute: 0, lost: 0, stalled: 0, token: 0, hidden: 0 } };
  const steps = stepsOf(walk);
  watchTimers();
  Object.assign(device, { put: troubledUploads(walk), removes: seed % 2 === 0 });
  await open();
  await open();
  for (let step = 1; step <= STEPS; step++) {
    if (device.online) queued.forEach((item) => { item.connected = true; });
    await any(steps);
    if (step % 10 === 0) await settle(walk);
  }
  const fates = ['stored', 'discarded', 'either'].map((fate) => `${fate} ${queued.filter((item) => item.fate === fate).length}`).join(', ');
  return `${fates}; met ${Object.entries(walk.met).map((pair) => pair.join(' ')).join(', ')}, unreadable ${trace.filter((step) => step.startsWith('unreadable')).length}`;
}

try {
  await server.start();
  await copying();
  await sending();
  await files({ check, deviceOf, becomes, storedBy, history, server, bucket });
  for (const part of [outbox, forwards, fileLife, receipts, waits, sight, released, recovered]) await part({ bucket, check, deviceOf, becomes, storedBy, history, server, say, change, visit, listOf, unreadOf });
  await observing();
  for (let seed = Number(FIRST_SEED); seed < Number(FIRST_SEED) + Number(SEEDS); seed++) {
    await check(`a random model with tabs, reloads and faults, seed ${seed}`, () => model(seed));
  }
  await check('a restore drops the cached messages, and a waiting read position does not read their successors', async () => {
    const device = await deviceOf('restored');
    await server.token('restored', 1);
    await restore('backup', async () => {
      await say('restored', 'lost');
      await visit(device, [['restored']]);
      device.disconnect();
      const tab = await device.open();
      await tab.chat.read(tab.channel('restored', 2), 2);
      device.close(tab);
    });
    await say('restored', 'successor');
    device.online = true;
    const tab = await (await device.open()).synced();
    await becomes(() => [device.holds('lost'), device.text.includes('"seq"'), listOf(tab)], [false, false, [['restored', 2, 'successor']]]);
    same(await unreadOf('restored'), 2);
  });
} finally {
  await server.end();
}
process.exit(summary());
