// The only file that knows the SDK. wkim-client (bindings/typescript) connects it and keeps it in
// step with the server; this file turns its objects into the plain ones of the page.
import { install } from 'wkim-client';
import * as sdk from 'wukongimjssdk';
import { describe, references, TEXT } from './content.js';

const SYSTEM_UID = '____system';
const NO_RECEIPTS = 422; // in very large groups

const channelOf = (c) => new sdk.Channel(c.id, c.type);
const chatOf = (channel) => ({ id: channel.channelID, type: channel.channelType });

// What the events of a stored message say so far; undefined: it has none.
function streamOf(meta) {
  if (!meta?.has_events) return undefined;
  const main = meta.events?.find((l) => l.event_key === 'main');
  const done = meta.completed || (main !== undefined && main.status !== 'open');
  return {
    text: String(main?.snapshot?.text ?? ''),
    done,
    whole: done,
    broken: main?.status === 'error' || main?.status === 'cancelled',
  };
}

// Senders choose their client_msg_no, so it identifies only one's own messages, which have no id at first.
const keyOf = (m) => m.send && m.clientMsgNo ? `own ${m.clientMsgNo}` : m.messageID;

// The id is read from the text, because it does not fit into a number.
function plainEvent({ type, data, dataJson: json }) {
  return { type, id: /"message_id":([1-9]\d*)|$/.exec(new TextDecoder().decode(data))[1], no: json?.client_msg_no,
    from: json?.from_uid === SYSTEM_UID ? '' : json?.from_uid, channelType: json?.channel_type,
    channelId: json?.channel_id, key: json?.event_key, payload: json?.payload };
}

function plain(m) {
  const unstored = Boolean(m.header.noPersist || m.header.syncOnce);
  const stored = m.remoteExtra.extra?.message_idstr ? m.remoteExtra : undefined;
  return {
    source: m,
    key: keyOf(m),
    no: m.clientMsgNo,
    id: m.messageID,
    seq: unstored ? 0 : m.messageSeq ?? 0,
    unstored,
    from: m.fromUID,
    channelId: m.channel.channelID,
    channelType: m.channel.channelType,
    at: m.timestamp,
    stream: streamOf(stored?.extra.event_meta) ??
      (m.setting.streamOn ? { text: '', done: false, whole: !stored } : undefined),
    version: stored?.extraVersion,
    recalled: Boolean(stored?.revoke),
    reactions: m.reactions,
    ...references(m.content),
    ...describe(m.content.contentObj ?? (m.clientSeq ? { type: m.contentType, ...m.content.encodeJSON() } : null),
      m.fromUID),
  };
}

export class Link {
  // options: those of wkim-client.  tell: the store's listeners, as start() uses them.
  constructor(options, tell) {
    this.options = options;
    this.tell = tell;
    this.unsent = new Map(); // by client_seq: what the server has not accepted yet
    this.removers = [];
  }

  listen(manager, name, listener) {
    manager[`add${name}Listener`](listener);
    this.removers.push(() => manager[`remove${name}Listener`](listener));
  }

  start() {
    const { tell } = this;
    const chat = this.chat = install(sdk, { ...this.options, store: sessionStorage });
    const { chatManager, conversationManager, eventManager } = chat.im;
    chat.on('connection', tell.onState);
    chat.on('synced', tell.onSynced);
    chat.on('error', tell.onProblem);
    chat.on('profile', ({ channel, ...profile }) => tell.onProfile(chatOf(channel), profile));
    chat.on('group', (channel) => tell.onGroup(chatOf(channel)));
    chat.on('typing', ({ channel, uids }) => tell.onTyping(chatOf(channel), uids));
    chat.on('update', ({ channel, messages, ...rest }) =>
      tell.onUpdate({ id: channel.channelID, type: channel.channelType, messages: messages.map(plain), ...rest }));
    this.listen(chatManager, 'Message', (m) => {
      if (m.status !== sdk.MessageStatus.Wait) return tell.onMessage(plain(m));
      this.unsent.set(m.clientSeq, m);
      return tell.onMessage({ ...plain(m), state: 'sending' });
    });
    this.listen(chatManager, 'MessageStatus', ({ clientSeq, reasonCode }) => {
      const m = this.unsent.get(clientSeq);
      if (reasonCode === sdk.ReasonCode.success) this.unsent.delete(clientSeq);
      if (m) tell.onAck(plain(m), reasonCode);
    });
    this.listen(conversationManager, 'Conversation', ({ channel, unread, timestamp, lastMessage, simpleReminders }, action) =>
      tell.onConversation({ id: channel.channelID, type: channel.channelType, unread, at: timestamp,
        last: lastMessage ? plain(lastMessage) : null, removed: action === sdk.ConversationAction.remove,
        mention: simpleReminders[0]?.messageSeq ?? 0, ...chat.flags(channel) }));
    this.listen(eventManager, 'Event', (event) => tell.onEvent(plainEvent(event)));
  }

