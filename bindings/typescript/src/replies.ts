// Replies. Senders write their quotes themselves, so only the original shows what was said.
import type * as wk from 'wukongimjssdk';
import { Batch } from './batch.js';
import type { Context } from './context.js';
import { type MessageRow, toMessage } from './messages.js';

const PAGE = 5; // Five of the largest messages fit into a response.
const EXCERPT = 200;

function isSeq(seq: number): boolean {
  return Number.isInteger(seq) && seq >= 1 && seq < 2 ** 32;
}

export class Replies {
  private readonly batches = new Map<string, Batch<number, wk.Message | undefined>>();

  constructor(private readonly context: Context) {}

  /** Names the message, but neither its text nor its sender. */
  reference({ messageID, messageSeq, content }: wk.Message): wk.Reply {
    if (!messageSeq) throw new TypeError('only a stored message can be quoted');
    const root = content.reply?.rootMessageID;
    return Object.assign(new this.context.sdk.Reply(), { messageID, messageSeq, fromUID: '', fromName: '',
      rootMessageID: typeof root === 'string' && /^\d{1,20}$/.test(root) ? root : messageID });
  }

  quote(message: wk.Message): wk.Reply {
    const { sdk, im: { channelManager } } = this.context;
    const { fromUID, content, streamText } = message;
    const reply = this.reference(message);
    const text = String(streamText || (content.conversationDigest ?? '')).slice(0, 2 * EXCERPT);
    return Object.assign(reply, { fromUID,
      fromName: channelManager.getChannelInfo(this.context.person(fromUID))?.title ?? fromUID,
      content: new sdk.MessageText([...text].slice(0, EXCERPT).join('')) });
  }

  async original({ channel, content }: wk.Message): Promise<wk.Message | undefined> {
    const seq = content.reply?.messageSeq;
    return isSeq(seq) ? this.message(channel, seq) : undefined;
  }

  async message(channel: wk.Channel, seq: number): Promise<wk.Message | undefined> {
    if (!isSeq(seq)) throw new RangeError(`messageSeq must be an integer from 1 to ${2 ** 32 - 1}, not ${JSON.stringify(seq)}`);
    const ask = (tries?: number): Promise<wk.Message | undefined> => {
      const key = `${tries} ${channel.getChannelKey()}`;
      const batch = this.batches.get(key) ?? new Batch(PAGE, (seqs: number[]) => {
        this.batches.delete(key);
        return this.read(channel, seqs, tries);
      });
      this.batches.set(key, batch);
      return batch.get(seq);
    };
    return this.context.device?.message(channel, seq, ask) ?? ask();
  }

  private async read(channel: wk.Channel, seqs: number[], tries?: number): Promise<(wk.Message | undefined)[]> {
    const page = await this.context.post<{ messages?: MessageRow[] }>('/messages', channel, { message_seqs: seqs }, tries);
    const messages = (page.messages ?? []).map((row) => toMessage(this.context, channel, row));
    return seqs.map((seq) => messages.find(({ messageSeq }) => messageSeq === seq));
  }
}
