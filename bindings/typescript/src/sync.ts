// Decides when to catch up: after each connect, on hints, and periodically because hints can be lost.
import type * as wk from 'wukongimjssdk';
import type { ChangesEvent } from './changes.js';
import type { ChannelFields, Context } from './context.js';
import { Conversations } from './conversations.js';
import type { GroupChange } from './groups.js';
import { History } from './history.js';
import { Marks } from './marks.js';
import { type MessageRow, toMessage } from './messages.js';
import type { Profiles } from './profiles.js';

const POLL_MS = 60_000;
const CHANGES_MAX = 1000; // With more, the member list is read again.
const RETRY_MS = 3000;
const HINT_MS = 200; // Gathers the hints of a busy group, which keeps within the user's rate limit.
// When messages keep changing, the list follows three times at once, and then at this interval.
const [LIST_PAUSE_MS, LIST_BURST] = [3000, 3];

type Hint = ChannelFields & Pick<GroupChange, 'members'> & ChangesEvent & { member_count?: number; removed?: boolean; history?: string };

/** Channels that wait for some work. */
class Pending extends Map<string, wk.Channel> {
  add(channel: wk.Channel): void {
    this.set(channel.getChannelKey(), channel);
  }

  take(): wk.Channel[] {
    const all = [...this.values()];
    this.clear();
    return all;
  }

  /** Channels that are added meanwhile, or whose work fails, are pending again. */
  async process(channels: wk.Channel[], work: () => Promise<void>): Promise<void> {
    channels.forEach((channel) => this.delete(channel.getChannelKey()));
    try {
      await work();
    } catch (error) {
      channels.forEach((channel) => this.add(channel));
      throw error;
    }
  }
}

export class Sync {
  readonly history: History;
  readonly conversations: Conversations;
  /** Joined rooms. They are polled, because a leader may die before it has announced a removal. */
  readonly rooms = new Pending();
  /** Told at each periodic catch-up. */
  readonly pollListeners: (() => void)[] = [];
  /** Run at the end of each complete catch-up, before the next one starts. One that fails repeats the catch-up. */
  readonly lastSteps: (() => Promise<void>)[] = [];
  private readonly marks: Marks;
  private readonly staleRows = new Pending();
  private readonly staleHistory = new Pending();
  /** Their rows have changed for a reason that needs no read of the cursor. */
  private readonly staleRowsOnly = new Pending();
  /** They become such rows when the list's pause is over. */
  private readonly pausedRows = new Pending();
  /** They may lack messages, but no changes. */
  private readonly staleMessages = new Pending();
  /** Those of `staleRowsOnly` that are being read. */
  private readingRowsOnly = new Set<string>();
  private pauseTimer?: ReturnType<typeof setTimeout>;
  /** When the burst is available in full again. */
  private burstAt = 0;
  private readonly staleGroups = new Map<string, GroupChange>();
  /** Groups that the app has read since it was last told to read them again. */
  private readonly readGroups = new Pending();
  /** The setting `history` of the groups for which it is known. */
  private readonly histories = new Map<string, { channel: wk.Channel; history: string }>();
  private queue: Promise<unknown> = Promise.resolve();
  private timer?: ReturnType<typeof setTimeout>;
  private due = Infinity;
  private listedAt = 0;
  private unresolved = false;
  private prefetched = false;
  private connects = 0;
  private syncedConnects = 0;

  constructor(private readonly context: Context, profiles: Profiles, private readonly commands: boolean) {
    const { config, eventManager } = context.im;
    const hinted = (event: wk.WKEvent): void => this.hinted(event, event.dataJson);
    this.history = new History(context, (channel) => this.catchUp(channel));
    this.history.expiry.listeners.push(({ channel, messages }) => { // The preview and the unread count may have changed.
      if (!context.isRoom(channel) && messages.some(({ messageSeq }) => messageSeq)) this.touch(channel);
    });
    this.conversations = new Conversations(context, profiles, {
      changed: (channel, row) => {
        const moved = this.history.listed(channel, row);
        (this.readingRowsOnly.has(channel.getChannelKey()) && !moved ? this.staleMessages : this.staleHistory).add(channel);
      },
      unresolved: (channel) => {
        this.unresolved = true;
        this.staleRows.add(channel);
      },
      outdated: (channel) => this.touchRow(channel),
      reset: () => this.history.rewind(),
    });
    this.marks = new Marks(context, this.conversations, { serial: (work) => this.serial(work), outdated: (channel) => this.touchRow(channel) });
    context.replace(config.provider, 'syncConversationsCallback', async () => {
      await this.serial(() => this.list());
      context.checkOpen();
      this.schedule(0);
      return this.conversations.sorted();
    });
    context.on('connection', ({ state }) => {
      if (state !== 'online') return;
      this.connects++;
      this.readGroups.forEach((channel) => this.touchGroup({ channel, settings: true }));
      this.schedule(0);
    });
    eventManager.addEventListener(hinted);
    context.onClose(() => {
      eventManager.removeEventListener(hinted);
      clearTimeout(this.timer);
      clearTimeout(this.pauseTimer);
    });
  }

