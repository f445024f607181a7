// The demo on a cluster that is safe for the public. The steps build on each other.
import assert from 'node:assert/strict';
import { mkdir } from 'node:fs/promises';
import path from 'node:path';
import { TEXTS } from '../../server/web/chatdemo/texts.js';
import { withBrowser } from '../browser/browser.mjs';
import { eventually, online, say, sendFiles, startChat, states, texts } from '../browser/chatdemo.mjs';
import { edit, search } from '../browser/updates.mjs';
import { Server, repository } from '../sdk/server.mjs';
import { summary, test } from '../sdk/suite.mjs';
import { audience } from './audience.mjs';
import { people } from './people.mjs';
import { Site } from './site.mjs';

const pictures = path.join(repository, 'build/test/app');
const site = await Site.make();
const inFolder = process.argv[2] === 'folder';
const store = inFolder ? { dir: path.join(site.folder, 'files') } : { s3: site.bucket };
process.env.WKIM_NODES = '3';
const cluster = await Server.make({ managerToken: 'manager', search: { on: true },
  clientJwt: { keys: [`app:HS256:${site.folder}/app.key`], audience: 'chat' }, files: store,
  clients: { channelTypes: [1, 2], newChatsPerHour: 30 },
  external: { wsAddr: 'ws://127.0.0.1:8080/ws' } });
const problems = [];
const ANNA = '.chat-row[data-key="1:anna"]';
const shot = (page, name) => page.screenshot({ path: path.join(pictures, `${name}.png`), animations: 'disabled' });

async function device(context, uid, password) {
  const page = await context.newPage();
  page.on('pageerror', (error) => problems.push(error.stack));
  page.on('request', (r) => [site.url, site.bucket.publicUrl].includes(new URL(r.url()).origin) || problems.push(r.url()));
  await page.routeWebSocket(/./, (ws) => (page.offline ? ws.close() : ws.connectToServer()));
  await page.goto(site.url);
  await page.fill('#uid', uid);
  await page.fill('#password', password);
  await page.click('form.login .primary');
  return page;
}

async function setting(page, ...choices) {
  for (const id of ['chat-settings', ...choices]) await page.click(`#${id}`);
}

async function nodeOf(uid) {
  for (const node of cluster.nodes) {
    const { connections } = await (await fetch(`${node.api}/connz?uid=${uid}`, { headers: { token: 'manager' } })).json();
    if (connections.length) return node;
  }
  throw new Error(`${uid} has no connection`);
}

// As the operator, on a node that still runs.
async function operator(portOf, route, body) {
  const node = cluster.nodes.find((one) => one.process);
  const response = await fetch(portOf(node) + route,
    { method: body ? 'POST' : 'GET', headers: { token: 'manager' }, body: JSON.stringify(body) });
  assert.equal(response.status, 200);
  return response.json();
}

