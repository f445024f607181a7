// Visits to the pages of host.mjs, and the paths through <wkim-chat> that several tests take.
import assert from 'node:assert/strict';
import { eventually, say, sendFiles, texts } from './chatdemo.mjs';

/** A picture of one pixel. */
export const PIXEL = Buffer.from('iVBORw0KGgoAAAANSUhEUgAAAAEAAAABCAYAAAAfFcSJAAAADUlEQVR42mNk+M9QDwADhgGAWjR9awAAAABJRU5ErkJggg==', 'base64');

export const row = (id, type = 1) => `.chat-row[data-key="${type}:${id}"]`;
export const shows = (chat, ...lines) => eventually(() => texts(chat), lines);
export const attach = (chat) => sendFiles(chat, { name: 'lamp.png', mimeType: 'image/png', buffer: PIXEL });

/** Waits for these messages in whichever frame the element has by then. */
export const showsNow = (page, ...lines) => eventually(() => page.frameLocator('wkim-chat iframe').locator('.message .text').allTextContents().catch(() => null), lines);

/** A value of null removes the attribute. */
export const set = (page, attributes, selector = 'wkim-chat') => page.$eval(selector, (chat, all) => {
  for (const [name, value] of Object.entries(all)) chat[value === null ? 'removeAttribute' : 'setAttribute'](name, value);
}, attributes);

/** The details of the events of one type that the app has got. */
export const heard = (page, type, id = '') => page.evaluate(([wanted, from]) =>
  window.heard.filter((event) => event.type === wanted && event.id === from).map(({ detail }) => detail), [type, id]);
export const badge = (page, total, id) => eventually(async () => (await heard(page, 'unread', id)).at(-1), total, 'the event `unread`');

/** Waits until a search finds so many messages. The index follows them after a while. */
export const indexed = (host, uid, text, total) =>
  eventually(async () => (await host.node.post('/plugins/wk.plugin.search/usersearch', { uid, text })).total, total, 'the hits');

/** The frame of an element, once its page has loaded. */
export async function chatIn(page, element = 'wkim-chat') {
  const chat = await (await page.waitForSelector(`${element} iframe`, { state: 'attached' })).contentFrame();
  await chat.waitForSelector('#app', { state: 'attached' });
  return chat;
}

// It runs in a frame, and holds up all writes to its origin's databases for as long as that frame lives.
export async function occupyDisk() {
  for (const { name } of await indexedDB.databases()) {
    const database = await new Promise((done) => { indexedDB.open(name).onsuccess = ({ target }) => done(target.result); });
    const items = database.transaction(database.objectStoreNames, 'readwrite').objectStore(database.objectStoreNames[0]);
    const read = () => { items.get('').onsuccess = read; };
    read();
  }
}

/** Runs `use` with a new tab. It fails if the tab raises an error, breaks a policy, reaches another host or has a token in a URL. */
export async function visit({ context, host }, url, use) {
  const page = await context.newPage();
  const [problems, urls] = [[], []];
  // Firefox reports each connection that a test has refused or cut as an error of the page.
  page.on('pageerror', ({ stack }) => /^(Firefox can’t establish a connection|The connection to ws:)/.test(stack) || problems.push(stack));
  page.on('console', (line) => /Content.Security.Policy|Trusted ?Type/i.test(line.text()) && problems.push(line.text()));
  page.on('request', (request) => urls.push(request.url()));
  page.on('framenavigated', (frame) => urls.push(frame.url()));
  page.on('websocket', (socket) => urls.push(socket.url()));
  try {
    await page.goto(url);
    await use(page, problems);
    const known = [host.api, host.same, host.other, host.unlisted].map((origin) => new URL(origin).host);
    assert.deepEqual(urls.filter((one) => /^(http|ws)/.test(one) && !known.includes(new URL(one).host)), []);
    assert.deepEqual(urls.filter((one) => host.signed.some(({ token }) => one.includes(token.split('.')[2]))), [], 'a token is in a URL');
    assert.deepEqual([...problems, ...await page.evaluate(() => window.violations)], []);
  } finally {
    host.refusesSockets = false;
    await page.close();
  }
}

