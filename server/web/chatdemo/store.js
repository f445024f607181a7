// What the page knows: conversations, their messages, the state of the link. It changes only here;
// views listen to 'list', 'messages' (of one conversation), 'people', 'link', 'ready', 'reveal',
// 'reply', 'notice' and 'problem'.
import { Link } from './adapter.js';
import { errorText, GROUP, PERSON, robotUid } from './api.js';
import { Directory } from './directory.js';
import { People } from './people.js';
import { applyEvent, endSilent, replaceStream } from './stream.js';
import { applyUpdate, Updates } from './updates.js';

const PAGE = 30;
const REFRESH_MS = 30000;
const NAME_AGE_MS = 3000; // of somebody who has just written to the user

export const keyOf = (id, type) => `${type}:${id}`;

export class Store extends EventTarget {
  // robot: uid of the account that answers, '': there is none
  constructor(api, config, { uid, token, robot }) {
    super();
    this.api = api;
    this.config = config;
    this.uid = uid;
    this.conversations = new Map();
    this.open = null;
    this.link = { state: 'connecting' };
    this.people = new People(this, api);
    this.directory = new Directory(this);
    this.updates = new Updates(this);
    this.robot = robot;
    this.ready = false;
    this.connection = new Link({ url: api.base, fetch: api.fetch, uid, token }, {
      onState: (s) => this.linkChanged(s),
      onSynced: () => this.attempt(this.greet()),
      onConversation: (row) => this.listed(row),
      onMessage: (m) => this.received(m),
      onEvent: (e) => this.changed(e),
      onUpdate: (update) => {
        const c = this.conversations.get(keyOf(update.id, update.type));
        if (c) this.attempt(this.updates.apply(c, update));
      },
      onProfile: ({ id, type }, profile) => this.directory.received(id, type, profile),
      onGroup: ({ id, type }) => this.open?.key === keyOf(id, type) && this.directory.refresh(this.open),
      onTyping: ({ id, type }, uids) => {
        const c = this.conversations.get(keyOf(id, type));
        if (c) c.typing = uids;
        this.emit('list');
      },
      onAck: (m, reason) => this.acknowledged(m, reason),
      onProblem: (e) => e.temporary || e.code === 'not_configured' || this.problem(e),
    });
  }

  start() {
    this.connection.start();
    this.people.start();
    this.watch = setInterval(() => this.failSilent(), 2000);
    this.refresher = setInterval(() => {
      if (this.open && this.link.state === 'online' && !document.hidden) this.directory.poll(this.open);
    }, REFRESH_MS);
    this.onVisible = () => this.markRead(this.open);
    this.onOnline = () => this.connection.retryNow();
    document.addEventListener('visibilitychange', this.onVisible);
    window.addEventListener('focus', this.onVisible);
    window.addEventListener('online', this.onOnline);
  }

  stop() {
    this.stopped = true;
    this.open = null;
    clearInterval(this.watch);
    clearInterval(this.refresher);
    document.removeEventListener('visibilitychange', this.onVisible);
    window.removeEventListener('focus', this.onVisible);
    window.removeEventListener('online', this.onOnline);
    this.people.stop();
    this.connection.stop();
  }

  emit(name, detail) {
    this.dispatchEvent(new CustomEvent(name, { detail }));
  }

  problem(error) {
    if (!this.stopped) this.emit('problem', errorText(error));
  }

  attempt(promise) {
    promise.catch((error) => this.problem(error));
  }

  linkChanged(link) {
    this.link = link;
    this.emit('link');
    if (link.state !== 'online') return;
    for (const c of this.conversations.values()) {
      for (const [seq, m] of c.quoted) if (!m) c.quoted.delete(seq); // Its request may have failed.
      for (const m of c.messages) if (m.stream && !m.stream.done) m.stream.whole = false;
    }
    if (this.open && !this.open.loaded) this.attempt(this.loadNewest(this.open));
  }

  async greet() {
    // Asking wakes it, also after a restart of the server.
    if (this.robot) await robotUid();
    if (this.robot && this.robot !== this.uid) this.conversation(this.robot, PERSON);
    this.people.look();
    this.ready = true;
    this.emit('ready');
  }

  conversation(id, type) {
    const key = keyOf(id, type);
    let c = this.conversations.get(key);
    if (!c) {
      c = { key, id, type, unread: 0, at: 0, last: null, messages: [], byKey: new Map(),
        mute: false, top: false, reads: new Map(), quoted: new Map(), typing: [], mention: 0, mentionSeen: 0,
        draft: { text: '', named: new Map() },
        read: 0, readTo: 0, known: true, loaded: false, older: false, loading: null };
      this.conversations.set(key, c);
      this.emit('list');
    }
    return c;
  }

