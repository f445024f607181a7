// A user's one connection, as a page sees it. One of the app's tabs holds it in its service frame (hub.ts), and passes packets to
// and from the chats of all tabs. Nothing here needs a lock, which a frozen tab would keep and a page without https lacks.
//
// A tab claims the connection when it knows of no holder, when the holder does not answer, or when it is visible and the holder is
// not. Of two claims, the visible one wins, then the later term, then the older tab. A holder answers each weaker claim with its own.
import type { Fault } from './faults.js';
import type { Session, Wire } from './messages.js';
import { servant, service } from './servant.js';
import { type Claim, type LineNews, listen, publish } from './tabs.js';

/** An element of this page. */
export interface Member {
  /** Whether it is a chat that is about to connect. */
  isAwake(): boolean;
  count(total: number): void;
  /** Gets a newer token. */
  renew(): unknown;
  fail(fault: Fault): void;
}

const SETTLE_MS = 200; // A stronger claim arrives by then.
const QUIET_MS = 4000;
const lines = new Map<string, Line>();
/** The questions to the app that are under way, in all tabs. */
export const questions = new Set<number>();

function outranks(a: Claim, b: Claim): boolean {
  return (Number(a.isVisible) - Number(b.isVisible) || a.term - b.term || Number(a.id < b.id)) > 0;
}

export class Line {
  session?: Session;
  total?: number;
  readonly members = new Set<Member>();
  readonly #id = `${Date.now()}${Math.random()}`;
  /** The sockets of this page's chats, each with the holder that it has joined. */
  readonly #sockets = new Map<string, { holder: string; take(wire: Wire): void }>();
  #holder?: Claim;
  #term = 0;
  #told = '';
  #watch?: ReturnType<typeof setTimeout>;
  #settling?: ReturnType<typeof setTimeout>;

  constructor(readonly uid: string) {
    lines.set(uid, this);
    this.#claim(0);
  }

  static of(uid: string): Line {
    return lines.get(uid) ?? new Line(uid);
  }

