// The sign-in and the connection of <wkim-chat> and <wkim-unread> across tabs. ONLY=word runs the tests with that word in their name.
// Playwright keeps every tab visible and none for the Back button, so these tests raise the browser's events for those themselves.
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import http from 'node:http';
import { createRequire } from 'node:module';
import path from 'node:path';
import { compileScript, parse } from 'vue/compiler-sfc';
import { freePorts, repository, sleep } from '../sdk/server.mjs';
import { summary, test } from '../sdk/suite.mjs';
import { notIn, runCases, withBrowser } from './browser.mjs';
import { eventually, say } from './chatdemo.mjs';
import { Host } from './host.mjs';
import { PUSH_SERVICE, newKey, subscriptionOf } from './push_service.mjs';
import { attach, badge, chatIn, heard, remaining, row, set, shows, showsNow, visit } from './visit.mjs';

const TABS = Number(process.env.TABS ?? 11); // One more than a user's connections. make perf-element has twenty.
const pushed = [];
const [pushPort] = await freePorts(1);
const pusher = http.createServer(async (request, response) => {
  pushed.push(Buffer.concat(await request.toArray()).toString());
  response.end();
}).listen(pushPort, '127.0.0.1');
const host = await Host.start({ push: { httpAddr: `http://127.0.0.1:${pushPort}` } });
host.files.set('/worker.js', ['text/javascript', '']).set('/push.js', ['text/javascript', PUSH_SERVICE]);
const scene = { host };

const CHAT = '<wkim-chat token-url="/chat-token" user="seller"></wkim-chat>';
const BADGE = '<wkim-unread token-url="/chat-token"></wkim-unread>';
const signIns = (uid) => host.signed.filter((one) => one.uid === uid).length;
const login = (page, uid) => page.evaluate((name) => fetch(`/login/${name}`).then(() => {}), uid);
const counts = (page, total) => eventually(() => page.getAttribute('wkim-unread', 'count'), String(total));
const says = (page, text) => eventually(() => page.locator('wkim-chat [role=alert]:visible').allTextContents(), [text]);
const raise = (page, type) => page.evaluate((name) => dispatchEvent(new PageTransitionEvent(name, { persisted: true })), type);
const hide = (page, hidden = true) => page.evaluate((value) => {
  Object.defineProperty(document, 'hidden', { value, configurable: true });
  document.dispatchEvent(new Event('visibilitychange'));
}, hidden);

/** Runs `use` with a tab for each body or address, as this user of the app. */
async function tabs(uid, origin, bodies, use) {
  await scene.context.addCookies([{ name: 'user', value: uid, url: origin, httpOnly: true }]);
  const next = (pages) => {
    const body = bodies[pages.length];
    return body ? visit(scene, body.startsWith('http') ? body : host.page(origin, body), (page) => next([...pages, page])) : use(...pages);
  };
  return next([]);
}

/** A page without a Content-Security-Policy. */
function plainPage(origin, body, headers) {
  const name = `/page${host.files.size}`;
  host.files.set(name, ['text/html', `<!doctype html><link rel="stylesheet" href="/app.css"><script src="/listen.js"></script>${body}`, undefined, headers]);
  return origin + name;
}

const MOUNTS = {
  jsx: `import { createRoot } from 'react-dom/client'; import { flushSync } from 'react-dom';
    const root = createRoot(document.querySelector('main'));
    window.render = (seller) => flushSync(() => root.render(<Chat seller={seller} onUnread={(total) => { window.total = total; }} />));`,
  vue: `import { h, render } from 'vue';
    window.render = (seller) => render(h('div', [h(Chat, { seller, onUnread: (total) => { window.total = total; } })]), document.querySelector('main'));`,
};

