// The snapshots of the list of conversations. A user can have thousands, and a message changes one of them. The SDK changes its
// messages in place, so only a comparison of all their fields finds a change. That is made for the chats that have had news.
import type * as wk from 'wukongimjssdk';
import type { ConversationRow, Conversations } from './conversations.js';
import { type TimelineMessage, hasAll, nextSnapshot } from './snapshot.js';

export interface ConversationSnapshot {
  readonly key: string;
  readonly channel: wk.Channel;
  readonly unread: number;
  readonly timestamp: number;
  readonly lastMessage?: TimelineMessage;
  readonly mute: boolean;
  readonly top: boolean;
  /** The first unread message that mentions the user, or 0. */
  readonly mentionSeq: number;
  /** The server's record. */
  readonly extra?: ConversationRow;
}

type List = readonly ConversationSnapshot[];

interface Copied {
  snapshot: ConversationSnapshot;
  /** What its `lastMessage` is a copy of. */
  message?: wk.Message;
}

const VIEW = { hasOlder: false, hasNewer: false, firstUnread: 0 };

export class ConversationList {
  private readonly copies = new WeakMap<wk.Conversation, Copied>();
  /** The keys of the chats that have had news since the last read. Undefined while nobody reports them. */
  private news?: Set<string>;

  constructor(private readonly conversations: Conversations) {}

  /** From now on `note` hears of each change of a message. Returns a function that ends this. */
  follow(): () => void {
    this.news = new Set();
    return () => { this.news = undefined; };
  }

  note(channel: wk.Channel): void {
    this.news?.add(channel.getChannelKey());
  }

  /** Returns `before` if nothing has changed. */
  read(all: wk.Conversation[], before: List = []): List {
    let known: Map<string, ConversationSnapshot> | undefined;
    const list = all.map((conversation) => {
      const copied = this.copies.get(conversation);
      if (copied && this.isCurrent(copied, conversation)) return copied.snapshot;
      // The app may have replaced the SDK's objects with equal ones.
      const old = copied?.snapshot ?? (known ??= new Map(before.map((one) => [one.key, one]))).get(conversation.channel.getChannelKey());
      return this.copy(conversation, old);
    }).sort((a, b) => Number(b.top) - Number(a.top) || b.timestamp - a.timestamp);
    this.news?.clear();
    return list.length === before.length && list.every((one, i) => one === before[i]) ? before : Object.freeze(list);
  }

  private isCurrent({ snapshot, message }: Copied, conversation: wk.Conversation): boolean {
    if (!this.news || this.news.has(snapshot.key)) return false;
    const { unread, timestamp, lastMessage, extra } = conversation;
    const { mute, top } = this.conversations.flagsOf(snapshot.key);
    return lastMessage === message && unread === snapshot.unread && timestamp === snapshot.timestamp && extra === snapshot.extra
      && mentionOf(conversation) === snapshot.mentionSeq && mute === snapshot.mute && top === snapshot.top;
  }

  private copy(conversation: wk.Conversation, old?: ConversationSnapshot): ConversationSnapshot {
    const { channel, unread, timestamp, lastMessage: message, extra } = conversation;
    const key = channel.getChannelKey();
    const shown = old?.lastMessage && { ...VIEW, messages: [old.lastMessage] };
    const fields = { key, unread, timestamp, extra, lastMessage: message && nextSnapshot(shown, [{ message }], VIEW).messages[0],
      mentionSeq: mentionOf(conversation), ...this.conversations.flagsOf(key) };
    const snapshot = old && hasAll(old, fields) ? old : Object.freeze({ ...fields, channel: old?.channel ?? channel });
    this.copies.set(conversation, { snapshot, message });
    return snapshot;
  }
}

function mentionOf({ simpleReminders }: wk.Conversation): number {
  return simpleReminders[0]?.messageSeq ?? 0;
}
