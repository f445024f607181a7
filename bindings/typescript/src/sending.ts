// The queue of outgoing messages. Channels send side by side, but each has one message on the wire at a time: the
// server may refuse a message and accept the next, so a retry could not keep the order otherwise.
//
// Tabs that share a keeper each hold the whole queue. The server stores a message once however many of them send it,
// provided that the payload is the same. So the tabs agree on a file's id before any of them sends its message.
import type * as wk from 'wukongimjssdk';
import { ApiError } from './api.js';
import { Closing } from './closing.js';
import type { Context } from './context.js';
import { uploadTask } from './files.js';
import { SUCCESS, answerMs, frameOrReason, isRetried, markStored, refusal, retryMs } from './packets.js';
import { type Keeper, type Kept, type Outcome, type Unsent, fromRow } from './saved.js';
import { Silence } from './silence.js';
import { withRoot, withTopic } from './threads.js';
import { QueuedUpload } from './uploads.js';

const TRIES = 16; // about five minutes
const UPLOAD_TRIES = 3; // They outlast the time in which a dead connection is noticed.
const UPLOAD_FAILED = 0; // in place of a reason code
const TURN_MS = 1000;
const STORE_MS = 5000; // Messages wait no longer for the store to be read.
const FAILED_MAX = 1000;
const [SDK_SEND_COUNT, SDK_SEND_FREQUENCY] = [5, 100]; // the defaults

interface Entry {
  packet: wk.SendPacket;
  /** Set while it waits for its next try. */
  timer?: ReturnType<typeof setTimeout>;
  /** Set while it waits for its SENDACK. */
  silence?: Silence;
  /** Its size, while it is on the wire. */
  sentBytes?: number;
  tries: number;
  /** The steps before it is sent, if it needs this tab's turn or an upload. */
  step?: 'asking' | 'uploading' | 'ready';
}

function laneOf(packet: wk.SendPacket): string {
  return `${packet.channelID}-${packet.channelType}`;
}

