// What <wkim-chat> shows, and what an app can shape of it, in Chromium. Each test has a tab and users of its own.
// ONLY=word runs the tests with that word in their name.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { readdir, readFile } from 'node:fs/promises';
import http from 'node:http';
import { json } from 'node:stream/consumers';
import { DEMO, TEXTS } from '../../server/web/chatdemo/texts.en.js';
import { NOTES } from '../../server/web/chatdemo/texts.notes.js';
import { summary } from '../sdk/suite.mjs';
import { notIn, runCases, withBrowser } from './browser.mjs';
import { eventually, say, states } from './chatdemo.mjs';
import { Host } from './host.mjs';
import { longLists } from './long_lists.mjs';
import { typed } from './typed.mjs';
import { PIXEL, badge, chatIn, heard, indexed, row, set, shows, visit } from './visit.mjs';

const SOURCES = new URL('../../server/web/chatdemo/', import.meta.url);
const axe = await readFile(new URL('node_modules/axe-core/axe.min.js', import.meta.url), 'utf8');

// It refuses a text such as "refuse 200" with that reason code.
// It runs in this process, which can be busy for longer than the node's default limit. It keeps idle connections, whose end could cross a request.
const moderator = http.createServer({ keepAliveTimeout: 0 }, async (request, response) => {
  const [, code] = /refuse (\d+)/.exec(Buffer.from((await json(request)).payload, 'base64').toString()) ?? [];
  response.end(JSON.stringify({ allow: !code, reason_code: Number(code ?? 0) }));
}).listen(0, '127.0.0.1');
await once(moderator, 'listening');

/** The users of `host` may do everything. Those of `shop` stay in the chats of its back-end, and cannot search. */
const host = await Host.start({ search: { on: true },
  webhook: { before_send: { enabled: true, http_addr: `http://127.0.0.1:${moderator.address().port}`, timeout: '60s' } } });
const shop = await Host.start({ clients: { startChats: false } });
let context;

const element = (uid, more = '') => `<wkim-chat token-url="/token/${uid}" ${more}></wkim-chat>`;
const open = (body, use, at = host, origin = at.other) => visit({ context, host: at }, at.page(origin, body), async (page) => use(page, await chatIn(page)));
const post = (from, group, payload, at = host) => at.node.send(from, group, 2, payload, { wait: 1 });
const all = (chat, selector) => chat.locator(`${selector} >> visible=true`).allTextContents();
const present = (chat, ...selectors) => Promise.all(selectors.map(async (one) => await chat.isVisible(one) && one)).then((found) => found.filter(Boolean));
const style = (chat, selector, name) => chat.$eval(selector, (found, key) => getComputedStyle(found)[key], name);
const setTexts = (page, texts) => page.$eval('wkim-chat', (chat, value) => { chat.texts = value; }, texts);

async function events(page, type) {
  await page.$eval('wkim-chat', (chat, name) => {
    window.details = [];
    chat.addEventListener(name, ({ detail }) => window.details.push(detail));
  }, type);
  return () => page.evaluate(() => window.details);
}

async function act(chat, text, choice) {
  await chat.locator('.message', { hasText: text }).locator('.actions').click();
  await chat.click(`dialog ${choice}`);
}

/** Where the middles of these words are in the message that has the first of them. */
const placesOf = (chat, ...words) => chat.locator('.message .text', { hasText: words[0] }).evaluate((text, wanted) => wanted.map((word) => {
  const [range, at] = [new Range(), text.firstChild.data.indexOf(word)];
  range.setStart(text.firstChild, at);
  range.setEnd(text.firstChild, at + word.length);
  return range.getBoundingClientRect().x + range.getBoundingClientRect().width / 2;
}), words);