  /** Reads the list while the first connect is under way, which takes four round trips. If that fails, the connect reads it. */
  prefetch(): void {
    if (this.connects || this.prefetched) return;
    this.prefetched = true;
    this.serial(async () => {
      if (!this.context.closed && !this.listedAt) await this.list(1);
    }).catch(() => undefined);
  }

  /** Reads a channel's conversation and updates again soon. */
  touch(channel: wk.Channel): void {
    (this.context.isRoom(channel) ? this.staleHistory : this.staleRows).add(channel);
    this.schedule(HINT_MS);
  }

  /** Reads only the conversation again soon. */
  touchRow(channel: wk.Channel, ms: number = HINT_MS): void {
    if (this.context.isRoom(channel)) return;
    this.staleRowsOnly.add(channel);
    this.schedule(ms);
  }

  /** Moves the read position. With a cache, that waits for the connection. */
  read(channel: wk.Channel, seq: number, canWait = false): Promise<void> {
    return this.context.device?.read(channel, seq, canWait) ?? this.postRead(channel, seq, canWait);
  }

  postRead(channel: wk.Channel, seq: number, canWait = false): Promise<void> {
    return this.marks.post(channel, seq, canWait);
  }

  /** Follows the user's own change of a message. In a room, the server's event brings it. */
  changed(channel: wk.Channel): void {
    if (!this.rooms.has(channel.getChannelKey())) this.touch(channel);
  }

  /** Announces a change of the group soon. */
  touchGroup({ channel, members, count, settings }: GroupChange): void {
    const before: GroupChange = this.staleGroups.get(channel.getChannelKey()) ?? { channel, members: [], settings };
    const merged = members && before.members && new Map([...before.members, ...members].map((one) => [one.uid, one]));
    const known = merged && merged.size <= CHANGES_MAX && !merged.get(this.context.im.config.uid as string)?.removed;
    this.staleGroups.set(channel.getChannelKey(), !known ? { channel, settings: true }
      : { channel, members: [...merged.values()], count: count ?? before.count, settings: settings || before.settings });
    this.schedule(HINT_MS);
  }

  /** Announces the group after the next connect, because no hints arrive without a connection. */
  followGroup(channel: wk.Channel): void {
    this.readGroups.add(channel);
  }

  /** Takes a group's setting `history`. A change leaves the update cursor as it is, so the app is told to reload. */
  historyIs(channel: wk.Channel, history: string, changed: boolean): void {
    const before = this.histories.get(channel.getChannelKey())?.history;
    this.histories.set(channel.getChannelKey(), { channel, history });
    if (!changed && (before ?? history) === history) return;
    this.history.reset(channel);
    this.touch(channel);
  }

  /** The groups whose setting `history` is known, and whose messages the app has loaded. */
  knownHistories(): wk.Channel[] {
    return [...this.histories.values()].map(({ channel }) => channel).filter((channel) => this.history.loaded(channel));
  }

  /** A room's events are announced as a group's only to an app that has read the room as a group. */
  touchIfFollowed(channel: wk.Channel): void {
    if (this.readGroups.has(channel.getChannelKey())) this.touchGroup({ channel, members: [], settings: true });
  }

  private hinted({ type, id }: wk.WKEvent, data: Hint): void {
    if (!/^((message|channel|conversation|group)_updated|messages_changed)$/.test(type) || !data?.channel_id) return;
    const { members, member_count: count } = data;
    const channel = new this.context.sdk.Channel(data.channel_id, data.channel_type);
    if (type === 'group_updated' && data.history) this.historyIs(channel, data.history, true);
    if (type === 'group_updated') return this.touchGroup({ channel, members, count, settings: !members?.length });
    if (type === 'messages_changed') return this.history.changes.receive(channel, data);
    if (type === 'conversation_updated' && /^read:\d+$/.test(id)) return this.marks.hinted(channel, Number(id.split(':')[1]));
    if (type === 'conversation_updated') return this.touchRow(channel);
    if (type === 'message_updated' || data.removed) this.pauseRow(channel);
    if (id !== 'carried' && this.history.shown.has(channel)) this.catchUp(channel);
  }

