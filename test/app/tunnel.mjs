// The demo without a network, on a slow one, with pasted and dropped files, and across an upgrade of its files; part of reading.mjs.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import { createHash } from 'node:crypto';
import http from 'node:http';
import os from 'node:os';
import path from 'node:path';
import { eventually, say, sendFiles, states, storedItems, texts } from '../browser/chatdemo.mjs';
import { repository } from '../sdk/server.mjs';
import { test } from '../sdk/suite.mjs';
import { recordedCache } from './device.mjs';

const TRIP = { channel_id: 'trip', channel_type: 2 };
const ROW = '.chat-row[data-key="2:trip"]';
const [DESKTOP, PHONE] = [{ width: 1180, height: 760 }, { width: 390, height: 780 }];

const savedFiles = async (page) => (await storedItems(page, 'wkim:files')).split('[object Blob]').length - 1;
const keptFiles = (page) => page.evaluate(async () => (await Promise.all((await caches.keys()).map(async (name) =>
  (await (await caches.open(name)).keys()).map(({ url }) => url.replace(/.*chatdemo|\?.*/g, ''))))).flat().sort());

async function withoutNetwork({ server, context, newPage, signIn, accessible }) {
  const [first, second] = [await newPage(server.demo), await newPage(server.demo)];
  const stored = async () => (await server.history('uma', 'trip', 2, { start_message_seq: 3 })).messages.map((row) => JSON.parse(atob(row.payload)));
  const written = ['The train leaves at 8:15.', 'Bring your tickets.', 'We are in the tunnel.', '', 'tickets.txt5 bytes'];
  await test('offline, a reload shows the list and the open chat', async () => {
    for (const page of [second, first]) await signIn(page, 'tom');
    await first.bringToFront();
    await first.click(ROW);
    await eventually(async () => [(await storedItems(first)).includes(btoa('{"type":1,"content":"The train leaves at 8:15."}')),
      (await storedItems(first)).includes('"view":"pinned"'), await first.evaluate(() => Boolean(navigator.serviceWorker.controller))], [true, true, true]);
    await second.goto('about:blank');
    await context.setOffline(true);
    await first.reload();
    await eventually(() => texts(first), written.slice(0, 2));
    await eventually(() => first.locator('.chat-row .name, #thread-name, .sender, #pinned-bar .digest').allTextContents(),
      ['Trip to Chur', 'Uma', 'Trip to Chur', written[1], 'Uma', 'Uma']);
    assert.deepEqual(await keptFiles(first), ['/', '/app.css', '/app.js', '/favicon.svg']);
  });
  await test('a text, a picture and a file wait, and another tab sends them later', async () => {
    await say(first, written[2]);
    await sendFiles(first, path.join(repository, 'docs/demo.png'));
    await first.waitForFunction(() => document.querySelector('.picture[data-state="shown"]')?.naturalWidth);
    await sendFiles(first, { name: 'tickets.txt', mimeType: 'text/plain', buffer: Buffer.from('seats') });
    await second.goto(first.url());
    await second.bringToFront();
    await eventually(async () => [await texts(second), await states(second)], [written, Array(3).fill('sending')]);
    await eventually(() => savedFiles(second), 2);
    await first.close();
    await second.waitForFunction(() => document.querySelector('.picture[data-state="shown"]')?.naturalWidth);
    await accessible(second, 'offline-desktop');
    await second.setViewportSize(PHONE);
    await accessible(second, 'offline-phone');
    await second.click('.thread-head .back');
    await accessible(second, 'offline-phone-list');
    await second.setViewportSize(DESKTOP);
    await second.click(ROW);
    await context.setOffline(false);
    await eventually(async () => (await stored()).map(({ type }) => type), [1, 2, 8]);
    await eventually(() => states(second), Array(3).fill('sent'));
  });
  await context.setOffline(false);
  await test('the others get the picture and the file, and a sign-out leaves nothing in the browser', async () => {
    await second.click('#sign-out');
    await signIn(second, 'uma');
    await second.click(ROW);
    await second.waitForFunction(() => document.querySelector('.picture[data-state="shown"]')?.naturalWidth);
    const [request] = await Promise.all([context.waitForEvent('request', (one) => one.url().includes('tickets.txt')), second.click('.file')]);
    assert.deepEqual([await (await fetch(request.url())).text(), (await storedItems(second)).includes(':tom:')], ['seats', false]);
    await second.click('#sign-out');
  });
  await second.close();
}

