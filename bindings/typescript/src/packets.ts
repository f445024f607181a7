// The packets of sending that the SDK cannot make.
import type * as wk from 'wukongimjssdk';
import { concat, fromLatin1, toLatin1 } from './bytes.js';
import type { Context } from './context.js';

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
  const bodyLength = fields.length + payload.length;
  return { frame: concat(proto.encodeFramer(packet, bodyLength).concat(fields), fromLatin1(payload)), bodyLength };
}

/** A SENDACK for a failure that no server has reported. Decoding gives it the SDK's BigNumber as its id. */
export function refusal({ im }: Context, clientSeq: number, reasonCode: number): wk.SendackPacket {
  const blank = im.config.proto.decode(concat([0x40, 17], new Uint8Array(17))) as wk.SendackPacket;
  return Object.assign(blank, { clientSeq, reasonCode });
}
