// Tracks what the app has of each channel, and fetches the messages and changes that it lacks.
import type * as wk from 'wukongimjssdk';
import { ApiError } from './api.js';
import { RoomChanges } from './changes.js';
import { type Context, LIVE, type Update, channelFields } from './context.js';
import { type ChatState, type ConversationRow, lastSeq } from './conversations.js';
import { Expiry } from './expiry.js';
import { type MessageRow, type ReadRow, detailsOf, readPositions, timestampOf, toMessage } from './messages.js';
import { Shown } from './shown.js';
import { type Page, isStored } from './window.js';

const GAP_MAX = 1000; // A longer gap is not replayed; the app reloads the channel.
const GAP_PAGE = 200;
const BATCH_CHATS = 50; // They share the bytes of one page.
const SEEN_MAX = 10_000;

interface Position {
  channel: wk.Channel;
  /** The app has been given, or is expected to load, all messages up to this one. */
  through: number;
  /** The newest message on the server; undefined if the channel has no conversation. */
  newest?: number;
  deletedTo: number;
  /** The update cursor, once the app has loaded history. */
  cursor?: string;
  /** `through` may be ahead of the server, until the channel is listed again. */
  ahead?: boolean;
  /** The calls of `open` that are under way. A change can overtake their page, and the first cursor with it. */
  opening: number;
  /** The cursor must be read as soon as it is there. */
  behind?: boolean;
}

const gapOf = ({ newest = 0, through }: Position): number => newest - through;

interface UpdatePage {
  updates: MessageRow[];
  next_update_cursor: string;
  more: boolean;
  reset_required: boolean;
  deleted?: string[];
  deleted_to_seq?: string;
  reads?: ReadRow[];
  pins_changed?: boolean;
}

/** A page, and the parts of the chat's state that came with it. */
type PageWithState = Page & { state?: ChatState };

export class History {
  /** Whether the first list of conversations is complete. What it held is not "missed". */
  started = false;
  readonly expiry: Expiry;
  readonly changes: RoomChanges;
  /** Only these chats' changes are followed. The cursor of any other waits until it is shown again. */
  readonly shown: Shown;
  private readonly positions = new Map<string, Position>();
  private readonly firstCursors = new Map<string, Promise<string>>();
  /** By channel, the calls of `reads` in this turn, which `open` can answer. Undefined leaves them to ask by themselves. */
  private readonly wantedReads = new Map<string, ((reads?: ReadRow[]) => void)[]>();
  private readonly seen = new Set<string>();
  /** Apart, so that a busy room does not push out the chats' messages. */
  private readonly seenInRooms = new Set<string>();
  /** By channel, those who follow its pins. The server is asked about pins only while there is one. */
  private readonly pinListeners = new Map<string, Set<() => void>>();

  /** `missed` is told of a channel that has to catch up. */
  constructor(private readonly context: Context, private readonly missed: (channel: wk.Channel) => void) {
    const { chatManager, config } = context.im;
    const positionOf = (channel: wk.Channel): Position | undefined => this.positions.get(channel.getChannelKey());
    this.shown = new Shown(context, (channel) => this.loaded(channel) && missed(channel));
    this.changes = new RoomChanges(context, {
      cursor: (channel) => positionOf(channel)?.cursor,
      wantsReads: (channel) => this.shown.hasReads(channel),
      messagesOf: (channel, rows) => this.messagesOf(channel, rows),
      advance: (channel, cursor, update) => this.advance(positionOf(channel) as Position, cursor, update),
      missed,
      pinsChanged: (channel) => this.pinsChanged(channel),
    });
    context.knownChats = () => [...this.positions.values(), ...context.im.conversationManager.conversations].map(({ channel }) => channel);
    this.expiry = new Expiry(context);
    this.expiry.listeners.push(({ channel, messages }) => {
      const position = positionOf(channel);
      const deletedSeqs = messages.map(({ messageSeq }) => messageSeq).filter((seq) => seq);
      if (position && deletedSeqs.length) this.announce(position, { deletedSeqs });
    });
    const notify = chatManager.notifyMessageListeners.bind(chatManager);
    const notifyCommand = chatManager.notifyCMDListeners.bind(chatManager);
    context.replace(chatManager, 'notifyMessageListeners', (message) => this.note(message) && notify(message));
    context.replace(chatManager, 'notifyCMDListeners', (message) => this.note(message) && notifyCommand(message));
    context.replace(config.provider, 'syncMessagesCallback', (channel, options) => this.load(channel, options));
  }