// `files` are pairs of a name and a size, and `strings` has texts by their type.
const transfer = (page, kind, files, strings = {}) => page.$eval('#compose', (field, given) => {
  const data = new DataTransfer();
  for (const [name, size] of given.files) data.items.add(new File([new Uint8Array(size)], name));
  for (const [type, text] of Object.entries(given.strings)) data.setData(type, text);
  const options = { clipboardData: data, dataTransfer: data, bubbles: true, cancelable: true };
  return !field.dispatchEvent(new (given.kind === 'paste' ? ClipboardEvent : DragEvent)(given.kind, options));
}, { kind, files, strings });

async function attaching({ server, bucket, context, newPage, signIn, accessible }) {
  const page = await newPage(server.demo);
  const stored = async () => (await server.history('uma', 'trip', 2, { start_message_seq: 6 })).messages.map((row) => JSON.parse(atob(row.payload)));
  const names = async () => (await stored()).map(({ name }) => name);
  const atBothWidths = async (name) => {
    await page.setViewportSize(PHONE);
    await accessible(page, `${name}-phone`);
    await page.setViewportSize(DESKTOP);
    await accessible(page, `${name}-desktop`);
  };
  await test('a picture that was just shown is there after a reload without a network', async () => {
    await signIn(page, 'tom');
    await page.click(ROW);
    await page.waitForFunction(() => document.querySelector('.picture[data-state="shown"]')?.naturalWidth);
    await eventually(async () => (await storedItems(page)).includes(await page.getAttribute('.picture', 'src')), true);
    await context.setOffline(true);
    await page.reload();
    await page.waitForFunction(() => document.querySelector('.picture[data-state="shown"]')?.naturalWidth);
  });
  await test('a waiting file is sent as it was, although the original has changed', async () => {
    const folder = await mkdtemp(path.join(os.tmpdir(), 'wkim-file-'));
    await writeFile(`${folder}/minutes.txt`, 'The minutes');
    await sendFiles(page, `${folder}/minutes.txt`);
    await eventually(() => savedFiles(page), 1);
    await rm(folder, { recursive: true });
    await context.setOffline(false);
    await eventually(async () => [(await stored()).map(({ url }) => bucket.read(url)), await savedFiles(page)], [['The minutes'], 0]);
  });
  await context.setOffline(false);
  await test('dropped and pasted files are sent in order, with their progress, and a pasted text stays a text', async () => {
    let release;
    const released = new Promise((done) => { release = done; });
    bucket.gate = () => released;
    assert.equal(await transfer(page, 'dragover', [['video.mp4', 1]]), true);
    await atBothWidths('dropping');
    await transfer(page, 'drop', [['video.mp4', 16e6], ['notes.txt', 5]]);
    await page.click('#send');
    await page.waitForFunction(() => document.querySelector('.progress:not([hidden]) progress')?.position > 0.01);
    assert.ok(await page.$eval('.progress:not([hidden]) progress', (bar) => bar.position < 1));
    await atBothWidths('uploading');
    release();
    assert.deepEqual([await transfer(page, 'paste', [['cells.png', 1]], { 'text/plain': '1\t2', 'text/html': '<table>' }),
      await transfer(page, 'paste', [['pasted.bin', 7]])], [false, true]);
    await page.press('#compose', 'Enter');
    await eventually(names, ['minutes.txt', 'video.mp4', 'notes.txt', 'pasted.bin']);
    await eventually(() => page.locator('.progress:visible, .dropping').count(), 0);
    await eventually(() => savedFiles(page), 0); // A page that is left before that leaves a file behind, which a later test would count.
  });
  await test('a file that 0.7.0 has saved in IndexedDB is sent', async () => {
    const url = decodeURIComponent(/wkim:([^:]*):tom:/.exec(await storedItems(page))[1]);
    const chat = page.url();
    await page.goto(new URL('licences.txt', chat).href);
    await page.evaluate((items) => new Promise((done, fail) => {
      indexedDB.open('wkim', 1).onsuccess = ({ target: { result: database } }) => {
        const transaction = Object.assign(database.transaction('items', 'readwrite'), { oncomplete: () => done(database.close()), onabort: fail });
        for (const [key, value] of items) transaction.objectStore('items').put(value, key);
      };
    }), recordedCache('file-0.7.0', url, 'tom').items);
    await page.goto(chat);
    await eventually(async () => [bucket.read((await stored()).at(-1).url), (await storedItems(page)).includes(':file:')], ['of 0.7.0', false]);
  });
  await test('a sign-out removes a waiting file', async () => {
    bucket.gate = () => new Promise(() => {});
    await transfer(page, 'paste', [['private.bin', 7]]);
    await page.press('#compose', 'Enter');
    await eventually(() => savedFiles(page), 1);
    await page.click('#sign-out');
    await eventually(() => savedFiles(page), 0);
  });
  bucket.gate = undefined;
  await page.close();
}

