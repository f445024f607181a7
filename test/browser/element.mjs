// <wkim-chat> in an app's pages, in any of the three browsers. Each test has a tab and users of its own. ONLY=word runs the tests with that word in their name.
import assert from 'node:assert/strict';
import { readFile } from 'node:fs/promises';
import { createRequire } from 'node:module';
import path from 'node:path';
import { repository } from '../sdk/server.mjs';
import { summary, test } from '../sdk/suite.mjs';
import { attachments } from './attachments.mjs';
import { notIn, runCases, withBrowser } from './browser.mjs';
import { eventually, say } from './chatdemo.mjs';
import { Host } from './host.mjs';
import { CHANGES, attach, badge, changeOfUser, chatIn, heard, mainPath, row, set, shows, showsNow, visit } from './visit.mjs';

const axe = await readFile(new URL('node_modules/axe-core/axe.min.js', import.meta.url), 'utf8');
const host = await Host.start();
const scene = { host };

const element = (uid, more = '') => `<wkim-chat token-url="/token/${uid}" ${more}></wkim-chat>`;
const open = (body, use, origin = host.other) => visit(scene, host.page(origin, body), use);
const signIns = (uid) => host.signed.filter((one) => one.uid === uid).length;

async function accessible(page, chat, name) {
  for (const frame of [page, chat]) if (!await frame.evaluate(() => Boolean(window.axe))) await frame.evaluate(axe);
  for (const [frame, theme] of [[chat, 'dark'], [chat, 'light'], [page, 'light']]) {
    await set(page, { theme });
    await eventually(() => chat.evaluate(() => getComputedStyle(document.documentElement).colorScheme), theme);
    // Only the colours differ between the themes.
    const found = await frame.evaluate(async (runOnly) => (await window.axe.run({ iframes: false, resultTypes: ['violations'], ...runOnly && { runOnly } }))
      .violations.filter(({ impact }) => impact === 'serious' || impact === 'critical')
      .flatMap(({ id, nodes }) => nodes.map((node) => `${id} ${node.target} ${node.any[0]?.message}`)), theme === 'dark' && ['color-contrast']);
    assert.equal(found.join('\n'), '', `${name}, ${theme}: ${found.join('\n')}`);
  }
}

const REACT_APP = `
  import { StrictMode, useState } from 'react';
  import { createRoot } from 'react-dom/client';

  function App({ uid, peer }) {
    const [unread, setUnread] = useState();
    const [token] = useState(() => () => fetch('/token/' + uid).then((response) => response.json()));
    return <><output>{unread}</output>{peer && <wkim-chat token={token} user={peer} onunread={(event) => setUnread(event.detail)} />}</>;
  }
  const root = createRoot(document.querySelector('main'));
  window.render = (props) => root.render(<StrictMode><App key={props.uid} {...props} /></StrictMode>);`;

function inReact(origin, uid) {
  const resolveDir = path.join(repository, 'examples/react/');
  if (!host.files.has('/react.js')) {
    const { outputFiles } = createRequire(resolveDir)('esbuild').buildSync({ stdin: { contents: REACT_APP, loader: 'jsx', resolveDir },
      bundle: true, write: false, jsx: 'automatic' });
    host.files.set('/react.js', ['text/javascript', outputFiles[0].text]);
  }
  return open('<main></main><script type="module" src="/react.js"></script>', async (page) => {
    const render = (props) => page.evaluate((all) => window.render(all), props);
    for (const [from, to] of [['seller', uid], ['courier', uid], ['seller', `${uid}2`]]) await host.write(from, to, `${from} to ${to}`);
    await render({ uid, peer: 'seller' });
    await showsNow(page, `seller to ${uid}`);
    await eventually(() => page.textContent('output'), '1');
    await say(await chatIn(page), 'From React');
    await eventually(() => host.contents('seller', uid), [`seller to ${uid}`, 'From React']);
    const before = signIns(uid);
    await render({ uid, peer: 'courier' });
    await showsNow(page, `courier to ${uid}`);
    await eventually(() => page.textContent('output'), '0');
    assert.deepEqual([signIns(uid), await host.connections(uid)], [before, 1]);
    await render({ uid: `${uid}2`, peer: 'seller' });
    await showsNow(page, `seller to ${uid}2`);
    await render({ uid: `${uid}2` });
    await eventually(async () => [await host.connections(uid), await host.connections(`${uid}2`)], [0, 0]);
  }, origin);
}

