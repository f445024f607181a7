// What the parts of one installation share: the SDK, the API, events and clean-up.
import type * as wk from 'wukongimjssdk';
import { type ClientApi, retrying } from './api.js';
import { Blocks } from './blocks.js';
import type { Device } from './device.js';
import type { GroupChange } from './groups.js';
import { type Platform, fetchPlatform } from './platform.js';
import type { ChannelProfile } from './profiles.js';
import type { RoomState } from './rooms.js';
import { Slots, TRANSFERS_EACH_WAY } from './slots.js';
import type { SocketRequests } from './socket_requests.js';
import { type AnswerChange, type StreamChange, Streams } from './streams.js';

export const LIVE = 9;

/** The SDK's module: `import * as sdk from 'wukongimjssdk'`. */
export type Sdk = Omit<typeof wk, 'default'>;

export interface ConnectionState {
  /** After `kicked` and `failed`, nothing is retried until `connect()` is called. */
  state: 'connecting' | 'online' | 'waiting' | 'kicked' | 'failed';
  /** The protocol's reason code, with `kicked` and `failed`, and with `waiting` if the server has refused the login for now. */
  reason?: number;
  /** The server's words, with `kicked`, if it gave any. */
  text?: string;
  /** Until the next attempt, with `waiting`. */
  seconds?: number;
}

/** Changes to a channel whose history the app has loaded. */
export interface Update {
  channel: wk.Channel;
  /** Messages that were edited, recalled or reacted to, or whose stream ended, as they are now. */
  messages: wk.Message[];
  deletedSeqs: number[];
  /** All messages up to this one are gone, for example because the user cleared the chat. */
  deletedToSeq: number;
  /** Members' read positions that have changed. */
  reads: Map<string, number>;
  /** Too much has changed to tell: discard the channel's messages and load them again. */
  reset: boolean;
}

export interface Events {
  connection: ConnectionState;
  /** The conversations are current and missed messages have been delivered, after each connect. */
  synced: undefined;
  update: Update;
  /** A profile that the app has asked for has arrived or changed. */
  profile: ChannelProfile;
  /** The members, roles, mutes or settings of a group may have changed. */
  group: wk.Channel;
  /** A streamed answer has grown or ended. */
  stream: StreamChange;
  /** Any lane of a streamed answer has changed, or its state. */
  answer: AnswerChange;
  /** Comes with each `group` event, and says what has changed. */
  members: GroupChange;
  /** A room has been joined, also after a reconnect, or the server has ended that. */
  room: RoomState;
  /** Everybody who is typing in the channel now. */
  typing: { channel: wk.Channel; uids: string[] };
  /** This tab has sent more of a message's file. `progress` goes from 0 to 1, and begins again if the upload does. */
  upload: { channel: wk.Channel; message: wk.Message; progress: number };
  /** An upload, the store or a listener failed, or background work that will be tried again. After `close`, a message failed. */
  error: unknown;
}

export class Context {
  readonly im: wk.WKSDK;
  private readonly listeners: { [K in keyof Events]: ((detail: Events[K]) => void)[] } =
    { connection: [], synced: [], update: [], profile: [], group: [], members: [], stream: [], answer: [], room: [], typing: [], upload: [], error: [] };
  private readonly undo: (() => void)[] = [];
  /** Told when an unsent message changes its status or is given up. */
  readonly outbox: ((message: wk.Message) => void)[] = [];
  /** Told when the socket is given up because the network has gone silent. */
  readonly silenceListeners = new Set<() => void>();
  /** `Date.now()` by the server's clock, as far as that is known. */
  serverTime = (): number => Date.now();
  /** The live channels that have proved to be rooms. One that was left stays, for late messages and open timelines. */
  readonly roomIds = new Set<string>();
  readonly joinedRooms = new Set<string>();
  /** The rooms whose messages stay on the page when the server refuses to read them, as it does once they are closed. */
  readonly transcripts = new Set<string>();
  readonly blocks: Blocks = new Blocks(this);
  /** Only in a browser. */
  readonly page?: Document = typeof document === 'undefined' ? undefined : document;
  /** Only a browser is short of connections. */
  readonly uploads: Slots = new Slots(this.page ? TRANSFERS_EACH_WAY : Infinity);
  /** The chats that are listed or have been opened. */
  knownChats = (): wk.Channel[] => [];
  /** Only with the option `cache`. */
  device?: Device;
  /** Only without the options `fetch` and `platform`. */
  socketRequests?: SocketRequests;
  closed = false;
  readonly streams: Streams = new Streams(this);

