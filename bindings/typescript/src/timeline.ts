// A bounded view of one chat that stays equal to the server's history. One page is on its way at a time; messages
// and changes that arrive meanwhile are applied after it.
import type * as wk from 'wukongimjssdk';
import { ApiError } from './api.js';
import { type Context, type Update, channelFields } from './context.js';
import { type ConversationRow, lastSeq } from './conversations.js';
import type { Expired } from './expiry.js';
import type { Sending } from './sending.js';
import { type TimelineSnapshot, keyOf, nextSnapshot } from './snapshot.js';
import type { Sync } from './sync.js';
import { MessageWindow, type Page, isStored } from './window.js';

const PAGE_MAX = 200; // of the client API
const READ_MS = 500;
const RETRY_MS = 3000;
const QUIET_MS = 10_000;

/** The first unread message (or the newest if all are read), the newest, or a sequence number. */
type Place = 'unread' | 'newest' | number;

export interface TimelineOptions {
  /** The default is 'unread'. */
  at?: Place;
  /** Messages per request, from 2 to 200. The default is 60. */
  pageSize?: number;
  /** The most messages that it holds, apart from unsent ones. At least two pages; the default is four. */
  maxMessages?: number;
  /** Leaves out the messages of people whom the user has blocked. */
  hideBlocked?: boolean;
}

interface Load {
  kind: TimelineSnapshot['loading'];
  updates: Update[];
  done: Promise<void>;
}

function checkInteger(name: string, value: unknown, min: number, max: number = Number.MAX_SAFE_INTEGER): void {
  if (typeof value !== 'number' || !Number.isInteger(value) || value < min || value > max) {
    throw new RangeError(`${name} must be an integer from ${min} to ${max}, not ${value}`);
  }
}

function checkPlace(at: Place): Place {
  if (at !== 'unread' && at !== 'newest') checkInteger("a place other than 'unread' and 'newest'", at, 1);
  return at;
}

export class Timeline {
  private readonly pageSize: number;
  private readonly size: number;
  private readonly hides?: (message: wk.Message) => boolean;
  private readonly listeners: (() => void)[] = [];
  private removers: (() => void)[] = [];
  private snapshot: TimelineSnapshot;
  private window: MessageWindow;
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
  private readSeq = 0;
  private seenSeq = 0;
  private reportedSeq = 0;
  private readTimer?: ReturnType<typeof setTimeout>;
  private retryTimer?: ReturnType<typeof setTimeout>;
  private scheduled = false;

  constructor(private readonly context: Context, private readonly sync: Sync, private readonly sending: Sending,
    readonly channel: wk.Channel, { at = 'unread', pageSize = 60, maxMessages = 4 * pageSize, hideBlocked }: TimelineOptions = {}) {
    checkInteger('pageSize', pageSize, 2, PAGE_MAX);
    checkInteger('maxMessages', maxMessages, 2 * pageSize);
    this.pageSize = pageSize;
    this.size = maxMessages;
    if (hideBlocked) this.hides = ({ fromUID }) => context.blocks.has(fromUID);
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
    if (at === 'newest') this.firstUnread = 0;
    this.load = this.error = undefined;
    this.advance();
    await this.jumped();
  };

  readonly older = (): Promise<void> => this.turn('older');

  readonly newer = (): Promise<void> => this.turn('newer');

  /** Takes the last message on the screen, and marks the chat as read up to it unless a jump has passed over unread ones. */
  readonly seen = (seq: number): void => {
    const { low, high, hasNewer, entries } = this.window;
    if (!this.removers.length || this.wanted || !(seq >= low && seq <= high)) return;
    const row: ConversationRow | undefined = this.context.im.conversationManager.findConversation(this.channel)?.extra;
    const read = Math.max(this.readSeq, this.seenSeq, row?.read_seq ?? 0, row?.deleted_to_seq ?? 0);
    this.anchor = seq;
    if (!hasNewer && !entries.some(({ at, message }) => at > seq && isStored(message))) this.seenSeq = high;
    else if (seq > read && low <= read + 1) this.seenSeq = seq;
    if (this.seenSeq > this.reportedSeq) this.readTimer ??= setTimeout(() => this.report(), READ_MS);
  };

