// Threads: the count under a root, the line that tells of new replies, and the panel beside the chat.
import { composer } from './composer.js';
import { toolButton } from './controls.js';
import { h, icon, setText } from './dom.js';
import { nameOf } from './face.js';
import { t } from './i18n.js';
import { Log } from './log.js';
import type { Chat, Message, OpenChat, Store, View } from './model.js';
import { originalOf, summary } from './quote.js';
import { wholeMessage } from './whole.js';

const COUNT_MAX = 100; // The server stops counting there.

export function replyCount(store: Store, m: Message): View {
  const text = h('span', null);
  const node = h('button', { class: 'reply-count', type: 'button', onclick: () => store.emit('thread', { rootSeq: m.seq }) });
  return {
    node,
    draw() {
      const n = m.thread?.count ?? 0;
      node.hidden = !n;
      if (n && !node.firstChild) node.append(icon('thread'), text); // Most messages never need them.
      setText(text, n ? t(n === 1 ? 'oneReply' : 'replyCount', { n: n < COUNT_MAX ? n : `${n}+` }) : '');
    },
  };
}

export function threadLine(store: Store, c: Chat, m: Message): View {
  const [who, about] = [h('strong', null), h('span', null)];
  const node = h('li', { class: 'thread-line' },
    h('button', { type: 'button', onclick: () => store.emit('thread', { rootSeq: m.rootSeq }) }, icon('thread'), who, about));
  return {
    node,
    draw() {
      const root = originalOf(store, c, m.rootSeq as number);
      setText(who, t('repliedIn', { name: nameOf(store, m.from) }));
      setText(about, root ? summary(root) : root === null ? t('quoteGone') : '…');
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
      messages.stop();
      store.closeThread(c.chat);
    },
  };
}
