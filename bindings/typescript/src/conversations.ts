// Keeps the SDK's conversations equal to the server's list.
import type * as wk from 'wukongimjssdk';
import { type ChannelFields, type Context, channelFields } from './context.js';
import { Mentions } from './mentions.js';
import { type MessageRow, type ReadRow, toMessage } from './messages.js';
import { PREVIEW_BYTES_MIN, Previews } from './previews.js';
import type { ProfileRow, Profiles } from './profiles.js';

const PAGE = 200;
const LONG_BYTES = 4 * PREVIEW_BYTES_MIN; // A longer last message is worth a request of its own.

export interface Settings {
  /** Unix seconds; 0 is off and -1 is always. */
  mute_until: number;
  pinned: boolean;
  /** Up to 1 KiB of the app's own, such as a draft. */
  extra: string;
}

export interface ConversationRow extends ChannelFields, Partial<Settings> {
  active_at?: number;
  read_seq?: number;
  deleted_to_seq?: number;
  unread?: number;
  last_message?: MessageRow | null;
  /** With `hideBlocked`, what to show if a blocked person wrote `last_message`. */
  preview?: MessageRow | null;
  /** The first unread message that mentions the user. */
  mention_seq?: number;
  profile?: ProfileRow;
  sender_profile?: ProfileRow;
}

/** The numbers of a conversation. */
export interface Positions extends Pick<ConversationRow, 'read_seq' | 'deleted_to_seq' | 'unread' | 'mention_seq'> {
  last_msg_seq: number;
}

/** What `include_state` adds to a response. The server leaves out a part that it cannot read. */
export interface ChatState {
  conversation?: Positions;
  update_cursor?: string;
  reads?: ReadRow[];
}

interface Page {
  conversations: ConversationRow[];
  deletes: ConversationRow[];
  unresolved: ChannelFields[];
  next_cursor?: string;
  coverage: number;
  reset_required: boolean;
}

export interface Observer {
  changed(channel: wk.Channel, row: ConversationRow): void;
  unresolved(channel: wk.Channel): void;
  /** The channel's row has to be read again. */
  outdated(channel: wk.Channel): void;
  /** The server may have gone back to a backup. */
  reset(): void;
}

export function lastSeq(row?: ConversationRow): number {
  return Number(row?.last_message?.message_seq ?? row?.deleted_to_seq ?? 0);
}

export function positionsOf(row?: ConversationRow): Positions | undefined {
  return row && { ...row, last_msg_seq: lastSeq(row) };
}

export class Conversations {
  private readonly manager: wk.ConversationManager;
  private readonly rows = new Map<string, ConversationRow>();
  /** The few rows that are muted or pinned. Each change of the list looks at all of them. */
  private readonly flagged = new Map<string, ConversationRow>();
  /** By chat, the newest stored message that its conversation has taken. Each row from the server brings a new object. */
  private readonly tips = new Map<string, { seq: number }>();
  /** The removed conversations that had settings. The server keeps those, but a message does not carry them. */
  private readonly removedWithSettings = new Set<string>();
  private readonly mentions: Mentions;
  private readonly previews: Previews;
  /** The newest stored message of a conversation whose preview shows an unsent one. */
  private readonly covered = new WeakMap<wk.Conversation, wk.Message>();
  coverage = 0;
  /** The option of `install`. Without it, the app gets whole last messages. */
  previewBytes?: number;
  /** Messages that arrive while a page is on its way, which it may not include. */
  private meanwhile?: wk.Message[];

