// <wkim-chat>. It runs in the app's page, gets the sign-in from the app (life.ts), and hands it to a frame that has the chat.
//
// A frame serves one user. For another user the element makes a new frame, so nothing can remain in memory or on the screen.
import { FOLDER, Frame } from './frames.js';
import { INVITATION, type Item, type State, type ToElement, type ToFrame, type Wire } from './messages.js';
import { scopeOf, storage } from './names.js';
import { openedAt } from './opening.js';
import { PROPERTIES } from './properties.js';
import { early, LIFE, shadow, Shell } from './shell.js';
import { isCovered, isDisplayed } from './sight.js';
import { STATES } from './states.js';
import './unread.js';
import { say, type Text } from './words.js';

const LOOK_MS = 250;
const OFFLINE = 'offline';
// The transition tells at once of an inherited change, for which there is no other event.
const STYLE = `:host{display:block;height:32em}:host([hidden]),[hidden]{display:none!important}
iframe{display:block;width:100%;height:100%;border:0;border-radius:inherit}.concealed{visibility:hidden}
i{display:block;transition:color 1ms,visibility 1ms}button{font:inherit;padding:.4em 1em}p{margin:0;overflow-wrap:anywhere}
div{box-sizing:border-box;height:100%;padding:1em;display:grid;gap:1em;place-content:center;justify-items:center;text-align:center}`;

const elements = new Set<WkimChat>();

/** A frame, with what the element knows of it. */
class ChatFrame extends Frame<ToElement, ToFrame> {
  /** Its user, or '' for an anonymous viewer. It is missing until the app has answered. */
  uid?: string;
  told = '';
  hasItems = false;
  socket?: { id: string; end(): void };
}

function store(name: 'sessionStorage' | 'localStorage', key: string, value: string | null): void {
  try {
    storage(name)?.removeItem(key);
    if (value !== null) storage(name)?.setItem(key, value);
  } catch {
    // The storage is full, so the item lasts only as long as the frame.
  }
}

/** The user whose chats an element with `offline` has shown last. */
function offlineUser(): string | undefined {
  const kept = Object.entries(storage('localStorage') ?? {}).filter(([key, uid]) => key === scopeOf(FOLDER.origin, uid) + OFFLINE);
  return kept.length === 1 ? kept[0][1] : undefined;
}

class WkimChat extends Shell {
  static observedAttributes = ['token-url', 'user', 'group', 'room', 'theme', 'accent', 'lang', 'offline', 'hide', 'selected', 'stylesheet', 'invite-url'];
  readonly #root = shadow(this, STYLE);
  readonly #probe = document.createElement('i');
  readonly #note = document.createElement('div');
  readonly #text = document.createElement('p');
  readonly #button = document.createElement('button');
  #texts = early(this, 'texts');
  #frame?: ChatFrame;
  #isDisplayed = true;
  #keptFor?: string;
  /** The chat that a user has opened last, unlike one that the app has selected. */
  #choice?: { uid?: string; chat: string };
  #lookedAt = 0;
  #looking?: ReturnType<typeof setInterval>;

