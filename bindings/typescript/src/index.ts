// Plugs the client API into wukongimjssdk.
import type * as wk from 'wukongimjssdk';
import { ApiError, type ApiOptions, ClientApi, requestId } from './api.js';
import { toBase64 } from './bytes.js';
import { Channels, type Member, type Profile } from './channels.js';
import { Connection } from './connection.js';
import { type MessageFileClass, fileClass } from './content.js';
import { type ChannelFields, Context, type Events, type Sdk, type Update } from './context.js';
import type { Settings } from './conversations.js';
import type { Cache, Unread } from './device.js';
import { Devices } from './devices.js';
import { type FileListOptions, type FilePage, listFiles } from './file_list.js';
import { editedPayload, fileUrl, upload } from './files.js';
import { Groups } from './groups.js';
import { Liveness } from './liveness.js';
import { mayHaveLocation } from './locations.js';
import { Media, type MediaElement, type MediaOptions } from './media.js';
import { type MessageRow, toMessage } from './messages.js';
import { Observe } from './observe.js';
import { openOutbox } from './outbox/index.js';
import type { Outbox } from './outbox/outbox.js';
import type { Store } from './outbox/store.js';
import { People } from './people.js';
import { preparePicture } from './pictures.js';
import type { FileData } from './platform.js';
import { PREVIEW_BYTES_MIN, hideBlocked } from './previews.js';
import { type ChannelProfile, Profiles } from './profiles.js';
import { PushRegistrations } from './push.js';
import { installReceiving } from './receiving.js';
import { Replies } from './replies.js';
import { Rooms } from './rooms.js';
import { Sending } from './sending.js';
import { SocketRequests } from './socket_requests.js';
import { recallFrom } from './spam.js';
import { checkSpelling } from './spelling.js';
import { RoomStatuses } from './status.js';
import { type DeviceStorage, checkStorage, scopeOf } from './storage.js';
import { describe, subscribe } from './subscription.js';
import { Sync } from './sync.js';
import { type ThreadMessage, keepRoot, replySetting } from './threads.js';
import { BYTES_MAX, Timeline, type TimelineOptions, checkInteger } from './timeline.js';
import { Typing } from './typing.js';

export { ApiError, type ApiOptions, ClientApi, type Store };
export { readersOf } from './messages.js';
export { type FileData, type HttpRequest, type HttpResponse, type Platform, uniPlatform } from './platform.js';
export type { ConnectionState, Events, Sdk, Update } from './context.js';
export type { ConversationRow, Settings } from './conversations.js';
export type { MessageFile } from './content.js';
export type { ListedDevice } from './devices.js';
export type { FileListOptions, FilePage, ListedFile } from './file_list.js';
export type { ConversationSnapshot, Loaded, Observable } from './observe.js';
export type { StreamState } from './lanes.js';
export type { StreamMessage } from './streams.js';
export type { GroupChange, GroupInfo, GroupPreview, GroupSettings, Invitation, Mute, Role, SkipCause } from './groups.js';
export type { RoomInfo, RoomState } from './rooms.js';
export type { RoomStatus } from './status.js';
export type { ThreadMessage } from './threads.js';
export type { TimelineMessage, TimelineSnapshot } from './snapshot.js';
export type { ChannelProfile, MediaOptions, Member, Profile, Timeline, TimelineOptions };

export interface Options extends ApiOptions {
  /** The WebSocket address, in place of the one from /route. */
  wsUrl?: string;
  /** Your app's name and picture for a person or group, in place of those on the server. */
  profile?: (channel: wk.Channel) => Profile | Promise<Profile>;
  /** Also fetch stored commands after each connect. This acknowledges them for all of the user's devices. */
  commands?: boolean;
  /** Keeps unsent messages across a reload, without their files. An `outbox` or `cache` in `indexedDb()` defaults it to `localStorage`. */
  store?: Store;
  /** Keeps unsent messages with their files, as in `indexedDb()`. A `cache` does that itself. */
  outbox?: DeviceStorage;
  /** A blocked person's message is neither a conversation's preview nor a mention. It is also the default for timelines. */
  hideBlocked?: boolean;
  /** A conversation's last message that has more bytes is shortened, and has `truncated`. At least 1024; by default it is whole. */
  previewBytes?: number;
  /** Keeps the chats and the outbox on the device. It comes from 'wkim-client/cache'. */
  cache?: Cache;
  /** After this much silence, an open answer has the `streamState` 'abandoned'. The default is 60,000, and 0 means never. */
  streamTimeoutMs?: number;
}

