// A bounded view of one chat that stays equal to the server's history. One page is on its way at a time; messages
// and changes that arrive meanwhile are applied after it.
import type * as wk from 'wukongimjssdk';
import { ApiError } from './api.js';
import { type Context, type Update, channelFields } from './context.js';
import { type ConversationRow, type Positions, lastSeq, positionsOf } from './conversations.js';
import type { CachedView } from './device.js';
import type { Expired } from './expiry.js';
import { mentionsUser } from './mentions.js';
import { ReadPosition } from './position.js';
import { PREVIEW_BYTES_MIN } from './previews.js';
import { Screen } from './screen.js';
import type { Sending } from './sending.js';
import { type Row, type TimelineMessage, type TimelineSnapshot, keyOf, nextSnapshot } from './snapshot.js';
import type { Sync } from './sync.js';
import { standIn } from './threads.js';
import { MainView, PinnedView, ReplyCounts, ThreadView, View, type ViewName, leavesOut, noticeSenders } from './views.js';
import { type Filter, MessageWindow, type Page, isStored } from './window.js';

const PAGE_MAX = 200; // of the client API
const PAGE_BYTES_MIN = 4096;
const EXTRA_PAGES = 8; // that the main view may read when it opens
export const BYTES_MAX = 2 ** 32 - 1; // that a request can name
const RETRY_MS = 3000;
const QUIET_MS = 10_000;

/** The first unread message (or the newest if all are read), the newest, or a sequence number. */
type Place = 'unread' | 'newest' | number;

export interface TimelineOptions {
  /** The default is 'unread'. */
  at?: Place;
  /** Messages per request, from 2 to 200. The default is 60. */
  pageSize?: number;
  /** Ends a page before it has more bytes, so that a chat of long messages opens quickly. At least 4096; the default is no limit. */
  pageBytes?: number;
  /** The most messages that it holds, apart from unsent ones. At least two pages; the default is four. */
  maxMessages?: number;
  /** Leaves out the messages of people whom the user has blocked. The default is the option of `install`. */
  hideBlocked?: boolean;
  /** Leaves out the system account's messages whose `visibles` do not name the user. A list names further such senders. */
  respectVisibles?: boolean | string[];
  /** 'main' leaves replies to their threads, 'thread' shows those to `rootSeq`, and 'pinned' the pins. The default is all messages. */
  view?: ViewName;
  rootSeq?: number;
}

interface Load {
  kind: TimelineSnapshot['loading'];
  updates: Update[];
  done: Promise<void>;
}

/** Reads a view's page. */
type Pager = (range: object) => Promise<Page>;

/** The number after the read position, if anything is unread. */
function unreadOf(row?: Positions): number | undefined {
  return row?.unread ? Math.max(row.read_seq ?? 0, row.deleted_to_seq ?? 0) + 1 : undefined;
}

export function checkInteger(name: string, value: unknown, min: number, max: number = Number.MAX_SAFE_INTEGER): void {
  if (typeof value !== 'number' || !Number.isInteger(value) || value < min || value > max) {
    throw new RangeError(`${name} must be an integer from ${min} to ${max}, not ${typeof value === 'string' ? `the string '${value}'` : value}`);
  }
}

function checkPlace(at: Place): Place {
  if (at !== 'unread' && at !== 'newest') checkInteger("a place other than 'unread' and 'newest'", at, 1);
  return at;
}

function checkView({ view, rootSeq }: TimelineOptions): void {
  if (![undefined, 'main', 'thread', 'pinned'].includes(view)) throw new RangeError(`view must be 'main', 'thread' or 'pinned', not ${view}`);
  if (view === 'thread') checkInteger('rootSeq', rootSeq, 1);
  else if (rootSeq !== undefined) throw new RangeError("rootSeq needs the view 'thread'");
}