  constructor() {
    super({ draw: () => this.#draw(), isAwake: () => this.#isDisplayed, mayWatch: () => Boolean(this.getAttribute('room')),
      recall: () => (this.#isOffline ? offlineUser() : undefined) });
    this.#text.setAttribute('role', 'alert');
    this.#note.hidden = true;
    this.#note.append(this.#text, this.#button);
    this.#root.append(this.#probe, this.#note);
    this.#button.onclick = () => this[LIFE].tryAgain();
    this.#probe.ontransitionend = () => this.#look();
  }

  get texts(): unknown {
    return this.#texts;
  }

  set texts(value: unknown) {
    this.#texts = value;
    queueMicrotask(() => this.#draw());
  }

  connectedCallback(): void {
    elements.add(this);
    this.#looking = setInterval(() => document.hidden || this.#look(), LOOK_MS);
    super.connectedCallback();
  }

  disconnectedCallback(): void {
    elements.delete(this);
    clearInterval(this.#looking);
    super.disconnectedCallback();
  }

  attributeChangedCallback(name: string, before?: string | null, now?: string | null): void {
    const life = this[LIFE];
    if (name === 'room' && before !== now && !life.session && life.state !== 'out') life.askSoon();
    super.attributeChangedCallback(name);
    queueMicrotask(() => this.#draw()); // One attribute may go as another comes.
  }

  get #isOffline(): boolean {
    return ![null, 'false'].includes(this.getAttribute('offline'));
  }

  get #words(): Pick<State, 'lang' | 'texts'> {
    return { lang: this.closest('[lang]')?.getAttribute('lang') || document.documentElement.lang || navigator.language,
      texts: Object.fromEntries(Object.entries(this.#texts ?? {}).filter(([, value]) => typeof value === 'string')) as State['texts'] };
  }

  #say(text: Text): string {
    const { lang, texts } = this.#words;
    return say(text, lang, texts);
  }

  #look(): void {
    this.#lookedAt = performance.now();
    if (this.#isDisplayed === isDisplayed(this)) this.#draw();
    else this[LIFE].refresh();
  }

  #draw(): void {
    const life = this[LIFE];
    const wasDisplayed = this.#isDisplayed;
    this.#isDisplayed = isDisplayed(this);
    if (this.#isDisplayed && !wasDisplayed && life.state !== 'away') life.doubt();
    const { state, session, fault } = life;
    const uid = state === 'watching' ? '' : session?.uid;
    const mode = STATES[state].frame;
    if (state === 'out' || state === 'nobody' || (uid !== undefined && uid !== this.#choice?.uid)) this.#forgetChoice();
    if (!mode || (this.#frame?.uid ?? uid) !== uid) this.#close();
    this.#note.hidden = Boolean(mode) || state === 'off';
    if (mode) {
      const frame = this.#frame ??= this.#open();
      frame.uid = uid;
      frame.node.classList.toggle('concealed', mode === 'concealed');
      this.#tell(frame, mode !== 'shown' || !this.#isDisplayed);
    } else if (state !== 'off') {
      const text = fault ? fault.shown ?? this.#say(fault.text ?? 'chatUnavailable') : this.#say('signedOut');
      if (text !== this.#text.textContent) this.#text.textContent = text;
      this.#button.textContent = this.#say(fault ? 'retry' : 'signInAgain');
    }
  }

  // `selected` would tell the next user whom the previous one has talked to. The event waits, because its listener may change the element.
  #forgetChoice(): void {
    if (this.getAttribute('selected') === this.#choice?.chat) {
      this.removeAttribute('selected');
      queueMicrotask(() => this.dispatchEvent(new CustomEvent('select', { detail: '' })));
    }
    this.#choice = undefined;
  }

  #open(): ChatFrame {
    const frame: ChatFrame = new ChatFrame('frame.html', (message) => this.#hear(frame, message), (fault) => this[LIFE].fail(fault));
    frame.node.allow = 'clipboard-write; fullscreen';
    frame.node.title = this.#say('chat');
    this.#root.append(frame.node);
    return frame;
  }

  #close(): void {
    this.#frame?.socket?.end();
    this.#frame?.remove();
    this.#frame = this.#keptFor = undefined;
  }

  #hear(frame: ChatFrame, message: ToElement): void {
    const life = this[LIFE];
    if (message.type === 'ready') {
      Object.assign(frame, { told: '', hasItems: false });
      this.#draw();
    } else if (message.type === 'wire') {
      void this.#carry(frame, message.id, message.wire);
    } else if (message.type === 'item') {
      this.#keep(message);
    } else if (message.type === 'renew') {
      void life.renew().then((fault) => frame.post({ type: 'renewed', failure: fault?.message }));
    } else if (message.type === 'unread') {
      if (life.line) life.line.report(message.total);
      else life.count(message.total);
    } else if (message.type === 'ended') {
      life.fail(message.fault);
    } else if (message.type === 'refused') {
      life.report(message.code, message.message);
    } else {
      if (message.type === 'select') this.#choice = { uid: frame.uid, chat: String(message.detail) };
      if (message.type === 'select' && message.detail) this.setAttribute('selected', String(message.detail));
      else if (message.type === 'select') this.removeAttribute('selected');
      this.dispatchEvent(new CustomEvent(message.type, { detail: message.detail }));
    }
  }

  // Before each connection but the first, the app is asked whether its user is still the same.
  async #carry(frame: ChatFrame, id: string, wire: Wire): Promise<void> {
    const life = this[LIFE];
    if (!wire.address) {
      life.line?.up(id, wire);
      if (!wire.data && frame.socket?.id === id) [frame.socket, life.isConfirmed] = [undefined, false];
      return;
    }
    frame.socket?.end();
    const socket = frame.socket = { id, end: (): void => undefined };
    if (life.state !== 'in') await life.check();
    else if (!life.isConfirmed) await life.renew();
    const { line, session } = life;
    if (frame !== this.#frame || frame.socket !== socket) return;
    if (!line || !session?.token) {
      frame.post({ type: 'wire', id, wire: {} });
      return;
    }
    socket.end = () => line.up(id, {});
    line.up(id, wire, (answer) => {
      // No event tells that a pop-up has faded out. So the element looks before a message can be marked as read.
      if (performance.now() - this.#lookedAt > 10) this.#look();
      frame.post({ type: 'wire', id, wire: answer });
    });
  }

  #keep(item: Item): void {
    const uid = this[LIFE].session?.uid;
    if (!uid) return;
    for (const one of elements) if (one !== this && one.#frame?.uid === uid) one.#frame.post(item);
    store('sessionStorage', scopeOf(FOLDER.origin, uid) + item.key, item.value);
  }

  #handOverItems(frame: ChatFrame, uid: string): void {
    const scope = scopeOf(FOLDER.origin, uid);
    frame.hasItems = true;
    for (const [key, value] of Object.entries(storage('sessionStorage') ?? {})) {
      if (key.startsWith(scope)) frame.post({ type: 'item', key: key.slice(scope.length), value });
    }
  }

  #tell(frame: ChatFrame, isResting: boolean): void {
    if (!frame.isReady) return;
    const { uid } = frame;
    if (uid && !frame.hasItems) this.#handOverItems(frame, uid);
    if (uid && this.#isOffline && this.#keptFor !== uid) store('localStorage', scopeOf(FOLDER.origin, uid) + OFFLINE, this.#keptFor = uid);
    const state: State = { ...this.#settings(), session: uid === '' ? null : this[LIFE].session, isResting, isCovered: isResting || isCovered(this) };
    const text = JSON.stringify(state);
    if (text === frame.told) return;
    frame.told = text;
    frame.node.title = this.#say('chat');
    frame.post({ type: 'state', state });
  }

  #settings(): Omit<State, 'session' | 'isResting' | 'isCovered'> {
    const [user, group, room, theme, accent, hide, selected, stylesheet, inviteUrl] = ['user', 'group', 'room', 'theme', 'accent', 'hide', 'selected',
      'stylesheet', 'invite-url'].map((name) => this.getAttribute(name) ?? '');
    const absolute = (href: string): string => href && Object.assign(document.createElement('a'), { href }).href;
    if (this.#probe.dataset.accent !== accent) {
      this.#probe.dataset.accent = accent;
      this.#probe.style.accentColor = '';
      this.#probe.style.accentColor = accent;
    }
    const style = getComputedStyle(this.#probe);
    const { color, accentColor, visibility, fontFamily: font, fontSize, direction } = style;
    const properties = PROPERTIES.map((name) => [name, style.getPropertyValue(`--wkim-${name}`).trim()]).filter(([, value]) => value);
    const invitation = location.hash.startsWith(INVITATION) ? location.hash.slice(INVITATION.length) : '';
    return { ...this.#words, user, group, room, theme, offline: this.#isOffline, color, accent: accentColor, visibility, font, fontSize, direction,
      properties: Object.fromEntries(properties), hide: hide.split(/[\s,]+/).filter(Boolean), selected, stylesheet: absolute(stylesheet),
      inviteUrl: absolute(inviteUrl).split('#')[0] || `${location.origin}/`,
      invitation, openedAt: invitation ? openedAt : 0 };
  }
}

if (!customElements.get('wkim-chat')) customElements.define('wkim-chat', WkimChat);
