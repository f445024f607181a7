// Which part of a chat a timeline shows: all of it, its pins, one thread, or the main view. A view reads the pages and
// says what becomes of each message. Loading, ordering and changes are the same for all, and belong to timeline.ts.
//
// The main view leaves replies to their threads, which have no read position of their own. So that no unread message is
// invisible, the newest unread reply of each thread stays as a line, and so does each one that mentions the user. The
// server's main view skips those replies, and so the unread part is read without a view.
import type * as wk from 'wukongimjssdk';
import type { Context } from './context.js';
import type { History } from './history.js';
import { COUNT_MAX, type ThreadMessage, type ThreadSummary } from './threads.js';
import { type Entry, type MessageWindow, type Page, isStored } from './window.js';

export type ViewName = 'main' | 'thread' | 'pinned';

type Pages = Pick<History, 'page'>;

const THREADS = ['reactions', 'threads'];

/** The senders whose `visibles` count. */
export function noticeSenders(respectVisibles?: boolean | string[]): string[] {
  if (!respectVisibles) return [];
  return Array.isArray(respectVisibles) ? ['', ...respectVisibles] : [''];
}

/** Whether one of these options of a timeline leaves the message out. */
export function leavesOut(context: Context, options: { hideBlocked?: boolean; respectVisibles?: boolean | string[] },
  { fromUID, content }: wk.Message): boolean {
  if (options.hideBlocked && context.blocks.has(fromUID)) return true;
  const visibles = noticeSenders(options.respectVisibles).includes(fromUID) && content.contentObj?.visibles;
  return Array.isArray(visibles) && visibles.length > 0 && !visibles.includes(context.im.config.uid);
}

/** The plain history. */
export class View {
  constructor(protected readonly history: Pages, protected readonly channel: wk.Channel) {}

  /** A page is empty only if there is no more. A `start` of 0 reads the newest one. */
  page(start: number, forward: 0 | 1, limit: number): Promise<Page> {
    return this.history.page(this.channel, { start_message_seq: start, pull_mode: forward, limit });
  }

  /** Whether a message that the user has written, and that is not in the window yet, will appear in this view. */
  lists(_message: ThreadMessage): boolean {
    return true;
  }

  /** Whether a live message can be placed without asking the server. */
  places(_message: ThreadMessage, _window: MessageWindow): boolean {
    return true;
  }

  hides(_message: ThreadMessage): boolean {
    return false;
  }

  isLine(_message: ThreadMessage): boolean {
    return false;
  }

  /** Reads one of the server's views, and goes on past empty pages. `end` is exclusive, and 0 is none. */
  protected async read(view: object, start: number, forward: 0 | 1, limit: number, end: number = 0): Promise<Page> {
    const page = await this.history.page(this.channel,
      { include: THREADS, ...view, start_message_seq: start, end_message_seq: end, pull_mode: forward, limit });
    if (page.messages.length || !page.more || !page.through) return page;
    return this.read(view, page.through + (forward ? 1 : -1), forward, limit, end);
  }
}

export class PinnedView extends View {
  override page(start: number, forward: 0 | 1, limit: number): Promise<Page> {
    return this.read({ view: 'pinned', include: ['reactions'] }, start, forward, limit);
  }

  override lists(): boolean {
    return false;
  }
}

export class ThreadView extends View {
  constructor(history: Pages, channel: wk.Channel, private readonly rootSeq: number) {
    super(history, channel);
  }

  override page(start: number, forward: 0 | 1, limit: number): Promise<Page> {
    return this.read({ view: 'thread', root_seq: this.rootSeq }, start, forward, limit);
  }

  override lists({ rootSeq }: ThreadMessage): boolean {
    return rootSeq === this.rootSeq;
  }

  override hides(message: ThreadMessage): boolean {
    return !this.lists(message);
  }
}

export class MainView extends View {
  /** Replies that the server shows in the main view, because the user cannot see their root. */
  private readonly orphans = new WeakSet<wk.Message>();

  constructor(history: Pages, channel: wk.Channel, private readonly unreadFrom: number) {
    super(history, channel);
  }