/** The two lines of HTML: a user with a session cookie sees the list, reads, answers, and sends a picture. */
export async function mainPath(scene, origin, uid) {
  const { host } = scene;
  await host.write('seller', uid, 'The lamp is **still** there');
  await visit(scene, `${origin}/login/${uid}`, async (page) => {
    await page.goto(host.page(origin, '<wkim-chat token-url="/chat-token"></wkim-chat>'));
    const chat = await chatIn(page);
    await badge(page, 1);
    await chat.click(row('seller'));
    await eventually(() => chat.locator('.message strong').allTextContents(), ['still']);
    await badge(page, 0);
    await eventually(() => host.unread(uid), 0);
    await say(chat, 'I will take it');
    await chat.waitForSelector('.message.mine[data-state="sent"]');
    await host.write('seller', uid, 'Which one?');
    await eventually(async () => (await texts(chat)).slice(1), ['I will take it', 'Which one?']);
    await attach(chat);
    await eventually(async () => (await host.stored('seller', uid)).map(({ type }) => type), [1, 1, 1, 2]);
    assert.deepEqual(await heard(page, 'error'), []);
    // After a reload the picture comes from the node.
    await page.reload();
    const again = await chatIn(page);
    await again.click(row('seller'));
    await eventually(() => again.$$eval('.picture', (all) => all.map((image) => image.naturalWidth)), [1]);
  });
}

// It runs in a frame, and returns all that the frame shows or that its origin stores, as one text.
async function traces() {
  const result = (request) => new Promise((done) => { request.onsuccess = () => done(request.result); });
  const found = [document.documentElement.outerHTML, [...document.querySelectorAll('input, textarea')].map(({ value }) => value)];
  try {
    found.push({ ...localStorage }, { ...sessionStorage }, document.cookie);
  } catch (error) {
    if (error.name === 'SecurityError') return JSON.stringify(found); // The browser lets this frame store nothing.
    throw error;
  }
  for (const { name } of await indexedDB.databases()) {
    const request = indexedDB.open(name);
    request.onupgradeneeded = () => request.transaction.abort(); // It was removed just now, and must not come back.
    const database = await Promise.race([result(request), new Promise((_, fail) => { request.onerror = fail; })]);
    const stores = [...database.objectStoreNames].map((store) => database.transaction(store).objectStore(store));
    found.push(name, await Promise.all(stores.flatMap((items) => [result(items.getAllKeys()), result(items.getAll())])));
    database.close();
  }
  for (const name of await caches.keys()) found.push((await (await caches.open(name)).keys()).map(({ url }) => url));
  return JSON.stringify(found);
}

/** Those of the words that the tab has anywhere. While a frame or a database is being removed, it returns the error instead. */
export const remaining = (page, words) => Promise.resolve(page.frames()).then((frames) => Promise.all(frames.map((frame) => frame.evaluate(traces))))
  .then((all) => words.filter((word) => all.join().includes(word)), String);

/** The ways in which an app's user changes. */
export const CHANGES = {
  'another token-url': (page, next) => set(page, { 'token-url': `/token/${next}` }),
  'another token function': (page, next) => page.$eval('wkim-chat', (chat, uid) => {
    chat.token = () => fetch(`/token/${uid}`).then((response) => response.json());
  }, next),
  async 'another cookie at the next visit'(page, next) {
    await page.evaluate((uid) => fetch(`/login/${uid}`).then(() => {}), next);
    await page.reload();
  },
  'signOut()': (page) => page.$eval('wkim-chat', (chat) => chat.signOut()),
};

/** Replaces the user of an element that has a chat, a draft and an unsent message. */
export async function changeOfUser(scene, origin, how) {
  const { host } = scene;
  const [uid, next, received, unsent, draft] = ['former', 'next', 'Received', 'Unsent', 'Draft'].map((word) => `${word}${host.files.size}x`);
  const words = [uid, received, unsent, draft];
  await host.write('seller', uid, received);
  await host.write('seller', next, 'Welcome');
  await visit(scene, `${origin}/login/${uid}`, async (page) => {
    await page.goto(host.page(origin, '<wkim-chat token-url="/chat-token" user="seller" offline></wkim-chat>'));
    const chat = await chatIn(page);
    await shows(chat, received);
    host.cutSockets();
    await say(chat, unsent);
    await chat.fill('#compose', draft);
    await eventually(() => remaining(page, words), words);
    await CHANGES[how](page, next);
    if (how !== 'signOut()') await showsNow(page, 'Welcome');
    words.push(...host.signed.filter((one) => one.uid === uid).map(({ token }) => token));
    if (how === 'signOut()') {
      // The element has no frame now, so this one looks into the storage that it had.
      await page.evaluate((src) => new Promise((onload) => { document.body.append(Object.assign(document.createElement('iframe'), { src, onload })); })
        .then(() => {}), chat.url());
      assert.deepEqual(await remaining(page, words), []);
      await CHANGES['another token-url'](page, next);
      await showsNow(page, 'Welcome');
    }
    await eventually(() => remaining(page, words), []);
    host.refusesSockets = false;
    await say(await chatIn(page), 'Mine');
    await eventually(() => host.contents('seller', next), ['Welcome', 'Mine']);
    assert.deepEqual([await host.contents('seller', uid), await host.connections(uid)], [[received], 0]);
  });
}
