// The only file that knows the SDK. wkim-client (bindings/typescript) connects it and keeps it in
// step with the server; this file turns its objects into the plain ones of the page.
import { install } from 'wkim-client';
import { indexedDb } from 'wkim-client/indexeddb';
import * as sdk from 'wukongimjssdk';
import { ROOM } from './api.js';
import { describe, FILE, references } from './content.js';
import { site } from './site.js';

export { readersOf } from 'wkim-client';

const [AUTH_FAIL, BANNED] = [2, 19];
const NO_RECEIPTS = 422; // in very large groups
const [PREVIEW_BYTES, PAGE_BYTES] = [1024, 65536]; // A long message must not hold up the list, or a chat, on a slow link.
const FILES_PAGE = 30;
const HELP_MS = 20_000;

const channelOf = (c) => new sdk.Channel(c.id, c.type);
const chatOf = (channel) => ({ id: channel.channelID, type: channel.channelType });

const STATES = { [sdk.MessageStatus.Wait]: 'sending', [sdk.MessageStatus.Fail]: 'failed' };

const streamOf = ({ streamText: text = '', streamState: state, streamLanes: lanes, streamError: error }) => state &&
  { text, reasoning: lanes.reasoning ?? lanes.thinking ?? '', state, error, done: state !== 'open' };

// Content that this page has made was never parsed from a payload.
function payloadOf({ content, contentType, clientSeq }) {
  const isOwn = clientSeq && content.contentObj?.type === undefined;
  return isOwn ? { type: contentType, ...content.encodeJSON() } : content.contentObj ?? null;
}

function plain(m) {
  const unstored = Boolean(m.header.noPersist || m.header.syncOnce);
  const stored = m.remoteExtra.extra?.message_idstr ? m.remoteExtra : undefined;
  return {
    source: m,
    key: m.key,
    state: STATES[m.status] ?? 'sent',
    reason: m.reason,
    id: m.messageID,
    seq: unstored ? 0 : m.messageSeq ?? 0,
    unstored,
    imported: /^import-\d/.test(m.clientMsgNo),
    from: m.fromUID,
    channelId: m.channel.channelID,
    channelType: m.channel.channelType,
    at: m.timestamp,
    stream: streamOf(m),
    version: stored?.extraVersion,
    recalled: Boolean(stored?.revoke),
    reactions: m.reactions ?? [],
    rootSeq: m.rootSeq,
    thread: m.thread,
    threadLine: m.threadLine,
    mentionLine: m.mentionLine,
    picture: undefined,
    attachment: undefined,
    local: m.content.file,
    uploadProgress: m.uploadProgress,
    ...references(m.content),
    ...describe(payloadOf(m), m.fromUID),
  };
}

// A listed file looks like a message that has only this file.
function plainFile({ key, channel, fileId, type, size, name, message }) {
  const m = { ...plain(message), key };
  if (m.picture?.file === fileId) return m;
  const { attachment } = describe({ type: FILE, url: fileId, name, size });
  attachment.player ??= /^(video|audio)\//.exec(type)?.[1];
  return { ...m, picture: undefined, attachment, source: { channel, content: { url: fileId } } };
}

// A sign-out cannot empty the browser's HTTP cache, so no file may get into that.
function withoutHttpCache(init) {
  return { ...init, body: JSON.stringify({ ...JSON.parse(init.body), no_store: true }) };
}

export class Link {
  // options: those of wkim-client.  tell: the store's listeners, as start() uses them.
  constructor(options, tell) {
    this.options = options;
    this.tell = tell;
    this.removers = [];
    this.refusal = undefined; // The server's words, if it has answered the latest attempt to connect with 403.
    this.sight = { isResting: false, isCovered: false };
    this.rests = this.isNeeded = false;
    this.markers = new Set();
    this.told = new Map(); // The conversations as the store has them, by key.
  }

