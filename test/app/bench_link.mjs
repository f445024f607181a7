// Times from `install` in Chromium, on a link of 256 kbit/s and 300 ms behind the nginx file of examples/app. Each side has its
// own server, adapter and nginx file. WKIM_BASELINE names the release's server, which lies in build/ of its source tree.
import assert from 'node:assert/strict';
import { randomBytes, randomInt } from 'node:crypto';
import { once } from 'node:events';
import { readFile } from 'node:fs/promises';
import http from 'node:http';
import { createRequire } from 'node:module';
import path from 'node:path';
import { withBrowser } from '../browser/browser.mjs';
import { Server, repository } from '../sdk/server.mjs';
import { eventually } from '../sdk/suite.mjs';
import { Site } from './site.mjs';
import { LINK, slowLink } from './slow_link.mjs';

const [CHATS, PASTED_BYTES, ANSWERS, ANSWER_BYTES] = [200, 600_000, 45, 8000];
const [ROUNDS, PATIENCE_MS] = [3, 60_000];
const PAGE = 5172;
const SHORT = { previewBytes: 1024, pageBytes: 65536 };
const packages = path.join(repository, 'examples/react/');
const words = (await readFile(path.join(repository, 'docs/features/conversations.md'), 'utf8')).match(/\b[a-z]+\b/g);
const prose = (bytes) => Array.from({ length: bytes / 4 }, () => words[randomInt(words.length)]).join(' ').slice(0, bytes);
const median = (values) => values.sort((a, b) => a - b)[values.length >> 1];

// ann has the plain list, ben also a stranger's pasted text, and cleo one chat with a bot.
async function fill(server) {
  const send = (from, to, content, more) => server.send(from, to, 1, { content, type: 1 }, { wait: 1, client_msg_no: randomBytes(16).toString('hex'), ...more });
  for (let i = 0; i < CHATS; i++) {
    await server.post('/profile/set', { uid: `friend${i}`, name: prose(14), avatar: `https://example.com/avatars/friend${i}.png` });
    await send(`friend${i}`, 'ann', prose(60));
    await send(`friend${i}`, 'ben', prose(i === 0 ? PASTED_BYTES : 60));
  }
  for (let i = 0; i < ANSWERS; i++) {
    const event = { channel_id: 'cleo', channel_type: 1, from_uid: 'bot', client_msg_no: `answer${i}` };
    await send('bot', 'cleo', '', { is_stream: 1, client_msg_no: event.client_msg_no });
    await server.post('/message/event', { ...event, event_id: '1', event_type: 'stream.delta', payload: { kind: 'text', delta: prose(ANSWER_BYTES) } });
    await server.post('/message/event', { ...event, event_id: '2', event_type: 'stream.finish' });
  }
}

// Runs in the page. Gives the time until the list has so many chats, or until the bot's chat shows a whole answer.
function show({ uid, token, previewBytes, pageBytes, chats, answerBytes, patienceMs }) {
  const { app: { sdk, install } } = window;
  const began = performance.now();
  const chat = install(sdk, { url: '/im', wsUrl: `ws://${location.host}/ws`, uid, token, previewBytes });
  const { subscribe, getSnapshot } = chats ? chat.observe.conversations() : chat.timeline(new sdk.Channel('bot', 1), { at: 'newest', pageBytes });
  const shows = () => (chats ? getSnapshot().length >= chats : getSnapshot().messages.at(-1)?.streamText.length === answerBytes);
  return new Promise((done) => {
    subscribe(() => shows() && done(performance.now() - began));
    setTimeout(() => done(Infinity), patienceMs);
  }).finally(() => chat.close());
}

const CASES = {
  list: { label: `a list of ${CHATS} chats`, uid: 'ann', chats: CHATS },
  previews: { label: 'the same with previewBytes', uid: 'ann', chats: CHATS, ...SHORT },
  pasted: { label: '600 kB in it, with previewBytes', uid: 'ben', chats: CHATS, ...SHORT },
  others: { label: '600 kB in it, the other chats', uid: 'ben', chats: CHATS - 1 },
  answers: { label: `${ANSWERS} answers of a bot`, uid: 'cleo', rounds: 1 },
  pages: { label: 'the same with pageBytes', uid: 'cleo', ...SHORT },
};

