// What a tab keeps of each chat across a reload: the draft, and the title of a group, which a removed member cannot read.
import type { Chat } from './model.js';
import { site } from './site.js';

const CHATS_MAX = 50;

interface Kept {
  text?: string;
  named?: [string, string][];
  replySeq?: number;
  title?: string;
}

export interface Attached {
  file: File;
  /** What the adapter will send, or undefined if the file has dropped out. */
  content: Promise<unknown>;
  isRemoved?: boolean;
}

/** The files of a chat's draft. */
export interface Tray {
  files: Attached[];
  /** The messages that the user has sent, and that wait for a file to be prepared before the outbox has them. */
  sending: number;
  lastPrepared: Promise<unknown>;
  lastSent: Promise<unknown>;
}

export class Drafts {
  private readonly item: string;
  private kept = new Map<string, Kept>();
  private readonly trays = new Map<string, Tray>();

  constructor(uid: string) {
    this.item = `wkim.drafts:${uid}`;
    try {
      this.kept = new Map(JSON.parse(site.tab().getItem(this.item) ?? '[]'));
    } catch {
      this.clear();
    }
  }

  get(key: string): Kept {
    return this.kept.get(key) ?? {};
  }

  tray(key: string): Tray {
    if (!this.trays.has(key)) this.trays.set(key, { files: [], sending: 0, lastPrepared: Promise.resolve(), lastSent: Promise.resolve() });
    return this.trays.get(key) as Tray;
  }

  get hasFiles(): boolean {
    return [...this.trays.values()].some(({ files, sending }) => files.length + sending > 0);
  }

  save({ key, draft, replySeq }: Chat, title?: string): void {
    const kept = { text: draft.text, named: [...draft.named], replySeq: draft.reply?.seq ?? replySeq, title: title || this.get(key).title };
    if (JSON.stringify(kept) === JSON.stringify(this.get(key))) return;
    this.kept.delete(key);
    this.kept.set(key, kept);
    const keys = [...this.kept.keys()];
    if (keys.length > CHATS_MAX) this.kept.delete(keys.find((one) => !this.get(one).text) ?? keys[0]);
    try {
      site.tab().setItem(this.item, JSON.stringify([...this.kept]));
    } catch {
      this.kept.delete(key); // It exceeds the browser's quota, and stays in the page only.
    }
  }

  clear(): void {
    this.kept.clear();
    this.trays.clear();
    site.tab().removeItem(this.item);
  }
}