  // A chat that nobody sees gives up its connection, unless it has something to send.
  pace(sight = this.sight) {
    const { chat: { im }, isSending } = this;
    this.sight = sight;
    for (const marker of this.markers) marker();
    this.isNeeded = isSending && (this.isNeeded || !this.rests);
    const rests = sight.isResting && !this.isNeeded;
    // What is older than this page was probably left by an earlier one. Anything else is another tab's, which sends it itself.
    const isLeft = this.chat.unsent().some(({ status, timestamp }) => status === sdk.MessageStatus.Wait && timestamp * 1000 < performance.timeOrigin);
    if (rests && isSending) this.helping ??= setTimeout(() => this.wake(), isLeft ? 0 : HELP_MS * (1 + Math.random()));
    else this.helping = void clearTimeout(this.helping);
    if (rests === this.rests || this.ended) return;
    this.rests = rests;
    if (rests) im.disconnect();
    else im.connect();
    if (rests) this.changed({ state: 'connecting' });
  }

  wake() {
    this.isNeeded = true;
    this.pace();
  }

  // Runs `start`, which returns a function that stops it, for as long as the chat can be seen.
  whileSeen(start) {
    let stop;
    const marker = () => {
      const isSeen = this.markers.has(marker) && !this.sight.isCovered;
      stop = isSeen ? stop ?? start() : void stop?.();
    };
    this.markers.add(marker);
    marker();
    return () => this.markers.delete(marker) && marker();
  }

  follow({ subscribe, getSnapshot }, listener) {
    this.removers.push(subscribe(() => listener(getSnapshot())));
  }

  // A conversation that has not changed is the same object as before.
  listed(list) {
    const changed = list.filter((one) => this.told.get(one.key) !== one);
    const tell = ({ channel, unread, timestamp, lastMessage, mentionSeq, mute, top }, removed) => this.tell.onConversation(
      { ...chatOf(channel), unread, at: timestamp, last: lastMessage ? plain(lastMessage) : null, removed, mention: mentionSeq, mute, top });
    for (const one of changed) this.told.set(one.key, one);
    if (this.told.size > list.length) {
      const stays = new Set(list);
      for (const one of this.told.values()) if (!stays.has(one) && this.told.delete(one.key)) tell(one, true);
    }
    for (const one of changed) tell(one, false);
  }

  listen(manager, name, listener) {
    manager[`add${name}Listener`](listener);
    this.removers.push(() => manager[`remove${name}Listener`](listener));
  }

  // A token can expire, and a user be banned, while the connection stays open.
  async fetch(url, init) {
    if (url.endsWith('/route')) this.refusal = undefined;
    const response = await (this.options.fetch ?? fetch)(url, url.endsWith('/file/links') ? withoutHttpCache(init) : init);
    const { code, msg } = [401, 403].includes(response.status) ? await response.clone().json().catch(() => ({})) : {};
    const reason = { unauthorized: AUTH_FAIL, user_banned: BANNED }[code];
    if (url.endsWith('/route') && response.status === 403) this.refusal = msg;
    const isRenewed = reason === AUTH_FAIL && typeof this.options.token === 'function';
    if (reason && !isRenewed && !this.ended) {
      this.changed({ state: 'failed', reason, text: msg });
      if (!url.endsWith('/route')) this.chat.im.disconnect(); // There, wkim-client stops by itself, and drops the cached chats.
    }
    return response;
  }

  // The server has also refused the token that replaced the first.
  refused(error) {
    this.changed({ state: 'failed', reason: AUTH_FAIL, text: error.message });
  }

  changed(link) {
    if (this.ended) return;
    this.ended = link.state === 'kicked' || link.state === 'failed';
    this.tell.onState(link.state === 'waiting' ? { ...link, text: this.refusal } : link);
  }

