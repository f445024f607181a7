// Groups that their members manage. A room's admins use the same calls.
import type * as wk from 'wukongimjssdk';
import { ApiError, requestId } from './api.js';
import type { ChannelFields, Context } from './context.js';
import type { ProfileRow } from './profiles.js';
import { checkSpelling } from './spelling.js';
import type { Sync } from './sync.js';

export type Role = 'owner' | 'admin' | 'member';

export type SkipCause = 'banned' | 'stays_out' | 'refused';

export interface GroupSettings {
  who_adds: 'all' | 'admins';
  who_sends: 'all' | 'admins';
}

/** Whether members see the messages from before they joined. */
export type GroupHistory = 'all' | 'joined';

export interface Invitation {
  code: string;
  /** Unix seconds; 0 is never. */
  expires_at: number;
  /** The code shows the preview, but only a member can add the applicant. */
  approval: boolean;
}

export interface GroupPreview {
  profile: ProfileRow;
  member_count: number;
  history: GroupHistory;
  approval: boolean;
  /** Whom to write to, with `approval`. */
  owner?: string;
}

export interface GroupInfo extends GroupSettings {
  /** Empty in a group of the back-end, which clients cannot change. */
  owner: string;
  member_count: number;
  max_members: number;
  /** A link to what the group is about, if the back-end has set one. */
  url?: string;
  /** The user's own. */
  role: Role;
  /** The user's own, in Unix seconds; 0 is off and -1 is always. */
  mute_until: number;
  /** In a room: seconds between two messages of a user, and what is left of the user's own wait. */
  slow_mode?: number;
  slow_mode_left_ms?: number;
  /** With `joining`. */
  history?: GroupHistory;
  /** With `joining`, if there is an invitation and the user may add people. */
  invite?: Invitation;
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
  constructor(private readonly context: Context, private readonly sync: Sync) {
    // The hint that tells of another `history` setting does not reach a user who is offline.
    context.on('synced', () => sync.knownHistories().forEach((channel) =>
      this.info(channel, { joining: true }).catch(() => undefined)));
  }

  /** `skipped` names those who could not be added. */
  async create(name: string, uids: string[]): Promise<{ channel: wk.Channel; skipped: string[] }> {
    const made = await this.context.post<ChannelFields & { skipped: string[] }>(
      '/group/create', null, { name, uids, request_id: requestId() });
    const channel = new this.context.sdk.Channel(made.channel_id, made.channel_type);
    this.sync.touch(channel);
    return { channel, skipped: made.skipped };
  }

  /** `joining` adds `history` and `invite`. */
  async info(channel: wk.Channel, { joining = false }: { joining?: boolean } = {}): Promise<GroupInfo> {
    this.sync.followGroup(channel);
    const info = await this.context.post<GroupInfo>('/group/info', channel, joining ? { include: ['joining'] } : {});
    if (info.history) this.sync.historyIs(channel, info.history, false);
    return info;
  }

  /** Returns a new code, which replaces the group's earlier one. For admins. */
  async invite(channel: wk.Channel, terms: Partial<Omit<Invitation, 'code'>> = {}): Promise<string> {
    if (typeof terms !== 'object' || terms instanceof Date) throw new TypeError('the terms must be an object, such as { expires_at }');
    checkSpelling(terms, ['expires_at', 'approval']);
    const { expires_at, approval } = terms;
    // The server refuses other invalid values. These would reach it as null or not at all, which means the default.
    for (const [name, value] of Object.entries({ expires_at, approval })) {
      const isLost = value !== undefined && value !== null && [undefined, 'null'].includes(JSON.stringify(value));
      if (isLost) throw new RangeError(`${name} must not be ${String(value)}`);
    }
    return (await this.change<{ code: string }>('invite', channel, { on: true, expires_at, approval })).code;
  }

  async endInvite(channel: wk.Channel): Promise<void> {
    await this.change('invite', channel, { on: false });
  }

  /** What the holder of a code may know before joining. */
  preview(channel: wk.Channel, code: string): Promise<GroupPreview> {
    return this.context.post('/group/preview', channel, { code });
  }

  /** Also succeeds if the user is a member already. */
  async join(channel: wk.Channel, code: string): Promise<void> {
    await this.context.post('/group/join', channel, { code });
    this.sync.touchGroup({ channel, settings: true });
    this.sync.touch(channel);
  }

  /** `skipped_because` has a cause for each of those who were skipped. */
  async add(channel: wk.Channel, uids: string[]): Promise<{ skipped: string[]; skipped_because?: SkipCause[] }> {
    const { skipped, skipped_because } = await this.change<{ skipped: string[]; skipped_because?: SkipCause[] }>('add', channel, { uids });
    return { skipped, ...skipped_because && { skipped_because } };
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

  /** Only a room has a `slow_mode`, and only a group's owner changes `history`. */
  async settings(channel: wk.Channel, changes: Partial<GroupSettings> & { slow_mode?: number; history?: GroupHistory }): Promise<void> {
    if (![undefined, 'all', 'joined'].includes(changes.history)) throw new RangeError(`history must be 'all' or 'joined', not ${changes.history}`);
    await this.change('settings', channel, changes);
    if (changes.history) this.sync.historyIs(channel, changes.history, true);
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