export class Timeline {
  private readonly pageSize: number;
  private readonly size: number;
  private readonly options: TimelineOptions;
  /** The senders whose `visibles` count. */
  private readonly noticeSenders: string[];
  /** Only the main view and threads have summaries. */
  private readonly counts?: ReplyCounts;
  private readonly listeners: (() => void)[] = [];
  private removers: (() => void)[] = [];
  private snapshot: TimelineSnapshot;
  private window: MessageWindow;
  /** That of the window. */
  private view: View;
  private stopPins?: () => void;
  /** With a cache. Its page is shown until the window has been loaded. */
  private cache?: CachedView;
  private deletedTo = 0;
  /** The window may have missed changes, so a jump cannot use it. */
  private stale = true;
  /** The jump that has yet to succeed. */
  private wanted?: Place;
  /** Where the reader is. Undefined follows the newest message. */
  private anchor?: number;
  private load?: Load;
  private error?: unknown;
  /** Live messages that have not joined the window yet. */
  private arrived: wk.Message[] = [];
  private arrivedAt = 0;
  /** A live message up to this one may have been overtaken by its own edit or deletion. */
  private changedTo = 0;
  /** Counts the signs of missed messages, and those that a page has answered. */
  private doubts = 0;
  private answered = 0;
  private firstUnread = 0;
  private readonly position: ReadPosition;
  /** The last call of `seen` while the page was hidden. A restore gives its numbers to other messages. */
  private unseen?: { seq: number; first?: number; epoch: string };
  private retryTimer?: ReturnType<typeof setTimeout>;
  private scheduled = false;

  constructor(private readonly context: Context, private readonly sync: Sync, private readonly sending: Sending,
    readonly channel: wk.Channel, options: TimelineOptions = {}) {
    const { view, at = view === 'pinned' ? 'newest' : 'unread', pageSize = 60, maxMessages = 4 * pageSize, respectVisibles } = options;
    checkView(options);
    checkInteger('pageSize', pageSize, 2, PAGE_MAX);
    if (options.pageBytes !== undefined) checkInteger('pageBytes', options.pageBytes, PAGE_BYTES_MIN, BYTES_MAX);
    checkInteger('maxMessages', maxMessages, 2 * pageSize);
    this.pageSize = pageSize;
    this.size = maxMessages;
    this.options = { ...options, hideBlocked: options.hideBlocked ?? context.blocks.hidden };
    this.position = new ReadPosition(context, channel, {
      hideBlocked: Boolean(this.options.hideBlocked), row: () => this.conversation(), mark: (seq, canWait) => sync.read(channel, seq, canWait) });
    this.noticeSenders = noticeSenders(respectVisibles);
    if (view === 'main' || view === 'thread') this.counts = new ReplyCounts();
    this.view = this.viewFrom(1);
    this.wanted = checkPlace(at);
    this.window = new MessageWindow(maxMessages);
    this.snapshot = nextSnapshot(undefined, [], { hasOlder: false, hasNewer: false, firstUnread: 0, loading: 'jump' });
  }

  /** The timeline works while it has a listener. Returns a function that removes this one. */
  readonly subscribe = (listener: () => void): (() => void) => {
    const call = (): void => listener();
    if (this.listeners.push(call) === 1 && !this.context.closed) this.start();
    return () => {
      if (this.listeners.includes(call)) this.listeners.splice(this.listeners.indexOf(call), 1);
      if (!this.listeners.length) this.stop();
    };
  };

  readonly getSnapshot = (): TimelineSnapshot => this.snapshot;

  /** Like `older` and `newer`, it resolves when the snapshot shows the result, which may be an `error`. */
  readonly jump = async (at: Place): Promise<void> => {
    this.wanted = checkPlace(at);
    this.unseen = undefined;
    if (at === 'newest') this.firstUnread = 0;
    this.load = this.error = undefined;
    this.advance();
    await this.jumped();
  };

  readonly older = (): Promise<void> => this.turn('older');

  readonly newer = (): Promise<void> => this.turn('newer');

  /**
   * Takes the last message on the screen, and marks the chat as read up to it unless a jump has passed over unread ones.
   * That stops before a mention that has not been shown. Without `first`, the loaded messages up to `seq` count as shown.
   * A call in a hidden page marks nothing until the page is visible.
   */
  readonly seen = (seq: number, first?: number): void => {
    const { context, window: { low, high } } = this;
    const waits = Boolean(context.page?.hidden);
    if (waits && seq > 0) this.unseen = { seq, first, epoch: context.api.epoch };
    if (this.snapshot.cached && this.marksRead) return waits ? undefined : this.cache?.seen(seq, first);
    if (!this.removers.length || this.wanted || !(seq >= low && seq <= high)) return;
    this.anchor = seq;
    if (this.marksRead && !waits) this.position.seen(this.window, typeof first === 'number' ? first : low, seq);
  };

