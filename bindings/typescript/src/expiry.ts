// Tells when messages expire. The server hides them from then on, but announces nothing unless retention removes
// them, so the time is kept here, by the server's clock.
import type * as wk from 'wukongimjssdk';
import type { Context } from './context.js';

const WATCHED_MAX = 10_000; // of one channel
const RECHECK_MS = 1000;
const OVERDUE_MS_MAX = 30_000; // A message that the server shows for so much longer does not expire there.
const TIMER_MS_MAX = 2 ** 31 - 1;
const VISITOR = '___vstr'; // Their messages never expire.

export interface Expiring {
  messageID: string;
  /** 0 if it is not stored. */
  messageSeq: number;
  fromUID: string;
  /** Unix seconds. */
  timestamp: number;
}

export interface Expired {
  channel: wk.Channel;
  messages: Expiring[];
}

interface Watched {
  channel: wk.Channel;
  due: Map<string, { message: Expiring; at: number }>;
}

export class Expiry {
  readonly listeners: ((expired: Expired) => void)[] = [];
  private readonly channels = new Map<string, Watched>();
  /** How far the server's clock is ahead. */
  offsetMs = 0;
  private timer?: ReturnType<typeof setTimeout>;
  private next = Infinity;

  constructor(private readonly context: Context) {
    const { connectManager } = context.im;
    const notify = connectManager.notifyConnectStatusListeners.bind(connectManager);
    context.replace(connectManager, 'notifyConnectStatusListeners', (reason, connack) => {
      const diff = connack?.timeDiff; // The SDK reads it as unsigned.
      if (diff) this.offsetMs = (diff.gte('9223372036854775808') ? diff.minus('18446744073709551616') : diff).toNumber();
      notify(reason, connack);
    });
    context.serverTime = () => Date.now() + this.offsetMs;
    context.onClose(() => clearTimeout(this.timer));
  }

  /** When a message whose `expire` is `seconds` ends, by this device's clock. */
  endOf(fromUID: string, timestamp: number, seconds: number = 0): number {
    if (!(seconds > 0) || fromUID.endsWith(VISITOR)) return Infinity;
    return (timestamp + 1 + seconds) * 1000 - this.offsetMs; // The timestamp is rounded down.
  }

  /** `seconds` is the message's `expire`. Each time that the server still shows it too late, the wait doubles. */
  watch(channel: wk.Channel, { messageID, messageSeq, fromUID, timestamp }: Expiring, seconds: number = 0): void {
    const end = this.endOf(fromUID, timestamp, seconds);
    if (end === Infinity || this.context.closed) return;
    const now = Date.now();
    const watched: Watched = this.channels.get(channel.getChannelKey()) ?? { channel, due: new Map() };
    if (now - end > OVERDUE_MS_MAX || watched.due.has(messageID)) return;
    const at = end > now ? end : now + Math.max(RECHECK_MS, now - end);
    watched.due.set(messageID, { message: { messageID, messageSeq, fromUID, timestamp }, at });
    if (watched.due.size > WATCHED_MAX) watched.due.delete(watched.due.keys().next().value as string);
    this.channels.set(channel.getChannelKey(), watched);
    this.wakeAt(at);
  }

  private wakeAt(at: number): void {
    if (at >= this.next || this.context.closed) return;
    clearTimeout(this.timer);
    this.next = at;
    this.timer = setTimeout(() => this.expire(), Math.min(at - Date.now(), TIMER_MS_MAX));
  }

  private expire(): void {
    const now = Date.now();
    let next = this.next = Infinity;
    for (const [key, { channel, due }] of [...this.channels]) {
      const messages: Expiring[] = [];
      due.forEach(({ message, at }, id) => {
        if (at > now) next = Math.min(next, at);
        else if (due.delete(id)) messages.push(message);
      });
      if (!due.size) this.channels.delete(key);
      if (messages.length) this.context.notify(this.listeners, { channel, messages });
    }
    this.wakeAt(next);
  }
}
