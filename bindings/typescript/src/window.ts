// A run of a chat's messages without a hole. This file does no I/O.
import type * as wk from 'wukongimjssdk';
import type { Update } from './context.js';

const COMMAND = 99;

export interface Page {
  messages: wk.Message[];
  more: boolean;
}

interface Entry {
  /** The sequence number. An unstored message stands half a step behind the one that it followed. */
  at: number;
  message: wk.Message;
}

export function isStored({ header }: wk.Message): boolean {
  return !header.noPersist && !header.syncOnce;
}

function entriesOf({ messages }: Page): Entry[] {
  return messages.filter(({ contentType }) => contentType !== COMMAND).map((message) => ({ at: message.messageSeq, message }));
}

export class MessageWindow {
  entries: Entry[] = [];
  /** Every message from `low` to `high` is here. Numbers in between may be deleted or skipped. */
  high: number;
  hasNewer = false;

  /** A message that `hides` picks is passed over, and so takes no room from the others. */
  constructor(private readonly size: number, public low: number = 1, private readonly hides?: (message: wk.Message) => boolean) {
    this.high = low - 1;
  }

  /** Takes the page that ends below `low`. */
  prepend(page: Page): void {
    this.low = page.more && page.messages.length ? page.messages[0].messageSeq : 1;
    this.entries.unshift(...entriesOf(page).filter(({ message }) => !this.hides?.(message)));
    if (this.entries.length <= this.size) return;
    this.high = Math.ceil(this.entries.splice(this.size)[0].at) - 1;
    this.hasNewer = true;
  }

  /** Takes the page that starts above `high`. It stops short rather than push out the surroundings of `anchor`. */
  append(page: Page, anchor?: number): void {
    if (!entriesOf(page).every(({ message }) => this.push(message, anchor))) return;
    this.high = page.messages[page.messages.length - 1]?.messageSeq ?? this.high;
    this.hasNewer = page.more && page.messages.length > 0;
  }

  /** Adds the next message, and returns whether there was room. */
  push(message: wk.Message, anchor: number = Infinity): boolean {
    const { entries, size } = this;
    if (this.hides?.(message)) {
      if (isStored(message)) this.high = message.messageSeq;
      return true;
    }
    if (entries.length >= size) {
      if (anchor < Math.floor(entries[size >> 1].at)) {
        this.hasNewer = true;
        return false;
      }
      this.low = Math.floor((entries.shift() as Entry).at) + 1;
    }
    if (isStored(message)) this.high = message.messageSeq;
    entries.push({ at: isStored(message) ? this.high : this.high + 0.5, message });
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
      if (entry && message.remoteExtra.extraVersion >= (entry.message.remoteExtra.extraVersion ?? 0)) entry.message = message;
    }
  }
}
