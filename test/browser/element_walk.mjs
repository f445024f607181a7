// Random walks of two users through three tabs with <wkim-chat>, in Chromium. Nobody may see or act as the other user, and whatever was
// sent arrives once and in order, or is shown as not sent. walk_model.mjs chooses the steps and knows what is allowed.
//
// usage: element_walk.mjs [FIRST_SEED [SEEDS [STEPS]]]   Each seed has a walk in each setting. ONLY=word runs those with that word.
import assert from 'node:assert/strict';
import { summary, test } from '../sdk/suite.mjs';
import { withChromium } from './browser.mjs';
import { eventually, say } from './chatdemo.mjs';
import { Host } from './host.mjs';
import { chatIn, occupyDisk, remaining, set } from './visit.mjs';
import { Model, ownerOf } from './walk_model.mjs';

// The default seed has every kind of step, and closes a tab whose message has not reached the disk.
const [FIRST_SEED = 27, SEEDS = 1, STEPS = 20] = process.argv.slice(2).map(Number);
const SETTINGS = [false, true].flatMap((isDenied) => [false, true].map((isOffline) => ({ isDenied, isOffline })));
const PEER = 'seller';
const STEP_MS = 20_000;

// It runs in each frame, and tells the test of all messages whenever they change.
function watchMessages() {
  let told = '[]';
  window.messagesNow = () => [...document.querySelectorAll('.message')].map((node) =>
    ({ text: (node.querySelector('.text strong') ?? node.querySelector('.text')).textContent, state: node.dataset.state }));
  new MutationObserver(() => {
    const messages = window.messagesNow();
    if (told !== (told = JSON.stringify(messages))) window.drawn({ messages, at: Date.now(), loadedAt: performance.timeOrigin });
  }).observe(document, { subtree: true, childList: true, attributeFilter: ['data-state'] });
}

// Playwright keeps every tab visible and none for the Back button, so the test raises the browser's events for those itself.
const raise = (page, type) => page.evaluate((name) => dispatchEvent(new PageTransitionEvent(name, { persisted: true })), type);
const hide = (page, hidden) => page.evaluate((value) => {
  if (document.hidden === value) return;
  Object.defineProperty(document, 'hidden', { value, configurable: true });
  document.dispatchEvent(new Event('visibilitychange'));
}, hidden);
const login = (page, uid = '') => page.evaluate((name) => fetch(`/login/${name}`).then(() => {}), uid);
/** A frame that is just being replaced shows nothing. */
const messagesIn = async ({ page }) => (await Promise.all(page.frames().map((frame) => frame.evaluate(() => window.messagesNow()).catch(() => [])))).flat();
const textsIn = async (tab) => (await messagesIn(tab)).map(({ text }) => text);

class Walk {
  log = [];
  /** What has gone wrong between the checks. */
  problems = [];
  /** For each user who is not signed in, the time since which no tab may draw anything of theirs. */
  goneAt = new Map();
  stalled = [];

  /** The chat always comes through the app's proxy, where the test can cut it. Storage is denied to a frame of another site. */
  constructor(host, context, model, { isDenied, isOffline }) {
    Object.assign(this, { host, context, model, origin: isDenied ? host.other : host.same });
    const script = `<link rel="stylesheet" href="/app.css"><script type="module" src="${host.same}/im/chat/embed.js"></script>`;
    host.files.set('/chat', ['text/html', `<!doctype html>${script}<wkim-chat token-url="/chat-token" user="${PEER}" ${isOffline ? 'offline' : ''}></wkim-chat>`]);
    host.files.set('/away', ['text/html', '<!doctype html><p>Elsewhere</p>']);
  }

  get chats() {
    return this.model.tabs.filter(({ place }) => place === 'chat');
  }

  async run() {
    const { model, context, host } = this;
    await context.exposeBinding('drawn', ({ page }, drawing) => this.drawn(page, drawing));
    await context.addInitScript(watchMessages);
    for (const uid of model.users) await host.write(PEER, uid, `${uid}-hello`);
    model.become(model.users[0]);
    await context.addCookies([{ name: 'user', value: model.user, url: this.origin, httpOnly: true }]);
    for (const tab of model.tabs) await this.step('open', tab);
    const chat = await this.ready(model.tabs.at(-1));
    assert.equal(await chat.evaluate(() => Promise.resolve().then(() => !localStorage).catch(() => true)), model.isDenied, 'whether storage is denied');
    for (let i = 0; i < STEPS; i++) await this.step(...model.next());
    await this.step('settle', model.tabs[0]);
  }

  /** The user turns to the tab. The others go into the background, or stay beside it as windows. */
  async step(name, tab) {
    const isAlone = this.model.random() < 0.5;
    this.log.push(`${name} in tab ${tab.name}${isAlone ? ' alone' : ''}`);
    if (isAlone) for (const other of this.chats) if (other !== tab) await hide(other.page, true);
    if (tab.page) await hide(tab.page, false);
    await this[name](tab);
    await this.check();
  }

