// A message outside the list, with its sender and all of its content: a pin, or the root of a thread.
import { cardButtons } from './cards.js';
import { h, setText, tint } from './dom.js';
import { handleOf, nameOf } from './face.js';
import { momentText, t } from './i18n.js';
import { textView } from './message.js';
import type { Chat, Message, Store, View } from './model.js';
import { textOf } from './stream.js';

/** `current` gives undefined while the message loads, and null if it is gone. */
export function wholeMessage(store: Store, c: Chat, current: () => Message | null | undefined): View {
  const [name, handle, time] = [h('span', { class: 'sender' }), h('span', { class: 'handle' }), h('time', { class: 'soft small' })];
  const body: HTMLElement = h('div', { dir: 'auto' });
  let drawn: unknown;
  let text: View | undefined;
  return {
    node: h('div', { class: 'whole' }, h('div', { class: 'row' }, name, handle, time), body),
    stop: () => text?.stop?.(),
    draw() {
      const m = current();
      const note = m === undefined ? '…' : m === null ? t('quoteGone') : m.recalled ? t('quoteRecalled') : '';
      const state = !m || note ? note : `${m.version} ${textOf(m)}`;
      if (state !== drawn) {
        text?.stop?.();
        text = note ? undefined : textView(store, c, m);
        body.replaceChildren(text?.node ?? h('span', { class: 'soft' }, note), (m && !note && cardButtons(c, m)?.node) || '');
      }
      drawn = state;
      text?.draw();
      setText(tint(name, m?.from ?? ''), m?.from ? nameOf(store, m.from) : '');
      setText(handle, m?.from ? handleOf(store, m.from) : '');
      setText(time, m ? momentText(m.at) : '');
    },
  };
}
