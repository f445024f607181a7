// A run of a chat's messages without a hole. This file does no I/O.
import type * as wk from 'wukongimjssdk';
import type { Update } from './context.js';
import { type MessageRow, detailsOf } from './messages.js';
import type { StreamMessage } from './streams.js';
import { type ThreadMessage, type ThreadSummary, keepRoot } from './threads.js';

const COMMAND = 99;

export interface Page {
  messages: wk.Message[];
  more: boolean;
  /** In one of the server's views, the last sequence number that the page covers in its direction. */
  through?: number;
}

export interface Entry {
  /** The sequence number. An unstored message stands half a step behind the one that it followed. */
  at: number;
  message: ThreadMessage;
  /** As it was when the message was read. */
  thread?: ThreadSummary;
  /** The root of the thread whose new replies this one stands for. */
  lineOf?: number;
  /** The message mentions the user, so as a line it is never replaced. */
  mentions: boolean;
  /** An option hides the message, and the entry only leads to its replies. */
  hidden: boolean;
}

export interface Filter {
  /** Such a message is passed over, and so takes no room from the others. */
  hides(message: wk.Message): boolean;
  /** Such a message is passed over too, unless it has replies. */
  conceals(message: wk.Message): boolean;
  /** Of such replies, only the newest of each thread stays, and those that mention the user. */
  isLine(message: wk.Message): boolean;
  mentions(message: wk.Message): boolean;
}

export function isStored({ header }: wk.Message): boolean {
  return !header.noPersist && !header.syncOnce;
}

function messagesOf({ messages }: Page): wk.Message[] {
  return messages.filter(({ contentType }) => contentType !== COMMAND);
}

export class MessageWindow {
  entries: Entry[] = [];
  /** Every message from `low` to `high` is here. Numbers in between may be deleted or skipped. */
  high: number;
  hasNewer = false;

  constructor(private readonly size: number, public low: number = 1, private readonly filter?: Filter) {
    this.high = low - 1;
  }

  /** Takes the page that ends below `low`. */
  prepend(page: Page): void {
    this.low = page.more && page.messages.length ? page.messages[0].messageSeq : 1;
    for (const message of messagesOf(page).reverse()) {
      const entry = this.entryOf(message, message.messageSeq);
      const replaced = entry.lineOf && !entry.mentions && this.entries.some(({ lineOf }) => lineOf === entry.lineOf);
      if (!this.passesOver(entry) && !replaced) this.entries.unshift(entry);
    }
    if (this.entries.length <= this.size) return;
    this.high = Math.ceil(this.entries.splice(this.size)[0].at) - 1;
    this.hasNewer = true;
  }

  /** Takes the page that starts above `high`. It stops short rather than push out the surroundings of `anchor`. */
  append(page: Page, anchor?: number): void {
    if (!messagesOf(page).every((message) => this.push(message, anchor))) return;
    this.high = page.messages[page.messages.length - 1]?.messageSeq ?? this.high;
    this.hasNewer = page.more && page.messages.length > 0;
  }

  /** Adds the next message, and returns whether there was room. */
  push(message: wk.Message, anchor: number = Infinity): boolean {
    const { entries, size } = this;
    const entry = this.entryOf(message, isStored(message) ? message.messageSeq : this.high + 0.5);
    if (this.passesOver(entry)) {
      if (isStored(message)) this.high = message.messageSeq;
      return true;
    }
    const replaced = entry.lineOf ? entries.findIndex(({ lineOf, mentions }) => lineOf === entry.lineOf && !mentions) : -1;
    if (replaced >= 0) entries.splice(replaced, 1);
    if (entries.length >= size) {
      if (anchor < Math.floor(entries[size >> 1].at)) {
        this.hasNewer = true;
        return false;
      }
      this.low = Math.floor((entries.shift() as Entry).at) + 1;
    }
    if (isStored(message)) this.high = message.messageSeq;
    entries.push(entry);
    return true;
  }

  /** For unstored messages, which no update can name. */
  drop(ids: string[]): void {
    this.entries = this.entries.filter(({ message }) => isStored(message) || !ids.includes(message.messageID));
  }

  apply({ messages, deletedSeqs, deletedToSeq }: Update): void {
    this.entries = this.entries.filter(({ at }) => at > deletedToSeq && !deletedSeqs.includes(at));
    if (this.low <= deletedToSeq + 1) this.low = 1;
    for (const message of messages) {
      const entry = this.entries.find(({ at }) => at === message.messageSeq);
      if (entry && message.remoteExtra.extraVersion >= (entry.message.remoteExtra.extraVersion ?? 0)) {
        entry.message = keepRoot(message, entry.message);
        entry.mentions = !entry.hidden && Boolean(this.filter?.mentions(message));
      }
    }
  }

  /** About as many bytes as its messages take in a response, where the text of a streamed answer stands twice. */
  bytes(): number {
    const bytesOf = (message: StreamMessage): number => (detailsOf.get(message)?.bytes ?? 0) + 2 * (message.streamText?.length ?? 0);
    return this.entries.reduce((sum, { message }) => sum + bytesOf(message), 0);
  }

  /** Whether it shows every number that it covers as an ordinary message without replies. */
  isPlain(): boolean {
    return this.entries.filter(({ message, thread, lineOf }) => isStored(message) && !thread && !lineOf).length > this.high - this.low;
  }

  private entryOf(message: ThreadMessage, at: number): Entry {
    const row = (message.remoteExtra.extra as MessageRow | undefined)?.thread;
    const hidden = Boolean(this.filter?.conceals(message));
    return { at, message, thread: row && { count: row.count, lastSeq: row.last_seq }, hidden,
      mentions: !hidden && Boolean(this.filter?.mentions(message)),
      lineOf: !hidden && this.filter?.isLine(message) ? message.rootSeq : undefined };
  }

  private passesOver({ message, hidden, thread }: Entry): boolean {
    return (hidden && !thread) || Boolean(this.filter?.hides(message));
  }
}
