// Finishes sending after `close`. The SDK is a singleton that the next user may have by then, so the socket is taken
// away from it and the packets are encrypted beforehand.
import type * as wk from 'wukongimjssdk';
import { ApiError } from './api.js';
import type { Context } from './context.js';
import { SUCCESS, answerMs, frameOrReason, isRetried, isTemporary, markStored, retryMs } from './packets.js';
import { packetsOf } from './receiving.js';
import { Silence } from './silence.js';

const SENDACK = 4;
const BACKOFF_STEPS = 4; // up to two seconds

export interface Pending {
  packet: wk.SendPacket;
  /** Missing if the app sent a bare packet. */
  message?: wk.Message;
  onWire?: boolean;
}

type Encoded = Pending & { frame: Uint8Array | number };
type Socket = NonNullable<wk.ConnectManager['ws']>;

export class Closing {
  private readonly lanes: Encoded[][];
  /** By client_seq; each takes a reason code, or 0 if none will come. */
  private readonly waiting = new Map<number, (reason: number, ack?: wk.SendackPacket) => void>();
  private socket?: Socket;
  private readonly silence = new Silence(() => this.end());
  private bytes = 0;

  /** Takes each chat's messages in order, while the SDK is still connected. */
  constructor(private readonly context: Context, lanes: Pending[][], private readonly unsendable: Pending[]) {
    const { connectManager } = context.im;
    if (!connectManager.connected()) lanes.splice(0).forEach((lane) => lane.forEach((one) => unsendable.push(one)));
    this.lanes = lanes.map((lane) => lane.map((one) => ({ ...one, frame: frameOrReason(context, one.packet) })));
    if (!lanes.length) return;
    this.socket = connectManager.ws;
    connectManager.ws = undefined;
  }

  /** Writes and reports before it returns, since the program may exit next. */
  start(): void {
    const original = this.socket;
    if (original) {
      // The SDK's handlers cannot be removed on every platform, but its flag `destory` silences them.
      const socket: Socket = this.socket = Object.assign(Object.create(original), { destory: false });
      Object.assign(original, { destory: true });
      socket.onmessage((data: unknown) => this.received(original, new Uint8Array(data as ArrayBuffer)));
      socket.onclose(() => this.end());
      void Promise.all(this.lanes.map((lane) => this.finish(lane))).finally(() => this.end());
      this.extend();
      this.received(original, new Uint8Array(0)); // A listener may have closed in the middle of a frame.
    }
    this.unsendable.forEach((one) => this.fail(one, 0));
  }

  private async finish(lane: Encoded[]): Promise<void> {
    const reasons = await Promise.all(lane.map((one) => this.send(one, one.onWire)));
    const lastStored = reasons.lastIndexOf(SUCCESS); // A retry of an earlier one would break the order.
    for (const [i, one] of lane.entries()) {
      let reason = reasons[i];
      for (let tries = 0; i > lastStored && isRetried(this.context, one.packet, reason) && this.socket; tries++) {
        if (tries) await new Promise((done) => setTimeout(done, retryMs(Math.min(tries, BACKOFF_STEPS))));
        if (this.socket) reason = await this.send(one);
      }
      if (reason !== SUCCESS) this.fail(one, reason);
    }
  }

  private send({ packet, message, frame }: Encoded, onWire = false): Promise<number> {
    return new Promise<number>((done) => {
      if (typeof frame === 'number') return done(frame);
      this.bytes += frame.length;
      this.waiting.set(packet.clientSeq, (reason, ack) => {
        this.waiting.delete(packet.clientSeq);
        this.bytes -= frame.length;
        if (message && ack && reason === SUCCESS) markStored(this.context, message, ack);
        done(reason);
      });
      if (!onWire) this.socket?.send(frame);
    }).catch(() => 0);
  }

  private received(source: Socket, data: Uint8Array): void {
    for (const bytes of packetsOf(source, data)) {
      if (bytes[0] >> 4 !== SENDACK) continue;
      const ack = this.context.im.config.proto.decode(bytes) as wk.SendackPacket;
      this.waiting.get(ack.clientSeq)?.(ack.reasonCode, ack);
      if (!isTemporary(ack.reasonCode)) this.extend();
    }
  }

  private extend(): void {
    this.silence.allow(answerMs(this.bytes));
  }

  private end(): void {
    const { socket } = this;
    this.socket = undefined;
    this.silence.stop();
    this.waiting.forEach((answer) => answer(0));
    socket?.close();
  }

  private fail({ packet, message }: Pending, reason: number): void {
    const outcome = reason ? `failed with reason ${reason}` : 'was not acknowledged';
    const error = new ApiError(0, 'not_sent', `the chat is closed, and message ${packet.clientMsgNo} to ${packet.channelID} ${outcome}`);
    if (message) message.status = this.context.sdk.MessageStatus.Fail;
    this.context.reportLoss(Object.assign(error, { unsent: message }));
  }
}
