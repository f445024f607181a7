// Notices a socket that has gone silent, as after a change of network. Neither the browser nor the SDK does so for
// minutes. A connection that has received nothing for a while sends a PING, and is given up if still nothing arrives.
// Time is counted in ticks and not by the clock, so that a page that was suspended reads its socket before it judges.
import type { Context } from './context.js';
import { transferMs } from './packets.js';

const TICK_MS = 5000;
const PING_AFTER_MS = 15_000;
const DEAD_AFTER_MS = 25_000;

export class Liveness {
  private silentMs = 0;

  /** `unansweredBytes` are those of the messages on the wire, behind which a PING has to wait. */
  constructor(private readonly context: Context, private readonly unansweredBytes: () => number) {
    const { connectManager } = context.im;
    const unpack = connectManager.unpacket.bind(connectManager);
    const timer = setInterval(() => this.tick(), TICK_MS);
    context.replace(connectManager, 'unpacket', (data, callback) => {
      this.silentMs = 0;
      unpack(data, callback);
    });
    context.onClose(() => clearInterval(timer));
  }

  /** Sends the PING now, unless one is unanswered already. */
  probe(): void {
    const { connectManager } = this.context.im;
    if (!connectManager.connected() || this.silentMs >= PING_AFTER_MS) return;
    this.silentMs = PING_AFTER_MS;
    connectManager.sendPing();
  }

  private tick(): void {
    const { connectManager } = this.context.im;
    if (!connectManager.connected()) return;
    this.silentMs += TICK_MS;
    if (this.silentMs === PING_AFTER_MS) connectManager.sendPing();
    // Rounding down keeps a few short messages from delaying the verdict by a whole tick.
    else if (this.silentMs + TICK_MS > DEAD_AFTER_MS + transferMs(this.unansweredBytes())) connectManager.reConnect();
  }
}
