// Runs the client code of the manual's recipes with the adapter. manual.py has saved the page's code blocks into the
// current directory and has started its node. It also limits the time.  usage: recipes.mjs NAME
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { install } from '../../bindings/typescript/dist/index.js';

const POLL_MS = 10_000; // of chat.people.watch
const require = createRequire(new URL('../../examples/app/', import.meta.url));
console.log = () => {}; // The SDK logs every packet.

async function until(what, holds) {
  console.info(`waiting until ${what}`);
  while (!holds()) await sleep(50);
}

async function api(route, body) {
  const response = await fetch(`http://127.0.0.1:5001${route}`, { method: 'POST', headers: { token: 'change-me' }, body: JSON.stringify(body) });
  assert.equal(response.status, 200, route);
  return response.json();
}

function say(from_uid, channel_id, channel_type, content) {
  return api('/message/send', { from_uid, channel_id, channel_type, header: { red_dot: 0 }, payload: btoa(JSON.stringify({ type: 1, ...content })) });
}

// The SDK is a singleton, so each user loads a copy of it.
async function connect(uid) {
  await api('/user/token', { uid, token: 'a-random-secret', device_flag: 1 });
  delete require.cache[require.resolve('wukongimjssdk')];
  const sdk = require('wukongimjssdk');
  const chat = install(sdk, { url: 'http://127.0.0.1:5400', uid, token: 'a-random-secret' });
  const received = { messages: [], commands: [] };
  chat.im.chatManager.addMessageListener(({ content }) => received.messages.push(content.contentObj.content));
  chat.im.chatManager.addCMDListener(({ content }) => received.commands.push(content.cmd));
  await new Promise((resolve) => chat.on('synced', resolve));
  return { sdk, chat, ...received };
}

// Runs a saved block with these variables, and returns the value of the expression `result`.
function runBlock(file, variables, result = '') {
  return new Function(...Object.keys(variables), `${readFileSync(file, 'utf8')}\nreturn ${result};`)(...Object.values(variables));
}

async function notices() {
  const [anna, ben] = [await connect('anna'), await connect('ben')].map((user) => {
    const reminders = [];
    const variables = { chat: user.chat, group: new user.sdk.Channel('team', 2), showReminder: (id) => reminders.push(id) };
    const timeline = runBlock('notices.js', variables, 'timeline');
    timeline.subscribe(() => {});
    return { ...user, reminders, shown: () => timeline.getSnapshot().messages.map(({ content }) => content.contentObj.content) };
  });
  const unread = async (uid) => (await api('/conversation/list', { uid })).conversations.map((row) => `${row.channel_id} ${row.unread}`).sort();
  await promisify(execFile)('bash', ['-e', 'notices.sh']);
  await say('ben', 'team', 2, { content: 'Not hidden', visibles: ['ben'] });
  await until('both show the last message', () => [anna, ben].every(({ shown }) => shown().includes('Not hidden')));
  await until('Ben has the direct message and the command', () => ben.messages.includes('Your fee is due') && ben.reminders.length);
  assert.deepEqual(ben.shown(), ['Hello', 'Welcome, Ben', 'Not hidden']);
  assert.deepEqual(ben.reminders, ['team']);
  assert.deepEqual(anna.shown(), ['Hello', 'Not hidden']);
  assert.deepEqual(anna.reminders, []);
  assert.ok(!anna.messages.includes('Your fee is due'));
  assert.deepEqual(await unread('anna'), ['team 0']);
  // As the page warns, `visibles` keeps no secret.
  const { messages } = await api('/channel/messagesync', { login_uid: 'anna', enforce: true, channel_id: 'team', channel_type: 2, limit: 10 });
  assert.ok(messages.some(({ payload }) => atob(payload).includes('Welcome, Ben')));
}

async function presence() {
  // Without the adapter's polling, only the command can change the dot.
  const { setTimeout } = globalThis;
  globalThis.setTimeout = (call, ms, ...rest) => setTimeout(call, ms === POLL_MS ? 3_600_000 : ms, ...rest);
  assert.equal((await fetch('http://127.0.0.1:8090', { method: 'POST', body: '["anna-1-1-7-1-1"]' })).status, 401);
  await say('anna', 'ben', 1, { content: 'Hello' });
  const [ben, stranger] = [await connect('ben'), await connect('eve')];
  let dot;
  runBlock('watch.js', { chat: ben.chat, drawDot: (online) => { dot = online; } });
  await until('Anna is shown offline', () => dot === false);
  const anna = await connect('anna');
  await until('Anna is shown online', () => dot === true);
  anna.chat.close();
  await until('Anna is shown offline again', () => dot === false);
  assert.deepEqual(stranger.commands, []);
  assert.deepEqual(await api('/message/sync', { uid: 'ben', limit: 10 }), []);
}

async function joins() {
  const { channel_id } = await api('/group/create', { login_uid: 'anna' });
  const group = { channel_id, channel_type: 2 };
  const history = async () => (await api('/channel/messagesync', { ...group, login_uid: 'anna', enforce: true })).messages;
  await api('/group/join', { ...group, ...await api('/group/invite', group), login_uid: 'ben' });
  while (!(await history()).length) await sleep(50);
  const [{ client_msg_no: number }] = await history();
  const repeat = [{ action: 'add', ...group, uids: ['ben', 'chen'], timestamp_ms: Number(number.split('-')[1]) }];
  assert.equal((await fetch('http://127.0.0.1:8090', { method: 'POST', body: JSON.stringify(repeat) })).status, 200);
  while ((await history()).length < 2) await sleep(50);
  assert.deepEqual((await history()).map(({ from_uid, payload }) => [from_uid, JSON.parse(atob(payload))]),
    ['ben', 'chen'].map((uid) => ['', { type: 1002, content: `${uid} has joined` }]));
}

await { notices, presence, joins }[process.argv[2]]();
process.exit(0); // The clients are still connected.
