// <wkim-chat>, the only code that runs in the app's page. It gets the sign-in from the app, and hands it to a frame that has the chat.
//
// A frame serves one user. For another user the element makes a new frame, so nothing can remain in memory or on the screen.
// A frame is never navigated, which would add to the app's history.
import { NOTES } from '../texts.notes.js';
import { explain, type Text } from './faults.js';
import { isListed, type Item, type Session, type State, type ToElement, type ToFrame } from './messages.js';
import { removeItemsOfOthers, scopeOf, tabStorage } from './names.js';
import { PROPERTIES } from './properties.js';
import { say } from './words.js';

type Source = string | (() => unknown);

const FOLDER = new URL('.', import.meta.url);
const READY_MS = 1500; // A frame's greeting may come a little after its event `load`.
const PROPERTY_MS = 1000; // A framework may set `token` after it has inserted the element.
const ANSWER_MS = 20_000;
const LOOK_MS = 1000;
const RETRY_MS_MAX = 30_000;
// The transition tells at once of an inherited change, for which there is no other event.
const STYLE = `:host{display:block;height:32em}:host([hidden]),[hidden]{display:none!important}
iframe{display:block;width:100%;height:100%;border:0;border-radius:inherit}
i{display:block;transition:color 1ms,visibility 1ms}button{font:inherit;padding:.4em 1em}p{margin:0;overflow-wrap:anywhere}
div{box-sizing:border-box;height:100%;padding:1em;display:grid;gap:1em;place-content:center;justify-items:center;text-align:center}`;

/** The app has given no sign-in. */
class Failure extends Error {
  constructor(readonly text: Text, readonly why: string, readonly isTemporary = false) {
    super(why);
  }
}

async function fetchSession(url: string): Promise<unknown> {
  const response = await fetch(url, { credentials: 'include', cache: 'no-store', headers: { Accept: 'application/json' } });
  const { ok, status } = response;
  if (status === 401 || status === 403) return null;
  if (!ok) throw new Failure('tokenFailed', `${url}: HTTP ${status}`, status >= 500 || status === 429);
  return response.json().catch(() => ({}));
}

/** Null if nobody is signed in to the app. */
async function readSession(source: Source): Promise<Session | null> {
  const name = typeof source === 'string' ? source : 'token()';
  const late = new Promise((_, reject) => { setTimeout(reject, ANSWER_MS, new Error('timeout')); });
  const call = async (): Promise<unknown> => (typeof source === 'string' ? fetchSession(source) : source());
  const answer = await Promise.race([call(), late]).catch((error) => {
    throw error instanceof Failure ? error : new Failure('tokenFailed', `${name}: ${error?.message ?? error}`, true);
  });
  if (answer === null) return null;
  const { uid, token } = (answer ?? {}) as Record<string, unknown>;
  const isUid = (typeof uid === 'string' && uid !== '') || Number.isSafeInteger(uid);
  if (!isUid || typeof token !== 'string' || !/^[ -~]+$/.test(token)) throw new Failure('tokenMalformed', name);
  return { uid: String(uid), token };
}

// Elements with the same source share its answers, because a new token may replace the one before it.
const asking = new Map<Source, Promise<Session | null>>();
const elements = new Set<WkimChat>();

function ask(source: Source): Promise<Session | null> {
  const answer = asking.get(source) ?? readSession(source).finally(() => asking.get(source) === answer && asking.delete(source));
  asking.set(source, answer);
  return answer;
}

class Frame {
  readonly node = document.createElement('iframe');
  isReady = false;
  hasItems = false;
  #timer?: ReturnType<typeof setTimeout>;

