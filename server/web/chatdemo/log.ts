// The scrolling list of a chat's timeline. It keeps the reader's place, asks for pages, and has the adapter mark what is on the screen.
import { errorText } from './api.js';
import { canWrite } from './composer.js';
import { idIn, toolButton } from './controls.js';
import { batched, h, icon, place, setText } from './dom.js';
import { dayText, t } from './i18n.js';
import { type Keys, listKeys } from './keys.js';
import { messageRow } from './message.js';
import type { Chat, Message, OpenChat, Place, Shown, Store, View } from './model.js';
import { sawReply, threadLine } from './replies.js';

const TOGETHER_S = 300; // Messages of one sender closer than this form a block.
const NEAR_PX = 80;
const AHEAD_PX = 300; // The next page is loaded at this distance from an edge.
const MARGIN_PX = 48;

interface Row {
  node: HTMLElement;
  draw(follows: boolean): void;
  stop?(): void;
  m: Message;
  version: number;
  dayLine?: HTMLElement;
}

export class Log {
  readonly node: HTMLElement;
  readonly draw: () => void = batched(() => this.store.shows(this.c) && this.redraw());
  private rows = new Map<string, Row>();
  private readonly list: HTMLElement = h('ol', { class: 'messages' });
  private readonly head: HTMLElement = h('p', { class: 'soft small note top' });
  private readonly divider: HTMLElement = h('li', { class: 'divider' }, t('unreadMessages'));
  private readonly endText: HTMLElement = h('span', null);
  private readonly scroller: HTMLElement;
  private readonly toEnd: HTMLElement;
  private readonly toMention: HTMLElement;
  private readonly retry: HTMLElement;
  private readonly keys: Keys;
  private readonly resized = new ResizeObserver(this.draw);
  /** The drawn rows end with the newest message. */
  private complete = false;
  /** The composer and the panel change the room, which must not count as scrolling away from the end. */
  private atEnd = false;
  private top = 0;
  private paging = true;
  private frame = 0;
  /** The messages that were last on the screen, in order. */
  private shown: Shown[] = [];
  private stopMarking?: () => void;

  constructor(private readonly store: Store, private readonly c: Chat, private readonly onOpen: OpenChat, private readonly help: View) {
    this.scroller = h('div', { class: 'scroller', tabindex: 0, role: 'log', 'aria-label': t('messageList'), onscroll: () => this.look() },
      this.head, this.list, help.node);
    this.toEnd = h('button', { class: 'to-end', type: 'button', hidden: true, onclick: () => this.jump('newest') }, icon('down'), this.endText);
    this.toMention = toolButton('at', t('toMention'), () => { this.jump(c.mention); store.sawMention(c); },
      { class: 'to-mention', id: idIn(c, 'to-mention'), hidden: true });
    this.retry = h('button', { class: 'load-failed', type: 'button', hidden: true,
      onclick: () => c.timeline?.[this.scroller.scrollTop < AHEAD_PX ? 'older' : 'newer']() });
    this.node = h('div', { class: 'log' }, this.scroller, this.retry, this.toEnd, this.toMention);
    this.keys = listKeys(this.scroller, this.list, () => this.inView().map(({ node }) => node));
    this.resized.observe(this.scroller);
  }

  /** Acts on what the next frame shows. */
  look(): void {
    this.frame ||= requestAnimationFrame(() => {
      this.frame = 0;
      if (this.store.shows(this.c)) this.inspect();
    });
  }

  /** Puts the focus on the message, or on the list if that does not have it. */
  focus(m?: Message): void {
    ((m && this.rows.get(m.key)?.node) || this.scroller).focus({ preventScroll: true });
  }

  stop(): void {
    cancelAnimationFrame(this.frame);
    this.resized.disconnect();
    this.keys.stop();
    this.rows.forEach((row) => row.stop?.());
    this.mark(false);
  }

  private mark(on: boolean): void {
    if (on) {
      this.stopMarking ??= this.c.timeline?.markSeen(this.list, (messages) => {
        this.shown = messages;
        if (this.store.shows(this.c)) this.inspect();
      });
    } else {
      this.stopMarking?.();
      [this.stopMarking, this.shown] = [undefined, []];
    }
  }

  private jump(at: Place): void {
    this.store.jump(this.c, at);
    this.scroller.focus(); // The button is about to disappear.
  }

  private get below(): number {
    return this.scroller.scrollHeight - this.scroller.scrollTop - this.scroller.clientHeight;
  }

  private measure(): void {
    if (this.scroller.scrollTop !== this.top) this.atEnd = this.complete && this.below < NEAR_PX;
    this.top = this.scroller.scrollTop;
  }

  private inView(): Row[] {
    const { scrollTop, clientHeight } = this.scroller;
    return [...this.rows.values()].filter(({ node: { offsetTop, offsetHeight } }) => offsetTop + offsetHeight > scrollTop
      && offsetTop + Math.min(offsetHeight / 2, MARGIN_PX) < scrollTop + clientHeight);
  }