  stop() {
    for (const remove of this.removers) remove();
    this.chat.close();
  }

  retryNow() {
    const { connectManager } = this.chat.im;
    if (connectManager.needReconnect && !connectManager.connected()) connectManager.connect();
  }

  // The quoted text is left out: it would outlive a recall, and reach those who joined later.
  quote(m) {
    return m && Object.assign(this.chat.quote(m.source), { content: undefined });
  }

  // Sends the text now, or as soon as there is a connection.
  send(c, text, { mention, reply } = {}) {
    const content = Object.assign(new sdk.MessageText(text), { mention, reply: this.quote(reply) });
    return this.chat.im.chatManager.send(content, channelOf(c));
  }

  async sendPicture(c, file, { width, height }, reply) {
    const picture = new sdk.MessageImage(undefined, width, height);
    picture.reply = this.quote(reply);
    picture.url = await this.chat.upload(channelOf(c), file);
    await this.chat.im.chatManager.send(picture, channelOf(c));
  }

  // The same number again: the server stores it once, whatever became of the first try.
  resend(m) {
    return this.chat.resend(m.source);
  }

  discard(m) {
    this.unsent.delete(m.source.clientSeq);
    this.chat.discard(m.source);
  }

  // Messages ascending by seq; before 0: the newest.
  async messages(c, before, limit) {
    const options = Object.assign(new sdk.SyncOptions(), { startMessageSeq: before, limit });
    return (await this.chat.im.chatManager.syncMessages(channelOf(c), options)).map(plain);
  }

  async search(text, page) {
    const found = await this.chat.search(text, { payload_types: [TEXT], page });
    return { ...found, messages: found.messages.map(plain) };
  }

  reads(c) {
    return this.chat.reads(channelOf(c)).catch((error) => error.status === NO_RECEIPTS ? [] : Promise.reject(error));
  }

  // An older server's API port lists plain uids.
  async members(c, limit) {
    return (await this.chat.members(channelOf(c), { limit })).map((member) => member.uid ? member : { uid: member });
  }

  async original(m) {
    const original = await this.chat.original(m.source);
    return original ? plain(original) : null;
  }

  edit(m, text, mention) {
    return this.chat.edit(m.source, Object.assign(new sdk.MessageText(text), { mention, reply: m.source.content.reply }));
  }

  async makeGroup(name, uids) {
    const { channel, skipped } = await this.chat.groups.create(name, uids);
    return { id: channel.channelID, skipped };
  }

  get people() { return this.chat.people; }
  group(call, c, ...rest) { return this.chat.groups[call](channelOf(c), ...rest); }
  profile(c, maxAgeMs) { return this.chat.profile(channelOf(c), maxAgeMs); }
  setProfile(changes, group) { return this.chat.setProfile(changes, group && channelOf(group)); }
  typing(c) { this.chat.typing(channelOf(c)); }
  report(m, reason) { return this.chat.report(m.source, reason); }
  read(c, seq) { return this.chat.read(channelOf(c), seq); }
  clear(c, seq) { return this.chat.clear(channelOf(c), seq); }
  settings(c, changes) { return this.chat.settings(channelOf(c), changes); }
  fileUrl(c, file) { return this.chat.fileUrl(channelOf(c), file); }
  recall(m) { return this.chat.recall(m.source); }
  react(m, emoji, on) { return this.chat.react(m.source, emoji, on); }
}
