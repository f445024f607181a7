// Keeps the connection in the rooms that the app has joined. The SDK's own onSubscribe never repeats a refused SUB.
import type * as wk from 'wukongimjssdk';
import { ApiError } from './api.js';
import { type ConnectionState, type Context, LIVE } from './context.js';
import { SUCCESS, answerMs, isTemporary, retryMs } from './packets.js';
import type { RoomStatus, RoomStatuses } from './status.js';
import { Silence } from './silence.js';
import type { Sync } from './sync.js';

const [JOIN, LEAVE] = [0, 1];
const [NO_ANSWER, NOT_OPEN] = [0, 3];
const REMOVALS = [4, 19, 24]; // The user is denied; the room is banned, or disbanded.
const PONG = 8;
const TRIES = 5; // of the first join; later ones go on
const KNOWN_MAX = 1000;
const PREFIX = 'wkim-'; // of our SUBs' numbers

export interface RoomInfo {
  /** Connections, on all nodes. */
  viewers: number;
  /** Seconds between two messages of a user. */
  slow_mode: number;
  open: 0 | 1;
}

export interface RoomState {
  channel: wk.Channel;
  /** After `left`, only another `join` tries again. */
  state: 'joined' | 'left';
  /** The protocol's reason code, with `left`. It is 0 if the server did not answer. */
  reason?: number;
}

interface Room {
  channel: wk.Channel;
  /** The calls of `join` that wait. Undefined once it has succeeded. */
  callers?: { resolve: (channel: wk.Channel) => void; reject: (error: Error) => void }[];
  /** That of the unanswered SUB. */
  number?: string;
  /** The server has admitted the present connection. */
  admitted?: boolean;
  tries: number;
  timer?: ReturnType<typeof setTimeout>;
}

function cancelled(why: string): ApiError {
  return new ApiError(400, 'cancelled', `the room was not joined: ${why}`);
}

function refused({ channelID }: wk.Channel, reason: number): ApiError {
  const error = reason === NO_ANSWER
    ? new ApiError(0, 'no_answer', `joining ${channelID} got no answer, although the connection works`)
    : new ApiError(isTemporary(reason) ? 503 : 403, 'join_refused', `joining ${channelID} was refused with reason ${reason}`);
  return Object.assign(error, { reason });
}

export class Rooms {
  private readonly rooms = new Map<string, Room>();
  private numbers = 0;
  /** Runs while a join is unanswered. The server answers one SUB after another, so each SUBACK restarts it. */
  private watchdog?: Silence;
  /** The unanswered SUBs behind which a PING was sent. Its PONG proves that the server has ignored them. */
  private doubted: (string | undefined)[] = [];
  private ended = false;

  constructor(private readonly context: Context, private readonly sync: Sync, private readonly statuses: RoomStatuses) {
    const { channelManager, chatManager, connectManager, eventManager } = context.im;
    const onPacket = connectManager.onPacket.bind(connectManager);
    const passOn = channelManager.handleSuback.bind(channelManager);
    const acknowledge = chatManager.sendRecvackPacket.bind(chatManager);
    const told = ({ type, dataJson }: wk.WKEvent): void => {
      const room = type === 'room_left' && dataJson?.reason && this.rooms.get(dataJson.channel_id);
      if (room && !room.number) this.fail(room, dataJson.reason);
    };
    context.replace(channelManager, 'handleSuback', (ack) => (ack.clientMsgNo.startsWith(PREFIX) ? this.answered(ack) : passOn(ack)));
    context.replace(chatManager, 'sendRecvackPacket', (packet) => {
      if (!this.isViewersCopy(packet)) acknowledge(packet);
    });
    context.replace(connectManager, 'onPacket', (data) => {
      onPacket(data);
      if (data[0] >> 4 === PONG) this.ponged();
    });
    context.on('connection', (state) => this.connectionChanged(state));
    eventManager.addEventListener(told);
    context.onClose(() => {
      eventManager.removeEventListener(told);
      this.rooms.forEach((room) => this.remove(room, cancelled('the chat is closed')));
    });
  }

  /** Resolves with the room's channel, for `timeline` and for sending. A refusal has the protocol's `reason`. */
  join(id: string): Promise<wk.Channel> {
    return new Promise((resolve, reject) => {
      this.context.checkOpen();
      if (typeof id !== 'string' || !id) throw new TypeError(`a room's id must be a non-empty string, not ${JSON.stringify(id)}`);
      if (this.ended) throw cancelled('the connection has ended');
      const room: Room = this.rooms.get(id) ?? { channel: new this.context.sdk.Channel(id, LIVE), callers: [], tries: 0 };
      this.rooms.set(id, room);
      if (!room.callers) resolve(room.channel);
      else if (room.callers.push({ resolve, reject }) === 1) this.ask(room);
    });
  }

  leave(id: string): void {
    const room = this.rooms.get(id);
    if (room) this.remove(room, cancelled('it was left meanwhile'));
  }

  info(id: string): Promise<RoomInfo> {
    return this.context.api.get('/room/info', { channel_id: id });
  }

