// Attachments: uploads for the SDK's media messages, and download links.
import type * as wk from 'wukongimjssdk';
import { ApiError } from './api.js';
import { fromBase64 } from './bytes.js';
import { isPicture, parseJson } from './content.js';
import type { Context } from './context.js';
import { FILE_ID, isForeign } from './file_ids.js';
import { showsUrl } from './file_life.js';
import { type ChatDestination, contentFor, copyFile, copyOf } from './forwarding.js';
import { fileLink } from './links.js';
import { Canceller, type FileData } from './platform.js';
import { Transfer } from './transfer.js';

export { FILE_ID, fileLink };

const INLINE = /^upload:data:(image\/\w+);base64,(.*)$/;
const ANY_ID = ['1', '2', '3'].map((digit) => digit.repeat(32)).join('/');

/** The ids of a message's files. */
export interface FileIds {
  url?: string;
  /** That of a picture's smaller copy. It is empty if that could not be had. */
  preview?: string;
  /** By the device's clock. */
  uploadedAt?: number;
  /** How often the files had ended before, and were uploaded again. */
  renewals?: number;
}

/** Without a channel, the file is an avatar. */
export async function upload(context: Context, channel: wk.Channel | null, file: FileData,
  canceller: Canceller = new Canceller(), onProgress?: (progress: number) => void): Promise<string> {
  return new Transfer(context, { channel, isPicture: !channel }, file, canceller, onProgress).run();
}

/** What a payload has in place of the ids that its chat needs: an id of another chat or user, or an inline preview. */
export function standInsOf(context: Context, channel: wk.Channel, payload: Uint8Array): FileIds {
  const { url, preview } = (parseJson(payload) ?? {}) as FileIds;
  const isInline = typeof preview === 'string' && INLINE.test(preview);
  return { url: isForeign(context, channel, url) ? url : undefined, preview: isInline || isForeign(context, channel, preview) ? preview : undefined };
}

/** A picture can do without its preview, so a lasting refusal of that does not fail it. */
async function uploadPreview(context: Context, to: ChatDestination, standIn: string, canceller: Canceller): Promise<string> {
  const [, type, base64] = INLINE.exec(standIn) ?? [];
  const bytes = type && fromBase64(base64);
  const file = bytes && { size: bytes.length, type, arrayBuffer: async () => bytes.buffer as ArrayBuffer };
  return (file ? new Transfer(context, to, file, canceller).run() : copyFile(context, to, standIn, canceller))
    .catch((error) => (error instanceof ApiError && !error.temporary ? '' : Promise.reject(error)));
}

/** Gives the chat all files of a message. `source` is the main one, or the id of the file to copy. */
export async function uploadAll(context: Context, to: ChatDestination, source: FileData | string, preview: string | undefined,
  canceller: Canceller, onProgress?: (progress: number) => void): Promise<FileIds> {
  const previewId = preview && await uploadPreview(context, to, preview, canceller);
  const url = await (typeof source === 'string' ? copyFile(context, to, source, canceller, onProgress) : new Transfer(context, to, source, canceller, onProgress).run());
  return { url, preview: previewId };
}

/** The payload for an edit. A new file is uploaded or copied first, because the edit ends the one that the message had. */
export async function editedPayload(context: Context, { channel, content: before }: wk.Message, given: wk.Message['content']): Promise<Uint8Array> {
  const id = given.url || given.remoteUrl;
  if (!(given instanceof context.sdk.MediaMessageContent)) return given.encode();
  if (id && id === before?.url) return copyOf(context, given).encode(); // A copy keeps the id of a picture's preview.
  const content: wk.Message['content'] = contentFor(context, given, channel);
  const standIns = standInsOf(context, channel, content.encode());
  const source = standIns.url ?? (id ? undefined : content.file);
  if (source) {
    const to = { channel, forMessage: showsUrl(content, ANY_ID), isPicture: isPicture(context.sdk, content) };
    const { url, preview } = await uploadAll(context, to, source, standIns.preview, new Canceller());
    content.url = content.remoteUrl = url;
    if (preview !== undefined && content.contentObj) content.contentObj.preview = preview;
  }
  return content.encode();
}

export async function fileUrl(context: Context, channel: wk.Channel, fileId: string, name?: string): Promise<string> {
  return context.device ? context.device.fileUrl(channel, fileId, name) : (await fileLink(context, channel, fileId, name)).url;
}