  /**
   * Calls `seen` for the rows that are on the screen, until you call the function that it returns. A row is an element
   * inside `list` whose attribute `data-key` is a message's `key`. `onShown` gets the stored messages among them each time.
   */
  readonly markSeen = (list: Element | null, onShown?: (messages: TimelineMessage[]) => void): (() => void) => {
    if (typeof list?.querySelectorAll !== 'function') throw new TypeError(`markSeen takes the element that holds the rows, not ${list}`);
    const screen = new Screen(list, (keys) => {
      const shown = this.snapshot.messages.filter((message) => keys.has(message.key) && message.messageSeq > 0 && isStored(message));
      if (shown.length) this.seen(shown[shown.length - 1].messageSeq, shown[0].messageSeq);
      if (onShown) this.context.notify([onShown], shown);
    });
    const stops = [this.subscribe(screen.look), this.context.onClose(() => screen.stop()), () => screen.stop()];
    return () => stops.splice(0).forEach((stop) => stop());
  };

  private readonly visibilityChanged = (): void => {
    const { unseen, context } = this;
    if (!unseen || context.page?.hidden) return;
    this.unseen = undefined;
    if (unseen.epoch === context.api.epoch) this.seen(unseen.seq, unseen.first);
  };

  /** A chat has one read position, and a thread or the pins show too little of it to move that. */
  private get marksRead(): boolean {
    return !this.options.view || this.options.view === 'main';
  }

  /** The pins never take a live message. They are read again when the server says that they have changed. */
  private get pinned(): boolean {
    return this.options.view === 'pinned';
  }

  /** `first` reads its first page. */
  private viewFrom(unreadFrom: number, first?: Pager): View {
    const { channel, sync, options: { view, rootSeq, pageBytes } } = this;
    const pagers = first ? [first] : [];
    const next: Pager = (range) => sync.history.page(channel, range);
    const history = { page: (_: wk.Channel, range: object) => (pagers.pop() ?? next)({ ...range, page_bytes: pageBytes }) };
    if (view === 'main') return new MainView(history, channel, unreadFrom);
    if (view === 'thread') return new ThreadView(history, channel, rootSeq as number);
    return new (view ? PinnedView : View)(history, channel);
  }

  private hides(message: wk.Message): boolean {
    return leavesOut(this.context, this.options, message);
  }

  private filterOf(view: View): Filter {
    return { hides: (message) => view.hides(message), conceals: (message) => this.hides(message),
      isLine: (message) => view.isLine(message), mentions: (message) => mentionsUser(this.context, message) };
  }

  private readonly pinsChanged = (): void => this.doubt();

  private start(): void {
    const { context, context: { im: { chatManager, conversationManager } } } = this;
    const here = <T extends { channel: wk.Channel }>(take: (detail: T) => void) => (detail: T): void => {
      if (!this.channel.isEqual(detail.channel)) return;
      take(detail);
      this.schedule();
    };
    const received = here((message: wk.Message) => this.received(message));
    const listed = here(({ extra }: wk.Conversation) => (this.pinned ? this.error : lastSeq(extra) > this.window.high) && this.doubt());
    // A room delivers at most once, and in a quiet one no later message reveals that the last was lost.
    const polled = (): void => {
      if (!this.pinned && this.sync.rooms.has(this.channel.getChannelKey()) && Math.abs(Date.now() - this.arrivedAt) > QUIET_MS) this.doubt();
    };
    this.sync.pollListeners.push(polled);
    chatManager.addMessageListener(received);
    conversationManager.addConversationListener(listed);
    const expired = here(({ messages }: Expired) => this.window.drop(messages.map(({ messageID }) => messageID)));
    const { listeners: expiring } = this.sync.history.expiry;
    context.outbox.push(received);
    expiring.push(expired);
    context.page?.addEventListener?.('visibilitychange', this.visibilityChanged);
    this.removers = [
      () => chatManager.removeMessageListener(received),
      () => conversationManager.removeConversationListener(listed),
      () => this.sync.pollListeners.splice(this.sync.pollListeners.indexOf(polled), 1),
      () => context.outbox.splice(context.outbox.indexOf(received), 1),
      () => expiring.splice(expiring.indexOf(expired), 1),
      this.sync.history.shown.add(this.channel, false),
      context.on('update', here((update) => this.updated(update))),
      context.on('answer', here(() => undefined)), // The message has its new text already.
      context.on('upload', here(() => undefined)),
      context.on('members', here(() => this.error && this.doubt())),
      context.on('room', here(({ state }) => state === 'joined' && this.doubt())),
      context.on('synced', () => {
        this.position.report();
        this.doubt();
      }),
      context.onClose(() => this.stop()),
      () => context.page?.removeEventListener?.('visibilitychange', this.visibilityChanged),
      () => this.stopPins?.(),
      () => this.cache?.stop(),
    ];
    this.cache = context.device?.view(this.channel, this.options, () => this.schedule());
    if (this.options.hideBlocked) this.followBlocks();
    this.schedule();
  }

