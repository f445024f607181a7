// Crosses every way to change a message with every kind of watcher, using the real adapter.
//
// A row of CHANGES names its routes and has an expected result for each watcher. Every route that is not a GET must
// be in a row or in UNCHANGING, and so must every wkim_change_kind, so a new one fails here until it has its cells.
import assert from 'node:assert/strict';
import { readFileSync, readdirSync } from 'node:fs';
import path from 'node:path';
import { Server, repository } from '../sdk/server.mjs';
import { eventually, summary, test } from '../sdk/suite.mjs';
import { Watcher, payloadOf, shown } from './watcher.mjs';

const TOKEN = 'manager-token-of-this-test';
const [GROUP, ROOM] = [2, 9];

// Each channel begins with the message "a" by the host, and "b" and "c" by an author. "c" is a reply in the thread of
// "b", and is pinned in the group. `act` changes "c" unless it says otherwise; it runs for a group and then for a room. A
// timeline, its three views and a viewer show their messages, and a list its preview and unread count.
// `passes` must have been shown on the way. A viewer may make no request, unless the row has
// `viewerReads`. With `noEvent`, the room sends none.
const CHANGES = {
  edit: {
    kind: 'EDITED', routes: ['API /message/update', 'CLIENT /message/update'],
    act: (s) => s.post({ ...s.last, expected_version: '0', expected_content_epoch: '0', request_id: 'r', payload: payloadOf('new') }),
    timeline: 'a b new', list: 'new 3', viewer: 'a b new', main: 'a b[1] >new', thread: 'new', pins: 'new',
  },
  recall: {
    kind: 'RECALLED', routes: ['API /message/revoke', 'CLIENT /message/revoke', 'MANAGER /manager/v1/message/recall'],
    act: (s) => s.post(s.last),
    timeline: 'a b recalled', list: 'recalled 2', viewer: 'a b recalled', main: 'a b[1] >recalled', thread: 'recalled', pins: '',
  },
  reaction: {
    kind: 'REACTION', routes: ['API /message/reaction', 'CLIENT /message/reaction'],
    act: (s) => s.post({ ...s.last, emoji: '👍', on: true }),
    timeline: 'a b c👍1', list: 'c 3', viewer: 'a b c👍1', main: 'a b[1] >c👍1', thread: 'c👍1', pins: 'c👍1',
  },
  deletion: {
    kind: 'DELETED', routes: ['API /message/delete', 'MANAGER /manager/v1/message/delete'],
    act: (s) => s.post({ message_seqs: [3] }),
    timeline: 'a b', list: 'b 2', viewer: 'a b', main: 'a b', thread: '', pins: '',
  },
  'a cut history': {
    kind: 'TRIMMED', routes: ['API /messages/retention'],
    act: (s) => s.post({ through_seq: 2 }),
    timeline: 'c', list: 'c 1', viewer: 'c', main: 'c', thread: 'c', pins: 'c',
  },
  'an emptied history': {
    kind: 'TRIMMED', routes: ['API /messages/retention'],
    act: (s) => s.post({ through_seq: 3 }),
    timeline: '', list: 'none', viewer: '', main: '', thread: '', pins: '',
  },
  "a room's admin clears it": { // A group refuses this route.
    kind: 'TRIMMED', routes: ['CLIENT /messages/retention'],
    prepare: (s) => s.isRoom && s.call('API /group/member', { ...s.channel, member: s.author, role: 'admin' }),
    act: (s) => (s.isRoom ? s.post({ through_seq: 3 }) : assert.rejects(s.post({ through_seq: 3 }), /: 400 /)),
    timeline: 'a b c', list: 'c 3', viewer: '', main: 'a b[1] >c', thread: 'c', pins: 'c',
  },
  'a limit of the channel': {
    kind: 'TRIMMED', routes: ['API /channel/retention'], retention: true,
    act: (s) => s.post({ max_messages: 1 }),
    timeline: 'c', list: 'c 1', viewer: 'c', main: 'c', thread: 'c', pins: 'c',
  },
  'a purged channel': {
    kind: 'TRIMMED', routes: ['API /channel/delete'], viewerReads: true,
    act: (s) => s.call(s.route, { ...s.channel, purge: 1 }),
    timeline: '', list: 'none', viewer: '', main: '', thread: '', pins: '',
  },
  'expiry with retention': {
    kind: 'EXPIRED', routes: ['API /message/send'], retention: true, passes: 'brief',
    act: (s) => s.say(s.author, 'brief', { expire: 2 }),
    timeline: 'a b c', list: 'c 3', viewer: 'a b c', main: 'a b[1] >c', thread: 'c', pins: 'c',
  },
  'expiry without retention': {
    kind: 'EXPIRED', routes: ['API /message/send'], passes: 'brief', noEvent: true,
    act: (s) => s.say(s.author, 'brief', { expire: 2 }),
    timeline: 'a b c', list: 'c 3', viewer: 'a b c', main: 'a b[1] >c', thread: 'c', pins: 'c',
  },
  'the erasure of an author': {
    kind: 'DELETED', routes: ['MANAGER /manager/v1/user/erase'],
    act: (s) => s.isRoom && s.call(s.route, { uid: s.author }),
    timeline: 'a', list: 'a 1', viewer: 'a', main: 'a', thread: '', pins: '',
  },
  'the erasure of a user who has reacted': {
    kind: 'REACTION', routes: ['MANAGER /manager/v1/user/erase'],
    prepare: (s) => s.call('API /message/reaction', { ...s.channel, ...s.last, login_uid: s.fan, emoji: '👍', on: true }),
    act: (s) => s.isRoom && s.call(s.route, { uid: s.fan }),
    passes: '👍', timeline: 'a b c', list: 'c 3', viewer: 'a b c', main: 'a b[1] >c', thread: 'c', pins: 'c',
  },
  'the end of a stream': {
    kind: 'STREAM', routes: ['API /message/event', 'CLIENT /message/event'],
    async act(s) {
      const event = { from_uid: s.author, client_msg_no: 'answer' };
      await s.say(s.author, '', { is_stream: 1, client_msg_no: 'answer' });
      await s.post({ ...event, event_id: '1', event_type: 'stream.delta', payload: { kind: 'text', delta: 'd' } });
      await s.post({ ...event, event_id: '2', event_type: 'stream.finish' });
    },
    timeline: 'a b c d', list: 'd 4', viewer: 'a b c d', main: 'a b[1] >c d', thread: 'c', pins: 'c',
  },
  'a pin': {
    routes: ['API /message/pin', 'CLIENT /message/pin'],
    prepare: (s) => s.call('API /group/member', { ...s.channel, member: s.author, role: 'admin' }),
    act: (s) => s.post({ ...s.root, on: true }),
    timeline: 'a b c', list: 'c 3', viewer: 'a b c', main: 'a b[1] >c', thread: 'c', pins: 'b c',
  },
  'an unpinned message': {
    routes: ['API /message/pin'], noEvent: true,
    act: (s) => s.call(s.route, { ...s.channel, ...s.last, on: false }),
    timeline: 'a b c', list: 'c 3', viewer: 'a b c', main: 'a b[1] >c', thread: 'c', pins: '',
  },
  'a reply in a thread': {
    routes: ['API /message/send'], noEvent: true,
    act: (s) => s.say(s.author, 'd', { topic: 're:2' }),
    timeline: 'a b c d', list: 'd 4', viewer: 'a b c d', main: 'a b[2] >d', thread: 'c d', pins: 'c',
  },
  'an expired reply': {
    kind: 'EXPIRED', routes: ['API /message/send'], passes: 'brief', noEvent: true,
    act: (s) => s.say(s.author, 'brief', { topic: 're:2', expire: 2 }),
    timeline: 'a b c', list: 'c 3', viewer: 'a b c', main: 'a b[1] >c', thread: 'c', pins: 'c',
  },
  'a recalled root': {
    kind: 'RECALLED', routes: ['API /message/revoke'],
    act: (s) => s.post(s.root),
    timeline: 'a recalled c', list: 'c 2', viewer: 'a recalled c', main: 'a recalled[1] >c', thread: 'c', pins: 'c',
  },
  'a deleted root': {
    kind: 'DELETED', routes: ['API /message/delete'],
    act: (s) => s.post({ message_seqs: [2] }),
    timeline: 'a c', list: 'c 2', viewer: 'a c', main: 'a c', thread: 'c', pins: 'c',
  },
  // A room has no conversation, so these two leave it as it is.
  'a user clears a chat': {
    routes: ['API /conversations/clear', 'CLIENT /conversations/clear'], noEvent: true,
    act: (s) => s.asMembers({ message_seq: 2 }),
    timeline: 'c', list: 'c 1', viewer: 'a b c', main: 'c', thread: 'c', pins: 'c',
  },
  'a user deletes a chat': {
    routes: ['API /conversations/delete', 'CLIENT /conversations/delete'], noEvent: true,
    act: (s) => s.asMembers({}),
    timeline: '', list: 'none', viewer: 'a b c', main: '', thread: '', pins: '',
  },
};

