// Fills the SDK's channel info and subscribers, and keeps those current that the app has asked for.
import type * as wk from 'wukongimjssdk';
import { ApiError } from './api.js';
import { type Context, channelFields } from './context.js';
import type { Role } from './groups.js';
import type { ChannelProfile, ProfileRow, Profiles } from './profiles.js';
import type { Sync } from './sync.js';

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
    context.replace(provider, 'channelInfoCallback', (channel) => this.info(channel));
    context.replace(provider, 'syncSubscribersCallback', (channel) => this.subscribers(channel));
    context.on('profile', (profile) => this.profileChanged(profile));
    context.on('group', (channel) => this.groupChanged(channel));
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

  private async info(channel: wk.Channel): Promise<wk.ChannelInfo> {
    const own = await this.own?.(channel);
    const stored = own?.title !== undefined && own.logo !== undefined ? {} : look(await this.profiles.get(channel));
    const info = Object.assign(new this.context.sdk.ChannelInfo(),
      { channel, orgData: {}, ...stored }, own, this.sync.conversations.flags(channel));
    this.made.set(info, own);
    return info;
  }

  private async subscribers(channel: wk.Channel): Promise<wk.Subscriber[]> {
    const { context } = this;
    const members = await this.members(channel);
    const current = await Promise.all(members.map(async (member) => {
      const { uid, role = 'member' } = member;
      const profile = member.profile && await this.profiles.get(context.person(uid));
      return Object.assign(new context.sdk.Subscriber(), { channel, uid, name: profile?.name || uid,
        avatar: profile?.logo ?? '', role: ROLES[role], version: 0, isDeleted: false, orgData: member });
    }));
    const uids = new Set(members.map(({ uid }) => uid));
    const left = this.manager.getSubscribes(channel).filter(({ uid }) => !uids.has(uid));
    return [...current, ...left.map((one) => Object.assign(new context.sdk.Subscriber(), one, { isDeleted: true }))];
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

  private groupChanged(channel: wk.Channel): void {
    const key = channel.getChannelKey();
    // The SDK drops a request while another is on its way, whose response may predate the change.
    if (this.manager.requestSubscribeQueueMap.has(key)) return this.sync.touchGroup(channel);
    if (!this.manager.subscribeCacheMap.has(key)) return;
    this.manager.syncSubscribes(channel).catch((error) => {
      if (!(error instanceof ApiError && error.code === 'channel_not_accessible')) return this.context.emit('error', error);
      this.manager.subscribeCacheMap.set(key, []);
      this.manager.notifySubscribeChangeListeners(channel);
    });
  }
}
