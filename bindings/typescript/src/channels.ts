// Fills the SDK's channel info and subscribers, and keeps those current that the app has asked for.
import type * as wk from 'wukongimjssdk';
import { ApiError, noAnswer } from './api.js';
import { type Context, channelFields } from './context.js';
import type { GroupChange, Role } from './groups.js';
import type { ChannelProfile, ProfileRow, Profiles } from './profiles.js';
import { SILENCE_MS, answered } from './silence.js';
import type { Sync } from './sync.js';

const PAGE = 200;
const ROLES: Record<Role, number> = { member: 0, owner: 1, admin: 2 };

export interface Profile {
  title?: string;
  logo?: string;
}

export interface Member {
  uid: string;
  online: boolean;
  profile?: ProfileRow;
  /** In a group that has an owner. */
  role?: Role;
  /** Unix seconds; 0 is off and -1 is always. */
  mute_until?: number;
}

function look({ channel, name, logo }: ChannelProfile): Required<Profile> {
  return { title: name || channel.channelID, logo };
}

export class Channels {
  private readonly manager: wk.ChannelManager;
  /** The infos that were made here, with the app's own fields, which win over the server's. */
  private readonly made = new WeakMap<wk.ChannelInfo, Profile | undefined>();

  constructor(private readonly context: Context, private readonly sync: Sync, private readonly profiles: Profiles,
    private readonly own?: (channel: wk.Channel) => Profile | Promise<Profile>) {
    const { channelManager, config: { provider } } = context.im;
    this.manager = channelManager;
    context.replace(channelManager, 'channelInfocacheMap', {});
    context.replace(channelManager, 'subscribeCacheMap', new Map());
    context.replace(channelManager, 'requestQueueMap', new Map());
    context.replace(channelManager, 'requestSubscribeQueueMap', new Map());
    // After `close` the providers throw, which keeps the SDK from caching. Apps rarely await these two calls.
    for (const name of ['fetchChannelInfo', 'syncSubscribes'] as const) {
      const call = channelManager[name].bind(channelManager);
      context.replace(channelManager, name, (channel) => call(channel).catch((error) => {
        if (!context.closed) throw error;
      }));
    }
    context.replace(provider, 'channelInfoCallback', (channel) => this.info(channel));
    context.replace(provider, 'syncSubscribersCallback', (channel) => this.subscribers(channel));
    context.on('profile', (profile) => this.profileChanged(profile));
    context.on('members', (change) => this.groupChanged(change));
  }

  async members(channel: wk.Channel, limit: number = Infinity): Promise<Member[]> {
    const members: Member[] = [];
    const askedAt = Date.now();
    let page = { subscribers: members, next_cursor: '', more: 1 };
    this.sync.followGroup(channel);
    while (page.more && members.length < limit) {
      page = await this.context.api.get('/channel/subscribers',
        { ...channelFields(channel), cursor: page.next_cursor, include_profiles: 'true' });
      members.push(...page.subscribers);
    }
    members.forEach(({ uid, profile }) => this.profiles.put(this.context.person(uid), profile, askedAt));
    return members.slice(0, limit);
  }

  /** If the app's function does not answer, the server's profile is shown until it does. */
  private async ownProfile(channel: wk.Channel): Promise<Profile | undefined> {
    if (!this.own) return undefined;
    const own = Promise.resolve(this.own(channel));
    const silent = noAnswer("the app's function `profile`", SILENCE_MS);
    return answered(own, SILENCE_MS, () => silent).catch((error) => {
      if (error !== silent) throw error;
      this.context.emit('error', error);
      own.then((late) => {
        const info = !this.context.closed && this.manager.getChannelInfo(channel);
        if (!info || !this.made.has(info) || this.made.get(info)) return;
        this.made.set(info, late);
        this.manager.notifyListeners(Object.assign(info, late, this.sync.conversations.flags(channel)));
      }, (failure) => this.context.emit('error', failure));
      return undefined;
    });
  }

  private async info(channel: wk.Channel): Promise<wk.ChannelInfo> {
    const own = await this.ownProfile(channel);
    const stored = own?.title !== undefined && own.logo !== undefined ? {} : look(await this.profiles.get(channel));
    this.context.checkOpen();
    const info = Object.assign(new this.context.sdk.ChannelInfo(),
      { channel, orgData: {}, ...stored }, own, this.sync.conversations.flags(channel));
    this.made.set(info, own);
    return info;
  }