  // A row is made once for each version of its message.
  private drawRows(): void {
    const { store, c, rows: old } = this;
    const nodes: HTMLElement[] = [];
    const dayOf = (m: Message): string => new Date(m.at * 1000).toDateString();
    this.rows = new Map();
    c.messages.forEach((m, i) => {
      const [known, before, version] = [old.get(m.key), c.messages[i - 1], m.threadLine ? -1 : m.version ?? 0];
      const row: Row = known?.m === m && known.version === version ? known
        : { ...m.threadLine ? threadLine(store, c, m) : messageRow(store, c, m, this.onOpen), m, version };
      const newDay = !before || dayOf(before) !== dayOf(m);
      const unread = m.seq > 0 && m.seq === c.view.firstUnread;
      if (newDay) {
        nodes.push(row.dayLine ??= h('li', { class: 'day' }, h('span', null)));
        setText(row.dayLine?.firstChild, dayText(m.at));
      }
      if (unread) nodes.push(this.divider);
      if (row !== known) Object.assign(row.node.dataset, { key: m.key });
      row.draw(!newDay && !unread && before.from === m.from && m.at - before.at < TOGETHER_S && before.kind !== 'system'
        && !before.recalled && !before.threadLine && !before.thread);
      nodes.push(row.node);
      this.rows.set(m.key, row);
    });
    for (const [key, row] of old) if (this.rows.get(key) !== row) row.stop?.();
    place(this.list, nodes);
  }

  private drawNotes(): void {
    const { store, c, c: { view: { loading, hasOlder, error } } } = this;
    const edge = c.rootSeq ? (c.messages.length ? '' : t('noReplies')) : c.messages.length ? t('beginning')
      : c.id === store.robot || c.left !== undefined ? '' : t(canWrite(store, c) ? 'empty' : 'noMessages');
    setText(this.head, c.outside ? t('noAccess') : loading === 'older' ? t('older') : !c.loaded || hasOlder ? '' : edge);
    setText(this.retry, error ? t('loadFailed', { why: errorText(error) }) : '');
    this.retry.hidden = !error || Boolean(c.outside) || c.left !== undefined || store.link.state !== 'online';
    this.help.draw();
  }

  private redraw(): void {
    const { c, scroller } = this;
    const bottom = ({ node }: Row): number => node.offsetTop + node.offsetHeight; // A row's top changes with the one before it.
    this.measure();
    const places = this.inView().map((row) => ({ key: row.m.key, y: (row.m.stream ? row.node.offsetTop : bottom(row)) - this.top }));
    // New messages are read aloud, and pages of history are not.
    scroller.setAttribute('aria-live', this.atEnd && !this.paging && !c.view.loading ? 'polite' : 'off');
    this.keys.keepFocus(() => this.drawRows());
    this.drawNotes();
    const kept = places.find(({ key }) => this.rows.has(key));
    const row = kept && this.rows.get(kept.key);
    const top = row ? (row.m.stream ? row.node.offsetTop : bottom(row)) - kept.y : scroller.scrollHeight;
    if (c.target && c.loaded) this.show(c.target);
    else if (this.atEnd) scroller.scrollTop = Math.max(row ? top : 0, this.unseenTop());
    else if (Math.abs(top - scroller.scrollTop) >= 1) scroller.scrollTop = top;
    this.complete = !c.view.hasNewer;
    this.paging = Boolean(c.view.loading);
    this.atEnd = this.complete && this.below < NEAR_PX;
    this.top = scroller.scrollTop;
    this.mark(!c.target); // Until the list has reached its target, it shows messages only in passing.
    this.look();
  }

  /** How far the list may follow new messages without pushing an unseen one off the screen. */
  private unseenTop(): number {
    const row = [...this.rows.values()].find(({ m }) => m.seq > this.c.seen && m.from !== this.store.uid);
    return row ? row.node.offsetTop - MARGIN_PX : this.scroller.scrollHeight;
  }

  private show(target: Place): void {
    const { c, scroller, divider } = this;
    const row = typeof target === 'number' && [...this.rows.values()].find(({ m }) => m.seq >= target);
    c.target = undefined;
    this.list.querySelector('.found')?.classList.remove('found');
    if (typeof target === 'number' && (!row || row.m.seq !== target || row.m.threadLine)) this.store.attempt(this.store.reveal(c, target));
    if (row) {
      scroller.scrollTop = row.node.offsetTop - Math.max(0, scroller.clientHeight - row.node.offsetHeight) / 2;
      row.node.classList.toggle('found', row.m.seq === target);
    } else if (target === 'unread' && divider.isConnected) {
      scroller.scrollTop = divider.offsetTop - MARGIN_PX;
    } else {
      scroller.scrollTop = scroller.scrollHeight;
      c.seen = Math.max(0, ...c.messages.map(({ seq, from }) => (from === this.store.uid ? 0 : seq)));
    }
  }

  private inspect(): void {
    const { store, shown, c, c: { view, timeline } } = this;
    this.measure();
    // The user's own message can be stored before those that it has to follow are loaded, and says nothing about them.
    const theirs = shown.filter(({ send }) => !send).pop();
    if (shown.some(({ messageSeq }) => messageSeq === c.mention)) store.sawMention(c);
    if (theirs) store.saw(c, theirs.messageSeq);
    if (shown.length) sawReply(store, c, shown[shown.length - 1].messageSeq);
    this.toMention.hidden = !c.mention || !c.loaded;
    this.toEnd.hidden = this.atEnd;
    setText(this.endText, t(c.unread ? 'toEnd' : 'toLatest'));
    if (view.loading || view.error || c.target || !this.scroller.clientHeight) return;
    if (view.hasNewer && this.below < AHEAD_PX) void timeline?.newer();
    else if (view.hasOlder && this.top < AHEAD_PX) void timeline?.older();
  }
}