  constructor(readonly sdk: Sdk, readonly api: ClientApi, readonly visitor: boolean, private readonly given?: Platform) {
    this.im = sdk.WKSDK.shared();
  }

  get platform(): Platform {
    return this.given ?? fetchPlatform();
  }

  on<K extends keyof Events>(name: K, listener: (detail: Events[K]) => void): () => void {
    const listeners: ((detail: Events[K]) => void)[] = this.listeners[name] ?? [];
    const call = (detail: Events[K]): void => listener(detail);
    listeners.push(call);
    return () => {
      if (listeners.includes(call)) listeners.splice(listeners.indexOf(call), 1);
    };
  }

  /** Listens to the SDK's messages until `close`. */
  onMessage(listener: (message: wk.Message) => void): void {
    this.im.chatManager.addMessageListener(listener);
    this.onClose(() => this.im.chatManager.removeMessageListener(listener));
  }

  person(uid: string): wk.Channel {
    return new this.sdk.Channel(uid, this.sdk.ChannelTypePerson);
  }

  isRoom({ channelID, channelType }: Pick<wk.Channel, 'channelID' | 'channelType'>): boolean {
    return channelType === LIVE && (this.visitor || this.roomIds.has(channelID));
  }

  keepsTranscript({ channelID, channelType }: wk.Channel): boolean {
    return channelType === LIVE && this.transcripts.has(channelID);
  }

  emit<K extends keyof Events>(name: K, detail: Events[K]): void {
    this.notify<[Events[K]]>(this.listeners[name], detail);
  }

  /** A listener that throws affects neither the others nor the connection. */
  notify<A extends unknown[]>(listeners: ((...args: A) => void)[], ...args: A): void {
    for (const listener of [...listeners]) {
      try {
        if (!this.closed && listeners.includes(listener)) listener?.(...args);
      } catch (error) {
        if (listeners as unknown === this.listeners.error) console.error(error);
        else this.report(error);
      }
    }
  }

  /** For a fault in the app's code or store, which must not go unnoticed. */
  report(error: unknown): void {
    if (this.listeners.error.length && !this.closed) this.emit('error', error);
    else console.error(error);
  }

  /** The only event that follows `close`. Its listeners belong to this chat, whereas the SDK's serve the next user. */
  reportLoss(error: Error): void {
    if (!this.listeners.error.length) console.error(error);
    for (const listener of [...this.listeners.error]) {
      try {
        listener(error);
      } catch (thrown) {
        console.error(thrown);
      }
    }
  }

  /** Posts a request about a channel. A response that arrives after `close` must not reach the next user. */
  async post<T = unknown>(path: string, channel: wk.Channel | null, body: object = {}, tries?: number): Promise<T> {
    let tried = 0;
    const answer = await retrying(() => {
      if (tried++) this.checkOpen();
      return this.api.post<T>(path, { ...channel && channelFields(channel), ...body }, 1);
    }, tries);
    this.checkOpen();
    return answer;
  }

  /** Reads all pages of a list, which has this `name` in each. */
  async list<T>(path: string, channel: wk.Channel | null, name: string): Promise<T[]> {
    const all: T[] = [];
    let page: Record<string, unknown> = { next_cursor: '', more: true };
    while (page.more) {
      page = await this.post(path, channel, { cursor: page.next_cursor });
      all.push(...page[name] as T[]);
    }
    return all;
  }

  /** Call it before touching the SDK after an `await`, or after a listener, which may have signed out. */
  checkOpen(): void {
    if (this.closed) throw new Error('the chat is closed');
  }

  /** Replaces a member of an SDK object until `close`. */
  replace<T, K extends keyof T>(object: T, name: K, value: T[K]): void {
    const before = object[name];
    object[name] = value;
    this.onClose(() => { object[name] = before; });
  }

  /** Returns a function that withdraws the action. */
  onClose(action: () => void): () => void {
    this.undo.unshift(action);
    return () => {
      if (this.undo.includes(action)) this.undo.splice(this.undo.indexOf(action), 1);
    };
  }

  close(): void {
    this.closed = true;
    for (const action of this.undo.splice(0)) action();
  }
}

export interface ChannelFields {
  channel_id: string;
  channel_type: number;
}

export function channelFields(channel: wk.Channel): ChannelFields {
  return { channel_id: channel.channelID, channel_type: channel.channelType };
}