  private pauseRow(channel: wk.Channel): void {
    this.pausedRows.add(channel);
    if (this.pauseTimer !== undefined) return;
    const owedMs = Math.min(Math.max(this.burstAt - Date.now(), 0), LIST_BURST * LIST_PAUSE_MS); // The clock may have been set.
    this.burstAt = Date.now() + owedMs + LIST_PAUSE_MS;
    this.pauseTimer = setTimeout(() => {
      this.pauseTimer = undefined;
      this.pausedRows.take().forEach((one) => this.touchRow(one, 0));
    }, Math.max(HINT_MS, owedMs - (LIST_BURST - 1) * LIST_PAUSE_MS));
  }

  private async refreshRows(stale: wk.Channel[]): Promise<void> {
    const rowsOnly = this.staleRowsOnly.take().filter((channel) => !this.staleRows.has(channel.getChannelKey()));
    const rows = [...stale, ...rowsOnly];
    this.readingRowsOnly = new Set(rowsOnly.map((channel) => channel.getChannelKey()));
    await this.staleRows.process(rows, () => this.conversations.refresh(rows)).finally(() => this.readingRowsOnly.clear());
  }

  private catchUp(channel: wk.Channel): void {
    this.staleHistory.add(channel);
    this.schedule(HINT_MS);
  }

  // One at a time, so that an older response never overwrites a newer one.
  private serial(work: () => Promise<void>): Promise<void> {
    const result = this.queue.then(work);
    this.queue = result.catch(() => undefined);
    return result;
  }

  private schedule(ms: number): void {
    // Timers stand still while the device sleeps, so one that is overdue may have most of its wait before it.
    const isOverdue = this.timer !== undefined && Date.now() > this.due;
    if (this.context.closed || (Date.now() + ms >= this.due && !isOverdue)) return;
    clearTimeout(this.timer);
    this.due = Date.now() + (isOverdue ? 0 : ms);
    this.timer = setTimeout(() => {
      this.timer = undefined;
      this.serial(() => this.run()).catch((error) => {
        this.context.emit('error', error);
        this.schedule(RETRY_MS);
      });
    }, isOverdue ? 0 : ms);
  }

  private async list(tries?: number): Promise<void> {
    if (this.context.device) await this.context.device.loaded; // The server's list replaces the cached one.
    if (!this.context.visitor) await this.conversations.list(tries);
    this.history.started = true;
    this.listedAt = Date.now();
  }

  private async run(): Promise<void> {
    const { connects, context } = this;
    const reconnected = connects !== this.syncedConnects;
    this.due = Infinity;
    if (!context.im.connectManager.connected() || context.closed) return;
    this.unresolved = false;
    for (const [key, change] of [...this.staleGroups]) {
      this.staleGroups.delete(key);
      if (!change.members) this.readGroups.delete(key);
      context.emit('members', change);
      context.emit('group', change.channel);
    }
    const rows = [...this.staleRows.values()];
    const polls = Date.now() - this.listedAt >= POLL_MS;
    if (polls) {
      this.rooms.forEach((channel) => this.staleHistory.add(channel));
      context.notify(this.pollListeners);
    }
    if (reconnected || polls) await this.list();
    if (!context.visitor) await this.refreshRows(rows);
    if (reconnected) this.history.unlisted().forEach((channel) => this.staleHistory.add(channel));
    await this.history.fillShortGaps([...new Map([...this.staleHistory, ...this.staleMessages]).values()]);
    // A channel that fails goes to the end, so that it cannot hold up the others.
    for (const channel of [...this.staleHistory.values()]) {
      await this.staleHistory.process([channel], () => this.history.catchUp(channel));
    }
    for (const channel of [...this.staleMessages.values()]) {
      await this.staleMessages.process([channel], () => this.history.catchUp(channel, false));
    }
    for (const step of this.unresolved ? [] : this.lastSteps) await step();
    if (reconnected && this.commands) await this.fetchCommands();
    if (reconnected && !this.unresolved) {
      this.syncedConnects = connects;
      context.emit('synced', undefined);
    }
    this.schedule(this.unresolved ? RETRY_MS : POLL_MS);
  }

  private async fetchCommands(): Promise<void> {
    const { context } = this;
    for (;;) {
      const rows = await context.post<(MessageRow & ChannelFields)[]>('/message/sync', null);
      if (!rows.length) return;
      for (const row of rows) {
        context.checkOpen();
        const channel = new context.sdk.Channel(row.channel_id, row.channel_type);
        context.im.chatManager.notifyCMDListeners(toMessage(context, channel, row));
      }
      await context.post('/message/syncack', null, { last_message_seq: rows[rows.length - 1].message_seq });
    }
  }
}