  note(text) {
    this.log.push(`${this.log.pop()}, ${text}`);
  }

  async sent(uid) {
    const { messages } = await this.host.node.history(uid, PEER, 1);
    return messages.filter(({ from_uid: from }) => from === uid).map(({ payload }) => JSON.parse(Buffer.from(payload, 'base64')))
      .map(({ name, content }) => name ?? content);
  }

  async check() {
    assert.deepEqual(this.problems, []);
    for (const uid of this.model.users) this.model.checkHistory(uid, await this.sent(uid));
  }

  drawn(page, { messages, at, loadedAt }) {
    const { model } = this;
    const tab = model.tabs.find((one) => one.page === page);
    const owners = [...new Set(messages.map(({ text }) => ownerOf(text)))];
    const isGone = (uid) => uid !== model.user && (at > this.goneAt.get(uid) || loadedAt > tab?.changedAt);
    if (owners.length > 1 || owners.some(isGone)) this.problems.push(`tab ${tab?.name} has shown ${owners.join(' and ')} to ${model.user ?? 'nobody'}`);
    for (const one of model.messages) one.wasFailed ||= messages.some(({ text, state }) => text === one.text && state === 'failed');
  }

  async ready(tab) {
    const hello = `${this.model.user}-hello`;
    await hide(tab.page, false);
    await eventually(async () => (await textsIn(tab)).includes(hello), true, `tab ${tab.name} shows ${hello}`);
    tab.isReady = true;
    return chatIn(tab.page);
  }

  async load(tab, place, go = () => tab.page.goto(`${this.origin}/${place}`)) {
    await go();
    Object.assign(tab, { place, isReady: false });
  }

  async open(tab) {
    const page = tab.page = await this.context.newPage();
    page.on('pageerror', ({ stack }) => this.problems.push(stack));
    page.on('dialog', (dialog) => {
      this.note('the page asked');
      this.model.asked(tab);
      return dialog.accept();
    });
    await this.load(tab, 'chat');
  }

  async close(tab) {
    await Promise.all([tab.page.waitForEvent('close'), tab.page.close({ runBeforeUnload: true })]);
    this.model.close(tab);
  }

  reload(tab) {
    return this.load(tab, 'chat', () => tab.page.reload());
  }

  navigate(tab) {
    return this.load(tab, 'away');
  }

  back(tab) {
    return this.load(tab, 'chat', () => tab.page.goBack());
  }

  /** `act` changes the app's user in this tab. Then no tab with an element may keep anything of the former one, or stay connected for them. */
  async change(tab, user, act) {
    const { model, host } = this;
    const former = model.user;
    this.note(`${former ?? 'nobody'} becomes ${user ?? 'nobody'}`);
    this.goneAt.delete(user);
    for (const one of model.tabs) one.changedAt = undefined;
    model.become(user);
    await act();
    if (!former) return;
    const words = [`${former}-`, ...host.signed.filter(({ uid }) => uid === former).map(({ token }) => token), `%20${former}%20`, ` ${former} `];
    for (const { page, name } of this.chats) await eventually(() => remaining(page, words), [], `tab ${name} keeps nothing of ${former}`);
    await eventually(() => host.connections(former), 0, `${former} is no longer connected`);
    this.goneAt.set(former, Date.now());
  }

  /** The app's own link leads to a page without an element. No page that this tab loads after it may show the former user at all. */
  async followLink(tab, uid = '') {
    await tab.page.goto(`${this.origin}/login/${uid}`);
    tab.changedAt = Date.now();
  }

  nextUser() {
    return this.model.pick(this.model.users.filter((uid) => uid !== this.model.user));
  }

  signInByLink(tab, uid = this.nextUser()) {
    return this.change(tab, uid, () => this.followLink(tab, uid).then(() => this.load(tab, 'chat')));
  }

  signInInPlace(tab, uid = this.nextUser()) {
    return this.change(tab, uid, () => login(tab.page, uid).then(() => set(tab.page, { 'token-url': '/chat-token' })));
  }

  signOut(tab) {
    return this.change(tab, undefined, () => login(tab.page).then(() => tab.page.$eval('wkim-chat', (chat) => chat.signOut())));
  }

  signOutByLink(tab) {
    return this.change(tab, undefined, () => this.followLink(tab).then(() => this.back(tab)));
  }

  signOutByLinkWithPageKept(tab) {
    return this.change(tab, undefined, async () => {
      await raise(tab.page, 'pagehide');
      await login(tab.page);
      await raise(tab.page, 'pageshow');
    });
  }

  async send(tab, hasFile) {
    const chat = await this.ready(tab);
    const shown = await textsIn(tab);
    const file = hasFile && this.model.write(tab, shown, { isFile: true });
    const { text } = this.model.write(tab, shown, { file });
    this.note(file ? `${file.text} with ${text}` : text);
    if (file) await chat.setInputFiles('#file', { name: file.text, mimeType: 'application/pdf', buffer: Buffer.alloc(50_000, file.text) });
    await say(chat, text);
    await eventually(async () => (await textsIn(tab)).includes(text), true, `${text} is shown`);
  }

