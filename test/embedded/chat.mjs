// An example application as three embedded nodes.  usage: node chat.mjs EXAMPLE_FOLDER COMMAND...
import assert from 'node:assert/strict';
import { mkdtemp, rm } from 'node:fs/promises';
import os from 'node:os';
import path from 'node:path';
import { JsClient } from '../sdk/js_client.mjs';
import { sleep } from '../sdk/server.mjs';
import { eventually, summary, test } from '../sdk/suite.mjs';
import { App, NODE_IDS, SECRET } from './app.mjs';
import { GROUP, PERSON, Traffic } from './traffic.mjs';

const AUTH_FAIL = 2;
const ABSENT = 'absent';
const [example, ...command] = process.argv.slice(2);
const folder = await mkdtemp(path.join(os.tmpdir(), 'wkim-embedded-'));
const pushes = new Set();
const apps = NODE_IDS.map((id) => new App(id, { example, command, folder, pushes }));
const [first, second, third] = apps;
const uids = Array.from({ length: 12 }, (_, i) => `user${i}`);
const tokens = {};
const clients = [];
const groups = [];

const account = (uid) => ({ uid, password: `password of ${uid}` });
const clientsOf = (app) => clients.filter((client) => client.sdk.config.addr === app.ws);

function untilCluster(what, check) {
  return eventually(what, async () => check(await first.cluster()) || await sleep(200), 120000);
}

// Half of the clients of `lost` reconnect to another node, as behind a load balancer.
async function chatWhile(lost, fault) {
  await eventually('everybody is connected', () => clients.every((client) => client.connected));
  const stayed = apps.filter((app) => app !== lost).flatMap(clientsOf);
  const moving = clientsOf(lost).slice(0, 2);
  for (const client of moving) client.sdk.config.addr = first.ws;
  const traffic = new Traffic(clients, ABSENT, groups, pushes);
  try {
    await traffic.more(50);
    await fault(traffic);
    await traffic.more(50);
    await eventually('clients reconnect elsewhere', () => moving.every((client) => client.connected));
    await traffic.more(50);
  } finally {
    await traffic.stop();
  }
  return traffic.verify(stayed);
}

async function signIn() {
  await Promise.all(apps.map((app) => app.start()));
  for (const [i, uid] of [...uids, ABSENT].entries())
    tokens[uid] = (await apps[i % 3].call('POST /signup', '', { ...account(uid), name: uid })).token;
  await second.call('POST /signup', '', { ...account('user0'), name: 'Another' }, 409);
  await second.call('POST /signin', '', { uid: 'user0', password: 'a wrong password' }, 401);
  tokens.user0 = (await second.call('POST /signin', '', account('user0'))).token;
  for (const app of apps) {
    await app.call('GET /conversations', 'user0.wrong', undefined, 401);
    await app.call('POST /admin/drain', tokens.user0, {}, 401);
    const refused = new JsClient(app, 'user0', tokens.user1);
    refused.sdk.connectManager.connect();
    await eventually('a wrong token is refused', () => refused.states.some((state) => state.reason === AUTH_FAIL));
    refused.end();
  }
  clients.push(...uids.map((uid, i) => new JsClient(apps[i % 3], uid, tokens[uid])));
  await Promise.all(clients.map((client) => client.connect()));
}

async function profiles() {
  await first.call('PUT /profile', tokens.user0, { name: 'Zoë 李' });
  assert.deepEqual(await third.call('GET /profiles/user0', tokens.user1), { name: 'Zoë 李' });
  await third.call('GET /profiles/nobody', tokens.user1, undefined, 404);
}

async function conversations() {
  for (let i = 0; i < 7; i++)
    groups.push((await first.call('POST /groups', tokens.user0, { members: [...uids.slice(1), ABSENT] })).id);
  for (const [id, type] of [[groups[0], GROUP], [ABSENT, PERSON]]) {
    for (const text of ['first', 'second']) {
      const message = await clients[0].send(id, type, text);
      await eventually('the push', () => pushes.has(`${ABSENT} ${message.clientMsgNo}`));
      // Only the acknowledgement promises that a new direct chat has its conversation.
      await clients[0].acked(message);
    }
    const channel = { channel_id: type === GROUP ? id : 'user0', channel_type: type };
    const row = async () =>
      (await second.call('GET /conversations', tokens[ABSENT])).find((c) => c.channel_id === channel.channel_id);
    assert.deepEqual(await row(), { ...channel, unread: 2, preview: 'second' });
    await third.call('POST /conversations/read', tokens[ABSENT], channel);
    assert.equal((await row()).unread, 0);
  }
  const outsider = (await first.call('POST /signup', '', { ...account('outsider'), name: 'Outsider' })).token;
  await first.call('POST /conversations/read', outsider, { channel_id: groups[0], channel_type: GROUP }, 404);
  assert.deepEqual(await first.call('GET /conversations', outsider), [], 'a non-member sees no preview');
  assert.equal(pushes.size, 4, 'only the absent user gets pushes');
}

async function bot() {
  const events = [];
  clients[1].sdk.eventManager.addEventListener((event) => events.push(event));
  const reply = await first.call('POST /bot', tokens.user1, { text: 'good morning' });
  await eventually('the stream ends', () => events.at(-1)?.type === 'stream.close');
  const deltas = events.slice(0, -1).map((event) => event.dataJson.payload.delta);
  assert.deepEqual([deltas.length, deltas.join('')], [4, 'You said: good morning']);
  assert.equal(clients[1].messages.find((m) => m.fromUID === 'bot').clientMsgNo, reply.client_msg_no);
}

async function drain() {
  await third.start();
  await untilCluster('the killed node is back', (status) => status.nodes.every((node) => node.linked));
  return chatWhile(second, async (traffic) => {
    await second.call('POST /admin/drain', SECRET, {});
    await untilCluster('the node is drained', (status) => {
      const node = status.nodes.find(({ id }) => id === second.id);
      return node.state === 'leaving' && node.replicas === 0 && node.leads === 0;
    });
    await traffic.more(50);
    traffic.assertNoPushes(clients);
    await second.stop();
  });
}

await test('users sign up on one node and sign in on any', signIn);
if (clients.length) {
  await test('a profile is replicated', profiles);
  await test('conversations show previews and unread counts', conversations);
  await test('the bot streams its reply', bot);
  await test('no message is missed when a node is killed', () => chatWhile(third, () => third.kill()));
  await test('no message is missed when a node is drained and stopped', drain);
  await test('the remaining nodes have the data and stop cleanly', async () => {
    assert.deepEqual(await third.call('GET /profiles/user0', tokens.user1), { name: 'Zoë 李' });
    await Promise.all([first.stop(), third.stop()]);
  });
  await test('no late push came for the users of the node that never failed', () => {
    const stayed = clients.filter((client) => client.server === first).map((client) => client.uid);
    assert.deepEqual([...pushes].filter((key) => stayed.includes(key.split(' ')[0])), []);
  });
}
await Promise.all(apps.map((app) => app.kill()));
await rm(folder, { recursive: true, force: true });
const failed = summary();
if (failed) for (const app of apps) console.error(`-- node ${app.id}\n${app.log.slice(-25).join('\n')}`);
process.exit(failed); // the SDK's timers never end
