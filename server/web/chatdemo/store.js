// What the page knows: conversations, their messages, the state of the link. It changes only here;
// views listen to 'list', 'messages' (of one conversation), 'people', 'link', 'ready',
// 'reply', 'thread', 'notice' and 'problem'.
import { Link } from './adapter.js';
import { errorText, GROUP, PERSON, robotUid, ROOM } from './api.js';
import { Directory, muteText } from './directory.js';
import { batched } from './dom.js';
import { Drafts } from './drafts.js';
import { formatting } from './formatting.js';
import { t } from './i18n.js';
import { Live } from './live.js';
import { People } from './people.js';
import { Updates } from './updates.js';

const TIMELINES_MAX = 5; // The chats that were open last stay loaded.
const REFRESH_MS = 30000;
const REFUSED_TO_MUTED = ['channel_not_accessible', 'forbidden'];
const NAME_AGE_MS = 3000; // of somebody who has just written to the user

export const keyOf = (id, type) => `${type}:${id}`;

export class Store extends EventTarget {
  // robot: uid of the account that answers, '': there is none.  visitor: an anonymous viewer of one room.
  // room: a live room to list, although the server keeps no conversation for it.  cache: that of caching.js, if any.
  // outbox: without a cache, the name of a database for unsent messages.  deviceId: this browser among the user's devices.
  constructor(api, config, { uid, token, robot, room = '', visitor = false, cache, outbox = /** @type {string | undefined} */ (undefined),
    deviceId = /** @type {string | undefined} */ (undefined) }) {
    super();
    this.api = api;
    this.config = config;
    this.uid = uid;
    this.visitor = visitor;
    this.conversations = new Map();
    this.listChanged = batched(() => this.emit('list')); // A page of the list has hundreds of chats.
    this.open = /** @type {import('./model.js').Chat | null} */ (null);
    this.recent = [];
    this.drafts = new Drafts(visitor ? '' : uid);
    this.link = { state: 'connecting' };
    this.people = new People(this, api);
    this.directory = new Directory(this);
    this.updates = new Updates(this);
    this.live = new Live(this);
    this.robot = robot;
    this.ready = false;
    this.unread = 0; // in all chats that are not muted
    if (room) this.conversation(room, ROOM);
    for (const { chat } of this.drafts.withLost()) this.conversation(chat.id, chat.type);
    this.connection = new Link({ url: api.base, fetch: api.fetch, uid, token, deviceId, visitor, cache, outbox, hideBlocked: !visitor }, {
      onState: (s) => this.linkChanged(s),
      onSynced: () => this.attempt(this.greet()),
      onConversation: (row) => this.listed(row),
      onUnread: (total) => {
        this.unread = total;
        this.emit('list');
      },
      onFailed: (chats) => this.markFailed(chats),
      onMessage: (m) => this.received(m),
      onProfile: ({ id, type }, profile) => this.directory.received(id, type, profile),
      onGroup: ({ id, type }, change) => this.open?.key === keyOf(id, type) && this.directory.refresh(this.open, change),
      onRoom: ({ id, type }, reason) => this.live.changed(this.conversation(id, type), reason),
      onTyping: ({ id, type }, uids) => {
        const c = this.conversations.get(keyOf(id, type));
        if (c) c.typing = uids.filter((one) => !this.hides(c, one));
        this.emit('list');
      },
      onProblem: (e) => e.temporary || e.code === 'not_configured' || this.problem(e.code ? e : t('wentWrong')),
    });
  }

  start() {
    this.connection.start();
    this.people.start();
    this.refresher = setInterval(() => {
      if (this.open && this.link.state === 'online' && !document.hidden) this.directory.poll(this.open);
    }, REFRESH_MS);
    this.onVisible = () => this.emit('list');
    document.addEventListener('visibilitychange', this.onVisible);
    window.addEventListener('focus', this.onVisible);
    this.onFormatting = () => this.emit('people');
    formatting.addEventListener('load', this.onFormatting);
  }

  stop(forGood = false) {
    if (this.open?.type === ROOM) this.live.leave(this.open);
    this.open = null;
    clearInterval(this.refresher);
    document.removeEventListener('visibilitychange', this.onVisible);
    window.removeEventListener('focus', this.onVisible);
    formatting.removeEventListener('load', this.onFormatting);
    this.people.stop();
    return this.connection.stop(forGood);
  }

  emit(name, detail) {
    this.dispatchEvent(new CustomEvent(name, { detail }));
  }

  problem(error) {
    if (error?.code === 'unauthorized') this.connection.refused(error);
    const mute = REFUSED_TO_MUTED.includes(error?.code) && this.open && muteText(this.open);
    if (!this.connection.ended) this.emit('problem', mute || errorText(error));
  }

