// What a page draws beside its timelines, in the timeline's form: `subscribe` and `getSnapshot`. A snapshot is immutable,
// and stays the same object until something in it changes. Nothing is requested or followed without a subscriber.
import type * as wk from 'wukongimjssdk';
import { ApiError } from './api.js';
import type { Channels, Member } from './channels.js';
import type { ConnectionState, Context } from './context.js';
import { ConversationList, type ConversationSnapshot } from './conversation_list.js';
import type { Unread } from './device.js';
import type { GroupInfo, Groups } from './groups.js';
import type { ChannelProfile, Profiles } from './profiles.js';
import { followReceipts } from './receipts.js';
import type { Sending } from './sending.js';
import { type TimelineMessage, nextSnapshot } from './snapshot.js';
import type { Sync } from './sync.js';
import type { Typing } from './typing.js';

const KEPT_MAX = 10_000;
const RETRY_MS = 3000;
const TIMER_MAX_MS = 2 ** 31 - 1;

export interface Observable<T> {
  /** Returns a function that removes the listener. */
  readonly subscribe: (listener: () => void) => () => void;
  readonly getSnapshot: () => T;
}

export type { ConversationSnapshot };

export interface Loaded<T> {
  /** Undefined until it has been read, and when the server refuses it. */
  readonly value?: T;
  /** Why the last read failed. */
  readonly error?: unknown;
}

type Stop = () => void;

/** Returns `before` if it says the same. */
function unlessSame<T>(before: T | undefined, next: T): T {
  return JSON.stringify(before) === JSON.stringify(next) ? before as T : Object.freeze(next);
}

/** `follow` calls its argument whenever `read` may give something else. The changes of one turn make one notification. */
function observable<T>(context: Context, read: (before?: T) => T, follow: (changed: () => void) => Stop[]): Observable<T> {
  const listeners: (() => void)[] = [];
  let stops: Stop[] = [];
  let snapshot: T | undefined;
  let told: T | undefined;
  let [current, scheduled] = [false, false];
  const getSnapshot = (): T => {
    // After `close`, the SDK's objects belong to the next user.
    if (!current && (!context.closed || snapshot === undefined)) snapshot = read(snapshot);
    current = stops.length > 0;
    return snapshot as T;
  };
  const changed = (): void => {
    current = false;
    if (scheduled) return;
    scheduled = true;
    void Promise.resolve().then(() => {
      scheduled = false;
      if (getSnapshot() === told) return;
      told = snapshot;
      context.notify(listeners);
    });
  };
  const stop = (): void => {
    stops.splice(0).forEach((one) => one());
    current = false;
  };
  const subscribe = (listener: () => void): Stop => {
    const call = (): void => listener();
    if (listeners.push(call) === 1 && !context.closed) {
      told = getSnapshot();
      stops = [...follow(changed), context.onClose(stop)];
    }
    return () => {
      if (listeners.includes(call)) listeners.splice(listeners.indexOf(call), 1);
      if (!listeners.length) stop();
    };
  };
  return { subscribe, getSnapshot };
}

interface Sources {
  sync: Sync;
  profiles: Profiles;
  groups: Groups;
  channels: Channels;
  typing: Typing;
  sending: Sending;
}

/** The same call gives the same object, so a component can make it while it renders. */
export class Observe {
  private readonly made = new Map<string, Observable<unknown>>();
  private link: ConnectionState = Object.freeze({ state: 'connecting' });

  constructor(private readonly context: Context, private readonly sources: Sources) {
    context.on('connection', (link) => { this.link = unlessSame(this.link, { ...link }); });
  }

  connection(): Observable<ConnectionState> {
    return this.once('connection', () => observable(this.context, () => this.link, (changed) => [this.context.on('connection', changed)]));
  }

  /** Pinned conversations first, then the newest. */
  conversations(): Observable<readonly ConversationSnapshot[]> {
    const { context, context: { outbox, im: { conversationManager } } } = this;
    return this.once('conversations', () => {
      const list = new ConversationList(this.sources.sync.conversations);
      return this.withMutes<readonly ConversationSnapshot[]>((before) => list.read(context.closed ? [] : conversationManager.conversations, before), (changed) => {
        const noted = ({ channel }: { channel: wk.Channel }): void => {
          list.note(channel);
          changed();
        };
        conversationManager.addConversationListener(noted);
        outbox.push(noted);
        this.sources.sync.prefetch();
        return [list.follow(), () => conversationManager.removeConversationListener(noted), () => outbox.splice(outbox.indexOf(noted), 1),
          context.on('answer', noted)];
      });
    });
  }

  /** The messages of all chats that wait or have failed, oldest first, as a timeline gives them. */
  unsent(): Observable<readonly TimelineMessage[]> {
    const { context, context: { outbox, im: { chatManager } }, sources: { sending } } = this;
    const state = { hasOlder: false, hasNewer: false, firstUnread: 0 };
    const read = (before?: readonly TimelineMessage[]): readonly TimelineMessage[] => nextSnapshot(before && { ...state, messages: before },
      sending.list().map((message) => ({ message, reason: sending.reason(message), uploadProgress: sending.progress(message) })), state).messages;
    return this.once('unsent', () => observable(context, read, (changed) => {
      chatManager.addMessageListener(changed);
      outbox.push(changed);
      return [() => chatManager.removeMessageListener(changed), () => outbox.splice(outbox.indexOf(changed), 1), context.on('upload', changed)];
    }));
  }

