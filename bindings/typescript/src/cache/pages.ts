// The recent pages of opened chats. A page is what a timeline last showed, and it is shown again until that timeline has
// loaded. It changes with the same updates as a timeline, whether or not one is open.
//
// A chat's pages hold every change up to its update cursor. Pages that come from the storage rest until `resume` gives
// their cursor to the history. Only listed chats have pages, so leaving or deleting a chat removes them.
import type * as wk from 'wukongimjssdk';
import { type ChannelFields, type Context, type Update, channelFields } from '../context.js';
import type { ConversationRow } from '../conversations.js';
import type { CachedPage, CachedView } from '../device.js';
import { mentionsUser } from '../mentions.js';
import { detailsOf } from '../messages.js';
import { ReadPosition } from '../position.js';
import type { Sync } from '../sync.js';
import { COUNT_MAX, type ThreadMessage, standIn } from '../threads.js';
import type { TimelineOptions } from '../timeline.js';
import { leavesOut } from '../views.js';
import { type Entry, MessageWindow, isStored } from '../window.js';
import { Links, type NamedLink } from './links.js';
import { type CachedRow, messageOf, rowOf } from './rows.js';

const CHATS_MAX = 50;
const VIEWS_MAX = 8; // of one chat, most of them threads
const MESSAGES_MAX = 100; // of one page
const COMMAND = 99;

type Look = Pick<TimelineOptions, 'view' | 'rootSeq' | 'hideBlocked' | 'respectVisibles'>;
type StoredEntry = Omit<Entry, 'message'> & { row: CachedRow; links?: NamedLink[] };

export interface StoredPage {
  look: Look;
  low: number;
  high: number;
  /** The conversation's deleted_to_seq when the page was last checked against it. */
  deletedTo: number;
  entries: StoredEntry[];
}

export interface StoredChat extends ChannelFields {
  cursor: string;
  /** The cursor must be read, whatever the list of conversations says. */
  unchecked?: boolean;
  pages: StoredPage[];
}

/** Its rows become messages when it is first shown or changed. */
type Page = StoredPage & { window?: MessageWindow };

interface Chat {
  channel: wk.Channel;
  /** Set while the pages rest. */
  cursor?: string;
  unchecked?: boolean;
  pages: Map<string, Page>;
  stopPins?: () => void;
  stopShowing?: () => void;
}

const lookOf = ({ view, rootSeq, hideBlocked, respectVisibles }: Look): Look =>
  ({ view, rootSeq, hideBlocked: hideBlocked || undefined, respectVisibles: respectVisibles || undefined });

function linksIn(chats: StoredChat[]): [ChannelFields, NamedLink[]][] {
  return chats.map((chat) => {
    const found: NamedLink[] = [];
    chat.pages.forEach(({ entries }) => entries.forEach(({ links = [] }) => found.push(...links)));
    return [chat, found];
  });
}

export class Pages {
  readonly links: Links;
  /** Gets each message that a timeline hands over. */
  onKept?: (message: wk.Message) => void;
  /** The one that was opened last comes last. */
  private readonly chats = new Map<string, Chat>();
  private readonly watchers = new Set<{ channel: wk.Channel; changed: () => void }>();
  private readonly blocked = (): void => this.filter(({ message, hidden }) => hidden || !this.context.blocks.has(message.fromUID),
    ({ look }) => !!look.hideBlocked);

  /** `changed` is told whether the change is urgent, as a removal is. `marker` gives a function that marks a chat as read, in the pages' epoch. */
  constructor(private readonly context: Context, private readonly sync: Sync, private readonly changed: (removed: boolean) => void,
    private readonly marker: (channel: wk.Channel) => (seq: number) => Promise<void>) {
    this.links = new Links(context, (channel) => this.entriesOf(channel), changed);
    sync.history.expiry.listeners.push(({ channel }) => this.links.prune(channel));
    context.on('update', (update) => this.updated(update));
    context.onMessage((message) => this.received(message));
    context.outbox.push((message) => this.received(message));
    const commanded = (message: wk.Message): void => this.received(message);
    context.im.chatManager.addCMDListener(commanded);
    context.onClose(() => context.im.chatManager.removeCMDListener(commanded));
  }

