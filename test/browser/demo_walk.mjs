// Random walks of sign-ins and sign-outs through three tabs of /chatdemo/, where each tab has its own user. A sign-out ends that user in all
// tabs and leaves nothing of them, wherever Back leads. The other user's tabs go on, and each message is sent as the user of its tab.
//
// usage: demo_walk.mjs [FIRST_SEED [SEEDS [STEPS]]]
import assert from 'node:assert/strict';
import { freePorts } from '../sdk/server.mjs';
import { summary, test } from '../sdk/suite.mjs';
import { withChromium } from './browser.mjs';
import { eventually, online, say, texts } from './chatdemo.mjs';
import { demoServer } from './server.mjs';
import { PIXEL, remaining, row } from './visit.mjs';
import { Dice, ownerOf } from './walk_model.mjs';

const [FIRST_SEED = 1, SEEDS = 1, STEPS = 30] = process.argv.slice(2).map(Number);
const STEP_MS = 20_000;
/** A user's token, contact and texts all begin with their uid, so one search finds any trace of them. */
const USERS = ['annika', 'benedikt'];
const peerOf = (uid) => `${uid}-friend`;

const atDemo = (tab) => tab.place === 'demo';
const hasUser = (tab, walk) => atDemo(tab) && walk.stands(tab.signIn);
const CHOICES = {
  open: [() => 6, (tab) => !tab.page],
  close: [() => 1, (tab) => tab.page],
  reload: [() => 1, atDemo],
  navigate: [() => 2, atDemo],
  back: [() => 3, (tab) => tab.page],
  signIn: [() => 6, (tab, walk) => atDemo(tab) && !hasUser(tab, walk)],
  signOut: [() => 3, hasUser],
  text: [() => 2, hasUser],
  draft: [() => 1, hasUser],
  picture: [() => 1, hasUser],
};

/** What a user has reported: the other tab stayed in, and Back led to the name and the contact. */
const REPORTED = [['open', 0], ['open', 1], ['open', 2], ['signIn', 0, USERS[0], false], ['signIn', 1, USERS[0], false], ['signIn', 2, USERS[1], false],
  ['picture', 0], ['draft', 1], ['signOut', 0], ['back', 0], ['back', 1], ['text', 2],
  // This time, the other tab is elsewhere meanwhile.
  ['signIn', 0, USERS[0], false], ['signIn', 1, USERS[0], false], ['draft', 1], ['navigate', 1], ['signOut', 0], ['back', 1], ['back', 1]];

class Walk extends Dice {
  log = [];
  problems = [];
  /** A tab's `place` is `demo` or `away`. Its `signIn` is the last one that it has shown. */
  tabs = [1, 2, 3].map((name) => ({ name }));
  /** By uid, as { uid, isKept }. */
  signIns = new Map();

  constructor(seed, server, context) {
    super(seed);
    Object.assign(this, { server, context });
  }

  stands(signIn) {
    return Boolean(signIn) && this.signIns.get(signIn.uid) === signIn;
  }

  async take(name, tab, ...choices) {
    this.log.push(`${name} in tab ${tab.name}`);
    await tab.page?.bringToFront();
    await this[name](tab, ...choices);
    await this.check();
  }

  /** The user whom the page shows, or '' for the form. */
  async userIn({ page }) {
    await page.waitForSelector('#uid, #me');
    return page.evaluate(() => document.querySelector('#me')?.textContent ?? '');
  }

  async check() {
    const gone = USERS.filter((uid) => !this.signIns.has(uid));
    for (const tab of this.tabs.filter(atDemo)) {
      const [{ page, name }, uid] = [tab, this.stands(tab.signIn) ? tab.signIn.uid : ''];
      await eventually(() => this.userIn(tab), uid, `the user of tab ${name}`);
      await eventually(() => remaining(page, gone), [], `tab ${name} keeps nothing of who has signed out`);
      assert.deepEqual(gone.filter((one) => page.url().includes(one)), [], `the address of tab ${name}`);
      assert.deepEqual((await texts(page)).filter((text) => text && ownerOf(text) !== uid), [], `the messages in tab ${name}`);
    }
    for (const uid of gone) await eventually(async () => (await this.server.get(`/connz?uid=${uid}`)).connections.length, 0, `the connections of ${uid}`);
    assert.deepEqual(this.problems, []);
  }

  /** A tab keeps its user. One without a user may take over a sign-in that is kept. */
  async go(tab, move) {
    await move();
    tab.place = tab.page.url().endsWith('licences.txt') ? 'away' : 'demo';
    if (!atDemo(tab)) return;
    const uid = await this.userIn(tab);
    if (uid && !this.stands(tab.signIn)) {
      assert.ok(this.signIns.get(uid)?.isKept, `tab ${tab.name} has become ${uid} without a token`);
      tab.signIn = this.signIns.get(uid);
    }
  }

