// The queue of outgoing messages. Channels send side by side, but each has one message on the wire at a time: the
// server may refuse a message and accept the next, so a retry could not keep the order otherwise.
import type * as wk from 'wukongimjssdk';
import { Closing } from './closing.js';
import type { Context } from './context.js';
import { SUCCESS, answerMs, frameOrReason, isRetried, markStored, refusal, retryMs } from './packets.js';
import type { Saved, Unsent } from './saved.js';
import { withRoot, withTopic } from './threads.js';

const TRIES = 16; // about five minutes
const FAILED_MAX = 1000;
const [SDK_SEND_COUNT, SDK_SEND_FREQUENCY] = [5, 100]; // the defaults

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
  /** The size of the messages that wait for their SENDACK. */
  bytesOnWire = 0;
  private readonly manager: wk.ChatManager;
  /** By client_seq, from the call of send until success. */
  private readonly unsent = new Map<number, Unsent>();
  private readonly failed = new Set<Unsent>();
  private readonly entries = new Map<number, Entry>();
  private readonly lanes = new Map<string, Entry[]>();
  /** The first entries of their lanes that can be sent now. */
  private readonly due = new Set<Entry>();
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
      for (const all of [this.entries, this.lanes, this.due, this.unsent, this.failed, chatManager.sendingQueues]) all.clear();
    });
    this.followMessages();
    this.adopt();
    if (saved) void this.restore(saved);
  }

  list(channel?: wk.Channel): wk.Message[] {
    return [...this.unsent.values()].map(({ message }) => message)
      .filter((message) => !message.header.noPersist && (!channel || channel.isEqual(message.channel)));
  }

  reason(message: wk.Message): number | undefined {
    return this.find(message)?.reason;
  }

  resend(given: wk.Message): boolean {
    const { sdk, im: { config, taskManager } } = this.context;
    const message = this.writable(given);
    const packet = this.find(message)?.packet;
    if (!packet || message.status !== sdk.MessageStatus.Fail) return false;
    message.status = sdk.MessageStatus.Wait;
    this.manager.sendingQueues.set(packet.clientSeq, packet);
    const task = this.uploading.has(packet) && config.provider.messageUploadTask(message);
    if (task) taskManager.addTask(task);
    else this.enqueue(packet);
    this.changed(this.find(message));
    return true;
  }

  discard(message: wk.Message): boolean {
    if (!this.find(message)) return false;
    this.writable(message).status = this.context.sdk.MessageStatus.Fail;
    this.context.im.taskManager.removeTask(message.clientMsgNo);
    this.forget(message.clientSeq);
    return true;
  }

  /** Passes on the waiting messages that the store does not keep. */
  handOver(): Closing {
    const { Wait } = this.context.sdk.MessageStatus;
    const lanes = [...this.lanes.values()].map((lane) => lane
      .map(({ packet, sentBytes }) => ({ packet, message: this.unsent.get(packet.clientSeq)?.message, onWire: !!sentBytes }))
      .filter(({ packet, message }) => this.manager.sendingQueues.has(packet.clientSeq) && !(message && this.keeps(packet))));
    const uploads = [...this.unsent.values()].filter(({ packet, message }) => this.uploading.has(packet) && message.status === Wait);
    return new Closing(this.context, lanes.filter((lane) => lane.length), uploads);
  }

  // Not by identity: frameworks wrap messages in proxies.
  private find({ clientSeq, clientMsgNo }: wk.Message): Unsent | undefined {
    const unsent = this.unsent.get(clientSeq);
    return unsent?.packet.clientMsgNo === clientMsgNo ? unsent : undefined;
  }

  // A timeline hands out frozen copies. A framework's proxy must see the write itself.
  private writable(message: wk.Message): wk.Message {
    return (Object.isFrozen(message) && this.find(message)?.message) || message;
  }

  private changed(unsent?: Unsent): void {
    if (unsent) this.context.notify(this.context.outbox, unsent.message);
  }

  // The SDK makes a packet, queues it or starts its upload, and then announces its message.
  private followMessages(): void {
    const { manager, context } = this;
    const makePacket = manager.getSendPacketWithOptions.bind(manager);
    const announce = manager.notifyMessageListeners.bind(manager);
    let packet: wk.SendPacket | undefined;
    context.replace(manager, 'getSendPacketWithOptions', (...args) => (packet = withTopic(makePacket(...args))));
    context.replace(manager, 'notifyMessageListeners', (message) => {
      if (packet && message.clientSeq === packet.clientSeq && !this.unsent.has(packet.clientSeq)) {
        message.header.noPersist = packet.noPersist; // Without it, the SDK would list the message.
        withRoot(message, packet.topic);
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
    for (const all of [this.entries, this.lanes, this.due, this.unsent]) all.clear();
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

  private keeps(packet: wk.SendPacket): boolean {
    return !!this.saved && !packet.noPersist && !this.uploading.has(packet);
  }

  private save(clientSeq: number): void {
    const unsent = this.unsent.get(clientSeq);
    if (unsent && this.keeps(unsent.packet)) this.saved?.put(unsent);
  }

  private line(packet: wk.SendPacket): void {
    const entry = { packet, tries: 0 };
    const lane = this.lanes.get(laneOf(packet)) ?? [];
    if (lane.push(entry) === 1) this.due.add(entry);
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
    this.changed(unsent);
    this.pump();
  }

  private stopWaiting(entry: Entry): void {
    clearTimeout(entry.timer);
    this.due.delete(entry);
    this.bytesOnWire -= entry.sentBytes ?? 0;
    entry.timer = entry.sentBytes = undefined;
  }

  private dequeue(clientSeq: number): void {
    const entry = this.entries.get(clientSeq);
    this.manager.sendingQueues.delete(clientSeq);
    if (!entry) return;
    const lane = this.lanes.get(laneOf(entry.packet)) as Entry[];
    this.stopWaiting(entry);
    this.entries.delete(clientSeq);
    if (lane[0] === entry && lane[1]) this.due.add(lane[1]);
    lane.splice(lane.indexOf(entry), 1);
    if (!lane.length) this.lanes.delete(laneOf(entry.packet));
  }

  private forget(clientSeq: number): void {
    const unsent = this.unsent.get(clientSeq);
    this.dequeue(clientSeq);
    this.unsent.delete(clientSeq);
    if (unsent) this.failed.delete(unsent);
    if (unsent && !unsent.packet.noPersist) this.saved?.remove(unsent.packet);
    this.changed(unsent);
    void Promise.resolve().then(() => this.pump()); // The app may be about to discard the next one too.
  }

  // Before the CONNACK, a packet would be encrypted with the previous connection's key.
  private pump(): void {
    const { config, connectManager } = this.context.im;
    if (this.restoring || !connectManager.connected()) return;
    const paceAll = config.sendCountOfEach !== SDK_SEND_COUNT || config.sendFrequency !== SDK_SEND_FREQUENCY;
    for (const entry of this.due) {
      const paced = paceAll || entry.tries > 0;
      if (paced && this.sentInInterval >= Math.max(1, config.sendCountOfEach)) {
        if (paceAll) return;
        continue;
      }
      if (!this.manager.sendingQueues.has(entry.packet.clientSeq)) return this.forget(entry.packet.clientSeq);
      this.due.delete(entry);
      this.transmit(entry);
      if (!paced || this.sentInInterval++) continue;
      this.paceTimer = setTimeout(() => {
        this.sentInInterval = 0;
        this.pump();
      }, config.sendFrequency);
    }
  }

  private transmit(entry: Entry): void {
    const { context, context: { im: { connectManager } } } = this;
    const frame = frameOrReason(context, entry.packet);
    if (typeof frame === 'number') {
      entry.timer = setTimeout(() => this.settle(refusal(context, entry.packet.clientSeq, frame)), 0);
      return;
    }
    entry.sentBytes = frame.length;
    this.bytesOnWire += frame.length;
    // A connection that is alive may still leave a message unanswered.
    entry.timer = setTimeout(() => connectManager.connected() && connectManager.reConnect(), answerMs(this.bytesOnWire));
    connectManager.send(frame);
  }

  private connected(): void {
    for (const [entry] of this.lanes.values()) {
      this.stopWaiting(entry);
      this.due.add(entry);
    }
    this.pump();
  }

  private acknowledged(ack: wk.SendackPacket): void {
    const entry = this.entries.get(ack.clientSeq);
    if (!entry || !isRetried(this.context, entry.packet, ack.reasonCode) || ++entry.tries >= TRIES) return this.settle(ack);
    this.manager.sendingQueues.set(ack.clientSeq, entry.packet);
    this.stopWaiting(entry);
    entry.timer = setTimeout(() => {
      this.due.add(entry);
      this.pump();
    }, retryMs(entry.tries));
  }

  private settle(ack: wk.SendackPacket): void {
    const { Fail } = this.context.sdk.MessageStatus;
    const unsent = this.unsent.get(ack.clientSeq);
    if (unsent && ack.reasonCode === SUCCESS) {
      this.onStored(markStored(this.context, unsent.message, ack));
      this.forget(ack.clientSeq);
    } else if (unsent) {
      const known = unsent.reason !== undefined;
      unsent.message.status = Fail;
      unsent.reason = ack.reasonCode;
      if (!known) this.save(ack.clientSeq);
      this.failed.add(unsent);
      this.changed(unsent);
      if (this.failed.size > FAILED_MAX) this.forget([...this.failed][0].packet.clientSeq);
    }
    this.dequeue(ack.clientSeq);
    this.pump();
    this.tellStatus(ack);
  }
}
