// Applies the event messages_changed, which carries a page of the update cursor of a room or of a shown chat, so that
// no request is needed. A page that does not begin at the cursor shows that one was lost, and then the cursor is read.
//
// A room's pages say nothing of whose reactions they count, and leave out long and streamed content that has not changed,
// so both are remembered here. Nothing is remembered of a chat: its reactions list their users, and a page that lacks
// content is replaced by a read.
import type * as wk from 'wukongimjssdk';
import { type ChannelFields, type Context, LIVE, type Update, channelFields } from './context.js';
import { type MessageRow, type ReactionRow, type ReadRow, detailsOf, readPositions, toMessage, toReactions } from './messages.js';

const REVISION_LENGTH = 16; // A cursor begins with its revision.
const WAITING_MAX = 100;
const SHORT_BYTES = 1024; // The server always includes such a payload.
const UNKNOWN_BYTES = 8192; // What a stream or an own message counts as.
const KEPT_BYTES_MAX = 8 << 20;
const REACTED_MAX = 10_000;

interface ChangedRow extends Partial<Omit<MessageRow, 'reactions'>> {
  message_seq: string;
  reactions: (Omit<ReactionRow, 'mine'> & { uids?: string[] })[];
}

export interface ChangesEvent extends Partial<ChannelFields> {
  from?: string;
  to?: string;
  updates?: ChangedRow[];
  deleted?: string[];
  deleted_to_seq?: string;
  pins_changed?: boolean;
  /** Only in the form for those who want receipts. */
  reads?: ReadRow[];
  own_reaction?: { message_seq: string | number; emoji: string; on: boolean };
}

export interface Follower {
  /** Undefined unless the app has loaded the channel's history. */
  cursor(channel: wk.Channel): string | undefined;
  wantsReads(channel: wk.Channel): boolean;
  /** Turns the rows of a chat into messages for the app. */
  messagesOf(channel: wk.Channel, rows: MessageRow[]): wk.Message[];
  advance(channel: wk.Channel, cursor: string, update: Partial<Update>): void;
  /** The cursor must be read. */
  missed(channel: wk.Channel): void;
  pinsChanged(channel: wk.Channel): void;
}

const keyOf = ({ channelID }: wk.Channel, seq: string | number): string => `${seq} ${channelID}`;
const plain = (emoji: string): string => emoji.replace(/[\uFE0E\uFE0F]/g, '');

/** The copy shares the getters of a streamed answer. */
function withReactions(message: wk.Message, reactions: wk.Reaction[]): wk.Message {
  const copy = Object.create(Object.getPrototypeOf(message), Object.getOwnPropertyDescriptors(message));
  return Object.assign(copy, { reactions });
}

export class RoomChanges {
  /** Events wait for the reads of their channel, whose responses may be older. */
  private readonly reading = new Map<string, { reads: number; waiting: ChangesEvent[] }>();
  /** The long and streamed messages that the app was given, oldest first. */
  private readonly kept = new Map<string, { message: wk.Message; bytes: number }>();
  private keptBytes = 0;
  /** By room, the newest message that no longer fits into `kept`. */
  private readonly forgottenTo = new Map<string, number>();
  private readonly reacted = new Map<string, Set<string>>();
  /** The latest page, which can overtake the user's own reaction. */
  private latest: wk.Message[] = [];

  constructor(private readonly context: Context, private readonly follower: Follower) {}

  /** Holds the channel's events back until the caller of `read` has used its result. */
  during<T>(channel: wk.Channel, read: Promise<T>): Promise<T> {
    const state = this.reading.get(channel.getChannelKey()) ?? { reads: 0, waiting: [] };
    this.reading.set(channel.getChannelKey(), state);
    state.reads++;
    return read.finally(() => setTimeout(() => {
      if (--state.reads) return;
      this.reading.delete(channel.getChannelKey());
      this.latest = this.latest.filter((message) => !channel.isEqual(message.channel));
      state.waiting.forEach((event) => this.context.closed || this.receive(channel, event));
    }, 0));
  }

  /** Takes each live message, and each one that is read. */
  given(message: wk.Message): void {
    const { channel, messageSeq, reactions } = message;
    if (channel.channelType !== LIVE || !messageSeq || message.header.syncOnce) return;
    this.keep(message);
    const own = (reactions as (wk.Reaction & ReactionRow)[] | undefined)?.filter(({ mine }) => mine);
    if (own) this.setReacted(keyOf(channel, messageSeq), new Set(own.map(({ emoji }) => plain(emoji))));
  }

  receive(channel: wk.Channel, event: ChangesEvent): void {
    const waiting = this.reading.get(channel.getChannelKey())?.waiting;
    const cursor = this.follower.cursor(channel);
    if (event.pins_changed && !waiting) this.follower.pinsChanged(channel);
    if (waiting) {
      if (waiting.push(event) > WAITING_MAX) waiting.shift();
    } else if (event.own_reaction) {
      this.applyOwn(channel, event.own_reaction);
    } else if (cursor !== undefined && !this.apply(channel, cursor, event)) {
      this.follower.missed(channel);
    }
  }