  async open(tab) {
    const page = tab.page = await this.context.newPage();
    page.on('pageerror', ({ stack }) => this.problems.push(stack));
    await this.go(tab, () => page.goto(`${this.server.demo}/chatdemo/`));
  }

  async close(tab) {
    await tab.page.close();
    tab.page = tab.place = tab.signIn = undefined;
  }

  reload(tab) {
    return this.go(tab, () => tab.page.reload());
  }

  navigate(tab) {
    return this.go(tab, () => tab.page.goto(`${this.server.demo}/chatdemo/licences.txt`));
  }

  async back(tab) {
    if (await tab.page.evaluate(() => navigation.canGoBack)) await this.go(tab, () => tab.page.goBack());
  }

  async signIn(tab, uid = this.pick(USERS), stays = this.random() < 0.25) {
    const { page } = tab;
    this.log.push(`${this.log.pop()} as ${uid}${stays ? ', to stay' : ''}`);
    await page.fill('#uid', uid);
    await page.fill('#password', `${uid}-token`);
    if (stays) await page.check('#stay');
    await page.press('#password', 'Enter');
    await online(page);
    tab.signIn = this.signIns.getOrInsert(uid, { uid });
    tab.signIn.isKept ||= stays;
    await this.chat(tab);
  }

  async signOut({ page, signIn }) {
    await page.click('#sign-out');
    this.signIns.delete(signIn.uid);
  }

  async chat({ page, signIn: { uid } }) {
    if (!await page.isVisible('#compose')) await page.click(row(peerOf(uid)));
    await eventually(async () => (await texts(page)).includes(`${uid}-hello`), true);
    return { page, uid, text: `${uid}-${this.log.length}` };
  }

  async text(tab) {
    const { page, uid, text } = await this.chat(tab);
    await say(page, text);
    await eventually(async () => (await this.server.history(uid, peerOf(uid), 1)).messages
      .filter(({ payload }) => JSON.parse(atob(payload)).content === text).map(({ from_uid: from }) => from), [uid]);
  }

  async draft(tab) {
    const { page, text } = await this.chat(tab);
    await page.fill('#compose', text);
  }

  /** No page can empty the HTTP cache, so the picture must not get into it. */
  async picture(tab) {
    const { page, uid } = await this.chat(tab);
    const upload = await this.server.post('/file/upload', { login_uid: peerOf(uid), channel_id: uid, channel_type: 1, size: PIXEL.length, content_type: 'image/png' });
    assert.ok((await fetch(upload.url, { method: 'PUT', headers: upload.headers, body: PIXEL })).ok);
    const [response] = await Promise.all([page.waitForResponse((one) => one.url().includes(upload.file_id)),
      this.server.send(peerOf(uid), uid, 1, { type: 2, url: upload.file_id, width: 1, height: 1 })]);
    assert.deepEqual([response.status(), /no-store/.test(response.headers()['cache-control'])], [200, true]);
  }
}

async function walk(name, seed, steps) {
  const server = await demoServer({ storage: { sync: false }, files: { dir: 'files' }, clientApi: { addr: `127.0.0.1:${(await freePorts(1))[0]}` } });
  Object.assign(server.options.demo, { robot: false });
  Object.assign(server.options.clientApi, { origins: [server.demo] });
  await withChromium(async (context) => {
    const one = new Walk(seed, server, context);
    await test(name, async () => {
      await server.configure();
      await server.start();
      for (const uid of USERS) {
        await server.post('/user/token', { uid, token: `${uid}-token`, device_flag: 1 });
        await server.send(peerOf(uid), uid, 1, { type: 1, content: `${uid}-hello` }, { wait: 1 });
      }
      await steps(one).catch((error) => {
        console.log(one.log.map((line, i) => `       ${i + 1}. ${line}`).join('\n'));
        throw error;
      });
      return `${one.log.filter((line) => line.startsWith('signOut')).length} sign-outs in ${one.log.length} steps`;
    }, (STEPS + REPORTED.length) * STEP_MS);
  }).finally(() => server.end());
}

if (process.argv.length === 2) {
  await walk('a sign-out reaches the other tab of that user, and Back shows nothing of them', 0, async (one) => {
    for (const [name, tab, ...choices] of REPORTED) await one.take(name, one.tabs[tab], ...choices);
  });
}
for (let seed = FIRST_SEED; seed < FIRST_SEED + SEEDS; seed++) {
  await walk(`sh test/browser/run.sh demo_walk.mjs ${seed} 1 ${STEPS}`, seed, async (one) => {
    for (let i = 0; i < STEPS; i++) await one.take(...one.step(CHOICES, one.tabs));
  });
}
process.exit(summary());