  attempt(promise) {
    promise.catch((error) => this.problem(error));
  }

  linkChanged(link) {
    this.link = link;
    this.emit('link');
    for (const c of [...this.recent, this.open?.openThread]) if (c?.view.cached) this.viewChanged(c);
    if (link.state !== 'online') return;
    if (this.open && this.directory.isUndecided(this.open)) this.directory.refresh(this.open);
    for (const c of this.conversations.values()) {
      for (const [seq, m] of c.quoted) if (!m) c.quoted.delete(seq); // Its request may have failed.
    }
  }

  async greet() {
    // Asking wakes it, also after a restart of the server.
    if (this.robot) await robotUid();
    if (this.robot && this.robot !== this.uid) this.conversation(this.robot, PERSON);
    this.people.look();
    this.directory.readBlocked().catch((error) => error.temporary || this.problem(error));
    this.ready = true;
    this.emit('ready');
  }

  conversation(id, type) {
    const key = keyOf(id, type);
    let c = this.conversations.get(key);
    if (!c) {
      const { text = '', named, replySeq } = this.drafts.get(key);
      c = { key, id, type, unread: 0, at: 0, last: null, messages: [], pins: [], view: {},
        mute: false, top: false, reads: new Map(), quoted: new Map(), typing: [], mention: 0, mentionSeen: 0,
        draft: { text, named: new Map(named) }, replySeq, seen: 0, readTo: 0, known: true, loaded: false };
      this.conversations.set(key, c);
      this.listChanged();
    }
    return c;
  }

  listed({ removed, last, mention, ...row }) {
    const c = Object.assign(this.conversation(row.id, row.type), row, { last: removed ? null : last });
    // In the open chat, a mention stays until it has been on the screen.
    // Without self-service, the server keeps no mentions, and a live one stays while the chat is unread.
    const stays = c === this.open || (!this.config.self_service && c.unread > 0);
    if (!stays || !c.mention) c.mention = mention > c.mentionSeen ? mention : 0;
    if (c === this.open && c.type === GROUP && removed !== Boolean(c.outside)) this.directory.refresh(c);
    if (c === this.open && c.maySend === false && last) this.directory.refresh(c); // The back-end may have begun the chat.
    c.removed = removed;
    if (removed && c !== this.open && !c.failed) this.conversations.delete(c.key);
    if (c === this.open && last?.seq && last.seq === c.seen && !c.mention && !document.hidden) c.unread = 0; // The server hears of it shortly.
    this.listChanged();
  }

  // A chat with a failed message is listed, even if the user has left it, until that message is sent or deleted.
  markFailed(chats) {
    const failing = new Set(chats.map(({ id, type }) => this.conversation(id, type)));
    for (const c of this.conversations.values()) {
      if (failing.has(c) === Boolean(c.failed)) continue;
      c.failed = failing.has(c);
      if (c.type === GROUP) c.removed ??= true;
      if (c.failed && c === this.open) this.directory.refresh(c); // That tells of a mute whose hint was lost.
      if (c.removed && !c.failed && c !== this.open) this.conversations.delete(c.key);
      this.emit('list');
    }
  }

  // A direct chat keeps what a blocked person wrote before, which the user may want to report.
  hidesBlocked({ type }) {
    return type !== PERSON && !this.visitor;
  }

  hides(c, uid) {
    return this.hidesBlocked(c) && this.directory.blocked.has(uid);
  }

  groupRead(c) {
    c.online = new Set(c.members.filter((m) => m.online).map((m) => m.uid));
    if (c.view.error && !c.outside) c.timeline?.newer();
    this.people.look();
  }

  sawMention(c) {
    Object.assign(c, { mentionSeen: c.mention, mention: 0 });
    this.emit('list');
  }

  newestSeq(c) {
    return Math.max(c.last?.source.messageSeq ?? 0, ...c.messages.map((m) => m.seq));
  }

  follow(c) {
    this.recent = [c, ...this.recent.filter((other) => other !== c)];
    for (const old of this.recent.splice(TIMELINES_MAX)) {
      old.timeline.stop();
      Object.assign(old, { timeline: undefined, messages: [], view: {}, loaded: false });
    }
    if (!c.timeline) this.load(c, { view: 'main' });
    this.updates.follow(c);
  }

  load(c, options) {
    c.timeline = this.connection.timeline(c, { ...options, hideBlocked: this.hidesBlocked(c) }, (messages, view) => {
      Object.assign(c, { messages, view });
      for (const seq of c.quoted.keys()) {
        if (seq !== c.rootSeq && !messages.some((m) => m.replySeq === seq || m.rootSeq === seq)) c.quoted.delete(seq);
      }
      this.viewChanged(c);
    });
  }