async function story(context) {
  const anna = await device(context, 'anna', 'wrong');
  const [ben, phone] = [await device(context, 'ben', 'banana'), await device(context, 'ben', 'banana')];
  let killed;
  await phone.setViewportSize({ width: 390, height: 780 });

  await test('only the right password signs in', async () => {
    await eventually(() => anna.textContent('#login-error'), TEXTS.en.wrongPassword);
    await shot(anna, 'login');
    await anna.fill('#password', 'apple');
    await anna.click('form.login .primary');
    await Promise.all([anna, ben, phone].map(online));
    assert.equal((await fetch(`${site.url}/im/user/token`, { method: 'POST' })).status, 404);
  });
  await test('a user creates a group', async () => {
    await anna.click('#new-chat');
    await anna.click('[data-mode="make"]');
    await anna.fill('#chat-id', 'Book club');
    await anna.fill('#chat-members', 'ben');
    for (const target of ['dialog .primary', '#confirm-unknown', 'dialog .primary']) await anna.click(target);
    await say(anna, 'Welcome');
    await ben.click('.chat-row[data-key^="2:"]');
    await eventually(() => texts(ben), ['Welcome']);
    await ben.click('#members');
    await ben.waitForSelector('.member-list [data-uid="anna"] .presence');
    await ben.keyboard.press('Escape');
    await setting(ben, 'pin');
  });
  await test('reading on one device clears the count on the other', async () => {
    await startChat(anna, 'person', 'ben');
    await say(anna, 'Lunch at one?');
    await eventually(() => phone.textContent(`${ANNA} .badge`), '1');
    await ben.click(ANNA);
    await eventually(() => phone.textContent(`${ANNA} .badge`), '');
    await eventually(() => states(anna), ['read']);
  });
  await test('an edit arrives and is found', async () => {
    await edit(anna, 'Lunch', 'Dinner at seven?');
    await eventually(() => texts(ben), ['Dinner at seven?']);
    await eventually(() => phone.textContent(`${ANNA} .digest`), 'Dinner at seven?');
    await eventually(() => search(ben, 'dinner'), ['anna: Dinner at seven?']);
    await ben.click('.hit');
    await ben.fill('#search', '');
  });
  await test('muting and pinning reach the other device', async () => {
    await setting(ben, 'mute');
    await phone.waitForSelector(`${ANNA} .muted`);
    await phone.waitForSelector('.chat-list li:first-child .pinned');
    await shot(phone, 'phone-list');
  });
  await test(`a picture goes through the ${inFolder ? 'shared folder' : 'bucket'}`, async () => {
    await sendFiles(anna, path.join(repository, 'docs/demo.png'));
    await phone.click(ANNA);
    for (const page of [anna, ben, phone]) await page.waitForFunction(() => document.querySelector('.picture[data-state="shown"]')?.naturalWidth);
    await say(phone, 'Seven is fine.');
    await eventually(() => texts(ben), ['Dinner at seven?', '', 'Seven is fine.']);
    await shot(ben, 'desktop');
    await shot(phone, 'phone-chat');
  });
  await test('a user whose node dies catches up', async () => {
    anna.offline = true;
    killed = await nodeOf('anna');
    await killed.stop('SIGKILL');
    await anna.waitForSelector('.link-line[data-state="waiting"]');
    await say(ben, 'Still there?');
    await eventually(async () => (await states(ben)).at(-1), 'sent');
    await edit(ben, 'is fine', 'Eight is better.');
    await say(anna, 'Written offline');
    anna.offline = false;
    await online(anna);
    for (const page of [anna, ben, phone]) {
      await eventually(() => texts(page), ['Dinner at seven?', '', 'Eight is better.', 'Still there?', 'Written offline']);
    }
  });
  await test('clearing empties the chat for one user', async () => {
    await setting(phone, 'clear', 'clear-now');
    for (const page of [ben, phone]) await eventually(() => texts(page), []);
    await say(anna, 'A new start');
    await ben.reload();
    await eventually(() => texts(ben), ['A new start']);
    assert.equal((await texts(anna)).length, 6);
  });
  await Promise.all([phone.close(), killed.start()]);
  const chen = await device(context, 'chen', 'cherry');
  await chen.setViewportSize({ width: 390, height: 780 });
  await people({ anna, ben, chen, shot, nodeOf, post: (route, body) => operator((node) => node.api, route, body),
    reports: async () => (await operator((node) => `http://${node.options.manager.addr}`, '/manager/v1/reports')).items });
  await test('the page raised no error and reached only nginx and the bucket', async () => {
    assert.deepEqual([problems, await cluster.report()], [[], '']);
  });
}

try {
  for (const [i, node] of cluster.nodes.entries()) {
    node.options.cluster.slotCount = 8;
    node.options.clientApi = { addr: `127.0.0.1:${5400 + i}`, selfService: true };
    node.options.clients = { ...node.options.clients, adminsModerate: true };
    node.options.demo = { on: true, addr: `127.0.0.1:${5172 + i}`, robot: false, clientApiUrl: '/im', backendUrl: '/app' };
    await node.configure();
  }
  await Promise.all([mkdir(pictures, { recursive: true }), cluster.start(), inFolder || site.startS3(), site.startFront(cluster.nodes)]);
  await withBrowser(story);
  site.reloadFront();
  await cluster.start();
  await audience(site, cluster);
} finally {
  await Promise.all([cluster.end(), site.end()]);
}
process.exit(summary());
