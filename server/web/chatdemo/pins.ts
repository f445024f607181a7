// Pinned messages: the bar above a chat, the list that it opens, and the choice in a message's menu.
import { PERSON } from './api.js';
import { whyLocked } from './composer.js';
import { type Choice, keepDrawn, toolButton } from './controls.js';
import { rank } from './directory.js';
import { h, icon, modal, setText } from './dom.js';
import { t } from './i18n.js';
import type { Chat, Message, Store, View } from './model.js';
import { rowsIn } from './rows.js';
import { summary } from './quote.js';
import { wholeMessage } from './whole.js';

function mayPin(store: Store, c: Chat): boolean {
  return store.directory.writable && !whyLocked(store, c)
    && (c.type === PERSON || rank((c.room ?? c.group)?.role) >= rank('admin'));
}

function pin(store: Store, m: Message, on: boolean): void {
  store.attempt(store.connection.pin(m, on).catch((error: { code?: string }) => {
    throw error.code === 'limit_reached' ? new Error(t('tooManyPins')) : error;
  }));
}

export function pinChoice(store: Store, c: Chat, m: Message): Choice | false {
  const on = !c.pins.some(({ seq }) => seq === m.seq);
  const id = on ? 'pinMessage' : 'unpinMessage';
  return mayPin(store, c) && { id, icon: 'pinned', text: t(id), action: () => pin(store, m, on) };
}

function pinsDialog(store: Store, c: Chat): void {
  const [list, none] = [h('ul', { class: 'pin-list', tabindex: 0, 'aria-label': t('pinnedMessages') }), h('p', { class: 'hint' }, t('noPins'))];
  const close = toolButton('close', t('close'), () => dialog.close(), { class: 'tool corner' });
  const dialog = modal(t('pinnedMessages'), close, list, none);
  const show = rowsIn(list, (key) => {
    const m = c.pins.find((one) => one.key === key) as Message;
    const whole = wholeMessage(store, c, () => c.pins.find((one) => one.key === key));
    const button = (text: string, onclick: () => void): HTMLElement => h('button', { class: 'quiet', type: 'button', onclick }, t(text));
    const unpin = button('unpinMessage', () => { close.focus(); pin(store, m, false); });
    return {
      node: h('li', null, whole.node, h('div', { class: 'row end' }, unpin, button('showInChat', () => { dialog.close(); store.jump(c, m.seq); }))),
      stop: whole.stop,
      draw() {
        whole.draw();
        unpin.hidden = !mayPin(store, c);
      },
    };
  });
  dialog.addEventListener('close', () => show([]));
  keepDrawn(store, dialog, () => {
    show(c.pins.map(({ key }) => key).reverse());
    none.hidden = c.pins.length > 0;
  });
}

/** It follows the chat's pins until `stop`, and shows the newest. */
export function pinnedBar(store: Store, c: Chat): View & { stop(): void } {
  const [title, text] = [h('strong', null), h('span', { class: 'digest' })];
  const node = h('button', { class: 'pinned-bar', type: 'button', id: 'pinned-bar', hidden: true, onclick: () => pinsDialog(store, c) },
    icon('pinned'), h('span', null, title, text));
  const timeline = store.connection.timeline(c, { view: 'pinned', hideBlocked: store.hidesBlocked(c) }, (messages: Message[], view: Chat['view']) => {
    if (view.hasOlder && !view.loading && !view.error) void timeline.older(); // Very long messages fill a page early.
    if (!messages.length && !c.pins.length) return;
    c.pins = messages;
    store.emit('people', null); // Open dialogs follow this event too.
  });
  return {
    node,
    draw() {
      const n = c.pins.length;
      node.hidden = !n;
      setText(title, n ? t(n === 1 ? 'onePin' : 'pinCount', { n }) : '');
      setText(text, n ? summary(c.pins[n - 1]) : '');
    },
    stop() {
      timeline.stop();
      c.pins = [];
    },
  };
}
