// The open live room. It is joined while it is on the screen, and its status comes from the adapter.
import type { Chat, RoomStatus, Store } from './model.js';

const NOT_OPEN = 3;

/** Whole seconds until the slow mode lets the user write. */
export function waitOf({ room }: Chat): number {
  return Math.max(0, Math.ceil(((room?.nextSendAt ?? 0) - Date.now()) / 1000));
}

export function isClosed(c: Chat): boolean {
  return c.left === NOT_OPEN;
}

export class Live {
  private unwatch?: () => void;
  private timer = 0;

  constructor(private readonly store: Store) {}

  enter(c: Chat): void {
    this.unwatch ??= this.store.connection.rooms.watch(c.id, (status: RoomStatus) => {
      c.room = status;
      this.tick(c);
    });
    this.store.connection.rooms.join(c.id).catch((error: { code: string; reason?: number }) => {
      if (error.code !== 'cancelled') this.changed(c, error.reason);
    });
  }

  leave(c: Chat): void {
    clearTimeout(this.timer);
    this.unwatch?.();
    this.unwatch = undefined;
    this.store.connection.rooms.leave(c.id);
  }

  /** `reason` says why the user is not in the room. Without one, they have joined it. */
  changed(c: Chat, reason?: number): void {
    c.left = reason;
    this.store.emit('messages', c);
  }

  /** Only the panel shows the number of viewers, so that an audience does not poll for it. */
  async count(c: Chat): Promise<void> {
    if (!c.inspected || c.left !== undefined) return;
    c.viewers = (await this.store.connection.rooms.info(c.id)).viewers;
    this.store.emit('list');
  }

  // No event tells that a wait or a mute has run out.
  private tick(c: Chat): void {
    clearTimeout(this.timer);
    this.store.emit('list');
    if (waitOf(c) || (c.room?.mute_until ?? 0) * 1000 > Date.now()) this.timer = setTimeout(() => this.tick(c), 500);
  }
}
