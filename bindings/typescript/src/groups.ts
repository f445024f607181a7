// Groups that their members manage.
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

  /** The role `owner` hands the group over. */
  async setRole(channel: wk.Channel, member: string, role: Role): Promise<void> {
    await this.change('member', channel, { member, role });
  }

  /** `until` is in Unix seconds; 0 is off and -1 is always. */
  async mute(channel: wk.Channel, member: string, until: number): Promise<void> {
    await this.change('member', channel, { member, mute_until: until });
  }

  async settings(channel: wk.Channel, changes: Partial<GroupSettings>): Promise<void> {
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

  // A refusal also suggests that what the app shows is out of date.
  private change<T>(action: string, channel: wk.Channel, body?: object): Promise<T> {
    return this.context.post<T>(`/group/${action}`, channel, body).finally(() => this.sync.touchGroup(channel));
  }
}
