// Edits, recalls, reactions, read receipts and removed messages.
import type { Chat, Message, Store } from './model.js';

interface Update {
  messages: Message[];
  deletedSeqs: number[];
  deletedToSeq: number;
  reads: Map<string, number>;
  reset: boolean;
}

// Takes over the server's copy of a message unless it is older. Returns whether anything changed.
export function applyUpdate(known: Message, current: Message): boolean {
  if (current.version === undefined || current.version < (known.version ?? 0)) return false;
  if (current.version === (known.version ?? 0) &&
    JSON.stringify(current.reactions) === JSON.stringify(known.reactions ?? [])) return false;
  const { source, version, recalled, reactions, kind, text, type, picture, mention, replySeq } = current;
  Object.assign(known, { source, version, recalled, reactions, kind, text, type, picture, mention, replySeq });
  if (recalled) known.stream = undefined;
  return true;
}

export class Updates {
  constructor(private readonly store: Store) {}

  async apply(c: Chat, { messages, deletedSeqs, deletedToSeq, reads, reset }: Update): Promise<void> {
    // History that was requested earlier must not overwrite these updates.
    await c.loading?.catch(() => {});
    const gone = (seq: number) => reset || seq <= deletedToSeq || deletedSeqs.includes(seq);
    this.store.keep(c, (m: Message) => m.seq === 0 || !gone(m.seq));
    for (const seq of c.quoted.keys()) if (gone(seq)) c.quoted.delete(seq);
    for (const m of messages) if (c.quoted.has(m.seq)) c.quoted.set(m.seq, m);
    this.store.merge(c, messages.filter((m) => c.byKey.has(m.key)));
    this.addReads(c, reads);
    c.loaded &&= !reset;
    if (reset && c === this.store.open) await this.store.loadNewest(c);
  }

  addReads(c: Chat, reads: Map<string, number>): void {
    for (const [uid, seq] of reads) c.reads.set(uid, Math.max(seq, c.reads.get(uid) ?? 0));
    this.store.emit('messages', c);
  }

  toggleReaction(m: Message, emoji: string): Promise<unknown> {
    return this.store.connection.react(m, emoji, !m.reactions?.some((r) => r.emoji === emoji && r.mine));
  }
}
