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

export class Drafts {
  private readonly item: string;
  private kept = new Map<string, Kept>();
  private readonly files = new Map<string, File[]>();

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

  /** The files that were pasted into a draft. They last until they are sent or the page is closed. */
  pasted(key: string): File[] {
    if (!this.files.has(key)) this.files.set(key, []);
    return this.files.get(key) as File[];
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
    this.files.clear();
    site.tab().removeItem(this.item);
  }
}
