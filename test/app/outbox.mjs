// The outbox keeps the same promises in each of its places: order, captions, lost files and leaving the page; part of offline.mjs.
import assert from 'node:assert/strict';
import { eventually } from '../sdk/suite.mjs';
import { same } from './client.mjs';
import { EXPIRED, lastRelease, never, sendFile, storeOf, wordsOf } from './device.mjs';

const TOO_LARGE = { ...EXPIRED, status: 413 };
const statesOf = (tab) => Array.from(tab.chat.unsent(), (m) => `${wordsOf(m)} ${tab.names.MessageStatus[m.status]}`);
const caption = (tab, files, words) => tab.chat.sendCaption(files, new tab.names.MessageText(words));
const unsent = (tab, words) => tab.chat.unsent().find((m) => wordsOf(m) === words);
const bodyOf = async ({ body }) => Buffer.from(await body.arrayBuffer()).toString();

/** The options of a tab for each place. */
const PLACES = {
  nowhere: () => ({ limits: null }),
  store: (device) => ({ limits: null, store: storeOf(device.items) }),
  outbox: () => ({ limits: null, outbox: true }),
  cache: () => ({}),
};

async function captions({ check, deviceOf, becomes, storedBy }, place) {
  await check(`${place}: a caption fails with its file, and goes again behind it`, async () => {
    const device = await deviceOf(`caption-${place}`);
    const [{ uid }, tab] = [device, await (await device.open(PLACES[place](device))).synced()];
    device.put = async (request) => await bodyOf(request) === 'second' && TOO_LARGE;
    await caption(tab, await Promise.all(['first', 'second'].map((name) => sendFile(tab, uid, name))), 'both');
    await tab.send(uid, 2, 'unrelated');
    await becomes(async () => [await storedBy(uid, uid), statesOf(tab)], [['first', 'unrelated'], ['second Fail', 'both Fail']]);
    device.put = undefined;
    tab.chat.resend(unsent(tab, place === 'store' ? 'both' : 'second'));
    await becomes(async () => [await storedBy(uid, uid), statesOf(tab)], [['first', 'unrelated', 'second', 'both'], []]);

    device.put = never;
    const regretted = await sendFile(tab, uid, 'regretted');
    await caption(tab, regretted, 'alone');
    tab.chat.discard(regretted);
    await becomes(() => statesOf(tab), ['alone Fail']);
    tab.chat.resend(unsent(tab, 'alone'));
    await becomes(async () => (await storedBy(uid, uid)).slice(4), ['alone']);
    await assert.rejects(caption(tab, [], 'of nothing'), /sendCaption takes/);
  });
}

async function reloads({ check, deviceOf, becomes, storedBy }, place) {
  const keepsFiles = place !== 'store';
  await check(`${place}: after a reload during an upload, the file and its caption ${keepsFiles ? 'arrive' : 'are shown as failed'}`, async () => {
    const device = await deviceOf(`reloaded-${place}`);
    const [{ uid }, first] = [device, await (await device.open(PLACES[place](device))).synced()];
    device.put = never;
    await caption(first, await sendFile(first, uid, 'photo'), 'caption');
    await first.send(uid, 2, 'later');
    await eventually('all is saved', () => first.paths.includes('PUT') && device.holds('later') && !device.text.includes('"saving"'));
    same(first.asksBeforeLeaving(), !keepsFiles);
    device.close(first);
    device.put = undefined;
    const next = await device.open(PLACES[place](device));
    if (!keepsFiles) {
      await becomes(async () => [await storedBy(uid, uid), statesOf(next), next.errors], [['later'], ['photo Fail', 'caption Fail'], ['file_lost']]);
      unsent(next, 'photo').content.file = next.file('photo');
      next.chat.resend(unsent(next, 'photo'));
    }
    await becomes(async () => [await storedBy(uid, uid), statesOf(next)], [keepsFiles ? ['photo', 'caption', 'later'] : ['later', 'photo', 'caption'], []]);
    await next.chat.signOut();
    same([...device.items.keys()], []);
  });
  await check(`${place}: another tab waits for a file that only its author has, also if the content hides the id`, async () => {
    const device = await deviceOf(`shared-${place}`);
    const [{ uid }, author, other] = [device, await device.open(PLACES[place](device)), await device.open(PLACES[place](device))];
    await Promise.all([author.synced(), other.synced()]);
    class Secret extends author.chat.MessageFile {
      encodeJSON() { return { name: 'secret', content: btoa(this.url || 'no id') }; }
    }
    // The author's socket closes during the upload, so the other tab has to send what the author has encoded.
    const { promise: uploaded, resolve } = Promise.withResolvers();
    device.put = () => uploaded.then(() => void author.end());
    const file = await author.sdk.chatManager.send(new Secret(author.file('plain words'), 'secret'), author.channel(uid, 2));
    await becomes(() => statesOf(other), ['secret Wait']);
    await other.send(uid, 2, 'behind');
    await becomes(() => statesOf(author), ['secret Wait', 'behind Wait']);
    same([author.asksBeforeLeaving(), other.asksBeforeLeaving(), device.text.includes(btoa('plain words'))], [true, false, false]);
    resolve();
    await eventually('it has its id', () => file.content.url);
    await becomes(async () => [await storedBy(uid, uid), device.tabs.map(statesOf)], [[btoa(file.content.url), 'behind'], [[], []]]);
  });
}

