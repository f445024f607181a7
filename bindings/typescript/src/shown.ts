// Tells the server which chats the app shows. It pushes their changes, and of other chats only hints for the list.
//
// An older server ignores the list and hints at everything, so nothing here depends on its answer.
import type * as wk from 'wukongimjssdk';
import { type Context, LIVE, channelFields } from './context.js';
import { eventFrame } from './packets.js';

const [CHATS_MAX, BYTES_MAX] = [128, 32 << 10]; // of the server. Beyond them, the connection goes back to hints.

interface Chat {
  channel: wk.Channel;
  reads: boolean;
}

export class Shown {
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