  view(channel: wk.Channel, options: TimelineOptions, changed: () => void): CachedView {
    const look = lookOf(options);
    const watcher = { channel, changed };
    const windowOf = (): MessageWindow | undefined => {
      const chat = this.chats.get(channel.getChannelKey());
      const page = chat?.pages.get(JSON.stringify(look));
      return chat && page && this.windowOf(chat, page);
    };
    let firstUnread: number | undefined;
    let mark = this.marker(channel);
    const position = new ReadPosition(this.context, channel, { hideBlocked: false, row: async () => this.rowOf(channel), mark: (seq) => mark(seq) });
    this.watchers.add(watcher);
    return {
      page: () => {
        const window = windowOf();
        if (!window) return undefined;
        const [unread, read] = [this.context.im.conversationManager.findConversation(channel)?.unread, this.rowOf(channel)?.read_seq ?? 0];
        firstUnread ??= window.entries.find(({ at }) => unread && at > read && (!look.view || look.view === 'main'))?.at ?? 0;
        return { ...window, firstUnread };
      },
      keep: (window) => this.keep(channel, look, window),
      seen: (seq, first) => {
        const window = windowOf();
        if (!window || !(seq >= window.low && seq <= window.high)) return;
        mark = this.marker(channel);
        position.seen(window, typeof first === 'number' ? first : window.low, seq);
      },
      stop: () => {
        this.watchers.delete(watcher);
        position.report();
      },
    };
  }

  /** Takes the chats from the storage that are not here yet. */
  adopt(stored: StoredChat[], unchecked: boolean): void {
    const own = [...this.chats];
    const links = linksIn(stored);
    const others = stored.map((one): [string, Chat] => {
      const channel = new this.context.sdk.Channel(one.channel_id, one.channel_type);
      return [channel.getChannelKey(), { channel, cursor: one.cursor, unchecked: unchecked || one.unchecked || !one.cursor,
        pages: new Map(one.pages.map((page) => [JSON.stringify(lookOf(page.look)), page])) }];
    }).filter(([key]) => !this.chats.has(key));
    this.chats.clear();
    [...others, ...own].forEach(([key, chat]) => this.chats.set(key, chat));
    this.trim();
    others.forEach(([, { channel }]) => this.listed(channel));
    this.addLinks(links);
    others.forEach(([, { channel }]) => this.tell(channel));
  }

  /** Takes only the links of the chats that are here. Returns whether one of them is news. */
  adoptLinks(stored: StoredChat[]): boolean {
    return this.addLinks(linksIn(stored));
  }

  has(channel: wk.Channel): boolean {
    return this.chats.has(channel.getChannelKey());
  }

  cursorOf(channel: wk.Channel): string | undefined {
    return this.chats.get(channel.getChannelKey())?.cursor;
  }

  /** How many messages of others that count as unread the pages have above `from` and up to `to`. */
  countReceived(channel: wk.Channel, from: number, to: number): number {
    const chat = this.chats.get(channel.getChannelKey());
    const seqs = new Set<number>();
    chat?.pages.forEach((page) => this.windowOf(chat, page).entries.forEach(({ at, message, hidden }) => {
      if (at > from && at <= to && !hidden && !message.send && message.header.reddot && !message.remoteExtra.revoke) seqs.add(at);
    }));
    return seqs.size;
  }

  entriesOf(channel: wk.Channel): Entry[] {
    const chat = this.chats.get(channel.getChannelKey());
    return ([] as Entry[]).concat(...[...chat?.pages.values() ?? []].map((page) => this.windowOf(chat as Chat, page).entries));
  }

  /** The pages' first mention of the user above `seq`. */
  mentionAfter(channel: wk.Channel, seq: number): number | undefined {
    return this.entriesOf(channel).filter(({ at, mentions }) => mentions && at > seq).map(({ at }) => at).sort((a, b) => a - b)[0];
  }

  get resting(): boolean {
    return [...this.chats.values()].some(({ cursor }) => cursor !== undefined);
  }

  /** Follows the resting chats from now on. It reads the changes of those that are `changed`, or not known to be current. */
  async resume(changed: Set<string>): Promise<void> {
    const { history } = this.sync;
    for (const [key, chat] of [...this.chats]) {
      if (chat.cursor === undefined || this.chats.get(key) !== chat) continue;
      this.follow(chat); // first, because showing a chat that has a cursor reads it
      history.resume(chat.channel, chat.cursor);
      if (chat.unchecked || changed.has(key)) await history.catchUp(chat.channel);
      chat.cursor = chat.unchecked = undefined;
    }
    if (this.context.blocks.listeners.includes(this.blocked)) await this.context.blocks.load().then(this.blocked);
  }

  /** Applies what the chat's conversation says now. */
  listed(channel: wk.Channel): void {
    const chat = this.chats.get(channel.getChannelKey());
    if (!chat) return;
    const conversation = this.context.im.conversationManager.findConversation(channel);
    if (!conversation) return this.drop(channel);
    const deletedTo = (conversation.extra as ConversationRow | undefined)?.deleted_to_seq ?? 0;
    if ([...chat.pages.values()].some((page) => page.deletedTo < deletedTo)) this.apply(chat, { messages: [], deletedSeqs: [], deletedToSeq: deletedTo });
  }

