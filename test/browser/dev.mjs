// The first two minutes on a new development server, as the README describes them. The steps build on each other.
// usage: node dev.mjs URL [FILE]      FILE, relative to the repository, gets the README's picture.
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { mkdir, readFile } from 'node:fs/promises';
import path from 'node:path';
import { promisify } from 'node:util';
import { TEXTS } from '../../server/web/chatdemo/texts.js';
import { repository, Server } from '../sdk/server.mjs';
import { summary, test } from '../sdk/suite.mjs';
import { withBrowser } from './browser.mjs';
import { eventually, online, say, startChat, states, storedItems, texts } from './chatdemo.mjs';

const pictures = path.join(repository, 'build/test/browser');
const [link, readmePicture = 'build/test/browser/demo.png'] = process.argv.slice(2);
const [DESKTOP, PHONE] = [{ width: 1180, height: 760 }, { width: 390, height: 780 }];
const SAMPLE = '.chat-row[data-key="2:sample-team"]';
const api = Object.assign(new Server(), { api: 'http://127.0.0.1:5001' });
const problems = [];

const all = (page, selector) => page.locator(selector).allTextContents();
const badge = (page, uid) => all(page, `.chat-row[data-key="1:${uid}"] .badge`);
const showsPicture = (page) => page.waitForFunction(() => document.querySelector('.picture[data-state="shown"]')?.naturalWidth);
const twoFrames = () => new Promise((done) => { requestAnimationFrame(() => requestAnimationFrame(done)); });
const unreadOf = async (uid, peer) => (await api.post('/conversation/sync', { uid, msg_count: 1 })).find((c) => c.channel_id === peer).unread;

async function newTab(context) {
  const page = await context.newPage();
  page.on('pageerror', (error) => problems.push(error.stack));
  page.on('request', (request) => new URL(request.url()).origin === new URL(link).origin || problems.push(request.url()));
  await page.goto(link);
  return page;
}

async function signIn(context, uid) {
  const page = await newTab(context);
  await page.fill('#uid', uid);
  await page.press('#uid', 'Enter');
  await online(page);
  return page;
}

// At both widths and in both themes, nothing may stick out of the window.
async function screenshots(page, name) {
  for (const [width, size] of Object.entries({ phone: PHONE, desktop: DESKTOP })) {
    await page.setViewportSize(size);
    for (const colorScheme of ['dark', 'light']) {
      await page.emulateMedia({ colorScheme });
      await page.screenshot({ path: path.join(pictures, `dev-${name}-${width}-${colorScheme}.png`), animations: 'disabled' });
    }
    assert.deepEqual(await page.$$eval('#app *, dialog', (nodes) => nodes.filter((el) => el.getBoundingClientRect().right > innerWidth).map((el) => el.className)), []);
  }
}

async function sample(ben) {
  await eventually(() => all(ben, '#thread-name, #pinned-bar strong, .reply-count > span:first-of-type'), ['Sample team', TEXTS.en.onePin, '3 replies']);
  await showsPicture(ben);
  await ben.waitForSelector('.reaction');
  await eventually(() => all(ben, `${SAMPLE} .badge`), ['']);
  await screenshots(ben, 'group');
  await ben.click('.reply-count:visible');
  await eventually(() => ben.locator('.replies .message').count(), 3);
  await ben.mouse.move(0, 0);
  await ben.screenshot({ path: path.resolve(repository, readmePicture), animations: 'disabled' });
  await screenshots(ben, 'thread');
  await ben.click('#close-thread');
  await ben.click('#emoji');
  await ben.waitForSelector('emoji-picker .tabpanel .emoji');
  await screenshots(ben, 'emoji');
  await ben.keyboard.press('Escape');
  await ben.click('.chat-row[data-key="9:sample-live"]');
  await say(ben, 'Hello, room');
  await eventually(async () => [(await texts(ben)).length > 1, await states(ben)], [true, ['sent']]);
  await screenshots(ben, 'room');
}

