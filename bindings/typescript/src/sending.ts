// The queue of outgoing messages. Each channel has one on the wire at a time: the server may refuse a message and
// accept the next, so a retry could not keep the order otherwise.
import type * as wk from 'wukongimjssdk';
import type { Context } from './context.js';
import { encodeSend, refusal } from './packets.js';
import type { Saved, Unsent } from './saved.js';

const [SUCCESS, UNDECODABLE, NOT_ALLOWED, SYSTEM_ERROR, RATE_LIMIT] = [1, 9, 11, 15, 22];
const TRIES = 16; // about five minutes
const ANSWER_MS = 30_000;
const BYTES_PER_MS = 10; // of the slowest link
const FAILED_MAX = 1000;
const BODY_MAX = 1024 * 1024; // A node closes the connection that sends a longer packet.

interface Entry {
  packet: wk.SendPacket;
  /** Set while it waits for its SENDACK or for its next try. */
  timer?: ReturnType<typeof setTimeout>;
  /** Its size, while it is on the wire. */
  sentBytes?: number;
  tries: number;
}

function laneOf(packet: wk.SendPacket): string {
  return `${packet.channelID}-${packet.channelType}`;
}

export class Sending {
  private readonly manager: wk.ChatManager;
  /** By client_seq, from the call of send until success. */
  private readonly unsent = new Map<number, Unsent>();
  private readonly failed = new Set<Unsent>();
  private readonly entries = new Map<number, Entry>();
  private readonly lanes = new Map<string, Entry[]>();
  /** Messages whose file is not in the bucket yet. */
  private readonly uploading = new WeakSet<wk.SendPacket>();
  private readonly tellStatus: (ack: wk.SendackPacket) => void;
  private paceTimer?: ReturnType<typeof setTimeout>;
  private sentInInterval = 0;
  private restoring = false;

  constructor(private readonly context: Context, private readonly onStored: (message: wk.Message) => void,
    private readonly saved?: Saved) {
    const { sdk, im: { chatManager, connectManager } } = context;
    const sendPacket = connectManager.sendPacket.bind(connectManager);
    this.manager = chatManager;
    this.tellStatus = chatManager.notifyMessageStatusListeners.bind(chatManager);
    context.replace(connectManager, 'sendPacket', (p) => (p instanceof sdk.SendPacket ? this.enqueue(p) : sendPacket(p)));
    context.replace(chatManager, 'sendSendPacket', (packet) => this.enqueue(packet));
    context.replace(chatManager, 'flushSendingQueue', () => this.connected());
    context.replace(chatManager, 'notifyMessageStatusListeners', (ack) => this.acknowledged(ack));
    context.replace(chatManager, 'deleteMessageFromSendingQueue', (clientSeq) => this.forget(clientSeq));
    context.onClose(() => {
      clearTimeout(this.paceTimer);
      this.entries.forEach((entry) => clearTimeout(entry.timer));
      for (const all of [this.entries, this.lanes, this.unsent, this.failed, chatManager.sendingQueues]) all.clear();
    });
    this.followMessages();
    this.adopt();
    if (saved) void this.restore(saved);
  }

  list(channel?: wk.Channel): wk.Message[] {
    return [...this.unsent.values()].map(({ message }) => message)
      .filter((message) => !message.header.noPersist && (!channel || channel.isEqual(message.channel)));
  }

  resend(message: wk.Message): boolean {
    const { sdk, im: { config, taskManager } } = this.context;
    const packet = this.find(message)?.packet;
    if (!packet || message.status !== sdk.MessageStatus.Fail) return false;
    message.status = sdk.MessageStatus.Wait;
    this.manager.sendingQueues.set(packet.clientSeq, packet);
    const task = this.uploading.has(packet) && config.provider.messageUploadTask(message);
    if (task) taskManager.addTask(task);
    else this.enqueue(packet);
    return true;
  }

  discard(message: wk.Message): boolean {
    if (!this.find(message)) return false;
    message.status = this.context.sdk.MessageStatus.Fail;
    this.context.im.taskManager.removeTask(message.clientMsgNo);
    this.forget(message.clientSeq);
    return true;
  }