/** An anonymous viewer, who can watch live rooms and nothing else. */
export interface VisitorOptions extends Omit<Options, 'uid' | 'token' | 'deviceId' | 'commands' | 'store' | 'outbox' | 'cache'> {
  visitor: true;
  /** It has to end in `customerService.visitorsSuffix`. The default is random, and ends in "___vstr". */
  uid?: string;
}

export interface SearchResult {
  messages: wk.Message[];
  total: number;
  /** The index is incomplete, so there may be more. */
  partial: boolean;
}

/** The members of SDK 1.4 for editing, which work without installMessageEditing here. */
interface Editing {
  updateMessage?: Chat['edit'];
  addMessageUpdateListener?: (listener: (messages: wk.Message[]) => void) => void;
  removeMessageUpdateListener?: Editing['addMessageUpdateListener'];
}

const installed = new WeakMap<wk.WKSDK, Chat>();

/** Fills in the SDK's providers and connects. The SDK is a singleton, so an earlier chat is closed. */
export function install(sdk: Sdk, options: Options | VisitorOptions): Chat {
  const im = sdk.WKSDK.shared();
  const { cache, outbox } = options as Options;
  if (outbox) checkStorage(outbox);
  if (outbox && cache) throw new TypeError('a cache keeps the outbox itself, so pass only one of the options cache and outbox');
  if (cache && typeof cache.attach !== 'function') throw new TypeError("the option cache takes the result of cache(storage), from 'wkim-client/cache'");
  if (cache && (options as VisitorOptions).visitor) throw new TypeError('a visitor has no chats to keep, and so takes no cache');
  if (options.previewBytes !== undefined) checkInteger('previewBytes', options.previewBytes, PREVIEW_BYTES_MIN, BYTES_MAX);
  installed.get(im)?.close();
  const chat = 'visitor' in options && options.visitor
    ? new Chat(sdk, { ...options, uid: options.uid ?? `${requestId().replace(/\W/g, '')}___vstr`, token: 'visitor', commands: false }, true)
    : new Chat(sdk, options as Options, false);
  installed.set(im, chat);
  return chat;
}

/** What the SDK has no call for. Sending, receiving and history stay with the SDK. */
class Chat {
  readonly api: ClientApi;
  readonly im: wk.WKSDK;
  readonly people: People;
  readonly devices: Devices;
  readonly groups: Groups;
  readonly rooms: Rooms;
  readonly observe: Observe;
  /** The content class for files: `new chat.MessageFile(file, name)`. */
  readonly MessageFile: MessageFileClass;
  private readonly context: Context;
  private readonly outbox?: Outbox;
  private readonly connection: Connection;
  private readonly sync: Sync;
  private readonly sending: Sending;
  private readonly profiles: Profiles;
  private readonly channels: Channels;
  private readonly replies: Replies;
  private readonly signals: Typing;
  private readonly statuses: RoomStatuses;
  private readonly media: Media;
  private readonly push: PushRegistrations;