async function readmeCurl(ben) {
  const blocks = (await readFile(path.join(repository, 'README.md'), 'utf8')).split(/^```\w*$/m);
  await ben.evaluate(() => { window.notReloaded = true; });
  assert.deepEqual(await badge(ben, 'anna'), []);
  await promisify(execFile)('sh', ['-c', blocks.find((block) => /^\s*curl .*\/message\/send/.test(block))], { env: { PATH: process.env.PATH } });
  await eventually(() => badge(ben, 'anna'), ['1']);
  assert.ok(await ben.evaluate(() => window.notReloaded));
}

async function robot(ben) {
  const words = 'one two three four '.repeat(6).trim(); // Its answer outlasts a stall of the machine.
  await ben.click('.chat-row[data-key="1:echo-robot"]');
  const part = ben.waitForFunction((whole) => {
    const text = document.querySelector('.message[aria-busy="true"] .text')?.textContent;
    return text && text.length < whole.length;
  }, words, { polling: 20 });
  await Promise.all([part, say(ben, words)]);
  await eventually(async () => (await texts(ben)).at(-1), `echo: ${words}`);
}

async function launchTeam(context, ben) {
  const zoe = await signIn(context, 'zoe');
  await showsPicture(zoe); // A new name is in the sample's group too.
  await startChat(zoe, 'make', 'Launch team', 'ben');
  const [chooser] = await Promise.all([zoe.waitForEvent('filechooser'), zoe.click('#attach')]);
  await chooser.setFiles(path.join(repository, 'docs/demo.png'));
  await say(zoe, 'Our **plan**:\n1. Tag `v1.0`\n2. Publish [the notes](https://example.org/notes)\n> Thursday at ten');
  await ben.click('.chat-row:has-text("Launch team")');
  await showsPicture(ben);
  await eventually(() => all(ben, '.text strong, .text code'), ['plan', 'v1.0']);
  await screenshots(zoe, 'launch');
  await zoe.close();
}

// Chen writes more than a page while Ben has no network. Ben answers in that chat, and in Dana's, which he leaves.
async function offline(context, first) {
  await first.reload(); // Ben is the last user again.
  for (const uid of ['dana', 'chen']) {
    await first.click(`.chat-row[data-key="1:${uid}"]`);
    await eventually(() => unreadOf('ben', uid), 0);
  }
  await eventually(async () => [(await storedItems(first)).match(/"channel_id":"(chen|dana)"[^{}]*"pages":\[\{/g)?.length,
    await first.evaluate(() => Boolean(navigator.serviceWorker.controller))], [2, true]);
  await first.close();
  await context.setOffline(true);
  for (let i = 1; i <= 90; i++) await api.send('chen', 'ben', 1, { type: 1, content: `Missed ${i}` }, { wait: 1 });
  await api.send('dana', 'ben', 1, { type: 1, content: 'Missed' }, { wait: 1 });
  const ben = await newTab(context);
  for (const uid of ['dana', 'chen']) {
    await ben.click(`.chat-row[data-key="1:${uid}"]`);
    await ben.waitForSelector('.message.theirs');
    await say(ben, 'Typed offline');
    await ben.waitForSelector('.message.mine[data-state="sending"]');
  }
  // The worst order: his message is stored before the history arrives.
  const stored = ben.waitForSelector('.message.mine[data-state="sent"]:has-text("Typed offline")');
  await ben.route('**/channel/messagesync', (route) => stored.then(() => ben.evaluate(twoFrames)).then(() => route.continue()));
  await context.setOffline(false);
  await online(ben);
  await eventually(() => all(ben, '.chat-row:is([data-key="1:chen"], [data-key="1:dana"]) .digest'), ['Typed offline', 'Typed offline']);
  await eventually(async () => (await api.history('ben', 'dana', 1)).messages.length, 3);
  await ben.waitForSelector('.message:has-text("Missed")');
  await ben.unrouteAll({ behavior: 'wait' });
  await screenshots(ben, 'missed');
  const shown = (await texts(ben)).includes('Missed 1');
  await ben.click(SAMPLE); // Leaving a chat reports what was seen of it.
  await eventually(async () => [await badge(ben, 'dana'), await unreadOf('ben', 'dana'), await unreadOf('ben', 'chen') > 60, shown], [['1'], 1, true, true]);
}

// The same in a tab that was open when its connection broke.
async function cut(context) {
  const dana = await signIn(context, 'dana');
  let [broken, socket] = [false, undefined];
  await dana.routeWebSocket(/./, (ws) => (broken ? ws.close() : (socket = ws).connectToServer()));
  await dana.reload();
  await online(dana);
  await dana.click('.chat-row[data-key="1:ben"]');
  await eventually(() => unreadOf('dana', 'ben'), 0);
  broken = true;
  await socket.close();
  await dana.waitForSelector('.link-line[data-state="waiting"]');
  await say(dana, 'Still there?');
  for (let i = 1; i <= 90; i++) await api.send('ben', 'dana', 1, { type: 1, content: `Missed ${i}` }, { wait: 1 });
  broken = false;
  await eventually(async () => (await api.history('dana', 'ben', 1)).messages.at(-1).from_uid, 'dana');
  await dana.waitForSelector('.message .text:text-is("Missed 1")');
  await dana.click(SAMPLE);
  await eventually(async () => { const unread = await unreadOf('dana', 'ben'); return unread > 60 && unread < 90 || unread; }, true);
  await dana.close();
}

async function refusedOffline(context) {
  const ben = context.pages().at(-1);
  const { channel_id: id } = (await api.post('/conversation/sync', { uid: 'zoe', msg_count: 1 })).find((c) => c.channel_id !== 'sample-team');
  const row = ben.locator(`.chat-row[data-key="2:${id}"]`);
  await context.setOffline(true);
  await ben.reload();
  await api.post('/channel/subscriber_remove', { channel_id: id, channel_type: 2, subscribers: ['ben'] });
  await row.click();
  await say(ben, 'Too late');
  await ben.click(SAMPLE);
  await context.setOffline(false);
  await eventually(() => row.locator('.digest').allTextContents(), [TEXTS.en.someNotSent]);
  await row.click();
  await ben.waitForSelector('.message[data-state="failed"]');
  await screenshots(ben, 'refused');
  await ben.getByRole('button', { name: TEXTS.en.discard }).click();
  await ben.click(SAMPLE);
  await row.waitFor({ state: 'detached' });
}

await mkdir(pictures, { recursive: true });
await withBrowser(async (context) => {
  const front = await newTab(context);
  await front.waitForSelector('#uid');
  await screenshots(front, 'sign-in');
  await front.close();
  const ben = await signIn(context, 'ben');
  await test('the sample has a pin, a thread, a picture, reactions and a live room', () => sample(ben));
  await test("the README's curl shows a badge without a reload", () => readmeCurl(ben));
  await test('the robot streams its answer', () => robot(ben));
  await test('a newcomer creates "Launch team" and sends a picture', () => launchTeam(context, ben));
  await test('a new tab opens offline, and what is typed there leaves missed messages unread', () => offline(context, ben));
  await test('a message that a group refuses later stays in sight until it is deleted', () => refusedOffline(context));
  await test('what is typed during a broken connection leaves missed messages unread', () => cut(context));
  await test('the page raised no error and asked no other address', async () => assert.deepEqual(problems, []));
});
process.exit(summary());