  text(tab) {
    return this.send(tab, false);
  }

  upload(tab) {
    return this.send(tab, true);
  }

  /** The page goes before the message has reached the disk. */
  async textAndLeave(tab) {
    const how = this.model.pick(['close', 'reload', 'navigate']);
    const chat = await this.ready(tab);
    if (!this.model.isDenied) await chat.evaluate(occupyDisk);
    await this.text(tab);
    this.note(how);
    await this[how](tab);
  }

  async receive(tab) {
    const text = `${this.model.user}-news${this.log.length}`;
    await this.host.write(PEER, this.model.user, text);
    await eventually(async () => (await textsIn(tab)).includes(text), true, `${text} is shown`);
  }

  /** The chats load first, so that users can write in them meanwhile. */
  async disturb(network) {
    for (const tab of this.chats) if (!tab.isReady) await this.ready(tab);
    this.model.network = network;
  }

  async cut() {
    await this.disturb('cut');
    this.host.isCut = true;
    this.host.cutSockets();
  }

  async cutSockets() {
    await this.disturb('poor');
    this.host.cutSockets();
  }

  async stallUploads() {
    const { host } = this;
    await this.disturb('poor');
    host.forward = (request, response) => (request.method === 'PUT' ? this.stalled.push(response) : Host.prototype.forward.call(host, request, response));
  }

  /** The server stores what comes, and the browser hears nothing of it. */
  async loseAnswers() {
    await this.disturb('poor');
    for (const socket of this.host.sockets) socket.cork();
  }

  async mend() {
    const { host, model } = this;
    if (model.network === 'up') return;
    for (const socket of [...this.stalled.splice(0), ...[...host.sockets].filter(({ writableCorked }) => writableCorked)]) socket.destroy();
    delete host.forward;
    host.isCut = host.refusesSockets = false;
    model.network = 'up';
    // The browser tells each frame. One that is just being replaced does not need to know.
    for (const frame of this.chats.flatMap(({ page }) => page.frames())) await frame.evaluate(() => dispatchEvent(new Event('online'))).catch(() => {});
  }

  /** With the network up and every tab in view, each message must come to an end, and all tabs must show what the server has. */
  async settle(first) {
    const { model, host } = this;
    await this.mend();
    if (first.place === 'closed') await this.open(first);
    for (const tab of model.tabs) if (tab.place === 'away') await this.back(tab);
    if (!model.user) await this.signInByLink(first);
    for (const tab of this.chats) await this.ready(tab);
    const state = async () => {
      const stored = (await host.stored(model.user, PEER)).map(({ name, content }) => name ?? content);
      const shown = await Promise.all(this.chats.map(messagesIn));
      const textsOf = (messages, isFailed) => messages.filter(({ state: one }) => (one === 'failed') === isFailed).map(({ text }) => text);
      const differs = (messages) => messages.some(({ state: one }) => one === 'sending') || String(textsOf(messages, false)) !== String(stored);
      const failed = textsOf(shown.flat(), true);
      return { lost: model.missing(stored, failed), wronglyFailed: failed.filter((text) => stored.includes(text)),
        unlikeTheServer: shown.filter(differs).map((messages) => `${messages.map(({ text, state: one }) => `${text}:${one}`).join(' ')} for ${stored.join(' ')}`) };
    };
    await eventually(async () => JSON.stringify(await state()), JSON.stringify({ lost: [], wronglyFailed: [], unlikeTheServer: [] }));
    model.hasWaiting = false;
  }
}

async function walk(seed, setting) {
  const name = `seed ${seed}, storage ${setting.isDenied ? 'denied' : 'allowed'}, ${setting.isOffline ? 'with' : 'without'} offline`;
  if (!new RegExp(process.env.ONLY ?? '').test(name)) return;
  const host = await Host.start();
  // This is the setting "Block third-party cookies".
  const preferences = { profile: { cookie_controls_mode: Number(setting.isDenied) } };
  await withChromium(async (context) => {
    const one = new Walk(host, context, new Model(name, ['anna', 'ben'], setting.isDenied), setting);
    let hasPassed = false;
    await test(name, async () => {
      await one.run();
      assert.equal(await host.node.report(), '');
      hasPassed = true;
      const stored = await Promise.all(one.model.users.map((uid) => one.sent(uid)));
      return `${stored.flat().length} of ${one.model.messages.length} messages have arrived`;
    }, (STEPS + 10) * STEP_MS);
    if (hasPassed) return;
    console.log(one.log.map((line, i) => `       ${i + 1}. ${line}`).join('\n'));
    console.log(`       To repeat it: ONLY='${name}' sh test/browser/run.sh element_walk.mjs ${seed} 1 ${STEPS}`);
  }, preferences).finally(() => host.end());
}

for (let seed = FIRST_SEED; seed < FIRST_SEED + SEEDS; seed++) for (const setting of SETTINGS) await walk(seed, setting);
process.exit(summary());
