// Sends the app's messages, by taking each through the states of outgoing.ts. Channels send side by side, but each has one
// message on the wire at a time: the server may refuse a message and accept the next, so a retry could not keep the order otherwise.
//
// Tabs that share an outbox each hold the whole queue. The server stores a message once however many of them send it,
// provided that the payload is the same. So the tabs agree on a file's id before any of them sends its message.
//
// A message with a file keeps its place, so those behind it wait for the upload. A caption fails unless its files were stored.
// The user sends files and their caption in one step, but a room's slow mode counts each. So there, each of them waits for its turn.
import type * as wk from 'wukongimjssdk';
import { ApiError } from './api.js';
import { fromBase64 } from './bytes.js';
import { Closing } from './closing.js';
import type { Context } from './context.js';
import { checkFile, doubtedFile } from './file_life.js';
import { contentFor } from './forwarding.js';
import type { Outbox } from './outbox/outbox.js';
import { type Kept, type Outcome, type Row, type Unsent, firstIds, fromRow } from './outbox/rows.js';
import { type Announced, type Outgoing, Queue, isAnnounced } from './outgoing.js';
import { SUCCESS, answerMs, frameOrReason, isRetried, isRoomsLimit, markStored, refusal, retryMs } from './packets.js';
import { Silence } from './silence.js';
import { withRoot, withTopic } from './threads.js';
import { QueuedUpload, forwardOf, uploadAnew } from './uploads.js';

const TRIES = 16; // about five minutes
const UPLOAD_TRIES = 3; // They outlast the time in which a dead connection is noticed.
const UPLOAD_FAILED = 0; // in place of a reason code
const TURN_MS = 1000;
const SLOW_MODE_CHECK_MS = 10_000; // An admin may shorten the period meanwhile.
const FAILED_MAX = 1000;
const [SDK_SEND_COUNT, SDK_SEND_FREQUENCY] = [5, 100]; // the defaults

function outcomeOf({ message: { messageID, messageSeq }, upload }: Unsent): Outcome {
  return messageID ? { messageID, messageSeq, ...firstIds(upload) } : {};
}

export class Sending {
  private readonly manager: wk.ChatManager;
  private readonly queue = new Queue((packet) => this.saved?.release(packet));
  private readonly tellStatus: (ack: wk.SendackPacket) => void;
  private paceTimer?: ReturnType<typeof setTimeout>;
  private sentInInterval = 0;
  /** See `inOneStep`. */
  private isMidStep = false;
  /** The `needs` of the caption that is being queued. */
  private nextNeeds?: string[];
  private asksBeforeLeaving = false;

