// What a tab keeps of each chat across a reload: the draft, and the title of a group, which a removed member cannot read.
// A message belongs to the draft until the outbox has it. If its page goes first, the next one gets its text and the names of its files.
import type { Chat } from './model.js';
import { site } from './site.js';

const CHATS_MAX = 50;
const LOST_MAX = 200;

type Address = Pick<Chat, 'id' | 'type'>;

interface Kept {
  text?: string;
  named?: [string, string][];
  replySeq?: number;
  title?: string;
  /** All that the tray has. */
  unsent?: { chat: Address; names: string[]; texts: string[] };
}

export interface Attached {
  file: File;
  /** What the adapter will send, or undefined if the file has dropped out. */
  content: Promise<unknown>;
  isRemoved?: boolean;
}

/** The files of a chat's draft. */
export interface Tray {
  /** A thread's tray has the thread's key, and the address of its chat. */
  key: string;
  chat: Address;
  files: Attached[];
  /** The messages that the user has sent, and that wait for a file to be prepared before the outbox has them. */
  sending: { files: Attached[]; text: string }[];
  /** The texts that were not sent, until the field takes them back. */
  returned: string[];
  /** The names of the files that went with an earlier page, until the user attaches them again or closes the notice. */
  lost: string[];
  lastPrepared: Promise<unknown>;
  lastSent: Promise<unknown>;
}

export class Drafts {
  private readonly item: string;
  private readonly kept: Map<string, Kept>;
  private readonly trays = new Map<string, Tray>();

  constructor(uid: string) {
    this.item = `wkim.drafts:${uid}`;
    this.kept = this.read();
    for (const [key, { unsent }] of this.kept) {
      if (unsent) Object.assign(this.tray({ key, ...unsent.chat }), { returned: [...unsent.texts], lost: unsent.names.slice(-LOST_MAX) });
    }
  }

  get(key: string): Kept {
    return this.kept.get(key) ?? {};
  }

  tray({ key, id, type }: Address & { key: string }): Tray {
    if (!this.trays.has(key)) {
      this.trays.set(key, { key, chat: { id, type }, files: [], sending: [], returned: [], lost: [], lastPrepared: Promise.resolve(), lastSent: Promise.resolve() });
    }
    return this.trays.get(key) as Tray;
  }

  /** The trays that have lost files: those of one chat and its threads, or else all. */
  withLost(c?: Address): Tray[] {
    return [...this.trays.values()].filter(({ chat, lost }) => lost.length && (!c || (chat.id === c.id && chat.type === c.type)));
  }

  get hasFiles(): boolean {
    return [...this.trays.values()].some(({ files, sending }) => files.length + sending.length > 0);
  }

  save(c: Chat, title?: string): void {
    const { key, draft, replySeq } = c;
    this.write(key, { text: draft.text, named: [...draft.named], replySeq: draft.reply?.seq ?? replySeq, title: title || this.get(key).title });
    this.saveTray(this.tray(c));
  }

  saveTray({ key, chat, files, sending, returned, lost }: Tray): void {
    const names = [...lost, ...[...sending.flatMap((one) => one.files), ...files].map(({ file }) => file.name)];
    const texts = [...returned, ...sending.map(({ text }) => text)].filter(Boolean);
    this.write(key, { unsent: names.length + texts.length ? { chat, names, texts } : undefined });
  }

  clear(): void {
    this.kept.clear();
    this.trays.clear();
    site.tab().removeItem(this.item);
  }

  private read(): Map<string, Kept> {
    try {
      return new Map(JSON.parse(site.tab().getItem(this.item) ?? '[]'));
    } catch {
      return new Map();
    }
  }

  /** The tab's other elements write to the same item, so this changes nothing else in it. */
  private write(key: string, changes: Kept): void {
    const [before, kept] = [this.get(key), { ...this.get(key), ...changes }];
    if (JSON.stringify(kept) === JSON.stringify(before)) return;
    const all = this.read();
    const stored = { ...all.get(key), ...changes };
    all.delete(key);
    all.set(key, stored);
    if (all.size > CHATS_MAX) all.delete(([...all].find(([, { text, unsent }]) => !text && !unsent) ?? [...all][0])[0]);
    this.kept.set(key, kept);
    for (const one of this.kept.keys()) if (!all.has(one)) this.kept.delete(one);
    try {
      site.tab().setItem(this.item, JSON.stringify([...all]));
    } catch {
      this.kept.set(key, before); // It exceeds the browser's quota, and stays in the page only.
    }
  }
}
