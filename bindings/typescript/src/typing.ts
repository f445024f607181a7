// Typing signals. They bypass the send queue: one that is late or lost is not worth repeating.
import type * as wk from 'wukongimjssdk';
import { fromLatin1 } from './bytes.js';
import type { Context } from './context.js';
import { encodeSend } from './packets.js';

const PAYLOAD = '{"type":99,"cmd":"typing"}';
const EVERY_MS = 3500; // The server passes one in 3 s.
const SHOWN_MS = 6000;

type Timer = ReturnType<typeof setTimeout>;

export class Typing {
  /** By channel, until the next signal may go. */
  private readonly pauses = new Map<string, Timer>();
  /** By channel and uid. */
  private readonly typists = new Map<string, Map<string, Timer>>();
  private readonly unacknowledged = new Set<number>();

  constructor(private readonly context: Context) {
    const { chatManager } = context.im;
    const tellStatus = chatManager.notifyMessageStatusListeners.bind(chatManager);
    const command = (message: wk.Message): void => {
      if (message.content.cmd === 'typing' && message.header.noPersist && !message.send) this.set(message, true);
    };
    context.replace(chatManager, 'notifyMessageStatusListeners',
      (ack) => this.unacknowledged.delete(ack.clientSeq) || tellStatus(ack));
    context.onMessage((message) => this.set(message, false));
    chatManager.addCMDListener(command);
    context.onClose(() => {
      chatManager.removeCMDListener(command);
      for (const timers of [this.pauses, ...this.typists.values()]) timers.forEach((timer) => clearTimeout(timer));
    });
  }

  send(channel: wk.Channel): void {
    const { sdk, im: { chatManager, connectManager }, closed } = this.context;
    const key = channel.getChannelKey();
    if (closed || !connectManager.connected() || this.pauses.has(key)) return;
    const packet = Object.assign(chatManager.getSendPacketWithOptions(new sdk.CMDContent(), channel),
      { payload: fromLatin1(PAYLOAD), noPersist: true, reddot: false });
    this.pauses.set(key, setTimeout(() => this.pauses.delete(key), EVERY_MS));
    this.unacknowledged.add(packet.clientSeq);
    connectManager.send(encodeSend(this.context, packet).frame);
  }

  uids(channel: wk.Channel): string[] {
    return [...this.typists.get(channel.getChannelKey())?.keys() ?? []];
  }

  private set(message: wk.Message, typing: boolean): void {
    const { channel, fromUID } = message;
    const key = channel.getChannelKey();
    const timers = this.typists.get(key) ?? new Map<string, Timer>();
    const changed = timers.has(fromUID) !== typing;
    clearTimeout(timers.get(fromUID));
    if (typing) timers.set(fromUID, setTimeout(() => this.set(message, false), SHOWN_MS));
    else timers.delete(fromUID);
    if (timers.size) this.typists.set(key, timers);
    else this.typists.delete(key);
    if (changed) this.context.emit('typing', { channel, uids: [...timers.keys()] });
  }
}