  constructor(private readonly context: Context, private readonly profiles: Profiles, private readonly observer: Observer) {
    this.mentions = new Mentions(context);
    this.previews = new Previews(context);
    this.manager = context.im.conversationManager;
    const count = this.manager.updateOrAddConversation.bind(this.manager);
    context.replace(this.manager, 'conversations', []);
    context.replace(this.manager, 'openConversation', undefined);
    context.replace(this.manager, 'updateOrAddConversation', (message) => {
      if (message.header.noPersist || message.header.syncOnce || context.isRoom(message.channel)) return;
      if (!message.channel.channelID) return; // The server keeps no conversation with the system account.
      const row = this.rows.get(message.channel.getChannelKey());
      if (message.messageSeq && message.messageSeq <= Math.max(lastSeq(row), row?.read_seq ?? 0)) return;
      this.advanceTip(message);
      this.meanwhile?.push(message);
      this.followReply(message);
      if (message.messageSeq && this.removedWithSettings.has(message.channel.getChannelKey())) observer.outdated(message.channel);
      if (this.previews.takes(message)) return;
      this.cover(this.manager.findConversation(message.channel)?.lastMessage);
      count(message);
      this.mentions.received(message);
    });
  }

  flags(channel: wk.Channel): { mute: boolean; top: boolean } {
    return this.flagsOf(channel.getChannelKey());
  }

  flagsOf(key: string): { mute: boolean; top: boolean } {
    const { mute_until: until = 0, pinned = false } = this.flagged.get(key) ?? {};
    return { mute: until < 0 || (until > 0 && until * 1000 > Date.now()), top: pinned };
  }

  /** The unread messages of the listed conversations. */
  total(): { total: number; muted: number } {
    const sum = { total: 0, muted: 0 };
    for (const { channel, unread } of this.manager.conversations) {
      if (unread) sum[this.flagged.size && this.flags(channel).mute ? 'muted' : 'total'] += unread;
    }
    return sum;
  }

  /** The value of `Date.now()` at which the next mute ends. */
  nextUnmute(): number {
    return [...this.flagged.values()].map(({ mute_until: until = 0 }) => until * 1000).filter((end) => end > Date.now())
      .reduce((first, end) => Math.min(first, end), Infinity);
  }

  /** The server has stored an own message. A page that was read while it waited has replaced its preview. */
  stored(message: wk.Message): void {
    const shown = this.manager.findConversation(message.channel)?.lastMessage;
    this.cover(message);
    this.advanceTip(message);
    this.followReply(message);
    if (shown && (shown === message || !shown.messageSeq)) this.meanwhile?.push(message);
    else if (!shown || shown.messageSeq < message.messageSeq) this.manager.updateOrAddConversation(message);
  }

  /** Undefined unless the chat's row has come from the server. */
  tipOf(channel: wk.Channel): Readonly<{ seq: number }> | undefined {
    return this.tips.get(channel.getChannelKey());
  }

  /** What the server would probably say now. A send of the user or a lost hint may have moved the read position. */
  expected(channel: wk.Channel): Positions | undefined {
    const [row, tip] = [this.rows.get(channel.getChannelKey()), this.tipOf(channel)];
    return row && tip && { ...row, unread: this.manager.findConversation(channel)?.unread, last_msg_seq: tip.seq };
  }

  /**
   * Takes a read position that the server has stored, and the `positions` after it if they are known. `tip` is the chat's from
   * the moment of the mark or the hint. Returns false if only a new row can tell what is unread.
   */
  readTo(channel: wk.Channel, seq: number, tip?: object, positions?: Positions): boolean {
    const [row, now, conversation] = [this.rows.get(channel.getChannelKey()), this.tipOf(channel), this.manager.findConversation(channel)];
    if (!row || !now || !conversation) return false;
    if ((row.read_seq ?? 0) >= seq && !positions) return true;
    // A row that has come meanwhile may show a later change, such as "mark as unread".
    if (now !== tip) return (row.read_seq ?? 0) >= seq;
    const { read_seq, unread, mention_seq, last_msg_seq } = positions ?? { read_seq: seq, unread: 0, last_msg_seq: seq };
    if (last_msg_seq !== now.seq || (mention_seq && this.context.blocks.hidden)) return false;
    if ((read_seq ?? 0) < (row.read_seq ?? 0)) return false; // The response was overtaken.
    const extra = { ...row, read_seq, unread, mention_seq };
    if (!mention_seq) delete extra.mention_seq;
    this.rows.set(channel.getChannelKey(), extra);
    Object.assign(conversation, { unread, extra });
    this.mentions.set(channel, Number(mention_seq ?? 0));
    this.manager.notifyConversationListeners(conversation, this.context.sdk.ConversationAction.update);
    return true;
  }

