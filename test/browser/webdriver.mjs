// WebKitGTK behind those calls of Playwright that the element's tests use. Playwright drives only a WebKit of its own build, so this
// speaks classic WebDriver. That has one current window and frame, so commands run one at a time, and each first goes to its frame.
// It has no events: the console, requests and dialogs are not seen, and a page's errors only if the page notes them.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs/promises';
import os from 'node:os';
import path from 'node:path';
import { freePorts } from '../sdk/server.mjs';
import { eventually } from '../sdk/suite.mjs';

const WAIT_MS = 45000;
const ELEMENT = 'element-6066-11e4-a52e-4f735466cecf';
const KEYS = { Tab: '\ue004', Enter: '\ue006', '\n': '\ue006', Shift: '\ue008', Control: '\ue009', Escape: '\ue00c', Space: ' ',
  ArrowLeft: '\ue012', ArrowUp: '\ue013', ArrowRight: '\ue014', ArrowDown: '\ue015' };

// It runs in the page. As in Playwright, a selector reaches into a shadow root, may end in :visible or :has-text("..."), and may be chained by >>.
function queryAll(selector) {
  const within = (root, css) => {
    const [, outer, inner] = /^([^,]*) ([^\s()]+)$/.exec(css) ?? [];
    const hosts = outer ? [...root.querySelectorAll(outer)].filter(({ shadowRoot }) => shadowRoot) : [];
    return [...root.querySelectorAll(css), ...hosts.flatMap(({ shadowRoot }) => [...shadowRoot.querySelectorAll(inner)])];
  };
  return selector.split(' >> ').reduce((roots, step) => {
    const [, css, visible, text] = /^(.*?)(:visible|visible=true)?(?::has-text\("(.*)"\))?$/.exec(step);
    return (css ? roots.flatMap((root) => within(root, css)) : roots)
      .filter((one) => (!visible || one.checkVisibility({ visibilityProperty: true })) && (!text || one.textContent.includes(text)));
  }, [document]);
}

class Session {
  last = Promise.resolve();
  /** The frame in which the driver is. */
  current;

  constructor(url) {
    this.url = url;
  }

  async call(route, body, method = body ? 'POST' : 'GET') {
    const { value } = await (await fetch(this.url + route, { method, body: body && JSON.stringify(body) })).json();
    if (value?.error) throw new Error(`${route}: ${value.error}: ${value.message}`);
    return value;
  }

  in(frame, work) {
    const result = this.last.then(async () => {
      if (this.current !== frame) await this.enter(frame);
      return work();
    }).catch((error) => {
      this.current = undefined;
      throw error;
    });
    this.last = result.catch(() => undefined);
    return result;
  }

  async enter(frame) {
    if (frame.parent) await this.enter(frame.parent);
    else await this.call('/window', { handle: frame.handle });
    await this.call('/frame', { id: frame.parent ? frame.element : null });
    this.current = frame;
  }
}

class Handle {
  constructor(frame, element) {
    Object.assign(this, { frame, element });
  }

  evaluate(work, argument) {
    return this.frame.run(`(${work})(element, argument)`, argument, this.element);
  }

  contentFrame() {
    return new Frame(this.frame.session, this.frame, this.element).locate();
  }

  command(route, body = {}) {
    const { frame, frame: { session } } = this;
    return session.in(frame, () => session.call(`/element/${this.element[ELEMENT]}/${route}`, body));
  }
}

class Frame {
  constructor(session, parent, element) {
    Object.assign(this, { session, parent, element });
  }

  /** Values travel as JSON, because the driver would turn `undefined` into null. */
  async run(expression, argument, element) {
    const script = `const [given, element, done] = arguments, [argument] = JSON.parse(given), queryAll = ${queryAll};
      (async () => ${expression})().then((value) => done(JSON.stringify({ value })), (error) => done(JSON.stringify({ failure: String(error) })));`;
    const args = [JSON.stringify(argument === undefined ? [] : [argument]), element ?? null];
    const { value, failure } = JSON.parse(await this.session.in(this, () => this.session.call('/execute/async', { script, args })));
    if (failure) throw new Error(failure);
    return value;
  }

