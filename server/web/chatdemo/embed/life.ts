// Moves an element through the states of states.ts. A sign-in belongs to the browser, so what one element learns reaches all others.
import { ask, type Source, underWay } from './asking.js';
import type { Fault } from './faults.js';
import { announce, Line, type Member, questions } from './line.js';
import type { Session } from './messages.js';
import { service } from './servant.js';
import { type State, STATES } from './states.js';
import { listen, publish, type SignInNews } from './tabs.js';
import { deviceIdOf, registry, removeTraces } from './traces.js';

/** What differs between the two elements. */
export interface View {
  /** Called after each change of the state, the session or the unread total. */
  draw(): void;
  isAwake?(): boolean;
  /** Whether it has something to show without a user. */
  mayWatch?(): boolean;
  /** The user whose chats it has on the device. */
  recall?(): string | undefined;
}

const PROPERTY_MS = 1000; // A framework may set `token` after it has inserted the element.
const ASK_GAP_MS = 1000; // It may also set it at each render.
const HOLD_MS = 3000; // An app may call signOut() before it has ended its own session.
const RETRY_MS_MAX = 30_000;
const RIVAL_MS = 5000; // A tab can close or freeze before it has its answer.

const lives = new Set<Life>();
const users = (): string[] => [...lives].flatMap((life) => life.known?.uid ?? []);
let held: { uid?: string; until: number } = { until: 0 };
let clearing: Promise<unknown> | undefined;
let needsSweep = false;

function hear(news: SignInNews, from?: Life): void {
  if (news.type === 'left') underWay.clear();
  if (news.type === 'left' && news.isFinal) held = { uid: news.uid, until: Date.now() + HOLD_MS };
  for (const life of lives) if (life !== from) life.hear(news, Boolean(from));
}

function tell(news: SignInNews, from: Life): void {
  publish(news);
  hear(news, from);
}

function forget(former?: Session): Promise<void> {
  const removal = removeTraces(users, former);
  clearing = removal.catch(() => undefined);
  return removal;
}

export class Life implements Member {
  state: State = 'off';
  /** The last session that the app has given. It outlasts a failure, so that the next answer can be compared with it. */
  known?: Session;
  line?: Line;
  fault?: Fault;
  total?: number;
  token: unknown;
  /** Whether the app has named the user, in any tab, since the element's last connection has ended. */
  isConfirmed = false;
  readonly #node: HTMLElement;
  readonly #view: View;
  /** Counts the ends of sign-ins, so that a late answer is dropped. */
  #turn = 0;
  /** Counts the reasons to ask again. An answer that was under way may be the previous user's. */
  #doubts = 0;
  #askedAt = 0;
  #failures = 0;
  #reported = '';
  /** Whose total it is. */
  #counted?: string;
  /** This user was signed out in another tab, of which the app in this one may know nothing. */
  #barred?: string;
  #checking?: Promise<Fault | undefined>;
  #retry?: ReturnType<typeof setTimeout>;
  #due?: ReturnType<typeof setTimeout>;

  constructor(node: HTMLElement, view: View) {
    this.#node = node;
    this.#view = view;
  }

  get session(): Session | undefined {
    return STATES[this.state].hasUser && this.known;
  }

  get #source(): unknown {
    return this.token ?? (this.#node.getAttribute('token-url') || undefined);
  }

