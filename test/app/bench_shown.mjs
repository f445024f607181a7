// What real adapters cost after reads and recalls, for the row `shown` of make perf-growth (../perf/README).
// Each line of its output is a JSON list of a name, a figure and the most that is allowed.
import { readFileSync, readdirSync } from 'node:fs';
import { Server, sleep } from '../sdk/server.mjs';
import { eventually } from '../sdk/suite.mjs';
import { Watcher } from './watcher.mjs';

const [FEW, ROUNDS, RECALLS] = [30, 5, 150];
const PAGE_PAUSE_MS = 1200; // A little more than the server waits between pages of receipts.
const server = await Server.one({ storage: { sync: false }, clientApi: { addr: '127.0.0.1:5400', requestsPerSecond: 20 } });
const range = (n) => [...Array(n).keys()];
const figure = (...line) => process.stdout.write(`${JSON.stringify(line)}\n`);
const say = async (id) => (await server.send('ann', id, 2, { type: 1, content: 'Lunch?' }, { wait: 1 })).data;
const requestsOf = (pages) => pages.reduce((sum, { requests }) => sum + requests.length, 0);

function cpuMs() {
  const tasks = `/proc/${server.process.pid}/task`;
  return readdirSync(tasks).reduce((sum, task) => sum + parseInt(readFileSync(`${tasks}/${task}/schedstat`, 'utf8')) / 1e6, 0);
}

// Waits for the requests that are still to come, and returns how many there have been.
async function settled(pages) {
  await sleep(PAGE_PAUSE_MS);
  await eventually('the pages are idle', () => pages.every((w) => w.isIdle()));
  const requests = requestsOf(pages);
  pages.forEach((w) => { w.requests.length = 0; });
  return requests;
}

async function crowdOf(id, size, { reads = false } = {}) {
  const uids = range(size).map((i) => `${id}-${i}`);
  const pages = [];
  await server.post('/channel/subscriber_add', { channel_id: id, channel_type: 2, subscribers: ['ann', ...uids] });
  await say(id);
  for (const uid of uids) {
    const w = await Watcher.of(server, uid);
    pages.push(Object.assign(w, { group: w.channel(id, 2), seen: new Map() }));
    if (reads) w.chat.show(w.group, (update) => update.reads.forEach((seq, reader) => w.seen.set(reader, seq)), { reads });
    w.view = w.timeline(w.group, () => {}, { pageSize: 200 });
  }
  await settled(pages);
  return pages;
}

async function readByAll(pages, pauseMs) {
  const { message_seq: seq } = await say(pages[0].group.channelID);
  for (const w of pages) await Promise.all([w.chat.read(w.group, seq), sleep(pauseMs)]);
  return seq;
}

async function cpuOfReads(size) {
  const pages = await crowdOf(`cpu${size}`, size);
  const spent = [];
  for (let round = 0; round < ROUNDS; round++) {
    const [quietSince, quietCpu] = [Date.now(), cpuMs()];
    await sleep(2000);
    const [since, before] = [Date.now(), cpuMs()];
    await readByAll(pages, 10);
    await settled(pages);
    spent.push(cpuMs() - before - (before - quietCpu) * (Date.now() - since) / (since - quietSince));
  }
  pages.forEach(({ chat }) => chat.close());
  const median = spent.sort((a, b) => a - b)[ROUNDS >> 1];
  process.stderr.write(`  ${size} members: ${median.toFixed(1)} ms of CPU time\n`);
  return median;
}

async function requestsOfReads(name, reads) {
  const pages = await crowdOf(name, FEW, { reads });
  const seq = await readByAll(pages, 1500);
  if (reads) await eventually('all have all receipts', () => pages.every(({ seen }) => pages.every(({ uid }) => seen.get(uid) === seq)));
  figure(name, await settled(pages), 60);
}

async function requestsOfRecalls() {
  const [[showing], other] = [await crowdOf('spam', 1), await Watcher.of(server, 'other')];
  await server.post('/channel/subscriber_add', { channel_id: 'spam', channel_type: 2, subscribers: ['other'] });
  const sent = [];
  for (let i = 0; i < RECALLS; i++) sent.unshift(await say('spam'));
  await settled([showing, other]);
  for (const { message_idstr: id } of sent) {
    await Promise.all([server.post('/message/revoke', { channel_id: 'spam', channel_type: 2, login_uid: 'ann', enforce: false, message_id: id }), sleep(50)]);
  }
  await eventually('all are recalled', () => showing.view.getSnapshot().messages.filter((m) => m.remoteExtra.revoke).length === RECALLS);
  figure('recalls_shown_requests', await settled([showing]), 10);
  figure('recalls_other_requests', await settled([other]), 20);
}

try {
  await server.start();
  const few = await cpuOfReads(FEW);
  figure('reads_cpu_ratio', await cpuOfReads(10 * FEW) / few, 12);
  await Promise.all([requestsOfReads('reads_requests', false), requestsOfReads('receipts_requests', true)]);
  await requestsOfRecalls(); // Alone, because the list is refreshed by the clock, and other work would stretch the recalls.
} finally {
  await server.end();
}
process.exit(0);
