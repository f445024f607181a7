// Quotes. They show the original as it is now, never the copy that the sender of a reply has enclosed.
import { h, setText, tint } from './dom.js';
import { handleOf, nameOf } from './face.js';
import { t } from './i18n.js';
import { unformatted } from './formatting.js';
import type { Chat, Message, Store, View } from './model.js';
import { textOf } from './stream.js';

const SUMMARY_MAX = 300;

/** A message in one line. */
export function summary(m: Message): string {
  if (m.recalled) return t('quoteRecalled');
  if (m.attachment) return `${t('file')} ${m.attachment.name}`;
  const text: string | null = textOf(m);
  if (text !== null) return unformatted(m, text.slice(0, SUMMARY_MAX)).replace(/\s+/g, ' ');
  return t(m.kind === 'picture' ? 'picture' : 'unsupported');
}

export function originalOf(store: Store, c: Chat, seq: number): Message | null | undefined {
  const loaded = c.messages.find((m) => m.seq === seq);
  const known = loaded ?? c.quoted.get(seq);
  if (known && store.hides(c, known.from)) return null;
  if (loaded || c.quoted.has(seq)) return known;
  c.quoted.set(seq, undefined);
  store.connection.original(c, seq).catch(() => null).then((original: Message | null) => {
    if (c.quoted.has(seq) && c.quoted.get(seq) === undefined) c.quoted.set(seq, original);
    store.emit('messages', c);
  });
  return undefined;
}

export function quoteView(store: Store, c: Chat, original: () => Message | null | undefined): View {
  const [name, handle, text] = [h('strong', null), h('small', { class: 'handle' }), h('span', null)];
  const node = h('button', { class: 'quote', type: 'button', onclick: () => store.jump(c, (original() as Message).seq) },
    h('div', { class: 'row' }, name, handle), text);
  return {
    node,
    draw() {
      const m = original();
      setText(name, m?.from ? nameOf(store, m.from) : t('reply'));
      setText(text, m ? summary(m) : m === null ? t('quoteGone') : '…');
      tint(node, m?.from ?? '');
      setText(handle, m?.from ? handleOf(store, m.from) : '');
      node.disabled = !m;
      node.classList.toggle('gone', !m || m.recalled);
    },
  };
}