  private start(): void {
    const { context, context: { im: { chatManager, conversationManager } } } = this;
    const here = <T extends { channel: wk.Channel }>(take: (detail: T) => void) => (detail: T): void => {
      if (!this.channel.isEqual(detail.channel)) return;
      take(detail);
      this.schedule();
    };
    const received = here((message: wk.Message) => this.received(message));
    const listed = here(({ extra }: wk.Conversation) => lastSeq(extra) > this.window.high && this.doubt());
    // A room delivers at most once, and in a quiet one no later message reveals that the last was lost.
    const polled = (): void => {
      if (this.sync.rooms.has(this.channel.getChannelKey()) && Math.abs(Date.now() - this.arrivedAt) > QUIET_MS) this.doubt();
    };
    this.sync.pollListeners.push(polled);
    chatManager.addMessageListener(received);
    conversationManager.addConversationListener(listed);
    const expired = here(({ messages }: Expired) => this.window.drop(messages.map(({ messageID }) => messageID)));
    const { listeners: expiring } = this.sync.history.expiry;
    context.outbox.push(received);
    expiring.push(expired);
    this.removers = [
      () => chatManager.removeMessageListener(received),
      () => conversationManager.removeConversationListener(listed),
      () => this.sync.pollListeners.splice(this.sync.pollListeners.indexOf(polled), 1),
      () => context.outbox.splice(context.outbox.indexOf(received), 1),
      () => expiring.splice(expiring.indexOf(expired), 1),
      context.on('update', here((update) => this.updated(update))),
      context.on('answer', here(() => undefined)), // The message has its new text already.
      context.on('members', here(() => this.error && this.doubt())),
      context.on('room', here(({ state }) => state === 'joined' && this.doubt())),
      context.on('synced', () => {
        this.report();
        this.doubt();
      }),
      context.onClose(() => this.stop()),
    ];
    if (this.hides) this.followBlocks(this.hides);
    this.schedule();
  }

  private followBlocks(hides: (message: wk.Message) => boolean): void {
    const { listeners } = this.context.blocks;
    const changed = (lifted: boolean): void => {
      this.window.entries = this.window.entries.filter(({ message }) => !hides(message));
      if (lifted) this.invalidate(); // The window has passed over that person's messages.
      this.schedule();
    };
    listeners.push(changed);
    this.removers.push(() => listeners.splice(listeners.indexOf(changed), 1));
  }

  private stop(): void {
    this.removers.splice(0).forEach((remove) => remove());
    clearTimeout(this.retryTimer);
    this.report();
    this.invalidate();
  }

  private invalidate(): void {
    const { hasNewer, high, entries } = this.window;
    this.wanted ??= this.anchor ?? (hasNewer ? Math.ceil(entries[entries.length >> 1]?.at ?? high + 1) : 'newest');
    this.stale = true;
    this.load = this.error = undefined;
    this.arrived = [];
    this.changedTo = this.readSeq = this.seenSeq = this.reportedSeq = 0; // A restore reuses sequence numbers.
  }

  private doubt(): void {
    this.doubts++;
    this.error = undefined;
    this.schedule();
  }

  private report(): void {
    const { context, channel, seenSeq } = this;
    clearTimeout(this.readTimer);
    this.readTimer = undefined;
    if (seenSeq <= this.reportedSeq || context.isRoom(channel)) return;
    this.reportedSeq = seenSeq;
    context.post('/conversations/read', channel, { message_seq: seenSeq }).then(() => this.sync.touch(channel), (error) => {
      if (error instanceof ApiError && !error.temporary) return;
      this.reportedSeq = 0;
      context.emit('error', error);
    });
  }

  private received(message: wk.Message): void {
    if (message.status !== this.context.sdk.MessageStatus.Normal || this.arrived.includes(message)) return;
    this.arrivedAt = Date.now();
    if (this.arrived.push(message) > this.size) this.arrived.shift();
    if (this.error) this.doubt();
  }