  // Not by identity: frameworks wrap messages in proxies.
  private find({ clientSeq, clientMsgNo }: wk.Message): Unsent | undefined {
    const unsent = this.unsent.get(clientSeq);
    return unsent?.packet.clientMsgNo === clientMsgNo ? unsent : undefined;
  }

  // The SDK makes a packet, queues it or starts its upload, and then announces its message.
  private followMessages(): void {
    const { manager, context } = this;
    const makePacket = manager.getSendPacketWithOptions.bind(manager);
    const announce = manager.notifyMessageListeners.bind(manager);
    let packet: wk.SendPacket | undefined;
    context.replace(manager, 'getSendPacketWithOptions', (...args) => (packet = makePacket(...args)));
    context.replace(manager, 'notifyMessageListeners', (message) => {
      if (packet && message.clientSeq === packet.clientSeq && !this.unsent.has(packet.clientSeq)) {
        message.header.noPersist = packet.noPersist; // Without it, the SDK would list the message.
        if (!this.entries.has(packet.clientSeq)) this.uploading.add(packet);
        this.unsent.set(packet.clientSeq, { packet, message });
        this.save(packet.clientSeq);
        packet = undefined;
      }
      announce(message);
    });
  }

  /** Takes over what was sent before `install`, unless another user wrote it. */
  private adopt(): void {
    const { manager, context } = this;
    const early = [...manager.sendingQueues.values()];
    manager.sendingQueues.clear();
    manager.sendPacketQueue.length = 0;
    early.filter(({ fromUID }) => !fromUID || fromUID === context.im.config.uid).forEach((packet) => this.enqueue(packet));
  }

  private async restore(saved: Saved): Promise<void> {
    this.restoring = true;
    const restored = await saved.load();
    if (this.context.closed) return;
    const newer = [...this.entries.values()];
    const announced = [...this.unsent];
    for (const all of [this.entries, this.lanes, this.unsent]) all.clear();
    for (const unsent of restored) {
      this.unsent.set(unsent.packet.clientSeq, unsent);
      if (unsent.reason === undefined) this.line(unsent.packet);
    }
    announced.forEach(([clientSeq, unsent]) => this.unsent.set(clientSeq, unsent));
    newer.forEach(({ packet }) => this.line(packet));
    // Listeners see what they would have seen the first time.
    for (const { message, reason } of restored) {
      if (this.context.closed) return;
      this.manager.notifyMessageListeners(message);
      if (reason !== undefined) this.settle(refusal(this.context, message.clientSeq, reason));
    }
    this.restoring = false;
    this.pump();
  }

  private save(clientSeq: number): void {
    const unsent = this.unsent.get(clientSeq);
    if (unsent && !unsent.packet.noPersist && !this.uploading.has(unsent.packet)) this.saved?.put(unsent);
  }

  private line(packet: wk.SendPacket): void {
    const entry = { packet, tries: 0 };
    const lane = this.lanes.get(laneOf(packet)) ?? [];
    lane.push(entry);
    this.lanes.set(laneOf(packet), lane);
    this.entries.set(packet.clientSeq, entry);
    this.manager.sendingQueues.set(packet.clientSeq, packet);
  }

  private enqueue(packet: wk.SendPacket): void {
    if (this.entries.has(packet.clientSeq)) return;
    const unsent = this.unsent.get(packet.clientSeq);
    if (unsent) {
      this.failed.delete(unsent);
      unsent.reason = undefined;
      unsent.message.status = this.context.sdk.MessageStatus.Wait;
    }
    this.uploading.delete(packet);
    this.line(packet);
    this.save(packet.clientSeq);
    this.pump();
  }

  private dequeue(clientSeq: number): void {
    const entry = this.entries.get(clientSeq);
    this.manager.sendingQueues.delete(clientSeq);
    if (!entry) return;
    const lane = this.lanes.get(laneOf(entry.packet)) as Entry[];
    clearTimeout(entry.timer);
    this.entries.delete(clientSeq);
    lane.splice(lane.indexOf(entry), 1);
    if (!lane.length) this.lanes.delete(laneOf(entry.packet));
  }