const NO_MESSAGE_CHANGES = ['READ']; // of wkim_change_kind

// Paths that alter and remove no message, on any port. A * stands for the rest of a path.
const UNCHANGING = `
  /cluster/* /conn/* /device/* /feed/* /file/* /manager/v1/file/* /plugin* /push/* /route/* /slot/* /store/* /tag/* /tmpchannel/* /conversation/*
  /manager/login /manager/logout /manager/v1/backups /manager/v1/cluster/* /manager/v1/connections/* /manager/v1/nodes/*
  /manager/v1/slots/* /manager/v1/storage/scrub /manager/v1/webhooks/* /manager/v1/reports/dismiss /manager/v1/profile*
  /manager/v1/channel/flags /manager/v1/channel/members/* /manager/v1/message/reveal /manager/v1/user/ban
  /manager/v1/user/kick /manager/v1/user/token/reveal /chatdemo/login
  /channel /channel/batch /channel/info /channel/send_ban /channel/blacklist_* /channel/whitelist_* /channel/subscriber_*
  /channel/messagesync /channel/messagesyncbatch /channel/messageupdates /channel/read /channel/reads
  /conversations/activate /conversations/clearUnread /conversations/read /conversations/setUnread /conversations/settings
  /conversations/unread
  /group/add /group/bans /group/create /group/disband /group/info /group/leave /group/member /group/remove /group/settings
  /group/invite /group/join /group/preview
  /group/mutes /group/unban /room/join /room/leave /profile/set /profiles
  /message /messages /message/cmd/* /message/eventsync /message/reactions /message/report /message/sendbatch
  /message/sync /message/syncack
  /user/block /user/blocked /user/unblock /user/device_quit /user/onlinestatus /user/presence /user/privacy /user/send_ban
  /user/systemuids_* /user/token /user/token/batch /user/update_plugin_no
`.trim().split(/\s+/);
const LIBRARY_CALLS = 'API /rpc/v1/:function'; // the functions behind the other routes

