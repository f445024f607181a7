// Tells the server which chats the app shows. It pushes their changes, and of other chats only hints for the list.
//
// Until the server has the list, it hints at everything, so nothing here depends on its answer.
import type * as wk from 'wukongimjssdk';
import { type Context, LIVE, type Update, channelFields } from './context.js';
import { eventFrame } from './packets.js';

const [CHATS_MAX, BYTES_MAX] = [128, 32 << 10]; // of the server. Beyond them, the connection goes back to hints.

interface Chat {
  channel: wk.Channel;
  reads: boolean;
}

/** What the app keeps of a chat's messages by itself. */
interface Copy {
  listeners: number;
  /** An update has passed while it had no listener. The cursor has moved on, so that will not come again. */
  outdated: boolean;
}

export class Shown {
  private readonly copies = new Map<string, Copy>();
  private readonly claims = new Set<Chat>();
  private readonly loaded = new Map<string, wk.Channel>();
  /** Each stands for a listener that hears of every loaded chat, with its receipts. */
  private readonly claimsOfAll = new Set<object>();
  /** The chats as the server is told. One that is closed and opened again in the same turn stays here. */
  private chats = new Map<string, Chat>();
  private told?: string;
  private scheduled = false;

  /** `opened` is told of a chat that was not shown before. */
  constructor(private readonly context: Context, private readonly opened: (channel: wk.Channel) => void) {
    context.on('connection', ({ state }) => {
      this.told = undefined;
      if (state === 'online') this.tell();
    });
    context.on('update', ({ channel, messages, deletedSeqs, deletedToSeq, reset }) => {
      const copy = this.copies.get(channel.getChannelKey());
      if (copy && !copy.listeners && (reset || messages.length || deletedSeqs.length || deletedToSeq)) copy.outdated = true;
    });
  }

  /** From this call on, the app may have messages of the chat outside a timeline. */
  copyOf(channel: wk.Channel): Copy {
    const copy = this.copies.get(channel.getChannelKey()) ?? { listeners: 0, outdated: false };
    this.copies.set(channel.getChannelKey(), copy);
    return copy;
  }

  /** Shows the chat for a listener of the app, which first gets a reset if it has missed an update. Returns a function that stops it. */
  listen(channel: wk.Channel, listener: (update: Update) => void, reads: boolean): () => void {
    const copy = this.copyOf(channel);
    const { outdated } = copy;
    const stops = [this.context.on('update', (update) => channel.isEqual(update.channel) && listener(update)),
      this.add(channel, reads), () => copy.listeners--];
    copy.listeners++;
    void Promise.resolve().then(() => {
      if (!outdated || !stops.length) return;
      copy.outdated = false;
      this.context.notify([listener], { channel, messages: [], deletedSeqs: [], deletedToSeq: 0, reads: new Map(), reset: true });
    });
    return () => stops.splice(0).forEach((stop) => stop());
  }

  /** Returns a function that takes it back. */
  add(channel: wk.Channel, reads: boolean): () => void {
    const claim = { channel, reads };
    this.claims.add(claim);
    this.include(claim);
    return () => void (this.claims.delete(claim) && this.schedule());
  }

  /** Shows every chat that is or will be loaded. Returns a function that takes it back. */
  addAll(): () => void {
    const claim = {};
    this.claimsOfAll.add(claim);
    this.loaded.forEach((channel) => this.include({ channel, reads: true }));
    return () => void (this.claimsOfAll.delete(claim) && this.schedule());
  }

  /** Call it before the chat's cursor is read, so that no change falls between the two. */
  load(channel: wk.Channel): void {
    this.loaded.set(channel.getChannelKey(), channel);
    if (this.claimsOfAll.size) this.include({ channel, reads: true });
  }

  /** A room's changes come with joining it. */
  has(channel: wk.Channel): boolean {
    return channel.channelType === LIVE || this.chats.has(channel.getChannelKey());
  }

  hasReads(channel: wk.Channel): boolean {
    return Boolean(this.chats.get(channel.getChannelKey())?.reads);
  }

  private include({ channel, reads }: Chat): void {
    const wasShown = this.has(channel);
    this.chats.set(channel.getChannelKey(), { channel, reads: reads || this.hasReads(channel) });
    this.schedule();
    if (!wasShown) this.opened(channel);
  }

  private schedule(): void {
    if (this.scheduled) return;
    this.scheduled = true;
    void Promise.resolve().then(() => {
      this.scheduled = false;
      this.chats = new Map();
      const all = this.claimsOfAll.size ? [...this.loaded.values()].map((channel) => ({ channel, reads: true })) : [];
      for (const chat of [...this.claims, ...all]) if (!this.hasReads(chat.channel)) this.chats.set(chat.channel.getChannelKey(), chat);
      this.tell();
    });
  }

  private tell(): void {
    const { closed, visitor, im: { connectManager } } = this.context;
    if (closed || visitor || !connectManager.connected()) return;
    const channels = [...this.chats.values()].filter(({ channel }) => channel.channelType !== LIVE)
      .map(({ channel, reads }) => ({ ...channelFields(channel), ...reads && { reads } }));
    const list = JSON.stringify({ channels }).replace(/[^ -~]/g, (one) => `\\u${one.charCodeAt(0).toString(16).padStart(4, '0')}`);
    const data = channels.length > CHATS_MAX || list.length > BYTES_MAX ? '{"channels":null}' : list;
    if (data !== this.told) connectManager.send(eventFrame('message_updates.show', data));
    this.told = data;
  }
}