  /** Takes a message that is no longer among the channel's `unsent` ones out of the preview. */
  withdraw(message: wk.Message, unsent: () => wk.Message[]): void {
    const conversation = this.manager.findConversation(message.channel);
    const shown = conversation?.lastMessage?.clientSeq === message.clientSeq;
    const waiting = this.meanwhile?.indexOf(message) ?? -1;
    if (message.messageSeq || (!shown && waiting < 0) || unsent().includes(message)) return;
    if (waiting >= 0) this.meanwhile?.splice(waiting, 1);
    if (!conversation || !shown) return;
    const row = this.rows.get(message.channel.getChannelKey());
    const lastMessage = unsent().pop() ?? this.covered.get(conversation);
    Object.assign(conversation, { lastMessage, timestamp: lastMessage?.timestamp ?? Math.floor((row?.active_at ?? 0) / 1000) });
    if (lastMessage || row) this.manager.notifyConversationListeners(conversation, this.context.sdk.ConversationAction.update);
    else this.manager.removeConversation(message.channel);
  }

  /** Pinned conversations first, then the newest. */
  sorted(): wk.Conversation[] {
    const top = (c: wk.Conversation): number => Number(this.flags(c.channel).top);
    return this.manager.conversations.sort((a, b) => top(b) - top(a) || b.timestamp - a.timestamp);
  }

  /** Shows a row that the device knows. The history does not hear of it, so nothing counts as missed since then. */
  restore(row: ConversationRow, lastMessage?: wk.Message): void {
    this.put(row, { lastMessage });
  }

  /** Takes back all that `restore` has shown. */
  removeAll(): void {
    this.rows.forEach((row) => this.remove(row));
  }

  /** Reads what has changed since the last call. Whole last messages that are long come last, so that they hold up no other chat. */
  async list(tries?: number): Promise<void> {
    const unlisted = new Map(this.coverage ? [] : this.rows);
    const long: wk.Channel[] = [];
    let page: Page | undefined;
    do {
      page = await this.read('/conversation/list',
        { limit: PAGE, completed_coverage: this.coverage, cursor: page?.next_cursor, preview_bytes: this.previewBytes ?? LONG_BYTES }, tries);
      long.push(...page.conversations.filter((row) => !this.accepts(row)).map((row) => this.channel(row)));
      for (const row of [...page.conversations, ...page.unresolved]) unlisted.delete(this.channel(row).getChannelKey());
    } while (page.next_cursor && !page.reset_required);
    unlisted.forEach((row) => this.remove({ ...row, last_message: null }));
    await this.refresh(long, tries);
    this.coverage = page.coverage;
    if (!page.reset_required) return;
    this.observer.reset();
    await this.list(tries);
  }

  async refresh(channels: wk.Channel[], tries?: number): Promise<void> {
    for (let i = 0; i < channels.length; i += PAGE) {
      await this.read('/conversation/retry', { channels: channels.slice(i, i + PAGE).map(channelFields), preview_bytes: this.previewBytes }, tries);
    }
  }

  // A stored message of the user can mark its chat as read on the server, which sends no hint for that.
  private followReply({ fromUID, channel, messageSeq }: wk.Message): void {
    if (messageSeq && fromUID === this.context.im.config.uid && this.manager.findConversation(channel)?.unread) this.observer.outdated(channel);
  }

  private advanceTip({ channel, messageSeq }: wk.Message): void {
    const tip = this.tips.get(channel.getChannelKey());
    if (tip && messageSeq > tip.seq) tip.seq = messageSeq;
  }