  override async page(start: number, forward: 0 | 1, limit: number): Promise<Page> {
    const { unreadFrom } = this;
    if (forward) {
      if (start >= unreadFrom) return this.plain(start, 1, limit);
      const read = await this.main(start, 1, limit, unreadFrom);
      if (read.more) return read;
      const unread = await this.plain(unreadFrom, 1, Math.max(1, limit - read.messages.length));
      return { messages: [...read.messages, ...unread.messages], more: unread.more };
    }
    if (start && start < unreadFrom) return this.main(start, 0, limit);
    const unread = await this.plain(start, 0, limit);
    const below = (unread.messages[0]?.messageSeq ?? 1) - 1;
    const hidden = unread.messages.filter((message) => this.hides(message)).length;
    if (!unread.more || !below || below >= unreadFrom || !hidden) return unread;
    const read = await this.main(below, 0, hidden);
    return { messages: [...read.messages, ...unread.messages], more: read.more };
  }

  override lists(message: ThreadMessage): boolean {
    return !message.rootSeq;
  }

  override places(message: ThreadMessage, { entries }: MessageWindow): boolean {
    return !this.inThread(message) || entries.some((entry) => message.rootSeq === entry.at || message.rootSeq === entry.lineOf);
  }

  override hides(message: ThreadMessage): boolean {
    return this.inThread(message) && !this.isLine(message);
  }

  override isLine(message: ThreadMessage): boolean {
    return this.inThread(message) && message.messageSeq >= this.unreadFrom && !message.send;
  }

  private inThread(message: ThreadMessage): boolean {
    return Boolean(message.rootSeq) && isStored(message) && !this.orphans.has(message);
  }

  private async main(start: number, forward: 0 | 1, limit: number, end?: number): Promise<Page> {
    const page = await this.read({ view: 'main' }, start, forward, limit, end);
    page.messages.forEach((message) => this.orphans.add(message));
    return page;
  }

  /** Only the server knows whose root is out of sight, so a page with replies is compared with its main view. */
  private async plain(start: number, forward: 0 | 1, limit: number): Promise<Page> {
    const page = await this.read({}, start, forward, limit);
    for (let replies = page.messages.filter((message) => this.inThread(message)); replies.length;) {
      const { messages, more } = await this.main(replies[0].messageSeq, 1, limit, replies[replies.length - 1].messageSeq + 1);
      const seqs = messages.map(({ messageSeq }) => messageSeq);
      replies.filter(({ messageSeq }) => seqs.includes(messageSeq)).forEach((reply) => this.orphans.add(reply));
      replies = replies.filter(({ messageSeq }) => more && messageSeq > Math.max(...seqs));
    }
    return page;
  }
}

/** Keeps the summaries of threads current. A page gives a root's summary, and the replies since then are added to it. */
export class ReplyCounts {
  /** By root, the newest replies that have been met. */
  private readonly replies = new Map<number, number[]>();

  note(message: ThreadMessage): void {
    const { rootSeq, messageSeq } = message;
    const seqs = rootSeq && isStored(message) && (this.replies.get(rootSeq) ?? []);
    if (seqs && !seqs.includes(messageSeq)) this.replies.set(rootSeq, [...seqs, messageSeq].sort((a, b) => a - b).slice(-COUNT_MAX));
  }

  /** Returns a function that forgets the replies met so far, for when a new window has counted those that remain. */
  mark(): () => void {
    const marked = new Map(this.replies);
    return () => this.replies.forEach((seqs, root) => this.replies.set(root, seqs.filter((seq) => !marked.get(root)?.includes(seq))));
  }

  /** Any other root comes with a new summary when it is read. So call this only while no page is on its way. */
  keepOnly(entries: Entry[]): void {
    if (!this.replies.size) return;
    const roots = new Set(entries.map(({ at }) => at));
    this.replies.forEach((_, root) => roots.has(root) || this.replies.delete(root));
  }

  summary({ at, thread }: Entry): ThreadSummary | undefined {
    const later = this.replies.get(at)?.filter((seq) => seq > (thread?.lastSeq ?? 0));
    if (!later?.length) return thread;
    return { count: Math.min(COUNT_MAX, (thread?.count ?? 0) + later.length), lastSeq: later[later.length - 1] };
  }
}
