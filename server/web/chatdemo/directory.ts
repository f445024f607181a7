// Names, pictures, the state of groups and the block list. Each change emits 'people'.
import { GROUP, PERSON, ROOM } from './api.js';
import { batched } from './dom.js';
import { momentText, t } from './i18n.js';
import type { Chat, Member, Profile, Role, Store } from './model.js';
import { site } from './site.js';

const ASK_MS = 30_000;
const MEMBERS_MAX = 1000; // for roles and mentions; a back-end's group can be far larger
const POLLED_MAX = 200;
const NO_PROFILE: Profile = { name: '', avatar: '', logo: '' };

interface Change {
  members?: (Member & { removed?: boolean })[];
  count?: number;
  settings: boolean;
}

const byRank = (a: Member, b: Member): number => rank(b.role) - rank(a.role);

export function rank(role: Role = 'member'): number {
  return ['member', 'admin', 'owner'].indexOf(role);
}

export function isMuted({ mute_until: until = 0 }: { mute_until?: number }): boolean {
  return until < 0 || until * 1000 > Date.now();
}

/** Empty unless an admin has muted the user in this chat. */
export function muteText(c: Chat): string {
  const standing = c.room ?? c.group;
  if (!standing || !isMuted(standing)) return '';
  return standing.mute_until < 0 ? t('youMuted') : t('youMutedUntil', { time: momentText(standing.mute_until) });
}

export class Directory {
  blocked = new Set<string>();
  /** Whether the user may change profiles and roles. */
  readonly writable: boolean;
  /** Whether the user may begin chats, and make and join groups. */
  readonly startsChats: boolean;
  private readonly usersChooseNames: boolean;
  private readonly profiles = new Map<string, Profile>();
  private readonly askedAt = new Map<string, number>();
  private readonly reading = new Map<Chat, Promise<void>>();
  private readonly changed: () => void = batched(() => this.store.emit('people', null));

  constructor(private readonly store: Store) {
    const { self_service: selfService, client_api_port: port, start_chats: startChats = true } = store.config;
    this.usersChooseNames = Boolean(selfService || !port);
    this.writable = this.usersChooseNames && !store.visitor;
    this.startsChats = Boolean(startChats);
  }

  /** Whether the person has a name that only the back-end can change. Any other name could be a disguise. */
  hasFixedName(uid: string): boolean {
    const { name, name_locked: isLocked } = this.profile(uid);
    return Boolean(name) && (isLocked || !this.usersChooseNames);
  }

  /** Whether a control may lead to the direct chat with this person. */
  mayOpen(uid: string): boolean {
    const { store } = this;
    return !site.staysInChat && !store.visitor && uid !== store.uid && (this.startsChats || store.conversations.has(`${PERSON}:${uid}`));
  }

  /** Whether this may be a chat that the user cannot begin, and the server has not said yet. */
  isUndecided(c: Chat): boolean {
    return !this.startsChats && c.type === PERSON && c.maySend === undefined && !c.last && !c.messages.length;
  }

  /** What is known now. Whatever the page draws is thereby kept current. */
  profile(id: string, type: number = PERSON): Profile {
    const key = `${type}:${id}`;
    if (Date.now() - (this.askedAt.get(key) ?? 0) > ASK_MS) void this.ask(id, type);
    // A row that scrolls into view has the name that came with the list, and does not wait for a newer one.
    if (id && !this.profiles.has(key)) this.profiles.set(key, this.store.connection.knownProfile({ id, type }));
    return this.profiles.get(key) ?? NO_PROFILE;
  }

  async ask(id: string, type: number, maxAgeMs?: number): Promise<void> {
    this.askedAt.set(`${type}:${id}`, Date.now());
    if (id) await this.store.connection.profile({ id, type }, maxAgeMs);
  }

  received(id: string, type: number, profile: Profile): void {
    this.profiles.set(`${type}:${id}`, profile);
    this.changed();
  }

  /** The user's rank in a room or in a group that its members manage, and -1 in any other chat. */
  power(c: Chat): number {
    if (this.writable && c.room && c.left === undefined) return rank(c.room.role);
    return this.writable && c.group?.owner ? rank(c.group.role) : -1;
  }

