// Moves a chat's read position behind what a timeline has shown.
//
// A chat has one position, so to read a message is to read all before it. That is what a user means by going to the end of
// a chat, but it must not take away a mention that was never on the screen. So the position stops before such a mention.
// Those in the window are known here. For the messages that a jump has passed over, the server is asked.
import type * as wk from 'wukongimjssdk';
import { ApiError } from './api.js';
import type { Context } from './context.js';
import type { ConversationRow } from './conversations.js';
import { unblockedMention } from './previews.js';
import { type MessageWindow, isStored } from './window.js';

const READ_MS = 500;
const SHOWN_MAX = 1000;

interface Owner {
  hideBlocked: boolean;
  /** The conversation as the server has it now. */
  row(): Promise<ConversationRow | undefined>;
  mark(seq: number, canWait?: boolean): Promise<void>;
}

export class ReadPosition {
  /** As the timeline found it when it opened. */
  read = 0;
  /** Everything up to here may be marked as read. */
  private seenSeq = 0;
  private reportedSeq = 0;
  /** The user has reached the end, in a window that begins at `low`, above unread messages. */
  private leap?: { low: number; to: number };
  /** The mentions above the position that have been on the screen. */
  private readonly shown = new Set<number>();
  private timer?: ReturnType<typeof setTimeout>;

  constructor(private readonly context: Context, private readonly channel: wk.Channel, private readonly owner: Owner) {}

  /** The messages from `first` to `last` are on the screen. */
  seen({ low, high, hasNewer, entries }: MessageWindow, first: number, last: number): void {
    const { context, channel, shown } = this;
    if (context.isRoom(channel)) return;
    const row: ConversationRow | undefined = context.im.conversationManager.findConversation(channel)?.extra;
    const read = Math.max(this.read, this.seenSeq, row?.read_seq ?? 0, row?.deleted_to_seq ?? 0);
    const mentions = entries.filter(({ at, message, mentions }) => mentions && at > read && isStored(message)).map(({ at }) => at);
    shown.forEach((seq) => (seq <= read || shown.size > SHOWN_MAX) && shown.delete(seq));
    mentions.forEach((seq) => seq >= first && seq <= last && shown.add(seq));
    const atEnd = !hasNewer && !entries.some(({ at, message }) => at > last && isStored(message));
    const to = Math.min(atEnd ? high : last, (mentions.find((seq) => !shown.has(seq)) ?? Infinity) - 1);
    const hasJumped = low > read + 1;
    if (hasJumped) {
      if (atEnd) this.leap = { low, to };
    } else if (atEnd || to > read) {
      this.seenSeq = Math.max(this.seenSeq, to);
    }
    if (this.leap || this.seenSeq > this.reportedSeq) this.timer ??= setTimeout(() => this.report(true), READ_MS);
  }

  /** Tells the server now what it does not know yet. While the chat stays open, the response can wait. */
  report(canWait = false): void {
    const { leap, seenSeq, shown } = this;
    const due = seenSeq > this.reportedSeq ? seenSeq : 0;
    clearTimeout(this.timer);
    this.timer = this.leap = undefined;
    if (!due && !leap) return;
    this.reportedSeq = Math.max(this.reportedSeq, due);
    this.send(due, leap, new Set(shown), canWait).catch((error) => {
      if (error instanceof ApiError && !error.temporary) return;
      this.reportedSeq = 0;
      this.leap ??= leap;
      this.context.emit('error', error);
    });
  }

  reset(): void {
    this.read = this.seenSeq = this.reportedSeq = 0;
    this.leap = undefined;
    this.shown.clear();
  }

  private async send(seq: number, leap: ReadPosition['leap'], shown: Set<number>, canWait: boolean): Promise<void> {
    if (seq) await this.owner.mark(seq, canWait && !leap);
    // The server names only the first mention, so each one that was shown is read before the next is asked for.
    while (leap) {
      const row = await this.owner.row();
      const first = Number(row?.mention_seq ?? 0);
      const mention = this.owner.hideBlocked ? await unblockedMention(this.context, this.channel, first) : first;
      const passed = mention > 0 && mention < leap.low;
      const goesOn = passed && shown.delete(mention);
      const to = passed ? mention - Number(!goesOn) : leap.to;
      if (to > (row?.read_seq ?? 0)) await this.owner.mark(to);
      if (!goesOn) return;
    }
  }
}
