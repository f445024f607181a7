// Blocking, privacy and presence.
import { ApiError } from './api.js';
import { Batch } from './batch.js';
import type { Context } from './context.js';

const PRESENCE_MS = 10_000;

export type WhoMayWrite = 'everyone' | 'known';

export class People {
  private readonly presence = new Batch(200, (uids: string[]) => this.readPresence(uids));

  constructor(private readonly context: Context) {}

  async block(uids: string[]): Promise<void> {
    await this.context.post('/user/block', null, { uids });
    this.context.blocks.changed(uids, true);
  }

  async unblock(uids: string[]): Promise<void> {
    await this.context.post('/user/unblock', null, { uids });
    this.context.blocks.changed(uids, false);
  }

  blocked(): Promise<string[]> {
    return this.context.blocks.read();
  }

  /** Without an argument, it only reads the setting. */
  async privacy(whoMayWrite?: WhoMayWrite): Promise<WhoMayWrite> {
    const body = { who_may_write: whoMayWrite };
    return (await this.context.post<{ who_may_write: WhoMayWrite }>('/user/privacy', null, body)).who_may_write;
  }

  /** Calls the listener with those who are online, at first and after each change. Returns a function that stops it. */
  watch(uids: string[], listener: (online: string[]) => void): () => void {
    const { context } = this;
    const listeners = [listener];
    let timer: ReturnType<typeof setTimeout>;
    let told: string | undefined;
    const poll = async (): Promise<void> => {
      clearTimeout(timer);
      if (context.closed || !context.im.connectManager.connected()) return;
      timer = setTimeout(poll, PRESENCE_MS);
      try {
        const states = await Promise.all(uids.map((uid) => this.presence.get(uid)));
        if (told !== String(states)) context.notify(listeners, uids.filter((_, i) => states[i]));
        told = String(states);
      } catch (error) {
        if (error instanceof ApiError && !error.temporary) clearTimeout(timer); // until the next connect
        if (context.im.connectManager.connected()) context.emit('error', error); // Otherwise the next connect asks again.
      }
    };
    const off = context.on('connection', () => void poll());
    void poll();
    return () => {
      listeners.length = 0;
      clearTimeout(timer);
      off();
    };
  }

  private async readPresence(uids: string[]): Promise<boolean[]> {
    const { users } = await this.context.post<{ users: { uid: string; online: boolean }[] }>('/user/presence', null, { uids }, 1);
    return uids.map((uid) => users.some((user) => user.uid === uid && user.online));
  }
}