  dropAll(): void {
    this.links.clear();
    this.chats.forEach(({ channel }) => this.drop(channel));
  }

  /** Removes the messages that have expired, and returns when the next one does. */
  expire(): number {
    const { expiry } = this.sync.history;
    const endOf = ({ fromUID, timestamp }: wk.Message, seconds?: number): number => expiry.endOf(fromUID, timestamp, seconds);
    const mayExpire = ({ window, entries }: Page): boolean =>
      (window ? window.entries.some(({ message }) => detailsOf.get(message)?.expire) : entries.some(({ row }) => row.expire));
    let next = Infinity;
    this.filter(({ message }) => {
      const end = endOf(message, detailsOf.get(message)?.expire);
      if (end > Date.now()) next = Math.min(next, end);
      return end > Date.now();
    }, mayExpire);
    return next;
  }

  /** The one that was opened last comes first. */
  stored(): StoredChat[] {
    return [...this.chats.values()].reverse().map((chat) => {
      const { channel, cursor, unchecked, pages } = chat;
      const linksOf = this.links.finder(channel);
      const storedPage = (whole: Page): StoredPage => {
        if (linksOf) this.windowOf(chat, whole);
        const { window, ...page } = whole;
        if (!window) return { ...page, entries: page.entries.map((entry) => ({ ...entry, links: undefined })) };
        return { ...page, low: window.low, high: window.high, entries: window.entries.map(({ message, ...entry }) =>
          ({ ...entry, row: rowOf(entry.hidden ? standIn(this.context, message) : message), links: linksOf?.({ ...entry, message }) })) };
      };
      return { ...channelFields(channel), cursor: cursor ?? this.sync.history.cursorOf(channel) ?? '', unchecked, pages: [...pages.values()].map(storedPage) };
    });
  }

  private addLinks(all: [ChannelFields, NamedLink[]][]): boolean {
    return all.filter(([{ channel_id: id, channel_type: type }, links]) => this.links.adopt(new this.context.sdk.Channel(id, type), links)).length > 0;
  }

  private rowOf(channel: wk.Channel): ConversationRow | undefined {
    return this.context.im.conversationManager.findConversation(channel)?.extra;
  }

  private newWindow({ view }: Look, low: number, high: number, entries: Entry[]): MessageWindow {
    const never = (): boolean => false;
    const isLine = (message: ThreadMessage): boolean => view === 'main' && Boolean(message.rootSeq);
    const filter = { hides: never, conceals: never, isLine, mentions: (message: wk.Message) => mentionsUser(this.context, message) };
    return Object.assign(new MessageWindow(MESSAGES_MAX, low, filter), { high, entries });
  }

  private windowOf({ channel }: Chat, page: Page): MessageWindow {
    page.window ??= this.newWindow(page.look, page.low, page.high,
      page.entries.splice(0).map(({ row, ...entry }) => ({ ...entry, message: messageOf(this.context, channel, row) })));
    return page.window;
  }

  private keep(channel: wk.Channel, look: Look, { entries: all, low, high, hasNewer }: CachedPage & { hasNewer: boolean }): void {
    const [key, name] = [channel.getChannelKey(), JSON.stringify(look)];
    const conversation = this.context.im.conversationManager.findConversation(channel);
    const chat: Chat = this.chats.get(key) ?? { channel, pages: new Map() };
    const before = chat.pages.get(name);
    const furtherBack = hasNewer && high < (before?.window ?? before ?? { high }).high; // The user has gone to old messages.
    if (!conversation || furtherBack) return;
    const stored = all.filter(({ message }) => isStored(message));
    const entries = stored.slice(-MESSAGES_MAX);
    const window = this.newWindow(look, stored.length > entries.length ? entries[0].at : low, high, entries);
    stored.forEach(({ message }) => this.onKept?.(message));
    chat.pages.delete(name);
    chat.pages.set(name, { look, low, high, window, entries: [], deletedTo: conversation.extra?.deleted_to_seq ?? 0 });
    if (chat.pages.size > VIEWS_MAX) chat.pages.delete([...chat.pages].find(([, page]) => page.look.rootSeq)?.[0] ?? name);
    this.chats.delete(key);
    this.chats.set(key, chat);
    this.follow(chat);
    this.trim();
    this.changed(false);
  }

  private trim(): void {
    [...this.chats.values()].slice(0, -CHATS_MAX).forEach(({ channel }) => this.drop(channel));
  }