  private followBlocks(): void {
    const { listeners } = this.context.blocks;
    const changed = (lifted: boolean): void => {
      const { window } = this;
      const gone = window.entries.filter(({ message, hidden }) => !hidden && this.hides(message));
      window.entries = window.entries.filter((entry) => !gone.includes(entry));
      // The window has passed over that person's messages, or has lost the way to a thread.
      if (lifted || gone.some((entry) => entry.lineOf || this.counts?.summary(entry))) this.reload();
      this.schedule();
    };
    listeners.push(changed);
    this.removers.push(() => listeners.splice(listeners.indexOf(changed), 1));
  }

  private stop(): void {
    this.removers.splice(0).forEach((remove) => remove());
    clearTimeout(this.retryTimer);
    this.position.report();
    this.invalidate();
  }

  private invalidate(): void {
    this.reload();
    this.changedTo = 0; // A restore reuses sequence numbers.
    this.position.reset();
    this.unseen = undefined;
  }

  /** Reads the window again, without taking back what the user has seen. */
  private reload(): void {
    const { hasNewer, high, entries } = this.window;
    this.wanted ??= this.anchor ?? (hasNewer ? Math.ceil(entries[entries.length >> 1]?.at ?? high + 1) : 'newest');
    this.stale = true;
    this.load = this.error = undefined;
    this.arrived = [];
  }

  private doubt(): void {
    this.doubts++;
    this.error = undefined;
    this.schedule();
  }

  private received(message: wk.Message): void {
    if (message.status !== this.context.sdk.MessageStatus.Normal || this.arrived.includes(message) || this.pinned) return;
    this.counts?.note(message);
    this.arrivedAt = Date.now();
    if (this.arrived.push(message) > this.size) this.arrived.shift();
    if (this.error) this.doubt();
  }

  private updated(update: Update): void {
    if (update.reset) {
      this.deletedTo = 0;
      return this.invalidate();
    }
    if (!this.load && !this.stale) this.join(); // A message and its change can come in one frame.
    const reloads = this.reaches(update);
    // The bound may be the user's join, which does not hide a pin.
    if (this.pinned) update = { ...update, deletedToSeq: 0 };
    this.changedTo = Math.max(this.changedTo, update.deletedToSeq, ...update.deletedSeqs, ...update.messages.map((m) => m.messageSeq));
    this.apply(update);
    this.load?.updates.push(update);
    if (reloads) this.reload();
  }

  /**
   * Whether an update changes more than the messages that it names. A removal can lower a thread's count, or move
   * its replies into the main view. An edit can show a notice to other users, or add a mention to a reply.
   */
  private reaches({ messages, deletedSeqs, deletedToSeq }: Update): boolean {
    const { window, counts } = this;
    const cut = deletedToSeq > this.deletedTo;
    this.deletedTo = Math.max(this.deletedTo, deletedToSeq);
    if (messages.some((message) => this.noticeSenders.includes(message.fromUID) && message.remoteExtra.isEdit
      && this.hides(message) === window.entries.some(({ at, hidden }) => at === message.messageSeq && !hidden))) return true;
    if (!counts) return this.pinned && cut;
    const lacksLine = (message: wk.Message): boolean => message.remoteExtra.isEdit && mentionsUser(this.context, message) && !this.hides(message)
      && message.messageSeq >= window.low && message.messageSeq <= window.high && !window.entries.some(({ at }) => at === message.messageSeq);
    if (this.options.view === 'main' && messages.some(lacksLine)) return true;
    if (!cut && !deletedSeqs.length) return false;
    if (this.load) return true;
    const alone = (seq: number): boolean => window.entries.some((entry) => entry.at === seq && !entry.lineOf && !counts.summary(entry));
    return (cut || !deletedSeqs.every(alone)) && (window.hasNewer || !window.isPlain());
  }

