// What the adapter asks of a cache. This file has types only: the code is in cache/, which an app loads if it wants it.
import type * as wk from 'wukongimjssdk';
import type { Context } from './context.js';
import type { Profiles } from './profiles.js';
import type { Items } from './storage.js';
import type { Sync } from './sync.js';
import type { TimelineOptions } from './timeline.js';
import type { Entry } from './window.js';

export interface Parts {
  context: Context;
  sync: Sync;
  profiles: Profiles;
  url: string;
  uid: string;
}

/** Made by `cache` of 'wkim-client/cache'. */
export interface Cache {
  attach(parts: Parts): Device;
}

export interface CachedPage {
  entries: Entry[];
  /** As in a window. */
  low: number;
  high: number;
}

/** A timeline's page in the cache. */
export interface CachedView {
  page(): (CachedPage & { firstUnread: number }) | undefined;
  /** Takes a window that has every change so far. */
  keep(window: CachedPage & { hasNewer: boolean }): void;
  /** As a timeline's `seen`, for the page. */
  seen(seq: number, first?: number): void;
  stop(): void;
}

export interface Unread {
  total: number;
  muted: number;
  partial: boolean;
}

/** The cache of one installation. */
export interface Device {
  /** Resolves when what the storage has is shown, or when the storage has failed. */
  readonly loaded: Promise<void>;
  /** The outbox lies among these too, and removes them all at a sign-out. */
  readonly items: Items;
  readonly outboxLimits: { maxBytes: number; maxItemBytes: number };
  view(channel: wk.Channel, options: TimelineOptions, changed: () => void): CachedView;
  /** The update cursor of the channel's cached pages, if the history does not follow it yet. */
  cursor(channel: wk.Channel): Promise<string | undefined>;
  /** Resolves when the server has the read position, or when it waits for the connection. */
  read(channel: wk.Channel, seq: number, canWait?: boolean): Promise<void>;
  /** A link from the server, or one that was kept if the server cannot be reached. */
  fileUrl(channel: wk.Channel, fileId: string, name?: string): Promise<string>;
  /** These two give the result of `ask`, or what the device has if the server cannot be reached. */
  message(channel: wk.Channel, seq: number, ask: (tries?: number) => Promise<wk.Message | undefined>): Promise<wk.Message | undefined>;
  unread(ask: (tries?: number) => Promise<Unread>): Promise<Unread>;
}
