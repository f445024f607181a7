// A chat's files, for a "media and files" view. The server knows which message carries which file, but not what a payload
// means. So each page is joined with its messages, which have the names and thumbnails, and tell a picture from its preview.
import type * as wk from 'wukongimjssdk';
import { ApiError } from './api.js';
import { fileClass } from './content.js';
import type { Context } from './context.js';
import { type MessageRow, toMessage } from './messages.js';
import type { Replies } from './replies.js';
import { checkSpelling } from './spelling.js';
import { checkInteger } from './timeline.js';

const [PAGE, PAGE_MAX] = [50, 100];

export interface FileListOptions {
  /** By the file's media type. The default is all kinds. */
  kind?: 'image' | 'video' | 'audio' | 'other';
  /** The most files in a page, from 1 to 100. The default is 50. */
  limit?: number;
  /** That of the previous page. */
  cursor?: string;
}

/** `showMedia` takes it in place of a message. */
export interface ListedFile {
  /** Unique in the chat's list. */
  key: string;
  channel: wk.Channel;
  fileId: string;
  /** The media type that it was uploaded with, such as "image/png". */
  type: string;
  size: number;
  /** Empty if its message gives none. */
  name: string;
  /** The message's content if the file is its `url`, and otherwise a `MessageFile` for this file. */
  content: wk.Message['content'];
  message: wk.Message;
}

export interface FilePage {
  files: ListedFile[];
  /** Undefined after the last page. */
  cursor?: string;
}

interface Answer {
  files: { file_id: string; content_type: string; size: number; message_seq: number | string }[];
  next_cursor: string;
  more: number;
}

/** Long messages may not fit into one response, so those that it lacks are asked for in small batches. */
async function messagesOf(context: Context, replies: Replies, channel: wk.Channel, seqs: number[]): Promise<Map<number, wk.Message | undefined>> {
  if (!seqs.length) return new Map();
  const { messages: rows = [] } = await context.post<{ messages?: MessageRow[] }>('/messages', channel, { message_seqs: seqs })
    .catch((error) => (error instanceof ApiError && !error.temporary ? { messages: [] } : Promise.reject(error)));
  const found = new Map<number, wk.Message | undefined>(rows.map((row) => [Number(row.message_seq), toMessage(context, channel, row)]));
  await Promise.all(seqs.filter((seq) => !found.has(seq)).map(async (seq) => found.set(seq, await replies.message(channel, seq))));
  return found;
}

/** A picture's preview and the files of a quoted message are not listed as files of their own. */
function toFile(context: Context, { file_id: fileId, content_type: type, size }: Answer['files'][number], message?: wk.Message): ListedFile | undefined {
  if (!message || message.remoteExtra.revoke) return undefined; // It has ended since the page was read.
  const { url, name: given, preview, reply } = message.content.contentObj ?? {};
  const isMain = url === fileId || message.content.url === fileId;
  if (!isMain && (preview === fileId || JSON.stringify(reply ?? '').includes(fileId))) return undefined;
  const name = isMain && typeof given === 'string' ? given : '';
  const content = message.content.url === fileId ? message.content
    : Object.assign(new (fileClass(context.sdk))(undefined, name), { url: fileId, remoteUrl: fileId, size });
  return { key: `${message.messageSeq} ${fileId}`, channel: message.channel, fileId, type, size, name, content, message };
}

/** Only the last page can be empty. */
export async function listFiles(context: Context, replies: Replies, channel: wk.Channel, options: FileListOptions): Promise<FilePage> {
  const { kind, limit = PAGE } = options;
  if (typeof channel?.getChannelKey !== 'function') throw new TypeError("files takes the SDK's Channel");
  checkSpelling(options, ['kind', 'limit', 'cursor']);
  checkInteger('limit', limit, 1, PAGE_MAX);
  for (let { cursor } = options; ;) {
    const page = await context.post<Answer>('/file/list', channel, { kind, limit, cursor });
    const messages = await messagesOf(context, replies, channel, [...new Set(page.files.map((row) => Number(row.message_seq)))]);
    const files = page.files.map((row) => toFile(context, row, messages.get(Number(row.message_seq)))).filter((file): file is ListedFile => !!file);
    cursor = page.more ? page.next_cursor : undefined;
    if (files.length || !cursor) return { files, cursor };
  }
}
