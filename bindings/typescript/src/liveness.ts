// Notices a socket that has gone silent, as after a change of network. Neither the browser nor the SDK does so for
// minutes. A connection that has received nothing for a while sends a PING, and is given up if still nothing arrives.
// Time goes by the clock, because browsers run the timers of a hidden tab only once a minute. The PING and the verdict
// never share a run, so a page that was suspended asks before it judges.
import type { Context } from './context.js';
import { transferMs } from './packets.js';

const TICK_MS = 5000;
const PING_AFTER_MS = 15_000;
const DEAD_AFTER_MS = 25_000;

export class Liveness {
  private silentMs = 0;
  /** When `silentMs` was last set. */
  private countedAt = Date.now();

  /** `unansweredBytes` are those of the messages on the wire, behind which a PING has to wait. */
  constructor(private readonly context: Context, private readonly unansweredBytes: () => number) {
    const { connectManager } = context.im;
    const unpack = connectManager.unpacket.bind(connectManager);
    const timer = setInterval(() => this.tick(), TICK_MS);
    context.replace(connectManager, 'unpacket', (data, callback) => {
      this.count(0);
      unpack(data, callback);
    });
    context.onClose(() => clearInterval(timer));
  }

  /** Sends the PING now, unless one is unanswered already. */
  probe(): void {
    const { connectManager } = this.context.im;
    if (!connectManager.connected() || this.silentMs >= PING_AFTER_MS) return;
    this.count(PING_AFTER_MS);
    connectManager.sendPing();
  }

  private count(silentMs: number): void {
    this.silentMs = silentMs;
    this.countedAt = Date.now();
  }

  private tick(): void {
    const { connectManager } = this.context.im;
    if (!connectManager.connected()) return;
    const pinged = this.silentMs >= PING_AFTER_MS;
    const silentMs = this.silentMs + Math.max(TICK_MS, Date.now() - this.countedAt); // The clock may have been set back.
    if (!pinged && silentMs >= PING_AFTER_MS) return this.probe();
    this.count(silentMs);
    // Rounding keeps a few short messages, or a timer that is a little late, from moving the verdict by a whole tick.
    const isDead = pinged && silentMs + TICK_MS / 2 > DEAD_AFTER_MS + transferMs(this.unansweredBytes());
    if (!isDead) return;
    connectManager.reConnect();
    this.context.silenceListeners.forEach((listener) => listener());
  }
}
