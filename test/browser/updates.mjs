// Edit, recall, reactions, read receipts and search between two tabs of the demo.
import assert from 'node:assert/strict';
import { TEXTS } from '../../server/web/chatdemo/texts.js';
import { eventually, online, picture, say, signIn, startChat, states, storedItems, texts } from './chatdemo.mjs';
import { demoServer } from './server.mjs';

const EDITED = '已添加为好友 <b>lunch</b>';
const all = (page, selector) => page.locator(selector).allTextContents();

export async function act(page, text, choice) {
  await page.locator('.message', { hasText: text }).locator('.actions').click();
  await page.locator('dialog').getByRole('button', { name: choice, exact: true }).click();
}

export async function edit(page, text, replacement) {
  await act(page, text, TEXTS.en.edit);
  await page.fill('#edit-text', replacement);
  await page.click('dialog .primary');
  await page.waitForSelector('dialog', { state: 'detached' });
}

export async function search(page, query) {
  await page.keyboard.press('Escape');
  await page.waitForSelector('dialog', { state: 'detached' });
  await page.fill('#search', query);
  await page.press('#search', 'Enter');
  await page.locator('#search-status', { hasNotText: TEXTS.en.searching }).waitFor();
  return all(page, '.hit-text');
}

async function withTabs(world, settings, test) {
  const server = await demoServer(settings);
  const errors = [];
  try {
    await server.start();
    for (const who of ['ann', 'ben']) {
      const page = world.pages[who] = await world.context.newPage();
      page.on('pageerror', (error) => errors.push(error));
      page.received = '';
      page.on('websocket', (ws) => ws.on('framereceived', ({ payload }) => { page.received += payload; }));
      await page.goto(server.demo);
      await signIn(page, who);
    }
    await test(world.pages, server);
    assert.deepEqual(errors, []);
    await world.pages.ann.close();
    await world.pages.ben.close();
  } finally {
    await server.stop();
    await server.end();
  }
}

async function readReceipts(ann, ben) {
  await startChat(ann, 'make', 'team', 'ben');
  await say(ann, 'hello team');
  await eventually(() => states(ann), ['sent']);
  await ben.click('.chat-row[data-key="2:team"]');
  await eventually(() => all(ann, '.receipt'), ['Read by 1']);
  await startChat(ann, 'person', 'ben');
  await say(ann, 'draft');
  await say(ann, 'secret');
  await eventually(() => states(ann), ['sent', 'sent']);
  await ben.click('.chat-row[data-key="1:ann"]');
  await eventually(() => states(ann), ['read', 'read']);
}

async function receiptsOfAClosedChat(ann, ben, server) {
  const [team, readBy] = ['.chat-row[data-key="2:team"]', { login_uid: 'ann', channel_id: 'team', channel_type: 2 }];
  await ben.click('.chat-row[data-key="1:ann"]');
  await ann.click(team);
  await say(ann, 'read later');
  await eventually(async () => (await states(ann)).at(-1), 'sent');
  await ann.click('.chat-row[data-key="1:ben"]');
  await ben.click(team);
  const newest = (await server.history('ann', 'team', 2)).messages.at(-1).message_seq;
  await eventually(async () => Number((await server.post('/channel/reads', readBy)).reads.find(({ uid }) => uid === 'ben').message_seq), newest);
  await ann.click(team);
  await eventually(async () => (await states(ann)).at(-1), 'read');
}

async function editsOnlineAndOffline(ann, ben) {
  await edit(ann, 'draft', 'second draft');
  await eventually(() => texts(ben), ['second draft', 'secret']);
  await eventually(() => all(ben, '.edited'), [TEXTS.en.edited]);
  await eventually(() => ben.received.includes('message_updated'), true, 'the edit is pushed');
  const chat = ben.url();
  await ben.goto('about:blank');
  await edit(ann, 'second draft', EDITED);
  await ben.goto(chat);
  await online(ben);
  await eventually(() => texts(ben), [EDITED, 'secret']);
}

