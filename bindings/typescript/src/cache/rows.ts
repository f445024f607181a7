// Messages as the cache stores them: rows like those of the history, whether they came from there or arrived live.
import type * as wk from 'wukongimjssdk';
import { fromLatin1, toBase64 } from '../bytes.js';
import type { Context } from '../context.js';
import { type MessageRow, type ReactionRow, detailsOf, toMessage } from '../messages.js';
import type { StreamMessage } from '../streams.js';
import type { ThreadMessage } from '../threads.js';

export interface CachedRow extends MessageRow {
  /** A streamed answer as it was shown. It is not followed, so it cannot mix with the server's text. */
  answer?: Pick<StreamMessage, 'streamText' | 'streamStatus' | 'streamState' | 'streamLanes' | 'streamError'>;
}

const STREAM = 2; // of a message's setting
const rows = new WeakMap<wk.Message, CachedRow>();

function payloadOf({ content, clientSeq }: wk.Message): string {
  // The `contentObj` of a picture that was prepared here is only a part of its payload.
  if (clientSeq && content.contentObj?.type === undefined) return toBase64(content.encode());
  return content.contentObj ? toBase64(fromLatin1(unescape(encodeURIComponent(JSON.stringify(content.contentObj))))) : '';
}

function plainRow(message: ThreadMessage): CachedRow {
  const { remoteExtra: { extra }, header, setting, rootSeq } = message;
  const read: Partial<CachedRow> = extra?.message_idstr ? extra : {};
  return { ...read, stream_data: undefined, event_meta: undefined, message_idstr: message.messageID, message_seq: message.messageSeq,
    client_msg_no: message.clientMsgNo, from_uid: message.fromUID, timestamp: message.timestamp,
    payload: extra?.message_idstr ? read.payload ?? '' : payloadOf(message), expire: detailsOf.get(message)?.expire,
    header: { red_dot: Number(header.reddot), sync_once: 0 }, setting: setting.toUint8() & ~STREAM, topic: rootSeq ? `re:${rootSeq}` : read.topic,
    reactions: (message.reactions as (wk.Reaction & ReactionRow)[] | undefined)?.map(({ emoji, count, mine }) => ({ emoji, count, mine })) };
}

/** Only a stored message has a row. Apart from a streamed answer, a message that changes is replaced by another object. */
export function rowOf(message: StreamMessage): CachedRow {
  const row = rows.get(message) ?? plainRow(message);
  const { streamText, streamStatus, streamState, streamLanes, streamError } = message;
  rows.set(message, row);
  return streamState ? { ...row, answer: { streamText, streamStatus, streamState, streamLanes, streamError } } : row;
}

export function messageOf(context: Context, channel: wk.Channel, row: CachedRow): wk.Message {
  // Without its id, the message is not tied to an answer that is being followed.
  const message = Object.assign(toMessage(context, channel, { ...row, message_idstr: '' }), row.answer, { messageID: row.message_idstr });
  Object.assign(message.remoteExtra, { messageID: row.message_idstr, extra: row });
  rows.set(message, row);
  return message;
}
