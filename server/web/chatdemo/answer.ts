// A streamed answer: the model's reasoning, folded, the text as Markdown, how it ended, and buttons to stop it or ask again.
import { PERSON } from './api.js';
import { rank } from './directory.js';
import { h, setText } from './dom.js';
import { t } from './i18n.js';
import { hasMarkdown, markdown } from './formatting.js';
import type { Chat, Message, Store, Stream, View } from './model.js';
import { originalOf } from './quote.js';
import { textOf } from './stream.js';

const DRAWING_SHARE = 0.2; // of the time, at most: the whole text is parsed again as it grows
const QUICK_MS = 4;
const REASON_MAX = 300;

const streamOf = (m: Message): Stream => m.stream as Stream;
const brokeOff = (m: Message): boolean => ['failed', 'abandoned'].includes(streamOf(m).state);

export function endingOf(m: Message): string {
  const { state, error } = streamOf(m);
  if (brokeOff(m)) return error?.slice(0, REASON_MAX) ?? t('broken');
  return state === 'cancelled' ? t('stopped') : '';
}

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
  let [drawn, restUntil, timer, isFormatted] = ['', 0, 0, false];
  return {
    node,
    draw() {
      const { done } = streamOf(m);
      const text = textOf(m) ?? t('unsupported');
      const began = performance.now();
      node.classList.toggle('grows', !done);
      clearTimeout(timer);
      if (text === drawn && isFormatted === hasMarkdown()) return;
      if (began < restUntil && !done) {
        timer = setTimeout(() => store.emit('messages', c), restUntil - began);
        return;
      }
      [drawn, isFormatted] = [text, hasMarkdown()];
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

/** The user's own text, if the chat ends with that and its broken answer. */
function questionToRepeat(store: Store, c: Chat, m: Message): Message | undefined {
  const last = c.messages.length - 1;
  if (!brokeOff(m) || m.from === store.uid || c.view.hasNewer || c.messages[last] !== m) return undefined;
  const question = m.replySeq ? c.messages.find(({ seq }) => seq === m.replySeq) : c.messages[last - 1];
  return question && question.from === store.uid && question.kind === 'text' && question.text && !question.recalled ? question : undefined;
}

export function againButton(store: Store, c: Chat, m: Message): View {
  const node = h('button', { class: 'again', type: 'button', onclick: ask }, t('askAgain'));
  function ask(): void {
    const question = questionToRepeat(store, c, m);
    if (!question) return;
    node.closest('.message')?.focus(); // The button is about to disappear.
    const reply = question.replySeq ? originalOf(store, c, question.replySeq) : undefined;
    store.send(c, question.text, { mention: question.mention, reply: reply ?? undefined });
  }
  return { node, draw() { node.hidden = !questionToRepeat(store, c, m); } };
}
