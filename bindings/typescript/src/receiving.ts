// Turns what the socket delivers into calls of the app's listeners. On its own, the SDK drops the connection, or the
// rest of a frame, when a packet is large, a text is not UTF-8, or a listener throws.
import type * as wk from 'wukongimjssdk';
import { concat, fromLatin1, toLatin1, toText } from './bytes.js';
import { parseJson, toContent } from './content.js';
import type { Context } from './context.js';
import { detailsOf } from './messages.js';
import { withRoot } from './threads.js';

type Decode = (header: wk.Packet, decoder: object) => wk.Packet;

/** The length of the packet at the start of `data`, which may lie beyond its end. */
function packetLength(data: Uint8Array): number {
  if (data[0] >> 4 === 8) return 1; // PONG
  for (let at = 1, body = 0; at < data.length; at++) {
    body += (data[at] & 127) * 128 ** (at - 1);
    if (data[at] < 128) return at + 1 + body;
  }
  return Infinity;
}

const unread = new WeakMap<object, Uint8Array>();

/** The complete packets that a socket has delivered. What the caller does not take stays for the next call. */
export function* packetsOf(socket: object, data: Uint8Array): Generator<Uint8Array> {
  const before = unread.get(socket);
  unread.set(socket, before?.length ? concat(before, data) : data);
  for (;;) {
    const rest = unread.get(socket) as Uint8Array;
    const length = packetLength(rest);
    if (length > rest.length) return;
    unread.set(socket, rest.subarray(length));
    yield rest.subarray(0, length);
  }
}

function installFraming(context: Context): void {
  const { connectManager, config, securityManager } = context.im;
  const { packetDecodeMap: decoders } = config.proto as unknown as { packetDecodeMap: Record<string, Decode> };

  for (const [type, decode] of Object.entries(decoders)) {
    context.replace(decoders, type, (header, decoder) => decode(header, Object.assign(decoder, { uintToString: toText })));
  }
  context.replace(securityManager, 'uintToString', toLatin1);
  context.replace(connectManager, 'unpacket', (data) => {
    for (const packet of packetsOf(connectManager.ws ?? connectManager, data)) {
      if (context.closed) return; // A listener may sign out, and the remaining packets are not for the next user.
      try {
        if (!context.socketRequests?.take(packet)) connectManager.onPacket(packet);
      } catch (error) {
        context.report(error);
        return connectManager.reConnect();
      }
    }
  });
}

function decrypted({ im }: Context, payload: Uint8Array): Uint8Array {
  try {
    return im.securityManager.decryption(payload);
  } catch {
    return new Uint8Array(0); // The SDK can only decrypt UTF-8.
  }
}

// msg_key is not checked: that fails for names that are not UTF-8, and proves nothing, as the key exchange is not
// authenticated. TLS protects the connection.
function receiveMessage(context: Context, packet: wk.RecvPacket): void {
  const { sdk, im: { chatManager, channelManager } } = context;
  const content = toContent(context, decrypted(context, packet.payload));
  const details = { expire: packet.expire, bytes: packet.payload.length };
  const message = Object.assign(new sdk.Message(Object.assign(packet, { payload: new Uint8Array(0) })), { content });
  detailsOf.set(withRoot(message, packet.topic), details);
  chatManager.sendRecvackPacket(packet);
  if (message.contentType === sdk.MessageContentType.cmd) return chatManager.notifyCMDListeners(message);
  context.streams.attach(message);
  chatManager.notifyMessageListeners(message);
  channelManager.notifySubscribeIfNeed(message);
}

function receiveEvent({ sdk, im, streams }: Context, packet: wk.EventPacket): void {
  const { data } = packet;
  const event = new sdk.WKEvent(Object.assign(packet, { data: fromLatin1('0') }));
  im.eventManager.notifyEventListeners(Object.assign(event, { data, dataJson: parseJson(data) }));
  streams.receive(event);
}

function isolateListeners(context: Context): void {
  const { sdk, im: { chatManager: chat, connectManager: link, conversationManager, eventManager, channelManager } } = context;
  context.replace(chat, 'notifyMessageListeners', (message) => context.notify(chat.listeners, message));
  context.replace(chat, 'notifyCMDListeners', (message) => context.notify(chat.cmdListeners, message));
  context.replace(chat, 'notifyMessageStatusListeners', (ack) => context.notify(chat.sendStatusListeners, ack));
  context.replace(eventManager, 'notifyEventListeners', (event) => context.notify(eventManager.eventListeners, event));
  context.replace(channelManager, 'notifyListeners', (info) => context.notify(channelManager.listeners, info));
  context.replace(channelManager, 'notifySubscribeChangeListeners',
    (channel) => context.notify(channelManager.subscriberChangeListeners, channel));
  context.replace(conversationManager, 'notifyConversationListeners',
    (conversation, action) => context.notify(conversationManager.listeners, conversation, action));
  context.replace(link, 'notifyConnectDelayListeners', (ms) => context.notify(link.connectDelayListeners, ms));
  context.replace(link, 'notifyConnectStatusListeners', (reason, connack) => context.notify(link.connectStatusListeners,
    link.status, reason, Object.assign(new sdk.ConnectionInfo(), { nodeId: Number(connack?.nodeId ?? 0) })));
}

export function installReceiving(context: Context): void {
  const { sdk, im: { chatManager } } = context;
  const onPacket = chatManager.onPacket.bind(chatManager);
  installFraming(context);
  isolateListeners(context);
  context.replace(chatManager, 'onPacket', async (packet) => {
    try {
      if (packet instanceof sdk.RecvPacket) receiveMessage(context, packet);
      else if (packet instanceof sdk.EventPacket) receiveEvent(context, packet);
      else await onPacket(packet);
    } catch (error) {
      context.report(error);
    }
  });
}
