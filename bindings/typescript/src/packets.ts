// The packets of sending that the SDK cannot make, and what their answers mean.
import type * as wk from 'wukongimjssdk';
import { concat, fromLatin1, toLatin1 } from './bytes.js';
import type { Context } from './context.js';

export const SUCCESS = 1;
const [UNDECODABLE, NOT_ALLOWED, SYSTEM_ERROR, RATE_LIMIT] = [9, 11, 15, 22];
const EVENT = 12;
const ANSWER_MS = 30_000;
const BYTES_PER_MS = 10; // of the slowest link
const BODY_MAX = 1024 * 1024; // A node closes the connection that sends a longer packet.
const ID_EPOCH_MS = 1_288_834_974_657; // WK_SNOWFLAKE_EPOCH_MS
const SAME_TIME_S = 2;
const EMPTY_PAYLOAD_BYTES = 24; // one cipher block in base64

interface Proto {
  encodeSend(packet: wk.SendPacket): number[];
  encodeFramer(packet: wk.Packet, bodyLength: number): number[];
}

/** A SEND of any size: the SDK's encoder overflows the stack, so it only gets the fields. Throws unless it is UTF-8. */
export function encodeSend({ sdk, im }: Context, packet: wk.SendPacket): { frame: Uint8Array; bodyLength: number } {
  const proto = im.config.proto as unknown as Proto;
  const payload = im.securityManager.encryption(decodeURIComponent(escape(toLatin1(packet.payload))));
  const fields = proto.encodeSend(Object.assign(new sdk.SendPacket(), packet, {
    payload: new Uint8Array(0),
    veritifyString: () => `${packet.clientSeq}${packet.clientMsgNo}${packet.channelID}${packet.channelType}${payload}`,
  })).slice(0, -EMPTY_PAYLOAD_BYTES);
  // DUP tells the server that the message comes from a queue, so that it marks nothing as read.
  const header = Object.assign(new sdk.SendPacket(), packet, { dup: !packet.noPersist });
  const bodyLength = fields.length + payload.length;
  return { frame: concat(proto.encodeFramer(header, bodyLength).concat(fields), fromLatin1(payload)), bodyLength };
}

/** The encoded SEND, or the reason code for one that cannot be sent. */
export function frameOrReason(context: Context, packet: wk.SendPacket): Uint8Array | number {
  if (packet.payload.length > BODY_MAX * 3 / 4) return NOT_ALLOWED; // It travels as base64.
  try {
    const { frame, bodyLength } = encodeSend(context, packet);
    return bodyLength > BODY_MAX ? NOT_ALLOWED : frame;
  } catch {
    return UNDECODABLE;
  }
}

/** The SDK 1.3 cannot encode an EVENT: type and length, the id, the name, a zero timestamp and the data, with a character for each byte. */
export function eventFrame(name: string, data: string, id: string = ''): Uint8Array {
  const body = `\0${String.fromCharCode(id.length)}${id}\0${String.fromCharCode(name.length)}${name}${'\0'.repeat(8)}${data}`;
  const head = [EVENT << 4];
  for (let rest = body.length; rest; rest >>= 7) head.push(rest > 127 ? rest & 127 | 128 : rest);
  return concat(head, fromLatin1(body));
}

/** The fields of an EVENT, without a copy of its data. Undefined for any other packet. */
export function readEvent(packet: Uint8Array): { id: string; type: string; data: Uint8Array } | undefined {
  if (packet[0] >> 4 !== EVENT) return undefined;
  let at = packet.findIndex((byte, i) => i > 0 && byte < 128) + 1;
  const text = (): string => toLatin1(packet.subarray(at + 2, at += 2 + (packet[at] << 8 | packet[at + 1])));
  return { id: text(), type: text(), data: packet.subarray(at + 8) };
}

export function transferMs(bytes: number): number {
  return bytes / BYTES_PER_MS;
}

/** How long a SENDACK may take with this much on the wire. */
export function answerMs(bytes: number): number {
  return ANSWER_MS + transferMs(bytes);
}

export function isTemporary(reason: number): boolean {
  return reason === SYSTEM_ERROR || reason === RATE_LIMIT;
}

/** In a room, RATE_LIMIT is the slow mode or a full room. */
export function isRoomsLimit(context: Context, packet: wk.SendPacket, reason: number): boolean {
  return reason === RATE_LIMIT && context.isRoom(packet);
}

/** The user should hear of a room's limit, and a late message is of no use there. */
export function isRetried(context: Context, packet: wk.SendPacket, reason: number): boolean {
  return isTemporary(reason) && !isRoomsLimit(context, packet, reason);
}

export function retryMs(tries: number): number {
  return Math.min(30_000, 125 * 2 ** tries) * (1 + Math.random() / 4);
}

/**
 * When the server has stored a message, in Unix seconds. A SENDACK has no time, and that of a repeat can come days later,
 * but the upper bits of an id are the ms in which it was made. Ids run ahead after the server's clock was set back.
 */
function storedAt(context: Context, messageID: string): number {
  return Math.floor(Math.min(ID_EPOCH_MS + Number(messageID) / 2 ** 22, context.serverTime()) / 1000);
}

/** A message that has waited, or whose device has a wrong clock, takes the server's time. */
export function markStored(context: Context, message: wk.Message, ack: wk.SendackPacket): wk.Message {
  const messageID = String(ack.messageID);
  const timestamp = Number(messageID) > 0 ? storedAt(context, messageID) : message.timestamp;
  return Object.assign(message, { status: context.sdk.MessageStatus.Normal, messageID, messageSeq: ack.messageSeq },
    Math.abs(timestamp - message.timestamp) > SAME_TIME_S && { timestamp });
}

/** A SENDACK for a failure that no server has reported. Decoding gives it the SDK's BigNumber as its id. */
export function refusal({ im }: Context, clientSeq: number, reasonCode: number): wk.SendackPacket {
  const blank = im.config.proto.decode(concat([0x40, 17], new Uint8Array(17))) as wk.SendackPacket;
  return Object.assign(blank, { clientSeq, reasonCode });
}
