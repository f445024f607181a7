// Changes to what lies outside the open chat's timeline: quoted messages and read receipts.
import { ROOM } from './api.js';
import type { Chat, Message, Store } from './model.js';

export interface Update {
  messages: Message[];
  deletedSeqs: number[];
  deletedToSeq: number;
  reset: boolean;
}

export function hasGone({ deletedSeqs, deletedToSeq, reset }: Update, seq: number): boolean {
  return reset || seq <= deletedToSeq || deletedSeqs.includes(seq);
}

export class Updates {
  private stops: (() => void)[] = [];

  constructor(private readonly store: Store) {}

  /** Follows the chat that opens. */
  follow(c: Chat): void {
    const { store, store: { connection } } = this;
    this.stop();
    this.stops.push(connection.show(c, (update: Update) => this.apply(c, update)));
    if (c.type === ROOM) return;
    this.stops.push(connection.reads(c, (reads: Chat['reads']) => {
      c.reads = reads;
      store.emit('messages', c);
    }));
  }

  stop(): void {
    for (const stop of this.stops.splice(0)) stop();
  }

  toggleReaction(m: Message, emoji: string): Promise<unknown> {
    return this.store.connection.react(m, emoji, !m.reactions?.some((r) => r.emoji === emoji && r.mine));
  }

  private apply(c: Chat, update: Update): void {
    for (const { quoted } of c.openThread ? [c, c.openThread] : [c]) {
      for (const seq of quoted.keys()) if (hasGone(update, seq)) quoted.delete(seq);
      for (const m of update.messages) if (quoted.has(m.seq)) quoted.set(m.seq, m);
    }
    this.store.emit('messages', c);
  }
}