  /** While the room is joined, calls the listener with its status, at first and after each change. Returns a function that stops it. */
  watch(id: string, listener: (status: RoomStatus) => void): () => void {
    return this.statuses.watch(id, listener);
  }

  /** Deletes the messages up to `throughSeq`, or all, for everybody. For admins. */
  async clear(id: string, throughSeq: number = Number.MAX_SAFE_INTEGER): Promise<void> {
    await this.context.post('/messages/retention', new this.context.sdk.Channel(id, LIVE), { through_seq: throughSeq });
  }

  /**
   * Whether the message came to this connection as a viewer's. No server awaits a RECVACK for those, and reading one costs it nearly as
   * much as the delivery. A room that was just closed sends its subscribers ordinary messages before `room_left` arrives. Those have
   * a red dot, or else they come again with DUP.
   */
  private isViewersCopy({ channelID, channelType, reddot, dup, syncOnce }: wk.RecvPacket): boolean {
    return channelType === LIVE && Boolean(this.rooms.get(channelID)?.admitted) && !reddot && !dup && !syncOnce;
  }

  /** Returns the SUB's number, or undefined without a connection. */
  private send({ channelID, channelType }: wk.Channel, action: number): string | undefined {
    const { sdk, im: { connectManager } } = this.context;
    if (!connectManager.connected()) return undefined;
    const clientMsgNo = PREFIX + ++this.numbers;
    connectManager.sendPacket(Object.assign(new sdk.SubPacket(), { setting: 0, clientMsgNo, channelID, channelType, action }));
    return clientMsgNo;
  }

  private ask(room: Room): void {
    room.number = this.send(room.channel, JOIN);
    if (!this.watchdog) this.restartWatchdog();
  }

  private unanswered(): Room[] {
    return [...this.rooms.values()].filter((room) => room.number);
  }

  private restartWatchdog(): void {
    this.watchdog?.stop();
    this.watchdog = this.unanswered().length ? new Silence(() => this.silent()).allow(answerMs(0)) : undefined;
  }

  private silent(): void {
    const { connectManager } = this.context.im;
    if (!connectManager.connected()) return;
    this.doubted = this.unanswered().map(({ number }) => number);
    connectManager.sendPing(); // If the socket is dead, the liveness check replaces it, and the SUBs are repeated.
  }

  private ponged(): void {
    const doubted = this.doubted.splice(0);
    this.unanswered().filter(({ number }) => doubted.includes(number)).forEach((room) => this.fail(room, NO_ANSWER));
  }

  private connectionChanged({ state }: ConnectionState): void {
    this.ended = state === 'kicked' || state === 'failed';
    for (const room of this.rooms.values()) {
      clearTimeout(room.timer);
      Object.assign(room, { number: undefined, admitted: false, tries: 0 });
      if (state === 'online') this.ask(room);
      else if (this.ended && room.callers) this.remove(room, cancelled('the connection has ended'));
    }
    this.restartWatchdog();
  }

  private answered({ clientMsgNo, channelID, action, reasonCode }: wk.SubackPacket): void {
    const room = this.unanswered().find(({ number }) => number === clientMsgNo);
    if (action === JOIN && reasonCode === SUCCESS) this.remember(channelID); // also if it has been left meanwhile
    if (room) room.number = undefined;
    this.restartWatchdog();
    if (!room) return;
    if (reasonCode === SUCCESS) this.joined(room);
    else if (!isTemporary(reasonCode) || (++room.tries >= TRIES && room.callers)) this.fail(room, reasonCode);
    else room.timer = setTimeout(() => this.ask(room), retryMs(room.tries));
  }

  private remember(id: string): void {
    for (const ids of [this.context.roomIds, this.context.transcripts]) {
      if (ids.add(id).size > KNOWN_MAX) ids.delete([...ids].find((old) => !this.rooms.has(old)) as string);
    }
  }

  private joined(room: Room): void {
    const { channel, callers } = room;
    room.callers = undefined;
    room.admitted = true;
    this.context.joinedRooms.add(channel.channelID);
    callers?.forEach(({ resolve }) => resolve(channel));
    this.sync.rooms.add(channel);
    this.sync.touch(channel);
    this.context.im.conversationManager.removeConversation(channel); // from a message that was sent before the join
    this.context.emit('room', { channel, state: 'joined' });
  }

  private fail(room: Room, reason: number): void {
    const { channel } = room;
    this.remove(room, refused(channel, reason));
    // Only a removal takes the messages off the page. Those of a room that was closed stay.
    const removed = REMOVALS.includes(reason) && this.context.transcripts.delete(channel.channelID);
    if (removed || !room.callers) this.sync.touch(channel);
    if (reason === NOT_OPEN) this.context.roomIds.delete(channel.channelID);
    if (!room.callers) this.context.emit('room', { channel, state: 'left', reason });
  }

  private remove(room: Room, error: Error): void {
    clearTimeout(room.timer);
    this.rooms.delete(room.channel.channelID);
    this.context.joinedRooms.delete(room.channel.channelID);
    this.sync.rooms.delete(room.channel.getChannelKey());
    this.send(room.channel, LEAVE);
    this.restartWatchdog();
    room.callers?.forEach(({ reject }) => reject(error));
  }
}
