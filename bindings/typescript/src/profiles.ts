// Caches the names and pictures of people and groups, and keeps the links to uploaded pictures valid.
import type * as wk from 'wukongimjssdk';
import { ApiError } from './api.js';
import { Batch } from './batch.js';
import { type ChannelFields, type Context, LIVE, channelFields } from './context.js';
import { FILE_ID } from './files.js';

const FRESH_MS = 60_000; // No hint announces a person's new name.
const KEPT_MAX = 10_000;

export interface ProfileRow {
  /** Empty if there is none. Users choose it, so show it as text. */
  name: string;
  /** A URL or a file id. */
  avatar: string;
  extra: string;
  /** Only the back-end can change the name. */
  name_locked?: true;
}

export interface ChannelProfile extends ProfileRow {
  channel: wk.Channel;
  /** The avatar as a URL for an image, or empty. */
  logo: string;
}

export interface Link {
  file_id: string;
  url: string;
  expires_at: number;
}

interface Entry {
  channel: wk.Channel;
  row: ProfileRow;
  /** When `row` was requested; 0 if it has to be read. */
  readAt: number;
  link?: Link;
  /** `row` is from the device's cache. It is given without a request until the conversations have been read. */
  cached?: boolean;
  /** What the app was last given. Undefined until it asks. */
  shown?: ChannelProfile;
}

function expiring({ row, link }: Entry): boolean {
  return FILE_ID.test(row.avatar) && (link?.file_id !== row.avatar || link.expires_at * 1000 < Date.now() + 2 * FRESH_MS);
}