  listed({ removed, last, mention, ...row }) {
    const c = Object.assign(this.conversation(row.id, row.type), row, { last: null });
    // Opening a chat reads all of it, but its mention stays until it has been on the screen.
    // Without self-service, the server keeps no mentions, and a live one stays while the chat is unread.
    const stays = c === this.open || (!this.config.self_service && c.unread > 0);
    if (!stays || !c.mention) c.mention = mention > c.mentionSeen ? mention : 0;
    if (c === this.open && c.type === GROUP && removed !== Boolean(c.outside)) this.directory.refresh(c);
    c.removed = removed;
    if (removed && c !== this.open) this.conversations.delete(c.key);
    const shown = c.byKey.get(last?.key);
    if (!removed) c.last = shown?.stream ? shown : last;
    this.markRead(c);
    this.emit('list');
  }

  groupRead(c) {
    c.online = new Set(c.members.filter((m) => m.online).map((m) => m.uid));
    if (c.outside) this.keep(c, (m) => m.seq === 0);
    c.loaded &&= !c.outside;
    if (c === this.open && !c.outside && !c.loaded) this.attempt(this.loadNewest(c));
    this.people.look();
  }

  sawMention(c) {
    Object.assign(c, { mentionSeen: c.mention, mention: 0 });
    this.emit('list');
  }

  keep(c, wanted) {
    c.messages = c.messages.filter(wanted);
    c.byKey = new Map(c.messages.map((m) => [m.key, m]));
  }

  newestSeq(c) {
    return c.messages.reduce((seq, m) => Math.max(seq, m.seq), 0);
  }

  // Adds what is new; a message known by its key takes over what the server says about it.
  merge(c, messages) {
    let changed = false;
    for (const m of messages) {
      const known = c.byKey.get(m.key);
      if (known) {
        if (known.seq === 0 && m.seq > 0) {
          this.connection.discard(known);
          Object.assign(known, { source: m.source, id: m.id, seq: m.seq, state: 'sent' });
          changed = true;
        }
        if (applyUpdate(known, m)) changed = true;
        if (replaceStream(known, m.stream)) changed = true;
        continue;
      }
      if (m.kind === 'command') continue;
      const row = { state: 'sent', ...m };
      c.byKey.set(m.key, row);
      c.messages.push(row);
      changed = true;
    }
    if (changed) this.sort(c);
  }

  // By message_seq. What waits for its number is at the end; what never gets one (it is not stored)
  // stays behind the message it came after.
  sort(c) {
    const newest = this.newestSeq(c);
    const order = (m) => {
      if (m.seq) return m.seq;
      if (m.state !== 'sent') return Infinity;
      m.after ??= newest;
      return m.after + 0.5;
    };
    c.messages.forEach((m, i) => { m.place = i; });
    c.messages.sort((a, b) => order(a) === order(b) ? a.place - b.place : order(a) - order(b));
    const last = c.messages.filter((m) => !m.unstored).pop();
    if (last) {
      c.last = last;
      c.at = Math.max(c.at, last.at);
    }
    this.emit('messages', c);
    this.emit('list');
  }

  // Messages below `oldest` that do not reach up to it lie behind a hole: they go, and are loaded again
  // when somebody scrolls there.
  dropBehindHole(c, oldest) {
    if (c.messages.some((m) => m.seq === oldest - 1)) return;
    this.keep(c, (m) => m.seq === 0 || m.seq >= oldest);
  }

  loadNewest(c) {
    c.loading ??= (async () => {
      try {
        const messages = await this.connection.messages(c, 0, PAGE);
        if (messages.length) this.dropBehindHole(c, messages[0].seq);
        c.loaded = true;
        this.merge(c, messages);
        c.older = c.messages.find((m) => m.seq > 0)?.seq > 1;
        this.markRead(c);
        if (this.config.level >= 2) this.attempt(this.connection.reads(c).then((r) => this.updates.addReads(c, r)));
      } catch (error) {
        if (c.type !== GROUP || error.code !== 'channel_not_accessible') throw error;
        c.outside = true;
      } finally {
        c.loading = null;
        this.emit('messages', c);
      }
    })();
    return c.loading;
  }