  /** The people to suggest: those of the latest chats first. */
  contacts(): string[] {
    const chats: Chat[] = [...this.store.conversations.values()].sort((a, b) => b.at - a.at);
    const uids = chats.flatMap((c) => (c.type === PERSON ? c.id : c.members?.map(({ uid }) => uid) ?? []));
    return [...new Set(uids)].filter((uid) => uid !== this.store.uid && uid !== this.store.robot && !this.blocked.has(uid));
  }

  /** Whether anybody is known to have this uid. The client API does not tell who has an account. */
  async knows(uid: string): Promise<boolean> {
    const { api, robot } = this.store;
    if (uid === robot || this.blocked.has(uid) || this.contacts().includes(uid)) return true;
    await this.ask(uid, PERSON, 0);
    return Boolean(this.profile(uid).name || await api.isKnown?.(uid).catch(() => false));
  }

  /** Brings up to date what the header, the panel and the composer of a chat show. */
  refresh(c: Chat, change?: Change): void {
    const thorough = !change && (c.type === PERSON || c.inspected); // A group's hints keep its profile current.
    if (thorough) void this.ask(c.id, c.type, 0);
    const read = async (): Promise<void> => {
      if (c.type === PERSON && !this.startsChats && (!c.maySend || c.failed)) await this.readMaySend(c);
      if (thorough) await this.readBlocked();
      if (c.type === ROOM) await this.store.live.count(c);
      if (c.type !== GROUP) return;
      const patched = change && this.patch(c, change);
      if (!patched || change.settings) await this.readGroup(c, patched ? c.members : undefined);
    };
    this.reading.set(c, (this.reading.get(c) ?? Promise.resolve()).then(read).catch((error) => {
      if (!error.temporary) this.store.problem(error);
    }));
  }

  /** No hint tells that a member has come online, or that a mute has ended. */
  poll(c: Chat): void {
    if ((c.members?.length ?? 0) <= POLLED_MAX) this.refresh(c);
    else this.changed();
  }

  async readBlocked(): Promise<void> {
    if (!this.writable) return;
    this.blocked = new Set(await this.store.connection.people.blocked().catch(unlessOff));
    this.changed();
  }

  async block(uid: string, on: boolean): Promise<void> {
    await this.store.connection.people[on ? 'block' : 'unblock']([uid]);
    await this.readBlocked();
  }

  private async readMaySend(c: Chat): Promise<void> {
    c.maySend = await this.store.connection.maySend(c);
    this.changed();
  }

  /** Returns false if the members have to be read instead. */
  private patch(c: Chat, { members, count }: Change): boolean {
    const { group } = c;
    if (!members || !c.members || !group) return false;
    const all = new Map(c.members.map((member) => [member.uid, member]));
    const whole = all.size >= group.member_count;
    if (all.size < POLLED_MAX && members.some(({ uid, removed }) => !removed && !all.has(uid))) return false; // for who is online
    for (const { removed, uid, ...standing } of members) {
      if (removed) all.delete(uid);
      else if (whole || all.has(uid)) all.set(uid, { ...all.get(uid), uid, ...standing });
      if (standing.role === 'owner') group.owner = uid;
      if (uid === this.store.uid) Object.assign(group, standing);
    }
    group.member_count = count ?? group.member_count;
    c.members = [...all.values()].sort(byRank);
    this.changed();
    return !whole || all.size === group.member_count;
  }

  private async readGroup(c: Chat, known?: Member[]): Promise<void> {
    const { connection } = this.store;
    try {
      const [group, members] = await Promise.all(
        [connection.group('info', c, { joining: true }).catch(unlessOff),
          known ?? connection.members(c, c.inspected ? undefined : MEMBERS_MAX)]);
      Object.assign(c, { group, outside: false, members: members.sort(byRank) });
    } catch (error) {
      if ((error as { code?: string }).code !== 'channel_not_accessible') throw error;
      Object.assign(c, { group: undefined, outside: true, members: [] });
    }
    this.store.groupRead(c);
    this.changed();
  }
}

// With a data source, the server keeps neither roles nor blocks.
function unlessOff(error: { code?: string }): undefined {
  if (error.code !== 'not_configured') throw error;
  return undefined;
}