  start() {
    const { tell, options: { cache, outbox, ...options } } = this;
    const chat = this.chat = install(sdk, { ...options, previewBytes: PREVIEW_BYTES, fetch: (url, init) => this.fetch(url, init),
      // The store covers a reload before the cache has saved a message.
      ...!options.visitor && { cache, outbox: outbox && indexedDb(outbox), store: site.tab() } });
    chat.im.connect = () => this.rests || chat.im.connectManager.connect(); // The adapter's first call comes after the first pace().
    chat.im.chatManager.clientSeq = Math.floor(Math.random() * 2 ** 30); // Chats that share a connection need different numbers.
    this.follow(chat.observe.unsent(), () => this.pace());
    this.follow(chat.observe.connection(), (link) => this.changed(link));
    this.follow(chat.observe.conversations(), (list) => this.listed(list));
    this.follow(chat.observe.unsent(), (list) => tell.onFailed(list.filter((m) => m.status === sdk.MessageStatus.Fail).map((m) => chatOf(m.channel))));
    this.follow(chat.observe.unread(), ({ total }) => tell.onUnread(total));
    chat.on('synced', tell.onSynced);
    chat.on('error', tell.onProblem);
    chat.on('profile', ({ channel, ...profile }) => tell.onProfile(chatOf(channel), profile));
    chat.on('members', ({ channel, ...change }) => tell.onGroup(chatOf(channel), change));
    chat.on('room', ({ channel, reason }) => tell.onRoom(chatOf(channel), reason));
    chat.on('typing', ({ channel, uids }) => tell.onTyping(chatOf(channel), uids));
    this.listen(chat.im.chatManager, 'Message', (m) => tell.onMessage(plain(m)));
  }

  // forGood: also removes what this browser has of the user.
  stop(forGood) {
    this.ended = true;
    clearTimeout(this.helping);
    for (const remove of this.removers) remove();
    return forGood ? this.chat.signOut() : this.chat.close();
  }

  // A copy of the text would outlive a recall, and reach those who joined later.
  quote(m) {
    return m && this.chat.reference(m.source);
  }

  // Sends the text now, or as soon as there is a connection.
  send(c, text, { mention, reply } = {}) {
    const content = Object.assign(new sdk.MessageText(text), { mention, reply: this.quote(reply) });
    return this.queue(c, content);
  }

  async queue(c, content) {
    const message = await (c.rootSeq ? this.chat.replyInThread({ channel: channelOf(c), messageSeq: c.rootSeq }, content)
      : this.chat.im.chatManager.send(content, channelOf(c)));
    this.wake();
    return message;
  }

  // Resolves with undefined if the browser cannot read the file as a picture. Its name gets the ending of the format that it has by then.
  async pictureContent(file) {
    const content = await this.chat.preparePicture(file).catch((error) => (error.code === 'cannot_decode' ? undefined : Promise.reject(error)));
    if (content) content.contentObj.name = `${file.name.replace(/\.\w+$/, '')}.${content.file.type.slice('image/'.length).replace('jpeg', 'jpg')}`;
    return content;
  }

  fileContent(file) { return new this.chat.MessageFile(file); }
  mayHaveLocation(file) { return this.chat.mayHaveLocation(file); }

  // contents: from the two calls above. The first answers `reply`. The caption is not sent unless they all are.
  async sendFiles(c, contents, caption, { mention, reply }) {
    const files = await Promise.all(contents.map((content, i) => this.queue(c, Object.assign(content, i === 0 && { reply: this.quote(reply) }))));
    if (caption) await this.chat.sendCaption(files, Object.assign(new sdk.MessageText(caption), { mention }));
  }

  // Returns a function that stops it. The SDK has no class for a voice message, and so does not read its file's id.
  showMedia(element, m, options) {
    const { source, attachment } = m;
    const isUnknown = source.content instanceof sdk.UnknownContent && attachment;
    return this.chat.showMedia(element, isUnknown ? { channel: source.channel, content: { url: attachment.file } } : source, options);
  }

  // The same number again: the server stores it once, whatever became of the first try.
  resend(m) {
    return this.chat.resend(m.source);
  }

  discard(m) {
    this.chat.discard(m.source);
  }