async function stores({ check, deviceOf, becomes, storedBy }) {
  await check("store: a row that another tab's write has undone is put back", async () => {
    const device = await deviceOf('undone');
    device.disconnect();
    const tab = await device.open(PLACES.store(device));
    await tab.send('undone', 2, 'first');
    await eventually('it is saved', () => device.holds('first'));
    device.items.clear();
    await tab.send('undone', 2, 'second');
    await eventually('both are saved', () => device.holds('first') && device.holds('second'));
    device.kill(tab);
    device.online = true;
    await device.open(PLACES.store(device));
    await becomes(() => storedBy('undone', 'undone'), ['first', 'second']);
  });
  for (const place of ['store', 'outbox', 'cache']) {
    await check(`${place}: what the last release has left in a store is sent, without its discards`, async () => {
      const device = await deviceOf(`left-${place}`);
      const [{ uid }, store] = [device, storeOf()];
      device.disconnect();
      const old = await device.open({ limits: null, store, release: lastRelease() });
      const sent = await Promise.all(['one', 'discarded', 'two'].map((words) => old.send(uid, 2, words)));
      old.chat.discard(sent[1]);
      await eventually('it is saved', () => store.items.size === 2);
      device.close(old);
      device.online = true;
      const tab = await device.open({ ...PLACES[place](device), store });
      await tab.send(uid, 2, 'new');
      await becomes(async () => [await storedBy(uid, uid), statesOf(tab)], [['one', 'two', 'new'], []]);
    });
  }
  await check('the page asks before it is left only while no storage has its messages', async () => {
    const device = await deviceOf('guarded');
    device.disconnect();
    device.fault = () => { throw new Error('denied'); };
    const tabs = [await device.open(PLACES.nowhere()), await device.open(PLACES.outbox())];
    const asks = () => tabs.map((tab) => tab.asksBeforeLeaving());
    same(asks(), [false, false]);
    for (const tab of tabs) await tab.send('guarded', 2, 'text');
    same(asks(), [true, true]);
    device.fault = undefined;
    await becomes(asks, [true, false]);
    await device.connect();
    await becomes(asks, [false, false]);
    const [{ adapter, cache, names }, storage] = [tabs[0], device.storage({})];
    assert.throws(() => adapter.install(names, { cache: cache(storage), outbox: storage }), /only one of the options/);
  });
}

// Three tabs write, reload and lose their network at random. No file is lost unless only a store keeps the outbox.
async function walk({ deviceOf, becomes, storedBy }, place, seed) {
  let state = seed * 7919;
  const pick = (list) => list[Math.floor((state = state * 48271 % 2147483647) / 2147483647 * list.length)];
  const device = await deviceOf(`walk-${place}-${seed}`);
  const [{ uid }, written, trace] = [device, [], []];
  const open = () => device.open(PLACES[place](device));
  const note = (kind) => written[written.push(`${kind} ${written.length}`) - 1];
  const saved = ({ clientMsgNo }) => eventually('it is saved', () => device.text.includes(clientMsgNo) && !device.text.includes('"saving"'));
  const steps = {
    text: async (tab) => saved(await tab.send(uid, 2, note('text'))),
    photo: async (tab) => saved(await caption(tab, await sendFile(tab, uid, note('photo')), note('caption'))),
    reload(tab) {
      device.close(tab);
      return open();
    },
    network: () => (device.online ? device.disconnect() : device.connect()),
  };
  for (let tabs = 0; tabs < 3; tabs++) await open();
  while (trace.length < 30) await steps[trace[trace.push(pick(Object.keys(steps))) - 1]](pick(device.tabs));
  await device.connect();
  await becomes(() => device.tabs.flatMap(statesOf).filter((one) => one.endsWith('Wait')), [], String(trace));
  const stored = await storedBy(uid, uid);
  const lost = written.filter((words) => !stored.includes(words));
  const isExcused = (words) => place === 'store' && !words.startsWith('text');
  const lacksPhoto = (words, i) => words.startsWith('caption') && stored[i - 1] !== `photo ${words.split(' ')[1] - 1}`;
  same([stored, lost.filter((words) => !isExcused(words)), stored.filter(lacksPhoto)], [written.filter((words) => stored.includes(words)), [], []]);
  await becomes(() => device.tabs.map(statesOf), Array(3).fill(lost.map((words) => `${words} Fail`)), String(trace));
  return `${stored.length} stored, ${lost.length} shown as failed`;
}

export async function outbox(world) {
  const named = { ...world, check: (name, body) => world.check(`outbox: ${name}`, body) };
  for (const place of Object.keys(PLACES)) await captions(named, place);
  for (const place of Object.keys(PLACES).slice(1)) await reloads(named, place);
  await stores(named);
  for (let seed = 1; seed <= Number(process.env.SEEDS ?? 1); seed++) {
    for (const place of ['store', 'outbox']) await named.check(`${place}: a random model with three tabs, seed ${seed}`, () => walk(world, place, seed));
  }
}