/** The manual's component, in an app that has rendered it before the element's script arrives. */
async function snippet(language, uid) {
  const manual = await readFile(path.join(repository, 'docs/features/element.md'), 'utf8');
  let code = manual.split(`\`\`\`${language}\n`)[1].split('```')[0];
  if (language === 'vue') {
    const templateParseOptions = { isCustomElement: (tag) => tag.startsWith('wkim-') };
    code = compileScript(parse(code, { templateParseOptions }).descriptor, { id: 'chat', inlineTemplate: true }).content;
  }
  const resolveDir = path.join(repository, 'examples/react/');
  const { outputFiles } = createRequire(resolveDir)('esbuild').buildSync({ bundle: true, write: false, jsx: 'automatic',
    stdin: { contents: `${code.replace('export default', 'const Chat =')};${MOUNTS[language]}`, loader: 'jsx', resolveDir },
    nodePaths: [path.join(repository, 'test/browser/node_modules')], define: { 'process.env.NODE_ENV': '"production"' } });
  host.files.set(`/${language}.js`, ['text/javascript', outputFiles[0].text]);
  for (const from of ['seller', 'courier']) await host.write(from, uid, from);
  await tabs(uid, host.other, [plainPage(host.other, `<main></main><script src="/${language}.js"></script>`)], async (page) => {
    await page.evaluate((script) => {
      window.render('seller');
      return import(script).then(() => {});
    }, `${host.api}/chat/embed.js`);
    await showsNow(page, 'seller');
    await eventually(() => page.evaluate(() => window.total), 1);
    await page.evaluate(() => window.render('courier'));
    await showsNow(page, 'courier');
    assert.deepEqual(await heard(page, 'error'), []);
  });
}

async function signOutInAnotherTab(origin, uid) {
  await host.write('seller', uid, 'Secret');
  // This route goes on naming the user, as an app does that has its sign-in in each tab's memory.
  const stubborn = `<wkim-chat token-url="/token/${uid}" user="seller"></wkim-chat>`;
  await tabs(uid, origin, [stubborn, BADGE], async (first, second) => {
    await showsNow(first, 'Secret');
    await (await chatIn(first)).fill('#compose', 'Unfinished');
    await second.$eval('wkim-unread', (one) => one.signOut());
    await says(first, 'You are signed out.');
    const before = signIns(uid);
    await set(first, { 'token-url': `/token/${uid}` });
    await eventually(() => signIns(uid) > before, true);
    await eventually(() => host.connections(uid), 0);
    for (const page of [first, second]) await eventually(() => remaining(page, ['Secret', 'Unfinished']), []);
    assert.equal(await first.locator('wkim-chat iframe').count(), 0);
    await first.click('wkim-chat button');
    await showsNow(first, 'Secret');
    assert.equal(await (await chatIn(first)).inputValue('#compose'), '');
  });
}

/** The moments at which the element asks the app again. */
const MOMENTS = {
  async 'after Back'(page) {
    await raise(page, 'pagehide');
    assert.equal(await page.isVisible('wkim-chat iframe'), false);
    await raise(page, 'pageshow');
  },
  'when its tab becomes visible': (page) => hide(page).then(() => hide(page, false)),
  async 'when a pop-up opens'(page) {
    await set(page, { class: 'gone' });
    await eventually(async () => (await (await chatIn(page)).evaluate(() => document.querySelector('.link-line')?.dataset.state)), 'connecting');
    await set(page, { class: null });
  },
  'when it reconnects': () => host.sockets.forEach((socket) => socket.destroy()),
};

async function asksAgain(cause, uid) {
  // A chat shows its messages before it is connected, and until then there is no connection that could rest or break.
  const moment = async (page) => {
    await (await chatIn(page)).waitForSelector('.link-line[data-state="online"]', { state: 'attached' });
    await cause(page);
  };
  for (const one of [uid, `${uid}2`]) await host.write('seller', one, `For ${one}.`);
  await tabs(uid, host.same, [CHAT], async (page) => {
    const chat = await chatIn(page);
    await badge(page, 0);
    await chat.fill('#compose', 'Unfinished');
    Object.assign(host, { tokenStatus: 503, tokenFailures: 0 });
    await moment(page);
    await eventually(() => host.tokenFailures > 0, true);
    await host.write('seller', uid, 'Later');
    await shows(chat, `For ${uid}.`, 'Later');
    assert.deepEqual([await chat.inputValue('#compose'), await page.isVisible('wkim-chat iframe'), await heard(page, 'error')], ['Unfinished', true, []]);
    // The element's own retry must not be what finds the next user.
    const before = signIns(uid);
    host.tokenStatus = undefined;
    await eventually(() => signIns(uid) > before, true);
    await login(page, `${uid}2`);
    await moment(page);
    await showsNow(page, `For ${uid}2.`);
    await eventually(() => remaining(page, [`For ${uid}.`, 'Unfinished']), []);
    await badge(page, 0);
    await login(page, '');
    await moment(page);
    await says(page, 'Sign in to use the chat.');
    await eventually(async () => [await host.connections(uid), await host.connections(`${uid}2`)], [0, 0]);
  }).finally(() => { host.tokenStatus = undefined; });
}

