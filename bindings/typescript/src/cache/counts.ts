// The unread counts while the server cannot give them.
//
// A chat's count is the server's, and does not say which messages it stands for. So the unread messages that will expire
// are noted as the device meets them, and each leaves its count once. While there is a connection, the server recounts.
import type * as wk from 'wukongimjssdk';
import type { Context, Update } from '../context.js';
import type { ConversationRow } from '../conversations.js';
import { detailsOf } from '../messages.js';
import type { Sync } from '../sync.js';
import { isStored } from '../window.js';

const CHATS_MAX = 1000;
const MESSAGES_MAX = 100; // of one chat

/** A chat's sequence numbers, and when each ends. */
export type Expiring = [number, number][];

export class Counts {
  private readonly expiring = new Map<string, Map<number, number>>();

  constructor(private readonly context: Context, private readonly sync: Sync) {
    context.onMessage((message) => this.note(message));
    context.on('update', (update) => this.updated(update));
  }

  note(message: wk.Message): void {
    const { channel, fromUID, timestamp, messageSeq, header, send } = message;
    const end = this.sync.history.expiry.endOf(fromUID, timestamp, detailsOf.get(message)?.expire);
    if (end === Infinity || end <= Date.now() || send || !header.reddot || !isStored(message) || this.context.isRoom(channel)) return;
    const ends = this.expiring.get(channel.getChannelKey()) ?? new Map<number, number>();
    if (ends.size < MESSAGES_MAX) ends.set(messageSeq, end);
    if (this.expiring.size < CHATS_MAX) this.expiring.set(channel.getChannelKey(), ends);
  }

  /** Returns the chat's unread messages that have expired since the last call, and when its next one does. */
  take(channel: wk.Channel, row: ConversationRow): { expired: number[]; next: number } {
    const ends = this.expiring.get(channel.getChannelKey());
    const read = Math.max(row.read_seq ?? 0, row.deleted_to_seq ?? 0);
    const expired: number[] = [];
    let next = Infinity;
    ends?.forEach((end, seq) => {
      const isOver = end <= Date.now();
      if (seq <= read || isOver) ends.delete(seq);
      if (seq > read && isOver) expired.push(seq);
      else if (seq > read) next = Math.min(next, end);
    });
    if (!ends?.size) this.forget(channel);
    return { expired, next };
  }

  forget(channel: wk.Channel): void {
    this.expiring.delete(channel.getChannelKey());
  }

  clear(): void {
    this.expiring.clear();
  }

  stored(channel: wk.Channel): Expiring | undefined {
    const ends = this.expiring.get(channel.getChannelKey());
    return ends && [...ends];
  }

  restore(channel: wk.Channel, ends?: Expiring): void {
    if (ends) this.expiring.set(channel.getChannelKey(), new Map(ends));
  }

  /** The server has taken a deleted message out of the count. The history calls an expired one deleted too. */
  private updated({ channel, deletedSeqs, reset }: Update): void {
    const ends = this.expiring.get(channel.getChannelKey());
    for (const seq of deletedSeqs) if ((ends?.get(seq) ?? 0) > Date.now()) ends?.delete(seq);
    if (reset) this.forget(channel);
  }
}