  /** Returns whether the message is new. One's own are known by client_msg_no before they have an id. */
  note(message: wk.Message): boolean {
    const position = this.positions.get(message.channel.getChannelKey());
    const key = message.send && message.clientMsgNo
      ? `${message.channel.getChannelKey()} ${message.clientMsgNo}` : message.messageID;
    if (position && !message.header.syncOnce && message.messageSeq === position.through + 1) position.through++;
    const repeated = this.seen.has(key) || this.seenInRooms.has(key);
    if (!repeated || message.send) this.given(message);
    if (repeated) return false;
    const seen = this.context.isRoom(message.channel) ? this.seenInRooms : this.seen;
    if (seen.add(key).size > SEEN_MAX) seen.delete(seen.values().next().value as string);
    return true;
  }

  /** Returns whether the user may now see another part of the channel than before. */
  listed(channel: wk.Channel, row: ConversationRow): boolean {
    const position = this.position(channel, this.started ? row.read_seq ?? 0 : lastSeq(row));
    const { last_message: last, deleted_to_seq: deletedToSeq = 0 } = row;
    const moved = !last || position.newest === undefined || deletedToSeq !== position.deletedTo;
    if (last) {
      this.expiry.watch(channel,
        { messageID: last.message_idstr, messageSeq: lastSeq(row), fromUID: last.from_uid, timestamp: timestampOf(last) }, last.expire);
    }
    position.newest = row.last_message ? lastSeq(row) : undefined;
    if (position.ahead) position.through = Math.min(position.through, lastSeq(row));
    position.ahead = false;
    position.through = Math.max(position.through, deletedToSeq);
    if (deletedToSeq > position.deletedTo) this.announce(position, { deletedToSeq });
    position.deletedTo = deletedToSeq;
    return moved;
  }

  /** After a restore, new messages reuse the sequence numbers of lost ones. */
  rewind(): void {
    this.positions.forEach((position) => { position.ahead = true; });
  }

  /** Loaded channels that the list of conversations says nothing about. A room catches up when it is joined. */
  unlisted(): wk.Channel[] {
    return [...this.positions.values()].filter((p) => p.cursor !== undefined && p.newest === undefined)
      .map((p) => p.channel).filter((channel) => !this.context.isRoom(channel));
  }

  /** Delivers the missed messages and, if the channel is shown, the changes. */
  async catchUp(channel: wk.Channel, withChanges: boolean = true): Promise<void> {
    const position = this.positions.get(channel.getChannelKey());
    if (!position) return;
    try {
      if (!this.context.isRoom(channel)) await this.fillGap(position); // A room's timeline reads only what it can show.
      if (withChanges && position.cursor === undefined && position.opening) position.behind = true;
      while (withChanges && position.cursor !== undefined && this.shown.has(channel) && await this.follow(position));
    } catch (error) {
      if (!(error instanceof ApiError && error.code === 'channel_not_accessible')) throw error;
      if (this.context.keepsTranscript(channel)) return;
      this.positions.delete(channel.getChannelKey());
      this.firstCursors.delete(channel.getChannelKey());
      if (position.cursor || position.opening) this.announce(position, { reset: true });
    }
  }