  private forget(clientSeq: number): void {
    const unsent = this.unsent.get(clientSeq);
    this.dequeue(clientSeq);
    this.unsent.delete(clientSeq);
    if (unsent) this.failed.delete(unsent);
    if (unsent && !unsent.packet.noPersist) this.saved?.remove(unsent.packet);
    this.pump();
  }

  // Before the CONNACK, a packet would be encrypted with the previous connection's key.
  private pump(): void {
    const { config, connectManager } = this.context.im;
    if (this.restoring || !connectManager.connected()) return;
    for (const [key, lane] of this.lanes) {
      if (this.sentInInterval >= Math.max(1, config.sendCountOfEach)) return;
      if (lane[0].timer !== undefined) continue;
      if (!this.manager.sendingQueues.has(lane[0].packet.clientSeq)) return this.forget(lane[0].packet.clientSeq);
      this.lanes.delete(key); // Channels take turns.
      this.lanes.set(key, lane);
      this.transmit(lane[0]);
      if (this.sentInInterval++) continue;
      this.paceTimer = setTimeout(() => {
        this.sentInInterval = 0;
        this.pump();
      }, config.sendFrequency);
    }
  }

  private transmit(entry: Entry): void {
    const { context, context: { im: { connectManager } } } = this;
    const fail = (reason: number): void => {
      entry.timer = setTimeout(() => this.settle(refusal(context, entry.packet.clientSeq, reason)), 0);
    };
    let encoded;
    if (entry.packet.payload.length > BODY_MAX * 3 / 4) return fail(NOT_ALLOWED); // It travels as base64.
    try {
      encoded = encodeSend(context, entry.packet);
    } catch {
      return fail(UNDECODABLE);
    }
    if (encoded.bodyLength > BODY_MAX) return fail(NOT_ALLOWED);
    entry.sentBytes = encoded.bodyLength;
    // The SDK's heartbeat needs four minutes to notice a dead connection.
    const bytesAhead = [...this.lanes.values()].reduce((sum, [first]) => sum + (first.sentBytes ?? 0), 0);
    entry.timer = setTimeout(() => connectManager.connected() && connectManager.reConnect(),
      ANSWER_MS + bytesAhead / BYTES_PER_MS);
    connectManager.send(encoded.frame);
  }

  private connected(): void {
    for (const [entry] of this.lanes.values()) {
      clearTimeout(entry.timer);
      entry.timer = entry.sentBytes = undefined;
    }
    this.pump();
  }

  private acknowledged(ack: wk.SendackPacket): void {
    const entry = this.entries.get(ack.clientSeq);
    if (!entry || ![SYSTEM_ERROR, RATE_LIMIT].includes(ack.reasonCode) || ++entry.tries >= TRIES) return this.settle(ack);
    this.manager.sendingQueues.set(ack.clientSeq, entry.packet);
    clearTimeout(entry.timer);
    entry.sentBytes = undefined;
    entry.timer = setTimeout(() => {
      entry.timer = undefined;
      this.pump();
    }, Math.min(30_000, 125 * 2 ** entry.tries) * (1 + Math.random() / 4));
  }

  private settle(ack: wk.SendackPacket): void {
    const { Normal, Fail } = this.context.sdk.MessageStatus;
    const unsent = this.unsent.get(ack.clientSeq);
    if (unsent && ack.reasonCode === SUCCESS) {
      this.onStored(Object.assign(unsent.message,
        { status: Normal, messageID: String(ack.messageID), messageSeq: ack.messageSeq }));
      this.forget(ack.clientSeq);
    } else if (unsent) {
      const known = unsent.reason !== undefined;
      unsent.message.status = Fail;
      unsent.reason = ack.reasonCode;
      if (!known) this.save(ack.clientSeq);
      this.failed.add(unsent);
      if (this.failed.size > FAILED_MAX) this.forget([...this.failed][0].packet.clientSeq);
    }
    this.dequeue(ack.clientSeq);
    this.pump();
    this.tellStatus(ack);
  }
}
