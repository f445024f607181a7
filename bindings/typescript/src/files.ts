// Attachments: uploads for the SDK's media messages, and download links.
import type * as wk from 'wukongimjssdk';
import { ApiError } from './api.js';
import type { Context } from './context.js';
import { Canceller, type FileData } from './platform.js';
import type { Link } from './profiles.js';
import { Transfer } from './transfer.js';

export const FILE_ID = /^[0-9a-f]{32}(\/[0-9a-f]{32}){2}$/;

/** Without a channel, the file is an avatar. */
export async function upload(context: Context, channel: wk.Channel | null, file: FileData,
  canceller: Canceller = new Canceller(), onProgress?: (progress: number) => void): Promise<string> {
  return new Transfer(context, channel, file, canceller, onProgress).run();
}

// Senders choose the text of a payload, so anything but a file id is refused.
export async function fileLink(context: Context, channel: wk.Channel, fileId: string, name?: string, tries?: number): Promise<Link> {
  if (!FILE_ID.test(fileId)) throw new ApiError(400, 'invalid_request', 'this is not a file id');
  const body = { file_ids: [fileId], names: name ? [name] : undefined };
  return (await context.post<{ links: Link[] }>('/file/links', channel, body, tries)).links[0];
}

export async function fileUrl(context: Context, channel: wk.Channel, fileId: string, name?: string): Promise<string> {
  return context.device ? context.device.fileUrl(channel, fileId, name) : (await fileLink(context, channel, fileId, name)).url;
}

/** With `defaults: 0.7`, an upload that fails together with the connection is repeated after the next connect. */
async function uploadWhenOnline(context: Context, { channel, content }: wk.Message, canceller: Canceller,
  onProgress?: (progress: number) => void): Promise<string> {
  for (;;) {
    try {
      return await upload(context, channel, content.file, canceller, onProgress);
    } catch (error) {
      const offline = error instanceof ApiError && error.temporary && !context.im.connectManager.connected() && !context.closed;
      if (!offline || !context.hasNewDefaults) throw error;
    }
    await new Promise<void>((done) => {
      const stop = context.on('connection', ({ state }) => state === 'online' && done(stop()));
    });
  }
}

export function uploadTask(context: Context, message: wk.Message, onProgress?: (progress: number) => void): wk.MessageTask {
  const { sdk: { MessageTask, MessageStatus, TaskStatus }, im: { chatManager: { sendingQueues } } } = context;
  const task = new MessageTask(message);
  const packet = sendingQueues.get(message.clientSeq) as wk.SendPacket;
  const canceller = new Canceller();
  // The message stays out of the queue until it has its file.
  sendingQueues.delete(message.clientSeq);
  task.progress = () => (task.status === TaskStatus.success ? 1 : 0);
  task.cancel = () => canceller.cancel(new Error('the upload was cancelled'));
  task.start = async () => {
    task.status = TaskStatus.processing;
    try {
      message.content.url = message.content.remoteUrl =
        await uploadWhenOnline(context, message, canceller, onProgress);
      if (canceller.reason) throw canceller.reason;
      if (!context.closed) sendingQueues.set(message.clientSeq, packet);
      task.status = TaskStatus.success;
    } catch (error) {
      message.status = MessageStatus.Fail;
      task.status = canceller.reason ? TaskStatus.cancel : TaskStatus.fail;
      context.notify(context.outbox, message);
      if (!canceller.reason) context.emit('error', error);
    }
    task.update();
  };
  return task;
}