  async find(script, ...args) {
    const found = await this.session.in(this, () => this.session.call('/execute/sync', { script, args }));
    return found.map((element) => new Handle(this, element));
  }

  async locate() {
    this.address = await eventually('the frame has a page', () => this.run("location.href !== 'about:blank' && location.href").catch(() => false), WAIT_MS);
    return this;
  }

  url() { return this.address; }
  evaluate(work, argument) { return this.run(typeof work === 'string' ? `{ ${work}\n}` : `(${work})(argument)`, argument); }
  $$(selector) { return this.find(`return (${queryAll})(arguments[0]);`, selector); }
  async $(selector) { return (await this.$$(selector))[0] ?? null; }
  $$eval(selector, work, argument) { return this.run(`(${work})(queryAll(${JSON.stringify(selector)}), argument)`, argument); }
  $eval(selector, work, argument) { return this.run(`(${work})(queryAll(${JSON.stringify(selector)})[0], argument)`, argument); }
  waitForFunction(work, argument) { return eventually(String(work), () => this.evaluate(work, argument), WAIT_MS); }
  async isVisible(selector) { return !!await this.$(`${selector} >> :visible`); }
  textContent(selector) { return this.read(selector, (one) => one.textContent); }
  innerText(selector) { return this.read(selector, (one) => one.innerText); }
  innerHTML(selector) { return this.read(selector, (one) => one.innerHTML); }
  inputValue(selector) { return this.read(selector, (one) => one.value); }
  getAttribute(selector, name) { return this.read(selector, (one, key) => one.getAttribute(key), name); }
  locator(selector, options) { return locator(async () => this, withText(selector, options)); }
  getByRole(role) { return this.locator(`[role="${role}"]`); }
  frameLocator(frame) { return { locator: (selector) => locator(async () => (await this.waitForSelector(frame, { state: 'attached' })).contentFrame(), selector) }; }

  async read(selector, work, argument) {
    return (await this.waitForSelector(selector, { state: 'attached' })).evaluate(work, argument);
  }

  waitForSelector(selector, { state = 'visible' } = {}) {
    const wanted = ['attached', 'detached'].includes(state) ? selector : `${selector} >> :visible`;
    return eventually(`${selector} is ${state}`, async () => (['hidden', 'detached'].includes(state) ? !await this.$(wanted) : this.$(wanted)), WAIT_MS);
  }

  async click(selector) {
    const isNotReady = (error) => (/not interactable|click intercepted|stale element/.test(error.message) ? false : Promise.reject(error));
    const click = async (target) => await target.evaluate((one) => !one.disabled) && target.command('click').then(() => true);
    await eventually(`${selector} takes a click`, async () => click(await this.waitForSelector(selector)).catch(isNotReady), WAIT_MS);
  }

  async fill(selector, text) {
    await this.click(selector);
    await this.$eval(selector, (field, value) => {
      field.select();
      document.execCommand(value ? 'insertText' : 'delete', false, value);
    }, text);
  }

  async press(selector, key) {
    await (await this.waitForSelector(selector)).command('value', { text: KEYS[key] ?? key });
  }

  /** Each is a path, or { name, buffer }. The browser takes a file's type from its name. */
  async setInputFiles(selector, files) {
    const folder = await fs.mkdtemp(path.join(this.session.folder, 'files-'));
    const paths = [];
    for (const file of [files].flat()) {
      paths.push(file.buffer ? path.join(folder, file.name) : file);
      if (file.buffer) await fs.writeFile(paths.at(-1), file.buffer);
    }
    await (await this.waitForSelector(selector, { state: 'attached' })).command('value', { text: paths.join('\n') });
  }

  async descendants() {
    const frames = await this.find("return [...document.querySelectorAll('*')].flatMap((one) => [one, ...one.shadowRoot?.children ?? []]).filter((one) => one.localName === 'iframe');");
    return frames.map(({ element }) => new Frame(this.session, this, element));
  }
}

const withText = (selector, { hasText } = {}) => (hasText ? `${selector} >> :has-text("${hasText}")` : selector);

function locator(frameOf, selector) {
  const call = (method) => async (...rest) => (await frameOf())[method](selector, ...rest);
  return { count: () => call('$$eval')((found) => found.length), allTextContents: () => call('$$eval')((found) => found.map((one) => one.textContent)),
    textContent: call('textContent'), click: call('click'), evaluate: call('read'),
    locator: (inner, options) => locator(frameOf, `${selector} >> ${withText(inner, options)}`) };
}

