// A file ends with the last message of its uploader that has its id. One that was declared to be for a message also ends
// after a week without one. The server stores a message whose file has ended, so the adapter has to ask first.
//
// It asks only if the answer can be trusted to mean "never sent". A message whose SENDACK was lost may have been stored and
// deleted since, which ends its file too. Sent with the same bytes it stays deleted, and with a new id it would come back.
import type * as wk from 'wukongimjssdk';
import { ApiError } from './api.js';
import { toLatin1 } from './bytes.js';
import type { Context } from './context.js';
import { FILE_ID, belongsTo, isUploadedBy } from './file_ids.js';
import { fileLink } from './links.js';
import type { MessageRow } from './messages.js';
import type { Outgoing } from './outgoing.js';

const OLD_MS = 6 * 86_400_000; // The server's week, less a day for clocks that differ.
const FORBIDDEN = 403;

/** A file of a message that is not stored, or of a command, would end after a week although it was sent. */
export const canCarry = ({ noPersist, syncOnce }: wk.SendPacket): boolean => !noPersist && !syncOnce;

/** Whether the content's payload would show this `url` as it is. That of a class which encrypts does not. */
export function showsUrl(content: wk.Message['content'], probe: string): boolean {
  const { url, remoteUrl } = content;
  try {
    content.url = content.remoteUrl = probe;
    return toLatin1(content.encode()).includes(probe);
  } finally {
    Object.assign(content, { url, remoteUrl });
  }
}

/** The user's own message with this client_msg_no, if the server shows it. */
export async function findStored(context: Context, channel: wk.Channel, clientMsgNo: string): Promise<MessageRow | undefined> {
  const { messages = [] } = await context.post<{ messages?: MessageRow[] }>('/messages', channel, { client_msg_nos: [clientMsgNo] });
  return messages.find(({ from_uid: uid }) => uid === context.im.config.uid);
}

function isOld({ upload, message }: Outgoing): boolean {
  return Math.abs(Date.now() - (upload?.uploadedAt ?? (message as wk.Message).timestamp * 1000)) > OLD_MS;
}

/** The id of the user's own file in the message, if the server should be asked about it before the message is sent. */
export function doubtedFile(context: Context, one: Outgoing): string | undefined {
  const { message, packet } = one;
  if (!message || !(one.doubtsFile || isOld(one)) || !canCarry(packet)) return undefined;
  const id = message.content.url || message.content.remoteUrl || message.content.contentObj?.url;
  const isOwn = typeof id === 'string' && FILE_ID.test(id) && isUploadedBy(context.im.config.uid as string, id) && belongsTo(context, message.channel, id);
  return isOwn && toLatin1(packet.payload).includes(id) ? id : undefined;
}

/** Gives the message's row if the end of its file proves nothing, because it was stored. Any refusal but that is left to the SENDACK. */
export async function checkFile(context: Context, one: Outgoing, fileId: string): Promise<'usable' | 'ended' | MessageRow> {
  const { channel, clientMsgNo } = one.message as wk.Message;
  const refusal = await fileLink(context, channel, fileId).then(() => undefined, lasting);
  // The server does not tell a user who has cleared the chat since the upload that the file has ended.
  const hasEnded = refusal?.code === 'file_ended' || (refusal?.status === FORBIDDEN && isOld(one));
  if (!hasEnded) return 'usable';
  return findStored(context, channel, clientMsgNo).then((row) => row ?? 'ended', (error) => lasting(error) && 'usable');
}

function lasting(error: unknown): ApiError {
  if (error instanceof ApiError && !error.temporary) return error;
  throw error;
}