  // A message stays one object for as long as the timeline holds it. The window is several screens high.
  timeline(c, options, onChange) {
    const timeline = this.chat.timeline(channelOf(c), { maxMessages: Math.max(180, Math.ceil(innerHeight / 8)), pageBytes: PAGE_BYTES,
      ...c.type === ROOM && { at: 'newest', hideBlocked: true }, ...options });
    let known = new Map();
    const stop = timeline.subscribe(() => {
      const { messages, ...view } = timeline.getSnapshot();
      known = new Map(messages.map((m) => {
        const row = known.get(m.key);
        return [m.key, row?.source === m ? row : Object.assign(row ?? {}, plain(m))];
      }));
      onChange([...known.values()], view);
    });
    const { jump, older, newer, markSeen } = timeline;
    return { jump, older, newer, markSeen: (...all) => this.whileSeen(() => markSeen(...all)), stop };
  }

  async search(text, page) {
    const found = await this.chat.search(text, { page });
    return { ...found, messages: found.messages.map(plain) };
  }

  async files(c, kind, cursor) {
    const page = await this.chat.files(channelOf(c), { kind: kind || undefined, cursor, limit: FILES_PAGE });
    return { ...page, files: page.files.map(plainFile) };
  }

  // Returns a function that stops the updates.
  show(c, onUpdate) {
    return this.chat.show(channelOf(c), (update) => onUpdate({ ...update, messages: update.messages.map(plain) }));
  }

  // Likewise. A chat that has no receipts for this user gives an empty map.
  reads(c, onReads) {
    const { subscribe, getSnapshot } = this.chat.observe.reads(channelOf(c));
    const tell = () => {
      const { value, error } = getSnapshot();
      if (error && error.status !== NO_RECEIPTS && error.code !== 'channel_not_accessible') this.tell.onProblem(error);
      if (value || (error && !error.temporary)) onReads(value ?? new Map());
    };
    return subscribe(tell);
  }

  async original(c, messageSeq) {
    const original = await this.chat.original({ channel: channelOf(c), content: { reply: { messageSeq } } });
    return original ? plain(original) : null;
  }

  // A node of the previous release does not say.
  async maySend({ id, type }) {
    const { state } = await this.chat.api.post('/channel/messagesync', { channel_id: id, channel_type: type, limit: 1, include_state: ['may_send'] });
    return state?.may_send !== false;
  }

  edit(m, text, mention) {
    return this.chat.edit(m.source, Object.assign(new sdk.MessageText(text), { mention, reply: m.source.content.reply }));
  }

  async makeGroup(name, uids) {
    const { channel, skipped } = await this.chat.groups.create(name, uids);
    return { id: channel.channelID, skipped };
  }

  retryNow() { this.chat.checkConnection(); }
  get hasUnsent() { return this.chat.observe.unsent().getSnapshot().length > 0; }
  get isSending() { return this.chat.unsent().some(({ status }) => status === sdk.MessageStatus.Wait); }
  get secret() { return this.chat.im.connectManager.dhPrivateKey; }
  set secret(key) { this.chat.im.connectManager.dhPrivateKey = key; }
  get people() { return this.chat.people; }
  get devices() { return this.chat.devices; }
  get rooms() { return this.chat.rooms; }
  members(c, limit) { return this.chat.members(channelOf(c), { limit }); }
  group(call, c, ...rest) { return this.chat.groups[call](channelOf(c), ...rest); }
  profile(c, maxAgeMs) { return this.chat.profile(channelOf(c), maxAgeMs); }
  knownProfile(c) { return this.chat.observe.profile(channelOf(c)).getSnapshot(); }
  setProfile(changes, group) { return this.chat.setProfile(changes, group && channelOf(group)); }
  typing(c) { this.chat.typing(channelOf(c)); }
  report(m, reason) { return this.chat.report(m.source, reason); }
  clear(c, seq) { return this.chat.clear(channelOf(c), seq); }
  settings(c, changes) { return this.chat.settings(channelOf(c), changes); }
  fileUrl(c, file, name) { return this.chat.fileUrl(channelOf(c), file, name); }
  stopStream(m) { return this.chat.stopStream(m.source); }
  pin(m, on) { return this.chat.pin(m.source, on); }
  recall(m) { return this.chat.recall(m.source); }
  recallFrom(c, uid) { return this.chat.recallFrom(channelOf(c), uid); }
  react(m, emoji, on) { return this.chat.react(m.source, emoji, on); }
}