  /** The server tells of changes, and is asked about pins and blocks, only for those who listen. */
  private follow(chat: Chat): void {
    const { listeners } = this.context.blocks;
    const looks = [...chat.pages.values()].map(({ look }) => look);
    chat.stopShowing ??= this.sync.history.shown.add(chat.channel, false);
    if (looks.some((look) => look.hideBlocked) && !listeners.includes(this.blocked)) listeners.push(this.blocked);
    if (looks.some((look) => look.view === 'pinned')) chat.stopPins ??= this.sync.history.followPins(chat.channel, () => this.dropPins(chat));
  }

  /** An open timeline reads them again, and keeps the result. */
  private dropPins(chat: Chat): void {
    chat.pages.forEach(({ look }, name) => look.view === 'pinned' && chat.pages.delete(name));
    this.tell(chat.channel, true);
  }

  private drop(channel: wk.Channel): void {
    this.chats.get(channel.getChannelKey())?.stopPins?.();
    this.chats.get(channel.getChannelKey())?.stopShowing?.();
    if (this.chats.delete(channel.getChannelKey())) this.tell(channel, true);
  }

  private tell(channel: wk.Channel, removed?: boolean): void {
    this.watchers.forEach((watcher) => channel.isEqual(watcher.channel) && watcher.changed());
    if (removed) this.links.prune(channel);
    if (removed !== undefined) this.changed(removed);
  }

  private filter(stays: (entry: Entry) => boolean, concerned: (page: Page) => boolean): void {
    this.chats.forEach((chat) => [...chat.pages.values()].filter(concerned).forEach((page) => {
      const window = this.windowOf(chat, page);
      const { length } = window.entries;
      window.entries = window.entries.filter(stays);
      if (window.entries.length < length) this.tell(chat.channel, true);
    }));
  }

  private updated(update: Update): void {
    const chat = this.chats.get(update.channel.getChannelKey());
    if (update.reset) this.drop(update.channel);
    else if (chat) this.apply(chat, update);
    this.links.prune(update.channel); // The chat may have no pages.
  }

  private apply(chat: Chat, { messages, deletedSeqs, deletedToSeq }: Pick<Update, 'messages' | 'deletedSeqs' | 'deletedToSeq'>): void {
    const { channel } = chat;
    chat.pages.forEach((page, name) => {
      // The bound may be the user's join, which does not hide a pin, so only the server knows which pins remain.
      const pinned = page.look.view === 'pinned';
      if (pinned && deletedToSeq > page.deletedTo) chat.pages.delete(name);
      const window = this.windowOf(chat, page);
      // An edit has added a mention to a reply that has no line, and `seen` would read it.
      const lacksLine = (message: wk.Message): boolean => message.remoteExtra.isEdit && mentionsUser(this.context, message)
        && message.messageSeq >= window.low && message.messageSeq <= window.high && !window.entries.some(({ at }) => at === message.messageSeq);
      if (page.look.view === 'main' && messages.some(lacksLine)) chat.pages.delete(name);
      window.apply({ channel, messages, deletedSeqs, deletedToSeq: pinned ? 0 : deletedToSeq, reads: new Map(), reset: false });
      page.deletedTo = Math.max(page.deletedTo, deletedToSeq);
    });
    this.tell(channel, true);
  }

  /** A page grows with the messages that follow it. A reply counts as one in its thread, even if the user cannot see its root. */
  private received(message: ThreadMessage): void {
    const chat = this.chats.get(message.channel.getChannelKey());
    const { messageSeq: seq, rootSeq } = message;
    if (!chat || !isStored(message) || !seq) return;
    if (message.send) this.changed(true); // It leaves the outbox now, and the user would miss it in both places.
    for (const page of chat.pages.values()) {
      const { look, look: { view } } = page;
      if (view === 'pinned' || seq !== (page.window ?? page).high + 1) continue;
      const window = this.windowOf(chat, page);
      const root = view && window.entries.find(({ at }) => at === rootSeq);
      if (root && seq > (root.thread?.lastSeq ?? 0)) {
        const thread = { count: Math.min(COUNT_MAX, (root.thread?.count ?? 0) + 1), lastSeq: seq };
        window.entries = window.entries.map((entry) => (entry === root ? { ...root, thread } : entry));
      }
      const isElsewhere = view === 'thread' ? rootSeq !== look.rootSeq : view === 'main' && Boolean(rootSeq) && message.send;
      if (isElsewhere || message.contentType === COMMAND || leavesOut(this.context, look, message)) window.high = seq;
      else window.push(message);
      this.tell(chat.channel, false);
    }
  }
}
