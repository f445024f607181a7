// What a viewer needs to know of a joined room: its settings, and whether and when they may write. The state is read
// once after each join, and only if the app watches it. From then on the server's events carry every change, so that
// a large audience asks for nothing. An event that arrives during the request wins over its answer.
import type * as wk from 'wukongimjssdk';
import { ApiError, backoffMs } from './api.js';
import { type Context, LIVE } from './context.js';
import type { GroupSettings, Role } from './groups.js';
import type { ProfileRow, Profiles } from './profiles.js';
import type { Sync } from './sync.js';

const MUTED_MS = 60_000;

export interface RoomStatus extends ProfileRow, Pick<GroupSettings, 'who_sends'> {
  /** The room's notice. Admins choose it, so show it as text. */
  extra: string;
  /** Seconds between two messages of a user; 0 is off. */
  slow_mode: number;
  /** The user's own. */
  role: Role;
  /** The user's own, in Unix seconds; 0 is off and -1 is always. */
  mute_until: number;
  /** When the slow mode lets the user write again, as a value of `Date.now()`. It may be 0 or in the past. */
  nextSendAt: number;
}

type Settings = Pick<RoomStatus, 'name' | 'avatar' | 'extra' | 'slow_mode' | 'who_sends'>;
type Standing = Pick<RoomStatus, 'role' | 'mute_until'>;

interface Watch {
  channel: wk.Channel;
  listeners: ((status: RoomStatus) => void)[];
  status?: RoomStatus;
  /** The changes since the latest request began. Undefined without one. */
  meanwhile?: Partial<RoomStatus>;
  timer?: ReturnType<typeof setTimeout>;
}

function settingsOf({ name = '', avatar = '', extra = '', slow_mode = 0, who_sends }: Settings): Settings {
  return { name, avatar, extra, slow_mode, who_sends };
}

function standingOf({ role, mute_until }: Standing): Standing {
  return { role, mute_until };
}

export class RoomStatuses {
  private readonly watches = new Map<string, Watch>();

  constructor(private readonly context: Context, private readonly sync: Sync, private readonly profiles: Profiles) {
    const { eventManager } = context.im;
    const told = ({ type, dataJson }: wk.WKEvent): void => this.told(type, dataJson);
    eventManager.addEventListener(told);
    context.on('room', ({ channel, state }) => state === 'joined' && this.refresh(channel));
    context.onMessage((message) => message.send && message.messageSeq && this.written(message));
    context.outbox.push((message) => this.written(message));
    context.onClose(() => {
      eventManager.removeEventListener(told);
      this.watches.forEach(({ timer }) => clearTimeout(timer));
    });
  }

  watch(id: string, listener: (status: RoomStatus) => void): () => void {
    const watch: Watch = this.watches.get(id) ?? { channel: new this.context.sdk.Channel(id, LIVE), listeners: [] };
    const call = (status: RoomStatus): void => listener(status);
    this.watches.set(id, watch);
    if (watch.listeners.push(call) === 1) this.refresh(watch.channel);
    else if (watch.status) this.context.notify([call], watch.status);
    return () => {
      if (!watch.listeners.includes(call)) return;
      watch.listeners.splice(watch.listeners.indexOf(call), 1);
      if (watch.listeners.length) return;
      clearTimeout(watch.timer);
      this.watches.delete(id);
    };
  }

  /** Reads the state of a watched room again. Any other channel is ignored. */
  refresh(channel: wk.Channel): void {
    const watch = this.find(channel);
    if (watch) void this.read(watch, 0);
  }

  private find({ channelID, channelType }: wk.Channel): Watch | undefined {
    return channelType === LIVE ? this.watches.get(channelID) : undefined;
  }

  private async read(watch: Watch, failures: number): Promise<void> {
    const { context } = this;
    clearTimeout(watch.timer);
    if (context.closed || !context.joinedRooms.has(watch.channel.channelID)) return;
    const meanwhile = watch.meanwhile = {};
    const current = (): boolean => watch.meanwhile === meanwhile && watch.listeners.length > 0 && !context.closed;
    try {
      const info = await context.post<Settings & Standing & { slow_mode_left_ms?: number }>('/group/info', watch.channel, {}, 1);
      if (!current()) return;
      const nextSendAt = info.slow_mode_left_ms ? Date.now() + info.slow_mode_left_ms : 0;
      const status = { ...settingsOf(info), ...standingOf(info), nextSendAt, ...meanwhile };
      watch.meanwhile = undefined;
      this.profiles.put(watch.channel, status, Date.now());
      this.publish(watch, status);
    } catch (error) {
      if (!current()) return;
      watch.meanwhile = undefined;
      if (!context.im.connectManager.connected()) return; // The next join reads it.
      if (error instanceof ApiError && error.temporary) this.readLater(watch, backoffMs(failures), failures + 1);
      // A viewer who may no longer read the room hears of that through the event `room`.
      if (!failures && (error as ApiError).code !== 'channel_not_accessible') context.emit('error', error);
    }
  }

  private readLater(watch: Watch, ms: number, failures: number): void {
    clearTimeout(watch.timer);
    watch.timer = setTimeout(() => this.read(watch, failures), ms);
  }

  private told(type: string, data?: Settings & Standing & { channel_id?: string }): void {
    if ((type !== 'room_updated' && type !== 'room_member') || !data?.channel_id) return;
    const channel = new this.context.sdk.Channel(data.channel_id, LIVE);
    const watch = this.find(channel);
    const before = watch?.status;
    if (type === 'room_updated') this.profiles.put(channel, data, Date.now());
    this.sync.touchIfFollowed(channel);
    if (!watch) return;
    this.change(watch, type === 'room_updated' ? settingsOf(data) : standingOf(data));
    // The read after the join can have failed for good.
    if (!before && !watch.meanwhile) this.refresh(channel);
    // Only the server knows what another period makes of a wait that has begun.
    if (before && before.nextSendAt > Date.now() && watch.status?.slow_mode !== before.slow_mode) this.refresh(channel);
  }

  /** A stored message starts the wait. A refusal suggests that the state is out of date. */
  private written({ channel, status }: wk.Message): void {
    const { Normal, Fail } = this.context.sdk.MessageStatus;
    const watch = this.find(channel);
    if (!watch || (status !== Normal && status !== Fail)) return;
    if (status === Fail || !watch.status) this.refresh(channel);
    else this.change(watch, { nextSendAt: Date.now() + watch.status.slow_mode * 1000 });
  }

  private change(watch: Watch, changes: Partial<RoomStatus>): void {
    if (watch.meanwhile) Object.assign(watch.meanwhile, changes);
    if (watch.status) this.publish(watch, { ...watch.status, ...changes });
  }

  private publish(watch: Watch, next: RoomStatus): void {
    const status = { ...next, nextSendAt: next.slow_mode && next.role === 'member' ? next.nextSendAt : 0 };
    // The event that ends a mute can be lost, and a muted user sends nothing whose refusal would show that.
    if (status.mute_until < 0 || status.mute_until * 1000 > Date.now() + MUTED_MS) this.readLater(watch, MUTED_MS, 0);
    if (JSON.stringify(status) === JSON.stringify(watch.status)) return;
    watch.status = Object.freeze(status);
    this.context.notify(watch.listeners, watch.status);
  }
}
