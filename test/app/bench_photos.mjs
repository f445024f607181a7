// A chat with 30 photos of 12 megapixels in the demo, in Chromium on a link of 2 Mbit/s behind the nginx file of examples/app.
// Each run has a user and an HTTP cache that have seen nothing yet.
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { createRequire } from 'node:module';
import path from 'node:path';
import { withBrowser } from '../browser/browser.mjs';
import { online } from '../browser/chatdemo.mjs';
import { Server, repository, sleep } from '../sdk/server.mjs';
import { eventually } from '../sdk/suite.mjs';
import { Site } from './site.mjs';
import { LINK, slowLink } from './slow_link.mjs';

const [PHOTOS, TEXTS, ROUNDS, QUIET_MS] = [30, 30, 3, 1500];
const TEXT_CHATS = ['first', 'usual', 'meanwhile'];
const USERS = Array.from({ length: 2 * ROUNDS }, (_, i) => `reader${i}`);
const packages = path.join(repository, 'examples/react/');
const median = (values) => values.sort((a, b) => a - b)[values.length >> 1];

// Runs in the page. Like a real photo, this one has detail at every scale, and a sensor's grain.
async function sendPhotos({ token, photos }) {
  const { app: { sdk, install } } = window;
  const canvasOf = (width, height) => Object.assign(document.createElement('canvas'), { width, height });
  const [noise, canvas] = [canvasOf(512, 512), canvasOf(4000, 3000)];
  const painter = canvas.getContext('2d');
  const pixels = new ImageData(512, 512);
  for (let at = 0; at < pixels.data.length; at += 4) {
    const light = 200 * Math.random();
    pixels.data.set([light + 55 * Math.random(), light + 55 * Math.random(), light + 55 * Math.random(), 255], at);
  }
  noise.getContext('2d').putImageData(pixels, 0, 0);
  for (const [scale, share] of [[500, 1], [120, 0.35], [30, 0.25], [8, 0.16], [1.5, 0.1]]) {
    const pattern = painter.createPattern(noise, 'repeat');
    pattern.setTransform(new DOMMatrix().rotate(scale).scale(scale));
    Object.assign(painter, { fillStyle: pattern, globalAlpha: share }).fillRect(0, 0, canvas.width, canvas.height);
  }
  const original = await new Promise((done) => { canvas.toBlob(done, 'image/jpeg', 0.95); });
  const chat = window.chat = install(sdk, { url: '/im', wsUrl: `ws://${location.host}/ws`, uid: 'sender', token });
  const prepared = await chat.preparePicture(original);
  // Each copy is uploaded under ids of its own, so no cache can tell that they are alike.
  for (let i = 0; i < photos; i++) {
    const copy = Object.assign(new prepared.constructor(prepared.file, prepared.width, prepared.height), { contentObj: { ...prepared.contentObj } });
    await chat.im.chatManager.send(copy, new sdk.Channel('photos', 2));
  }
  return { original: original.size, sent: prepared.file.size };
}

async function fill(server, site, context) {
  const script = createRequire(packages)('esbuild').buildSync({ bundle: true, write: false, globalName: 'app', stdin: { resolveDir: packages,
    contents: `export * as sdk from 'wukongimjssdk'; export { install } from ${JSON.stringify(path.join(repository, 'bindings/typescript/src/index.ts'))};` } }).outputFiles[0].text;
  for (const id of ['photos', ...TEXT_CHATS]) await server.group(id, ['sender', ...USERS]);
  for (const id of TEXT_CHATS) {
    for (let i = 0; i < TEXTS; i++) await server.send('sender', id, 2, { type: 1, content: `Line ${i} of an ordinary chat` }, { wait: 1 });
  }
  const page = await context.newPage();
  await page.goto(`${site.url}/chatdemo/licences.txt`);
  await page.evaluate(`${script}; window.app = app; 0`);
  const sizes = await page.evaluate(sendPhotos, { token: await server.token('sender', 1), photos: PHOTOS });
  await eventually('the photos are stored', async () => await sleep(500) || (await server.history('sender', 'photos', 2, { limit: 100 })).messages.length === PHOTOS, 300_000);
  await page.close();
  return sizes;
}

