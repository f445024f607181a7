// How a user's unsent messages are kept, and the keeper that uses the app's store.
import type * as wk from 'wukongimjssdk';
import { noAnswer } from './api.js';
import { fromBase64, toBase64 } from './bytes.js';
import { toContent } from './content.js';
import type { Context } from './context.js';
import type { FileIds } from './files.js';
import type { FileData } from './platform.js';
import { SILENCE_MS, answered } from './silence.js';
import { withRoot } from './threads.js';
import { QueuedUpload, forwardOf } from './uploads.js';

const DISCARDED_MAX = 1000;

/** `localStorage`, `sessionStorage`, React Native's `AsyncStorage`, or the like. Each method may return a promise. */
export interface Store {
  getItem(key: string): string | null | undefined | Promise<string | null | undefined>;
  setItem(key: string, value: string): unknown;
  removeItem(key: string): unknown;
}

export interface Unsent {
  packet: wk.SendPacket;
  message: wk.Message;
  /** Why it failed; undefined while it waits. */
  reason?: number;
  upload?: QueuedUpload;
}

// Later releases read these rows.
export interface Row extends FileIds, Pick<wk.SendPacket, 'clientMsgNo' | 'channelID' | 'channelType' | 'topic' | 'expire'> {
  payload: string;
  setting: number;
  timestamp: number;
  reason?: number;
  /** With a file, the payload has a placeholder for `url`, which is set by the upload. Only a cache keeps such rows. */
  file?: {
    size: number;
    type: string;
    /** Counts how often the app has put another file into the failed message. */
    version?: number;
  };
}

/** What has become of a message. Without `messageSeq`, it was given up. */
export interface Outcome extends FileIds {
  messageID?: string;
  messageSeq?: number;
}

/** What the user's tabs have saved, including this tab's latest changes. The keys are client_msg_no. */
export interface Kept {
  rows: Row[];
  ended: Map<string, Outcome>;
  files?: Map<string, FileData | undefined>;
}

export interface Keeper {
  /** Gets what was read. */
  listener?: (kept: Kept) => void;
  /** Tells the listener what is kept now. It never rejects. */
  refresh(): Promise<void>;
  put(unsent: Unsent): void;
  remove(packet: wk.SendPacket, outcome: Outcome): void;
  /** Whether the message will be there after a reload. */
  holds(unsent: Unsent): boolean;
  /** Only a keeper that lets one tab send at a time has this. It keeps files too. */
  readonly turns?: {
    /** Refreshes, and resolves with whether this tab may send the message now. */
    take(packet: wk.SendPacket): Promise<boolean>;
    release(packet: wk.SendPacket): void;
    /** The saved copy of the message's file, if there is one. Rejects if that is damaged or unreadable. */
    file(packet: wk.SendPacket): Promise<FileData | undefined>;
    /** Resolves with the file ids that the message has to use, which are those of the first tab to bring any. */
    agree(unsent: Unsent, ids: FileIds): Promise<FileIds>;
  };
}

// One access at a time, so that a new installation reads what the closed one was still writing.
let accesses: Promise<unknown> = Promise.resolve();

/** The stores with a write that has not answered. It may still land, and must not undo a later one, so there is no later one. */
const stuck = new WeakSet<Store>();

export function toRow({ packet, message: { timestamp }, reason }: Unsent): Row {
  const { clientMsgNo, channelID, channelType, topic, expire } = packet;
  return { clientMsgNo, channelID, channelType, topic, expire, timestamp, reason,
    payload: toBase64(packet.payload), setting: packet.setting.toUint8() };
}

/** The ids of the first that has any, unless they have ended and were renewed. They go together, because tabs must send the same payload. */
export function firstIds(...all: (FileIds | undefined)[]): FileIds {
  const latest = Math.max(...all.map((one) => (one?.url && one.renewals) || 0));
  const { url, preview, uploadedAt, renewals } = all.find((one) => one?.url && (one.renewals ?? 0) === latest) ?? {};
  return { url, preview, uploadedAt, renewals };
}

export function isRow(row: Partial<Row> | null): row is Row {
  return [row?.clientMsgNo, row?.channelID, row?.payload].every((text) => typeof text === 'string');
}

export function fromRow(context: Context, row: Row, file?: FileData): Unsent {
  const { sdk, im } = context;
  const { clientMsgNo, channelID, channelType, topic, expire, payload, setting, timestamp, reason } = row;
  const packet = Object.assign(new sdk.SendPacket(), { clientMsgNo, channelID, channelType, topic, expire, reddot: true,
    fromUID: im.config.uid, clientSeq: im.chatManager.getClientSeq(), payload: fromBase64(payload),
    setting: sdk.Setting.fromUint8(setting) });
  const message = Object.assign(sdk.Message.fromSendPacket(packet, toContent(context, packet.payload)), { timestamp });
  const upload = row.file ? new QueuedUpload(context, packet, message, packet.payload) : forwardOf(context, packet, message);
  if (file) message.content.file = file;
  upload?.finish(row);
  return { packet, message: withRoot(message, topic), reason, upload };
}