async function measure(link, tree, binary, names) {
  const script = createRequire(packages)('esbuild').buildSync({ bundle: true, write: false, minify: true, globalName: 'app', stdin: { resolveDir: packages,
    contents: `export * as sdk from 'wukongimjssdk'; export { install } from ${JSON.stringify(path.join(tree, 'bindings/typescript/src/index.ts'))};` } }).outputFiles[0].text;
  const pages = http.createServer(({ url }, response) => response.end(url === '/app.js' ? script : '<!doctype html><meta charset="utf-8"><link rel="icon" href="data:,"><script src="/app.js"></script>'));
  const server = Object.assign(await Server.one({ storage: { sync: false }, wsAddr: 'ws://127.0.0.1:5200',
    clientApi: { addr: '127.0.0.1:5400', requestsPerSecond: 20 } }), binary && { binary });
  const site = await Site.make();
  const figures = {};
  try {
    await Promise.all([server.start(), once(pages.listen(PAGE, '127.0.0.1'), 'listening')]);
    await fill(server);
    await site.write('nginx.conf', await readFile(path.join(tree, 'examples/app/nginx.conf')));
    site.run('nginx', ['-p', '.', '-c', 'nginx.conf', '-g', 'daemon off;']);
    await eventually('nginx', () => fetch(site.url).then(({ ok }) => ok, () => false));
    await withBrowser(async (context) => {
      const page = await context.newPage();
      for (const name of names) {
        const { uid, rounds = ROUNDS } = CASES[name];
        const runs = [];
        while (runs.length < rounds && runs[0]?.ms !== Infinity) {
          link.limited = false; // The app's own script is not measured.
          await page.goto(`http://127.0.0.1:${LINK}/`);
          Object.assign(link, { limited: true, carried: 0 });
          const ms = await page.evaluate(show, { ...CASES[name], token: await server.token(uid, 1), answerBytes: ANSWER_BYTES, patienceMs: PATIENCE_MS });
          runs.push({ ms, kB: link.carried / 1000 });
        }
        figures[name] = { ms: median(runs.map(({ ms }) => ms)), kB: median(runs.map(({ kB }) => kB)) };
      }
    });
  } finally {
    pages.close().closeAllConnections();
    await Promise.all([site.end(), server.end()]);
  }
  return figures;
}

assert.ok(process.env.WKIM_BASELINE, 'set WKIM_BASELINE to the wkim-server of the last release');
const baseline = path.resolve(process.env.WKIM_BASELINE);
const link = slowLink({ bytesPerMs: 32, roundTripMs: 300 });
try {
  const release = await measure(link, path.resolve(baseline, '../..'), baseline, ['list', 'others', 'answers']);
  const build = await measure(link, repository, undefined, Object.keys(CASES));
  const text = ({ ms, kB }) => `${(ms === Infinity ? 'never' : `${(ms / 1000).toFixed(2)} s`).padStart(7)} ${kB.toFixed(0).padStart(5)} kB`;
  for (const [name, { label }] of Object.entries(CASES)) {
    console.log(`${label.padEnd(32)} build ${text(build[name])}${release[name] ? `   release ${text(release[name])}` : ''}`);
  }
  const ratios = { list: build.list.ms / release.list.ms, pasted: build.pasted.ms / build.previews.ms };
  console.log(`the list over the release's: ${ratios.list.toFixed(2)}; with 600 kB over without: ${ratios.pasted.toFixed(2)}`);
  assert.ok(ratios.list <= 1.2 && ratios.pasted <= 1.2 && build.answers.ms < Infinity && build.pages.ms < Infinity,
    "the targets are at most a fifth more than the release's time, a fifth more with 600 kB, and that the bot's chat opens");
} finally {
  link.server.close();
}