  /** A window that loses all its messages moves to the nearest ones that remain. */
  private apply(update: Update): void {
    const { window } = this;
    const had = window.entries.length;
    window.apply(update);
    if (had && !window.entries.length && (window.low > 1 || window.hasNewer)) this.wanted ??= window.hasNewer ? window.high + 1 : 'newest';
  }

  private schedule(): void {
    if (this.scheduled) return;
    this.scheduled = true;
    void Promise.resolve().then(() => {
      this.scheduled = false;
      this.advance();
    });
  }

  /** Starts what is due, and publishes the state. */
  private advance(): void {
    if (!this.removers.length) return;
    if (!this.load && this.wanted && this.holds(this.wanted)) {
      this.anchor = typeof this.wanted === 'number' ? this.wanted : undefined;
      this.wanted = undefined;
    }
    if (!this.load && !this.stale) this.join();
    if (!this.load && !this.stale && !this.arrived.length) this.counts?.keepOnly(this.window.entries);
    if (!this.load && !this.error) {
      const { wanted } = this;
      if (wanted) this.run('jump', () => this.open(wanted));
      else if (this.pinned && this.doubts > this.answered) this.run(undefined, () => this.open('newest'));
      else if (!this.window.hasNewer && (this.arrived.length || this.doubts > this.answered)) this.run(undefined, () => this.fill());
    }
    if (!this.load && !this.stale) {
      this.cache?.keep({ ...this.window, entries: this.window.entries.map((entry) => ({ ...entry, thread: this.counts?.summary(entry) })) });
    }
    this.publish();
  }

  private holds(at: Place): boolean {
    const { low, hasNewer, entries } = this.window;
    return !this.stale && (at === 'newest' ? !hasNewer && (entries.length > 0 || low === 1) : entries.some((entry) => entry.at === at));
  }

  /** Only the server can tell a missed message from a skipped number, so a message behind a gap waits for `fill`. */
  private join(): void {
    const { window } = this;
    this.arrived = this.arrived.filter((message) => {
      const seq = message.messageSeq;
      if (window.hasNewer || (isStored(message) && seq <= window.high)) return false;
      if (isStored(message) && (seq > window.high + 1 || seq <= this.changedTo || !this.view.places(message, window))) return true;
      if (message.contentType !== this.context.sdk.MessageContentType.cmd) window.push(message, this.anchor);
      return false;
    });
  }

  private publish(): void {
    const { snapshot: before, error } = this;
    const refused = error instanceof ApiError && !error.temporary;
    const page = this.stale && !this.window.entries.length && !refused ? this.cache?.page() : undefined;
    const { entries, low, hasNewer } = page ? { ...page, hasNewer: false } : this.window;
    // The line of a thread moves on to its newest reply.
    const firstUnread = (this.counts && this.firstUnread && low <= this.firstUnread
      && entries.find(({ at, message }) => at >= this.firstUnread && isStored(message))?.at) || this.firstUnread;
    const rows = entries.map((entry): Row => ({
      message: entry.hidden ? standIn(this.context, entry.message) : entry.message,
      thread: this.counts?.summary(entry),
      threadLine: entry.lineOf || entry.hidden ? true : undefined,
      mentionLine: entry.lineOf && entry.mentions ? true : undefined,
    }));
    const stored = new Set(entries.map(({ message }) => keyOf(message)));
    const own = hasNewer ? [] : [...this.arrived.filter((message) => message.clientSeq), ...this.sending.list(this.channel)];
    const tail = own.filter((message) => this.view.lists(message) && !stored.has(keyOf(message)))
      .map((message) => ({ message, reason: this.sending.reason(message), uploadProgress: this.sending.progress(message) }));
    this.snapshot = nextSnapshot(before, [...rows, ...tail], { hasOlder: low > 1, hasNewer, firstUnread: page?.firstUnread ?? firstUnread,
      loading: this.load?.kind, error, ...this.cache && { cached: page && true } });
    if (this.snapshot !== before) this.context.notify(this.listeners);
  }