  /** The sum of the conversations, so it costs no request. It is `partial` until the server's list has been read. */
  unread(): Observable<Readonly<Unread>> {
    const { context, context: { im: { conversationManager } }, sources: { sync } } = this;
    const read = (before?: Unread): Unread =>
      unlessSame(before, context.closed ? { total: 0, muted: 0, partial: true } : { ...sync.conversations.total(), partial: !sync.history.started });
    return this.once('unread', () => this.withMutes<Unread>(read, (changed) => {
      conversationManager.addConversationListener(changed);
      sync.prefetch();
      return [context.on('synced', changed), () => conversationManager.removeConversationListener(changed)];
    }));
  }

  /** Each member's read position, by uid. */
  reads(channel: wk.Channel): Observable<Loaded<ReadonlyMap<string, number>>> {
    const { context, sources: { sync: { history } } } = this;
    return this.once(`reads ${channel.getChannelKey()}`, () => {
      let state: Loaded<ReadonlyMap<string, number>> = Object.freeze({});
      return observable(context, () => state, (changed) => followReceipts(context, history, channel, state, (next) => {
        state = Object.freeze(next);
        changed();
      }));
    });
  }

  /** The fields are empty until the profile is known. */
  profile(channel: wk.Channel): Observable<ChannelProfile> {
    const { context, sources: { profiles } } = this;
    return this.once(`profile ${channel.getChannelKey()}`, () => observable<ChannelProfile>(context,
      (before) => unlessSame(before, profiles.known(channel)), (changed) => {
        const read = (): void => void profiles.get(channel).then(changed);
        read();
        return [profiles.follow(channel, changed), context.on('synced', read)];
      }));
  }

  group(channel: wk.Channel): Observable<Loaded<GroupInfo>> {
    return this.once(`group ${channel.getChannelKey()}`, () => this.loaded(channel, () => this.sources.groups.info(channel)));
  }

  members(channel: wk.Channel): Observable<Loaded<readonly Member[]>> {
    return this.once(`members ${channel.getChannelKey()}`, () => this.loaded(channel, () => this.sources.channels.members(channel)));
  }

  /** The uids of those who are typing. */
  typing(channel: wk.Channel): Observable<readonly string[]> {
    return this.once(`typing ${channel.getChannelKey()}`, () => observable<readonly string[]>(this.context,
      (before) => unlessSame(before, this.sources.typing.uids(channel)), (changed) => [this.context.on('typing', changed)]));
  }

  private once<T>(key: string, make: () => Observable<T>): Observable<T> {
    const one = this.made.get(key) as Observable<T> | undefined ?? make();
    this.made.delete(key);
    if (this.made.set(key, one).size > KEPT_MAX) this.made.delete(this.made.keys().next().value as string);
    return one;
  }

  /** An observable that is also read again when a mute ends, which nothing announces. */
  private withMutes<T>(read: (before?: T) => T, follow: (changed: () => void) => Stop[]): Observable<T> {
    let timer: ReturnType<typeof setTimeout> | undefined;
    let tell: (() => void) | undefined;
    const watchMutes = (): void => {
      const ms = tell ? this.sources.sync.conversations.nextUnmute() - Date.now() : Infinity;
      clearTimeout(timer);
      if (ms < Infinity) timer = setTimeout(() => tell?.(), Math.min(ms, TIMER_MAX_MS));
    };
    return observable<T>(this.context, (before) => {
      watchMutes();
      return read(before);
    }, (changed) => {
      tell = changed;
      watchMutes();
      return [...follow(changed), () => {
        tell = undefined;
        watchMutes();
      }];
    });
  }

  /** Reads at first and after each change of the group. One read is on its way at a time, so the last answer is the newest. */
  private loaded<T>(channel: wk.Channel, load: () => Promise<T>): Observable<Loaded<T>> {
    const { context } = this;
    let state: Loaded<T> = Object.freeze({});
    return observable(context, () => state, (changed) => {
      let [reading, again, stopped] = [false, false, false];
      let timer: ReturnType<typeof setTimeout> | undefined;
      const read = async (): Promise<void> => {
        again = reading;
        if (reading) return;
        reading = true;
        clearTimeout(timer);
        const next: Loaded<T> = await load().then((value) => ({ value }), (error) => {
          const refused = error instanceof ApiError && !error.temporary;
          if (!refused && !stopped) timer = setTimeout(read, RETRY_MS);
          return { value: refused ? undefined : state.value, error };
        });
        reading = false;
        if (stopped) return;
        state = unlessSame(state, next);
        changed();
        if (again) void read();
      };
      // A user who is removed gets no hint about the group, but loses its conversation.
      const listed = (conversation: wk.Conversation, action: wk.ConversationAction): void => {
        const { add, remove } = context.sdk.ConversationAction;
        if (channel.isEqual(conversation.channel) && action === (state.error ? add : remove)) void read();
      };
      context.im.conversationManager.addConversationListener(listed);
      void read();
      return [context.on('group', (one) => channel.isEqual(one) && void read()), () => {
        context.im.conversationManager.removeConversationListener(listed);
        stopped = true;
        clearTimeout(timer);
      }];
    });
  }
}
