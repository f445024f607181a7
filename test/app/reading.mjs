// Long chats, the keyboard, a community, a lost network and the end of a session in the demo, and the React example. The steps build on each other.
// usage: node reading.mjs [MESSAGES [SCROLLED]]
import assert from 'node:assert/strict';
import { mkdir, readFile } from 'node:fs/promises';
import http from 'node:http';
import { createRequire } from 'node:module';
import path from 'node:path';
import { TEXTS } from '../../server/web/chatdemo/texts.js';
import { withBrowser } from '../browser/browser.mjs';
import { eventually, online, say, storedItems, texts } from '../browser/chatdemo.mjs';
import { demoServer } from '../browser/server.mjs';
import { act, search } from '../browser/updates.mjs';
import { repository } from '../sdk/server.mjs';
import { summary, test } from '../sdk/suite.mjs';
import { mockBucket } from './device.mjs';
import { stranger } from './stranger.mjs';
import { tunnel } from './tunnel.mjs';

const { en } = TEXTS;
const [MESSAGES = 800, SCROLLED = 300] = process.argv.slice(2).map(Number);
const pictures = path.join(repository, 'build/test/app');
const axe = await readFile(path.join(repository, 'test/browser/node_modules/axe-core/axe.min.js'), 'utf8');
const bucket = await mockBucket();
const server = await demoServer({ mode: 'release', managerToken: 'manager', search: { on: true }, storage: { sync: false }, files: bucket.files,
  clients: { adminsModerate: true }, clientApi: { addr: '127.0.0.1:5400', selfService: true, streams: true, origins: ['http://127.0.0.1:8000'] } });
const agent = new http.Agent({ keepAlive: true, timeout: 2000 });
const TEAM = { channel_id: 'team', channel_type: 2 };
const [errors, requests] = [[], []];

// Filling a long chat with fetch takes several times as long.
server.post = (route, body) => new Promise((done, fail) => {
  http.request((route.startsWith('/manager') ? server.manager : server.api) + route, { agent, method: 'POST', headers: { token: 'manager' } }, (r) => {
    let text = '';
    r.on('data', (data) => { text += data; }).on('end', () => (r.statusCode < 300 ? done(JSON.parse(text)) : fail(new Error(`${route}: ${text}`))));
  }).on('error', fail).end(JSON.stringify(body));
});

const write = (from, id, content, more) => server.send(from, id, 2, { type: 1, content, ...more }, { wait: 1 });
const inView = (page) => page.locator('.scroller').first().evaluate((scroller) => {
  const view = scroller.getBoundingClientRect();
  return [...scroller.querySelectorAll('.message')].filter((row) => row.getBoundingClientRect().bottom > view.top
    && row.getBoundingClientRect().top < view.bottom).map((row) => row.querySelector('.text').textContent);
});
const sees = (page, text) => eventually(async () => (await inView(page)).includes(text), true, `${text} is on the screen`);
const focus = (page) => page.evaluate(() => document.activeElement.closest('.message')?.querySelector('.text').textContent ?? document.activeElement.id);
const readBy = async (uid, id) => Number((await server.post('/channel/reads', { ...TEAM, channel_id: id, login_uid: 'anna' })).reads
  .find((row) => row.uid === uid)?.message_seq ?? 0);

async function signIn(page, uid, shown) {
  await page.fill('#uid', uid);
  await page.fill('#password', await server.token(uid, 1));
  await page.click('form.login .primary');
  await (shown ? page.waitForSelector(shown) : online(page));
}

async function accessible(page, name) {
  if (!await page.evaluate(() => Boolean(window.axe))) await page.evaluate(axe);
  for (const colorScheme of ['dark', 'light']) {
    await page.emulateMedia({ colorScheme, reducedMotion: 'reduce' });
    await page.screenshot({ path: path.join(pictures, `${name}-${colorScheme}.png`) });
    // Only the colours differ between the themes.
    const found = await page.evaluate(async (runOnly) => (await window.axe.run({ resultTypes: ['violations'], ...runOnly && { runOnly } })).violations
      .filter(({ impact }) => impact === 'serious' || impact === 'critical')
      .flatMap(({ id, nodes }) => nodes.map((node) => `${id} ${node.target} ${node.any[0]?.message}`)), colorScheme === 'dark' && ['color-contrast']);
    assert.equal(found.join('\n'), '', `${name}, ${colorScheme}: ${found.join('\n')}`);
  }
}