  /** `read` returns the step that changes the window, which is left out if another load has taken over. */
  private run(kind: Load['kind'], read: () => Promise<() => void>): void {
    const finish = (step: () => void): void => {
      if (this.load !== load) return;
      this.load = undefined;
      step();
      load.updates.forEach((update) => this.apply(update));
      this.advance();
    };
    const load: Load = { kind, updates: [], done: read().then(finish, (error) => finish(() => this.failed(error))) };
    this.load = load;
  }

  private failed(error: unknown): void {
    if (error instanceof ApiError && error.code === 'channel_not_accessible' && !this.context.keepsTranscript(this.channel)) {
      this.invalidate();
      this.window = new MessageWindow(this.size);
    } else if (!(error instanceof ApiError) || error.temporary) {
      clearTimeout(this.retryTimer);
      this.retryTimer = setTimeout(() => this.doubt(), RETRY_MS);
    }
    this.error = error;
  }

  private async jumped(): Promise<void> {
    while (this.load?.kind === 'jump') await this.load.done;
  }

  private async turn(kind: 'older' | 'newer'): Promise<void> {
    this.error = undefined;
    this.advance();
    while (this.load?.kind && this.load.kind !== kind) await this.load.done;
    const { window, view, pageSize } = this;
    if (!this.load?.kind && !this.wanted && (kind === 'older' ? window.low > 1 : window.hasNewer)) {
      this.anchor = kind === 'older' ? window.low : undefined;
      this.run(kind, async () => {
        const page = await (kind === 'older' ? view.page(window.low - 1, 0, pageSize) : view.page(window.high + 1, 1, pageSize));
        return () => {
          page.messages.forEach((message) => this.counts?.note(message));
          window[kind === 'older' ? 'prepend' : 'append'](page);
        };
      });
      this.publish();
    }
    await this.load?.done;
  }

  /** Reads what the end of the window has missed. */
  private async fill(): Promise<() => void> {
    const { window, doubts } = this;
    const covered = this.arrived.filter(isStored);
    const limit = Math.min(this.size, PAGE_MAX);
    const page = await this.view.page(window.high + 1, 1, limit);
    return () => {
      // One long message must not cut the reader off from the live ones, so a page that `pageBytes` has ended is continued.
      const goesOn = this.options.pageBytes && this.anchor !== undefined && page.more && page.messages.length > 0 && page.messages.length < limit;
      page.messages.forEach((message) => this.counts?.note(message));
      window.append(goesOn ? { ...page, more: false } : page, this.anchor);
      if (goesOn && !window.hasNewer) return void this.doubts++;
      // A thread's page ends with its last reply, but it also answers for the chat's other messages.
      if (!this.marksRead && !window.hasNewer) window.high = Math.max(window.high, ...covered.map(({ messageSeq }) => messageSeq));
      this.arrived = this.arrived.filter((message) => !covered.includes(message));
      this.answered = doubts;
      if (window.hasNewer && this.anchor === undefined) this.wanted = 'newest';
    };
  }

  /** The listed conversation is nearly always right. So the window is read from there, and its first page brings the proof. */
  private async open(at: Place): Promise<() => void> {
    const { channel, sync: { history, conversations } } = this;
    const main = this.options.view === 'main';
    const needsRow = at === 'unread' || main;
    const readRow = async (): Promise<Positions | undefined> => (needsRow ? positionsOf(await this.conversation()) : undefined);
    const loadBlocks = (): unknown => this.options.hideBlocked && this.context.blocks.load();
    const expected = history.canOpen(channel) ? conversations.expected(channel) : undefined;
    let row: Positions | undefined;
    if (this.pinned) this.stopPins = history.followPins(channel, this.pinsChanged);
    if (!expected) {
      [row] = await Promise.all([readRow(), history.watch(channel), loadBlocks()]);
      return this.readWindow(at, row);
    }
    const step = await this.readWindow(at, expected, async (range) => {
      const [page] = await Promise.all([history.open(channel, range, needsRow), loadBlocks()]);
      row = page.state?.conversation ?? await readRow();
      return page;
    });
    // Without unread messages, the main view needs to know where the later ones begin.
    const isSame = unreadOf(row) === unreadOf(expected) && (!main || unreadOf(row) || row?.last_msg_seq === expected.last_msg_seq);
    return !needsRow || isSame ? step : this.readWindow(at, row);
  }

