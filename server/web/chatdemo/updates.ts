// Changes to what lies outside the open chat's timeline: quoted messages and read receipts.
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
  /** The open chat's receipts could not be read, as without a network. */
  private missed = false;
  private unfollow?: () => void;

  constructor(private readonly store: Store) {}

  /** Follows the chat that opens. Its receipts were not kept current while it was closed. */
  follow(c: Chat): void {
    this.stop();
    this.unfollow = this.store.connection.show(c, (update: Update) => this.apply(c, update), c.type !== ROOM);
    this.load(c);
  }

  stop(): void {
    this.unfollow?.();
    [this.unfollow, this.missed] = [undefined, false];
  }

  loadMissed(): void {
    if (this.missed && this.store.open) this.load(this.store.open);
  }

  toggleReaction(m: Message, emoji: string): Promise<unknown> {
    return this.store.connection.react(m, emoji, !m.reactions?.some((r) => r.emoji === emoji && r.mine));
  }

  private apply(c: Chat, { messages, deletedSeqs, deletedToSeq, reads, reset }: Update): void {
    const gone = (seq: number) => reset || seq <= deletedToSeq || deletedSeqs.includes(seq);
    for (const { quoted } of c.openThread ? [c, c.openThread] : [c]) {
      for (const seq of quoted.keys()) if (gone(seq)) quoted.delete(seq);
      for (const m of messages) if (quoted.has(m.seq)) quoted.set(m.seq, m);
    }
    this.addReads(c, reads);
    if (reset) this.load(c);
  }

  private load(c: Chat): void {
    if (this.store.config.level < 2 || c.type === ROOM) return;
    this.missed = false;
    this.store.attempt(this.store.connection.reads(c).then((reads: Map<string, number>) => this.addReads(c, reads),
      (error: { temporary?: boolean }) => {
        if (!error.temporary) throw error;
        this.missed = true;
      }));
  }

  private addReads(c: Chat, reads: Map<string, number>): void {
    for (const [uid, seq] of reads) c.reads.set(uid, Math.max(seq, c.reads.get(uid) ?? 0));
    this.store.emit('messages', c);
  }
}