function profileOf({ channel, row, link }: Entry): ChannelProfile {
  const linked = link?.file_id === row.avatar ? link.url : '';
  return { channel, ...row, logo: /^https?:\/\//i.test(row.avatar) ? row.avatar : linked };
}

export class Profiles {
  /** By channel. A list can have a listener for each of its rows, and only one of them is concerned. */
  private readonly followers = new Map<string, Set<() => void>>();
  private synced = false;
  private readonly entries = new Map<string, Entry>();
  private readonly rows = new Batch(200, (entries: Entry[]) => this.readRows(entries));
  private readonly links = new Batch(100, (ids: string[]) => this.readLinks(ids));

  constructor(private readonly context: Context) {
    const readDue = (): void => this.entries.forEach((entry) => {
      if (entry.shown && (!entry.readAt || expiring(entry))) void this.resolve(entry);
    });
    const timer = setInterval(() => context.im.connectManager.connected() && readDue(), FRESH_MS);
    context.onClose(() => clearInterval(timer));
    if (context.visitor) context.on('room', readDue);
    context.on('synced', () => {
      this.synced = true;
      for (const entry of [...this.entries.values()].filter(({ cached }) => cached)) {
        entry.cached = false;
        if (entry.shown) void this.resolve(entry);
      }
    });
    context.onMessage(({ fromUID }) => this.renew(context.person(fromUID)));
    context.on('members', ({ channel, settings }) => settings && this.renew(channel, 0));
  }

  /** Never fails: without a response, it gives what is known. */
  async get(channel: wk.Channel, maxAgeMs?: number): Promise<ChannelProfile> {
    if (this.context.device) await this.context.device.loaded;
    return this.resolve(this.entry(channel), maxAgeMs);
  }

  /** What is known now, without a request. */
  known(channel: wk.Channel): ChannelProfile {
    return profileOf(this.entry(channel));
  }

  /** Tells the listener of each change of a profile that has been asked for. Returns a function that stops it. */
  follow(channel: wk.Channel, listener: () => void): () => void {
    const key = channel.getChannelKey();
    const listeners = this.followers.get(key) ?? new Set();
    this.followers.set(key, listeners.add(listener));
    return () => {
      if (listeners.delete(listener) && !listeners.size) this.followers.delete(key);
    };
  }

  /** What the device's cache keeps of a profile. */
  stored(channel: wk.Channel): { row: ProfileRow; link?: Link } | undefined {
    const entry = this.entries.get(channel.getChannelKey());
    return entry && { row: entry.row, link: entry.link };
  }

  restore(channel: wk.Channel, row: ProfileRow, link?: Link): void {
    const entry = this.entry(channel);
    if (!entry.readAt) Object.assign(entry, { row, cached: !this.synced, link: link && link.expires_at * 1000 > Date.now() ? link : undefined });
  }

  /** Takes a profile that came with a list. */
  put(channel: wk.Channel, row: ProfileRow | undefined, askedAt: number): void {
    if (!row) return;
    this.store(this.entry(channel), row, askedAt);
    this.renew(channel);
  }

  private renew(channel: wk.Channel, maxAgeMs?: number): void {
    const entry = this.entries.get(channel.getChannelKey());
    if (entry?.shown) void this.resolve(entry, maxAgeMs);
    else if (entry && maxAgeMs === 0) entry.readAt = 0;
  }

  private entry(channel: wk.Channel): Entry {
    const key = channel.getChannelKey();
    const entry = this.entries.get(key) ?? { channel, row: { name: '', avatar: '', extra: '' }, readAt: 0 };
    this.entries.delete(key);
    this.entries.set(key, entry);
    if (this.entries.size > KEPT_MAX) this.entries.delete(this.entries.keys().next().value as string);
    return entry;
  }

  // A slow response must not replace that of a later request. The clock may have been set back.
  private store(entry: Entry, { name = '', avatar = '', extra = '', name_locked }: ProfileRow, readAt: number): void {
    const row = { name, avatar, extra, ...name_locked && { name_locked } };
    if (readAt >= entry.readAt || entry.readAt > Date.now()) Object.assign(entry, { row, readAt, cached: false });
  }

  private async resolve(entry: Entry, maxAgeMs: number = FRESH_MS): Promise<ChannelProfile> {
    const asks = !entry.cached || maxAgeMs === 0;
    if (asks && Math.abs(Date.now() - entry.readAt) >= maxAgeMs) await this.rows.get(entry);
    if (asks && expiring(entry)) {
      const link = await this.links.get(entry.row.avatar);
      if (link?.file_id === entry.row.avatar) entry.link = link;
    }
    const { shown } = entry;
    const profile = entry.shown = profileOf(entry);
    if (JSON.stringify(shown) === JSON.stringify(profile)) return profile;
    this.followers.get(entry.channel.getChannelKey())?.forEach((listener) => listener());
    this.context.emit('profile', profile);
    return profile;
  }

  /** A visitor is told only what belongs to a room, and so asks about each joined one. The answers' lists are merged. */
  private async ask<T extends Record<string, object[]>>(path: string, body: object): Promise<Partial<T> | undefined> {
    const { visitor, joinedRooms } = this.context;
    if (!visitor) return this.request<T>(path, body);
    const answers = await Promise.all([...joinedRooms].map((id) => this.request<T>(path, { ...body, channel_id: id, channel_type: LIVE })));
    if (!answers.length || answers.includes(undefined)) return undefined;
    const merged: Record<string, object[]> = {};
    for (const answer of answers) {
      for (const [name, list] of Object.entries(answer as Record<string, object[]>)) merged[name] = (merged[name] ?? []).concat(list);
    }
    return merged as T;
  }

  /** An empty object if the server does not offer the route, and undefined after a temporary failure. */
  private async request<T>(path: string, body: object): Promise<Partial<T> | undefined> {
    try {
      return this.context.closed ? undefined : await this.context.post<T>(path, null, body, 3);
    } catch (error) {
      if (error instanceof ApiError && !error.temporary) return {};
      this.context.emit('error', error);
      return undefined;
    }
  }

  private async readRows(entries: Entry[]): Promise<void[]> {
    const isPerson = (channel: wk.Channel): boolean => channel.channelType === this.context.sdk.ChannelTypePerson;
    const askedAt = Date.now();
    const channels = entries.map(({ channel }) => channel).filter(({ channelID }) => channelID);
    const uids = channels.filter(isPerson).map(({ channelID }) => channelID);
    // A server may show only the people in the user's chats, and it cannot know which rooms are among those.
    const rooms = uids.length ? [...this.context.joinedRooms].map((id) => ({ channel_id: id, channel_type: LIVE })) : [];
    const answer = await this.ask<{ users: (ProfileRow & { uid: string })[]; channels: (ProfileRow & ChannelFields)[] }>(
      '/profiles', { uids, channels: [...channels.filter((channel) => !isPerson(channel)).map(channelFields), ...rooms].slice(0, 200) });
    return entries.map((entry) => {
      const { channelID: id, channelType: type } = entry.channel;
      const row = isPerson(entry.channel) ? answer?.users?.find(({ uid }) => uid === id)
        : answer?.channels?.find((one) => one.channel_id === id && one.channel_type === type);
      if (answer) this.store(entry, row ?? entry.row, askedAt);
      else entry.readAt = 0;
    });
  }

  private async readLinks(ids: string[]): Promise<(Link | undefined)[]> {
    const answer = await this.ask<{ links: Link[] }>('/file/links', { file_ids: ids, avatar: true });
    return ids.map((id) => answer?.links?.find((link) => link.file_id === id));
  }
}