  isAwake(): boolean {
    return Boolean(this.#view.isAwake?.());
  }

  /** The element has been inserted, or starts anew. */
  start(): void {
    this.#barred = undefined;
    this.#move('asking');
    void this.check();
  }

  /** The user has pressed the element's button. */
  tryAgain(): void {
    this.#reported = '';
    held.until = 0;
    this.start();
  }

  stop(): void {
    if (this.state !== 'off') this.#move('off');
  }

  /** The app has set the source, perhaps to what it was. Nothing is disturbed unless the answer names somebody else. */
  askSoon(ms = Date.now() - this.#askedAt < ASK_GAP_MS ? ASK_GAP_MS : 0): void {
    if (this.state === 'off') return;
    this.#doubts++;
    underWay.delete(this.#source);
    this.#due ??= setTimeout(() => {
      this.#due = undefined;
      if (this.#checking) this.askSoon(ASK_GAP_MS);
      else void this.check();
    }, ms);
  }

  /** The element or its page has come back, or the network has. */
  doubt(): void {
    const { state } = this;
    if (state === 'in') this.#move('doubted');
    if (STATES[state].hasUser || state === 'nobody' || this.fault?.isTemporary || (state === 'watching' && this.#source)) void this.check();
  }

  leave(): void {
    this.#doubts++;
    underWay.clear();
    if (this.line) this.#move('away');
  }

  /** Asks the app, and resolves when the element has followed the answer. The result is why there was none. */
  check(): Promise<Fault | undefined> {
    if (this.#checking) return this.#checking;
    const id = Math.random();
    announce(id, RIVAL_MS);
    const checking: Promise<Fault | undefined> = this.#checking = this.#ask().finally(() => {
      if (this.#checking === checking) this.#checking = undefined;
      announce(id, 0);
    });
    return checking;
  }

  /** Like check(), but another element's answer will do. A new token may end the one before it, so two that ask at once defeat each other. */
  async renew(): Promise<Fault | undefined> {
    const [known, turn, until] = [this.known, this.#turn, Date.now() + RIVAL_MS];
    while (questions.size && !this.#checking && Date.now() < until) await new Promise((done) => { setTimeout(done, 50); });
    return turn === this.#turn && (this.#checking || known === this.known) ? this.check() : undefined;
  }

  signOut(): Promise<void> {
    const former = this.known;
    const uid = this.state === 'out' ? held.uid : former?.uid; // An app may call it on each of its elements.
    this.known = undefined;
    if (this.state !== 'off') this.#move('out');
    tell({ type: 'left', uid, isFinal: true }, this);
    return forget(former);
  }

  hear(news: SignInNews, isOwnTab: boolean): void {
    const { known, state } = this;
    if (news.type === 'came') {
      if (news.token && known && known.uid === news.uid) {
        [this.known, this.isConfirmed] = [{ uid: known.uid, token: news.token, deviceId: news.deviceId }, true];
        this.refresh();
      } else if (news.isNew && known?.uid !== news.uid && state !== 'asking' && !(state === 'failed' && !this.fault?.isTemporary)) {
        if (this.#barred === news.uid) this.#barred = undefined;
        this.askSoon(0);
      }
    } else if (news.uid ? news.uid === known?.uid : state !== 'watching') {
      this.known = undefined;
      if (news.isFinal) this.#move('out');
      else this.start();
      if (news.isFinal && !isOwnTab) this.#barred ??= known?.uid;
      if (!isOwnTab) this.#forget(known);
    }
  }

  count(total: number): void {
    if (this.session) this.#reported = '';
    this.#counted = this.session?.uid;
    if (total === this.total) return;
    this.total = total;
    this.#view.draw();
    this.#node.dispatchEvent(new CustomEvent('unread', { detail: total }));
  }

  fail(why: Fault, state: State = 'failed'): void {
    if (this.state === 'off') return;
    this.#move(state, why);
    if (why.isTemporary) this.#retryLater();
    // An app may answer the event by rendering anew, which sets `token` again. Reporting each repetition would never end.
    if (why.message !== this.#reported) this.report(why.code, this.#reported = why.message);
  }

  report(code: string, message: string): void {
    if (code !== 'no_token' || !this.#source) globalThis.console.error(`${this.#node.localName}: ${message}`);
    this.#node.dispatchEvent(new CustomEvent('error', { detail: { code, message } }));
  }

  #move(state: State, why?: Fault): void {
    if (!STATES[this.state].next.includes(state)) throw new Error(`${this.state} cannot become ${state}`);
    clearTimeout(this.#retry);
    if (STATES[state].dropsAnswers) {
      this.#turn++;
      clearTimeout(this.#due);
      this.#checking = this.#due = undefined;
    }
    [this.state, this.fault] = [state, why];
    lives[state === 'off' ? 'delete' : 'add'](this);
    this.refresh();
    if (needsSweep && [...lives].every((life) => life.state !== 'asking')) this.#sweep();
  }

  /** Gives the element what its state has. The app's listeners come last, because they may change the element. */
  refresh(): void {
    const { line: before, session, state } = this;
    const line = this.line = session && STATES[state].hasLine ? Line.of(session.uid) : undefined;
    line?.members.add(this);
    if (line !== before) before?.leave(this);
    if (line && session?.token) line.session = session;
    this.#view.draw();
    line?.update();
    if (line?.total !== undefined) this.count(line.total);
    else if (state === 'out' || (this.total && state !== 'off' && session?.uid !== this.#counted)) this.count(0);
  }

  #forget(former?: Session): void {
    forget(former).catch((error) => this.report('not_removed', error.message));
  }

  // What is stored of anybody else goes, once all elements of the page know their users. Each visit does that again.
  #sweep(): void {
    needsSweep = false;
    removeTraces(users).catch((error) => service().then(() => this.report('not_removed', error.message), () => undefined));
  }

  #retryLater(): void {
    clearTimeout(this.#retry);
    this.#retry = setTimeout(() => this.check(), Math.min(RETRY_MS_MAX, 1000 * 2 ** this.#failures++));
  }

  async #ask(): Promise<Fault | undefined> {
    const turn = this.#turn;
    await (this.session ? undefined : clearing);
    // While the app keeps setting the source, no answer is to the latest one. Then two that agree are enough.
    for (let last = this.session?.uid; turn === this.#turn;) {
      const [source, doubts] = [this.#source, this.#doubts];
      clearTimeout(this.#due);
      [this.#due, this.#askedAt] = [undefined, Date.now()];
      if (this.token !== undefined && typeof this.token !== 'function') {
        return void this.fail({ code: 'token_failed', message: 'The property token must be a function that returns {uid, token}.' });
      }
      if (!source) return void this.#lackSource();
      const answer = await ask(source as Source);
      if (turn !== this.#turn) break;
      if (answer.fault) return this.#miss(answer.fault, answer.isOffline);
      const uid = answer.session?.uid ?? '';
      if (doubts === this.#doubts || uid === last) return void this.#take(answer.session ?? undefined);
      last = uid;
    }
    return undefined;
  }

  #lackSource(): void {
    if (this.known) this.signOut().catch((error) => this.report('not_removed', error.message));
    if (this.#view.mayWatch?.()) {
      this.#move('watching');
    } else if (this.state !== 'out') {
      clearTimeout(this.#retry);
      this.#retry = setTimeout(() => this.#source || this.fail({ code: 'no_token', message: 'Give the element token-url, or the property token.' }), PROPERTY_MS);
    }
  }

  // While the app cannot be reached, the chat stays. Without a network, it can also start with what the device has.
  #miss(why: Fault, isOffline?: boolean): Fault {
    const uid = isOffline && !this.known && this.state === 'asking' && this.#view.recall?.();
    if (uid) this.known = { uid, token: '' };
    if (why.isTemporary && (uid || this.session)) {
      this.#move('in');
      this.#retryLater();
    } else if (this.state !== 'out') {
      this.fail(why);
    }
    return why;
  }

  #take(session?: Session): void {
    const { known: former, state } = this;
    const uid = session?.uid;
    const heldMs = held.until - Date.now();
    if (uid && (uid === this.#barred || (uid === (held.uid ?? uid) && heldMs > 0))) {
      if (state !== 'out') this.#move('out');
      if (uid !== this.#barred) this.askSoon(Math.min(heldMs, HOLD_MS));
      return;
    }
    if (session) session.deviceId ||= deviceIdOf(session.uid);
    const isNew = state === 'asking' || former?.uid !== uid;
    [this.known, this.#barred, this.isConfirmed] = [session, undefined, true];
    if (!uid) held.until = 0;
    if (state !== 'failed') this.#failures = 0;
    needsSweep ||= isNew && !former;
    if (former && former.uid !== uid) {
      tell({ type: 'left', uid: former.uid, isFinal: false }, this);
      this.#forget(former);
    }
    tell({ type: 'came', ...session, isNew }, this);
    // What fails here is tried again with the app's next answer.
    if (session && registry.read()?.uid === uid) import('./push.js').then(({ reconcile }) => reconcile(registry, () => this.session)).catch(() => undefined);
    if (session || this.#view.mayWatch?.()) this.#move(session ? 'in' : 'watching');
    else if (state !== 'out') this.fail({ code: 'no_token', message: 'Nobody is signed in to the app.', text: 'notSignedIn' }, 'nobody');
  }
}

listen((news) => (news.type === 'came' || news.type === 'left') && hear(news));

function follow(target: EventTarget, names: string, step: (life: Life, event: PageTransitionEvent) => unknown): void {
  for (const name of names.split(' ')) target.addEventListener(name, (event) => lives.forEach((life) => step(life, event as PageTransitionEvent)));
}

follow(window, 'pagehide', (life) => life.leave());
follow(document, 'freeze', (life) => life.leave());
follow(window, 'pageshow', (life, { persisted }) => persisted && life.doubt());
follow(window, 'online', (life) => life.doubt());
follow(document, 'resume', (life) => life.doubt());
follow(document, 'visibilitychange', (life) => {
  if (!document.hidden) life.doubt();
  life.refresh();
});