class Page extends Frame {
  keyboard = { press: (keys) => this.strike([keys.split('+')]), type: (text) => this.strike([...text].map((key) => [key])) };

  constructor(session, handle) {
    super(session);
    this.handle = handle;
  }

  on() {}
  /** The browser is started without animations, which is all that the tests ask for. */
  emulateMedia() {}
  goto(url) { return this.navigate('/url', { url }); }
  reload() { return this.navigate('/refresh', {}); }
  goBack() { return this.navigate('/back', {}); }
  async frames() { return [this, ...await this.descendants()]; }
  bringToFront() { return this.session.in(this, () => this.session.enter(this)); }

  async navigate(route, body) {
    await this.session.in(this, () => this.session.call(route, body));
    await this.locate();
  }

  /** A window cannot be as narrow as a phone, so the page's root gets that width too. */
  async setViewportSize({ width, height }) {
    const [wider, taller] = await this.evaluate(() => [outerWidth - innerWidth, outerHeight - innerHeight]);
    await this.session.in(this, () => this.session.call('/window/rect', { width: width + wider, height: height + taller }));
    await this.evaluate((px) => { document.documentElement.style.maxWidth = `${px}px`; }, width);
  }

  /** Going to a frame gives it the focus, so the keys go to the one that was looked at last. */
  strike(chords) {
    const { current } = this.session;
    const moves = (keys, type) => keys.map((key) => ({ type, value: KEYS[key] ?? key }));
    const actions = chords.flatMap((keys) => [...moves(keys, 'keyDown'), ...moves(keys.toReversed(), 'keyUp')]);
    return this.session.in(current?.parent === this ? current : this, () => this.session.call('/actions', { actions: [{ type: 'key', id: 'keyboard', actions }] }));
  }

  async close() {
    await this.session.in(this, () => this.session.call('/window', undefined, 'DELETE'));
    this.session.current = undefined;
  }
}

/** Runs `use` with a fresh WebKitGTK on a screen of its own. Its first window sets cookies, and keeps the session alive. */
export async function withWebKit(use) {
  const [[port], folder] = [await freePorts(1), await fs.mkdtemp(path.join(os.tmpdir(), 'wkim-webkit-'))];
  await fs.mkdir(path.join(folder, '.config/gtk-3.0'), { recursive: true });
  await fs.writeFile(path.join(folder, '.config/gtk-3.0/settings.ini'), '[Settings]\ngtk-enable-animations=0\n');
  const driver = spawn('xvfb-run', ['-a', '-s', '-screen 0 1400x1200x24', 'WebKitWebDriver', `--port=${port}`], { stdio: 'ignore', detached: true,
    env: { ...process.env, HOME: folder, TMPDIR: folder, NO_AT_BRIDGE: '1', WEBKIT_DISABLE_COMPOSITING_MODE: '1' } });
  const [ended, session] = [once(driver, 'exit'), Object.assign(new Session(`http://127.0.0.1:${port}`), { folder })];
  try {
    await eventually('WebKitWebDriver listens', () => session.call('/status').catch(() => false), WAIT_MS);
    const { sessionId } = await session.call('/session', { capabilities: { alwaysMatch: { timeouts: { script: WAIT_MS } } } });
    session.url += `/session/${sessionId}`;
    const first = new Page(session, await session.call('/window'));
    return await use({
      async addCookies(cookies) {
        for (const { url, ...cookie } of cookies) {
          await first.goto(`${url}/app.css`);
          await session.in(first, () => session.call('/cookie', { cookie: { path: '/', ...cookie } }));
        }
      },
      async newPage() {
        const page = new Page(session, (await session.in(first, () => session.call('/window/new', { type: 'window' }))).handle);
        await page.setViewportSize({ width: 1180, height: 760 });
        return page;
      },
    });
  } finally {
    await session.call('', undefined, 'DELETE').catch(() => undefined);
    process.kill(-driver.pid);
    await ended;
    await fs.rm(folder, { recursive: true, force: true, maxRetries: 10 });
  }
}