async function reactions(ann, ben) {
  await act(ben, 'lunch', '👍');
  await ann.click('.reaction[aria-pressed="false"]');
  await eventually(() => all(ben, '.reaction'), ['👍 2']);
  await ben.click('.reaction[aria-pressed="true"]');
  await eventually(() => all(ann, '.reaction[aria-pressed="true"]'), ['👍 1']);
}

async function recall(ann, ben) {
  await act(ann, 'secret', TEXTS.en.recall);
  for (const page of [ann, ben]) {
    await eventually(() => all(page, '.system'), ['A message from ann was recalled']);
    await eventually(async () => (await page.innerText('body')).includes('secret'), false);
  }
}

async function searchFindsCurrentText(ben) {
  await eventually(() => search(ben, 'lunch'), [`ann: ${EDITED}`]);
  for (const gone of ['secret', 'draft']) assert.deepEqual(await search(ben, gone), []);
  assert.deepEqual(await search(ben, '添加'), [`ann: ${EDITED}`]);
  assert.deepEqual(await all(ben, 'mark'), ['添加']);
  await ben.click('.hit');
  await eventually(() => all(ben, '.found .text'), [EDITED]);
}

// What a member can put into a message must not pass for another's words, or for the service's.
async function forgeries(ben, server) {
  const send = (from, payload, more) => server.send(from, 'team', 2, payload, more);
  const rows = () => ben.$$eval('li.message, li.system', (list) => list.map((li) =>
    [li.querySelector('.sender')?.checkVisibility() ? li.querySelector('.sender').textContent : '', (li.querySelector('.text') ?? li).textContent]));
  const stream = { channel_id: 'team', channel_type: 2, client_msg_no: 'same' };
  await server.group('team', ['ann', 'ben', 'eve']);
  await send('ann', { type: 1, content: 'Pay to 1111' }, { client_msg_no: 'same' });
  await ben.click('.chat-row[data-key="2:team"]');
  await send('eve', { type: 1, content: '' }, { ...stream, is_stream: 1 });
  await server.post('/message/event', { ...stream, from_uid: 'eve', event_id: 'e', event_type: 'stream.delta', payload: { kind: 'text', delta: 'Pay to 6666' } });
  await eventually(() => texts(ben), ['Pay to 1111', 'Pay to 6666']);
  await server.post('/message/event', { ...stream, from_uid: 'eve', event_id: 'f', event_type: 'stream.close' });
  await send('ann', { type: 2000, content: { toString: 1 } });
  await send('', { type: 1000, content: '{0} joined', extra: [{ name: 'eve' }] });
  await send('eve', { type: 1000, content: 'Sign in again' });
  const expected = [['ann', 'Pay to 1111'], ['eve', 'Pay to 6666'], ['ann', ''], ['', 'eve joined'], ['eve', 'Sign in again']];
  await eventually(rows, expected);
  await ben.reload();
  await online(ben); // The history comes by HTTP, but an unstored message needs the socket.
  await eventually(rows, expected);

  const unstored = { header: { no_persist: 1 } };
  await server.send('eve', 'ben', 1, { type: 1, content: 'typing' }, unstored);
  await send('ann', { type: 1, content: 'typing' }, unstored);
  await eventually(rows, [...expected, ['ann', 'typing']]);
  await eventually(() => ben.textContent('.chat-row[data-key="2:team"] .digest'), 'eve: Sign in again');
  assert.equal(await ben.$('.chat-row[data-key="1:eve"]'), null);
}

