// Edits, recalls, reactions and read receipts. Each conversation follows one cursor; the server's
// events only say when to read it. Below feature level 2 there is no cursor, and no actions appear.
import { newNumber } from './adapter.js';
import { encodeText } from './content.js';

const RELOAD_PAGE = 100;

// Takes over the server's copy of a message unless it is older. Returns whether anything changed.
export function applyUpdate(known, current) {
  if (current.version === undefined || current.version < (known.version ?? 0)) return false;
  if (current.version === (known.version ?? 0) &&
    JSON.stringify(current.reactions) === JSON.stringify(known.reactions ?? [])) return false;
  const { version, recalled, reactions, kind, text, type } = current;
  Object.assign(known, { version, recalled, reactions, kind, text, type });
  if (recalled) known.stream = undefined;
  return true;
}

export class Updates {
  constructor(store, api) {
    this.store = store;
    this.api = api;
  }

  channel(c) {
    return { login_uid: this.store.uid, channel_id: c.id, channel_type: c.type };
  }

  // A closed conversation catches up when it is opened; until then only its preview matters.
  hinted({ channelId, channelType, contentChanged }) {
    const c = this.store.open;
    if (c?.id === channelId && c.type === channelType) this.sync(c);
    else if (contentChanged) this.store.attempt(this.store.syncConversations());
  }

  // One read at a time. After a failure the cursor is unchanged, and the next periodic call retries.
  async sync(c) {
    if (!c) return;
    c.syncWanted = true;
    if (c.syncing) return;
    c.syncing = true;
    while (c.syncWanted) {
      c.syncWanted = false;
      await this.readPage(c).catch(() => {});
    }
    c.syncing = false;
  }

  async readPage(c) {
    const page = await this.api.updates(this.channel(c), c.cursor);
    // History that was requested earlier must not overwrite these updates.
    await c.loading;
    if (page.reset) await this.reload(c);
    this.store.merge(c, page.messages.filter((m) => c.byNo.has(m.no)));
    for (const [uid, seq] of page.reads) c.reads.set(uid, seq);
    c.cursor = page.cursor;
    c.syncWanted ||= page.more;
    this.store.markRead(c);
    this.store.emit('messages', c);
  }

  // A new cursor says nothing about earlier changes, so everything on display is read again.
  async reload(c) {
    const seqs = c.messages.map((m) => m.seq).filter(Boolean);
    for (let seq = seqs.at(-1); seq >= seqs[0]; seq -= RELOAD_PAGE) {
      const messages = await this.api.messages(this.store.uid, c.id, c.type, seq, RELOAD_PAGE);
      this.store.merge(c, messages.filter((m) => c.byNo.has(m.no)));
    }
    c.reads = new Map(await this.api.reads(this.channel(c)));
  }

  sendReceipt(c) {
    const seq = c.messages.findLast((m) => m.seq > 0 && m.from !== this.store.uid)?.seq ?? 0;
    if (!c.cursor || seq <= (c.reads.get(this.store.uid) ?? 0)) return;
    c.reads.set(this.store.uid, seq);
    this.api.call('POST', '/channel/read', { ...this.channel(c), message_seq: String(seq) })
      .catch(() => c.reads.delete(this.store.uid));
  }

  async change(path, c, m, fields) {
    try {
      await this.api.call('POST', path, { ...this.channel(c), message_id: m.id, ...fields });
    } finally {
      this.sync(c);
    }
  }

  // m is the message as the user saw it: the server refuses the edit if it has changed since.
  edit(c, m, text) {
    return this.change('/message/update', c, m, {
      expected_version: String(m.version ?? 0), expected_content_epoch: this.api.epoch,
      request_id: newNumber(), payload: encodeText(text), enforce: true });
  }

  recall(c, m) {
    return this.change('/message/revoke', c, m, { enforce: true });
  }

  toggleReaction(c, m, emoji) {
    const on = !m.reactions?.some((r) => r.emoji === emoji && r.mine);
    return this.change('/message/reaction', c, m, { emoji, on });
  }
}
