// The device's copy of the conversations, profiles and pages. It is only ever shown: whatever the server says replaces it.
//
// It is one item, so that its contents and its cursors always belong together, whichever tab wrote last and wherever a
// write was cut off. After a start, the whole list is read as without a cache. One more request then names the chats that
// have changed since the copy's `coverage`, and only their update cursors are read.
import type * as wk from 'wukongimjssdk';
import { requestId } from '../api.js';
import { type ChannelFields, type Context, channelFields } from '../context.js';
import { type ConversationRow, lastSeq } from '../conversations.js';
import type { Parts, Unread } from '../device.js';
import { detailsOf, timestampOf } from '../messages.js';
import { PREVIEW_BYTES_MIN } from '../previews.js';
import type { Link, ProfileRow, Profiles } from '../profiles.js';
import type { Sync } from '../sync.js';
import { Counts, type Expiring } from './counts.js';
import type { Pages, StoredChat } from './pages.js';
import { type CachedRow, messageOf, rowOf } from './rows.js';
import { type Items, SEAL_CHARS, parse, seal } from '../storage.js';

const WRITE_MS = 2000;
const REMOVAL_MS = 100;
const AGE_MAX_MS = 30 * 86_400_000;
const TIMER_MS_MAX = 2 ** 31 - 1;
const HEAD_BYTES = 256; // for the seal and the fields beside the lists

interface StoredProfile extends ChannelFields {
  row: ProfileRow;
  link?: Link;
}

type StoredRow = ConversationRow & { expiring?: Expiring };

interface Stored {
  /** First, so that a tab knows its own item without parsing it. */
  writer: string;
  epoch: string;
  /** The pages have every change up to this coverage of the list. */
  coverage: number;
  /** When the server was last heard. */
  syncedAt: number;
  clockOffsetMs: number;
  rows: StoredRow[];
  /** There was no room for some of the rows that have unread messages. */
  partial?: boolean;
  profiles: StoredProfile[];
  chats: StoredChat[];
}

interface ListPage {
  conversations: ChannelFields[];
  deletes: ChannelFields[];
  unresolved: ChannelFields[];
  next_cursor?: string;
  reset_required: boolean;
}

/** In UTF-8. */
function bytesOf(value: unknown): number {
  const text = JSON.stringify(value);
  return 1 + text.length + 2 * (text.match(/[^ -~]/g)?.length ?? 0);
}

export class Copy {
  /** That of the pages, which is the server's once the conversations have been read. */
  epoch = '0';
  private readonly context: Context;
  private readonly sync: Sync;
  private readonly profiles: Profiles;
  private readonly counts: Counts;
  private readonly tab = requestId();
  private coverage = 0;
  private syncedAt = 0;
  /** The list has been read since the start. Until then, this tab knows no more than the storage. */
  private checked = false;
  private partial = false;
  /** The server has ended the session. */
  private barred = false;
  private timer?: ReturnType<typeof setTimeout>;
  private due = Infinity;
  private expiryTimer?: ReturnType<typeof setTimeout>;

  constructor({ context, sync, profiles }: Parts, private readonly items: Items, private readonly pages: Pages, private readonly maxBytes: number) {
    const { conversationManager } = context.im;
    const listed = ({ channel, lastMessage }: wk.Conversation, action: wk.ConversationAction): void => {
      pages.listed(channel);
      if (action === context.sdk.ConversationAction.remove) pages.links.prune(channel);
      if (action === context.sdk.ConversationAction.remove) this.counts.forget(channel);
      else if (lastMessage) this.counts.note(lastMessage);
      this.changed(action === context.sdk.ConversationAction.remove);
    };
    const flush = (): void => void (this.due < Infinity && this.write());
    [this.context, this.sync, this.profiles, this.counts] = [context, sync, profiles, new Counts(context, sync)];
    conversationManager.addConversationListener(listed);
    pages.onKept = (message) => this.counts.note(message);
    sync.lastSteps.push(() => this.check());
    context.on('profile', () => this.changed(false));
    context.on('connection', ({ state }) => (state === 'kicked' || state === 'failed') && this.bar());
    if (typeof addEventListener === 'function') addEventListener('visibilitychange', flush);
    context.onClose(() => {
      if (typeof removeEventListener === 'function') removeEventListener('visibilitychange', flush);
      conversationManager.removeConversationListener(listed);
      flush();
      clearTimeout(this.timer);
      clearTimeout(this.expiryTimer);
    });
  }

