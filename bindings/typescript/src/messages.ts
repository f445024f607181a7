// Messages of the HTTP API as SDK objects.
import type * as wk from 'wukongimjssdk';
import { fromBase64 } from './bytes.js';
import { toContent } from './content.js';
import type { Context } from './context.js';
import type { StreamRow } from './lanes.js';
import { withRoot } from './threads.js';

export interface ReactionRow {
  emoji: string;
  count: number;
  mine: boolean;
}

export interface MessageRow extends StreamRow {
  message_idstr: string;
  message_seq: number | string;
  client_msg_no: string;
  from_uid: string;
  payload: string;
  header?: { red_dot: number; sync_once: number };
  setting?: number;
  timestamp?: number;
  expire?: number;
  server_timestamp_ms?: number;
  version?: string;
  updated_at_ms?: number;
  revoker?: string;
  reactions?: ReactionRow[];
  topic?: string;
  thread?: { count: number; last_seq: number };
}

export interface ReadRow {
  uid: string;
  message_seq: string;
  first_seq?: string;
}

/** For each map of read positions, the first message that a member's position covers, if they joined later. */
export const firstSeqs = new WeakMap<ReadonlyMap<string, number>, ReadonlyMap<string, number>>();

export function readPositions(rows: ReadRow[] = []): Map<string, number> {
  const positions = new Map(rows.map((row) => [row.uid, Number(row.message_seq)]));
  firstSeqs.set(positions, new Map(rows.map((row) => [row.uid, Number(row.first_seq ?? 1)])));
  return positions;
}

/** The members who have read a message, by the positions of `reads` or `observe.reads`. Whoever joined after it has not. */
export function readersOf(positions: ReadonlyMap<string, number>, messageSeq: number): string[] {
  const first = firstSeqs.get(positions);
  return [...positions].filter(([uid, seq]) => (first?.get(uid) ?? 1) <= messageSeq && messageSeq <= seq).map(([uid]) => uid);
}

/** What the SDK's messages have no field for: the seconds until expiry, and at least the size of the payload. */
export const detailsOf = new WeakMap<wk.Message, { expire?: number; bytes: number }>();

export function timestampOf(row: MessageRow): number {
  return row.timestamp ?? Math.floor((row.server_timestamp_ms ?? 0) / 1000);
}

export function toReactions({ sdk, im }: Context, rows: ReactionRow[] = []): wk.Reaction[] {
  return rows.map((row) => Object.assign(new sdk.Reaction(), row, { users: row.mine ? [im.config.uid] : [] }));
}

export function toMessage(context: Context, channel: wk.Channel, row: MessageRow): wk.Message {
  const { sdk, api, streams } = context;
  const content = toContent(context, fromBase64(row.payload ?? ''));
  const identity = { channel, messageID: row.message_idstr, messageSeq: Number(row.message_seq) };
  const isEdit = Boolean(row.version) && !row.revoke;
  const message = Object.assign(new sdk.Message(), identity, row.truncated && { truncated: true }, {
    content,
    contentVersion: row.version ?? '0',
    contentEpoch: api.epoch,
    clientMsgNo: row.client_msg_no,
    fromUID: row.from_uid,
    timestamp: timestampOf(row),
    setting: sdk.Setting.fromUint8(row.setting ?? 0),
    status: sdk.MessageStatus.Normal,
    reactions: toReactions(context, row.reactions),
  });
  Object.assign(message.header, { reddot: Boolean(row.header?.red_dot), syncOnce: Boolean(row.header?.sync_once) });
  Object.assign(message.remoteExtra, identity, {
    isEdit,
    contentEdit: isEdit ? content : undefined,
    editedAt: Math.floor((row.updated_at_ms ?? 0) / 1000),
    revoke: Boolean(row.revoke),
    revoker: row.revoker,
    extraVersion: Number(row.version ?? 0),
    extra: row,
  });
  detailsOf.set(message, { expire: row.expire, bytes: row.payload?.length ?? 0 });
  streams.attach(message, row);
  return withRoot(message, row.topic);
}
