// The entry point 'wkim-client/cache': keeps a user's chats and outbox on the device.
import type { Cache, Device, Parts } from '../device.js';
import { OUTBOX_BYTES } from '../outbox/outbox.js';
import { checkSpelling } from '../spelling.js';
import { type DeviceStorage, Items, checkStorage, scopeOf } from '../storage.js';
import { serverOrCache } from './asking.js';
import { Copy } from './copy.js';
import { Pages } from './pages.js';
import { Reads } from './reads.js';

export type { Cache, DeviceStorage };

const BYTES_MIN = 1024;

export interface CacheOptions {
  /** The most that is kept of one user's conversations, profiles and messages. The default is 4 MiB. */
  maxBytes?: number;
  /** The most that is kept of one user's unsent messages and files, as base64. The default is 64 MiB. */
  maxOutboxBytes?: number;
  /** The largest item that the storage can write and read back. By default, there is no such limit. */
  maxItemBytes?: number;
}

function attach(parts: Parts, storage: DeviceStorage, { maxBytes, maxOutboxBytes, maxItemBytes }: Required<CacheOptions>): Device {
  const { context, sync, url, uid } = parts;
  const items = new Items(context, storage, scopeOf(url, uid));
  const reads: Reads = new Reads(context, sync, items, (channel, seq) => copy.showRead(channel, seq));
  const pages: Pages = new Pages(context, sync, (removed) => copy.changed(removed), (channel) => {
    const { epoch } = copy;
    return (seq) => reads.add(channel, seq, epoch);
  });
  const copy: Copy = new Copy(parts, items, pages, Math.min(maxBytes, maxItemBytes));
  const loaded = copy.load().catch((error) => items.failed(error));
  items.listeners.push((news) => news === 'cleared' && pages.links.clear());
  void loaded.then(() => reads.load());
  return {
    loaded,
    items,
    outboxLimits: { maxBytes: maxOutboxBytes, maxItemBytes },
    view: (channel, options, changed) => pages.view(channel, options, changed),
    cursor: (channel) => loaded.then(() => pages.cursorOf(channel)),
    read: (channel, seq, canWait) => loaded.then(() => reads.add(channel, seq, context.api.epoch, canWait)),
    fileUrl: (channel, fileId, name) => loaded.then(() => pages.links.url(channel, fileId, name)),
    message: (channel, seq, ask) => loaded.then(() => serverOrCache(context, ask, () => copy.message(channel, seq))),
    unread: (ask) => loaded.then(() => serverOrCache(context, ask, () => copy.unread())),
  };
}

/** The value for the option `cache` of `install`. It can serve one user after another. */
export function cache(storage: DeviceStorage, options: CacheOptions = {}): Cache {
  const { maxBytes = 4 << 20, maxOutboxBytes = OUTBOX_BYTES, maxItemBytes = Number.MAX_SAFE_INTEGER } = options;
  checkStorage(storage);
  checkSpelling(options, ['maxBytes', 'maxOutboxBytes', 'maxItemBytes']);
  for (const [name, value] of Object.entries({ maxBytes, maxOutboxBytes, maxItemBytes })) {
    if (!Number.isSafeInteger(value) || value < BYTES_MIN) throw new RangeError(`${name} must be an integer of at least ${BYTES_MIN}, not ${value}`);
  }
  return { attach: (parts) => attach(parts, storage, { maxBytes, maxOutboxBytes, maxItemBytes }) };
}
