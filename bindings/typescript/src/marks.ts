// Sends read marks, and brings the conversation in line with a read position without reading it again.
//
// A position at the chat's newest message leaves nothing unread, so the adapter needs no answer for it. For any other,
// the mark's response has the counts. The hint that follows a mark names its position, on this device and on the
// user's others. Whenever these do not settle it, the conversation is read.
import type * as wk from 'wukongimjssdk';
import type { Context } from './context.js';
import type { ChatState, Conversations } from './conversations.js';

const SHARE_MS = 500; // So long a mark waits for the one before it, whose response may be lost.

interface Owner {
  /** Runs the work when no read of conversations is under way. */
  serial(work: () => Promise<void>): Promise<void>;
  outdated(channel: wk.Channel): void;
}

interface Mark {
  seq: number;
  /** The server may hold it back for a moment, to store it together with others. */
  canWait: boolean;
  sent: boolean;
  /** A hint was left to this mark's response. */
  hinted: boolean;
  done: Promise<void>;
}

export class Marks {
  /** By chat, the unanswered marks. Only the last can be unsent. */
  private readonly open = new Map<string, Mark[]>();

  constructor(private readonly context: Context, private readonly conversations: Conversations, private readonly owner: Owner) {}

  /** Resolves when the server has stored the position. The marks that come while one is on its way share the next request. */
  post(channel: wk.Channel, seq: number, canWait: boolean): Promise<void> {
    const key = channel.getChannelKey();
    const mark = { seq, canWait, sent: false, hinted: false } as Mark;
    if (!Number.isSafeInteger(seq) || seq < 1) return this.send(channel, mark); // The server says what that means.
    const marks = this.open.get(key) ?? [];
    const last: Mark | undefined = marks[marks.length - 1];
    if (last && !last.sent) {
      last.seq = Math.max(last.seq, seq);
      last.canWait &&= canWait;
      return last.done;
    }
    this.open.set(key, marks);
    marks.push(mark);
    const send = (): Promise<void> => this.send(channel, mark);
    const overtakes = last?.canWait && !canWait;
    mark.done = (last && !overtakes ? this.turnAfter(last).then(send) : send()).finally(() => {
      marks.splice(marks.indexOf(mark), 1);
      if (!marks.length) this.open.delete(key);
    });
    return mark.done;
  }

  /** The server says that the position has advanced to `seq`, and that nothing else has changed. */
  hinted(channel: wk.Channel, seq: number): void {
    const own = this.open.get(channel.getChannelKey())?.find((mark) => mark.sent && mark.seq >= seq);
    if (own) own.hinted = true;
    else this.settle(channel, seq, this.conversations.tipOf(channel));
  }

  private turnAfter({ done }: Mark): Promise<void> {
    return new Promise((resolve) => {
      const timer = setTimeout(resolve, SHARE_MS);
      void done.catch(() => undefined).then(() => {
        clearTimeout(timer);
        resolve();
      });
    });
  }

  private async send(channel: wk.Channel, mark: Mark): Promise<void> {
    const tip = this.conversations.tipOf(channel);
    const needsCounts = tip && tip.seq !== mark.seq;
    mark.sent = true;
    try {
      const { state } = await this.context.post<{ state?: ChatState }>('/conversations/read', channel,
        { message_seq: mark.seq, ...mark.canWait && { can_wait: true }, ...needsCounts && { include_state: ['conversation'] } });
      this.settle(channel, mark.seq, tip, state);
    } catch (error) {
      if (mark.hinted) this.owner.outdated(channel);
      throw error;
    }
  }

  private settle(channel: wk.Channel, seq: number, tip?: object, state?: ChatState): void {
    this.owner.serial(async () => {
      if (!this.context.closed && !this.conversations.readTo(channel, seq, tip, state?.conversation)) this.owner.outdated(channel);
    }).catch((error) => this.context.report(error));
  }
}