  async load(): Promise<void> {
    const { context, sync: { history } } = this;
    const stored = parse<Stored>(await this.items.get('copy'));
    if (!stored || context.closed || this.barred) return;
    if (Date.now() - stored.syncedAt > AGE_MAX_MS) return this.items.remove('copy');
    ({ epoch: this.epoch, coverage: this.coverage, syncedAt: this.syncedAt } = stored);
    this.partial = Boolean(stored.partial);
    if (context.api.epoch === '0') context.api.epoch = stored.epoch;
    history.expiry.offsetMs ||= stored.clockOffsetMs;
    stored.profiles.forEach((one) => this.profiles.restore(this.channelOf(one), one.row, one.link));
    const expired = stored.rows.filter((row) => this.endOf(row) <= Date.now());
    expired.forEach((row) => Object.assign(row, { last_message: null }));
    stored.rows.forEach(({ expiring, ...row }) => {
      this.counts.restore(this.channelOf(row), expiring);
      if (!context.closed) this.show(row);
    });
    if (context.closed) return;
    this.pages.adopt(stored.chats, false);
    this.expire();
    if (expired.length) this.changed(true);
  }

  /** Undefined if the device has no list. */
  unread(): Unread | undefined {
    return this.syncedAt && !this.barred ? { ...this.sync.conversations.total(), partial: this.partial } : undefined;
  }

  /** A message of the pages or the list, unless that has only its beginning. */
  message(channel: wk.Channel, seq: number): wk.Message | undefined {
    if (this.barred) return undefined;
    const last: (wk.Message & { truncated?: boolean }) | undefined = this.context.im.conversationManager.findConversation(channel)?.lastMessage;
    const message = this.pages.entriesOf(channel).find(({ at, hidden }) => at === seq && !hidden)?.message
      ?? (last?.messageSeq === seq && !last.truncated ? last : undefined);
    const end = message && this.sync.history.expiry.endOf(message.fromUID, message.timestamp, detailsOf.get(message)?.expire);
    return end && end > Date.now() ? message : undefined;
  }

  /** Shows a read position that waits for the connection. Only the server can count messages that the pages lack. */
  showRead(channel: wk.Channel, seq: number): void {
    const conversation = this.context.im.conversationManager.findConversation(channel);
    const row = conversation && this.rowOf(conversation);
    if (!row || seq <= (row.read_seq ?? 0)) return;
    const all = seq >= lastSeq(row);
    const { lastMessage } = conversation;
    const left = Math.min((row.unread ?? 0) - this.pages.countReceived(channel, row.read_seq ?? 0, seq), lastSeq(row) - seq);
    this.sync.conversations.restore({ ...row, read_seq: Math.min(seq, lastSeq(row)), unread: Math.max(0, left),
      mention_seq: all ? undefined : row.mention_seq }, lastMessage);
    this.sync.touchRow(channel);
  }

  /** What was taken away leaves the storage at once, and the rest is gathered for a while. */
  changed(removed: boolean): void {
    const ms = removed ? REMOVAL_MS : WRITE_MS;
    if (this.context.closed || Date.now() + ms >= this.due || (!this.checked && !removed)) return;
    clearTimeout(this.timer);
    this.due = Date.now() + ms;
    this.timer = setTimeout(() => this.write(), ms);
  }

  private channelOf(fields: ChannelFields): wk.Channel {
    return new this.context.sdk.Channel(fields.channel_id, fields.channel_type);
  }

  private show(row: ConversationRow): void {
    const last = row.last_message as CachedRow | null | undefined;
    this.sync.conversations.restore(row, last ? messageOf(this.context, this.channelOf(row), last) : undefined);
  }

  private endOf({ last_message: last }: ConversationRow): number {
    return last ? this.sync.history.expiry.endOf(last.from_uid, timestampOf(last), last.expire) : Infinity;
  }