// Chromium stops drawing a hidden frame of another site, but not one of the same origin.
async function outOfSight(origin, uid, control) {
  await open(element(control, 'id="control" user="seller"') + element(uid, 'id="a" user="seller"'), async (page) => {
    await page.setViewportSize({ width: 800, height: 1000 });
    for (const one of [control, uid]) await eventually(() => host.connections(one), 1);
    // While the visible element reads a message, the other has the time to do whatever it would do.
    const controlReads = async () => {
      await host.write('seller', control, 'Seen');
      await eventually(() => host.unread(control), 0);
    };
    for (const how of ['gone', 'covered', 'far']) {
      await set(page, { class: how }, '#a');
      await controlReads();
      await host.write('seller', uid, how);
      await badge(page, 1, 'a');
      await controlReads();
      await controlReads();
      assert.deepEqual([how, await host.unread(uid), (await heard(page, 'unread', 'a')).at(-1)], [how, 1, 1]);
      await set(page, { class: null }, '#a');
      await eventually(() => host.unread(uid), 0, `${how}: it is read once it is in view`);
      await badge(page, 0, 'a');
    }
  }, origin);
}

/** What the element tells its frame to sign a user in. */
const stateFor = (uid) => ({ type: 'state', state: { session: host.sign(uid), user: 'seller', group: '', room: '', offline: false, lang: 'en',
  texts: {}, hide: [], selected: '', stylesheet: '', font: '', fontSize: '16px', direction: 'ltr', properties: {},
  theme: '', color: 'rgb(0, 0, 0)', accent: '', visibility: 'visible', inviteUrl: host.other, invitation: '' } });

/** A page that has no policy of its own. */
function barePage(origin, body) {
  const name = `/page${host.files.size}`;
  host.files.set(name, ['text/html', `<!doctype html><script src="/listen.js"></script>${body}`]);
  return origin + name;
}

/** Lets `post` send a sign-in to the chat's page, and returns whether that page has taken it. It draws as soon as it does. */
async function takesSignIn(chat, post) {
  await chat.waitForLoadState();
  await chat.evaluate(() => {
    window.taken = new Promise((done) => addEventListener('message', () => done(document.querySelector('#app').childElementCount > 0)));
  });
  await post();
  return chat.evaluate(() => window.taken);
}