  /** `onSilence` is called if the browser has loaded something else than the chat, or has refused it. */
  constructor(readonly onMessage: (message: ToElement) => void, onSilence: () => void) {
    Object.assign(this.node, { src: `${FOLDER}frame.html`, allow: 'clipboard-write; fullscreen' });
    this.node.onload = () => { this.#timer = setTimeout(() => this.isReady || onSilence(), READY_MS); };
    addEventListener('message', this.#listen);
  }

  #listen = ({ source, origin, data }: MessageEvent<ToElement>): void => {
    if (!source || source !== this.node.contentWindow || origin !== FOLDER.origin) return;
    this.isReady = true;
    this.onMessage(data);
  };

  post(message: ToFrame): void {
    if (this.isReady) this.node.contentWindow?.postMessage(message, FOLDER.origin);
  }

  remove(): void {
    clearTimeout(this.#timer);
    removeEventListener('message', this.#listen);
    this.node.remove();
  }
}

class WkimChat extends HTMLElement {
  static observedAttributes = ['token-url', 'user', 'group', 'room', 'theme', 'accent', 'lang', 'offline', 'hide', 'selected', 'stylesheet'];
  readonly #root = this.attachShadow({ mode: 'open' });
  readonly #probe = document.createElement('i');
  readonly #note = document.createElement('div');
  readonly #text = document.createElement('p');
  readonly #button = document.createElement('button');
  #token?: Source;
  #texts?: unknown;
  #frame?: Frame;
  #session?: Session | null;
  /** Counts sign-ins and their ends, so that a late answer to an earlier one is dropped. */
  #turn = 0;
  #told = '';
  #reported = '';
  #unread?: number;
  #failures = 0;
  #isSignedOut = false;
  #clearing?: Promise<void>;
  #onCleared?: (ok: boolean) => void;
  #retry?: ReturnType<typeof setTimeout>;
  #looking?: ReturnType<typeof setInterval>;

  constructor() {
    super();
    // A constructed sheet needs no 'unsafe-inline' in the app's Content-Security-Policy. Safari has them from 16.4 on.
    if (this.#root.adoptedStyleSheets) {
      const sheet = new CSSStyleSheet();
      sheet.replaceSync(STYLE);
      this.#root.adoptedStyleSheets = [sheet];
    } else {
      this.#root.append(Object.assign(document.createElement('style'), { textContent: STYLE }));
    }
    this.#text.setAttribute('role', 'alert');
    this.#note.hidden = true;
    this.#note.append(this.#text, this.#button);
    this.#root.append(this.#probe, this.#note);
    this.#button.onclick = () => {
      this.#reported = '';
      this.#start();
    };
    this.#probe.ontransitionend = () => this.#tell();
    // The app may have set the property before this script ran.
    const early = Object.getOwnPropertyDescriptor(this, 'token');
    if (early && Reflect.deleteProperty(this, 'token')) this.#token = early.value ?? undefined;
    const texts = Object.getOwnPropertyDescriptor(this, 'texts');
    if (texts && Reflect.deleteProperty(this, 'texts')) this.#texts = texts.value;
  }

  get texts(): unknown {
    return this.#texts;
  }

  set texts(value: unknown) {
    this.#texts = value;
    this.#tell();
  }

  get token(): unknown {
    return this.#token;
  }

  set token(value: unknown) {
    this.#token = (value ?? undefined) as Source | undefined;
    this.#sourceChanged();
  }

  connectedCallback(): void {
    elements.add(this);
    this.#looking = setInterval(() => this.#tell(), LOOK_MS);
    this.#start();
  }

  disconnectedCallback(): void {
    elements.delete(this);
    clearInterval(this.#looking);
    this.#stop();
  }

  attributeChangedCallback(name: string): void {
    if (name === 'token-url') this.#sourceChanged();
    else if (name === 'room' && !this.#session && !this.#isSignedOut) this.#start();
    else queueMicrotask(() => this.#tell()); // One attribute may go as another comes.
  }

  /** Ends the session in all of the user's elements on this page, and removes what the device has. Rejects if that may have stayed. */
  signOut(): Promise<void> {
    const uid = this.#session?.uid;
    const leaving = [this, ...[...elements].filter((one) => one !== this && uid && one.#session?.uid === uid)];
    // The open frame needs no network. The spare one outlives the element, which the app may remove at once.
    const open = this.#frame;
    this.#frame = undefined;
    if (open) open.node.hidden = true;
    for (const one of leaving) {
      asking.delete(one.#source ?? '');
      one.#stop();
      one.#isSignedOut = true;
      one.#count(0);
      one.#show(one.#say('signedOut'), 'signInAgain');
    }
    const clear: ToFrame = { type: 'clear', users: WkimChat.#users() };
    removeItemsOfOthers(FOLDER.origin, clear.users);
    const cleared = new Promise<void>((resolve, reject) => {
      const end = this.#onCleared = (ok) => {
        for (const frame of [open, spare]) frame?.remove();
        if (ok) resolve();
        else reject(new Error(this.#say('notRemoved')));
      };
      const spare: Frame = new Frame((message) => (message.type === 'ready' ? spare.post(clear) : end(message.type === 'cleared' && message.ok)),
        () => end(false));
      spare.node.style.display = 'none';
      document.documentElement.append(spare.node);
      open?.post(clear);
      setTimeout(end, ANSWER_MS, false);
    });
    for (const one of leaving) one.#clearing = cleared.catch(() => undefined);
    return cleared;
  }

  static #users(): string[] {
    return [...elements].flatMap((one) => one.#session?.uid ?? []);
  }

  get #source(): Source | undefined {
    return this.#token ?? (this.getAttribute('token-url') || undefined);
  }

  #say(text: Text, why = ''): string {
    return text in NOTES.en ? say(text, this.closest('[lang]')?.getAttribute('lang') ?? '', {}) : explain(text, why);
  }

  // An answer that is under way may still be the previous user's.
  #sourceChanged(): void {
    if (elements.has(this)) asking.delete(this.#source ?? '');
    this.#start();
  }

  #start(): void {
    const turn = ++this.#turn;
    clearTimeout(this.#retry);
    void Promise.resolve(this.#clearing).then(() => (turn === this.#turn && elements.has(this) ? this.#signIn(turn) : undefined));
  }

  #stop(): void {
    this.#turn++;
    clearTimeout(this.#retry);
    this.#frame?.remove();
    this.#frame = this.#session = undefined;
  }

  async #signIn(turn: number): Promise<void> {
    const source = this.#source;
    this.#isSignedOut = false;
    if (typeof this.#token !== 'function' && this.#token !== undefined) return this.#fail('token_failed', this.#say('tokenNoFunction'));
    if (!source && this.#session) return this.signOut().catch((error) => this.#report('not_removed', error.message));
    if (!source && this.getAttribute('room')) return this.#take(null);
    if (!source) {
      this.#stop();
      this.#retry = setTimeout(() => this.#fail('no_token', this.#say('noToken')), PROPERTY_MS);
      return undefined;
    }
    this.#open();
    return this.#ask(source).catch((failure: Failure) => {
      if (turn === this.#turn) this.#fail('token_failed', this.#say(failure.text, failure.why), failure.isTemporary);
    });
  }

  async #ask(source: Source): Promise<void> {
    const turn = this.#turn;
    const session = await ask(source);
    if (turn !== this.#turn) return;
    for (const one of elements) if (one === this || (one.#source === source && one.#session)) one.#take(session);
    if (session && !asking.size) removeItemsOfOthers(FOLDER.origin, WkimChat.#users());
    for (const one of elements) one.#tell();
  }

  // While the app cannot be reached, the chat stays and asks again.
  async #renew(): Promise<void> {
    const [frame, source, turn] = [this.#frame, this.#source, this.#turn];
    const failure: Failure | undefined = await (source ? this.#ask(source) : undefined)?.then(() => undefined, (error) => error);
    if (frame !== this.#frame) return;
    const message = failure && this.#say(failure.text, failure.why);
    if (turn !== this.#turn) await this.#renew(); // The source has changed meanwhile, so its answer was dropped.
    else if (message && !failure.isTemporary) this.#fail('token_failed', message);
    else frame?.post({ type: 'renewed', failure: message });
  }

  #take(session: Session | null): void {
    if (!session && !this.getAttribute('room')) return this.#fail('no_token', this.#say('notSignedIn'));
    if (this.#session !== undefined && this.#session?.uid !== session?.uid) {
      this.#stop();
      this.#count(0);
    }
    this.#session = session;
    this.#open();
    return this.#tell();
  }

  #open(): void {
    if (this.#frame) return;
    const frame: Frame = this.#frame = new Frame((message) => {
      if (message.type === 'cleared') this.#onCleared?.(message.ok);
      else if (frame === this.#frame) this.#hear(message);
    }, () => void this.#explain(frame));
    this.#note.hidden = true;
    frame.node.title = this.#say('chat');
    this.#root.append(frame.node);
  }

  #hear(message: ToElement): void {
    if (message.type === 'ready') {
      this.#told = '';
      this.#tell();
    } else if (message.type === 'item') {
      this.#keep(message);
    } else if (message.type === 'renew') {
      void this.#renew();
    } else if (message.type === 'unread') {
      [this.#failures, this.#reported] = [0, ''];
      this.#count(message.total);
    } else if (message.type === 'action' || message.type === 'select') {
      this.dispatchEvent(new CustomEvent(message.type, { detail: message.detail }));
    } else if (message.type === 'ended') {
      this.#fail(message.code, message.message);
    } else if (message.type === 'refused') {
      this.#report(message.code, message.message);
    }
  }

  #keep(item: Item): void {
    const uid = this.#session?.uid;
    if (!uid) return;
    for (const one of elements) if (one !== this && one.#session?.uid === uid) one.#frame?.post(item);
    const key = scopeOf(FOLDER.origin, uid) + item.key;
    try {
      sessionStorage.removeItem(key);
      if (item.value !== null) sessionStorage.setItem(key, item.value);
    } catch {
      // The app's page may store nothing either, so the item lasts only as long as the frame.
    }
  }

  #handOverItems(frame: Frame, uid: string): void {
    const scope = scopeOf(FOLDER.origin, uid);
    frame.hasItems = true;
    for (const key of Object.keys(tabStorage() ?? {})) {
      if (key.startsWith(scope)) frame.post({ type: 'item', key: key.slice(scope.length), value: sessionStorage.getItem(key) });
    }
  }

  // A browser does not tell why it has refused a frame. The settings come as a script, which the app's policy already allows.
  async #explain(frame: Frame): Promise<void> {
    const config = await import(`${FOLDER}config.js?${Date.now()}`).catch(() => undefined);
    if (frame !== this.#frame || frame.isReady) return;
    const { origin } = window;
    if (config && !isListed(origin, config.default.origins, FOLDER.origin)) this.#fail('origin_refused', this.#say('originRefused', origin));
    else this.#fail('unavailable', this.#say(config ? 'frameRefused' : 'unreachable', FOLDER.origin), !config);
  }

  #tell(): void {
    if (!this.#frame?.isReady) return;
    if (this.#session && !this.#frame.hasItems) this.#handOverItems(this.#frame, this.#session.uid);
    const [user, group, room, theme, accent] = ['user', 'group', 'room', 'theme', 'accent'].map((name) => this.getAttribute(name) ?? '');
    this.#probe.style.accentColor = '';
    this.#probe.style.accentColor = accent;
    const style = getComputedStyle(this.#probe);
    const { color, accentColor, visibility, fontFamily: font, fontSize, direction } = style;
    const [hide, selected, stylesheet] = ['hide', 'selected', 'stylesheet'].map((name) => this.getAttribute(name) ?? '');
    const properties = PROPERTIES.map((name) => [name, style.getPropertyValue(`--wkim-${name}`).trim()]).filter(([, value]) => value);
    const state: State = { session: this.#session, users: asking.size ? undefined : WkimChat.#users(), user, group, room, theme,
      offline: ![null, 'false'].includes(this.getAttribute('offline')), color, accent: accentColor, visibility,
      page: location.href, lang: this.closest('[lang]')?.getAttribute('lang') || document.documentElement.lang || navigator.language,
      texts: Object.fromEntries(Object.entries(this.#texts ?? {}).filter(([, value]) => typeof value === 'string')) as State['texts'],
      hide: hide.split(/[\s,]+/).filter(Boolean), selected, stylesheet: stylesheet && Object.assign(document.createElement('a'), { href: stylesheet }).href,
      font, fontSize, direction, properties: Object.fromEntries(properties) };
    const text = JSON.stringify(state);
    if (text === this.#told) return;
    this.#told = text;
    this.#frame.node.title = this.#say('chat');
    this.#frame.post({ type: 'state', state });
  }

  #count(total: number): void {
    if (total === this.#unread) return;
    this.#unread = total;
    this.dispatchEvent(new CustomEvent('unread', { detail: total }));
  }

  #show(message: string, action: Text): void {
    this.#note.hidden = false;
    this.#text.textContent = message;
    this.#button.textContent = this.#say(action);
  }

  #report(code: string, message: string): void {
    this.dispatchEvent(new CustomEvent('error', { detail: { code, message } }));
  }

  #fail(code: string, message: string, isTemporary = false): void {
    this.#stop();
    this.#show(message, 'retry');
    if (isTemporary) this.#retry = setTimeout(() => this.#start(), Math.min(RETRY_MS_MAX, 1000 * 2 ** this.#failures++));
    if (this.#unread) this.#count(0);
    // An app may answer the event by rendering anew, which sets `token` again. Reporting each repetition would never end.
    if (message === this.#reported) return;
    this.#reported = message;
    this.#report(code, message);
  }
}

if (!customElements.get('wkim-chat')) customElements.define('wkim-chat', WkimChat);