// It runs in the frame, and gives the texts that do not fit their element, placeholders included.
function cutOff() {
  const painter = new OffscreenCanvas(1, 1).getContext('2d');
  const shown = [...document.querySelectorAll('body *:not(.sr, .sr *, .group-link span)')].filter((one) => one.checkVisibility({ visibilityProperty: true }));
  return shown.filter((one) => {
    const { font, paddingLeft, paddingRight, overflowX } = getComputedStyle(one);
    if (!one.placeholder) return overflowX !== 'visible' && one.textContent && one.scrollWidth > one.clientWidth;
    if (one.localName === 'textarea') return one.scrollHeight > one.clientHeight;
    return Object.assign(painter, { font }).measureText(one.placeholder).width > one.clientWidth - parseFloat(paddingLeft) - parseFloat(paddingRight);
  }).map((one) => `cut off: ${one.placeholder || one.textContent}`);
}

/** Nothing leaves a frame of 320 pixels, no text is cut off, and axe-core finds nothing serious. */
async function fitsAndIsAccessible(chat, name) {
  if (!await chat.evaluate(() => Boolean(window.axe))) await chat.evaluate(axe);
  const found = await chat.evaluate(async () => [
    ...[...document.querySelectorAll('a, button, input, textarea, .bubble, dialog')].filter((one) => one.checkVisibility({ visibilityProperty: true }))
      .filter((one) => one.getBoundingClientRect().left < 0 || one.getBoundingClientRect().right > 320).map((one) => `outside: ${one.id || one.className}`),
    ...(await window.axe.run({ resultTypes: ['violations'] })).violations.filter(({ impact }) => impact === 'serious' || impact === 'critical')
      .flatMap(({ id, nodes }) => nodes.map((node) => `${id} ${node.target} ${node.any[0]?.message}`))]);
  found.push(...await chat.evaluate(cutOff));
  assert.deepEqual(found, [], `${name}: ${found.join('\n')}`);
}