  // Cached messages are drawn at once. The chat settles on them only if the server's are not about to come.
  viewChanged(c) {
    const { cached, loading, error } = c.view;
    c.loaded = cached ? c.loaded || (this.link.state === 'waiting' && typeof c.target !== 'number') : loading !== 'jump' && !error;
    this.emit('messages', c);
  }

  // A thread has its own messages and draft, and inherits everything else from its chat.
  openThread(chat, rootSeq, at = 'newest') {
    const key = `${chat.key}:${rootSeq}`;
    const { text = '', named, replySeq } = this.drafts.get(key);
    const c = chat.openThread = Object.assign(Object.create(chat), { key, chat, rootSeq, messages: [], view: {}, loaded: false,
      quoted: new Map(), unread: 0, mention: 0, seen: 0, target: at, draft: { text, named: new Map(named) }, replySeq });
    this.load(c, { view: 'thread', rootSeq, at });
    if (replySeq) this.attempt(this.restoreReply(c));
    return c;
  }

  closeThread(chat) {
    chat.openThread?.timeline.stop();
    chat.openThread = undefined;
  }

  // Whether the chat or the thread is on the screen.
  shows(c) {
    return this.open === c || this.open?.openThread === c;
  }

  // Follows a jump to a message that the list does not have: into its thread, or out of one.
  async reveal(c, seq) {
    const m = await this.connection.original(c, seq);
    if (m === null) this.problem({ code: 'message_not_found' });
    if (!m || m.rootSeq === c.rootSeq || !this.shows(c)) return;
    this.emit('thread', { rootSeq: m.rootSeq, at: seq });
    if (!m.rootSeq) this.jump(c.chat, seq);
  }

  // at: 'unread', 'newest' or a message_seq
  jump(c, at) {
    // Offline, the newest message is the last one here.  A jump would wait for the connection, and pass over all that came meanwhile.
    const onlyScrolls = at === 'newest' && this.link.state !== 'online' && !c.view.hasNewer;
    if (!onlyScrolls) c.timeline?.jump(at);
    c.target = onlyScrolls && !c.loaded ? 'unread' : at;
    this.emit('messages', c);
  }

  // Shows a message of any chat.
  find(m, onOpen) {
    const c = this.conversation(m.channelId, m.channelType);
    c.target = m.seq;
    if (c === this.open) this.jump(c, m.seq);
    else onOpen(c.id, c.type);
  }

  // seq: the last message of somebody else on the screen.  The server hears of it shortly, and the badge does not wait for that.
  saw(c, seq) {
    c.seen = Math.max(c.seen, seq);
    if (!c.unread || c.mention || c.view.hasNewer || seq < this.newestSeq(c)) return;
    c.unread = 0;
    this.emit('list');
  }

  openConversation(id, type) {
    if (this.open?.key !== keyOf(id, type)) this.close();
    const c = this.conversation(id, type);
    if (c.at === 0) c.at = Math.floor(Date.now() / 1000);
    this.open = c;
    c.quoted.clear();
    this.people.look();
    this.directory.refresh(c);
    if (type === ROOM) this.live.enter(c);
    this.follow(c);
    this.jump(c, c.target ?? (type !== ROOM && (c.unread || !c.loaded) ? 'unread' : 'newest'));
    if (c.replySeq) this.attempt(this.restoreReply(c));
    this.emit('list');
    return c;
  }

  async restoreReply(c) {
    const original = await this.connection.original(c, c.replySeq);
    c.replySeq = undefined;
    c.draft.reply ??= original ?? undefined;
    this.emit('messages', c);
  }

  close() {
    this.updates.stop();
    if (this.open?.type === ROOM) this.live.leave(this.open);
    if (this.open) this.open.target = undefined;
    const isUnlisted = this.open?.removed || (this.open?.maySend === false && !this.open.last);
    if (isUnlisted && !this.open.failed) this.conversations.delete(this.open.key);
    this.open = null;
    this.emit('list');
  }

  received(m) {
    if (m.kind === 'command' || (m.unstored && !this.conversations.has(keyOf(m.channelId, m.channelType)))) return;
    const c = this.conversation(m.channelId, m.channelType);
    this.people.wrote(c, m);
    if (c.type === PERSON && m.from === c.id) this.directory.ask(c.id, PERSON, NAME_AGE_MS);
  }

  // Without self-service, the server would pass a signal for somebody who is offline to a bot.
  typing(c) {
    const harmless = this.config.self_service || c.type === GROUP || this.people.isOnline(c.id);
    if (this.directory.writable && harmless && c.id !== this.robot && c.type !== ROOM) this.connection.typing(c);
  }

  send(c, text, references) {
    this.attempt(this.connection.send(c, text, references));
    this.jump(c, 'newest');
  }
}