  constructor(sdk: Sdk, options: Options, visitor: boolean) {
    this.api = new ClientApi(options);
    this.context = new Context(sdk, this.api, visitor, options.platform);
    this.im = this.context.im;
    this.context.streams.timeoutMs = options.streamTimeoutMs ?? this.context.streams.timeoutMs;
    installReceiving(this.context);
    this.profiles = new Profiles(this.context);
    this.sync = new Sync(this.context, this.profiles, options.commands ?? false);
    this.sync.conversations.previewBytes = options.previewBytes;
    Object.assign(this.im.config, { uid: options.uid, deviceFlag: this.api.deviceFlag });
    const { url, uid } = options;
    const bytesOnWire = (): number => this.sending.bytesOnWire;
    // The app's own functions may add headers or lead to a gateway, so they see every request.
    if (!options.fetch && !options.platform) this.context.socketRequests = new SocketRequests(this.context, url, bytesOnWire);
    this.connection = new Connection(this.context, new Liveness(this.context, bytesOnWire), options.wsUrl);
    this.push = new PushRegistrations(this.context, scopeOf(url, uid));
    this.context.device = options.cache?.attach({ context: this.context, sync: this.sync, profiles: this.profiles, url, uid });
    this.outbox = openOutbox(this.context, options);
    this.sync.pollListeners.push(() => void this.outbox?.refresh()); // A tab may have died before it could tell of a message.
    this.sending = new Sending(this.context, (message) => {
      this.context.streams.attachSent(message);
      this.sync.history.note(message);
      this.sync.conversations.stored(message);
    }, this.outbox);
    this.context.outbox.push((message) => this.sync.conversations.withdraw(message, () => this.unsent(message.channel)));
    this.signals = new Typing(this.context); // after Sending, which must not see its SENDACKs
    this.channels = new Channels(this.context, this.sync, this.profiles, options.profile);
    this.people = new People(this.context);
    this.devices = new Devices(this.context);
    this.groups = new Groups(this.context, this.sync);
    this.statuses = new RoomStatuses(this.context, this.sync, this.profiles);
    this.rooms = new Rooms(this.context, this.sync, this.statuses);
    this.replies = new Replies(this.context);
    this.media = new Media(this.context);
    this.sync.history.expiry.listeners.push(({ channel }) => this.media.forgetLinks(channel));
    if (options.hideBlocked) hideBlocked(this.context, (channel) => this.sync.touch(channel));
    this.observe = new Observe(this.context,
      { sync: this.sync, profiles: this.profiles, groups: this.groups, channels: this.channels, typing: this.signals, sending: this.sending });
    this.MessageFile = fileClass(sdk);
    this.installProviders();
    this.installEditing();
    void Promise.resolve().then(() => this.context.closed || this.im.connect()); // after the caller has added its listeners
  }

  /** Returns a function that removes the listener. One for `update` keeps every loaded chat current, so prefer `show`. */
  on<K extends keyof Events>(name: K, listener: (detail: Events[K]) => void): () => void {
    const stops = [this.context.on(name, listener), ...name === 'update' ? [this.sync.history.shown.addAll()] : []];
    return () => stops.forEach((stop) => stop());
  }

  /** Gives the listener the `update` events of one loaded chat, with receipts if `reads` is set. Returns a function that stops it. */
  show(channel: wk.Channel, listener: (update: Update) => void, { reads = false }: { reads?: boolean } = {}): () => void {
    if (typeof channel?.getChannelKey !== 'function' || typeof listener !== 'function') throw new TypeError("show takes the SDK's Channel and a function");
    return this.sync.history.shown.listen(channel, listener, Boolean(reads));
  }

  /** Disconnects, and removes the user's data from the SDK. Waiting messages stay in the store, or are sent or reported. */
  close(): void {
    if (this.context.closed) return;
    const closing = this.sending.handOver();
    this.context.close();
    closing.start();
  }

  /** Closes the chat, and removes the user's cache, saved messages and this device's push registrations. Rejects if any may have stayed. */
  async signOut(): Promise<void> {
    const removals = this.outbox?.clear() ?? [];
    this.close();
    removals.push(this.push.removeAll());
    // An app may reload the page as soon as this settles, so one failure must not end the wait for the others.
    await Promise.all(removals.map((removal) => removal.catch(() => undefined)));
    await Promise.all(removals);
  }

  /** Tests the connection now, or reconnects without waiting. In a browser, the event `online` does this. */
  checkConnection(): void {
    this.connection.check();
  }

  /** A bounded, live view of a chat. It does nothing until it has a subscriber. */
  timeline(channel: wk.Channel, options?: TimelineOptions): Timeline {
    return new Timeline(this.context, this.sync, this.sending, channel, options);
  }

  /** The messages that wait or have failed, oldest first. */
  unsent(channel?: wk.Channel): wk.Message[] {
    return this.sending.list(channel);
  }