export function scopeOf(url: string, uid: string): string {
  return `${encodeURIComponent(url.replace(/\/+$/, ''))}:${encodeURIComponent(uid)}`;
}

// A row that is gone may have been sent, and sending it again is harmless. So discards are recorded, in an item of their own.
export class Saved implements Keeper {
  listener?: (kept: Kept) => void;
  private readonly key: string;
  private readonly discardsKey: string;
  /** By client_msg_no; undefined removes the row. */
  private changes = new Map<string, Row | undefined>();
  private discards: string[] = [];
  private scheduled = false;
  private cleared = false;

  constructor(private readonly context: Context, private readonly store: Store, url: string, uid: string) {
    this.key = `wkim.unsent:${scopeOf(url, uid)}`;
    this.discardsKey = `wkim.discarded:${scopeOf(url, uid)}`;
  }

  refresh(): Promise<void> {
    return this.access(async () => {
      const [rows, discards] = [await this.read<Row>(this.key, isRow), await this.readDiscards()];
      this.listener?.({ rows: rows.filter((row) => !this.changes.has(row.clientMsgNo)), ended: new Map(discards.map((no) => [no, {}])) });
    });
  }

  put(unsent: Unsent): void {
    if (this.holds(unsent)) this.putRow(toRow(unsent));
  }

  putRow(row: Row): void {
    this.change(row.clientMsgNo, row);
  }

  remove({ clientMsgNo }: Pick<wk.SendPacket, 'clientMsgNo'>, outcome?: Outcome): void {
    if (outcome && !outcome.messageID) this.discards.push(clientMsgNo);
    this.change(clientMsgNo, undefined);
  }

  /** A message that has failed because its file has ended still has the old id, with which it can be saved. */
  holds({ upload, reason }: Unsent): boolean {
    const hasId = !upload || !!upload.url || (!!upload.renewals && reason !== undefined);
    return !this.cleared && !stuck.has(this.store) && hasId;
  }

  /** Removes the user's items, and writes no more. */
  async clear(): Promise<void> {
    this.cleared = true;
    await this.access(async () => undefined);
    for (const key of [this.key, this.discardsKey]) await this.setItem(key);
  }

  private access(work: () => Promise<void>): Promise<void> {
    const result = accesses.then(work).catch((error) => this.context.report(error));
    accesses = result;
    return result;
  }

  private async read<T>(key: string, isValid: (item: T) => boolean): Promise<T[]> {
    const text = await answered(this.store.getItem(key), SILENCE_MS, (ms) => noAnswer("the store's `getItem`", ms));
    try {
      return JSON.parse(text || '[]').filter(isValid);
    } catch (error) {
      this.context.report(new Error(`the store's item ${key} is damaged: ${error}`));
      return [];
    }
  }

  /** Without a text, it removes the item. */
  private async setItem(key: string, text?: string): Promise<void> {
    const { store } = this;
    if (stuck.has(store)) throw noAnswer('an earlier write to the store', SILENCE_MS);
    const write = Promise.resolve(text === undefined ? store.removeItem(key) : store.setItem(key, text));
    await answered(write.finally(() => stuck.delete(store)), SILENCE_MS, (ms) => {
      stuck.add(store);
      return noAnswer(`the store's \`${text === undefined ? 'removeItem' : 'setItem'}\``, ms);
    });
  }

  private readDiscards(): Promise<string[]> {
    return this.read<string>(this.discardsKey, (no) => typeof no === 'string');
  }

  private change(clientMsgNo: string, row?: Row): void {
    this.changes.set(clientMsgNo, row);
    if (!this.scheduled) void this.access(() => this.write());
    this.scheduled = true;
  }

  // Tabs share a store, so only the changed rows are replaced. A write that fails is repeated with the next one.
  private async write(): Promise<void> {
    this.scheduled = false;
    if (this.cleared) return;
    const kept = await this.read<Row>(this.key, isRow);
    const changes = new Map(this.changes);
    const rows = kept.filter((row) => !changes.has(row.clientMsgNo));
    changes.forEach((row) => row && rows.push(row));
    await this.setItem(this.key, rows.length ? JSON.stringify(rows) : undefined);
    changes.forEach((row, no) => this.changes.get(no) === row && this.changes.delete(no));
    if (!this.discards.length) return;
    const discards = [...this.discards];
    await this.setItem(this.discardsKey, JSON.stringify([...new Set([...await this.readDiscards(), ...discards])].slice(-DISCARDED_MAX)));
    this.discards.splice(0, discards.length);
  }
}