  /** Delivers the missed messages of many chats with few requests. `catchUp` reads what is left, and meets the errors. */
  async fillShortGaps(channels: wk.Channel[]): Promise<void> {
    const batches: Position[][] = [];
    let room = 0;
    for (const channel of channels) {
      const position = this.positions.get(channel.getChannelKey());
      const gap = position && !this.context.isRoom(channel) ? gapOf(position) : 0;
      if (!position || gap < 1 || gap > GAP_PAGE) continue;
      if (gap > room || batches[batches.length - 1].length === BATCH_CHATS) {
        batches.push([]);
        room = GAP_PAGE;
      }
      batches[batches.length - 1].push(position);
      room -= gap;
    }
    for (const batch of batches.filter(({ length }) => length > 1)) {
      const items = batch.map((position) =>
        ({ ...channelFields(position.channel), start_message_seq: position.through + 1, limit: Math.max(1, gapOf(position)), pull_mode: 1 }));
      const answer = await this.context.post<{ items: { messages: MessageRow[] }[] }>('/channel/messagesyncbatch', null,
        { include: ['reactions'], items }, 1).catch(() => this.context.checkOpen());
      answer?.items.forEach(({ messages }, i) => this.deliver(batch[i], this.messagesOf(batch[i].channel, messages)));
    }
  }

  /** Whether `open` saves requests. A live channel has no state. */
  canOpen(channel: wk.Channel): boolean {
    return channel.channelType !== LIVE && this.positions.get(channel.getChannelKey())?.newest !== undefined;
  }

  /** For a chat that `canOpen`. Does `watch` and then `page` with one request, which can also bring the receipts and the conversation. */
  async open(channel: wk.Channel, range: object, wantsConversation: boolean): Promise<PageWithState> {
    const key = channel.getChannelKey();
    const readers = this.wantedReads.get(key)?.splice(0) ?? [];
    const position = this.position(channel, 0);
    let reads: ReadRow[] | undefined;
    position.opening++;
    try {
      this.shown.load(channel);
      let cursor = await this.knownCursor(channel);
      if (!cursor && this.firstCursors.has(key)) cursor = await this.firstCursor(channel);
      const wanted = { conversation: wantsConversation, update_cursor: !cursor, reads: readers.length > 0 };
      const words = (Object.keys(wanted) as (keyof ChatState)[]).filter((word) => wanted[word]);
      const read = this.page(channel, words.length ? { ...range, include_state: words } : range);
      if (!cursor) void this.firstCursor(channel, read.then(({ state }) => state?.update_cursor, () => undefined));
      const [page] = await Promise.all([read, this.watch(channel)]);
      // A cursor that was read after the page would miss the changes between them.
      if (!cursor && !page.state?.update_cursor) return await this.page(channel, range);
      reads = page.state?.reads;
      return page;
    } finally {
      position.opening--;
      readers.forEach((give) => give(reads));
    }
  }

  async page(channel: wk.Channel, range: object): Promise<PageWithState> {
    this.context.checkOpen();
    const read = this.context.post<{ messages: MessageRow[]; more: number; through_seq?: number; state?: ChatState }>(
      '/channel/messagesync', channel, { include: ['reactions'], ...range });
    // A chat's changes wait only until there is a cursor to compare them with.
    const page = await (channel.channelType === LIVE || !this.loaded(channel) ? this.changes.during(channel, read) : read);
    return { messages: this.messagesOf(channel, page.messages), more: Boolean(page.more), through: page.through_seq, state: page.state };
  }

  /** Tells the listener when the channel's pins may have changed. Returns a function that stops it. */
  followPins(channel: wk.Channel, listener: () => void): () => void {
    const key = channel.getChannelKey();
    const listeners = this.pinListeners.get(key) ?? new Set();
    this.pinListeners.set(key, listeners.add(listener));
    return () => {
      if (listeners.delete(listener) && !listeners.size) this.pinListeners.delete(key);
    };
  }

  pinsChanged(channel: wk.Channel): void {
    this.pinListeners.get(channel.getChannelKey())?.forEach((listener) => listener());
  }

  cursorOf(channel: wk.Channel): string | undefined {
    return this.positions.get(channel.getChannelKey())?.cursor;
  }