  constructor(private readonly context: Context, private readonly onStored: (message: wk.Message) => void,
    private readonly saved?: Outbox) {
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
      const all = this.queue.all();
      this.queue.clear();
      all.forEach(({ upload }) => upload?.task.cancel());
      chatManager.sendingQueues.clear();
      this.guardPage();
    });
    this.followMessages();
    this.followMedia();
    this.keepGroupsUnlisted();
    this.adopt();
    if (saved) saved.listener = (kept) => context.closed || this.inOneStep(() => this.reconcile(kept));
  }

  get bytesOnWire(): number {
    return this.queue.bytesOnWire;
  }

  uploadTask(message: wk.Message): wk.MessageTask {
    const packet = this.manager.sendingQueues.get(message.clientSeq) as wk.SendPacket;
    const upload = this.queue.recordOf(packet).upload = new QueuedUpload(this.context, packet, message);
    return Object.assign(upload.task, { start: () => this.enqueue(packet) });
  }

  /** Makes the message that `send` queues a caption of these. */
  after<T>(files: wk.Message[], send: () => T): T {
    const { Normal } = this.context.sdk.MessageStatus;
    this.nextNeeds = files.filter((file) => (this.find(file)?.message ?? file).status !== Normal).map(({ clientMsgNo }) => clientMsgNo);
    try {
      return this.inOneStep(send);
    } finally {
      this.nextNeeds = undefined;
    }
  }

  list(channel?: wk.Channel): wk.Message[] {
    return this.announced().map(({ message }) => message)
      .filter((message) => !message.header.noPersist && (!channel || channel.isEqual(message.channel)));
  }

  reason(message: wk.Message): number | undefined {
    return this.find(message)?.reason;
  }

  progress(message: wk.Message): number | undefined {
    const unsent = this.find(message);
    return unsent?.message.status === this.context.sdk.MessageStatus.Wait ? unsent.progress : undefined;
  }

  /** A caption and its failed files go again together, the files first. A caption that the user resends goes without those that were discarded. */
  resend(given: wk.Message): boolean {
    const { Fail } = this.context.sdk.MessageStatus;
    const unsent = this.find(given);
    if (!unsent || this.writable(given).status !== Fail) return false;
    const all = this.announced();
    const files = all.filter(({ packet }) => unsent.needs?.includes(packet.clientMsgNo));
    const captions = all.filter(({ needs }) => needs?.includes(given.clientMsgNo));
    unsent.needs &&= files.map(({ packet }) => packet.clientMsgNo);
    this.inOneStep(() => {
      for (const one of [...files, unsent, ...captions]) {
        if (one.message.status === Fail) this.queueAgain(one, one === unsent ? this.writable(given) : one.message);
      }
    });
    return true;
  }

  discard(message: wk.Message): boolean {
    if (!this.find(message)) return false;
    this.writable(message).status = this.context.sdk.MessageStatus.Fail;
    this.context.im.taskManager.removeTask(message.clientMsgNo);
    this.forget(message.clientSeq);
    return true;
  }

  /** Passes on the waiting messages that the outbox does not keep. */
  handOver(): Closing {
    const isIncomplete = (one: Outgoing): boolean => one.state === 'aside' || one.lacksFile || !!one.needs?.length;
    const kept = (one: Outgoing): boolean => this.saves(one) && !!this.saved?.holds(one);
    const lanes = this.queue.lanes().map((lane) => lane
      .filter((one) => this.manager.sendingQueues.has(one.packet.clientSeq) && !kept(one) && !isIncomplete(one))
      .map(({ packet, message, sentBytes }) => ({ packet, message, onWire: !!sentBytes })));
    return new Closing(this.context, lanes.filter((lane) => lane.length), this.waiting().filter((one) => isIncomplete(one) && !kept(one)));
  }

  private queueAgain(one: Announced, message: wk.Message): void {
    const { sdk, im: { config, taskManager } } = this.context;
    message.status = sdk.MessageStatus.Wait;
    one.progress = undefined;
    this.manager.sendingQueues.set(message.clientSeq, one.packet);
    const task = one.state === 'aside' && config.provider.messageUploadTask(message);
    if (task) taskManager.addTask(task);
    else this.enqueue(one.packet);
    this.changed(one);
  }

  /** Nothing is sent until `work` has ended, because the queue is not yet as it will be. */
  private inOneStep<T>(work: () => T): T {
    const { isMidStep } = this;
    this.isMidStep = true;
    try {
      return work();
    } finally {
      this.isMidStep = isMidStep;
      if (!this.context.closed) this.pump();
    }
  }

  private readonly askBeforeLeaving = (event: Event): void => {
    const wouldBeLost = (one: Announced): boolean => !one.packet.noPersist && !(this.saves(one) && this.saved?.outlastsPage(one));
    if (this.waiting().some(wouldBeLost)) event.preventDefault();
  };

  /** The listener is there only while messages are unsent, because it keeps some browsers from holding the page for their Back button. */
  private guardPage(): void {
    const [page, asks] = [this.context.page?.defaultView, this.queue.size > 0];
    if (asks !== this.asksBeforeLeaving) page?.[asks ? 'addEventListener' : 'removeEventListener']('beforeunload', this.askBeforeLeaving);
    this.asksBeforeLeaving = asks;
  }

  private waiting(): Announced[] {
    return this.announced().filter(({ message }) => message.status === this.context.sdk.MessageStatus.Wait);
  }

  private announced(): Announced[] {
    return this.queue.all().filter(isAnnounced);
  }

  // Not by identity: frameworks wrap messages in proxies.
  private find({ clientSeq, clientMsgNo }: wk.Message): Announced | undefined {
    const one = this.queue.get(clientSeq);
    return isAnnounced(one) && one.packet.clientMsgNo === clientMsgNo ? one : undefined;
  }

  // A timeline hands out frozen copies. A framework's proxy must see the write itself.
  private writable(message: wk.Message): wk.Message {
    return (Object.isFrozen(message) && this.find(message)?.message) || message;
  }

  private changed(one?: Outgoing): void {
    this.guardPage();
    if (one?.message) this.context.notify(this.context.outbox, one.message);
  }

  private progressed(given: wk.Message, progress: number): void {
    const unsent = this.find(given);
    if (!unsent) return;
    unsent.progress = progress;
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
      if (packet && message.clientSeq === packet.clientSeq && !this.queue.get(packet.clientSeq)?.message) {
        message.header.noPersist = packet.noPersist; // Without it, the SDK would list the message.
        withRoot(message, packet.topic);
        const one = Object.assign(this.queue.recordOf(packet), { message, needs: this.nextNeeds });
        if (one.needs) this.queue.captions.add(one);
        this.nextNeeds = undefined; // A listener may send another message.
        one.upload ??= forwardOf(context, packet, message);
        one.doubtsFile = message.content instanceof context.sdk.MediaMessageContent && !message.content.file;
        this.save(one);
        this.guardPage();
        packet = undefined;
      }
      announce(message);
    });
  }

  // The SDK queues a forwarded message before it announces it, and only then does its record say that it lacks its file.
  private followMedia(): void {
    const { manager, context } = this;
    const send = manager.sendWithOptions.bind(manager);
    context.replace(manager, 'sendWithOptions', (content, channel, options) => {
      if (!(content instanceof context.sdk.MediaMessageContent)) return send(content, channel, options);
      return this.inOneStep(() => send(contentFor(context, content, channel), channel, options));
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

  /** Follows what earlier installations and other tabs have done. */
  private reconcile({ rows, ended, files }: Kept): void {
    const { context } = this;
    const own = new Map(this.announced().map((unsent) => [unsent.packet.clientMsgNo, unsent]));
    const places = new Map(rows.map((row, i) => [row.clientMsgNo, i]));
    const added = rows.filter(({ clientMsgNo }) => !own.has(clientMsgNo) && !ended.has(clientMsgNo))
      .map((row) => fromRow(context, row, files?.get(row.clientMsgNo)));
    const placeOf = ({ packet }: Outgoing): number => places.get(packet.clientMsgNo) ?? rows.length;
    for (const unsent of added) {
      const one = Object.assign(this.queue.recordOf(unsent.packet), unsent);
      if (one.needs) this.queue.captions.add(one);
      if (one.reason === undefined) this.join(one, (other) => placeOf(other) > placeOf(one));
      else this.queue.move(one, 'failed');
    }
    if (added.length) this.queue.sort(placeOf);
    // Listeners see what they would have seen the first time.
    for (const unsent of added) {
      if (context.closed) return;
      this.manager.notifyMessageListeners(unsent.message);
      if (unsent.reason !== undefined) this.settle(refusal(context, unsent.packet.clientSeq, unsent.reason));
    }
    own.forEach((unsent, no) => {
      if (context.closed || !this.find(unsent.message)) return;
      const [outcome, row] = [ended.get(no), rows[places.get(no) ?? -1]];
      if (row?.file?.sealed && unsent.upload && !unsent.upload.url) unsent.upload.template = fromBase64(row.payload);
      // The ids with which the message was stored are final.
      unsent.upload?.finish(outcome?.url ? { ...firstIds(outcome), renewals: unsent.upload.renewals } : firstIds(row));
      if (outcome) this.end(unsent, outcome);
      else if (row) this.takeReason(unsent, row);
    });
    this.freeCaptions((no) => !!ended.get(no)?.messageID);
  }

  private freeCaptions(isStored: (clientMsgNo: string) => boolean): void {
    for (const one of this.queue.captions) one.needs = one.needs?.filter((no) => !isStored(no));
  }

  private end({ message, packet }: Unsent, { messageID, messageSeq }: Outcome): void {
    if (!messageID) return void this.discard(message);
    const ack = refusal(this.context, packet.clientSeq, SUCCESS);
    this.settle(Object.assign(ack, { messageID: ack.messageID.plus(messageID), messageSeq }));
  }

  /** Another tab has seen the message fail, or has queued it again. */
  private takeReason(unsent: Unsent, { reason, needs }: Row): void {
    if (reason === unsent.reason) return;
    unsent.needs &&= unsent.needs.filter((no) => needs?.includes(no));
    if (reason === undefined) this.enqueue(unsent.packet);
    else this.settle(refusal(this.context, unsent.packet.clientSeq, reason));
  }

  private saves(one: Outgoing): one is Announced {
    return isAnnounced(one) && !one.packet.noPersist && one.state !== 'aside';
  }

  private save(one: Outgoing): void {
    if (this.saves(one)) this.saved?.put(one);
  }

  private join(one: Outgoing, follows?: (other: Outgoing) => boolean): void {
    this.queue.join(one, follows);
    this.manager.sendingQueues.set(one.packet.clientSeq, one.packet);
  }

  private enqueue(packet: wk.SendPacket): void {
    const one = this.queue.recordOf(packet);
    if (one.inLane) return;
    if (one.state === 'failed') one.doubtsFile = true;
    if (one.message) one.message.status = this.context.sdk.MessageStatus.Wait;
    this.join(one);
    this.save(one);
    this.changed(one);
    this.pump();
  }

  private rest(one: Outgoing, ms: number): void {
    this.queue.move(one, 'resting');
    one.timer = setTimeout(() => {
      this.queue.move(one, 'due');
      this.pump();
    }, ms);
  }

  private forget(clientSeq: number): void {
    const one = this.queue.get(clientSeq);
    this.manager.sendingQueues.delete(clientSeq);
    if (one) this.queue.move(one, 'ended');
    one?.upload?.task.cancel(); // The SDK's task manager does not know those of restored messages.
    if (isAnnounced(one) && !one.packet.noPersist) this.saved?.remove(one.packet, outcomeOf(one));
    this.changed(one);
    void Promise.resolve().then(() => this.pump()); // The app may be about to discard the next one too.
  }

  // Before the CONNACK, a packet would be encrypted with the previous connection's key.
  private pump(): void {
    const { config, connectManager } = this.context.im;
    if (this.isMidStep || !connectManager.connected()) return;
    const paceAll = config.sendCountOfEach !== SDK_SEND_COUNT || config.sendFrequency !== SDK_SEND_FREQUENCY;
    for (const one of this.queue.due) {
      const paced = paceAll || one.tries > 0;
      if (paced && this.sentInInterval >= Math.max(1, config.sendCountOfEach)) {
        if (paceAll) return;
        continue;
      }
      if (!this.manager.sendingQueues.has(one.packet.clientSeq)) return this.forget(one.packet.clientSeq);
      if (one.state === 'due' && (this.saved || one.lacksFile || one.needs?.length || doubtedFile(this.context, one))) {
        void this.prepare(one);
        continue;
      }
      this.transmit(one);
      if (!paced || this.sentInInterval++) continue;
      this.paceTimer = setTimeout(() => {
        this.sentInInterval = 0;
        this.pump();
      }, config.sendFrequency);
    }
  }

  private async prepare(one: Outgoing): Promise<void> {
    const isAsking = this.queue.move(one, 'asking');
    await undefined; // The SDK announces a message after it has queued it.
    const mine = isAsking() && (await this.saved?.take(one.packet) ?? true);
    if (!isAsking()) return;
    if (!mine) return this.rest(one, TURN_MS);
    if (one.needs?.length) return this.settle(refusal(this.context, one.packet.clientSeq, UPLOAD_FAILED));
    const doubted = !one.lacksFile && doubtedFile(this.context, one);
    if (doubted) await this.renewIfEnded(one as Announced, doubted, isAsking);
    if (!isAsking()) return;
    one.doubtsFile = false;
    if (one.lacksFile) return this.upload(one as Announced);
    this.queue.move(one, 'ready');
    this.pump();
  }

  private async renewIfEnded(one: Announced, fileId: string, isAsking: () => boolean): Promise<void> {
    const { context } = this;
    const found = await checkFile(context, one, fileId).catch((error) => void (isAsking() && this.uploadFailed(one, error)));
    if (!found || found === 'usable' || !isAsking()) return;
    if (found !== 'ended') return this.end(one, { messageID: found.message_idstr, messageSeq: Number(found.message_seq) });
    one.upload ??= uploadAnew(context, one.packet, one.message, fileId);
    if (one.upload.url && one.upload.url !== fileId) return; // Another tab has renewed it meanwhile.
    one.upload.renew();
    this.save(one);
  }

  private async upload(one: Announced): Promise<void> {
    const upload = one.upload as QueuedUpload;
    const isUploading = this.queue.move(one, 'uploading');
    try {
      const copy = await this.saved?.file(one.packet);
      if (!isUploading()) return;
      const ids = await upload.run(copy, (progress) => this.progressed(one.message, progress));
      const agreed = isUploading() && (await this.saved?.agree(one, ids) ?? ids);
      if (!agreed || !isUploading()) return;
      upload.finish(agreed);
    } catch (error) {
      const hadProgress = one.progress !== undefined;
      one.progress = undefined;
      if (hadProgress) this.changed(one);
      if (isUploading()) this.uploadFailed(one, error);
      return;
    }
    if (!isUploading()) return; // A listener of the task may have discarded it.
    this.save(one);
    this.queue.move(one, 'ready');
    this.pump();
  }

  private uploadFailed(one: Outgoing, error: unknown): void {
    const { context } = this;
    const temporary = error instanceof ApiError && error.temporary;
    if (temporary && (!context.im.connectManager.connected() || ++one.tries < UPLOAD_TRIES)) return this.rest(one, TURN_MS);
    this.settle(refusal(context, one.packet.clientSeq, UPLOAD_FAILED));
    one.upload?.tell(context.sdk.TaskStatus.fail);
    context.emit('error', error);
  }

  private transmit(one: Outgoing): void {
    const { context, context: { im: { connectManager } } } = this;
    const frame = frameOrReason(context, one.packet);
    this.queue.putOnWire(one, typeof frame === 'number' ? 0 : frame.length);
    if (typeof frame === 'number') {
      one.timer = setTimeout(() => this.settle(refusal(context, one.packet.clientSeq, frame)), 0);
      return;
    }
    // A connection that is alive may still leave a message unanswered.
    one.silence = new Silence(() => connectManager.connected() && connectManager.reConnect()).allow(answerMs(this.bytesOnWire));
    connectManager.send(frame);
  }

  private connected(): void {
    for (const [first] of this.queue.lanes()) {
      if (first.state === 'asking' || first.state === 'uploading') continue;
      this.queue.move(first, 'due');
      this.saved?.release(first.packet);
    }
    void this.saved?.refresh();
    this.pump();
  }

  private acknowledged(ack: wk.SendackPacket): void {
    const one = this.queue.get(ack.clientSeq);
    if (!one?.inLane) return this.settle(ack);
    const awaitsTurn = Boolean(one.upload || one.needs) && isRoomsLimit(this.context, one.packet, ack.reasonCode);
    if (!(awaitsTurn || isRetried(this.context, one.packet, ack.reasonCode)) || ++one.tries >= TRIES) return this.settle(ack);
    this.manager.sendingQueues.set(ack.clientSeq, one.packet);
    if (one.state === 'queued') return;
    if (awaitsTurn) void this.awaitTurn(one);
    else this.rest(one, retryMs(one.tries));
  }

  private async awaitTurn(one: Outgoing): Promise<void> {
    const isResting = this.queue.move(one, 'resting');
    const room = new this.context.sdk.Channel(one.packet.channelID, one.packet.channelType);
    const info = await this.context.post<{ slow_mode_left_ms?: number }>('/group/info', room).catch(() => undefined);
    const leftMs = info?.slow_mode_left_ms ?? 0;
    if (!isResting()) return;
    if (leftMs > SLOW_MODE_CHECK_MS) one.timer = setTimeout(() => this.awaitTurn(one), SLOW_MODE_CHECK_MS);
    else this.rest(one, leftMs || retryMs(one.tries));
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
    const one = this.queue.get(ack.clientSeq);
    if (!isAnnounced(one)) {
      this.manager.sendingQueues.delete(ack.clientSeq);
      if (one) this.queue.move(one, 'ended');
    } else if (ack.reasonCode === SUCCESS) {
      this.onStored(markStored(this.context, one.message, ack));
      this.redate(one.message);
      this.freeCaptions((no) => no === one.packet.clientMsgNo);
      this.forget(ack.clientSeq);
    } else {
      this.fail(one, ack.reasonCode);
    }
    this.pump();
    if (!one?.upload || ack.reasonCode !== UPLOAD_FAILED) this.tellStatus(ack);
  }

  private fail(one: Announced, reason: number): void {
    const { failed } = this.queue;
    const isNews = one.state !== 'failed';
    this.manager.sendingQueues.delete(one.packet.clientSeq);
    this.queue.move(one, 'failed');
    one.reason = reason;
    one.message.status = this.context.sdk.MessageStatus.Fail;
    if (isNews) this.save(one);
    this.changed(one);
    if (failed.size > FAILED_MAX) this.forget([...failed][0].packet.clientSeq);
  }
}