  loadOlder(c) {
    const first = c.messages.find((m) => m.seq > 0)?.seq ?? 0;
    if (c.loading || !c.older || first <= 1) return Promise.resolve();
    c.loading = (async () => {
      try {
        const messages = await this.connection.messages(c, first - 1, PAGE);
        c.older = messages.length > 0 && messages[0].seq > 1;
        this.merge(c, messages);
      } finally {
        c.loading = null;
        this.emit('messages', c);
      }
    })();
    this.emit('messages', c);
    return c.loading;
  }

  // Loads history back to a message, and has the thread scroll to it.
  async reveal(c, { seq }) {
    await c.loading;
    while (c === this.open && c.older && c.messages.find((m) => m.seq > 0)?.seq > seq)
      await (c.loading ?? this.loadOlder(c));
    this.emit('reveal', c.messages.find((m) => m.seq === seq));
  }

  openConversation(id, type) {
    if (this.open?.key !== keyOf(id, type)) this.close();
    const c = this.conversation(id, type);
    if (c.at === 0) c.at = Math.floor(Date.now() / 1000);
    this.open = c;
    c.quoted.clear();
    this.people.look();
    this.directory.refresh(c);
    if (!c.loaded) this.attempt(this.loadNewest(c));
    this.markRead(c);
    this.emit('list');
    return c;
  }

  close() {
    if (this.open?.removed) this.conversations.delete(this.open.key);
    this.open = null;
    this.emit('list');
  }

  // Reading happens in front of eyes: a hidden tab leaves the count alone.
  markRead(c) {
    if (!c || c !== this.open || document.visibilityState !== 'visible') return;
    const seq = this.newestSeq(c);
    if (c.unread > 0) this.emit('list');
    c.unread = 0;
    if (seq <= c.read) return;
    c.read = seq;
    clearTimeout(c.readTimer);
    c.readTimer = setTimeout(() => this.connection.read(c, seq).catch(() => { c.read = 0; }), 200);
  }

  received(m) {
    if (m.kind === 'command' || (m.unstored && !this.conversations.has(keyOf(m.channelId, m.channelType)))) return;
    const c = this.conversation(m.channelId, m.channelType);
    this.merge(c, [m]);
    this.people.wrote(c, m);
    if (c.type === PERSON && m.from === c.id) this.directory.ask(c.id, PERSON, NAME_AGE_MS);
    this.markRead(c);
  }

  // An event on a message; of one that is not here the text is read with it later.
  changed(event) {
    const [c, m] = this.find(event);
    if (!m) return;
    m.stream ??= { text: '', done: false, whole: true };
    if (!applyEvent(m.stream, event)) return;
    if (m.stream.done && !m.stream.whole) this.attempt(this.loadNewest(c));
    this.emit('messages', c);
    this.emit('list');
  }

  // Without self-service, the server would pass a signal for somebody who is offline to a bot.
  typing(c) {
    const harmless = this.config.self_service || c.type === GROUP || this.people.isOnline(c.id);
    if (this.directory.writable && harmless && c.id !== this.robot) this.connection.typing(c);
  }

  send(c, text, references) {
    this.attempt(this.connection.send(c, text, references));
  }

  retry(c, m) {
    if (this.connection.resend(m)) Object.assign(m, { state: 'sending', reason: undefined });
    this.emit('messages', c);
  }

  discard(c, m) {
    this.connection.discard(m);
    this.keep(c, (other) => other !== m);
    if (c.last === m) c.last = null;
    this.sort(c);
  }

  // The message that an event means. The last event of a stream may have no id.
  find({ id, from, no, channelId, channelType }) {
    for (const c of this.conversations.values()) {
      if (c.type !== channelType || (c.type !== PERSON && c.id !== channelId)) continue;
      const m = c.messages.find((one) => id ? one.id === id : one.from === from && one.no === no);
      if (m) return [c, m];
    }
    return [null, null];
  }

  acknowledged({ channelId, channelType, key, id, seq, source }, reason) {
    const c = this.conversations.get(keyOf(channelId, channelType));
    const m = c?.byKey.get(key);
    if (!m) return;
    if (reason === 1) Object.assign(m, { id, seq, state: 'sent' });
    else if (m.seq) this.connection.discard({ source }); // An earlier try was stored.
    else Object.assign(m, { state: 'failed', reason });
    this.sort(c);
  }

  // A stream that does not go on is not left spinning.
  failSilent() {
    if (this.link.state !== 'online') return;
    for (const m of this.open?.messages ?? [])
      if (m.stream && !m.stream.done && endSilent(m.stream)) this.emit('messages', this.open);
  }

  unreadTotal() {
    let sum = 0;
    for (const c of this.conversations.values()) sum += c.mute ? 0 : c.unread;
    return sum;
  }
}
