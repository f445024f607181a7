// An app forwards a message by sending its content to another chat. A file's id works only in its own chat, so the file is
// downloaded from there and uploaded again. The new message gets a content of its own, because the upload writes the new id into it.
//
// Somebody else's file is also copied within its chat, because it would end with their message.
import type * as wk from 'wukongimjssdk';
import { ApiError, retrying } from './api.js';
import { pictureClass } from './content.js';
import type { Context } from './context.js';
import { belongsTo, isForeign, isUploadedBy } from './file_ids.js';
import { fileLink } from './links.js';
import type { Canceller } from './platform.js';
import { type Destination, Transfer, download } from './transfer.js';

export type ChatDestination = Destination & { channel: wk.Channel };

type Media = wk.MediaMessageContent & { url?: string };

/** The chat to which each content was sent, and the id that it had then. While its file is being copied, it has none. */
const sent = new WeakMap<Media, { chat: string; url?: string }>();

export function copyOf({ sdk }: Context, content: Media, url?: string): Media {
  // The SDK's class would drop the thumbnail.
  const prototype = content.constructor === sdk.MessageImage ? pictureClass(sdk).prototype : Object.getPrototypeOf(content);
  try {
    const copy: Media = Object.assign(Object.create(prototype), content, content.contentObj && { contentObj: { ...content.contentObj } });
    if (url) copy.url = copy.remoteUrl = url;
    copy.encode();
    return copy;
  } catch {
    return content; // A class with private fields cannot be copied.
  }
}

export function noteSent(content: Media, channel: wk.Channel, url?: string): void {
  sent.set(content, { chat: channel.getChannelKey(), url });
}

/** Gives the content itself, or a copy if a message of another chat or another user has it. */
export function contentFor(context: Context, content: Media, channel: wk.Channel): Media {
  const [before, chat] = [sent.get(content), channel.getChannelKey()];
  const hasId = content.url || content.remoteUrl;
  const url = hasId || before?.url;
  const hasLostId = !!url && !hasId && !content.file;
  const isShared = (before && before.chat !== chat) || hasLostId || isForeign(context, channel, url);
  const own = isShared ? copyOf(context, content, hasId ? undefined : url) : content;
  noteSent(own, channel, url);
  return own;
}

/** Resolves with the id under which the chat has the file. */
export async function copyFile(context: Context, to: ChatDestination, fileId: string, canceller: Canceller,
  onProgress?: (progress: number) => void): Promise<string> {
  const home = [to.channel, ...context.knownChats()].find((one) => belongsTo(context, one, fileId)) ?? to.channel;
  const link = (): Promise<{ url: string }> => fileLink(context, home, fileId, undefined, 1).catch((error) => {
    if (!(error instanceof ApiError) || error.temporary) throw error;
    if (error.code === 'file_ended') throw new ApiError(error.status, error.code, 'the file cannot be forwarded, because it has ended with its message');
    throw new ApiError(error.status, 'upload_failed', `the file cannot be forwarded, because the user has no access to it: ${error.message}`);
  });
  const copy = async (): Promise<string> => {
    const file = await retrying(async () => download(context, (await link()).url, canceller));
    return new Transfer(context, to, file, canceller, onProgress).run();
  };
  if (home !== to.channel) return copy();
  await retrying(link);
  if (!to.forMessage || isUploadedBy(context.im.config.uid as string, fileId)) return fileId;
  // The id works in this chat for now, so the message can do without a copy, as it has to where there is no `fetch`.
  return copy().catch(async (error) => {
    if (!(error instanceof ApiError) || error.temporary) throw error;
    await retrying(link);
    context.report(new ApiError(error.status, 'not_copied', `the file is shared by its id, and will end with its uploader's message: ${error.message}`));
    return fileId;
  });
}
