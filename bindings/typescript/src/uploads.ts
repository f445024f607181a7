// A file whose message already has its place in the queue. The file's id is known only after the upload, so the payload
// is encoded with a placeholder. Any tab can then finish the message, byte for byte and without the content's class.
// In a forwarded message, the file's id in its own chat serves as the placeholder. A content that encrypts has no place for one,
// so it is `sealed`: the page that has it encodes it again after the upload.
import type * as wk from 'wukongimjssdk';
import { ApiError } from './api.js';
import { fromLatin1, toLatin1 } from './bytes.js';
import { isPicture, parseJson } from './content.js';
import type { Context } from './context.js';
import { FILE_ID } from './file_ids.js';
import { canCarry, showsUrl } from './file_life.js';
import { type FileIds, standInsOf, uploadAll } from './files.js';
import { noteSent } from './forwarding.js';
import { Canceller, type FileData } from './platform.js';

export const placeholder = (clientMsgNo: string): string => `upload:${clientMsgNo}`;

function endedError({ clientMsgNo }: wk.SendPacket): ApiError {
  return new ApiError(403, 'file_ended', `the file of message ${clientMsgNo} has ended on the server, and this device has no copy of it`);
}

export class QueuedUpload {
  /** Tells the listeners of the SDK's task manager how the upload goes. */
  readonly task: wk.MessageTask;
  /** The file's id, once the payload has it. */
  url?: string;
  preview?: string;
  uploadedAt?: number;
  renewals?: number;
  /** The payload with the placeholder. */
  template: Uint8Array;
  readonly sealed: boolean;
  /** What the template has in place of each id. */
  private readonly standIns: FileIds;
  private readonly canceller = new Canceller();

  /** `template` is that of a saved or forwarded message. */
  constructor(private readonly context: Context, private readonly packet: wk.SendPacket, private readonly message: wk.Message,
    template?: Uint8Array, sealed: boolean = !template && !showsUrl(message.content, placeholder(packet.clientMsgNo))) {
    const { MessageTask, TaskStatus } = context.sdk;
    this.sealed = sealed;
    if (!template) this.setUrl(placeholder(packet.clientMsgNo));
    this.template = template ?? (packet.payload = message.content.encode());
    this.standIns = standInsOf(context, message.channel, this.template);
    this.setUrl('');
    this.task = Object.assign(new MessageTask(message), { status: TaskStatus.wait,
      progress: () => (this.url ? 1 : 0), cancel: () => this.canceller.cancel(new Error('the upload was cancelled')) });
  }

  /** Its file comes from another message, and not from the device. */
  get isForward(): boolean {
    return !!this.standIns.url;
  }

  /** Returns the ids. The caller passes them, or those of a faster tab, to `finish`. `copy` is the cache's copy of the file. */
  async run(copy?: FileData, onProgress?: (progress: number) => void): Promise<FileIds> {
    const { context, standIns, message: { channel, content } } = this;
    const source = copy ?? content.file ?? standIns.url;
    if (!source && this.renewals) throw endedError(this.packet);
    if (!source) throw new ApiError(410, 'file_lost', `the file of message ${this.packet.clientMsgNo} is no longer on this device`);
    this.task.status = context.sdk.TaskStatus.processing;
    const to = { channel, forMessage: canCarry(this.packet) && !this.sealed, isPicture: isPicture(context.sdk, content) };
    const ids = await uploadAll(context, to, source, standIns.preview, this.canceller, onProgress);
    if (this.sealed) this.seal(ids);
    return { ...ids, uploadedAt: Date.now(), renewals: this.renewals };
  }

  /** Its files have ended. It lacks them again, and takes only ids that are newer. */
  renew(): void {
    [this.url, this.preview, this.renewals] = [undefined, undefined, (this.renewals ?? 0) + 1];
    this.setUrl('');
  }

  finish({ url, preview, uploadedAt, renewals }: FileIds): void {
    if (!url || url === this.url || (renewals ?? 0) < (this.renewals ?? 0)) return;
    const { standIns, message: { content } } = this;
    let payload = toLatin1(this.template).split(standIns.url ?? placeholder(this.packet.clientMsgNo)).join(url);
    Object.assign(this, { url, preview, uploadedAt, renewals });
    this.setUrl(url);
    if (standIns.preview && preview !== undefined) {
      payload = payload.split(standIns.preview).join(preview);
      if (content.contentObj) content.contentObj.preview = preview;
    }
    this.packet.payload = fromLatin1(payload);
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

  private seal({ url = '' }: FileIds): void {
    this.setUrl(url);
    this.template = this.message.content.encode();
  }

  private setUrl(url: string): void {
    const { content } = this.message;
    content.url = content.remoteUrl = url;
    if (content.contentObj?.url !== undefined) content.contentObj.url = url;
  }
}

/** The upload for a message that has had none in the queue, and whose file has ended. A preview is not kept, so it goes without. */
export function uploadAnew(context: Context, packet: wk.SendPacket, message: wk.Message, endedId: string): QueuedUpload {
  const { preview } = (parseJson(packet.payload) ?? {}) as FileIds;
  let template = toLatin1(packet.payload).split(endedId).join(placeholder(packet.clientMsgNo));
  if (typeof preview === 'string' && FILE_ID.test(preview)) {
    template = template.split(preview).join('');
    if (message.content.contentObj) message.content.contentObj.preview = '';
  }
  return new QueuedUpload(context, packet, message, fromLatin1(template));
}

/** The upload that a media message without a file needs if its id is that of another chat or user. */
export function forwardOf(context: Context, packet: wk.SendPacket, message: wk.Message): QueuedUpload | undefined {
  const { content, channel } = message;
  const url = content instanceof context.sdk.MediaMessageContent && !content.file && standInsOf(context, channel, packet.payload).url;
  if (!url) return undefined;
  noteSent(content, channel, url);
  return new QueuedUpload(context, packet, message, packet.payload);
}