  private async readWindow(at: Place, row?: Positions, first?: Pager): Promise<() => void> {
    const main = this.options.view === 'main';
    const unread = unreadOf(row);
    const view = this.viewFrom(main ? unread ?? await this.nextSeq(row) : 1, first);
    const { doubts } = this;
    const recounted = this.counts?.mark();
    const seq = at === 'unread' ? unread : at === 'newest' ? undefined : at;
    const window = (seq && await this.around(view, seq)) || await this.newest(view);
    const later = main ? await this.widen(view, window, seq) : [];
    return () => {
      recounted?.();
      later.forEach((message) => this.counts?.note(message));
      this.window = window;
      this.view = view;
      this.anchor = seq && seq <= window.high ? seq : undefined;
      this.answered = doubts;
      this.stale = false;
      this.wanted = undefined;
      if (at !== 'unread') return;
      this.firstUnread = window.entries.find((entry) => unread && entry.at >= unread)?.at ?? 0;
      this.position.read = unread ? unread - 1 : 0;
    };
  }

  /**
   * The unread replies of a thread become one line, so a page of the main view can be nearly empty. This reads on until
   * there is over half a page to show, and returns the messages that it has read after the first page's end.
   */
  private async widen(view: View, window: MessageWindow, anchor?: number): Promise<wk.Message[]> {
    const { pageSize, options: { pageBytes = Infinity } } = this;
    const later: wk.Message[] = [];
    for (let i = 0; i < EXTRA_PAGES && window.entries.length <= pageSize >> 1 && window.bytes() <= pageBytes / 2; i++) {
      if (window.hasNewer) {
        const page = await view.page(window.high + 1, 1, pageSize);
        later.push(...page.messages);
        window.append(page, anchor);
      } else if (window.low > 1) window.prepend(await view.page(window.low - 1, 0, pageSize));
    }
    return later;
  }

  // The listed row may predate the user's own messages, which move the read position without a hint.
  private async conversation(): Promise<ConversationRow | undefined> {
    if (this.context.isRoom(this.channel)) return undefined;
    const { conversations: [row], unresolved } = await this.context.post<{ conversations: ConversationRow[]; unresolved: unknown[] }>(
      '/conversation/retry', null, { channels: [channelFields(this.channel)], preview_bytes: PREVIEW_BYTES_MIN });
    if (unresolved.length) throw new ApiError(503, 'unavailable', 'the read position cannot be read now');
    return row;
  }

  /** The number after the chat's newest message. A room has no conversation to tell it. */
  private async nextSeq(row?: Positions): Promise<number> {
    return 1 + (row ? row.last_msg_seq : (await this.sync.history.page(this.channel, { limit: 1 })).messages[0]?.messageSeq ?? 0);
  }

  /** Undefined if the history ends before `seq`. */
  private async around(view: View, seq: number, before: number = this.pageSize >> 1): Promise<MessageWindow | undefined> {
    const window = new MessageWindow(this.size, Math.max(1, seq - before), this.filterOf(view));
    window.append(await view.page(window.low, 1, this.pageSize));
    if (window.high < seq) return window.hasNewer ? this.around(view, seq, 0) : undefined; // Large messages cut a page short.
    // A restore may have skipped the numbers before `seq`, so that the messages which precede it are much further back.
    const lacking = before - window.entries.filter(({ at }) => at < seq).length;
    if (this.context.api.epoch !== '0' && !this.options.view && window.low > 1 && lacking > 0) {
      window.prepend(await view.page(window.low - 1, 0, lacking));
    }
    return window;
  }

  private async newest(view: View): Promise<MessageWindow> {
    const { messages, more } = await view.page(0, 0, this.pageSize);
    const window = new MessageWindow(this.size, more ? messages[0]?.messageSeq : 1, this.filterOf(view));
    window.append({ messages, more: false });
    return window;
  }
}
