// What a file of 30 MB costs the page's thread in Chromium, from `send` until the message is stored and the cache has
// saved the file, with and without the cache.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import http from 'node:http';
import { createRequire } from 'node:module';
import path from 'node:path';
import { withBrowser } from '../browser/browser.mjs';
import { Server, repository } from '../sdk/server.mjs';
import { eventually } from '../sdk/suite.mjs';

const [BYTES, ROUNDS, TARGET_S] = [30e6, 3, 0.5];
const SITE = 'http://127.0.0.1:8000';
const server = await Server.one({ storage: { sync: false }, clientApi: { addr: '127.0.0.1:5400', requestsPerSecond: 20, origins: [SITE] },
  files: { s3: { publicUrl: SITE, bucket: 'chat', pathStyle: true, accessKey: 'test', secretKey: 'test' } } });
const folder = path.join(repository, 'examples/react/');
const script = createRequire(folder)('esbuild').buildSync({ bundle: true, write: false, minify: true, preserveSymlinks: true, globalName: 'app',
  stdin: { resolveDir: folder, contents: `export * as sdk from 'wukongimjssdk'; export { install } from 'wkim-client';
    export { cache } from 'wkim-client/cache'; export { indexedDb } from 'wkim-client/indexeddb';` } }).outputFiles[0].text;
let answerUpload;
const site = http.createServer((request, response) => {
  if (request.method === 'PUT') return request.resume().on('end', () => { answerUpload = () => response.end(); });
  response.end(request.url === '/app.js' ? script : '<!doctype html><meta charset="utf-8"><script src="/app.js"></script>');
}).listen(8000, '127.0.0.1');

// These three run in the page.
async function start({ cached, token, bytes }) {
  const { app: { sdk, install, cache, indexedDb } } = window;
  const chat = window.chat = install(sdk, { url: 'http://127.0.0.1:5400', uid: 'ann', token, cache: cached ? cache(indexedDb()) : undefined });
  window.video = new chat.MessageFile(new File([new Uint8Array(bytes)], 'video.mp4'));
  await new Promise((done) => chat.on('synced', done));
}
const send = () => void window.chat.im.chatManager.send(window.video, new window.app.sdk.Channel('ben', 1));
const savedFiles = () => new Promise((done) => {
  indexedDB.open('wkim:files').onsuccess = ({ target: { result: database } }) => {
    database.transaction('items').objectStore('items').count().onsuccess = ({ target }) => done(target.result);
    database.close();
  };
});

try {
  await Promise.all([server.start(), once(site, 'listening')]);
  const token = await server.token('ann', 1);
  const seconds = { without: [], with: [] };
  await withBrowser(async (context) => {
    const page = await context.newPage();
    const devtools = await context.newCDPSession(page);
    await devtools.send('Performance.enable', { timeDomain: 'threadTicks' });
    const cpu = async () => (await devtools.send('Performance.getMetrics')).metrics.find(({ name }) => name === 'TaskDuration').value;
    for (let round = 0; round < 2 * ROUNDS; round++) {
      const cached = round % 2 === 1;
      await page.goto(SITE);
      await page.evaluate(start, { cached, token, bytes: BYTES });
      answerUpload = undefined;
      const before = await cpu();
      await page.evaluate(send);
      await eventually('the upload', () => answerUpload);
      if (cached) await eventually('the file is saved', () => page.evaluate(savedFiles));
      answerUpload();
      await page.waitForFunction(() => !window.chat.unsent().length, null, { polling: 100 });
      if (cached) await eventually('the file is removed', async () => !await page.evaluate(savedFiles));
      seconds[cached ? 'with' : 'without'].push(await cpu() - before);
    }
  });
  const [plain, cached] = Object.values(seconds).map((all) => all.sort((a, b) => a - b)[all.length >> 1]);
  console.log(`a file of 30 MB, seconds of the page's thread: without ${plain.toFixed(2)}  with ${cached.toFixed(2)}`);
  assert.ok(cached - plain <= TARGET_S, `the target is at most ${TARGET_S} s more`);
} finally {
  site.close().closeAllConnections();
  await server.end();
}