  /** Queues a content behind these messages of one chat, as the SDK's `send` does. It fails unless they have all been stored. */
  async sendCaption(files: wk.Message | wk.Message[], content: wk.MessageContent): Promise<wk.Message> {
    const all: ThreadMessage[] = Array.isArray(files) ? files : [files];
    if (!all.length || !all.every((one) => one?.clientMsgNo && one.channel.isEqual(all[0].channel))) {
      throw new TypeError('sendCaption takes the messages that `send` has returned, all of one chat');
    }
    this.context.checkOpen();
    const [{ channel, rootSeq }, setting] = [all[0], new this.context.sdk.Setting()];
    return this.sending.after(all, () => this.im.chatManager.send(content, channel, rootSeq ? replySetting(setting, rootSeq) : setting));
  }

  /** Queues a failed message again, with the same client_msg_no. Returns false for any other message. */
  resend(message: wk.Message): boolean {
    return this.sending.resend(message);
  }

  /** Gives up an unsent message. One that is on the wire may still be stored. */
  discard(message: wk.Message): boolean {
    return this.sending.discard(message);
  }

  /** Whether the conversation is muted now, and pinned. */
  flags(channel: wk.Channel): { mute: boolean; top: boolean } {
    return this.sync.conversations.flags(channel);
  }

  settings(channel: wk.Channel, changes: Partial<Settings>): Promise<void> {
    return this.change('/conversations/settings', channel, changes);
  }

  /** Marks the messages up to `seq` as read, on all devices and for the other members. */
  read(channel: wk.Channel, seq: number): Promise<void> {
    if (this.context.isRoom(channel)) return Promise.resolve(); // It has no read position.
    return this.sync.read(channel, seq);
  }

  /** Hides the messages up to `seq` from this user. The conversation stays listed. */
  clear(channel: wk.Channel, seq: number): Promise<void> {
    return this.change('/conversations/clear', channel, { message_seq: seq });
  }

  /** Hides the conversation and its messages until a new one arrives. */
  remove(channel: wk.Channel): Promise<void> {
    return this.change('/conversations/delete', channel, {});
  }

  /** With a cache and without a network, it adds up the conversations that the device has. */
  unread(): Promise<{ total: number; muted: number; partial: boolean }> {
    const ask = (tries?: number): Promise<Unread> => this.api.post('/conversations/unread', {}, tries);
    return this.context.device?.unread(ask) ?? ask();
  }

  /** Fails with version_conflict if the message has changed since the app got it. */
  async edit(message: wk.Message, content: wk.MessageContent): Promise<wk.Message> {
    const { channel, messageID, messageSeq } = message;
    const expected = {
      expected_version: String(message.remoteExtra.extraVersion ?? 0),
      expected_content_epoch: (message as { contentEpoch?: string }).contentEpoch ?? this.api.epoch,
    };
    const payload = toBase64(await editedPayload(this.context, message, content));
    const { data } = await this.context.post<{ data: object }>('/message/update', channel, {
      message_id: messageID,
      ...expected,
      request_id: requestId(),
      payload,
    }).finally(() => this.sync.changed(channel));
    this.statuses.refresh(channel); // An edit counts for the slow mode.
    const edited = toMessage(this.context, channel, { ...data, message_idstr: messageID, message_seq: messageSeq,
      client_msg_no: message.clientMsgNo, from_uid: message.fromUID, timestamp: message.timestamp, payload });
    return Object.assign(keepRoot(edited, message), { header: message.header, setting: message.setting, reactions: message.reactions ?? [] });
  }

  async recall({ channel, messageID }: wk.Message): Promise<void> {
    await this.context.post('/message/revoke', channel, { message_id: messageID });
    this.sync.changed(channel);
  }

  /** Recalls what the user has written among the channel's newest 1,000 messages, and returns how many. For admins. */
  recallFrom(channel: wk.Channel, uid: string): Promise<number> {
    return recallFrom(this.context, channel, uid).finally(() => this.sync.changed(channel));
  }