  /** Follows a listed channel's changes from an earlier cursor. A change that is told twice does no harm. */
  resume(channel: wk.Channel, cursor: string): void {
    const position = this.positions.get(channel.getChannelKey());
    this.shown.load(channel);
    if (position) position.cursor = cursor;
  }

  loaded(channel: wk.Channel): boolean {
    return this.positions.get(channel.getChannelKey())?.cursor !== undefined;
  }

  /** Tells the app to load the channel again. */
  reset(channel: wk.Channel): void {
    const position = this.positions.get(channel.getChannelKey());
    if (position) this.announce(position, { reset: true });
  }

  /** Follows the channel's changes from now on, whichever part of its history is read next. */
  async watch(channel: wk.Channel): Promise<void> {
    const [cursor, through] = await Promise.all([this.cursor(channel), this.positions.get(channel.getChannelKey())?.through
      ?? this.page(channel, { limit: 1 }).then(({ messages }) => messages[0]?.messageSeq ?? 0)]);
    const position = this.position(channel, through);
    position.cursor ||= cursor;
    if (position.behind) this.missed(channel);
    position.behind = false;
  }

  /** If their changes are wanted, the cursor comes first, so that none falls between the two. `watches` also does `watch`. */
  async reads(channel: wk.Channel, watches: boolean = false): Promise<Map<string, number>> {
    const shared = this.canOpen(channel) && await this.readsOfOpen(channel);
    if (shared) return readPositions(shared);
    if (watches) await this.watch(channel);
    else if (this.shown.hasReads(channel)) await this.cursor(channel);
    return readPositions((await this.context.post<{ reads: ReadRow[] }>('/channel/reads', channel)).reads);
  }

  /** An app asks for the receipts when it opens a chat, so this waits for the end of the turn. */
  private readsOfOpen(channel: wk.Channel): Promise<ReadRow[] | undefined> {
    const key = channel.getChannelKey();
    const readers = this.wantedReads.get(key) ?? [];
    if (!this.wantedReads.has(key)) {
      this.wantedReads.set(key, readers);
      setTimeout(() => {
        this.wantedReads.delete(key);
        readers.forEach((give) => give());
      }, 0);
    }
    return new Promise((resolve) => readers.push(resolve));
  }

  /** Takes each message that the app gets. */
  private given(message: wk.Message): void {
    const { channel, messageID, messageSeq, fromUID, timestamp } = message;
    this.changes.given(message);
    this.expiry.watch(channel, { messageID, messageSeq: isStored(message) ? messageSeq : 0, fromUID, timestamp },
      detailsOf.get(message)?.expire);
  }

  private messagesOf(channel: wk.Channel, rows: MessageRow[]): wk.Message[] {
    const messages = rows.map((row) => toMessage(this.context, channel, row));
    messages.forEach((message) => this.given(message));
    return messages;
  }

  private async cursor(channel: wk.Channel): Promise<string> {
    this.shown.load(channel);
    return await this.knownCursor(channel) || this.firstCursor(channel);
  }

  private async knownCursor(channel: wk.Channel): Promise<string | undefined> {
    return this.cursorOf(channel) || this.context.device?.cursor(channel);
  }

  /**
   * All reads of a chat share it, because following must begin before the earliest of them. Empty if it cannot be had.
   * It needs no request of its own if it comes as `offered`.
   */
  private firstCursor(channel: wk.Channel, offered?: Promise<string | undefined>): Promise<string> {
    const key = channel.getChannelKey();
    const read = async (): Promise<string> => (offered && await offered) || (await this.updates(channel, '', 1)).next_update_cursor;
    const cursor = this.firstCursors.get(key) ?? read().catch(() => {
      this.firstCursors.delete(key);
      return '';
    });
    this.firstCursors.set(key, cursor);
    return cursor;
  }

  private position(channel: wk.Channel, through: number): Position {
    const position = this.positions.get(channel.getChannelKey()) ?? { channel, through, deletedTo: 0, opening: 0 };
    this.positions.set(channel.getChannelKey(), position);
    return position;
  }

