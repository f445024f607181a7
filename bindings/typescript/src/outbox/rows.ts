// The form in which an unsent message is saved.
import type * as wk from 'wukongimjssdk';
import { fromBase64, toBase64 } from '../bytes.js';
import { toContent } from '../content.js';
import type { Context } from '../context.js';
import type { FileIds } from '../files.js';
import type { FileData } from '../platform.js';
import { withRoot } from '../threads.js';
import { QueuedUpload, forwardOf } from '../uploads.js';

export interface Unsent {
  packet: wk.SendPacket;
  message: wk.Message;
  /** Why it failed; undefined while it waits. */
  reason?: number;
  upload?: QueuedUpload;
  /** For a caption, the client_msg_no of each of its files that is not known to be stored. */
  needs?: string[];
}

// Later releases read these rows.
export interface Row extends FileIds, Pick<wk.SendPacket, 'clientMsgNo' | 'channelID' | 'channelType' | 'topic' | 'expire'> {
  payload: string;
  setting: number;
  timestamp: number;
  reason?: number;
  needs?: string[];
  /** With a file, the payload has a placeholder for `url`, which is set by the upload. */
  file?: {
    size: number;
    type: string;
    /** Counts how often the app has put another file into the failed message. */
    version?: number;
    /** The storage has no copy, so only the page in which the user chose the file can upload it. */
    unsaved?: true;
    /** The content hides the file's id, so the payload has no placeholder, and is replaced after the upload. */
    sealed?: true;
  };
}

/** What has become of a message. Without `messageSeq`, it was given up. */
export interface Outcome extends FileIds {
  messageID?: string;
  messageSeq?: number;
}

/** What the user's tabs have saved, including this tab's latest changes. The keys are client_msg_no. */
export interface Kept {
  rows: Row[];
  ended: Map<string, Outcome>;
  files?: Map<string, FileData | undefined>;
}

export function toRow({ packet, message: { timestamp }, reason, needs }: Unsent): Row {
  const { clientMsgNo, channelID, channelType, topic, expire } = packet;
  return { clientMsgNo, channelID, channelType, topic, expire, timestamp, reason, needs,
    payload: toBase64(packet.payload), setting: packet.setting.toUint8() };
}

/** The ids of the first that has any, unless they have ended and were renewed. They go together, because tabs must send the same payload. */
export function firstIds(...all: (FileIds | undefined)[]): FileIds {
  const latest = Math.max(...all.map((one) => (one?.url && one.renewals) || 0));
  const { url, preview, uploadedAt, renewals } = all.find((one) => one?.url && (one.renewals ?? 0) === latest) ?? {};
  return { url, preview, uploadedAt, renewals };
}

export function isRow(row: Partial<Row> | null): row is Row {
  return [row?.clientMsgNo, row?.channelID, row?.payload].every((text) => typeof text === 'string');
}

export function fromRow(context: Context, row: Row, file?: FileData): Unsent {
  const { sdk, im } = context;
  const { clientMsgNo, channelID, channelType, topic, expire, payload, setting, timestamp, reason, needs } = row;
  const packet = Object.assign(new sdk.SendPacket(), { clientMsgNo, channelID, channelType, topic, expire, reddot: true,
    fromUID: im.config.uid, clientSeq: im.chatManager.getClientSeq(), payload: fromBase64(payload),
    setting: sdk.Setting.fromUint8(setting) });
  const message = Object.assign(sdk.Message.fromSendPacket(packet, toContent(context, packet.payload)), { timestamp });
  const upload = row.file ? new QueuedUpload(context, packet, message, packet.payload, row.file.sealed) : forwardOf(context, packet, message);
  if (file) message.content.file = file;
  upload?.finish(row);
  return { packet, message: withRoot(message, topic), reason, upload, needs };
}