  async react({ channel, messageID, messageSeq }: wk.Message, emoji: string, on: boolean = true): Promise<void> {
    await this.context.post('/message/reaction', channel, { message_id: messageID, emoji, on });
    if (this.context.isRoom(channel)) this.sync.history.changes.receive(channel, { own_reaction: { message_seq: messageSeq, emoji, on } });
    this.sync.changed(channel);
  }

  /** Pins a message for everybody in its chat. A timeline with the view 'pinned' lists those. */
  async pin({ channel, messageID }: wk.Message, on: boolean = true): Promise<void> {
    await this.context.post('/message/pin', channel, { message_id: messageID, on });
    this.sync.history.pinsChanged(channel);
  }

  /** Queues a reply in the thread of a stored message, and returns it as the SDK's `send` does. */
  async replyInThread({ channel, messageSeq }: Pick<wk.Message, 'channel' | 'messageSeq'>, content: wk.MessageContent): Promise<wk.Message> {
    if (!Number.isSafeInteger(messageSeq) || messageSeq < 1) throw new TypeError('only a stored message can have a thread');
    this.context.checkOpen();
    return this.im.chatManager.send(content, channel, replySetting(new this.context.sdk.Setting(), messageSeq));
  }

  /** Stops a streamed answer in a direct chat, or in a group as its owner or an admin. The text so far stays. */
  async stopStream({ channel, fromUID, clientMsgNo }: wk.Message): Promise<void> {
    await this.context.post('/message/event', channel,
      { from_uid: fromUID, client_msg_no: clientMsgNo, event_id: requestId(), event_type: 'stream.cancel' });
  }

  /** The read position of each member. */
  reads(channel: wk.Channel): Promise<Map<string, number>> {
    return this.sync.history.reads(channel);
  }

  /** `filters` are further fields of the search route, such as page or from_uid. */
  async search(text: string, filters: object = {}): Promise<SearchResult> {
    const found = await this.api.post<{ messages?: (MessageRow & ChannelFields)[]; total: number; partial?: boolean }>(
      '/plugins/wk.plugin.search/usersearch', { text, ...filters });
    const messages = (found.messages ?? []).map((row) =>
      toMessage(this.context, new this.context.sdk.Channel(row.channel_id, row.channel_type), row));
    return { messages, total: found.total, partial: Boolean(found.partial) };
  }

  members(channel: wk.Channel, { limit }: { limit?: number } = {}): Promise<Member[]> {
    return this.channels.members(channel, limit);
  }

  /** A person's or group's name and picture, from the cache if that is younger than `maxAgeMs` (a minute). */
  profile(channel: wk.Channel, maxAgeMs?: number): Promise<ChannelProfile> {
    return this.profiles.get(channel, maxAgeMs);
  }

  /** Changes the user's profile, or that of `group`. Omitted fields stay. A file is uploaded first, without its metadata. */
  async setProfile(changes: { name?: string; avatar?: string | FileData; extra?: string }, group?: wk.Channel): Promise<void> {
    const { context } = this;
    const avatar = typeof changes.avatar === 'object' ? await upload(context, null, changes.avatar) : changes.avatar;
    await context.post('/profile/set', group ?? null, { name: changes.name, extra: changes.extra, avatar });
    await this.profiles.get(group ?? context.person(this.im.config.uid as string), 0);
  }

  /** Tells the channel that the user is typing. Call it on every keystroke. */
  typing(channel: wk.Channel): void {
    this.signals.send(channel);
  }

  /** The `reply` for a content that answers the message. It copies nothing, so readers call `original`. */
  reference(message: wk.Message): wk.Reply {
    return this.replies.reference(message);
  }

  /** As `reference`, with a copy of the sender and the first 200 characters, which every reader of the reply gets. */
  quote(message: wk.Message): wk.Reply {
    return this.replies.quote(message);
  }

  /** The message that a reply answers, as it is now. Undefined if it is gone or hidden from the user. */
  original(reply: wk.Message): Promise<wk.Message | undefined> {
    return this.replies.original(reply);
  }

  /** The message with this sequence number, such as a thread's root. Undefined if it is gone or hidden from the user. */
  message(channel: wk.Channel, messageSeq: number): Promise<wk.Message | undefined> {
    return this.replies.message(channel, messageSeq);
  }