  private announce({ channel, cursor, opening }: Position, update: Partial<Update>): void {
    if (cursor === undefined && !opening) return;
    this.context.emit('update',
      { channel, messages: [], deletedSeqs: [], deletedToSeq: 0, reads: new Map(), reset: false, ...update });
  }

  /** Moves the update cursor, and tells the app what lay before it. */
  private advance(position: Position, cursor: string, update: Partial<Update>): void {
    const { messages, deletedSeqs, deletedToSeq = 0, reads, reset } = update;
    position.cursor = cursor;
    if (reset || messages?.length || deletedSeqs?.length || reads?.size || deletedToSeq > position.deletedTo) this.announce(position, update);
  }

  private updates(channel: wk.Channel, cursor: string | undefined, tries?: number, more: string[] = []): Promise<UpdatePage> {
    return this.changes.during(channel, this.context.post('/channel/messageupdates', channel,
      { update_cursor: cursor, include: ['reactions', 'deletions', 'streams', ...more] }, tries));
  }

  // The cursor comes first, so that no change falls between the two. Without one, following starts with a reset.
  private async load(channel: wk.Channel, options: wk.SyncOptions): Promise<wk.Message[]> {
    const range = { start_message_seq: options.startMessageSeq, end_message_seq: options.endMessageSeq, limit: options.limit, pull_mode: options.pullMode };
    this.shown.copyOf(channel);
    if (this.canOpen(channel)) return (await this.open(channel, range, false)).messages;
    const cursor = await this.cursor(channel);
    const { messages } = await this.page(channel, range);
    this.position(channel, messages[messages.length - 1]?.messageSeq ?? 0).cursor ||= cursor;
    return messages;
  }

  private async fillGap(position: Position): Promise<void> {
    const { channel, newest, through: start } = position;
    let more = newest === undefined ? position.cursor !== undefined : newest > start;
    for (let read = 0; more;) {
      const page = await this.page(channel, { start_message_seq: position.through + 1, limit: GAP_PAGE, pull_mode: 1 });
      // Sequence numbers only estimate the rest: a restore may have skipped many.
      const last = page.messages[page.messages.length - 1]?.messageSeq ?? start;
      read += page.messages.length;
      if (read + (page.more ? (newest ?? last) - last : 0) > GAP_MAX) {
        position.through = newest ?? (await this.page(channel, { limit: 1 })).messages[0]?.messageSeq ?? start;
        return this.announce(position, { reset: true });
      }
      this.deliver(position, page.messages);
      more = page.more && page.messages.length > 0 && position.through < (newest ?? Infinity);
    }
  }

  private deliver(position: Position, messages: wk.Message[]): void {
    const { sdk, im: { chatManager } } = this.context;
    for (const message of messages) {
      this.context.checkOpen();
      position.through = Math.max(position.through, message.messageSeq);
      if (message.contentType === sdk.MessageContentType.cmd) chatManager.notifyCMDListeners(message);
      else chatManager.notifyMessageListeners(message);
    }
  }

  /** Reads one page of the update cursor, and returns whether there are more. */
  private async follow(position: Position): Promise<boolean> {
    const { channel, cursor } = position;
    const reads = this.shown.hasReads(channel) ? ['reads'] : [];
    const pins = this.pinListeners.has(channel.getChannelKey()) ? ['pins'] : [];
    const page = await this.updates(channel, cursor, cursor ? undefined : 1, [...reads, ...pins]);
    if (!reads.length && this.shown.hasReads(channel)) return true; // They have been asked for meanwhile.
    if (page.pins_changed ?? true) this.pinsChanged(channel); // If the page does not say, they may have.
    this.advance(position, page.next_update_cursor, {
      messages: this.messagesOf(position.channel, page.updates),
      deletedSeqs: (page.deleted ?? []).map(Number),
      deletedToSeq: Number(page.deleted_to_seq ?? 0),
      reads: readPositions(page.reads),
      reset: page.reset_required,
    });
    return page.more;
  }
}
