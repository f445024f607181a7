// Threads: the count under a root, the line that tells of new replies, and the panel beside the chat.
import { composer } from './composer.js';
import { toolButton } from './controls.js';
import { h, icon, setText } from './dom.js';
import { nameOf } from './face.js';
import { numberText, t } from './i18n.js';
import { Log } from './log.js';
import type { Chat, Message, OpenChat, Store, View } from './model.js';
import { originalOf, summary } from './quote.js';
import { wholeMessage } from './whole.js';

const COUNT_MAX = 100; // The server stops counting there.

/** By chat and root, the newest reply that this page has shown in its thread. The server keeps nothing of the kind. */
const shownReplies = new WeakMap<Chat, Map<number, number>>();

/** Notes that a thread's panel has had this reply on the screen. */
export function sawReply(store: Store, { chat, rootSeq }: Chat, seq: number): void {
  if (!chat || !rootSeq || seq <= (shownReplies.get(chat)?.get(rootSeq) ?? 0)) return;
  const withLine = [...shownReplies.get(chat) ?? []].filter(([root]) => chat.messages.some((m) => m.threadLine && m.rootSeq === root));
  shownReplies.set(chat, new Map(withLine).set(rootSeq, seq));
  store.emit('messages', chat);
}

function hasUnseenReplies(c: Chat, rootSeq: number): boolean {
  const shown = shownReplies.get(c)?.get(rootSeq) ?? 0;
  return c.messages.some((m) => m.threadLine && m.rootSeq === rootSeq && m.seq > Math.max(shown, rootSeq));
}

export function replyCount(store: Store, m: Message): View {
  const [text, mark] = [h('span', null), h('span', { class: 'new-replies' })];
  const node = h('button', { class: 'reply-count', type: 'button', onclick: () => store.emit('thread', { rootSeq: m.seq }) });
  return {
    node,
    draw() {
      const n = m.thread?.count ?? 0;
      node.hidden = !n;
      if (n && !node.firstChild) node.append(icon('thread'), text, mark); // Most messages never need them.
      setText(text, n ? t(n === 1 ? 'oneReply' : 'replyCount', { n: n < COUNT_MAX ? n : `${numberText(n)}+` }) : '');
      mark.hidden = !n || !store.open || !hasUnseenReplies(store.open, m.seq);
      setText(mark, mark.hidden ? '' : t('newReplies'));
    },
  };
}

/** A line for a thread's new replies, for one that mentions the user, or in place of a root that is hidden. */
export function threadLine(store: Store, c: Chat, m: Message): View {
  const [who, about, said] = [h('strong', null), h('span', null), h('p', { class: 'said' })];
  const open = (): void => store.emit('thread', { rootSeq: m.rootSeq, at: m.mentionLine ? m.seq : undefined });
  const node = h('li', { class: 'thread-line' }, h('button', { type: 'button', onclick: open }, icon('thread'), who, about), said);
  return {
    node,
    draw() {
      node.classList.toggle('mention-line', Boolean(m.mentionLine));
      said.hidden = !m.mentionLine;
      setText(said, m.mentionLine ? summary(m) : '');
      if (m.rootSeq === m.seq) return setText(about, t('hiddenRoot'));
      const root = originalOf(store, c, m.rootSeq as number);
      setText(who, t(m.mentionLine ? 'mentionedIn' : 'repliedIn', { name: nameOf(store, m.from) }));
      if (root) setText(about, summary(root));
      else setText(about, root === null ? t('quoteGone') : '…');
    },
  };
}

interface ThreadPanel extends View {
  drawMessages(): void;
  reply(to?: Message): void;
  focus(): void;
  stop(): void;
}

/** `c` is the thread, as the store's `openThread` makes it. */
export function threadPanel(store: Store, c: Chat, onOpen: OpenChat, onSignIn: () => void): ThreadPanel {
  const close = (): void => store.emit('thread', {});
  const root = wholeMessage(store, c, () => originalOf(store, c, c.rootSeq as number));
  const messages = new Log(store, c, onOpen, { node: h('div', null), draw: () => undefined });
  const write = composer(store, c, onSignIn);
  const node: HTMLElement = h('aside', { class: 'panel replies', 'aria-label': t('thread'), tabindex: -1,
    onkeydown: (event: KeyboardEvent) => event.key === 'Escape' && !event.defaultPrevented && !event.isComposing && close() },
  h('header', { class: 'row' }, toolButton('close', t('close'), close, { id: 'close-thread' }), h('h2', null, t('thread'))),
  root.node, messages.node, write.node);
  write.takeFilesFrom(node);
  root.node.tabIndex = 0; // A long root scrolls.
  return {
    node,
    draw: () => [root, write].forEach((view) => view.draw()),
    drawMessages: messages.draw,
    reply: write.reply,
    focus() {
      node.focus();
      if (!matchMedia('(max-width: 720px)').matches) write.focus(); // A phone's keyboard would cover the replies.
    },
    stop() {
      root.stop?.();
      messages.stop();
      store.closeThread(c.chat);
    },
  };
}
