// The time from `install` to a list of 500 named chats in Chromium, and the requests until all is current, with and without
// the cache. Each request and each frame from the server is 200 ms late. Between two starts, ten chats get a message.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import http from 'node:http';
import { createRequire } from 'node:module';
import path from 'node:path';
import { withBrowser } from '../browser/browser.mjs';
import { Server, repository, sleep } from '../sdk/server.mjs';

const [CHATS, CHANGED, LATENCY_MS, ROUNDS] = [500, 10, 200, 5];
const SITE = 'http://127.0.0.1:8000';
const folder = path.join(repository, 'examples/react/');
const server = await Server.one({ storage: { sync: false }, clientApi: { addr: '127.0.0.1:5400', requestsPerSecond: 20 } });
const script = createRequire(folder)('esbuild').buildSync({ bundle: true, write: false, minify: true, preserveSymlinks: true, globalName: 'app',
  stdin: { resolveDir: folder, contents: `export * as sdk from 'wukongimjssdk'; export { install } from 'wkim-client';
    export { cache } from 'wkim-client/cache'; export { indexedDb } from 'wkim-client/indexeddb';` } }).outputFiles[0].text;
let requests = 0;
const site = http.createServer(async (request, response) => {
  if (request.url === '/app.js') return response.end(script);
  if (!request.url.startsWith('/im/')) return response.end('<!doctype html><meta charset="utf-8"><script src="/app.js"></script>');
  requests++;
  await sleep(LATENCY_MS);
  request.pipe(http.request(`http://127.0.0.1:5400${request.url.slice(3)}`, { method: request.method, headers: { ...request.headers, origin: [] } },
    (answer) => answer.pipe(response.writeHead(answer.statusCode, answer.headers))));
}).listen(8000, '127.0.0.1');
const write = (i) => server.send(`friend${i}`, 'ann', 1, { type: 1, content: `A message of an ordinary length, number ${i}` }, { wait: 1 });
const median = (values) => values.sort((a, b) => a - b)[values.length >> 1];

// Runs in the page. It opens one chat, as an app does.
async function start({ cached, token, chats }) {
  const { app: { sdk, install, cache, indexedDb } } = window;
  const began = performance.now();
  const chat = install(sdk, { url: '/im', uid: 'ann', token, cache: cached ? cache(indexedDb()) : undefined });
  const list = chat.observe.conversations();
  const timeline = chat.timeline(new sdk.Channel('friend0', 1));
  const when = ({ subscribe, getSnapshot }, holds) => new Promise((done) => subscribe(() => holds(getSnapshot()) && done(performance.now() - began)));
  const [first, all] = await Promise.all([when(list, ({ length }) => length), when(list, ({ length }) => length === chats).then(async () => {
    const profiles = await Promise.all(list.getSnapshot().map(({ channel }) => chat.profile(channel)));
    return profiles.every(({ name }) => name) ? performance.now() - began : NaN;
  }), when(timeline, (snapshot) => snapshot.messages.length && !snapshot.cached), new Promise((done) => chat.on('synced', done))]);
  await new Promise((done) => setTimeout(done, 3000)); // for late requests, and for the cache to be written
  return { first, all };
}

try {
  await Promise.all([server.start(), once(site, 'listening')]);
  for (let i = 0; i < CHATS; i++) await Promise.all([write(i), server.post('/profile/set', { uid: `friend${i}`, name: `Friend ${i}` })]);
  const token = await server.token('ann', 1);
  const rounds = { without: [], with: [] };
  await sleep(35_000); // The server reports the changes of the last half minute twice.
  await withBrowser(async (context) => {
    const page = await context.newPage();
    await page.routeWebSocket(/./, (near) => near.connectToServer().onMessage((data) => setTimeout(() => near.send(data), LATENCY_MS)));
    for (let round = 0; round <= ROUNDS; round++) {
      for (let i = 1; i <= CHANGED; i++) await write(i);
      for (const name of Object.keys(rounds)) {
        await page.goto(SITE);
        requests = 0;
        const times = await page.evaluate(start, { cached: name === 'with', token, chats: CHATS });
        if (round) rounds[name].push({ ...times, requests }); // The first round fills the cache.
      }
    }
  });
  const [plain, cached] = Object.values(rounds).map((all) => Object.fromEntries(Object.keys(all[0]).map((key) => [key, median(all.map((one) => one[key]))])));
  for (const [key, label] of Object.entries({ first: 'first list, ms', all: 'all chats with names, ms', requests: 'requests' })) {
    console.log(`${label.padEnd(26)} without ${plain[key].toFixed(0).padStart(5)}  with ${cached[key].toFixed(0).padStart(5)}  ratio ${(cached[key] / plain[key]).toFixed(2)}`);
  }
  assert.ok(cached.first <= plain.first / 3 && cached.requests <= plain.requests, 'the targets are a third of the time, and no more requests');
} finally {
  site.close().closeAllConnections();
  await server.end();
}
