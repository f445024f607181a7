// Keeps a user's unsent messages in the app's store.
import type * as wk from 'wukongimjssdk';
import { fromBase64, toBase64 } from './bytes.js';
import { toContent } from './content.js';
import type { Context } from './context.js';
import { withRoot } from './threads.js';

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
}

// Later releases read these rows.
interface Row extends Pick<wk.SendPacket, 'clientMsgNo' | 'channelID' | 'channelType' | 'topic' | 'expire'> {
  payload: string;
  setting: number;
  timestamp: number;
  reason?: number;
}

// One access at a time, so that a new installation reads what the closed one was still writing.
let accesses: Promise<unknown> = Promise.resolve();

function toRow({ packet, message: { timestamp }, reason }: Unsent): Row {
  const { clientMsgNo, channelID, channelType, topic, expire } = packet;
  return { clientMsgNo, channelID, channelType, topic, expire, timestamp, reason,
    payload: toBase64(packet.payload), setting: packet.setting.toUint8() };
}

function isRow(row: Partial<Row> | null): row is Row {
  return [row?.clientMsgNo, row?.channelID, row?.payload].every((text) => typeof text === 'string');
}

export class Saved {
  private readonly key: string;
  /** By client_msg_no; undefined removes the row. */
  private changes = new Map<string, Row | undefined>();
  private scheduled = false;

  constructor(private readonly context: Context, private readonly store: Store, url: string, private readonly uid: string) {
    this.key = `wkim.unsent:${encodeURIComponent(url.replace(/\/+$/, ''))}:${encodeURIComponent(uid)}`;
  }

  async load(): Promise<Unsent[]> {
    return (await this.access(() => this.read()) ?? []).map((row) => this.fromRow(row));
  }

  put(unsent: Unsent): void {
    this.change(unsent.packet.clientMsgNo, toRow(unsent));
  }

  remove(packet: wk.SendPacket): void {
    this.change(packet.clientMsgNo, undefined);
  }

  private fromRow({ clientMsgNo, channelID, channelType, topic, expire, payload, setting, timestamp, reason }: Row): Unsent {
    const { sdk, im } = this.context;
    const packet = Object.assign(new sdk.SendPacket(), { clientMsgNo, channelID, channelType, topic, expire, reddot: true,
      fromUID: this.uid, clientSeq: im.chatManager.getClientSeq(), payload: fromBase64(payload),
      setting: sdk.Setting.fromUint8(setting) });
    const message = Object.assign(sdk.Message.fromSendPacket(packet, toContent(sdk, packet.payload)), { timestamp });
    return { packet, message: withRoot(message, topic), reason };
  }

  private access<T>(work: () => Promise<T>): Promise<T | void> {
    const result = accesses.then(work).catch((error) => this.context.report(error));
    accesses = result;
    return result;
  }

  private async read(): Promise<Row[]> {
    const text = await this.store.getItem(this.key);
    try {
      return JSON.parse(text || '[]').filter(isRow);
    } catch (error) {
      this.context.report(new Error(`the store's item ${this.key} is damaged: ${error}`));
      return [];
    }
  }

  private change(clientMsgNo: string, row?: Row): void {
    this.changes.set(clientMsgNo, row);
    if (!this.scheduled) void this.access(() => this.write());
    this.scheduled = true;
  }

  // Tabs share a store, so only the changed rows are replaced. A write that fails is repeated with the next one.
  private async write(): Promise<void> {
    this.scheduled = false;
    const kept = await this.read();
    const changes = new Map(this.changes);
    const rows = kept.filter((row) => !changes.has(row.clientMsgNo));
    changes.forEach((row) => row && rows.push(row));
    await (rows.length ? this.store.setItem(this.key, JSON.stringify(rows)) : this.store.removeItem(this.key));
    changes.forEach((row, no) => this.changes.get(no) === row && this.changes.delete(no));
  }
}