  async report(message: wk.Message, reason: string): Promise<void> {
    await this.context.post('/message/report', message.channel, { message_id: message.messageID, reason });
  }

  /** Uploads the file as it is, and returns its id for a payload of your own. The SDK's media messages upload their file themselves. */
  upload(channel: wk.Channel, file: FileData, onProgress?: (progress: number) => void): Promise<string> {
    return upload(this.context, channel, file, undefined, typeof onProgress === 'function' ? onProgress : undefined);
  }

  /** An expiring URL for the file id in a message's `content.url`. A download is saved as `name`. */
  fileUrl(channel: wk.Channel, fileId: string, name?: string): Promise<string> {
    return fileUrl(this.context, channel, fileId, name);
  }

  /** A page of the chat's files, the newest first. Pass its `cursor` to get the next one. */
  files(channel: wk.Channel, options: FileListOptions = {}): Promise<FilePage> {
    return listFiles(this.context, this.replies, channel, options);
  }

  /** A content to send: the picture upright, shrunk and without metadata. Rejects with `cannot_decode`. */
  async preparePicture(file: FileData, options: { maxSide?: number } = {}): Promise<wk.MessageImage> {
    const { maxSide } = options;
    checkSpelling(options, ['maxSide']);
    if (maxSide !== undefined) checkInteger('maxSide', maxSide, 1, 16_384);
    return preparePicture(this.context.sdk, file, maxSide);
  }

  /** Whether the file, sent as it is, may say where it was made. That holds for any picture, and for a video that has a position. */
  mayHaveLocation(file: FileData): Promise<boolean> {
    return mayHaveLocation(file);
  }

  /** Shows a message's file in an <img>, <video> or <audio> once that is near the screen. Returns a function that stops it. */
  showMedia(element: MediaElement, message: Pick<wk.Message, 'channel' | 'content'>, options: MediaOptions = {}): () => void {
    return this.media.show(element, message, options);
  }

  /**
   * Subscribes this browser to Web Push with the key that `wkim-push --web-key` prints, or takes a subscription of the app. Each sign-in
   * renews the registration, until `signOut` or `unregisterPush`. `worker` is needed if its scope does not include the page.
   */
  async registerPush(deviceId: string, publicKey: string | PushSubscription, worker?: ServiceWorkerRegistration): Promise<void> {
    const isSubscription = typeof publicKey === 'object' && publicKey;
    await this.push.registerWeb(deviceId, isSubscription ? describe(publicKey, worker?.scope) : await subscribe(publicKey, worker));
  }

  async unregisterPush(deviceId: string): Promise<void> {
    await this.api.post('/push/unregister', { device_id: deviceId });
  }

  private async change(path: string, channel: wk.Channel, body: object): Promise<void> {
    await this.context.post(path, channel, body);
    this.sync.touch(channel);
  }

  private installProviders(): void {
    const { context, im: { config: { provider } } } = this;
    context.onClose(() => {
      this.im.receiptManager['channelMessagesMap'].clear();
      this.im.receiptManager['timer']?.unref?.(); // The SDK never stops it, and it would keep Node.js running.
    });
    context.replace(provider, 'messageUploadTaskCallback', (message) => this.sending.uploadTask(message));
    // The SDK's own channel argument is cut off at the first "-" of the id.
    context.replace(provider, 'messageReadedCallback', (_, messages) =>
      this.read(messages[0].channel, Math.max(...messages.map((message) => message.messageSeq))));
  }

  private installEditing(): void {
    const manager = this.im.chatManager as Editing;
    const listeners = new Map<(messages: wk.Message[]) => void, () => void>();
    this.context.replace(manager, 'updateMessage', (message, content) => this.edit(message, content));
    this.context.replace(manager, 'addMessageUpdateListener', (listener) => {
      if (!listeners.has(listener)) listeners.set(listener, this.on('update', ({ messages }) => messages.length && listener(messages)));
    });
    this.context.replace(manager, 'removeMessageUpdateListener', (listener) => {
      listeners.get(listener)?.();
      listeners.delete(listener);
    });
  }
}

export type { Chat };
