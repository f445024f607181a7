// A file whose message already has its place in the queue. The file's id is known only after the upload, so the payload
// is encoded with a placeholder. Any tab can then finish the message, byte for byte and without the content's class.
import type * as wk from 'wukongimjssdk';
import { fromLatin1, toLatin1 } from './bytes.js';
import type { Context } from './context.js';
import { upload } from './files.js';
import { Canceller, type FileData } from './platform.js';

export const placeholder = (clientMsgNo: string): string => `upload:${clientMsgNo}`;

export class QueuedUpload {
  /** Tells the listeners of the SDK's task manager how the upload goes. */
  readonly task: wk.MessageTask;
  /** The file's id, once the payload has it. */
  url?: string;
  /** The payload with the placeholder. */
  readonly template: Uint8Array;
  private readonly canceller = new Canceller();

  /** `template` is that of a saved message. */
  constructor(private readonly context: Context, private readonly packet: wk.SendPacket, private readonly message: wk.Message,
    template?: Uint8Array) {
    const { MessageTask, TaskStatus } = context.sdk;
    if (!template) this.setUrl(placeholder(packet.clientMsgNo));
    this.template = packet.payload = template ?? message.content.encode();
    this.setUrl('');
    this.task = Object.assign(new MessageTask(message), { status: TaskStatus.wait,
      progress: () => (this.url ? 1 : 0), cancel: () => this.canceller.cancel(new Error('the upload was cancelled')) });
  }

  /** Returns the file's id. The caller passes it, or that of a faster tab, to `finish`. `copy` is the cache's copy of the file. */
  async run(copy?: FileData, onProgress?: (progress: number) => void): Promise<string> {
    const { context, message: { channel, content } } = this;
    const file = copy ?? content.file;
    if (!file) throw new Error(`the file of message ${this.packet.clientMsgNo} is no longer on this device`);
    this.task.status = context.sdk.TaskStatus.processing;
    return upload(context, channel, file, this.canceller, onProgress);
  }

  finish(url: string): void {
    if (url === this.url) return;
    this.url = url;
    this.setUrl(url);
    this.packet.payload = fromLatin1(toLatin1(this.template).split(placeholder(this.packet.clientMsgNo)).join(url));
    this.tell(this.context.sdk.TaskStatus.success);
  }

  tell(status: wk.TaskStatus): void {
    const { sendingQueues } = this.context.im.chatManager;
    const queued = sendingQueues.delete(this.packet.clientSeq); // Otherwise the SDK would encode the payload anew.
    this.task.status = status;
    try {
      this.task.update();
    } catch (error) {
      this.context.report(error);
    }
    if (queued) sendingQueues.set(this.packet.clientSeq, this.packet);
  }

  private setUrl(url: string): void {
    const { content } = this.message;
    content.url = content.remoteUrl = url;
    if (content.contentObj?.url !== undefined) content.contentObj.url = url;
  }
}