const tests = {
  async 'each language has every key with the same placeholders, and the views use only those keys'() {
    const shape = (texts) => Object.entries(texts).map(([key, text]) => [key, Boolean(text), ...(text.match(/\{\w+\}/g) ?? []).sort()]).sort();
    for (const language of Object.keys(NOTES)) {
      const file = new URL(`texts.${language}.js`, SOURCES);
      assert.deepEqual(shape({ ...(await import(file)).TEXTS, ...NOTES[language] }), shape({ ...TEXTS, ...NOTES.en }), language);
      if (language !== 'en') assert.match((await readFile(file, 'utf8')).split('\n')[0], /translated by models/);
    }
    const known = { ...TEXTS, ...NOTES.en };
    for (const name of (await readdir(SOURCES, { recursive: true })).filter((one) => /\.[jt]s$/.test(one))) {
      const used = [...(await readFile(new URL(name, SOURCES), 'utf8')).matchAll(/\bt\('(\w+)'/g)].map(([, key]) => key);
      assert.deepEqual(used.filter((key) => !(key in known || key in DEMO)), [], name);
    }
  },

  async 'each message has its own direction, and a link ends where its address does'() {
    const links = { '请看 https://example.com/docs，然后告诉我。': 'https://example.com/docs', '官网是https://example.com。谢谢': 'https://example.com/',
      'see https://example.org/wiki/Mercury_(planet).': 'https://example.org/wiki/Mercury_(planet)', '(see https://example.com/a)': 'https://example.com/a',
      '**请看** https://example.com/b（说明）': 'https://example.com/b', '**See** https://example.org/c_(d)': 'https://example.org/c_(d)',
      'انظر https://example.com/e، شكرا': 'https://example.com/e', '“https://example.com/百科”': 'https://example.com/百科' };
    for (const text of [...Object.keys(links), 'أرسلت ملف PDF إليك أمس!', 'Sent ملف today!']) await host.write('seller', 'ada', text);
    await open(element('ada', 'user="seller"'), async (page, chat) => {
      await chat.waitForSelector('.markdown a');
      assert.deepEqual(await chat.$$eval('.message a', (found) => found.map(({ href }) => decodeURI(href))), Object.values(links));
      for (const [lang, dir] of [['en', 'ltr'], ['ar', 'rtl']]) {
        await set(page, { lang });
        await eventually(() => chat.evaluate(() => [document.dir, document.querySelector('#send')?.title]),
          [dir, (await import(new URL(`texts.${lang}.js`, SOURCES))).TEXTS.send]);
        const [arabic, english] = [await placesOf(chat, 'أرسلت', 'PDF', 'أمس', '!'), await placesOf(chat, 'Sent', 'ملف', 'today', '!')];
        assert.deepEqual([arabic.toSorted((a, b) => b - a), english.toSorted((a, b) => a - b)], [arabic, english], lang);
      }
      assert.deepEqual(await chat.evaluate(() => [document.documentElement.scrollHeight - innerHeight, innerWidth - document.documentElement.clientWidth]),
        [0, 0], 'the frame itself scrolls');
    });
  },

  async 'on a touch screen, Enter starts a new line'() {
    const phone = await context.browser().newContext({ hasTouch: true, isMobile: true, viewport: { width: 360, height: 640 } });
    await visit({ context: phone, host }, host.page(host.same, element('tom', 'user="seller"')), async (page) => {
      const chat = await chatIn(page);
      await chat.tap('#compose');
      await page.keyboard.type('One\nTwo');
      await chat.tap('#send');
      await eventually(() => host.contents('seller', 'tom'), ['One\nTwo']);
    }).finally(() => phone.close());
  },

  async 'refusals and failures are told in words for users'() {
    await host.node.group('strict', ['eva', 'seller']);
    for (const payload of [{ type: 101, content: 'Has it arrived?' }, { type: 102, order: 7 }]) await post('seller', 'strict', payload);
    await post('', 'strict', { type: 1000, content: '{0} has joined' });
    await open(element('eva', 'selected="group:strict"'), async (page, chat) => {
      await shows(chat, 'Has it arrived?', TEXTS.unsupported);
      const field = await chat.$('#compose');
      await setTexts(page, { reason200: 'no phone numbers{unknown}' });
      await field.waitForElementState('hidden'); // New texts make new views, and a key that is pressed in the old field is lost.
      for (const code of [200, 201]) await say(chat, `refuse ${code}`);
      await eventually(async () => (await all(chat, '.why')).map((text) => text.split(' · ')[0]),
        ['not sent: no phone numbers', `not sent: ${TEXTS.reasonModerated}`]);
      assert.doesNotMatch(await chat.innerHTML('body'), /\{\w+\}/);
      await act(chat, 'Has it arrived?', '.emoji .tool');
      await chat.waitForSelector('.reaction');
      await host.node.post('/group/member', { channel_id: 'strict', channel_type: 2, member: 'eva', mute_until: -1 });
      await eventually(() => all(chat, '#locked'), [TEXTS.youMuted]);
      await indexed(host, 'eva', 'arrived', 1);
      await chat.fill('#search', 'arrived');
      await page.route('**/usersearch', (route) => route.abort());
      await chat.press('#search', 'Enter');
      host.cutSockets();
      await eventually(() => chat.textContent('#search-status'), TEXTS.noNetwork);
      await page.unrouteAll();
      host.refusesSockets = false;
      await eventually(() => host.connections('eva'), 1);
      await chat.waitForSelector('.me [data-state="online"]');
      await chat.getByRole('dialog').getByRole('button', { name: NOTES.en.retry }).click();
      await eventually(async () => (await all(chat, '.hit-text')).length, 1);
    });
    await open(element('eva', 'user="a" group="b"'), async (page, chat) => {
      await eventually(async () => (await heard(page, 'error')).map(({ code }) => code), ['chat_refused']);
      assert.match((await heard(page, 'error'))[0].message, /user, group and room/);
      assert.equal(await chat.textContent('.nothing'), NOTES.en.chatUnavailable);
    });
  },

  async 'a block hides a member of a group and a viewer of a room, and can be undone there'() {
    await host.node.group('club', ['bea', 'pest', 'pal']);
    await host.node.post('/channel', { channel_id: 'stage', channel_type: 9, open: 1 });
    for (const [attribute, id, type] of [['group', 'club', 2], ['room', 'stage', 9]]) {
      await host.write('pest', id, 'Before', type);
      await open(element('bea', `${attribute}="${id}" hide="members settings"`), async (page, chat) => {
        await shows(chat, 'Before');
        await act(chat, 'Before', '#block');
        await chat.click('dialog .primary');
        await shows(chat);
        await host.write('pest', id, 'After', type);
        await host.write('pal', id, 'Last', type);
        await shows(chat, 'Last');
        for (const target of ['.status', '#blocked-people', '#blocked .quiet']) await chat.click(target);
        await shows(chat, 'Before', 'After', 'Last');
      });
    }
  },

  async 'a group without other members can be made, and a recalled message leaves the badge'() {
    await open(element('ivy'), async (page, chat) => {
      for (const target of ['#new-chat', '[data-mode="make"]']) await chat.click(target);
      await chat.fill('#chat-id', 'By invitation');
      for (const target of ['dialog .primary', '.status', '#invite-link', '#new-link', '#make-link']) await chat.click(target);
      await eventually(async () => (await chat.inputValue('#invite-url')).includes('code='), true);
      await host.write('seller', 'ivy', 'Stays');
      await host.write('seller', 'ivy', 'Oops');
      await badge(page, 2);
      const { messages } = await host.node.history('seller', 'ivy', 1);
      await host.node.post('/message/revoke', { login_uid: 'seller', channel_id: 'ivy', channel_type: 1, message_id: messages[1].message_idstr });
      await badge(page, 1);
      await eventually(() => all(chat, `${row('seller')} .badge`), ['1']);
    });
  },

  async 'it stays in its one chat, and shows a uid only beside a name that its user can change'() {
    await host.node.group('order1', ['una', 'ben1', 'cem1']);
    await host.node.post('/profile/set', { uid: 'ben1', name: 'Ben Seller', name_locked: true });
    await host.node.post('/profile/set', { uid: 'cem1', name: 'Ben Seller' });
    for (const from of ['ben1', 'cem1']) await host.write(from, 'order1', 'Hello', 2);
    await open(element('una', 'group="order1"'), async (page, chat) => {
      await eventually(() => all(chat, '.from'), ['Ben Seller', 'Ben Seller@cem1']);
      await chat.click('.status');
      await chat.click('li:has([data-uid="ben1"]) .tool');
      await chat.waitForSelector('#block');
      assert.deepEqual([await chat.locator('.from:enabled, .person:enabled, #write, .back').count(), (await chat.innerText('body')).includes('ben1')], [0, false]);
      await set(page, { group: null });
      await chat.click(row('order1', 2));
      await chat.click('.from');
      await eventually(() => chat.innerText('.thread-text .row'), 'Ben Seller');
    });
  },

  async 'it hides what the app hides, what is off, and what the server would refuse'() {
    const controls = ['#new-chat', '#search', '#search-messages', '#account', '#chat-settings', '.member-list', '#add-members', '#invite-link', '.from:enabled'];
    const look = (at, use) => open(element('hal', 'selected="group:team"'), async (page, chat) => {
      await shows(chat, 'Hello');
      await chat.fill('#search', 'tea');
      await chat.click('.status');
      await chat.waitForSelector('#leave');
      await use(page, chat);
    }, at);
    for (const at of [host, shop]) {
      await at.node.group('team', ['hal', 'mate']);
      await at.node.post('/group/member', { channel_id: 'team', channel_type: 2, member: 'hal', role: 'owner' });
      await at.write('mate', 'team', 'Hello', 2);
    }
    await look(host, async (page, chat) => {
      await eventually(() => present(chat, ...controls), controls);
      await set(page, { hide: 'new-chat, search settings members' });
      await chat.waitForSelector('#new-chat', { state: 'detached' });
      await chat.click('.status');
      await eventually(() => present(chat, ...controls), ['#invite-link', '.from:enabled']);
    });
    await look(shop, async (page, chat) => {
      await eventually(() => present(chat, ...controls), ['#search', '#account', '#chat-settings', '.member-list']);
      await shop.write('mate', 'hal', 'The back-end has begun this chat');
      await chat.click('.from:enabled');
      await shows(chat, 'The back-end has begun this chat');
    });
  },

  async 'where users cannot begin chats, a stranger has no field to write in until the back-end has begun one'() {
    const offer = async (chat) => [await chat.isVisible('#compose'), ...await all(chat, '#locked, .note.top')];
    await shop.write('former', 'sina', 'Long ago');
    await shop.node.post('/conversations/delete', { uid: 'sina', channel_id: 'former', channel_type: 1 });
    await open(element('sina', 'selected="user:stranger"'), async (page, chat) => {
      await eventually(() => offer(chat), [false, TEXTS.noMessages, TEXTS.cannotWrite]);
      await set(page, { selected: 'user:former' });
      await eventually(async () => [await offer(chat), await chat.locator(row('stranger')).count()], [[true, TEXTS.empty], 0]);
      await set(page, { selected: 'user:stranger' });
      await eventually(() => all(chat, '#locked'), [TEXTS.cannotWrite]);
      await shop.write('stranger', 'sina', 'Your order is ready');
      await say(chat, 'Thanks');
      await eventually(() => shop.contents('sina', 'stranger'), ['Your order is ready', 'Thanks']);
    }, shop);
  },

  async 'in slow mode, each file and their caption wait for their turn, and sizes follow the language'() {
    const room = { channel_id: 'slow', channel_type: 9 };
    const stored = async () => (await host.node.history('sol', 'slow', 9)).messages.map(({ payload }) => JSON.parse(atob(payload))).map(({ name, content }) => name ?? content);
    await host.node.post('/channel', { ...room, open: 1, slow_mode: 2 });
    await open(element('sol', 'room="slow" lang="fr"'), async (page, chat) => {
      await chat.setInputFiles('#file', [{ name: 'lamp.png', mimeType: 'image/png', buffer: PIXEL },
        { name: 'plan.pdf', mimeType: 'application/pdf', buffer: Buffer.alloc(1_500_000) }]);
      await eventually(async () => (await all(chat, '#pasted small')).map((text) => text.replace(/\s/, ' ')), [`${PIXEL.length} octets`, '1,5 Mo']);
      await say(chat, 'From the top');
      await eventually(stored, ['lamp.png', 'plan.pdf', 'From the top']);
      await host.node.post('/channel', { ...room, slow_mode: 3600 });
      await page.reload();
      const again = await chatIn(page);
      await again.setInputFiles('#file', { name: 'late.png', mimeType: 'image/png', buffer: PIXEL });
      await say(again, 'After the period');
      await again.waitForSelector('#wait:not(:empty)');
      assert.deepEqual((await states(again)).slice(-2), ['sent', 'sending']);
      await host.node.post('/channel', { ...room, slow_mode: 0 });
      await eventually(async () => (await stored()).slice(-2), ['late.png', 'After the period']);
    });
  },

  async 'a card has buttons and a group a link, and only web, mail and phone addresses are links'() {
    await host.node.group('order2', ['cara', 'shop']);
    await host.node.post('/group/settings', { channel_id: 'order2', channel_type: 2, url: 'https://shop.example/orders/2' });
    await post('shop', 'order2', { type: 101, content: 'Your lamp', buttons: [{ label: '<b>Pay</b>', action: 'pay:2' }, { label: 'Track', url: 'https://post.example/2' },
      { label: 'Mail', url: 'mailto:a@shop.example' }, { label: 'Call', url: 'tel:+49301' }, { label: 'Script', url: 'javascript:void 0' },
      { label: 'Data', url: 'data:text/plain,x' }, { label: 'Nothing' }, { label: {}, action: 'x' }, null] });
    await post('shop', 'order2', { type: 1, content: 'No list', buttons: 'none' });
    await open(element('cara', 'group="order2"'), async (page, chat) => {
      const actions = await events(page, 'action');
      await shows(chat, 'Your lamp', 'No list');
      assert.deepEqual(await chat.$$eval('.card-button', (found) => found.map((one) => [one.textContent, one.href ?? null])),
        [['<b>Pay</b>', null], ['Track', 'https://post.example/2'], ['Mail', 'mailto:a@shop.example'], ['Call', 'tel:+49301']]);
      await eventually(() => chat.getAttribute('#group-link', 'href'), 'https://shop.example/orders/2');
      await chat.click('.message .text');
      for (const key of ['ArrowRight', 'Enter']) await page.keyboard.press(key);
      const [{ message_idstr: messageId }] = (await host.node.history('cara', 'order2', 2)).messages;
      await eventually(actions, [{ action: 'pay:2', chat: 'group:order2', messageId }]);
      await host.node.post('/group/settings', { channel_id: 'order2', channel_type: 2, url: '' });
      await chat.waitForSelector('#group-link', { state: 'hidden' });
      await host.node.post('/message/revoke', { login_uid: 'shop', channel_id: 'order2', channel_type: 2, message_id: messageId });
      await chat.waitForSelector('.card-button', { state: 'detached' });
    });
  },

  async 'selected opens a chat, and select tells which one the user has opened'() {
    await host.node.group('order:3', ['sam']);
    await host.write('shop', 'order:3', 'In the group', 2);
    await host.write('seller', 'sam', 'In private');
    await open(element('sam', 'selected="group:order:3"'), async (page, chat) => {
      const selections = await events(page, 'select');
      await shows(chat, 'In the group');
      await chat.click(row('seller'));
      await eventually(() => page.getAttribute('wkim-chat', 'selected'), 'user:seller');
      await set(page, { selected: 'group:order:3' });
      await shows(chat, 'In the group');
      await page.setViewportSize({ width: 400, height: 600 });
      await chat.click('.back');
      await eventually(selections, ['user:seller', '']);
      await set(page, { selected: 'order-3' });
      await eventually(async () => (await heard(page, 'error')).map(({ code }) => code), ['chat_refused']);
      await chat.click(row('seller'));
      await shows(chat, 'In private');
    });
  },

  async 'the language, the font and the look come from the page'() {
    host.files.set('/look.css', ['text/css', 'body { font: 17px Georgia, serif } .own { --wkim-font: monospace; --wkim-radius: 0; --wkim-surface: #102030; '
      + '--wkim-own-bubble: #ffee99; --wkim-background: rgb(1, 2, 3) }']);
    host.files.set('/more.css', ['text/css', '.bubble { letter-spacing: 2px }']);
    await host.write('lia', 'seller', 'Mine');
    await open(`<link rel="stylesheet" href="/look.css"><main lang="de-CH">${element('lia', 'user="seller"')}</main>`, async (page, chat) => {
      const time = async (lang) => eventually(() => chat.textContent('.meta time'), await chat.evaluate(([tag, at]) =>
        new Date(at * 1000).toLocaleTimeString(tag, { hour: 'numeric', minute: '2-digit' }), [lang, (await host.node.history('lia', 'seller', 1)).messages[0].timestamp]));
      await eventually(() => chat.getAttribute('#compose', 'placeholder'), 'Nachricht');
      assert.match(await style(chat, '#compose', 'font'), /^17px.* Georgia, serif/);
      assert.equal(await chat.getAttribute('html', 'lang'), 'de-CH');
      for (const lang of ['fi', 'ar-EG', 'not a tag']) {
        await set(page, { lang });
        await time(lang.includes(' ') ? 'en' : lang);
      }
      await setTexts(page, { message: '<i>Ask</i>' });
      await eventually(() => chat.getAttribute('#compose', 'placeholder'), '<i>Ask</i>');
      await set(page, { class: 'own', stylesheet: '/more.css' });
      const wanted = [['.bubble', 'fontFamily', 'monospace'], ['.bubble', 'borderRadius', '0px'], ['.bubble', 'backgroundColor', 'rgb(255, 238, 153)'],
        ['.bubble', 'color', 'rgb(0, 0, 0)'], ['.thread-head', 'backgroundColor', 'rgb(16, 32, 48)'], ['html', 'colorScheme', 'dark'],
        ['.pane', 'backgroundColor', 'rgb(1, 2, 3)'], ['.bubble', 'letterSpacing', '2px']];
      for (const [selector, name, value] of wanted) await eventually(() => style(chat, selector, name), value);
      await set(page, { stylesheet: null });
      await eventually(() => style(chat, '.bubble', 'letterSpacing'), 'normal');
    });
  },

  async 'German and Arabic fit 320 pixels, and the arrow keys follow the direction'() {
    await host.node.group('narrow', ['nia', 'seller']);
    await host.node.post('/group/member', { channel_id: 'narrow', channel_type: 2, member: 'nia', role: 'owner' });
    await host.node.post('/group/settings', { channel_id: 'narrow', channel_type: 2, url: 'https://shop.example/4' });
    await post('seller', 'narrow', { type: 1, content: 'Bestellung', buttons: [{ label: 'Zahlungsbestätigungsdokumentenanforderung', action: 'a' }, { label: 'ادفع', action: 'b' }] });
    await host.node.post('/channel', { channel_id: 'hall', channel_type: 9, open: 1, slow_mode: 300 });
    await host.node.post('/user/token', { uid: 'nia', token: 'secret', device_flag: 0, device_id: 'phone' });
    for (const [lang, forward] of [['de', 'ArrowRight'], ['ar', 'ArrowLeft']]) {
      await open(element('nia', `lang="${lang}"`), async (page, chat) => {
        await page.setViewportSize({ width: 320, height: 568 });
        await page.emulateMedia({ reducedMotion: 'reduce' });
        for (const target of ['#new-chat', '[data-mode="make"]']) await chat.click(target);
        await fitsAndIsAccessible(chat, `${lang}: a new group`);
        await page.keyboard.press('Escape');
        await chat.click('#account');
        await chat.waitForSelector('.device button');
        await fitsAndIsAccessible(chat, `${lang}: the settings`);
        await page.keyboard.press('Escape');
        await chat.click(row('narrow', 2));
        await chat.waitForSelector('#group-link');
        await fitsAndIsAccessible(chat, `${lang}: a card`);
        await chat.click('.message .text');
        await page.keyboard.press(forward);
        assert.equal(await chat.evaluate(() => document.activeElement.className), 'from');
        await chat.click('.status');
        for (const part of ['#disband', '.member-list li']) await chat.waitForSelector(part);
        await fitsAndIsAccessible(chat, `${lang}: the panel`);
        await set(page, { selected: 'room:hall' });
        await chat.waitForSelector('#presence:has-text("300")');
        await chat.setInputFiles('#file', { name: 'a.png', mimeType: 'image/png', buffer: PIXEL });
        await fitsAndIsAccessible(chat, `${lang}: a caption in a room`);
        await chat.click('#pasted .tool');
        host.cutSockets();
        await chat.waitForSelector('.thread-head [data-state="waiting"]');
        await fitsAndIsAccessible(chat, `${lang}: without a connection`);
      });
    }
  },
};

notIn(['firefox', 'webkit'], 'a touch screen', tests['on a touch screen, Enter starts a new line']);
notIn(['webkit'], 'the interception of requests', tests['refusals and failures are told in words for users']);

try {
  await withBrowser(async (opened) => {
    context = opened;
    await runCases({ ...tests, ...typed(host, open), ...longLists(host, open) });
  });
} finally {
  await Promise.all([host.end(), shop.end()]);
  moderator.close();
}
process.exit(summary());