// Scrolls to an edge, and returns the rows after the next page and how far a message on the screen has moved.
const turnPage = (page, up) => page.$eval('.scroller', async (scroller, older) => {
  const edge = () => [...scroller.querySelectorAll('.message')].at(older ? 0 : -1);
  scroller.scrollTop = older ? 0 : scroller.scrollHeight;
  const [row, y] = [edge(), edge().getBoundingClientRect().bottom];
  while (edge() === row) await new Promise(requestAnimationFrame);
  return { moved: Math.abs(row.getBoundingClientRect().bottom - y), elements: document.querySelectorAll('*').length,
    keys: [...scroller.querySelectorAll('.message')].map((el) => el.dataset.key) };
}, up);

async function longChats(page) {
  const ids = async (start, limit) => (await server.history('ben', 'long', 2, { start_message_seq: start, limit })).messages.map((m) => m.message_idstr);
  await test('a chat opens at its first unread message, and only what was seen is read', async () => {
    await page.click('.chat-row[data-key="2:news"]');
    await sees(page, 'news 21');
    assert.equal(await page.textContent('.divider + .message .text'), 'news 21');
    await eventually(async () => await readBy('ben', 'news') > 21, true);
    assert.ok((await inView(page)).includes(`news ${await readBy('ben', 'news')}`));
    await page.screenshot({ path: path.join(pictures, 'unread.png') });
    await page.click('#to-mention');
    await sees(page, 'news 90');
    await page.click('.to-end');
    await sees(page, 'news 120');
    await eventually(() => readBy('ben', 'news'), 120);
  });
  await test('a tall window is filled', async () => {
    await page.setViewportSize({ width: 740, height: 2800 });
    await page.reload();
    await sees(page, 'news 58');
    await sees(page, 'news 120');
    await page.setViewportSize({ width: 1180, height: 760 });
  });
  await test(`a jump among ${MESSAGES} messages takes at most six requests`, async () => {
    const [counts, totals] = [[], []];
    const jump = async (click, seq) => {
      const [id] = await ids(seq, 1);
      requests.length = 0;
      await click();
      await page.waitForSelector(`.found[data-key="${id}"]`);
      // A poll may fall due meanwhile, so other routes count once, and the list and presence not at all.
      counts.push(requests.filter((route, i) => route.endsWith('/messagesync')
        || (requests.indexOf(route) === i && !/^.(conversation|user)\//.test(route))).length);
      totals.push(requests.length);
      await sees(page, await page.textContent('.found .text'));
    };
    await eventually(() => search(page, 'wifi'), ['Anna: The wifi code']);
    await jump(() => page.click('.hit'), 1);
    await page.fill('#search', '');
    for (const seq of [MESSAGES - 200, 77, MESSAGES >> 1]) {
      await page.click('.to-end');
      await write('anna', 'long', `see ${seq}`, { reply: { message_seq: seq } });
      await eventually(() => readBy('ben', 'long'), MESSAGES + counts.length);
      await jump(() => page.click(`.message:has(.text:text-is("see ${seq}")) .quote:enabled`), seq);
    }
    assert.ok(counts.every((count) => count <= 6), String(counts));
    return `requests, with any polls: ${totals}`;
  });
  await test(`scrolling through ${SCROLLED} messages keeps the place, and the page bounded`, async () => {
    const met = new Set();
    let [rows, most] = [0, 0];
    for (let back = 2; back > 0;) {
      const { moved, elements, keys } = await turnPage(page, met.size >= SCROLLED && back-- > 0);
      assert.ok(moved <= 2, `a message moved by ${moved} px`);
      keys.forEach((key) => met.add(key));
      [rows, most] = [Math.max(rows, keys.length), Math.max(most, elements)];
    }
    assert.deepEqual([...met].slice(0, SCROLLED), await ids((MESSAGES >> 1) - 30, SCROLLED));
    assert.ok(rows <= 180 && most < 4000, `${rows} messages, ${most} elements`);
    return `at most ${rows} messages and ${most} elements`;
  });
}

async function writing(page) {
  const press = async (...keys) => { for (const key of keys) await page.keyboard.press(key); };
  await test('the list is one tab stop, and editing keeps the focus', async () => {
    await page.click('.chat-row[data-key="2:team"]');
    await sees(page, '@ben Agreed?');
    await accessible(page, 'thread');
    await say(page, 'Yes');
    await page.waitForSelector('.message.mine:last-child .actions:not([hidden])');
    await page.focus('#chat-settings');
    await press('Tab', 'ArrowUp', 'ArrowUp');
    assert.equal(await focus(page), '@ben Agreed?');
    await press('ArrowDown', 'Enter');
    await page.press('#edit', 'Enter');
    await page.fill('#edit-text', 'Yes, gladly');
    await page.press('dialog .primary', 'Enter');
    await eventually(() => focus(page), 'Yes, gladly');
    await press('Shift+Tab');
    assert.equal(await focus(page), 'chat-settings');
    await press('Tab', 'Tab');
    assert.equal(await focus(page), 'compose');
  });
  await test('a long paste stays whole, and a draft survives a reload', async () => {
    await act(page, 'Agreed', en.reply);
    await page.focus('#compose');
    await page.keyboard.insertText('word '.repeat(1200));
    await press('Enter');
    await page.reload();
    await page.waitForSelector('.replying:has-text("Agreed")');
    assert.equal((await page.inputValue('#compose')).length, 6000);
    assert.match(await page.textContent('#too-long'), /5,999/);
    await page.setViewportSize({ width: 390, height: 780 });
    await accessible(page, 'phone-draft');
    await page.setViewportSize({ width: 1180, height: 760 });
    await page.fill('#compose', '');
  });
  await test('Enter takes the suggested person, and an unknown id needs a confirmation', async () => {
    for (const [typed, uid] of [['Anna', 'anna'], ['Zed', 'Zed']]) {
      await page.click('#new-chat');
      await page.fill('#chat-id', typed);
      if (typed !== uid) await page.waitForSelector(`.takes-first [data-uid="${uid}"]`);
      await press('Enter');
      if (typed === uid) {
        await page.check('#confirm-unknown');
        await accessible(page, 'unknown');
        await press('Enter');
      }
      await eventually(() => page.url().includes(`channel=${uid}&`), true);
    }
  });
  await test('an admin lifts a ban, and a removed member keeps the title', async () => {
    await server.post('/group/remove', { ...TEAM, login_uid: 'anna', uids: ['chen'], ban: true });
    for (const target of ['.chat-row[data-key="2:team"]', '#members']) await page.click(target);
    await page.waitForSelector('#banned');
    await accessible(page, 'panel');
    for (const target of ['#banned', '#bans [data-uid="chen"] button']) await page.click(target);
    await page.getByText(en.nobodyBanned).waitFor();
    assert.deepEqual((await server.post('/group/add', { ...TEAM, login_uid: 'anna', uids: ['chen'] })).skipped, []);
    await server.post('/channel/subscriber_remove', { ...TEAM, subscribers: ['ben'] });
    for (const next of [() => page.reload(), () => {}]) {
      await eventually(async () => [await page.textContent('#locked'), await page.textContent('#thread-name'), await texts(page)], [en.notMember, 'Hiking', []]);
      await next();
    }
  });
}

async function answers(page) {
  const about = { from_uid: 'bot', channel_id: 'ben', channel_type: 1, client_msg_no: 'answer' };
  const post = (lane, delta) => server.post('/message/event',
    { ...about, event_key: lane, event_id: `${lane}${delta.length}`, event_type: 'stream.delta', payload: { kind: 'text', delta } });
  const all = (selector, name) => page.$$eval(`.message ${selector}`, (found, key) => found.map((el) => el[key]), name);
  const before = page.url();
  await test('an answer has folded reasoning, Markdown that cannot run or load anything, and a stop button', async () => {
    await server.send('bot', 'ben', 1, { type: 1, content: '' }, { client_msg_no: 'answer', is_stream: 1 });
    await page.click('.chat-row[data-key="1:bot"]');
    await post('reasoning', 'Ben wants <b>trains</b>.');
    await eventually(() => all('.reasoning:not([hidden])', 'innerText'), [en.thinking]);
    await page.click('.reasoning button');
    await eventually(() => all('.thoughts', 'innerText'), ['Ben wants <b>trains</b>.']);
    await post('main', '## Trains\n\n- Take the **8:15**\n- See [the plan](https://example.org/plan)\n\n```\nif (a < b) go();\n```\n\n'
      + '| From | To |\n|---|---|\n| Bern | Chur |\n\n<img src=x onerror=alert(1)> [run](javascript:alert(1)) ![pixel](/pixel.png) [here](#/)');
    await eventually(() => all('.text :is(h2, strong, pre)', 'textContent'), ['Trains', '8:15', 'if (a < b) go();\n']);
    assert.deepEqual([await all('.text a', 'href'), await all('.text a', 'rel'), await all('.text img', 'src')],
      [['https://example.org/plan'], ['noopener noreferrer'], []]);
    assert.match((await texts(page))[0], /<img src=x onerror=alert\(1\)> \[run\]/);
    await accessible(page, 'answer');
    await page.click('.message .stop');
    await eventually(() => all('.why', 'textContent'), [en.stopped]);
    assert.deepEqual([await page.isVisible('.message .stop'), (await post('main', '!')).data.stream_status], [false, 'cancelled']);
  });
  await test('a failed answer shows its reason, also after a reload, and offers to ask again', async () => {
    const failing = { ...about, client_msg_no: 'failing' };
    await say(page, 'And back?');
    await page.waitForSelector('.message.mine[data-state="sent"]');
    await server.send('bot', 'ben', 1, { type: 1, content: '' }, { client_msg_no: 'failing', is_stream: 1 });
    await server.post('/message/event', { ...failing, event_id: '1', event_type: 'stream.error',
      payload: { error: 'The answer reached the <b>limit</b>.', snapshot: { kind: 'text', text: 'Take the' } } });
    for (const next of [() => page.reload(), () => accessible(page, 'answer-failed')]) {
      await eventually(() => all('.why', 'textContent'), [en.stopped, '', 'The answer reached the <b>limit</b>.']);
      await next();
    }
    await page.click('.message .again:visible');
    await eventually(async () => (await texts(page)).slice(1), ['And back?', 'Take the', 'And back?']);
    assert.deepEqual(await all('.again', 'hidden'), [true, true]);
  });
  await page.goto(before);
}

async function endings(page) {
  await test('an expired token, a ban and an erasure each say so', async () => {
    const ends = async (text, next) => {
      await eventually(() => page.textContent('.me .link-text'), text);
      if (next === 'chen') await page.screenshot({ path: path.join(pictures, 'banned.png') });
      await page.click('.me .link-line button');
      if (next) await signIn(page, next);
    };
    await page.keyboard.press('Escape');
    await server.post('/manager/v1/user/ban', { uid: 'ben', banned: true });
    await ends(en.accountBanned, 'chen');
    await server.post('/manager/v1/user/erase', { uid: 'chen' });
    await ends(en.accountErased, 'anna');
    await page.waitForSelector('.chat-row[data-key="2:team"]');
    await server.post('/user/token', { uid: 'anna', token: await server.token('anna', 1), device_flag: 1, expire: 1 });
    await eventually(async () => (await fetch('http://127.0.0.1:5400/route', { headers: { 'X-WK-Uid': 'anna', 'X-WK-Device-Flag': '1',
      Authorization: `Bearer ${await server.token('anna', 1)}` } })).status, 401);
    await page.click('.chat-row[data-key="2:team"]');
    await ends(en.sessionExpired);
    await accessible(page, 'sign-in');
  });
}

async function react(page) {
  const folder = path.join(repository, 'examples/react/');
  const bundler = await createRequire(folder)('esbuild').context({ absWorkingDir: folder, entryPoints: ['chat.jsx'], bundle: true,
    preserveSymlinks: true, jsx: 'automatic', outdir: '.', write: false });
  const enter = async (fields) => {
    for (const [name, value] of Object.entries(fields)) await page.fill(`[name="${name}"]`, value);
    await page.keyboard.press('Enter');
  };
  const become = async (uid, peer) => {
    await enter({ uid, token: await server.token(uid, 1), peer });
    await eventually(() => page.textContent('h2'), `${uid} to ${peer}: online`);
  };
  const shows = (...lines) => eventually(() => page.locator('li').allTextContents(), lines);
  await test('the React example chats under StrictMode and across an account switch', async () => {
    await bundler.serve({ host: '127.0.0.1', port: 8000, servedir: folder });
    await page.goto('http://127.0.0.1:8000');
    await become('ida', 'joe');
    await enter({ text: 'Hello' });
    await shows('ida: Hello');
    await server.send('joe', 'ida', 1, { type: 1, content: 'Hi' });
    await shows('ida: Hello', 'joe: Hi');
    await become('kim', 'joe');
    await enter({ text: 'Mine' });
    await shows('kim: Mine');
    await become('joe', 'kim');
    await shows('kim: Mine');
    await eventually(async () => (await server.post('/conversations/unread', { uid: 'joe' })).total, 0);
  });
  await test('markSeen reads what has scrolled into view, but nothing in a hidden page or list', async () => {
    const unread = async () => (await server.post('/conversations/unread', { uid: 'joe' })).total;
    const frames = () => page.evaluate(() => new Promise((done) => requestAnimationFrame(() => requestAnimationFrame(() => setTimeout(done)))));
    const scroll = (top) => page.$eval('ul', (list, y) => { list.scrollTop = y; }, top).then(frames);
    const style = await page.addStyleTag({ content: 'ul { height: 200px; overflow: auto } li { height: 100px } li:nth-child(3) { height: 5000px } .covered { visibility: hidden }' });
    await page.click('nav button:has-text("ida")');
    await shows('ida: Hello', 'joe: Hi');
    for (const content of ['long', 'fourth', 'fifth']) await server.send('ida', 'joe', 1, { type: 1, content }, { wait: 1 });
    await eventually(() => page.locator('li').count(), 5);
    // Playwright keeps all its pages visible, so this one only says that it is hidden.
    const hide = (hidden) => page.evaluate((value) =>
      Object.defineProperty(document, 'hidden', { value, configurable: true }).dispatchEvent(new Event('visibilitychange')), hidden);
    const cover = (covered) => page.evaluate((on) => document.body.classList.toggle('covered', on), covered);
    await scroll(10);
    await scroll(60); // This crosses no threshold of the long message.
    await eventually(unread, 2);
    for (const conceal of [hide, cover]) {
      await conceal(true);
      await scroll(6000);
      await scroll(0);
      await conceal(false);
    }
    await cover(true);
    await scroll(5110); // A tenth of the last message shows.
    await cover(false);
    await eventually(unread, 1);
    await hide(true);
    await scroll(6000);
    await hide(false);
    await eventually(unread, 0);
    await style.evaluate((element) => element.remove());
    await page.click('nav button:has-text("kim")');
    await shows('kim: Mine');
  });
  await test('the React example shows its chats without the node, and forgets them at sign-out', async () => {
    await eventually(async () => (await storedItems(page)).includes('"pages":[{') && (await storedItems(page)).includes(':joe:copy'), true);
    await page.route('http://127.0.0.1:5400/**', (route) => route.abort());
    await page.reload();
    await shows('kim: Mine');
    await page.setInputFiles('[type=file]', { name: 'notes.txt', mimeType: 'text/plain', buffer: Buffer.from('notes') });
    await shows('kim: Mine', 'joe: notes.txt …');
    assert.deepEqual((await page.locator('nav button').allTextContents()).map((text) => text.split(' ')[0]).sort(), ['ida', 'kim']);
    await page.click('text=Sign out');
    await eventually(async () => (await storedItems(page)).includes(':joe:'), false);
  });
  await bundler.dispose();
}

async function fill() {
  for (const id of ['news', 'long', 'team']) await server.group(id, ['anna', 'ben', 'chen']);
  for (const [member, role] of [['anna', 'owner'], ['ben', 'admin']]) await server.post('/group/member', { ...TEAM, member, role });
  for (const profile of [{ ...TEAM, name: 'Hiking' }, { uid: 'anna', name: 'Anna' }]) await server.post('/profile/set', profile);
  await write('anna', 'team', 'The route: https://example.org/ridge');
  await write('ben', 'team', 'Looks steep.', { reply: { message_seq: 1 } });
  await write('chen', 'team', '@ben Agreed?', { reply: { message_seq: 1 }, mention: { uids: ['ben'] } });
  for (let i = 1; i <= 120; i++) await write('anna', 'news', `news ${i}`, i === 90 && { mention: { uids: ['ben'] } });
  await write('anna', 'long', 'The wifi code');
  let written = 1;
  await Promise.all(Array.from({ length: 64 }, async () => { while (written < MESSAGES) await write('anna', 'long', `line ${++written}`); }));
  for (const [id, seq] of [['news', 20], ['long', MESSAGES]]) await server.post('/conversations/read', { ...TEAM, channel_id: id, uid: 'ben', message_seq: seq });
}

try {
  server.options.demo.robot = false;
  await server.configure();
  await Promise.all([server.start(), mkdir(pictures, { recursive: true })]);
  await fill();
  await withBrowser(async (context) => {
    const newPage = async (url, size) => {
      const page = await context.newPage();
      page.on('pageerror', (error) => errors.push(error.stack));
      // A chat that opens also reads its pins, which is no part of a jump.
      page.on('request', (request) => request.postData()?.includes('"view":"pinned"') || requests.push(new URL(request.url()).pathname));
      if (size) await page.setViewportSize(size);
      await page.goto(url);
      return page;
    };
    await stranger({ server, newPage, signIn, accessible, shot: (page, name) => page.screenshot({ path: path.join(pictures, `${name}.png`), animations: 'disabled' }) });
    await tunnel({ server, bucket, context, newPage, signIn, accessible });
    const page = await newPage(server.demo);
    await signIn(page, 'ben');
    for (const part of [longChats, writing, answers, endings, react]) await part(page);
  });
  await test('the pages raised no error', async () => assert.deepEqual([errors, await server.report()], [[], '']));
} finally {
  await server.end();
}
process.exit(summary());