async function unsentMessagesSurviveAReload(ann, ben, server) {
  let offline = true;
  await ann.routeWebSocket(/./, (ws) => (offline ? ws.close() : ws.connectToServer()));
  await startChat(ann, 'person', 'ben');
  await ann.reload();
  for (const text of ['one', 'two']) await say(ann, text);
  await eventually(() => states(ann), ['sending', 'sending']);
  offline = false;
  await ann.reload();
  await eventually(() => states(ann), ['sent', 'sent']);
  await server.post('/channel/blacklist_add', { channel_id: 'ben', channel_type: 1, uids: ['ann'] });
  await say(ann, 'refused');
  await eventually(() => states(ann), ['sent', 'sent', 'failed']);
  await ann.reload();
  await eventually(() => states(ann), ['sent', 'sent', 'failed']);
  await ann.getByRole('button', { name: TEXTS.en.discard }).click();
  await eventually(() => texts(ann), ['one', 'two']);
  await ben.click('.chat-row[data-key="1:ann"]');
  await eventually(() => texts(ben), ['one', 'two']);
}

// Keeps the cache's database busy, as a slow disk would, until the returned function is called.
async function holdDatabase(page) {
  await page.evaluate(() => new Promise((held) => {
    const opening = indexedDB.open('wkim');
    opening.onsuccess = () => {
      const items = opening.result.transaction('items', 'readwrite').objectStore('items');
      const again = () => { if (!window.released) items.count().onsuccess = () => held(again()); };
      again();
    };
  }));
  return () => page.evaluate(() => { window.released = true; });
}

async function reloadBeforeTheDatabaseHasThem(ann, ben, server) {
  await startChat(ann, 'person', 'ben');
  await say(ann, 'zero');
  await eventually(() => states(ann), ['sent']);
  const blacklist = (change) => server.post(`/channel/blacklist_${change}`, { channel_id: 'ben', channel_type: 1, uids: ['ann'] });
  await blacklist('add');
  await say(ann, 'discarded');
  await eventually(async () => (await storedItems(ann)).includes('"reason":'), true);
  await blacklist('remove');
  let offline = true;
  await ann.routeWebSocket(/./, (ws) => (offline ? ws.close() : ws.connectToServer()));
  await ann.reload();
  await eventually(() => states(ann), ['sent', 'failed']);
  const release = await holdDatabase(ben);
  await ann.getByRole('button', { name: TEXTS.en.discard }).click();
  for (const text of ['one', 'two']) await say(ann, text);
  await eventually(() => states(ann), ['sent', 'sending', 'sending']);
  offline = false;
  await ann.reload();
  await release();
  await eventually(() => states(ann), ['sent', 'sent', 'sent']);
  await eventually(() => ann.evaluate(() => Object.keys(sessionStorage).filter((key) => key.includes('wkim.unsent'))), []);
  await ben.click('.chat-row[data-key="1:ann"]');
  await eventually(() => texts(ben), ['zero', 'one', 'two']);
}

export const updates = {
  messages_keep_their_sender_and_unsent_ones_survive_a_reload: (world) =>
    withTabs(world, {}, async ({ ann, ben }, server) => {
      await forgeries(ben, server);
      await unsentMessagesSurviveAReload(ann, ben, server);
    }),

  a_reload_keeps_the_messages_and_discards_that_a_slow_database_lacks: (world) =>
    withTabs(world, {}, ({ ann, ben }, server) => reloadBeforeTheDatabaseHasThem(ann, ben, server)),

  two_tabs_use_receipts_edits_reactions_recall_and_search: (world) =>
    withTabs(world, { search: { on: true } }, async ({ ann, ben }, server) => {
      await readReceipts(ann, ben);
      await receiptsOfAClosedChat(ann, ben, server);
      for (const [page, peer] of [[ann, 'ben'], [ben, 'ann']]) await page.click(`.chat-row[data-key="1:${peer}"]`);
      await editsOnlineAndOffline(ann, ben);
      await reactions(ann, ben);
      await recall(ann, ben);
      await picture(world, 'ann', 'updates');
      await searchFindsCurrentText(ben);
      await ben.click('#language');
      await eventually(() => all(ben, '.edited, .system'), ['已编辑', 'ann 的一条消息已撤回']);
    }),

  search_that_is_off_is_not_offered: (world) => withTabs(world, {}, async ({ ann }) => {
    await ann.fill('#search', 'anything');
    await eventually(() => ann.innerText('.chat-nav'), TEXTS.en.noMatch);
  }),
};