// Each opens its view, and calls `changed` with the text of each new state. `first` is the state that it opens with.
const WATCHERS = {
  timeline: { type: GROUP, open: (w, channel, changed) => w.timeline(channel, changed) },
  main: { type: GROUP, first: /^a b\[1\] >c/, open: (w, channel, changed) => w.timeline(channel, changed, { view: 'main' }) },
  thread: { type: GROUP, first: /^c/, open: (w, channel, changed) => w.timeline(channel, changed, { view: 'thread', rootSeq: 2 }) },
  pins: { type: GROUP, first: /^c/, open: (w, channel, changed) => w.timeline(channel, changed, { view: 'pinned' }) },
  list: {
    type: GROUP,
    open(w, channel, changed) {
      const { conversationManager } = w.sdk;
      const look = () => {
        const { lastMessage, unread } = conversationManager.findConversation(channel) ?? {};
        changed(lastMessage ? `${shown(lastMessage)} ${unread}` : 'none');
      };
      conversationManager.addConversationListener(() => queueMicrotask(look));
      look();
    },
  },
  viewer: { type: ROOM, open: async (w, channel, changed) => w.timeline(await w.chat.rooms.join(channel.channelID), changed) },
};

async function serve(port, more) {
  const server = await Server.one({ managerToken: TOKEN, storage: { sync: false }, ...more,
    clientApi: { addr: `127.0.0.1:${port}`, selfService: true, streams: true, requestsPerSecond: 1000 } });
  const bases = { API: server.api, MANAGER: `http://${server.options.manager.addr}`, CLIENT: `http://127.0.0.1:${port}` };
  server.call = async (route, body, uid) => {
    const [side, url] = route.split(' ');
    const headers = side !== 'CLIENT' ? { token: TOKEN }
      : { Authorization: `Bearer ${await server.token(uid, 0)}`, 'X-WK-Uid': uid, 'X-WK-Device-Flag': '0' };
    const response = await fetch(bases[side] + url, { method: 'POST', headers, body: JSON.stringify(body) });
    assert.ok(response.ok, `${route}: ${response.status} ${await response.clone().text()}`);
    return response.json();
  };
  server.post = (url, body) => server.call(`API ${url}`, body);
  server.options.cluster.slotCount = 4;
  await server.configure();
  await server.start();
  return server;
}

async function sceneOf(server, id, type, route) {
  const channel = { channel_id: id, channel_type: type };
  const [author, fan] = [`author-${id}`, `fan-${id}`];
  const members = type === GROUP ? Object.keys(WATCHERS).filter((name) => WATCHERS[name].type === GROUP).map((name) => `${name}-${id}`) : [];
  const say = (from, content, more) => server.send(from, id, type, { type: 1, content }, { wait: 1, ...more });
  await server.post('/channel', { ...channel, ...type === ROOM ? { open: 1 } : { subscribers: ['host', author, fan, ...members] } });
  await say('host', 'a');
  await say(author, 'b');
  await say(author, 'c', { topic: 're:2' });
  const [, root, last] = (await server.history('host', id, type)).messages.map((row) => ({ message_id: row.message_idstr }));
  if (type === GROUP) await server.post('/message/pin', { ...channel, ...last, on: true });
  return {
    channel, route, author, fan, root, last, say, call: server.call, isRoom: type === ROOM,
    post: (body) => server.call(route, { ...channel, login_uid: author, enforce: false, ...body }, author),
    asMembers: (body) => Promise.all(members.map((uid) => server.call(route, { ...channel, uid, ...body }, uid))),
  };
}

