// Two people chat in the H5 build of test/app/uni, which reaches the node through uni.request and uni.connectSocket.
import assert from 'node:assert/strict';
import path from 'node:path';
import { withBrowser } from '../browser/browser.mjs';
import { eventually } from '../browser/chatdemo.mjs';
import { Server, repository } from '../sdk/server.mjs';
import { eventually as until, summary, test } from '../sdk/suite.mjs';
import { Site } from './site.mjs';

const site = await Site.make();
const server = await Server.one({ clientApi: { addr: '127.0.0.1:5400', origins: [site.url] },
  files: { s3: site.bucket } });
const problems = [];
const lines = (page) => page.locator('.line').allTextContents();
const state = (page, expected) => eventually(() => page.textContent('#state'), expected);

async function open(context, uid, peer) {
  const page = await context.newPage();
  await server.token(uid, 1);
  page.on('pageerror', (error) => problems.push(error.stack));
  page.on('request', (r) => r.resourceType() === 'fetch' && problems.push(`not through uni.request: ${r.url()}`));
  await page.routeWebSocket(/./, (ws) => (page.offline ? ws.close() : ws.connectToServer()));
  await page.goto(`${site.url}/#/?uid=${uid}&peer=${peer}`);
  await state(page, 'online');
  return page;
}

async function say(page, text) {
  const before = (await lines(page)).length;
  await page.fill('#draft input', text);
  await page.locator('#draft input').blur();
  await page.click('#send');
  await eventually(async () => (await lines(page)).length, before + 1);
}

async function story(context) {
  const [anna, ben] = [await open(context, 'anna', 'ben'), await open(context, 'ben', 'anna')];
  const said = ['anna: 你好 👍', 'ben: Hello'];
  await test('messages go both ways, and come back from history', async () => {
    await say(anna, '你好 👍');
    await eventually(() => lines(ben), said.slice(0, 1));
    await say(ben, 'Hello');
    await eventually(() => lines(anna), said);
    await ben.reload();
    await eventually(() => lines(ben), said);
    await state(ben, 'online');
  });
  await test("a message written offline survives a reload in uni's storage", async () => {
    anna.offline = true;
    await anna.reload();
    await eventually(() => lines(anna), said);
    await say(anna, 'Later');
    anna.offline = false;
    await anna.reload();
    await eventually(() => lines(ben), [...said, 'anna: Later']);
  });
  await test('a file goes through the bucket', async () => {
    await anna.click('#attach');
    const link = await until('the link', async () => (await lines(ben))[3]);
    assert.deepEqual([...new Uint8Array(await (await fetch(link.slice('anna: '.length))).arrayBuffer())], [0, 255, 128]);
  });
  await test('the page raised no error', async () => assert.deepEqual(problems, []));
}

try {
  site.run('python3', ['-m', 'http.server', '-b', '127.0.0.1', '-d', path.join(repository, 'build/test/app/uni'), '8080']);
  await Promise.all([site.startS3(), server.start(), until('the page', () => fetch(site.url).catch(() => false))]);
  await withBrowser(story);
} finally {
  await Promise.all([server.end(), site.end()]);
}
process.exit(summary());