const tests = {
  'signOut() ends the sign-in in another tab on the same site': () => signOutInAnotherTab(host.same, 'olga'),
  'signOut() ends the sign-in in another tab on the other site': () => signOutInAnotherTab(host.other, 'otto'),
  ...Object.fromEntries(Object.entries(MOMENTS).map(([name, moment], i) => [`it asks again ${name}`, () => asksAgain(moment, `asked${i}x`)])),

  async 'a tab that finds another user tells the others'() {
    for (const uid of ['tina', 'tom']) await host.write('seller', uid, `For ${uid}`);
    await tabs('tina', host.other, [CHAT], async (first) => {
      await showsNow(first, 'For tina');
      await tabs('tom', host.other, [BADGE], () => showsNow(first, 'For tom'));
    });
  },

  async 'the next user does not see which chat was open'() {
    await host.write('lawyer', 'vera', 'For vera');
    for (const uid of ['vera', 'vince']) await host.write('seller', uid, `Hello ${uid}`);
    await tabs('vera', host.other, ['<wkim-chat token-url="/chat-token"></wkim-chat>'], async (page) => {
      const become = (uid) => login(page, uid).then(() => set(page, { 'token-url': '/chat-token' }));
      await page.$eval('wkim-chat', (one) => one.addEventListener('select', ({ detail }) => (window.selections ??= []).push(detail)));
      await (await chatIn(page)).click(row('lawyer'));
      await showsNow(page, 'For vera');
      await become('vince');
      await eventually(() => page.evaluate(() => window.selections), ['user:lawyer', '']);
      assert.equal(await page.getAttribute('wkim-chat', 'selected'), null);
      // A chat that the app has selected stays, as for a link that leads through a sign-in.
      await set(page, { selected: 'user:seller' });
      await showsNow(page, 'Hello vince');
      await become('vera');
      await showsNow(page, 'Hello vera');
      await (await chatIn(page)).click(row('lawyer'));
      await showsNow(page, 'For vera');
      await page.$eval('wkim-chat', (one) => one.signOut());
      await eventually(() => page.getAttribute('wkim-chat', 'selected'), null);
    });
  },

  async 'an app whose new token ends the old one keeps its chats'() {
    const chat = (peer) => `<wkim-chat token-url="/registered/lena" user="${peer}" id="${peer}"></wkim-chat>`;
    await tabs('lena', host.other, [chat('seller'), chat('courier')], async (...pages) => {
      for (const lines of [['One'], ['One', 'Two']]) {
        await MOMENTS['when its tab becomes visible'](pages[0]);
        for (const peer of ['seller', 'courier']) await host.write(peer, 'lena', lines.at(-1));
        for (const page of pages) await showsNow(page, ...lines);
      }
      assert.deepEqual([await heard(pages[0], 'error', 'seller'), await heard(pages[1], 'error', 'courier')], [[], []]);
    });
  },

  async 'a token that is overtaken or late ends no chat, but a sign-in elsewhere does'() {
    await host.write('seller', 'oriel', 'One');
    await tabs('oriel', host.other, [host.page(host.other, '')], async (page) => {
      const app = { overtaken: 3, lateMs: 0 };
      await page.exposeFunction('newToken', async () => {
        const session = await host.register('oriel');
        if (app.overtaken-- > 0) await host.register('oriel');
        await sleep(app.lateMs);
        return session;
      });
      await page.evaluate(() => {
        Object.assign(document.body.appendChild(document.createElement('wkim-chat')), { token: () => window.newToken() }).setAttribute('user', 'seller');
      });
      const online = async () => (await chatIn(page)).waitForSelector('.link-line[data-state="online"]', { state: 'attached' });
      await showsNow(page, 'One');
      await online();
      const sockets = host.socketsOpened;
      app.lateMs = 2000;
      await page.$eval('wkim-chat', (chat) => { chat.token = () => window.newToken(); });
      await eventually(() => host.socketsOpened > sockets, true);
      await online();
      await host.write('seller', 'oriel', 'Two');
      await showsNow(page, 'One', 'Two');
      assert.deepEqual(await heard(page, 'error'), []);
      // A request that is refused would make the element ask the app, and so sign it in again.
      await eventually(() => host.unread('oriel'), 0);
      await page.route(`${host.api}/**`, (route) => route.abort());
      await host.register('oriel');
      await eventually(async () => (await heard(page, 'error')).map(({ code }) => code), ['session_ended']);
      await page.unrouteAll();
      Object.assign(app, { overtaken: Infinity, lateMs: 0 });
      await page.click('wkim-chat button');
      await eventually(async () => (await heard(page, 'error')).map(({ code }) => code), ['session_ended', 'token_refused']);
    });
  },

  async 'setting token and attributes again and again disturbs nothing'() {
    await host.write('seller', 'rena', 'Hello');
    await tabs('rena', host.other, [host.page(host.other, '')], async (page) => {
      const start = Date.now();
      await page.evaluate(() => {
        const chat = document.body.appendChild(document.createElement('wkim-chat'));
        const slowly = () => new Promise((done) => { setTimeout(done, 200); }).then(() => fetch('/chat-token')).then((answer) => answer.json());
        setInterval(() => {
          Object.assign(chat, { token: () => slowly(), texts: { retry: 'Again' } });
          for (const name of ['user', 'offline']) chat.setAttribute(name, name === 'user' ? 'seller' : '');
        }, 20);
      });
      const chat = await chatIn(page);
      await badge(page, 0);
      await chat.fill('#compose', 'Unfinished');
      const [field, sockets, asked] = [await chat.$('#compose'), host.socketsOpened, signIns('rena')];
      await eventually(() => signIns('rena') >= asked + 3, true);
      assert.deepEqual([await field.evaluate((one) => one.isConnected && one.value), host.socketsOpened, await heard(page, 'error')], ['Unfinished', sockets, []]);
      assert.ok(signIns('rena') <= (Date.now() - start) / 1000 + 3, `the app was asked ${signIns('rena')} times`);
      await login(page, 'rudi');
      await host.write('seller', 'rudi', 'Next');
      await showsNow(page, 'Next');
    });
  },

  "the manual's React component works, although it is rendered before the script": () => snippet('jsx', 'rea'),
  "the manual's Vue component works, although it is rendered before the script": () => snippet('vue', 'vic'),

  async 'faded, shrunk, clipped or covered, it marks nothing as read'() {
    const ways = ['opacity: 0; pointer-events: none', 'filter: opacity(0)', 'transform: scale(0)', 'clip-path: inset(100%)', 'height: 0; overflow: hidden',
      'position: relative; z-index: -1'];
    host.files.set('/unseen.css', ['text/css', `${ways.map((way, i) => `.way${i} { ${way} }`).join('')} main { background: white } wkim-chat { height: 20em }`]);
    const body = `<link rel="stylesheet" href="/unseen.css"><wkim-chat token-url="/token/witness" user="seller" id="w"></wkim-chat><main><div>${CHAT}</div></main>`;
    await tabs('una', host.same, [body], async (page) => {
      await badge(page, 0);
      for (const [i, way] of ways.entries()) {
        await set(page, { class: `way${i}` }, 'main > div');
        await sleep(20); // A message makes the element look at itself, unless it has done so in the last 10 ms.
        await host.write('seller', 'una', way);
        await badge(page, 1);
        // While the visible element reads a message, the other has the time to do whatever it would do.
        await host.write('seller', 'witness', 'Seen');
        await eventually(() => host.unread('witness'), 0);
        assert.deepEqual([way, await host.unread('una')], [way, 1]);
        await set(page, { class: null }, 'main > div');
        await eventually(() => host.unread('una'), 0, `${way}: it is read once it is in view`);
        await badge(page, 0);
      }
    });
  },

  async 'no picture enters the HTTP cache'() {
    await tabs('pia', host.same, [CHAT], async (page) => {
      await badge(page, 0);
      await attach(await chatIn(page));
      await eventually(async () => (await host.stored('seller', 'pia')).length, 1);
      await page.reload();
      const image = await (await chatIn(page)).waitForSelector('.picture[data-state="shown"][src^="http"]');
      const source = await image.getAttribute('src');
      await page.$eval('wkim-chat', (chat) => chat.signOut());
      const cached = (url) => page.evaluate((one) => fetch(one, { cache: 'only-if-cached', mode: 'same-origin' }).then(({ ok }) => ok, () => false), url);
      assert.deepEqual([await cached(`${host.same}/im/chat/embed.js`), source.startsWith(host.same), await cached(source)], [true, true, false]);
    });
  },

  async 'a user lists their devices and signs another browser out, unless the app hides that'() {
    const listed = async () => (await host.node.post('/device/list', { uid: 'dora' })).devices;
    const rows = (chat) => chat.locator('.device').evaluateAll((all) => all.map((one) => one.innerText.split('\n').filter((line) => line && !line.startsWith('Signed in'))));
    await host.node.post('/user/token', { uid: 'dora', token: 'of-the-phone', device_flag: 0, device_id: 'phone' });
    await host.node.post('/user/token', { uid: 'dora', token: 'of-the-laptop', device_flag: 1, device_id: 'laptop ü' });
    host.files.set('/laptop', ['application/json', JSON.stringify({ uid: 'dora', token: 'of-the-laptop', device_id: 'laptop ü' })]);
    await host.write('seller', 'dora', 'Hello');
    // The two origins stand for two browsers. The app names the one, and the element the other.
    await visit(scene, host.page(host.other, '<wkim-chat token-url="/laptop" user="seller"></wkim-chat>'), async (laptop) => {
      await shows(await chatIn(laptop), 'Hello');
      await tabs('dora', host.same, ['<wkim-chat token-url="/chat-token"></wkim-chat>'], async (page) => {
        const ownId = () => eventually(async () => (await listed()).filter(({ online }) => online).length, 2)
          .then(listed).then((all) => all.find(({ own_token: isNamed }) => !isNamed).device_id);
        const before = await ownId();
        await page.reload();
        const chat = await chatIn(page);
        await chat.waitForSelector('.me [data-state="online"]');
        assert.equal(await ownId(), before, 'a reload is the same device');
        await chat.click('#account');
        const [own, phone] = [['Browser', 'This device'], ['Mobile app', 'phone', 'offline', 'Sign out']];
        await eventually(() => rows(chat), [own, ['Browser', 'laptop ü', 'online', 'Sign out'], phone]);
        for (const target of ['[data-device="laptop ü"] button', 'dialog .primary']) await chat.click(target);
        await says(laptop, 'You are signed out.');
        assert.deepEqual([await rows(chat), (await heard(laptop, 'error')).map(({ code }) => code)], [[own, phone], ['session_ended']]);
        await eventually(async () => (await listed()).map(({ device_id: id }) => id), [before, 'phone']);
        await laptop.reload();
        await eventually(async () => (await heard(laptop, 'error')).map(({ code }) => code), ['token_refused']);
        await set(page, { hide: 'devices' });
        await chat.waitForSelector('dialog', { state: 'detached' });
        await chat.click('#account');
        await chat.waitForSelector('#edit-profile');
        assert.equal(await chat.locator('#devices').count(), 0);
      });
    });
  },

  async 'an invitation has nothing of the address, and stays answered until it is opened again'() {
    const guests = host.page(host.other, '<wkim-chat token-url="/token/gast"></wkim-chat>');
    await host.node.group('club', ['ivo']);
    await host.node.post('/group/member', { channel_id: 'club', member: 'ivo', role: 'owner' });
    let link;
    await tabs('ivo', host.other, [host.page(host.other, '<wkim-chat token-url="/chat-token" group="club"></wkim-chat>') + '?login=abc#/orders'], async (page) => {
      const chat = await chatIn(page);
      for (const button of ['#members', '#invite-link', '#new-link', 'dialog form [type=submit]']) await chat.click(button);
      await eventually(async () => (await chat.inputValue('#invite-url')).split('&')[0], `${host.other}/#wkim-join?channel=club`);
      await set(page, { 'invite-url': new URL(guests).pathname });
      await page.keyboard.press('Escape');
      await chat.click('#invite-link');
      await eventually(async () => (link = await chat.inputValue('#invite-url')).split('#')[0], guests);
    });
    await visit(scene, link, async (page) => {
      const leave = async () => {
        await (await chatIn(page)).click('#leave-invitation');
        await (await chatIn(page)).waitForSelector('.nothing');
      };
      const openings = [
        () => page.evaluate((href) => Object.assign(document.createElement('a'), { href }).click(), link),
        () => page.goto(`${host.other}/login/gast`).then(() => page.goto(link)),
        // A router shows another page without the element, and then follows the link.
        () => page.$eval('wkim-chat', (chat, href) => {
          chat.remove();
          history.pushState(null, '', '/orders');
          history.pushState(null, '', href);
          document.body.append(document.createElement('wkim-chat'));
          document.body.lastChild.setAttribute('token-url', chat.getAttribute('token-url'));
        }, link)];
      for (const open of openings) await leave().then(open);
      await (await chatIn(page)).click('#join');
      await (await chatIn(page)).waitForSelector('#compose');
      await page.reload();
      const chat = await chatIn(page);
      await chat.waitForSelector(row('club', 2));
      assert.deepEqual([await chat.locator('.invitation').count(), page.url()], [0, link]);
    });
  },

  async 'with offline, a reload without a network shows the chat, and it recovers'() {
    await host.write('seller', 'nora', 'Kept');
    await tabs('nora', host.same, [CHAT.replace('>', ' offline>')], async (page) => {
      await showsNow(page, 'Kept');
      await (await chatIn(page)).evaluate(() => navigator.serviceWorker.ready.then(() => {}));
      const [{ payload }] = (await host.node.history('nora', 'seller', 1)).messages;
      await eventually(() => remaining(page, [payload]), [payload]);
      host.isCut = true;
      host.cutSockets();
      await page.reload();
      await showsNow(page, 'Kept');
      await say(await chatIn(page), 'Written offline');
      await host.write('seller', 'nora', 'Meanwhile');
      host.isCut = host.refusesSockets = false;
      await page.evaluate(() => dispatchEvent(new Event('online')));
      await showsNow(page, 'Kept', 'Meanwhile', 'Written offline');
      await eventually(() => host.contents('seller', 'nora'), ['Kept', 'Meanwhile', 'Written offline']);
      await page.$eval('wkim-chat', (chat) => chat.signOut());
      host.isCut = true;
      await page.reload();
      await says(page, 'The chat is not available at the moment.');
    }).finally(() => { host.isCut = false; });
  },

  async 'an app with a Cross-Origin-Embedder-Policy shows the chat'() {
    await host.write('seller', 'iso', 'Isolated');
    for (const headers of [{ 'Cross-Origin-Embedder-Policy': 'require-corp', 'Cross-Origin-Opener-Policy': 'same-origin' },
      { 'Cross-Origin-Embedder-Policy': 'credentialless' }]) {
      const url = plainPage(host.other, `<script type="module" src="${host.api}/chat/embed.js"></script>${CHAT}`, headers);
      await tabs('iso', host.other, [url], async (page) => {
        await showsNow(page, 'Isolated');
        await badge(page, 0);
        assert.deepEqual(await heard(page, 'error'), []);
      });
    }
  },

  async 'the badge follows messages and reads, and loads no chat'() {
    await tabs('bea', host.other, [host.page(host.other, BADGE, 'unread.js')], async (page) => {
      await badge(page, 0);
      await eventually(() => host.connections('bea'), 1);
      const shown = () => page.$eval('wkim-unread', (one) => one.checkVisibility() && one.shadowRoot.textContent);
      assert.equal(await shown(), false);
      for (let i = 0; i < 100; i++) await host.write('seller', 'bea', 'Hello');
      await counts(page, 100);
      assert.equal(await shown(), '99+');
      await host.node.post('/conversations/setUnread', { uid: 'bea', channel_id: 'seller', channel_type: 1, unread: 2 });
      await eventually(shown, '2');
      host.sockets.forEach((socket) => socket.destroy());
      await host.write('seller', 'bea', 'Meanwhile');
      await eventually(shown, '3');
      const addresses = await Promise.all((await page.frames()).map((frame) => frame.evaluate(() => location.href)));
      assert.deepEqual(addresses.filter((address) => address.includes('frame.html')), []);
    });
  },

  async "chats that share the connection get each other's messages, and only their own rooms"() {
    await host.node.post('/channel', { channel_id: 'stage', channel_type: 9, open: 1 });
    const room = '<wkim-chat token-url="/chat-token" room="stage"></wkim-chat>';
    await tabs('sam', host.other, [CHAT, '<wkim-chat token-url="/chat-token"></wkim-chat>', room, room], async (...pages) => {
      const [direct, list, first, second] = await Promise.all(pages.map((page) => chatIn(page)));
      await say(direct, 'One');
      await direct.waitForSelector('.message.mine[data-state="sent"]');
      await list.click(row('seller'));
      await say(list, 'Two');
      for (const chat of [direct, list]) await shows(chat, 'One', 'Two');
      await say(first, 'Bravo');
      for (const chat of [first, second]) await shows(chat, 'Bravo');
      await set(pages[2], { room: null, user: 'seller' });
      await shows(first, 'One', 'Two');
      await host.write('seller', 'stage', 'Encore', 9);
      await shows(second, 'Bravo', 'Encore');
      await host.write('seller', 'sam', 'Three');
      await shows(list, 'One', 'Two', 'Three');
      assert.deepEqual([await list.locator('.chat-row').count(), await host.connections('sam')], [1, 1]);
    });
  },

  async 'many tabs share one connection, also when its holder closes, freezes or hangs'() {
    const url = host.page(host.same, `${BADGE}${CHAT}<wkim-chat token-url="/chat-token" user="courier" id="popup" class="gone"></wkim-chat>`);
    await scene.context.addCookies([{ name: 'user', value: 'max', url: host.same, httpOnly: true }]);
    const [pages, lines] = [[], []];
    // The last tab is in front, and all of them count a message for the closed pop-up.
    const works = async (text) => {
      await say(await chatIn(pages.at(-1)), text);
      lines.push(text);
      await eventually(() => host.contents('seller', 'max'), lines);
      await showsNow({ frameLocator: () => pages.at(-1).frameLocator('wkim-chat iframe >> nth=0') }, ...lines);
      await host.write('courier', 'max', text);
      for (const page of pages) await counts(page, lines.length);
    };
    try {
      for (let i = 0; i < TABS; i++) {
        if (i) await hide(pages.at(-1));
        pages.push(await scene.context.newPage());
        await pages[i].goto(url);
        await badge(pages[i], 0);
      }
      await works('With all tabs');
      await eventually(() => host.connections('max'), 1);
      host.forwarded = [];
      await works('Once more');
      // A resting pop-up may still be drawn meanwhile, but no resting chat follows the messages.
      const fetches = host.forwarded.filter(({ url: route }) => /conversations?\/(unread|list)|route/.test(route));
      assert.ok(fetches.length <= 2, `two messages have caused ${fetches.map((one) => one.url)}`);
      // Playwright keeps a tab from being frozen, so the debugger stops it.
      const stop = async (page) => {
        const session = await scene.context.newCDPSession(page);
        const paused = new Promise((done) => { session.once('Debugger.paused', done); });
        for (const command of ['Debugger.enable', 'Debugger.pause']) await session.send(command);
        await paused; // The elements' timers run the next statement.
      };
      const ends = {
        'After a close': (page) => page.close(),
        'After a freeze': (page) => page.evaluate(() => document.dispatchEvent(new Event('freeze'))).then(() => stop(page)),
        'After a hang': stop, // This one says nothing, and has last claimed to be visible.
      };
      for (const [text, end] of Object.entries(ends)) {
        const sockets = host.socketsOpened;
        await end(pages.pop());
        await hide(pages.at(-1), false);
        await works(text);
        assert.ok(host.socketsOpened > sockets, `${text}, no other tab has connected`);
      }
      assert.deepEqual(host.forwarded.filter(({ status }) => status === 429), []);
      assert.deepEqual((await Promise.all(pages.flatMap((page) => [heard(page, 'error'), heard(page, 'error', 'popup')]))).flat(), []);
    } finally {
      for (const page of scene.context.pages()) if (page.url() === url) await page.close();
    }
  },

  async 'push reaches a hidden tab, and ends with the sign-in'() {
    const key = newKey();
    const devices = async () => (await host.node.post('/push/devices', { uid: 'paul' })).devices.map(({ provider }) => provider);
    await tabs('paul', host.other, [`<script src="/push.js"></script>${BADGE}${CHAT}`], async (page) => {
      const register = () => page.$eval('wkim-chat', (chat, given) => chat.registerPush(given), key);
      await assert.rejects(register(), /Register a service worker/);
      await visit(scene, plainPage(host.other, ''), (other) => other.evaluate(() => navigator.serviceWorker.register('/worker.js').then(() => {})));
      for (let i = 0; i < 2; i++) await register();
      assert.deepEqual(await devices(), ['web']);
      await eventually(() => host.connections('paul'), 1);
      await hide(page);
      await eventually(() => host.connections('paul'), 0);
      await host.write('seller', 'paul', 'While away');
      await eventually(() => pushed.filter((body) => body.includes('push.example.com')).length, 1);
      await hide(page, false);
      await showsNow(page, 'While away');
      await page.$eval('wkim-unread', (one) => one.signOut());
      assert.deepEqual(await devices(), []);
      // Without signOut(), the next page has no token of the user, and so ends the subscription itself.
      await page.click('wkim-chat button');
      await register();
      await login(page, '');
      await page.reload();
      await eventually(() => page.evaluate(() => Object.keys({ ...localStorage, ...sessionStorage }).filter((name) => /subscription|wkim-push/.test(name))), []);
    });
  },

  async 'push outlasts a new token, the end of the subscription and a new key'() {
    const endpoints = async () => (await host.node.post('/push/devices', { uid: 'pia' })).devices.map(({ endpoint }) => endpoint);
    await visit(scene, plainPage(host.other, ''), (other) => other.evaluate(() => navigator.serviceWorker.register('/worker.js').then(() => {})));
    await visit(scene, host.page(host.other, `<script src="/push.js"></script>${BADGE.replace('/chat-token', '/registered/pia')}`), async (page) => {
      const register = (key) => page.$eval('wkim-unread', (badge, given) => badge.registerPush(given), key);
      const agree = (key) => eventually(async () => {
        const [own, registered] = [await subscriptionOf(page), await endpoints()];
        return [own.key, registered.length, registered[0] === own.endpoint];
      }, [key, 1, true]);
      const [first, second] = [newKey(), newKey()];
      await register(first);
      for (const change of [() => {}, () => delete sessionStorage.subscription]) {
        await page.evaluate(change);
        await page.reload();
        await page.waitForSelector('wkim-unread[count]', { state: 'attached' }); // The new token has ended the registration.
        await agree(first);
      }
      await assert.rejects(register('typo'), /malformed/);
      await agree(first);
      await register(second);
      await agree(second);
      await page.$eval('wkim-unread', (badge) => badge.signOut());
      assert.deepEqual(await endpoints(), []);
    });
  },
};

notIn(['firefox', 'webkit'], 'a way to freeze a tab', tests['many tabs share one connection, also when its holder closes, freezes or hangs']);

try {
  await withBrowser(async (context) => {
    scene.context = context;
    await runCases(tests);
  });
  await test('the node ends in order', async () => assert.deepEqual([await host.node.stop(), await host.node.report()], [0, '']));
} finally {
  await host.end();
  pusher.close().closeAllConnections();
}
process.exit(summary());