function outcomeOf({ message: { messageID, messageSeq }, upload }: Unsent): Outcome {
  return messageID ? { messageID, messageSeq, url: upload?.url } : {};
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
  /** Messages that join the queue when their file is in the bucket. */
  private readonly uploading = new WeakSet<wk.SendPacket>();
  /** Those that are in the queue already, and upload their file when they are first. */
  private readonly uploads = new WeakMap<wk.SendPacket, QueuedUpload>();
  /** How much of its file each has sent. */
  private readonly progresses = new WeakMap<wk.SendPacket, number>();
  private readonly tellStatus: (ack: wk.SendackPacket) => void;
  private paceTimer?: ReturnType<typeof setTimeout>;
  private sentInInterval = 0;
  /** The reads of the keeper that are under way. They may bring earlier messages, or discards. */
  private restoring = 0;

  constructor(private readonly context: Context, private readonly onStored: (message: wk.Message) => void,
    private readonly saved?: Keeper) {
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
      this.entries.forEach((entry) => this.stopWaiting(entry));
      this.unsent.forEach(({ upload }) => upload?.task.cancel());
      for (const all of [this.entries, this.lanes, this.due, this.unsent, this.failed, chatManager.sendingQueues]) all.clear();
    });
    this.followMessages();
    this.keepGroupsUnlisted();
    this.adopt();
    if (saved) saved.listener = (kept) => context.closed || this.reconcile(kept);
    this.restore();
  }

  /** Without a cache, a file that can be uploaded now lets later messages pass, and joins the queue when it is done. */
  uploadTask(message: wk.Message): wk.MessageTask {
    const { context, manager } = this;
    const keepsPlace = !!this.saved?.turns || (context.hasNewDefaults && !context.im.connectManager.connected());
    if (!keepsPlace) return uploadTask(context, message, (progress) => this.progressed(message, progress));
    const packet = manager.sendingQueues.get(message.clientSeq) as wk.SendPacket;
    const upload = new QueuedUpload(context, packet, message);
    const unsent = this.find(message);
    this.uploads.set(packet, upload);
    if (unsent) unsent.upload = upload;
    return Object.assign(upload.task, { start: () => this.enqueue(packet) });
  }

  list(channel?: wk.Channel): wk.Message[] {
    return [...this.unsent.values()].map(({ message }) => message)
      .filter((message) => !message.header.noPersist && (!channel || channel.isEqual(message.channel)));
  }

  reason(message: wk.Message): number | undefined {
    return this.find(message)?.reason;
  }

  progress(message: wk.Message): number | undefined {
    const unsent = this.find(message);
    return unsent?.message.status === this.context.sdk.MessageStatus.Wait ? this.progresses.get(unsent.packet) : undefined;
  }

  resend(given: wk.Message): boolean {
    const { sdk, im: { config, taskManager } } = this.context;
    const message = this.writable(given);
    const packet = this.find(message)?.packet;
    if (!packet || message.status !== sdk.MessageStatus.Fail) return false;
    message.status = sdk.MessageStatus.Wait;
    this.progresses.delete(packet);
    this.manager.sendingQueues.set(packet.clientSeq, packet);
    if (!this.saved?.turns) this.restore(); // Another tab may have discarded it.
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
    const kept = ({ clientSeq }: wk.SendPacket): boolean => this.unsent.has(clientSeq) && this.keeps(this.unsent.get(clientSeq) as Unsent);
    const lanes = [...this.lanes.values()].map((lane) => lane
      .map(({ packet, sentBytes }) => ({ packet, message: this.unsent.get(packet.clientSeq)?.message, onWire: !!sentBytes }))
      .filter(({ packet }) => this.manager.sendingQueues.has(packet.clientSeq) && !kept(packet) && !this.lacksFile(packet)));
    const uploads = [...this.unsent.values()].filter(({ packet, message }) =>
      (this.uploading.has(packet) || this.lacksFile(packet)) && message.status === Wait && !kept(packet));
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

  private progressed(given: wk.Message, progress: number): void {
    const unsent = this.find(given);
    if (!unsent) return;
    this.progresses.set(unsent.packet, progress);
    this.context.emit('upload', { channel: unsent.message.channel, message: unsent.message, progress });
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
        this.unsent.set(packet.clientSeq, { packet, message, upload: this.uploads.get(packet) });
        this.save(packet.clientSeq);
        packet = undefined;
      }
      announce(message);
    });
  }

  // The SDK lists the chat of each message that it hears of. A group that has refused a saved message is listed only if the
  // server lists it, because the user may have been removed.
  private keepGroupsUnlisted(): void {
    const { context, context: { sdk, im: { conversationManager } } } = this;
    const list = conversationManager.updateOrAddConversation.bind(conversationManager);
    context.replace(conversationManager, 'updateOrAddConversation', (message) => {
      const refused = message.channel.channelType !== sdk.ChannelTypePerson && !message.messageSeq && this.reason(message) !== undefined;
      if (!refused || conversationManager.findConversation(message.channel)) list(message);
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

  private restore(): void {
    const { saved, context } = this;
    if (!saved) return;
    let waits = true;
    const done = (): void => {
      if (waits) this.restoring--;
      waits = false;
      stop();
      silence.stop();
      if (!context.closed) this.pump();
    };
    const silence = new Silence(done).allow(STORE_MS);
    const stop = context.onClose(done);
    this.restoring++;
    void saved.refresh().then(done);
  }

  /** Follows what earlier installations and other tabs have done. */
  private reconcile({ rows, ended, files }: Kept): void {
    const { context } = this;
    const own = new Map([...this.unsent.values()].map((unsent) => [unsent.packet.clientMsgNo, unsent]));
    const places = new Map(rows.map((row, i) => [row.clientMsgNo, i]));
    const added = rows.filter(({ clientMsgNo }) => !own.has(clientMsgNo) && !ended.has(clientMsgNo))
      .map((row) => fromRow(context, row, files?.get(row.clientMsgNo)));
    const placeOf = ({ clientMsgNo }: wk.SendPacket): number => places.get(clientMsgNo) ?? rows.length;
    this.restoring++;
    for (const { packet, upload, reason } of added) {
      if (upload) this.uploads.set(packet, upload);
      if (reason === undefined) this.line(packet, (other) => placeOf(other) > placeOf(packet));
    }
    if (added.length) {
      const all = [...added, ...this.unsent.values()].sort((a, b) => placeOf(a.packet) - placeOf(b.packet));
      this.unsent.clear();
      all.forEach((unsent) => this.unsent.set(unsent.packet.clientSeq, unsent));
    }
    // Listeners see what they would have seen the first time.
    for (const unsent of added) {
      if (context.closed) return;
      this.manager.notifyMessageListeners(unsent.message);
      if (unsent.reason !== undefined) this.settle(refusal(context, unsent.packet.clientSeq, unsent.reason));
    }
    own.forEach((unsent, no) => {
      if (context.closed || !this.find(unsent.message)) return;
      const [outcome, row] = [ended.get(no), rows[places.get(no) ?? -1]];
      const url = outcome?.url ?? row?.url;
      if (url) unsent.upload?.finish(url);
      if (outcome) this.end(unsent, outcome);
      else if (row && this.saved?.turns) this.takeReason(unsent, row.reason);
    });
    this.restoring--;
    if (!context.closed) this.pump();
  }

  private end({ message, packet }: Unsent, { messageID, messageSeq }: Outcome): void {
    if (!messageID) return void this.discard(message);
    const ack = refusal(this.context, packet.clientSeq, SUCCESS);
    this.settle(Object.assign(ack, { messageID: ack.messageID.plus(messageID), messageSeq }));
  }

  /** Another tab has seen the message fail, or has queued it again. */
  private takeReason(unsent: Unsent, reason?: number): void {
    if (reason === unsent.reason) return;
    if (reason === undefined) this.enqueue(unsent.packet);
    else this.settle(refusal(this.context, unsent.packet.clientSeq, reason));
  }

  private lacksFile(packet: wk.SendPacket): boolean {
    return this.uploads.has(packet) && !this.uploads.get(packet)?.url;
  }

  private saves({ packet }: Unsent): boolean {
    return !packet.noPersist && !this.uploading.has(packet);
  }

  private keeps(unsent: Unsent): boolean {
    return this.saves(unsent) && !!this.saved?.holds(unsent);
  }

  private save(clientSeq: number): void {
    const unsent = this.unsent.get(clientSeq);
    if (unsent && this.saves(unsent)) this.saved?.put(unsent);
  }

  /** It goes before the last messages of its lane that all follow it, as far as those have not been tried. */
  private line(packet: wk.SendPacket, follows?: (packet: wk.SendPacket) => boolean): void {
    const entry = { packet, tries: 0 };
    const lane = this.lanes.get(laneOf(packet)) ?? [];
    const yields = (one: Entry): boolean => !one.sentBytes && !one.tries && one.step !== 'uploading' && !!follows?.(one.packet);
    let next = lane.length;
    while (next > 0 && yields(lane[next - 1])) next--;
    if (next === 0 && lane.length) this.pause(lane[0]);
    lane.splice(next, 0, entry);
    if (lane[0] === entry) this.due.add(entry);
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
    entry.silence?.stop();
    this.due.delete(entry);
    this.bytesOnWire -= entry.sentBytes ?? 0;
    entry.timer = entry.silence = entry.sentBytes = undefined;
  }

  private pause(entry: Entry): void {
    this.stopWaiting(entry);
    entry.step = undefined;
    this.saved?.turns?.release(entry.packet);
  }

  private later(entry: Entry, ms: number): void {
    this.stopWaiting(entry);
    entry.step = undefined;
    entry.timer = setTimeout(() => {
      this.due.add(entry);
      this.pump();
    }, ms);
  }

  private dequeue(clientSeq: number): void {
    const entry = this.entries.get(clientSeq);
    this.manager.sendingQueues.delete(clientSeq);
    if (!entry) return;
    const lane = this.lanes.get(laneOf(entry.packet)) as Entry[];
    this.pause(entry);
    this.entries.delete(clientSeq);
    if (lane[0] === entry && lane[1]) this.due.add(lane[1]);
    lane.splice(lane.indexOf(entry), 1);
    if (!lane.length) this.lanes.delete(laneOf(entry.packet));
  }

  private forget(clientSeq: number): void {
    const unsent = this.unsent.get(clientSeq);
    this.dequeue(clientSeq);
    this.unsent.delete(clientSeq);
    unsent?.upload?.task.cancel(); // The SDK's task manager does not know those of restored messages.
    if (unsent) this.failed.delete(unsent);
    if (unsent && !unsent.packet.noPersist) this.saved?.remove(unsent.packet, outcomeOf(unsent));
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
      if (entry.step !== 'ready' && (this.saved?.turns || this.lacksFile(entry.packet))) {
        void this.prepare(entry);
        continue;
      }
      this.transmit(entry);
      if (!paced || this.sentInInterval++) continue;
      this.paceTimer = setTimeout(() => {
        this.sentInInterval = 0;
        this.pump();
      }, config.sendFrequency);
    }
  }

  private async prepare(entry: Entry): Promise<void> {
    const { packet } = entry;
    entry.step = 'asking';
    await undefined; // The SDK announces a message after it has queued it.
    const mine = await this.saved?.turns?.take(packet) ?? true;
    if (entry.step !== 'asking' || this.context.closed) return this.saved?.turns?.release(packet);
    if (!mine) return this.later(entry, TURN_MS);
    if (this.lacksFile(packet) && !await this.upload(entry)) return;
    entry.step = 'ready';
    this.due.add(entry);
    this.pump();
  }

  /** Returns whether the message can be sent now. */
  private async upload(entry: Entry): Promise<boolean> {
    const { context, context: { im: { connectManager } } } = this;
    const unsent = this.unsent.get(entry.packet.clientSeq) as Unsent;
    const upload = unsent.upload as QueuedUpload;
    const wanted = (): boolean => entry.step === 'uploading' && !context.closed;
    entry.step = 'uploading';
    try {
      const copy = await this.saved?.turns?.file(entry.packet);
      if (!wanted()) return false;
      const url = await upload.run(copy, (progress) => this.progressed(unsent.message, progress));
      const agreed = wanted() && (await this.saved?.turns?.agree(unsent, url) ?? url);
      if (!agreed || !wanted()) return false;
      upload.finish(agreed);
      this.save(entry.packet.clientSeq);
      return true;
    } catch (error) {
      if (this.progresses.delete(entry.packet)) this.changed(unsent);
      if (!wanted()) return false;
      const temporary = error instanceof ApiError && error.temporary;
      if (temporary && (!connectManager.connected() || ++entry.tries < UPLOAD_TRIES)) {
        this.later(entry, TURN_MS);
      } else {
        this.settle(refusal(context, entry.packet.clientSeq, UPLOAD_FAILED));
        upload.tell(context.sdk.TaskStatus.fail);
        context.emit('error', error);
      }
      return false;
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
    entry.silence = new Silence(() => connectManager.connected() && connectManager.reConnect()).allow(answerMs(this.bytesOnWire));
    connectManager.send(frame);
  }

  private connected(): void {
    for (const [entry] of this.lanes.values()) {
      if (entry.step === 'asking' || entry.step === 'uploading') continue;
      this.pause(entry);
      this.due.add(entry);
    }
    this.restore();
    this.pump();
  }

  private acknowledged(ack: wk.SendackPacket): void {
    const entry = this.entries.get(ack.clientSeq);
    if (!entry || !isRetried(this.context, entry.packet, ack.reasonCode) || ++entry.tries >= TRIES) return this.settle(ack);
    this.manager.sendingQueues.set(ack.clientSeq, entry.packet);
    this.later(entry, retryMs(entry.tries));
  }

  /** The conversation has the time at which its last message was written, which may be long before it was stored. */
  private redate(message: wk.Message): void {
    const { sdk, im: { conversationManager } } = this.context;
    const conversation = conversationManager.findConversation(message.channel);
    if (conversation?.lastMessage?.clientSeq !== message.clientSeq || conversation.timestamp === message.timestamp) return;
    conversation.timestamp = message.timestamp;
    conversationManager.notifyConversationListeners(conversation, sdk.ConversationAction.update);
  }

  private settle(ack: wk.SendackPacket): void {
    const { Fail } = this.context.sdk.MessageStatus;
    const unsent = this.unsent.get(ack.clientSeq);
    if (unsent && ack.reasonCode === SUCCESS) {
      this.onStored(markStored(this.context, unsent.message, ack));
      this.redate(unsent.message);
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
    if (!unsent?.upload || ack.reasonCode !== UPLOAD_FAILED) this.tellStatus(ack);
  }
}
