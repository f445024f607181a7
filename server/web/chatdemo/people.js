// Who is online, and how far the other person of the open chat has read. The server is asked while
// somebody looks at the page.
import { GROUP, PERSON } from './api.js';

const READ_MS = 3000;
const ONLINE_EVERY = 4; // looks at the read position for each at who is online
const MOST = 200;

export class People {
  constructor(store, api) {
    this.store = store;
    this.api = api;
    this.online = new Set();
    this.more = []; // others than those of the chats, as long as somebody looks at them
    this.round = 0;
  }

  start() {
    this.timer = setInterval(() => this.look(), READ_MS);
    this.onVisible = () => { this.round = 0; this.look(); };
    document.addEventListener('visibilitychange', this.onVisible);
  }

  stop() {
    clearInterval(this.timer);
    document.removeEventListener('visibilitychange', this.onVisible);
  }

  isOnline(uid) {
    return this.store.link.state === 'online' && (uid === this.store.uid || this.online.has(uid));
  }

  // A new chat, a new list of members: at once.
  watch(more = this.more) {
    this.more = more;
    this.round = 0;
    this.look();
  }

  look() {
    if (document.visibilityState !== 'visible' || this.store.link.state !== 'online') return;
    if (this.round++ % ONLINE_EVERY === 0) {
      this.lookWho().catch(() => {});
      this.store.updates.sync(this.store.open);
    }
    this.lookRead(this.store.open).catch(() => {});
  }

  async lookWho() {
    const chats = [...this.store.conversations.values()].filter((c) => c.type === PERSON)
      .sort((a, b) => b.at - a.at).map((c) => c.id);
    this.online = await this.api.online([...new Set([...this.more, ...chats])].slice(0, MOST));
    const c = this.store.open;
    if (c?.type === PERSON) c.known = this.isOnline(c.id) || await this.api.isKnown(c.id).catch(() => true);
    this.store.emit('people');
  }

  // Only while a message of ours is not known to be read, and the server offers no receipts.
  async lookRead(c) {
    if (!c || c.cursor || c.type === GROUP || c.id === this.store.uid) return;
    const newest = Math.max(0, ...c.messages.map((m) => m.from === this.store.uid ? m.seq : 0));
    if (newest > c.readTo) this.readTo(c, await this.api.readTo(this.store.uid, c.id));
  }

  readTo(c, seq) {
    if (seq <= c.readTo) return;
    c.readTo = seq;
    this.store.emit('messages', c);
  }

  // Who writes is there, and has seen what was written before.
  wrote(c, m) {
    if (c.type !== PERSON || m.from === this.store.uid) return;
    this.readTo(c, m.seq - 1);
    c.known = true;
    if (this.online.has(m.from)) return;
    this.online.add(m.from);
    this.store.emit('people');
  }
}
