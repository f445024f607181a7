// Edits, recalls, reactions, read receipts and removed messages.

// Takes over the server's copy of a message unless it is older. Returns whether anything changed.
export function applyUpdate(known, current) {
  if (current.version === undefined || current.version < (known.version ?? 0)) return false;
  if (current.version === (known.version ?? 0) &&
    JSON.stringify(current.reactions) === JSON.stringify(known.reactions ?? [])) return false;
  const { source, version, recalled, reactions, kind, text, type, picture, mention, replySeq } = current;
  Object.assign(known, { source, version, recalled, reactions, kind, text, type, picture, mention, replySeq });
  if (recalled) known.stream = undefined;
  return true;
}

export class Updates {
  constructor(store) {
    this.store = store;
  }

  async apply(c, { messages, deletedSeqs, deletedToSeq, reads, reset }) {
    // History that was requested earlier must not overwrite these updates.
    await c.loading?.catch(() => {});
    const gone = (seq) => reset || seq <= deletedToSeq || deletedSeqs.includes(seq);
    this.store.keep(c, (m) => m.seq === 0 || !gone(m.seq));
    for (const seq of c.quoted.keys()) if (gone(seq)) c.quoted.delete(seq);
    for (const m of messages) if (c.quoted.has(m.seq)) c.quoted.set(m.seq, m);
    this.store.merge(c, messages.filter((m) => c.byKey.has(m.key)));
    this.addReads(c, reads);
    c.loaded &&= !reset;
    if (reset && c === this.store.open) await this.store.loadNewest(c);
  }

  addReads(c, reads) {
    for (const [uid, seq] of reads) c.reads.set(uid, Math.max(seq, c.reads.get(uid) ?? 0));
    this.store.emit('messages', c);
  }

  toggleReaction(m, emoji) {
    return this.store.connection.react(m, emoji, !m.reactions?.some((r) => r.emoji === emoji && r.mine));
  }
}
