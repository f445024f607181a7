// The user's block list, for the timelines that hide those people's messages. It is read when the first of them
// opens, follows the user's own changes, and is read again after a reconnect, as no hint tells of other devices.
import { ApiError } from './api.js';
import type { Context } from './context.js';

export class Blocks {
  /** Told after each change. `lifted` means that somebody is no longer blocked. */
  readonly listeners: ((lifted: boolean) => void)[] = [];
  /** The option `hideBlocked` of `install`. */
  hidden = false;
  private uids = new Set<string>();
  private loading?: Promise<unknown>;
  private changes = 0;

  constructor(private readonly context: Context) {
    context.on('connection', ({ state }) => {
      if (state !== 'online') return;
      this.loading = undefined;
      if (this.listeners.length) this.load().catch((error) => context.emit('error', error));
    });
  }

  get isEmpty(): boolean {
    return !this.uids.size;
  }

  has(uid: string): boolean {
    return this.uids.has(uid);
  }

  /** Resolves once the list is known. Where the server keeps none, nobody is blocked. */
  load(): Promise<unknown> {
    return this.loading ??= this.context.visitor ? Promise.resolve() : this.read().catch((error) => {
      if (error instanceof ApiError && error.code === 'not_configured') return;
      this.loading = undefined;
      throw error;
    });
  }

  /** Asks the server. An answer that the user's own change may have overtaken is read again. */
  async read(): Promise<string[]> {
    const { changes } = this;
    const uids = await this.context.list<string>('/user/blocked', null, 'uids');
    if (changes !== this.changes) return this.read();
    this.replace(new Set(uids));
    return uids;
  }

  changed(uids: string[], blocked: boolean): void {
    this.changes++;
    this.replace(new Set(blocked ? [...this.uids, ...uids] : [...this.uids].filter((uid) => !uids.includes(uid))));
  }

  private replace(uids: Set<string>): void {
    const lifted = [...this.uids].some((uid) => !uids.has(uid));
    const differs = lifted || uids.size !== this.uids.size;
    this.uids = uids;
    if (differs) this.context.notify(this.listeners, lifted);
  }
}