// Runs in the page. Gives the time from the click until the chat has its messages, and all pictures on its screen are sharp.
function open(id) {
  const began = performance.now();
  const onScreen = (node) => node.getBoundingClientRect().bottom > 0 && node.getBoundingClientRect().top < innerHeight;
  document.querySelector(`.chat-row[data-key="2:${id}"]`).click();
  return new Promise((done) => {
    const timer = setInterval(() => {
      const pictures = [...document.querySelectorAll('.picture')].filter(onScreen);
      if (document.querySelectorAll('.message').length < 2 || pictures.some(({ dataset }) => dataset.state !== 'shown')) return;
      clearInterval(timer);
      done({ ms: performance.now() - began, pictures: pictures.length });
    }, 5);
  });
}

async function quiet(link) {
  for (let before; before !== link.carried;) {
    before = link.carried;
    await sleep(QUIET_MS);
  }
}

// The page's own files and the list are not measured. Opening a first chat sets up the connections.
async function visit(server, context, link, uid, run) {
  const page = await context.newPage();
  link.limited = false;
  await (await context.newCDPSession(page)).send('Network.clearBrowserCache');
  await page.goto(`http://127.0.0.1:${LINK}/chatdemo/`);
  await page.fill('#uid', uid);
  await page.fill('#password', await server.token(uid, 1));
  await page.click('form.login .primary');
  await online(page);
  await page.waitForSelector('.chat-row[data-key="2:first"]');
  await page.evaluate(open, 'first');
  await quiet(link);
  Object.assign(link, { limited: true, carried: 0 });
  return run(page).finally(() => page.close());
}

async function measure(server, context, link) {
  const runs = [];
  for (let round = 0; round < ROUNDS; round++) {
    const screen = await visit(server, context, link, USERS[2 * round], async (page) => {
      const shown = await page.evaluate(open, 'photos');
      await quiet(link);
      return { ...shown, kB: link.carried / 1000 };
    });
    const other = await visit(server, context, link, USERS[2 * round + 1], async (page) => {
      const usual = (await page.evaluate(open, 'usual')).ms;
      await quiet(link);
      await page.evaluate(() => document.querySelector('.chat-row[data-key="2:photos"]').click());
      // The first picture has arrived, and the others are on their way.
      await page.waitForFunction(() => document.querySelector('.picture[data-state="shown"]'));
      return { usual, meanwhile: (await page.evaluate(open, 'meanwhile')).ms };
    });
    runs.push({ ...screen, ...other });
  }
  return Object.fromEntries(Object.keys(runs[0]).map((name) => [name, median(runs.map((run) => run[name]))]));
}

const site = await Site.make();
const link = slowLink({ bytesPerMs: 250, roundTripMs: 100 });
const server = await Server.one({ storage: { sync: false }, files: { dir: 'files', bytesPerDay: '1GiB' },
  wsAddr: 'ws://127.0.0.1:5200', external: { wsAddr: `ws://127.0.0.1:${LINK}/ws` }, limits: { sendPerSecond: 1000 },
  clientApi: { addr: '127.0.0.1:5400', requestsPerSecond: 1000 }, demo: { on: true, addr: '127.0.0.1:5172', robot: false, clientApiUrl: '/im' } });
try {
  await server.start();
  await site.write('nginx.conf', await readFile(path.join(repository, 'examples/app/nginx.conf')));
  site.run('nginx', ['-p', '.', '-c', 'nginx.conf', '-g', 'daemon off;']);
  await eventually('nginx', () => fetch(`${site.url}/chatdemo/`).then(({ ok }) => ok, () => false));
  await withBrowser(async (context) => {
    const { original, sent } = await fill(server, site, context);
    console.log(`${PHOTOS} photos of ${(original / 1e6).toFixed(1)} MB, sent with ${(sent / 1e6).toFixed(1)} MB each`);
    const { ms, pictures, kB, usual, meanwhile } = await measure(server, context, link);
    console.log(`their screen, with ${pictures} pictures: ${(ms / 1000).toFixed(2)} s, and ${kB.toFixed(0)} kB until the link is idle`);
    console.log(`another chat: ${usual.toFixed(0)} ms as usual, ${meanwhile.toFixed(0)} ms meanwhile, a ratio of ${(meanwhile / usual).toFixed(2)}`);
    assert.ok(original > 2.5e6 && pictures > 0, "the photos are as large as a phone's, and some are on the screen");
    assert.ok(kB <= 1000 && meanwhile <= 2 * usual, 'the targets are at most 1 MB, and at most twice the usual time');
  });
} finally {
  link.server.close();
  await Promise.all([site.end(), server.end()]);
}
