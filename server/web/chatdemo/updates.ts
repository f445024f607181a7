// Changes to what lies outside the timeline: quoted messages and read receipts.
import { ROOM } from './api.js';
import type { Chat, Message, Store } from './model.js';

interface Update {
  messages: Message[];
  deletedSeqs: number[];
  deletedToSeq: number;
  reads: Map<string, number>;
  reset: boolean;
}

export class Updates {
  /** The chats whose receipts could not be read, as without a network. */
  private readonly missed = new Set<Chat>();

  constructor(private readonly store: Store) {}

  apply(c: Chat, update: Update): void {
    this.applyToQuotes(c, update);
    this.addReads(c, update.reads);
    if (update.reset) this.load(c);
  }

  applyToQuotes(c: Chat, { messages, deletedSeqs, deletedToSeq, reset }: Update): void {
    const gone = (seq: number) => reset || seq <= deletedToSeq || deletedSeqs.includes(seq);
    for (const seq of c.quoted.keys()) if (gone(seq)) c.quoted.delete(seq);
    for (const m of messages) if (c.quoted.has(m.seq)) c.quoted.set(m.seq, m);
  }

  load(c: Chat): void {
    if (this.store.config.level < 2 || c.type === ROOM) return;
    this.store.attempt(this.store.connection.reads(c).then((reads: Map<string, number>) => this.addReads(c, reads),
      (error: { temporary?: boolean }) => (error.temporary ? this.missed.add(c) : Promise.reject(error))));
  }

  loadMissed(): void {
    for (const c of [...this.missed]) if (this.missed.delete(c) && c.timeline) this.load(c);
  }

  addReads(c: Chat, reads: Map<string, number>): void {
    for (const [uid, seq] of reads) c.reads.set(uid, Math.max(seq, c.reads.get(uid) ?? 0));
    this.store.emit('messages', c);
  }

  toggleReaction(m: Message, emoji: string): Promise<unknown> {
    return this.store.connection.react(m, emoji, !m.reactions?.some((r) => r.emoji === emoji && r.mine));
  }
}