  get #holds(): boolean {
    return this.#holder?.id === this.#id;
  }

  leave(member: Member): void {
    this.members.delete(member);
    if (this.members.size) return this.update();
    if (this.#holds) publish({ type: 'holder', uid: this.uid });
    lines.delete(this.uid);
    for (const timer of [this.#watch, this.#settling]) clearTimeout(timer);
    for (const id of this.#sockets.keys()) this.#close(id);
    this.#holder = undefined;
    return this.#tellHub();
  }

  /** Call it when the token, a member or the page's visibility has changed. */
  update(): void {
    const [holder, isVisible] = [this.#holder, !document.hidden];
    if (holder && (this.#holds ? holder.isVisible !== isVisible : isVisible && !holder.isVisible)) this.#claim();
    else if (!this.#settling) this.#tellHub();
  }

  report(total: number): void {
    publish({ type: 'total', uid: this.uid, total });
    this.#count(total);
  }

  /** Passes on what a chat has written to its socket. `take` gets what comes back, from the socket's first wire to its end. */
  up(from: string, wire: Wire, take?: (wire: Wire) => void): void {
    if (take && !this.#holder) this.#claim();
    if (take) this.#sockets.set(from, { holder: (this.#holder as Claim).id, take });
    const holder = this.#sockets.get(from)?.holder;
    if (!wire.data) this.#sockets.delete(from);
    if (holder === this.#id) this.#pass(from, wire);
    else if (holder) publish({ type: 'up', uid: this.uid, holder, from, wire });
  }

  down(to: string[], wire: Wire): void {
    if (to.some((id) => !this.#sockets.has(id))) publish({ type: 'down', uid: this.uid, to, wire });
    this.#deliver(to, wire);
  }

  hear(news: LineNews): void {
    if (news.type === 'holder') this.#follow(news.claim, news.total);
    else if (news.type === 'total') this.#count(news.total);
    else if (news.type === 'down') this.#deliver(news.to, news.wire);
    else if (news.type === 'who') this.#announce();
    else if (news.holder === this.#id) this.#pass(news.from, news.wire);
  }

  #pass(from: string, wire: Wire): void {
    this.#tellHub();
    service().then((frame) => frame.post({ type: 'up', uid: this.uid, from, wire }), () => this.down([from], {}));
  }

  #deliver(to: string[], wire: Wire): void {
    for (const id of to) {
      const socket = this.#sockets.get(id);
      if (!wire.data) this.#sockets.delete(id);
      socket?.take(wire);
    }
  }

  #close(id: string): void {
    const socket = this.#sockets.get(id);
    this.up(id, {});
    socket?.take({});
  }

  #count(total?: number): void {
    if (total === undefined) return;
    this.total = total;
    for (const member of this.members) member.count(total);
  }

  #announce(): void {
    if (this.#holds) publish({ type: 'holder', uid: this.uid, claim: this.#holder, total: this.total });
  }

  #claim(term = this.#term + 1): void {
    this.#set({ id: this.#id, term, isVisible: !document.hidden });
    this.#announce();
  }

  #follow(claim?: Claim, total?: number): void {
    if (this.#holds && (!claim || outranks(this.#holder as Claim, claim))) return this.#announce();
    this.#set(claim);
    this.#count(total);
    // Any word of the holder starts the wait again, so the tabs do not all ask. A visible tab is the first to step in.
    const wait = (ms: number, then: () => void): void => {
      this.#watch = setTimeout(then, (ms + Math.random() * SETTLE_MS) * (document.hidden ? 4 : 1));
    };
    const stepIn = (): void => this.#claim();
    if (!claim?.isVisible && !document.hidden) return wait(0, stepIn);
    return wait(claim ? QUIET_MS : SETTLE_MS, () => {
      publish({ type: 'who', uid: this.uid });
      wait(claim ? QUIET_MS : 0, stepIn);
    });
  }

  #set(holder?: Claim): void {
    clearTimeout(this.#watch);
    this.#term = Math.max(this.#term, holder?.term ?? 0);
    this.#holder = holder;
    this.#settling ??= setTimeout(() => {
      this.#settling = undefined;
      for (const [id, socket] of this.#sockets) if (socket.holder !== this.#holder?.id) this.#close(id);
      this.#tellHub();
    }, SETTLE_MS);
  }

  #tellHub(): void {
    const wish = this.#holds && this.session
      ? { ...this.session, isVisible: !document.hidden, isAsking: questions.size > 0,
        expectsChat: [...this.members].some((member) => member.isAwake()) } : undefined;
    const text = JSON.stringify(wish) ?? '';
    if (text === this.#told) return;
    this.#told = text;
    service().then((frame) => frame.post({ type: 'hub', uid: this.uid, wish }), (why: Fault) => {
      this.#told = '';
      if (why.isTemporary) setTimeout(() => this.#tellHub(), QUIET_MS);
      else for (const member of this.members) member.fail(why);
    });
  }
}

function note(id: number, ms = 0): void {
  questions[ms ? 'add' : 'delete'](id);
  if (ms) setTimeout(note, ms, id);
  for (const line of lines.values()) line.update();
}

/** Tells all tabs that a question to the app is under way, for at most this much longer. */
export function announce(id: number, ms: number): void {
  publish({ type: 'asking', id, ms });
  note(id, ms);
}

listen((news) => (news.type === 'asking' ? note(news.id, news.ms) : news.type === 'came' || news.type === 'left' || lines.get(news.uid)?.hear(news)));

servant.onMessage = (message) => {
  const line = 'uid' in message && lines.get(message.uid);
  if (!line) return;
  if (message.type === 'down') {
    line.down(message.to, message.wire);
  } else if (message.type === 'total') {
    line.report(message.total);
  } else if (message.type === 'renew') {
    for (const member of line.members) member.renew();
  } else if (message.type === 'refused') {
    for (const member of line.members) member.fail({ code: 'token_refused', message: message.why });
  }
};