  private updated(update: Update): void {
    if (update.reset) return this.invalidate();
    if (!this.load && !this.stale) this.join(); // A message and its change can come in one frame.
    this.changedTo = Math.max(this.changedTo, update.deletedToSeq, ...update.deletedSeqs, ...update.messages.map((m) => m.messageSeq));
    this.apply(update);
    this.load?.updates.push(update);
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
    if (!this.load && !this.error) {
      const { wanted } = this;
      if (wanted) this.run('jump', () => this.open(wanted));
      else if (!this.window.hasNewer && (this.arrived.length || this.doubts > this.answered)) this.run(undefined, () => this.fill());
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
      if (isStored(message) && (seq > window.high + 1 || seq <= this.changedTo)) return true;
      if (message.contentType !== this.context.sdk.MessageContentType.cmd) window.push(message, this.anchor);
      return false;
    });
  }

  private publish(): void {
    const { window: { entries, low, hasNewer }, snapshot: before, firstUnread, error } = this;
    const stored = new Set(entries.map(({ message }) => keyOf(message)));
    const own = hasNewer ? [] : [...this.arrived.filter((message) => message.clientSeq), ...this.sending.list(this.channel)];
    const tail = own.filter((message) => !stored.has(keyOf(message))).map((message) => ({ message, reason: this.sending.reason(message) }));
    this.snapshot = nextSnapshot(before, [...entries, ...tail], { hasOlder: low > 1, hasNewer, firstUnread, loading: this.load?.kind, error });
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
    const { window } = this;
    if (!this.load?.kind && !this.wanted && (kind === 'older' ? window.low > 1 : window.hasNewer)) {
      this.anchor = kind === 'older' ? window.low : undefined;
      this.run(kind, async () => {
        const page = await (kind === 'older' ? this.page(window.low - 1, 0) : this.page(window.high + 1, 1));
        return () => (kind === 'older' ? window.prepend(page) : window.append(page));
      });
      this.publish();
    }
    await this.load?.done;
  }

  private page(start: number, forward: 0 | 1, limit: number = this.pageSize): Promise<Page> {
    return this.sync.history.page(this.channel, { start_message_seq: start, pull_mode: forward, limit });
  }

  /** Reads what the end of the window has missed. */
  private async fill(): Promise<() => void> {
    const { window, doubts } = this;
    const covered = this.arrived.filter(isStored);
    const page = await this.page(window.high + 1, 1, Math.min(this.size, PAGE_MAX));
    return () => {
      window.append(page, this.anchor);
      this.arrived = this.arrived.filter((message) => !covered.includes(message));
      this.answered = doubts;
      if (window.hasNewer && this.anchor === undefined) this.wanted = 'newest';
    };
  }

  private async open(at: Place): Promise<() => void> {
    const [unread] = await Promise.all([at === 'unread' ? this.unreadFrom() : undefined, this.sync.history.watch(this.channel),
      this.hides && this.context.blocks.load()]);
    const { doubts } = this;
    const seq = typeof at === 'number' ? at : unread;
    const window = (seq && await this.around(seq)) || await this.newest();
    return () => {
      this.window = window;
      this.anchor = seq && seq <= window.high ? seq : undefined;
      this.answered = doubts;
      this.stale = false;
      this.wanted = undefined;
      if (at !== 'unread') return;
      this.firstUnread = window.entries.find((entry) => unread && entry.at >= unread)?.at ?? 0;
      this.readSeq = unread ? unread - 1 : 0;
    };
  }

  // The listed row may predate the user's own messages, which move the read position without a hint.
  private async unreadFrom(): Promise<number | undefined> {
    if (this.context.isRoom(this.channel)) return undefined;
    const { conversations: [row], unresolved } = await this.context.post<{ conversations: ConversationRow[]; unresolved: unknown[] }>(
      '/conversation/retry', null, { channels: [channelFields(this.channel)] });
    if (unresolved.length) throw new ApiError(503, 'unavailable', 'the read position cannot be read now');
    return row?.unread ? Math.max(row.read_seq ?? 0, row.deleted_to_seq ?? 0) + 1 : undefined;
  }

  /** Undefined if the history ends before `seq`. */
  private async around(seq: number, before: number = this.pageSize >> 1): Promise<MessageWindow | undefined> {
    const window = new MessageWindow(this.size, Math.max(1, seq - before), this.hides);
    window.append(await this.page(window.low, 1));
    if (window.high >= seq) return window;
    return window.hasNewer ? this.around(seq, 0) : undefined; // Large messages cut a page short.
  }

  private async newest(): Promise<MessageWindow> {
    const { messages, more } = await this.page(0, 0);
    const window = new MessageWindow(this.size, more ? messages[0]?.messageSeq : 1, this.hides);
    window.append({ messages, more: false });
    return window;
  }
}