  private async subscribers(channel: wk.Channel): Promise<wk.Subscriber[]> {
    const { context } = this;
    const members = await this.members(channel);
    const current = await Promise.all(members.map(async (member) =>
      this.subscriber(channel, member, member.profile && await this.profiles.get(context.person(member.uid)))));
    context.checkOpen();
    const uids = new Set(members.map(({ uid }) => uid));
    const left = this.manager.getSubscribes(channel).filter(({ uid }) => !uids.has(uid));
    return [...current, ...left.map((one) => Object.assign(new context.sdk.Subscriber(), one, { isDeleted: true }))];
  }

  private subscriber(channel: wk.Channel, member: Member, profile?: { name: string; logo: string }): wk.Subscriber {
    const { uid, role = 'member' } = member;
    return Object.assign(new this.context.sdk.Subscriber(), { channel, uid, name: profile?.name || uid,
      avatar: profile?.logo ?? '', role: ROLES[role], version: 0, isDeleted: false, orgData: member });
  }

  /** Applies a change to the SDK's list. Returns false if the list has to be read instead. */
  private patch({ channel, members, count }: GroupChange): boolean {
    if (!members) return false;
    const all = new Map(this.manager.subscribeCacheMap.get(channel.getChannelKey())?.map((one) => [one.uid, one]));
    const joined: wk.Subscriber[] = [];
    for (const { removed = false, ...member } of members) {
      const old = all.get(member.uid);
      const one = this.subscriber(channel, { online: false, ...old?.orgData, ...member }, old && { name: old.name, logo: old.avatar });
      if (old || !removed) all.set(one.uid, Object.assign(one, { isDeleted: removed }));
      if (!removed && (!old || old.isDeleted)) joined.push(one);
    }
    const current = [...all.values()].filter((one) => !one.isDeleted);
    // Another count means that a hint was lost. One page costs no more than the newcomers' profiles, and tells who is online.
    if (current.length !== (count ?? current.length) || (joined.length && current.length <= PAGE)) return false;
    this.manager.subscribeCacheMap.set(channel.getChannelKey(), current);
    this.manager.notifySubscribeChangeListeners(channel);
    joined.forEach(async ({ uid }) => {
      const profile = await this.profiles.get(this.context.person(uid));
      const one = !this.context.closed && this.manager.getSubscribes(channel).find((other) => other.uid === uid);
      if (!one) return;
      one.orgData.profile = { name: profile.name, avatar: profile.avatar, extra: profile.extra };
      this.profileChanged(profile);
    });
    return true;
  }

  private profileChanged(profile: ChannelProfile): void {
    const { title, logo } = look(profile);
    const info = this.manager.getChannelInfo(profile.channel);
    if (info && this.made.has(info)) {
      const own = this.made.get(info);
      this.manager.notifyListeners(Object.assign(info, { title: own?.title ?? title, logo: own?.logo ?? logo }));
    }
    if (profile.channel.channelType !== this.context.sdk.ChannelTypePerson) return;
    this.manager.subscribeCacheMap.forEach((subscribers) => {
      const one = subscribers.find(({ uid }) => uid === profile.channel.channelID);
      if (!one?.orgData?.profile || (one.name === title && one.avatar === logo)) return;
      this.manager.notifySubscribeChangeListeners(Object.assign(one, { name: title, avatar: logo }).channel);
    });
  }

  private groupChanged(change: GroupChange): void {
    const { channel } = change;
    const key = channel.getChannelKey();
    // The SDK drops a request while another is on its way, whose response may predate the change.
    if (this.manager.requestSubscribeQueueMap.has(key)) return this.sync.touchGroup(change);
    if (!this.manager.subscribeCacheMap.has(key) || this.patch(change)) return;
    this.manager.syncSubscribes(channel).catch((error) => {
      if (!(error instanceof ApiError && error.code === 'channel_not_accessible')) return this.context.emit('error', error);
      this.manager.subscribeCacheMap.set(key, []);
      this.manager.notifySubscribeChangeListeners(channel);
    });
  }
}