async function slowAnswers({ server, newPage, signIn }) {
  const page = await newPage(server.demo);
  // Chromium often reports a request as aborted if the page has read the whole response as a stream, which the adapter does.
  const ended = (request) => Promise.race(['requestfinished', 'requestfailed'].map((name) => page.waitForEvent(name, (one) => one === request)));
  // Lets the server answer the next request to the route. Resolves with a function that gives the page that answer.
  const hold = (route) => new Promise((held) => {
    page.route(`**${route}`, async (request) => {
      const response = await request.fetch();
      held(() => Promise.all([ended(request.request()), request.fulfill({ response })]));
    }, { times: 1 });
  });
  await test('an open menu gains the choices of a role that arrives later', async () => {
    await signIn(page, 'uma');
    const held = hold('/group/info');
    await page.click(ROW);
    const release = await held;
    await page.locator('.message').first().locator('.actions').click();
    await page.waitForSelector('.menu #reply');
    assert.equal(await page.isVisible('.menu #pinMessage'), false);
    await release();
    await page.waitForSelector('.menu #pinMessage');
    await page.keyboard.press('Escape');
  });
  await test('a slow read does not overwrite the privacy switch', async () => {
    const held = hold('/user/privacy');
    await page.click('#account');
    const release = await held;
    await page.click('#privacy');
    await page.waitForSelector('#privacy[aria-checked="true"]');
    await release();
    await page.evaluate(() => fetch('config').then((response) => response.text())); // The page has used the answer by then.
    assert.equal(await page.getAttribute('#privacy', 'aria-checked'), 'true');
  });
  await page.close();
}

// A proxy plays the upgrade: it changes the page, and the page's hash in the worker, as a new build would.
async function upgrade({ server, context, newPage }) {
  const hash = (text) => createHash('sha256').update(text).digest('base64');
  const old = await readFile(path.join(repository, 'build/web/chatdemo/index.html'), 'utf8');
  const next = old.replace('<body>', '<body class="upgraded">');
  let upgraded = false;
  const proxy = http.createServer(async (request, response) => {
    const answer = await fetch(server.demo + request.url);
    const text = await answer.text();
    response.writeHead(answer.status, ['Content-Type', 'Cache-Control'].flatMap((name) => [name, answer.headers.get(name) ?? '']));
    response.end(upgraded ? text.replace(old, () => next).replace(hash(old), hash(next)).replace(/PREFIX \+ "/g, '$&new') : text);
  }).listen(0, '127.0.0.1');
  await once(proxy, 'listening');
  const page = await newPage(`http://127.0.0.1:${proxy.address().port}/chatdemo/`);
  await test('after an upgrade, the next load has the new page, also for use offline', async () => {
    await page.waitForFunction(() => navigator.serviceWorker.controller);
    upgraded = true;
    await page.reload();
    await page.waitForSelector('.upgraded #uid');
    await page.evaluate(async () => { await (await navigator.serviceWorker.ready).update(); });
    await eventually(() => page.evaluate(async () => (await caches.keys()).map((name) => name.includes(' new'))), [true]);
    await context.setOffline(true);
    proxy.close().closeAllConnections();
    await page.reload();
    await page.waitForSelector('.upgraded #uid');
  });
  await context.setOffline(false);
  await page.close();
}

export async function tunnel(world) {
  const { server } = world;
  await server.group('trip', ['tom', 'uma']);
  await server.post('/group/member', { ...TRIP, member: 'uma', role: 'owner' });
  for (const profile of [{ ...TRIP, name: 'Trip to Chur' }, { uid: 'uma', name: 'Uma' }]) await server.post('/profile/set', profile);
  await server.send('uma', 'tom', 1, { type: 1, content: 'Are you awake?' }, { wait: 1 });
  for (const content of ['The train leaves at 8:15.', 'Bring your tickets.']) await server.send('uma', 'trip', 2, { type: 1, content }, { wait: 1 });
  await server.post('/conversations/settings', { ...TRIP, uid: 'tom', pinned: true });
  await server.post('/message/pin', { ...TRIP, login_uid: 'uma', message_id: (await server.history('uma', 'trip', 2)).messages[1].message_idstr, on: true });
  for (const part of [withoutNetwork, attaching, slowAnswers, upgrade]) await part(world);
}