  /** Returns false if the page cannot take the place of a read. */
  private apply(channel: wk.Channel, cursor: string, page: ChangesEvent): boolean {
    const { from, to, deleted = [], deleted_to_seq, reads } = page;
    const revision = cursor.slice(0, REVISION_LENGTH);
    if (!from || !to || revision < from) return false;
    if (to <= revision) return true;
    const messages = channel.channelType === LIVE ? this.messagesOfRoom(channel, page) : this.messagesOfChat(channel, page);
    if (!messages) return false;
    this.follower.advance(channel, to + cursor.slice(REVISION_LENGTH),
      { messages, deletedSeqs: deleted.map(Number), deletedToSeq: Number(deleted_to_seq ?? 0), reads: readPositions(reads) });
    return true;
  }

  /** Undefined if the page lacks something. It may have left before the server knew that receipts are wanted. */
  private messagesOfChat(channel: wk.Channel, { updates = [], reads }: ChangesEvent): wk.Message[] | undefined {
    if (updates.some(({ payload }) => payload === undefined) || (!reads && this.follower.wantsReads(channel))) return undefined;
    const uid = this.context.im.config.uid as string;
    return this.follower.messagesOf(channel, updates.map((row) => ({ ...channelFields(channel), ...row,
      reactions: row.reactions.map(({ emoji, count, uids = [] }) => ({ emoji, count, mine: uids.includes(uid) })) }) as MessageRow));
  }

  /** Undefined if the page lacks something. */
  private messagesOfRoom(channel: wk.Channel, { updates = [], deleted = [] }: ChangesEvent): wk.Message[] | undefined {
    if (updates.some((row) => row.payload === undefined && this.lacksContent(channel, row))) return undefined;
    const messages = updates.map((row) => this.messageOf(channel, row)).filter((message) => message) as wk.Message[];
    messages.forEach((message) => this.keep(message));
    deleted.forEach((seq) => this.release(keyOf(channel, seq)));
    this.latest = messages;
    return messages;
  }

  /** Whether the app may hold the message, although its current content is not kept. */
  private lacksContent(channel: wk.Channel, { message_seq: seq, version = '0' }: ChangedRow): boolean {
    const known = this.kept.get(keyOf(channel, seq))?.message;
    if (known) return (known.remoteExtra.extraVersion ?? 0) < Number(version);
    return version !== '0' || Number(seq) <= (this.forgottenTo.get(channel.channelID) ?? 0);
  }

  /** Undefined for a long message that the app was never given. */
  private messageOf(channel: wk.Channel, row: ChangedRow): wk.Message | undefined {
    const key = keyOf(channel, row.message_seq);
    const reactions = this.withMine(key, row.reactions);
    if (row.payload !== undefined) return toMessage(this.context, channel, { ...channelFields(channel), ...row, reactions } as MessageRow);
    const known = this.kept.get(key)?.message;
    return known && withReactions(known, toReactions(this.context, reactions));
  }

  private withMine(key: string, reactions: ChangedRow['reactions']): ReactionRow[] {
    return reactions.map(({ emoji, count }) => ({ emoji, count, mine: Boolean(this.reacted.get(key)?.has(plain(emoji))) }));
  }

  private applyOwn(channel: wk.Channel, { message_seq: seq, emoji, on }: NonNullable<ChangesEvent['own_reaction']>): void {
    const key = keyOf(channel, seq);
    const own = this.reacted.get(key) ?? new Set<string>();
    if (own.has(plain(emoji)) === on) return;
    own[on ? 'add' : 'delete'](plain(emoji));
    this.setReacted(key, own);
    const shown = this.latest.find((message) => keyOf(message.channel, message.messageSeq) === key);
    const cursor = this.follower.cursor(channel);
    if (!shown || !cursor) return;
    const reactions = toReactions(this.context, this.withMine(key, shown.reactions));
    this.follower.advance(channel, cursor, { messages: [withReactions(shown, reactions)] });
  }

  private setReacted(key: string, emojis: Set<string>): void {
    this.reacted.delete(key);
    if (emojis.size) this.reacted.set(key, emojis);
    if (this.reacted.size > REACTED_MAX) this.reacted.delete(this.reacted.keys().next().value as string);
  }

  private keep(message: wk.Message): void {
    const key = keyOf(message.channel, message.messageSeq);
    const bytes = message.setting.streamOn ? UNKNOWN_BYTES : detailsOf.get(message)?.bytes ?? this.kept.get(key)?.bytes ?? UNKNOWN_BYTES;
    this.release(key);
    if (bytes <= SHORT_BYTES) return;
    this.kept.set(key, { message, bytes });
    this.keptBytes += bytes;
    for (const [oldest, { message: { channel: { channelID }, messageSeq } }] of this.kept) {
      if (this.keptBytes <= KEPT_BYTES_MAX) break;
      this.release(oldest);
      this.forgottenTo.set(channelID, Math.max(messageSeq, this.forgottenTo.get(channelID) ?? 0));
    }
  }

  private release(key: string): void {
    this.keptBytes -= this.kept.get(key)?.bytes ?? 0;
    this.kept.delete(key);
  }
}
