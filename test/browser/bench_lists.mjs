// The CPU time that <wkim-chat> costs the page's main thread with 200 chats and with 2,000: for its start, and for an incoming message.
// The element of release 0.9.0, which drew every chat, is built from git and measured in the same run. Each figure is the median of ROUNDS visits.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import os from 'node:os';
import { RELEASE_0_9 as RELEASE } from '../app/device.mjs';
import { repository, sleep } from '../sdk/server.mjs';
import { withChromium } from './browser.mjs';
import { Host } from './host.mjs';
import { badge, chatIn, visit } from './visit.mjs';

const [FEW, MANY] = [200, 2000];
const [MESSAGES, PAUSE_MS] = [10, 300];
// Most of a real user's chats are not new. New ones show no time of day, and the adapter reads them again after it has connected.
const AGE_MS = 61_000;
const ROUNDS = Number(process.env.ROUNDS ?? 5);
const median = (values) => values.toSorted((a, b) => a - b)[values.length >> 1];

/** Returns a copy of the server, which finds the pages of that release beside it. */
function releasedServer(folder) {
  execFileSync('tar', ['-x', '-C', folder],
    { input: execFileSync('git', ['archive', RELEASE.commit, 'server/web', 'bindings/typescript/src'], { cwd: repository, maxBuffer: 1 << 26 }) });
  fs.symlinkSync(`${repository}/server/web/node_modules`, `${folder}/server/web/node_modules`);
  execFileSync('node', [`${folder}/server/web/build.mjs`]);
  fs.copyFileSync(process.env.WKIM_SERVER ?? `${repository}/build/wkim-server`, `${folder}/build/wkim-server`);
  return `${folder}/build/wkim-server`;
}

// The frame has its page's origin, and so runs on its thread.
async function measure(context, user) {
  const [{ host }, costs] = [user, {}];
  await visit({ context, host }, host.page(host.same, ''), async (page) => {
    const session = await context.newCDPSession(page);
    await session.send('Performance.enable', { timeDomain: 'threadTicks' });
    const busy = async () => (await session.send('Performance.getMetrics')).metrics.find(({ name }) => name === 'TaskDuration').value * 1000;
    const atRest = async () => {
      for (let [last, now] = [-Infinity, await busy()]; now - last > 5; [last, now] = [now, await busy()]) await sleep(2 * PAUSE_MS);
      return busy();
    };
    // The page itself waits, because the driver's polling would be counted.
    const counted = () => page.evaluate((total) => new Promise((done) => {
      const look = () => window.heard.at(-1)?.detail === total && done();
      document.addEventListener('unread', look, true);
      look();
    }), user.unread);
    const empty = await atRest();
    await page.evaluate((uid) => document.body.appendChild(document.createElement('wkim-chat')).setAttribute('token-url', `/token/${uid}`), user.uid);
    await counted();
    const started = await atRest();
    for (let i = 0; i < MESSAGES; i++) {
      await host.write(`peer${user.unread++ * 7 % user.chats}`, user.uid, 'News');
      await counted();
      await sleep(PAUSE_MS);
    }
    Object.assign(costs, { start: started - empty, message: (await atRest() - started) / MESSAGES });
    await badge(page, user.unread);
    assert.equal(await (await chatIn(page)).textContent('.digest'), 'News');
  });
  return costs;
}

async function fill(host, chats) {
  const uid = `user${chats}`;
  for (let i = 0; i < chats; i += 50) await Promise.all(Array.from({ length: 50 }, (_, k) => host.write(`peer${i + k}`, uid, 'An ordinary message')));
  return { host, uid, chats, unread: chats, visits: [] };
}

function costsOf(name, { chats, visits }) {
  const [start, message] = ['start', 'message'].map((what) => median(visits.map((one) => one[what])));
  console.log(`${name}, ${chats} chats: the start takes ${start.toFixed(0)} ms, and a message ${message.toFixed(1)} ms`);
  return { start, message };
}

const folder = fs.mkdtempSync(`${os.tmpdir()}/wkim-element-`);
const hosts = [];
try {
  hosts.push(await Host.start());
  process.env.WKIM_SERVER = releasedServer(folder);
  hosts.push(await Host.start());
  const users = [await fill(hosts[0], FEW), await fill(hosts[0], MANY), await fill(hosts[1], MANY)];
  await sleep(AGE_MS);
  for (let round = 0; round < ROUNDS; round++) {
    for (const user of users) user.visits.push(await withChromium((context) => measure(context, user)));
  }
  const [few, many, released] = users.map((user) => costsOf(user.host === hosts[0] ? 'this version' : RELEASE.version, user));
  const ratios = [[`the start, ${MANY} chats against ${FEW}`, many.start / few.start, 2], [`a message, ${MANY} chats against ${FEW}`, many.message / few.message, 2],
    [`a message with ${MANY} chats, against ${RELEASE.version}`, many.message / released.message, 0.1]];
  for (const [what, ratio, most] of ratios) console.log(`${what}: ${ratio.toFixed(2)} (target: at most ${most})`);
  assert.ok(ratios.every(([, ratio, most]) => ratio <= most), 'a target is missed');
} finally {
  await Promise.all(hosts.map((host) => host.end()));
  fs.rmSync(folder, { recursive: true });
}