  /** Without a connection, nothing else takes an expired message out of a preview, a count or a resting page. */
  private expire(): void {
    const { conversationManager, connectManager } = this.context.im;
    let next = this.pages.expire();
    for (const conversation of [...conversationManager.conversations]) {
      const row = this.rowOf(conversation);
      const end = this.endOf(row);
      const stays = end > Date.now();
      const { expired, next: nextUnread } = this.counts.take(conversation.channel, row);
      next = Math.min(next, nextUnread, stays ? end : Infinity);
      if ((stays && !expired.length) || this.context.closed) continue;
      if (connectManager.connected()) {
        if (expired.length) this.sync.touch(conversation.channel);
        continue;
      }
      const mention = expired.includes(Number(row.mention_seq)) ? this.pages.mentionAfter(conversation.channel, Number(row.mention_seq)) : row.mention_seq;
      const counted = { ...row, unread: Math.max(0, (row.unread ?? 0) - expired.length), mention_seq: mention };
      if (stays) this.sync.conversations.restore(counted, conversation.lastMessage);
      else this.show({ ...counted, last_message: null });
      this.sync.touch(conversation.channel);
      this.changed(true);
    }
    clearTimeout(this.expiryTimer);
    if (next < Infinity && !this.context.closed) this.expiryTimer = setTimeout(() => this.expire(), Math.min(next - Date.now(), TIMER_MS_MAX));
  }

  /** The user may have been banned or erased. Unsent messages stay, because the token may only have expired. */
  private bar(): void {
    const { conversations } = this.sync;
    this.barred = true;
    this.pages.dropAll();
    if (!this.checked) conversations.removeAll();
    this.items.remove('copy').catch((error) => this.items.failed(error));
  }

  /** Ends each catch-up, when the list is current and the history has read the cursors that it follows. */
  private async check(): Promise<void> {
    const { context, pages, sync: { conversations } } = this;
    const first = !this.checked;
    if (context.api.epoch !== this.epoch && pages.resting) pages.dropAll();
    if (context.api.epoch !== this.epoch) this.counts.clear();
    this.epoch = context.api.epoch;
    this.partial = false;
    if (pages.resting) await pages.resume(first ? await this.changedChats() : new Set());
    [this.coverage, this.syncedAt, this.checked, this.barred] = [conversations.coverage, Date.now(), true, false];
    this.changed(first);
  }

  private async changedChats(): Promise<Set<string>> {
    const changed = new Set<string>();
    let page: ListPage | undefined;
    do {
      page = await this.context.post<ListPage>('/conversation/list', null,
        { limit: 200, completed_coverage: this.coverage, cursor: page?.next_cursor, preview_bytes: PREVIEW_BYTES_MIN });
      [...page.conversations, ...page.deletes, ...page.unresolved].forEach((row) => changed.add(this.channelOf(row).getChannelKey()));
    } while (page.next_cursor && !page.reset_required);
    if (page.reset_required) this.pages.dropAll();
    return changed;
  }

  /** The server's row, with the messages that have arrived since, and without one that `hideBlocked` hides. */
  private rowOf({ channel, extra, unread, timestamp, lastMessage, simpleReminders }: wk.Conversation): ConversationRow {
    const { preview, last_message: last }: Partial<ConversationRow> = extra ?? {};
    const row: ConversationRow = { ...extra, ...channelFields(channel), unread, last_message: preview === undefined ? last : preview,
      preview: undefined, profile: undefined, sender_profile: undefined };
    if (!lastMessage?.messageSeq) return row;
    return { ...row, last_message: rowOf(lastMessage), active_at: Math.max(row.active_at ?? 0, timestamp * 1000),
      mention_seq: row.mention_seq || simpleReminders[0]?.messageSeq };
  }