const tests = {
  'a plain page on the same origin': () => mainPath(scene, host.same, 'anna'),
  'a plain page on another site': () => mainPath(scene, host.other, 'ben'),
  'React on the same origin': () => inReact(host.same, 'rita'),

  async 'styles and scripts stay on their side, and two elements on one page work'() {
    host.files.set('/loud.css', ['text/css', 'div, span, li, textarea { color: rgb(1, 2, 3) !important } iframe { display: none !important }']);
    host.files.set('/before.js', ['text/javascript', 'window.before = Object.keys(window);']);
    await open(`<link rel="stylesheet" href="/loud.css"><script src="/before.js"></script><p class="message chat">Order 7</p>
      ${element('cleo', 'id="a" user="dirk"')}${element('dirk', 'id="b" user="cleo"')}`, async (page) => {
      const [cleo, dirk] = [await chatIn(page, '#a'), await chatIn(page, '#b')];
      await say(cleo, 'Left');
      await shows(dirk, 'Left');
      await say(dirk, 'Right');
      for (const chat of [cleo, dirk]) await shows(chat, 'Left', 'Right');
      assert.deepEqual(await Promise.all([cleo, dirk].map((chat) => chat.textContent('.mine .text'))), ['Left', 'Right']);
      assert.notEqual(await cleo.$eval('.text', (text) => getComputedStyle(text).color), 'rgb(1, 2, 3)');
      assert.deepEqual(await page.evaluate(() => [Object.keys(window).filter((name) => !window.before.includes(name) && !name.startsWith('__pw_')),
        document.styleSheets.length + document.adoptedStyleSheets.length, getComputedStyle(document.querySelector('p')).display]), [['before'], 2, 'block']);
    }, host.same);
  },

  async 'a page of an origin that is not listed cannot frame it'() {
    const listed = host.page(host.other, element('uwe'));
    for (const url of [host.page(host.unlisted, element('uwe')), barePage(host.unlisted, `<iframe src="${listed}"></iframe>`)]) {
      await visit(scene, url, async (page, problems) => {
        const app = page.frames().find((frame) => frame.url() === listed) ?? page;
        await eventually(async () => (await heard(app, 'error')).length, 1);
        const [{ code, message }] = await heard(app, 'error');
        assert.equal(await app.getByRole('alert').textContent(), 'The chat is not available at the moment.');
        assert.equal(await app.getByRole('button', { name: 'Try again' }).count(), 1);
        if (app === page) assert.deepEqual([code, message.includes(host.unlisted)], ['origin_refused', true]);
        assert.equal(await host.connections('uwe'), 0);
        assert.match(String(problems.splice(0)), /frame-ancestors/); // Last, because the browser may report another refusal meanwhile.
      });
    }
  },

  async 'a page of an origin that is not listed cannot sign it in'() {
    const frame = `<iframe src="${host.api}/chat/frame.html"></iframe>`;
    const toFirstFrame = (from) => () => from.evaluate((message) => top[0].postMessage(message, '*'), stateFor('vera'));
    await visit(scene, barePage(host.other, `${frame}<iframe src="${barePage(host.unlisted, '')}"></iframe>`), async (page) => {
      const [chat, neighbour] = page.mainFrame().childFrames();
      assert.equal(await takesSignIn(chat, toFirstFrame(neighbour)), false, 'from a frame beside it');
      assert.equal(await takesSignIn(chat, toFirstFrame(page)), true, 'from the listed page');
    });
    await visit(scene, barePage(host.unlisted, ''), async (page) => {
      const [popup] = await Promise.all([page.waitForEvent('popup'), page.evaluate((url) => { window.chat = window.open(url); }, `${host.api}/chat/frame.html`)]);
      await popup.waitForSelector('#app', { state: 'attached' });
      assert.equal(await takesSignIn(popup, () => page.evaluate((message) => window.chat.postMessage(message, '*'), stateFor('vera'))), false, 'as its opener');
      await popup.close();
    });
    await visit(scene, barePage(host.unlisted, `<iframe src="${host.same}/im/chat/frame.html?bare"></iframe>`), async (page) => {
      assert.equal(await takesSignIn(page.frames()[1], toFirstFrame(page)), false, 'behind a proxy that drops the policy');
    });
  },

  async 'an expired token is asked for again'() {
    // The node allows a minute for the difference between clocks. So it refuses elke's token. It accepts emil's, which is due for renewal.
    for (const [uid, lifetime] of [['elke', -120], ['emil', -1]]) {
      host.lifetimes = [lifetime];
      await open(element(uid, 'user="seller"'), async (page) => {
        await eventually(() => signIns(uid), 2);
        await say(await chatIn(page), 'Still here');
        await eventually(() => host.contents('seller', uid), ['Still here']);
        assert.deepEqual([await heard(page, 'error'), signIns(uid)], [[], 2]);
      });
    }
  },

  async 'a changed attribute takes effect without a new login'() {
    await host.node.group('order7', ['fred', 'seller']);
    await host.node.post('/channel', { channel_id: 'show', channel_type: 9 });
    await host.write('seller', 'order7', 'In the group', 2);
    await host.write('seller', 'fred', 'In private');
    await open(element('fred', 'user="seller"'), async (page) => {
      const chat = await chatIn(page);
      const style = (selector, name) => chat.$eval(selector, (found, key) => getComputedStyle(found)[key], name);
      await shows(chat, 'In private');
      await eventually(() => host.connections('fred'), 1);
      const before = [host.socketsOpened, signIns('fred')];
      assert.equal(await chat.isVisible('.chat-list'), false);
      await set(page, { user: null, group: 'order7' });
      await shows(chat, 'In the group');
      for (const theme of ['dark', 'light']) {
        await set(page, { theme });
        await eventually(() => style('html', 'colorScheme'), theme);
      }
      await chat.fill('#compose', 'A draft');
      await set(page, { accent: '#aa0044' });
      await eventually(() => style('#send', 'backgroundColor'), 'rgb(170, 0, 68)');
      await set(page, { lang: 'zh-CN' });
      await eventually(() => chat.getAttribute('#send', 'aria-label'), '发送');
      assert.equal(await chat.inputValue('#compose'), 'A draft');
      await set(page, { group: null, room: 'show' });
      await eventually(() => chat.textContent('#thread-name'), 'show');
      await set(page, { room: null });
      await chat.waitForSelector(row('order7', 2));
      assert.deepEqual([host.socketsOpened, signIns('fred')], before);
    });
  },

  async 'a removed element closes its connection, and keeps its unsent messages'() {
    await open(element('gus', 'user="seller"'), async (page) => {
      const chat = await chatIn(page);
      await say(chat, 'First');
      await chat.waitForSelector('.message.mine[data-state="sent"]');
      await page.$eval('wkim-chat', (one) => { window.kept = one; });
      const [remove, restore] = [() => page.evaluate(() => window.kept.remove()), () => page.evaluate(() => document.body.append(window.kept))];
      await remove();
      await eventually(() => host.connections('gus'), 0);
      await restore();
      await eventually(() => host.connections('gus'), 1);
      await showsNow(page, 'First');
      host.cutSockets();
      await say(await chatIn(page), 'Unsent');
      await showsNow(page, 'First', 'Unsent');
      await remove();
      host.refusesSockets = false;
      // A framework makes a new element.
      await page.evaluate(() => {
        const next = document.createElement('wkim-chat');
        for (const [name, value] of [['token-url', '/token/gus'], ['user', 'seller']]) next.setAttribute(name, value);
        document.body.append(next);
      });
      await eventually(() => host.contents('seller', 'gus'), ['First', 'Unsent']);
      await showsNow(page, 'First', 'Unsent');
    });
  },

  'hidden or scrolled out of view, it marks nothing as read on the same origin': () => outOfSight(host.same, 'hugo', 'ida'),
  'hidden or scrolled out of view, it marks nothing as read on another site': () => outOfSight(host.other, 'hans', 'ines'),

  async 'the address, history, title, scroll position and focus stay with the app'() {
    for (const from of ['seller', 'courier']) await host.write(from, 'jan', from);
    await open(`<input aria-label="Search" autofocus>${element('jan', 'user="seller"')}<p class="far">End</p>`, async (page) => {
      const state = () => page.evaluate(() => [location.href, history.length, history.state, document.title, scrollY]);
      const before = await state();
      const chat = await chatIn(page);
      await shows(chat, 'seller');
      await page.keyboard.type('la');
      await set(page, { user: 'courier' });
      await host.write('courier', 'jan', 'At the door');
      await shows(chat, 'courier', 'At the door');
      await page.keyboard.type('mp');
      assert.equal(await page.inputValue('input'), 'lamp');
      await set(page, { user: null });
      for (const [peer, ...lines] of [['seller', 'seller'], ['courier', 'courier', 'At the door']]) {
        await chat.click(row(peer));
        await shows(chat, ...lines);
      }
      assert.equal(await page.evaluate(() => document.activeElement.localName), 'wkim-chat');
      assert.deepEqual(await state(), before);
    }, host.same);
  },

  async 'the keyboard alone sends, replies and opens a picture, and axe-core finds nothing serious'() {
    await open(element('seller', 'user="kim"'), async (page) => {
      const chat = await chatIn(page);
      await say(chat, 'This one?');
      await attach(chat);
      await eventually(async () => (await host.contents('kim', 'seller')).length, 2);
    });
    await open(`<main><h1>Shop</h1>${element('kim')}<a href="/">After</a></main>`, async (page) => {
      const chat = await chatIn(page);
      const focused = (selector) => chat.evaluate((wanted) => document.hasFocus() && document.activeElement.matches(wanted), selector);
      const reach = async (selector, key) => {
        for (let presses = 0; !await focused(selector); presses++) {
          assert.ok(presses < 30, `${key} does not reach ${selector}`);
          await page.keyboard.press(key);
        }
      };
      await page.emulateMedia({ reducedMotion: 'reduce' });
      await chat.waitForSelector(row('seller'));
      await accessible(page, chat, 'the list');
      await reach(row('seller'), 'Tab');
      await page.keyboard.press('Enter');
      await chat.waitForSelector('.picture[data-state="shown"]');
      await reach('#compose', 'Tab');
      await page.keyboard.type('Hello\n');
      await chat.waitForSelector('.message.mine[data-state="sent"]');
      await reach('.scroller', 'Shift+Tab');
      await reach('.message:has(.picture)', 'ArrowUp');
      await reach('.frame', 'ArrowRight');
      await page.keyboard.press('Enter');
      await chat.waitForSelector('.viewer img[data-state="shown"]');
      await accessible(page, chat, 'the picture');
      await eventually(() => focused('#close-viewer'), true);
      await page.keyboard.press('Escape');
      await eventually(() => focused('.frame'), true);
      await reach('.message.theirs:not(:has(.picture))', 'ArrowUp');
      await page.keyboard.press('Enter');
      await reach('#reply', 'ArrowDown');
      await page.keyboard.press('Enter');
      await eventually(() => focused('#compose'), true);
      await page.keyboard.type('Yes\n');
      await eventually(async () => (await host.stored('seller', 'kim')).slice(2).map(({ content, reply }) => [content, reply?.message_seq ?? 0]),
        [['Hello', 0], ['Yes', 1]]);
      await accessible(page, chat, 'the chat');
      // A screen reader names the frame, and reads new messages from a log.
      assert.ok(await page.getAttribute('wkim-chat iframe', 'title'));
      assert.match(await chat.getByRole('log').textContent(), /This one\?/);
      for (let presses = 0; await page.evaluate(() => document.activeElement.localName) !== 'a'; presses++) {
        assert.ok(presses < 30, 'Tab does not leave the element');
        await page.keyboard.press('Tab');
      }
    });
  },

  async 'it fits 320 pixels'() {
    await host.write('seller', 'lea', `https://example.org/${'long'.repeat(40)}`);
    await open(element('lea'), async (page) => {
      await page.setViewportSize({ width: 320, height: 568 });
      const chat = await chatIn(page);
      const fits = async (shown) => {
        await chat.waitForSelector(shown);
        assert.deepEqual(await chat.$$eval('button, input, textarea, .bubble', (all) => all.filter((one) => one.checkVisibility()
          && (one.getBoundingClientRect().left < 0 || one.getBoundingClientRect().right > 320)).map((one) => one.id || one.className)), []);
        assert.deepEqual([await chat.evaluate(() => document.documentElement.scrollWidth), await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth)], [320, true]);
      };
      await fits(row('seller'));
      await chat.click(row('seller'));
      await fits('.message');
      await chat.fill('#compose', 'Narrow');
      await chat.click('#send');
      await fits('.message.mine[data-state="sent"]');
      await accessible(page, chat, 'a narrow chat');
      await chat.click('.back');
      await fits(row('seller'));
    });
  },
};

// Here Chromium denies storage to a frame of another site, so the element stores in other places than on the same origin.
for (const [site, ways] of Object.entries({ same: Object.keys(CHANGES), other: ['another token-url', 'signOut()'] })) {
  for (const how of ways) tests[`nothing of the previous user remains after ${how}, on the ${site} site`] = () => changeOfUser(scene, host[site], how);
}

for (const what of ['frame it', 'sign it in']) notIn(['webkit'], 'the console and pop-ups', tests[`a page of an origin that is not listed cannot ${what}`]);
notIn(['webkit'], 'a way to look into a frame without moving the focus', tests['the address, history, title, scroll position and focus stay with the app']);

try {
  await withBrowser(async (context) => {
    scene.context = context;
    await runCases({ ...tests, ...attachments(scene) });
  });
  await test('the node ends in order', async () => assert.deepEqual([await host.node.stop(), await host.node.report()], [0, '']));
} finally {
  await host.end();
}
process.exit(summary());
