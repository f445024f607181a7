// Groups that their members manage. A room's admins use the same calls.
import type * as wk from 'wukongimjssdk';
import { ApiError, requestId } from './api.js';
import type { ChannelFields, Context } from './context.js';
import type { Sync } from './sync.js';

export type Role = 'owner' | 'admin' | 'member';

export interface GroupSettings {
  who_adds: 'all' | 'admins';
  who_sends: 'all' | 'admins';
}

export interface GroupInfo extends GroupSettings {
  /** Empty in a group of the back-end, which clients cannot change. */
  owner: string;
  member_count: number;
  max_members: number;
  /** The user's own. */
  role: Role;
  /** The user's own, in Unix seconds; 0 is off and -1 is always. */
  mute_until: number;
  /** In a room: seconds between two messages of a user, and what is left of the user's own wait. */
  slow_mode?: number;
  slow_mode_left_ms?: number;
}

export interface Mute {
  uid: string;
  /** Unix seconds; -1 is always. */
  mute_until: number;
}

export interface GroupChange {
  channel: wk.Channel;
  /** The new state of those who have joined, left or changed. Undefined if that is not known: read the list again. */
  members?: { uid: string; role?: Role; mute_until?: number; removed?: boolean }[];
  /** The number of members afterwards, if it is known. */
  count?: number;
  /** The settings or the profile may have changed too. */
  settings: boolean;
}

export class Groups {
  constructor(private readonly context: Context, private readonly sync: Sync) {}

  /** `skipped` names those who could not be added. */
  async create(name: string, uids: string[]): Promise<{ channel: wk.Channel; skipped: string[] }> {
    const made = await this.context.post<ChannelFields & { skipped: string[] }>(
      '/group/create', null, { name, uids, request_id: requestId() });
    const channel = new this.context.sdk.Channel(made.channel_id, made.channel_type);
    this.sync.touch(channel);
    return { channel, skipped: made.skipped };
  }

  info(channel: wk.Channel): Promise<GroupInfo> {
    this.sync.followGroup(channel);
    return this.context.post('/group/info', channel);
  }

  async add(channel: wk.Channel, uids: string[]): Promise<{ skipped: string[] }> {
    return { skipped: (await this.change<{ skipped: string[] }>('add', channel, { uids })).skipped };
  }

  async remove(channel: wk.Channel, uids: string[], { ban = false }: { ban?: boolean } = {}): Promise<void> {
    await this.change('remove', channel, { uids, ban });
  }

  /** Those who were removed with `ban`. For admins. */
  bans(channel: wk.Channel): Promise<string[]> {
    return this.context.list('/group/bans', channel, 'uids');
  }

  /** They can then be added again. */
  async unban(channel: wk.Channel, uids: string[]): Promise<void> {
    await this.change('unban', channel, { uids });
  }

  /** The role `owner` hands the group over. */
  async setRole(channel: wk.Channel, member: string, role: Role): Promise<void> {
    await this.change('member', channel, { member, role });
  }

  /** `until` is in Unix seconds; 0 is off and -1 is always. */
  async mute(channel: wk.Channel, member: string, until: number): Promise<void> {
    await this.change('member', channel, { member, mute_until: until });
  }

  /** Those who are muted now. For admins. */
  mutes(channel: wk.Channel): Promise<Mute[]> {
    return this.context.list('/group/mutes', channel, 'mutes');
  }

  /** Only a room has a `slow_mode`. */
  async settings(channel: wk.Channel, changes: Partial<GroupSettings> & { slow_mode?: number }): Promise<void> {
    await this.change('settings', channel, changes);
  }

  /** Also succeeds if the user is no member, as after an attempt whose response was lost. */
  async leave(channel: wk.Channel): Promise<void> {
    await this.change('leave', channel).catch((error) => {
      if (!(error instanceof ApiError && error.code === 'channel_not_accessible')) throw error;
    });
    this.sync.touch(channel);
  }

  async disband(channel: wk.Channel): Promise<void> {
    await this.change('disband', channel);
    this.sync.touch(channel);
  }

  // A hint names the changed members to those who stay. A refusal suggests that what the app shows is out of date.
  private async change<T>(action: string, channel: wk.Channel, body?: object): Promise<T> {
    let members: GroupChange['members'];
    try {
      const answer = await this.context.post<T>(`/group/${action}`, channel, body);
      if (action !== 'leave' && action !== 'disband') members = [];
      return answer;
    } finally {
      this.sync.touchGroup({ channel, members, settings: true });
    }
  }
}