async function watch(server, id, name) {
  const w = await Watcher.of(server, `${name}-${id}`);
  const states = [];
  await WATCHERS[name].open(w, w.channel(id, WATCHERS[name].type), (state) => states.push(state));
  await eventually(`the ${name} opens`, () => (WATCHERS[name].first ?? /^(a b c|c 3)/).test(states.at(-1)));
  await w.idle();
  return Object.assign(w, { states });
}

// Resolves with a check for each cell of the row.
async function play(server, id, row, route) {
  const scenes = [await sceneOf(server, id, GROUP, route), await sceneOf(server, id, ROOM, route)];
  for (const scene of scenes) await row.prepare?.(scene);
  const names = Object.keys(WATCHERS);
  const watchers = await Promise.all(names.map((name) => watch(server, id, name)));
  for (const scene of scenes) await row.act(scene);
  return Object.fromEntries(watchers.map((w, i) => [names[i], async () => {
    const name = names[i];
    const passesBy = row.prepare ? name === 'list' : name === 'pins' || name === 'thread';
    const passed = () => !row.passes || passesBy || w.states.some((state) => state.includes(row.passes));
    await eventually(name, () => passed() && w.states.at(-1) === row[name], 40_000)
      .catch(() => assert.fail(`expected "${row[name]}" after ${JSON.stringify(w.states)}`));
    if (name === 'viewer' && !row.viewerReads) {
      if (!row.noEvent) await w.quiet();
      assert.deepEqual(w.requests, []);
    }
    assert.deepEqual(w.errors, []);
    w.chat.close();
  }]));
}

function routesOfSource() {
  const folder = path.join(repository, 'lib/http');
  return readdirSync(folder, { recursive: true }).filter((name) => name.endsWith('.def'))
    .flatMap((name) => [...readFileSync(path.join(folder, name), 'utf8').matchAll(/^WK_ROUTE\((\w+),\s*"(\w+)",\s*"([^"]+)"/gm)])
    .filter(([, , method]) => method !== 'GET').map(([, side, , url]) => `${side} ${url}`);
}

await test('every route and every kind of change has its cells', () => {
  const rows = Object.values(CHANGES);
  const routes = routesOfSource();
  const covered = [LIBRARY_CALLS, ...rows.flatMap((row) => row.routes)];
  const fits = (pattern, route) => new RegExp(`^\\w+ ${pattern.replace('*', '.*')}$`).test(route);
  assert.deepEqual(routes.filter((route) => !covered.includes(route) && !UNCHANGING.some((pattern) => fits(pattern, route))), [],
    'give these routes a row in CHANGES, or list them in UNCHANGING');
  assert.deepEqual(UNCHANGING.filter((pattern) => !routes.some((route) => fits(pattern, route))), []);
  const header = readFileSync(path.join(repository, 'include/wkim/update.h'), 'utf8');
  assert.deepEqual(new Set([...header.matchAll(/WKIM_CHANGE_(\w+) =/g)].map(([, kind]) => kind)),
    new Set([...NO_MESSAGE_CHANGES, ...rows.map((row) => row.kind).filter(Boolean)]));
  for (const [name, row] of Object.entries(CHANGES)) {
    assert.deepEqual(Object.keys(WATCHERS).filter((watcher) => typeof row[watcher] !== 'string'), [], `${name} lacks cells`);
  }
});

const servers = await Promise.all([serve(5400), serve(5401, { retention: { on: true, scanInterval: '1s' } })]);
try {
  const plays = Object.entries(CHANGES).flatMap(([name, row]) => row.routes.map((route) => ({ name, row, route })))
    .map((one, i) => ({ ...one, cells: play(servers[one.row.retention ? 1 : 0], `c${i}`, one.row, one.route) }));
  const results = plays.flatMap(({ name, route, cells }) => Object.keys(WATCHERS).map((watcher) => (
    [`${name} (${route}): ${watcher}`, cells.then((checks) => checks[watcher]()).catch((error) => error)])));
  for (const [name, result] of results) await test(name, async () => assert.ifError(await result));
} finally {
  await Promise.all(servers.map((server) => server.end()));
}
process.exit(summary());
