// Does the "Try it" steps of the tutorial or of a guide in Chromium. manual.py has saved that page's code blocks into
// the current directory, and has started its node and back-end.  usage: drive.mjs NAME
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { createHmac } from 'node:crypto';
import { EventEmitter, once } from 'node:events';
import { existsSync, readFileSync, readdirSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:https';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { withBrowser } from '../browser/browser.mjs';

const SITE = process.env.SITE ?? 'http://127.0.0.1:3000';
const PASSWORDS = { anna: 'apple', ben: 'banana', chen: 'cherry' };
const SCREENSHOTS = fileURLToPath(new URL('../../build/test/guides/', import.meta.url));
const PICTURE = fileURLToPath(new URL('../../docs/demo.png', import.meta.url));
const PHONE = { width: 390, height: 844 };
const WAIT_MS = 90000; // The adapter finds a lost hint within a minute.

class Tab {
  // Emits the route of each POST that succeeds, through the socket or by HTTP.
  successes = new EventEmitter();

  constructor(page) {
    this.page = page;
    page.on('response', (r) => r.request().method() === 'POST' && r.ok() && this.successes.emit(new URL(r.url()).pathname));
    page.on('websocket', (socket) => this.watchRequests(socket));
  }

  watchRequests(socket) {
    const routes = new Map();
    socket.on('framesent', ({ payload }) => {
      const [, id, route] = /([\w.]{1,32})\0.request\0{8}POST (\S+)/.exec(payload.toString('latin1')) ?? [];
      if (id) routes.set(id, route);
    });
    socket.on('framereceived', ({ payload }) => {
      for (const [, id] of payload.toString('latin1').matchAll(/([\w.]{1,32})\0.response\0{8}200/g)) this.successes.emit(routes.get(id));
    });
  }

  find(selector, text) {
    return this.page.locator(selector, { hasText: text }).first();
  }

  sees(selector, text) {
    return this.find(selector, text).waitFor();
  }

  loses(selector, text) {
    return this.find(selector, text).waitFor({ state: 'detached' });
  }

  // The pages redraw their lists, which would swallow a real click between its press and its release.
  click(selector, text) {
    return this.find(selector, text).dispatchEvent('click');
  }

  clickBeside(message, label) {
    return this.find('li', message).locator('button', { hasText: label }).dispatchEvent('click');
  }

  async submit(form, fields = {}) {
    for (const [name, value] of Object.entries(fields)) await this.page.fill(`${form} [name=${name}]`, value);
    await this.page.locator(`${form} button`).first().click();
  }

  async signIn(uid, password = PASSWORDS[uid]) {
    await this.submit('#sign-in', { uid, password });
    await this.sees('#status', `${uid} (online)`);
  }

  send(text) {
    return this.submit('#send', { text });
  }

  // Waits until the node has accepted the request that `action` causes.
  async accepted(route, action) {
    await Promise.all([once(this.successes, route, { signal: AbortSignal.timeout(WAIT_MS) }), action()]);
  }

  // Clicks two chats, of which the first is slow to open, because the socket's answer to `route` is held back.
  async overtakes(route, first, second) {
    await Promise.all([first, second].map((name) => this.sees('nav button', name)));
    await this.page.evaluate(async ([path, ...names]) => {
      const [{ send }, { now }] = [WebSocket.prototype, Date];
      const textOf = (bytes) => new TextDecoder().decode(bytes);
      const click = (name) => [...document.querySelectorAll('nav button')].find((button) => button.textContent.startsWith(name)).click();
      const opens = (name) => new Promise((done) => new MutationObserver(() => document.querySelector('h2').textContent === name && done())
        .observe(document.querySelector('h2'), { childList: true }));
      const held = new Promise((done) => {
        WebSocket.prototype.send = function holdAnswer(frame) {
          const [, id] = new RegExp(`([\\w.]{1,32}\0)\x07request\0{8}POST ${path}\\s`).exec(textOf(frame)) ?? [];
          const { onmessage } = this;
          send.call(this, frame);
          if (!id) return;
          WebSocket.prototype.send = send;
          this.onmessage = (event) => (textOf(event.data).includes(id) ? done(() => onmessage(event)) : onmessage(event));
        };
      });
      const button = [...document.querySelectorAll('nav button')].find(({ textContent }) => textContent.startsWith(names[1]));
      Date.now = () => now() + 120000; // The cached profile is too old for the first click.
      click(names[0]);
      Date.now = now;
      const release = await held;
      await Promise.all([opens(names[1]), button.click()]);
      release();
      await new Promise((done) => setTimeout(done)); // All that follows the response has run.
    }, [route, first, second]);
    assert.equal(await this.page.textContent('h2'), second);
  }

  shoot(name) {
    return this.page.screenshot({ path: `${SCREENSHOTS}${name}.png`, fullPage: true });
  }
}

// A page with <wkim-chat>, in whose frame it looks for everything.
class ElementTab extends Tab {
  find(selector, text) {
    return this.page.frameLocator('wkim-chat iframe').locator(selector, { hasText: text }).first();
  }

  async signIn(uid, password = PASSWORDS[uid]) {
    await Promise.all([this.page.waitForEvent('load'), this.submit('#sign-in', { uid, password })]);
    await this.sees('#me', uid);
  }

  choose(name) {
    return this.find('.chat-row .name', name).click();
  }

  // The user has no profile yet, so the page asks whether the id is right.
  async startChat(uid) {
    await this.find('#new-chat').click();
    await this.find('#chat-id').fill(uid);
    for (const target of ['dialog .primary', '#confirm-unknown', 'dialog .primary']) await this.find(target).click();
  }

  async attach(file) {
    await this.find('input[type=file][multiple]').setInputFiles(file);
    await this.find('#send').click();
  }

  async send(text) {
    await this.find('#compose').fill(text);
    await this.find('#compose').press('Enter');
    await this.sees('.message:is([data-state="sent"], [data-state="read"])', text);
  }
}

async function status(route, body, token = '') {
  const headers = { 'Content-Type': 'application/json', Authorization: `Bearer ${token}` };
  return (await fetch(SITE + route, { method: 'POST', headers, body: JSON.stringify(body) })).status;
}

// The tutorial's first page, which has the element, on the development server.
async function firstPage(open) {
  const anna = new ElementTab((await open('')).page);
  await anna.choose('Sample team');
  await anna.sees('.picture[data-state="shown"]');
  await anna.send('Hello Ben');
  const ben = new ElementTab((await open('?as=ben')).page);
  await ben.choose('Sample team');
  await ben.sees('.message', 'Hello Ben');
  await ben.send('Hello Anna');
  await anna.sees('.message', 'Hello Anna');
  await anna.shoot('first-page');
}

// The element behind the token route. Tabs share the session cookie, so the users take turns in one.
async function element(open) {
  for (const route of ['/session', '/login']) assert.equal(await status(route, { uid: 'anna', password: 'wrong' }), 401);
  for (const Cookie of ['', 'session=anna']) assert.equal((await fetch(`${SITE}/chat-token`, { headers: { Cookie } })).status, 401);
  const tab = new ElementTab((await open('')).page);
  await tab.signIn('anna');
  await tab.startChat('ben');
  await tab.send('Good morning');
  await tab.signIn('ben');
  await tab.choose('anna');
  await tab.sees('.message', 'Good morning');
  await tab.send('Good day');
  await tab.shoot('element');
}

// The shop of the marketplace, which has the element on some of its pages.
class ShopTab extends ElementTab {
  async signIn(uid) {
    await this.submit('#sign-in', { uid, password: PASSWORDS[uid] });
    await this.page.waitForSelector('#sign-out');
  }

  press(label) {
    return this.find('.message :is(a, button)', label).click();
  }

  hasBadge(count) {
    return this.page.locator(`wkim-unread[count="${count}"]`).waitFor({ state: count ? 'visible' : 'attached' });
  }
}

// The text of the first e-mail that the mail server has got for this address.
async function mailTo(address) {
  const decode = 'import email, sys; sys.stdout.buffer.write(email.message_from_file(sys.stdin).get_payload(decode=True))';
  for (const end = Date.now() + WAIT_MS; Date.now() < end; await sleep(200)) {
    const mail = readdirSync('mail/new').map((name) => readFileSync(`mail/new/${name}`, 'utf8')).find((text) => text.includes(`X-RcptTo: ${address}`));
    if (mail) return execFileSync('python3', ['-c', decode], { input: mail, encoding: 'utf8' });
  }
  throw new Error(`no e-mail to ${address}`);
}

// Sessions are cookies, so the seller has a browser of his own.
async function marketplace(open) {
  const [chat, shop] = ['chat.mjs', 'shop.mjs'].map((file) => readFileSync(file, 'utf8').split('\n').filter((line) => line.trim()));
  const lines = chat.length + shop.filter((line) => /chat/.test(line)).length;
  assert.ok(lines < 100, `the chat takes ${lines} lines`);
  assert.doesNotMatch([chat, shop].join(), /wkim-client|wukongimjssdk/);
  assert.equal(await status('/chat-hook', [{ uid: 'ben', channel_id: 'forged', messages: [] }]), 401);
  execFileSync(process.execPath, [fileURLToPath(new URL('mails.mjs', import.meta.url))]);

  const anna = new ShopTab((await open('')).page);
  await anna.signIn('anna');
  await anna.submit('#buy');
  await anna.sees('.message', 'Anna Berg has ordered: Blue teapot');
  const order = anna.page.url();
  await anna.send('Is it <b>safe</b> in a Spülmaschine?');

  await withBrowser(async (context) => {
    context.setDefaultTimeout(WAIT_MS);
    const ben = new ShopTab(await context.newPage());
    await ben.page.goto(SITE);
    await ben.signIn('ben');
    await ben.hasBadge(2);
    await ben.shoot('marketplace-badge');
    const mail = await mailTo('ben@example.com');
    assert.match(mail, /^Anna Berg has ordered: Blue teapot/);
    await ben.page.goto(mail.match(/^http\S+$/m)[0]);
    await ben.sees('.message', 'Is it <b>safe</b> in a Spülmaschine?');
    await ben.hasBadge(0);
    await ben.sees(`header a[href="${order}"]`);
    await ben.sees(`.message a[href="${order}"]`, 'View the order');
    await ben.send('It is');
    await anna.sees('.message', 'It is');
    await anna.sees('.message', 'Ben Okafor');
    const [refusal] = await Promise.all([anna.page.waitForEvent('dialog'), anna.press('Mark as shipped')]);
    assert.equal(refusal.message(), 'Only the seller can do that');
    await ben.press('Mark as shipped');
    await Promise.all([anna, ben].map((tab) => tab.sees('.message', 'The order is on its way.')));
    await Promise.all([anna, ben].map((tab) => tab.hasBadge(0)));
    await Promise.all([anna.shoot('marketplace-buyer'), ben.shoot('marketplace-seller')]);

    await ben.submit('#sign-out');
    await ben.signIn('chen');
    assert.equal((await ben.page.goto(order)).status(), 404);
    await ben.page.goto(`${SITE}/messages`);
    await ben.sees('#me');
    assert.equal(await ben.find('.chat-row, #new-chat:visible').count(), 0);
    const { token } = await (await context.request.get(`${SITE}/chat-token`)).json();
    const headers = { Authorization: `Bearer ${token}`, 'X-WK-Uid': 'chen', 'X-WK-Device-Flag': '1' };
    const answer = await context.request.post('http://127.0.0.1:5400/profiles', { headers, data: { uids: ['anna'] } });
    assert.deepEqual((await answer.json()).users.map(({ name }) => name), ['']);
  });
}

// The page of the tutorial's second part.
async function tutorial(open) {
  const anna = await open('own.html');
  await anna.submit('#sign-in', { uid: 'anna', password: 'wrong' });
  await anna.sees('#error', 'Wrong user or password');
  await anna.signIn('anna');
  await anna.submit('#new', { uid: 'ben' });
  await anna.send('Hello <b>Ben</b>');
  await anna.sees('li', 'ben Good day');
  await anna.page.setInputFiles('#picture input', PICTURE);
  await anna.submit('#picture');
  const ben = await open('own.html', 'ben');
  await ben.click('nav button', /^anna \(\d\)/);
  await ben.sees('li', 'anna Hello <b>Ben</b>');
  for (const tab of [anna, ben]) await tab.sees('li img[data-state="shown"]');
  const picture = await ben.page.$('li img');
  await ben.sees('nav button', /^anna$/);
  await ben.send('Hello Anna');
  await anna.sees('li', 'ben Hello Anna');
  await ben.sees('li', 'ben Hello Anna');
  assert.ok(await picture.evaluate((image) => image.isConnected && image.naturalWidth > 0)); // A new message does not reload it.
  await anna.page.reload();
  await anna.signIn('anna');
  await anna.click('nav button', 'ben');
  await anna.sees('li img[data-state="shown"]');
  await anna.sees('li', 'ben Hello Anna');
  assert.ok(await anna.page.$eval('#messages', (list) => list.scrollHeight - list.scrollTop - list.clientHeight < 2));
  await anna.shoot('tutorial');

  // Playwright keeps all its pages visible, so this one only says that it is hidden.
  const hide = (hidden) => ben.page.evaluate((value) =>
    Object.defineProperty(document, 'hidden', { value, configurable: true }).dispatchEvent(new Event('visibilitychange')), hidden);
  await hide(true);
  await anna.send('Are you there?');
  await ben.sees('li', 'Are you there?');
  await ben.accepted('/conversation/list', async () => { // After a reconnect, a timeline has reported all that it has seen.
    await ben.page.evaluate(() => window.wk.WKSDK.shared().connectManager.reConnect());
  });
  await ben.sees('nav button', 'anna (1)');
  await hide(false);
  await ben.sees('nav button', /^anna$/);

  await anna.submit('#new', { uid: 'ben' });
  await anna.page.$eval('#send input', (field) => { field.value = 'x'.repeat(800000); });
  await anna.submit('#send');
  await anna.submit('#new', { uid: 'chen' });
  await anna.sees('#failed p', 'Not sent to ben');
  await anna.click('#failed button', 'Discard');
  await anna.loses('#failed p', 'Not sent to ben');

  // The node refuses her token, and the back-end refuses her a new one.
  for (const route of ['**/route', '**/login']) await anna.page.route(route, (request) => request.fulfill({ status: 401, headers: { 'Access-Control-Allow-Origin': '*' } }));
  await anna.page.evaluate(() => window.wk.WKSDK.shared().connectManager.reConnect());
  await anna.sees('#sign-in', 'Sign in');
}

async function community(open) {
  const anna = await open('community.html', 'anna');
  const newLink = async () => {
    const before = await anna.page.textContent('#link');
    await anna.page.click('#invite');
    await anna.page.waitForFunction((old) => document.querySelector('#link').textContent !== old, before);
    return (await anna.page.getAttribute('#link', 'href')).replace(`${SITE}/`, '');
  };
  await anna.submit('#create', { name: 'Hiking' });
  await anna.sees('h2', 'Hiking');
  await anna.send('Be kind');
  await anna.send('Who comes on Sunday?');
  await anna.clickBeside('Be kind', 'Pin');
  await anna.sees('#pins li', 'Be kind');
  await anna.sees('#messages li', /Who comes.*Like/); // It is stored before Ben joins.
  const link = await newLink();

  const ben = await open(link, 'ben');
  await ben.page.setViewportSize(PHONE);
  await ben.sees('#join', 'Hiking. Members: 1');
  await ben.submit('#join');
  await ben.sees('#pins li', /^anna Be kind\s*$/);
  await anna.send('Welcome');
  await ben.sees('#messages li', 'Welcome');
  assert.equal(await ben.page.locator('#messages li').count(), 1);
  assert.ok(await ben.page.isHidden('#tools'));
  await anna.page.check('#history');
  await ben.clickBeside('Who comes', 'Like');
  await anna.sees('li button', 'Like 1');

  await ben.clickBeside('Who comes', 'Reply');
  await ben.submit('#reply', { text: 'I do' });
  await anna.sees('#messages li', /Who comes.*Replies: 1/);
  await anna.clickBeside('I do', 'Replied in a thread');
  await anna.sees('#root', 'Who comes on Sunday?');
  await anna.sees('#replies li', 'ben I do');
  await anna.submit('#reply', { text: 'See you at nine' });
  await ben.sees('#replies li', 'anna See you at nine');
  await ben.sees('#messages li', /Who comes.*Replies: 2/);
  assert.equal(await ben.page.locator('#messages li', { hasText: 'I do' }).count(), 0);
  assert.ok(await ben.page.evaluate(() => document.documentElement.scrollWidth <= innerWidth));
  await ben.sees('nav button', /^Hiking$/); // The reply counts as read.
  await ben.shoot('community-phone');

  await ben.clickBeside('Welcome', 'Quote');
  await anna.sees('#messages li', /Welcome.*ben Indeed/);
  await ben.send('Buy my boots');
  await anna.accepted('/group/member', () => anna.clickBeside('Buy my boots', 'Mute'));
  await ben.send('They are cheap');
  await ben.sees('li', 'not sent, reason 25');
  await anna.shoot('community');
  await anna.clickBeside('Be kind', 'Unpin');
  await ben.loses('#pins li', 'Be kind');
  await anna.clickBeside('Buy my boots', 'Ban');
  await ben.loses('nav button', 'Hiking');
  await (await open(link, 'ben')).sees('#error', 'This invitation does not work');
  await anna.clickBeside('Buy my boots', 'Remove');
  await anna.sees('li', 'ben (removed)');

  const replacement = await newLink();
  const chen = await open(link, 'chen');
  await chen.sees('#error', 'This invitation does not work');
  await chen.page.goto(`${SITE}/${replacement}`); // Only the hash changes, so he stays signed in.
  await chen.submit('#join');
  await chen.clickBeside('Who comes', 'Replies: 2');
  await chen.sees('#replies li', 'ben I do');
  await chen.sees('li', 'Indeed');
  await anna.clickBeside('Indeed', 'Purge');
  await chen.loses('li', 'Indeed');
  await chen.loses('li', 'ben I do');
  await anna.submit('#create', { name: 'Rowing' });
  await anna.sees('h2', 'Rowing');
  await anna.send('Ahoy');
  await anna.overtakes('/group/info', 'Hiking', 'Rowing');
}

async function liveStream(open) {
  const ben = await open('live.html', 'ben');
  await ben.send('First!');
  const guest = await open('live.html');
  await guest.sees('li', 'ben First!');
  assert.ok(await guest.page.isHidden('#send'));
  const anna = await open('moderator.html', 'anna');
  await anna.sees('#viewers', /^3 watching/);
  await anna.submit('#notice', { extra: 'Be kind' });
  for (const tab of [ben, guest]) await tab.sees('#notice', 'Be kind');
  await anna.submit('#slow', { seconds: '600' });
  await ben.sees('#rules', 'every 600 seconds');
  await ben.send('Second');
  await guest.sees('li', 'ben Second');
  await ben.send('Third');
  await ben.sees('li', 'Third not sent, reason 22');
  await anna.clickBeside('First!', 'Remove');
  await guest.sees('li', 'ben (removed)');
  await ben.shoot('live-stream');
  await anna.accepted('/group/member', () => anna.clickBeside('Second', 'Mute'));
  await anna.clickBeside('Second', 'Ban');
  await ben.sees('#notice', 'no longer in this room');
  await anna.sees('nav button', 'Unban ben');
  await anna.shoot('moderator');
  await anna.click('nav button', 'Unban ben');
  await anna.loses('nav button', 'Unban ben');
}

async function assistant(open) {
  assert.equal(await status('/webhook', []), 401);
  const anna = await open('assistant.html', 'anna');
  const begin = async (name) => {
    await anna.submit('#new', { name });
    await anna.sees('h2', name);
  };
  await begin('Travel');
  await anna.send('Where is Oslo?');
  await anna.sees('li', /message 1 of our chat. You wrote: Where is Oslo\?\s*$/);
  await anna.send(`Count ${'on '.repeat(3000)}`); // The answer would take longer than the test may.
  await anna.sees('li', /message 3 of our chat.*…$/);
  await anna.page.reload();
  await anna.signIn('anna');
  await anna.click('nav button', 'Travel');
  const before = await anna.find('li', /message 3 of our chat.*…$/).textContent();
  await anna.page.waitForFunction((n) => document.querySelector('li:last-child').textContent.length > n, before.length);
  await anna.page.click('#stop');
  await anna.sees('li', /message 3 of our chat.*cancelled$/);
  await begin('Cooking');
  await anna.send('Soup?');
  await anna.sees('li', /message 1 of our chat. You wrote: Soup\?\s*$/);
  assert.equal(await anna.page.locator('li').count(), 2);
  await anna.send('fail');
  await anna.sees('li', /^assistant\s+The model could not finish$/);
  await anna.send('Bread?'); // It joins the question that got no answer.
  await anna.sees('li', /message 3 of our chat. You wrote: fail\s+Bread\?\s*$/);
  await anna.shoot('assistant');
  await anna.overtakes('/profiles', 'Travel', 'Cooking');
}

// The number of messages that the desk's node has stored in a group, whoever may read them.
async function storedIn(channel_id) {
  const token = /^managerToken: (.*)$/m.exec(readFileSync('desk.yaml', 'utf8'))[1];
  const response = await fetch('http://127.0.0.1:5001/channel/messagesync',
    { method: 'POST', headers: { token }, body: JSON.stringify({ login_uid: 'ben', enforce: false, channel_id, channel_type: 2, limit: 10 }) });
  assert.equal(response.status, 200);
  return (await response.json()).messages.length;
}

async function supportDesk(open) {
  assert.equal(await status('/tickets/open', { subject: 'No token' }), 401);
  const ben = await open('agent.html', 'ben');
  const anna = await open('help.html', 'anna');
  const [opened] = await Promise.all([anna.page.waitForResponse(`${SITE}/tickets/open`), anna.submit('#new', { subject: 'My parcel\tis \u202dlate\u202c' })]);
  const { channel_id: ticket } = await opened.json();
  const stored = () => Promise.all([ticket, ticket.replace('ticket_', 'notes_')].map(storedIn));
  await ben.click('nav button', 'My parcel is late (1)');
  await ben.submit('#note', { text: 'The courier lost it' });
  const chen = await open('agent.html', 'chen');
  await chen.click('nav button', 'New note: My parcel is late (1)');
  await chen.sees('li.note', 'ben The courier lost it');
  await chen.loses('nav button', 'New note');
  await sleep(1100); // The page sorts by whole seconds, and the reply must come after the note.
  await ben.send('We will send a new one');
  await anna.sees('li', 'ben We will send a new one');
  await chen.sees('li.note + li:not(.note)', 'ben We will send a new one');
  await chen.shoot('agent');
  await anna.shoot('help');
  assert.equal(await anna.page.locator('li').count(), 2);

  const customer = await open('agent.html', 'anna');
  await customer.click('nav button', 'My parcel is late');
  await customer.sees('#error', 'channel_not_accessible');
  await customer.sees('li', 'We will send a new one');
  assert.equal(await customer.page.locator('li.note').count(), 0);
  await customer.submit('#delete');
  await customer.sees('#error', 'Only agents');
  assert.deepEqual(await stored(), [2, 1]);
  await ben.submit('#delete');
  for (const tab of [anna, ben, chen]) await tab.loses('nav button', 'My parcel is late');
  await chen.loses('li', 'The courier lost it');
  while (String(await stored()) !== '0,0') await sleep(100); // manual.py limits the time.
}

// The reader's own app: it has the two lines that go-live.md shows, and signs tokens with the server's key.
function serveApp() {
  const lines = readFileSync(new URL('../../docs/start/go-live.md', import.meta.url), 'utf8').match(/^ {2}<script.*\n.*/m)[0];
  const key = readFileSync('/mnt/page/app.key', 'utf8').trim();
  const part = (object) => Buffer.from(JSON.stringify(object)).toString('base64url');
  return createServer({ key: readFileSync('app.pem'), cert: readFileSync('app.crt') }, (request, response) => {
    if (request.url !== '/chat-token') return response.setHeader('Content-Type', 'text/html').end(`<!doctype html>${lines}`);
    const [uid, iat] = [new URL(request.headers.referer).pathname.slice(1), Math.floor(Date.now() / 1000)];
    const signed = `${part({ alg: 'HS256' })}.${part({ sub: uid, aud: 'chat', iat, exp: iat + 3600 })}`;
    return response.end(JSON.stringify({ uid, token: `${signed}.${createHmac('sha256', key).update(signed).digest('base64url')}` }));
  }).listen(3443, '127.0.0.1').unref();
}

// One visit to that app. It finds the messages of all earlier visits and the picture of the first, and adds its own messages.
async function goLive(open) {
  const visit = Number(process.env.VISIT);
  await once(serveApp(), 'listening');
  const [anna, ben] = [new ElementTab((await open('anna')).page), new ElementTab((await open('ben')).page)];
  await Promise.all([anna.sees('#me', 'anna'), ben.sees('#me', 'ben')]);
  await (visit === 1 ? anna.startChat('ben') : anna.choose('ben'));
  await anna.send(`Question ${visit}`);
  if (visit === 1) await anna.attach(PICTURE);
  await ben.choose('anna');
  await ben.send(`Answer ${visit}`);
  for (let n = 1; n <= visit; n++) {
    await Promise.all([anna, ben].flatMap((tab) => [tab.sees('.message', `Question ${n}`), tab.sees('.message', `Answer ${n}`)]));
  }
  await ben.find('.picture').scrollIntoViewIfNeeded();
  await ben.sees('.picture[data-state="shown"]');
}

// The same two pages chat, without a reload, until the file `enough` appears. `rounds` says how far they are.
async function keepChatting(open) {
  await once(serveApp(), 'listening');
  const [anna, ben] = [new ElementTab((await open('anna')).page), new ElementTab((await open('ben')).page)];
  await Promise.all([anna.sees('#me', 'anna'), ben.sees('#me', 'ben')]);
  await anna.startChat('ben');
  for (let round = 1; !existsSync('enough'); round++) {
    const began = Date.now();
    await anna.send(`Question ${round}.`);
    if (round === 1) await ben.choose('anna');
    await ben.sees('.message', `Question ${round}.`);
    await ben.send(`Answer ${round}.`);
    await anna.sees('.message', `Answer ${round}.`);
    if (Date.now() - began > 5000) console.log(`Round ${round} took ${Date.now() - began} ms.`);
    writeFileSync('rounds', '.', { flag: 'a' });
    await sleep(2000);
  }
  await anna.attach(PICTURE);
  await ben.find('.picture').scrollIntoViewIfNeeded();
  await ben.sees('.picture[data-state="shown"]');
}

const steps = { 'keep-chatting': keepChatting, 'first-page': firstPage, element, tutorial, 'go-live': goLive, marketplace, community, 'live-stream': liveStream, assistant, 'support-desk': supportDesk }[process.argv[2]];

await withBrowser(async (context) => {
  const errors = [];
  context.setDefaultTimeout(WAIT_MS);
  context.on('weberror', (event) => errors.push(event.error().stack));
  context.on('dialog', (dialog) => dialog.accept('Indeed'));
  try {
    await steps(async (file, uid) => {
      const tab = new Tab(await context.newPage());
      await tab.page.goto(`${SITE}/${file}`);
      if (uid) await tab.signIn(uid);
      return tab;
    });
  } catch (error) {
    for (const page of context.pages()) console.error(page.url(), JSON.stringify((await page.innerText('body')).slice(0, 400)));
    console.error(errors.join('\n'));
    throw error;
  }
});
