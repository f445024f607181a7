// Who is online, asked while somebody looks at the page. The client API tells it only of a group's members, and of
// people who have written to the user.
import { PERSON } from './api.js';

const LOOK_MS = 12000;
const MOST = 200;

export class People {
  constructor(store, api) {
    this.store = store;
    this.api = api;
    this.online = new Set();
    this.watched = '';
  }

  start() {
    this.timer = setInterval(() => this.look(), LOOK_MS);
    this.onVisible = () => this.look();
    document.addEventListener('visibilitychange', this.onVisible);
  }

  stop() {
    clearInterval(this.timer);
    this.unwatch?.();
    document.removeEventListener('visibilitychange', this.onVisible);
  }

  isOnline(uid) {
    const { link, open } = this.store;
    return link.state === 'online' && (uid === this.store.uid || this.online.has(uid) || Boolean(open?.online?.has(uid)));
  }

  peers() {
    const { conversations, open } = this.store;
    return [...conversations.values()].filter((c) => c.type === PERSON)
      .sort((a, b) => (b === open) - (a === open) || b.at - a.at).map((c) => c.id).slice(0, MOST);
  }

  look() {
    const looking = document.visibilityState === 'visible' && this.store.link.state === 'online';
    if (!this.api.online) this.follow(looking && this.store.directory.writable ? this.peers().sort() : []);
    else if (looking) this.lookWho().catch(() => {});
  }

  follow(uids) {
    if (String(uids) === this.watched) return;
    this.watched = String(uids);
    this.unwatch?.();
    this.unwatch = this.store.connection.people.watch(uids, (online) => {
      this.online = new Set(online);
      this.store.emit('people');
    });
  }

  async lookWho() {
    const members = this.store.open?.members?.map((m) => m.uid) ?? [];
    this.online = await this.api.online([...new Set([...members, ...this.peers()])].slice(0, MOST));
    const c = this.store.open;
    if (c?.type === PERSON) c.known = this.isOnline(c.id) || await this.api.isKnown(c.id).catch(() => true);
    this.store.emit('people');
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
    if (!this.api.online) return this.look();
    this.online.add(m.from);
    this.store.emit('people');
  }
}
