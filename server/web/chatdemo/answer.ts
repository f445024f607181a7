// A streamed answer: the model's reasoning, folded, the text as Markdown, and a button that stops it.
import { PERSON } from './api.js';
import { rank } from './directory.js';
import { h, setText } from './dom.js';
import { t } from './i18n.js';
import { markdown } from './markdown.js';
import type { Chat, Message, Store, Stream, View } from './model.js';
import { textOf } from './stream.js';

const DRAWING_SHARE = 0.2; // of the time, at most: the whole text is parsed again as it grows
const QUICK_MS = 4;

const streamOf = (m: Message): Stream => m.stream as Stream;

export function reasoningView(m: Message): View {
  const text = h('div', { class: 'thoughts', hidden: true });
  const fold = h('button', { class: 'link', type: 'button', 'aria-expanded': 'false', onclick: toggle });
  const node = h('div', { class: 'reasoning' }, fold, text);
  function toggle(): void {
    text.hidden = !text.hidden;
    fold.setAttribute('aria-expanded', String(!text.hidden));
    draw();
  }
  function draw(): void {
    const { reasoning, done, text: answer } = streamOf(m);
    node.hidden = !reasoning;
    setText(fold, t(done || answer ? 'reasoning' : 'thinking'));
    if (!text.hidden) setText(text, reasoning);
  }
  return { node, draw };
}

export function answerView(store: Store, c: Chat, m: Message): View {
  const node = h('div', { class: 'text markdown' });
  let [drawn, restUntil, timer] = ['', 0, 0];
  return {
    node,
    draw() {
      const { done } = streamOf(m);
      const text = textOf(m) ?? t('unsupported', { type: m.type });
      const began = performance.now();
      node.classList.toggle('grows', !done);
      clearTimeout(timer);
      if (text === drawn) return;
      if (began < restUntil && !done) {
        timer = setTimeout(() => store.emit('messages', c), restUntil - began);
        return;
      }
      drawn = text;
      node.replaceChildren(markdown(text));
      const spent = performance.now() - began;
      restUntil = spent < QUICK_MS ? 0 : began + spent / DRAWING_SHARE;
    },
  };
}

export function stopButton(store: Store, c: Chat, m: Message): View {
  const node = h('button', { class: 'stop', type: 'button', onclick: () => store.attempt(store.connection.stopStream(m)) }, t('stop'));
  return {
    node,
    draw() {
      const allowed = c.type === PERSON || m.from === store.uid || store.directory.power(c) >= rank('admin');
      node.hidden = streamOf(m).done || !allowed || !store.config.stops;
    },
  };
}