  private cover(message?: wk.Message): void {
    const conversation = message && this.manager.findConversation(message.channel);
    if (conversation && message.messageSeq > (this.covered.get(conversation)?.messageSeq ?? 0)) this.covered.set(conversation, message);
  }

  private channel(row: ChannelFields): wk.Channel {
    return new this.context.sdk.Channel(row.channel_id, row.channel_type);
  }

  private accepts(row: ConversationRow): boolean {
    return Boolean(this.previewBytes) || !row.last_message?.truncated;
  }

  private async read(path: string, body: object, tries?: number): Promise<Page> {
    const meanwhile: wk.Message[] = this.meanwhile = [];
    const askedAt = Date.now();
    let page: Page;
    let rows: ConversationRow[];
    try {
      page = await this.context.post<Page>(path, null, { ...body, include_profiles: true }, tries);
      rows = page.conversations.filter((row) => this.accepts(row));
      await this.previews.correct(rows);
    } finally {
      this.meanwhile = undefined;
    }
    for (const row of rows) {
      this.profiles.put(this.channel(row), row.profile, askedAt);
      if (row.last_message) this.profiles.put(this.context.person(row.last_message.from_uid), row.sender_profile, askedAt);
      this.put(row);
    }
    page.deletes.forEach((row) => this.remove(row));
    page.unresolved.forEach((row) => this.observer.unresolved(this.channel(row)));
    const replaced = new Set([...rows, ...page.deletes].map((row) => this.channel(row).getChannelKey()));
    for (const message of meanwhile) {
      this.context.checkOpen();
      if (replaced.has(message.channel.getChannelKey())) this.manager.updateOrAddConversation(message);
    }
    return page;
  }

  private put(row: ConversationRow, restored?: { lastMessage?: wk.Message }): void {
    this.context.checkOpen();
    const { sdk, im: { channelManager } } = this.context;
    const channel = this.channel(row);
    const known = this.manager.findConversation(channel);
    const last = row.preview === undefined ? row.last_message : row.preview;
    const conversation = Object.assign(known ?? new sdk.Conversation(), {
      channel,
      unread: row.unread,
      timestamp: Math.floor((row.active_at ?? 0) / 1000),
      lastMessage: last && !restored ? toMessage(this.context, channel, last) : undefined,
      extra: row,
    }, restored);
    this.rows.set(channel.getChannelKey(), row);
    if (row.mute_until || row.pinned) this.flagged.set(channel.getChannelKey(), row);
    else this.flagged.delete(channel.getChannelKey());
    this.removedWithSettings.delete(channel.getChannelKey());
    if (restored) this.tips.delete(channel.getChannelKey());
    else this.tips.set(channel.getChannelKey(), { seq: lastSeq(row) });
    this.covered.delete(conversation);
    if (!known) this.manager.conversations.push(conversation);
    this.mentions.set(channel, Number(row.mention_seq ?? 0));
    if (!restored) this.observer.changed(channel, row);
    const info = channelManager.getChannelInfo(channel);
    if (info) channelManager.notifyListeners(Object.assign(info, this.flags(channel)));
    this.manager.notifyConversationListeners(conversation, sdk.ConversationAction[known ? 'update' : 'add']);
  }

  private remove(row: ConversationRow): void {
    this.context.checkOpen();
    const channel = this.channel(row);
    const { mute_until, pinned, extra } = this.rows.get(channel.getChannelKey()) ?? {};
    if (mute_until || pinned || extra) this.removedWithSettings.add(channel.getChannelKey());
    this.rows.delete(channel.getChannelKey());
    this.flagged.delete(channel.getChannelKey());
    this.tips.delete(channel.getChannelKey());
    this.observer.changed(channel, row);
    this.mentions.set(channel, 0);
    this.manager.removeConversation(channel);
  }
}
