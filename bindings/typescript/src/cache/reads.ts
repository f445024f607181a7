// Read positions that wait for the connection. A position only moves forward, so any tab may send any of them.
// Each names the content epoch in which the user saw the message, because a restore gives its number to another one.
import type * as wk from 'wukongimjssdk';
import { ApiError } from '../api.js';
import { type ChannelFields, type Context, channelFields } from '../context.js';
import type { Sync } from '../sync.js';
import { type Items, parse, seal } from '../storage.js';

const READS_MAX = 1000;

interface Read extends ChannelFields {
  seq: number;
  epoch: string;
}

const keyOf = (read: Read): string => `${read.epoch} ${read.channel_type} ${read.channel_id}`;

export class Reads {
  private readonly waiting = new Map<string, Read>();
  /** The server's epoch is known, because the conversations have been read on this connection. */
  private current = false;

  /** `show` is told of each position that has to wait. */
  constructor(private readonly context: Context, private readonly sync: Sync, private readonly items: Items,
    private readonly show: (channel: wk.Channel, seq: number) => void) {
    context.on('connection', () => { this.current = false; });
    context.on('synced', () => {
      this.current = true;
      void this.load();
    });
    sync.pollListeners.push(() => this.waiting.size && void this.load());
    items.listeners.push((news) => news === 'reads' && void this.load());
  }

  async add(channel: wk.Channel, seq: number, epoch: string, canWait = false): Promise<void> {
    const read = { ...channelFields(channel), seq, epoch };
    if (!Number.isSafeInteger(seq) || seq < 1) return this.sync.postRead(channel, seq); // The server says what that means.
    if (!this.context.closed && !this.note(read) && !this.online) return;
    const saved = this.change(read, (known) => (known && known.seq > seq ? known : read));
    if (this.online) return this.send(read, canWait);
    this.showWaiting(read);
    await saved;
    this.items.tell('reads');
  }

  /** Takes the positions of other tabs and earlier installations, and sends all if it can. */
  async load(): Promise<void> {
    const item = await this.items.get('reads').catch((error) => void this.items.failed(error));
    parse<Read[]>(item)?.forEach((read) => this.note(read));
    for (const read of [...this.waiting.values()]) {
      if (this.online) await this.send(read).catch(() => undefined); // The user may have left the chat.
      else this.showWaiting(read);
    }
  }

  private get online(): boolean {
    return this.current && !this.context.closed && this.context.im.connectManager.connected();
  }

  private channelOf(read: Read): wk.Channel {
    return new this.context.sdk.Channel(read.channel_id, read.channel_type);
  }

  private showWaiting(read: Read): void {
    if (read.epoch === this.context.api.epoch && !this.context.closed) this.show(this.channelOf(read), read.seq);
  }

  /** Returns whether it is news. */
  private note(read: Read): boolean {
    if ((this.waiting.get(keyOf(read))?.seq ?? 0) >= read.seq) return false;
    if (this.waiting.set(keyOf(read), read).size > READS_MAX) this.waiting.delete(this.waiting.keys().next().value as string);
    return true;
  }

  /** Rejects if the server refuses. After any other failure, the position goes on waiting. */
  private async send(read: Read, canWait = false): Promise<void> {
    let refusal: ApiError | undefined;
    try {
      if (read.epoch === this.context.api.epoch) await this.sync.postRead(this.channelOf(read), read.seq, canWait);
    } catch (error) {
      if (!(error instanceof ApiError) || error.temporary || error.status === 401) return;
      refusal = error;
    }
    if ((this.waiting.get(keyOf(read))?.seq ?? 0) <= read.seq) this.waiting.delete(keyOf(read));
    void this.change(read, (known) => (known && known.seq > read.seq ? known : undefined));
    if (refusal) throw refusal;
  }

  private change(read: Read, change: (known?: Read) => Read | undefined): Promise<void> {
    return this.items.update('reads', (item) => {
      const all = parse<Read[]>(item) ?? [];
      const next = change(all.find((one) => keyOf(one) === keyOf(read)));
      const reads = [...all.filter((one) => keyOf(one) !== keyOf(read)), ...next ? [next] : []].slice(-READS_MAX);
      return reads.length ? seal(JSON.stringify(reads)) : undefined;
    }).catch((error) => this.items.failed(error));
  }
}