  /** The list comes first, newest first, in up to half of the room. Then come the chats that were opened last. */
  private contents(): Pick<Stored, 'rows' | 'partial' | 'profiles' | 'chats'> {
    const { context, maxBytes } = this;
    const profiles = new Map<string, StoredProfile>();
    let bytes = HEAD_BYTES;
    const fits = (value: unknown, named: wk.Channel[], room: number): boolean => {
      const added = [...new Map(named.map((channel) => [channel.getChannelKey(), channel]))].filter(([key]) => !profiles.has(key))
        .map(([key, channel]) => [key, { ...channelFields(channel), ...this.profiles.stored(channel) }] as [string, StoredProfile])
        .filter(([, { row }]) => row);
      const needed = added.reduce((sum, [, profile]) => sum + bytesOf(profile), bytesOf(value));
      if (bytes + needed > room) return false;
      bytes += needed;
      added.forEach(([key, profile]) => profiles.set(key, profile));
      return true;
    };
    fits(0, [context.person(context.im.config.uid as string)], maxBytes);
    // The outbox brings back the chat of an unsent message, so a chat that the server has never listed needs no row.
    const all = context.im.conversationManager.conversations.filter(({ extra, lastMessage }) => extra?.channel_id || !lastMessage || lastMessage.messageSeq);
    const rows = all.map((conversation): StoredRow => ({ ...this.rowOf(conversation), expiring: this.counts.stored(conversation.channel) }))
      .sort((a, b) => Number(b.pinned ?? false) - Number(a.pinned ?? false) || (b.active_at ?? 0) - (a.active_at ?? 0))
      .map((row) => (this.endOf(row) <= Date.now() || bytesOf(row) > maxBytes / 16 ? { ...row, last_message: null } : row))
      .filter((row) => fits(row, [this.channelOf(row), ...row.last_message ? [context.person(row.last_message.from_uid)] : []], maxBytes / 2));
    const listed = new Set(rows.map((row) => this.channelOf(row).getChannelKey()));
    const chats = this.pages.stored().filter((chat) => listed.has(this.channelOf(chat).getChannelKey())).filter((chat) => {
      const senders = (): wk.Channel[] => ([] as wk.Channel[]).concat(...chat.pages.map(({ entries }) => entries.map(({ row }) => context.person(row.from_uid))));
      while (!fits(chat, senders(), maxBytes)) {
        if (chat.pages.every(({ entries }) => entries.length <= 1)) return false;
        chat.pages = chat.pages.map((page) => {
          const entries = page.entries.slice(page.entries.length >> 1);
          return entries.length === page.entries.length ? page : { ...page, entries, low: entries[0].at };
        });
      }
      return true;
    });
    const partial = this.partial || all.some(({ channel, unread }) => unread && !listed.has(channel.getChannelKey()));
    return { rows, partial: partial || undefined, profiles: [...profiles.values()], chats };
  }

  private write(): void {
    const { tab: writer, epoch, coverage, syncedAt, items, context } = this;
    if (!context.closed) this.expire();
    clearTimeout(this.timer);
    this.due = Infinity;
    if (this.barred || items.cleared || !syncedAt) return;
    const own: Stored = { writer, epoch, coverage, syncedAt, clockOffsetMs: this.sync.history.expiry.offsetMs, ...this.contents() };
    const text = seal(JSON.stringify(own));
    let others: Stored | undefined;
    items.update('copy', (item) => {
      others = item?.startsWith(`{"writer":"${writer}"`, SEAL_CHARS) ? undefined : parse<Stored>(item);
      // A tab that has been without a connection must not bring back what another has removed.
      const behind = others && others.syncedAt > syncedAt && others.syncedAt <= Date.now() && !context.im.connectManager.connected();
      return behind ? item : text;
    }, text.length).then(() => others?.epoch === epoch && this.merge(others), (error) => {
      items.failed(error);
      return items.remove('copy'); // The old copy may hold what has to go, and the outbox may need its room.
    }).catch(() => undefined);
  }

  /** The chats that were opened in another tab stay in the copy. This tab cannot tell what they have missed. */
  private merge({ chats, profiles }: Stored): void {
    if (!this.barred && this.pages.adoptLinks(chats)) this.changed(false);
    const unknown = chats.filter((chat) => !this.sync.history.loaded(this.channelOf(chat)) && !this.pages.has(this.channelOf(chat))
      && this.context.im.conversationManager.findConversation(this.channelOf(chat)));
    if (!unknown.length || this.context.closed || this.barred) return;
    profiles.forEach((one) => this.profiles.restore(this.channelOf(one), one.row, one.link));
    this.pages.adopt(unknown, true);
    this.sync.touch(this.channelOf(unknown[0]));
    this.changed(true);
  }
}
