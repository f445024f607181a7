// One message of a chat: what it says, when, and what became of it.
import { actionsButton, reactionBar } from './actions.js';
import { GROUP } from './api.js';
import { h, icon, linked } from './dom.js';
import { nameOf, pictureOf } from './face.js';
import { clockText, reasonText, t } from './i18n.js';
import { pictureView } from './pictures.js';
import { textOf } from './stream.js';

const SIGNS = { sending: 'clock', sent: 'check', read: 'read', failed: 'alert' };

function bodyOf(m) {
  const text = textOf(m);
  if (text !== null) return m.kind === 'system' ? [text] : linked(text);
  return [m.kind === 'unreadable' ? t('unreadable') : t('unsupported', { type: m.type })];
}

function readersOf(c, m) {
  return [...c.reads].filter(([uid, seq]) => uid !== m.from && m.seq > 0 && seq >= m.seq).map(([uid]) => uid);
}

function stateOf(c, m) {
  return m.state === 'sent' && m.seq > 0 && (m.seq <= c.readTo || readersOf(c, m).length) ? 'read' : m.state;
}

function systemRow(body) {
  return { node: h('li', { class: 'system' }, body), draw() {} };
}

export function messageRow(store, c, m) {
  if (m.recalled) return systemRow(t('recalled', { name: nameOf(store, m.from) }));
  if (m.kind === 'system') return systemRow(bodyOf(m));
  const mine = m.from === store.uid;
  const state = h('span', { class: 'state', role: 'img' });
  const retry = h('button', { class: 'link', type: 'button', onclick: () => store.retry(c, m) },
    t('retry'));
  const discard = h('button', { class: 'link', type: 'button', onclick: () => store.discard(c, m) },
    t('discard'));
  const text = h('span', { class: 'text' }, m.picture ? pictureView(store, c, m.picture) : bodyOf(m));
  const bubble = h('div', { class: `bubble ${textOf(m) === null ? 'odd' : ''}` }, text,
    h('span', { class: 'meta' }, m.version ? h('span', { class: 'edited' }, t('edited')) : null,
      h('time', null, clockText(m.at)), mine ? state : null));
  const why = h('p', { class: 'why' });
  const reactions = reactionBar(store, m);
  const receipt = h('p', { class: 'receipt soft small' });
  const actions = actionsButton(store, m);
  const node = h('li', { class: `message ${mine ? 'mine' : 'theirs'}`, 'data-key': m.key },
    mine ? null : pictureOf(store, m.from, 1, 'small'),
    h('div', { class: 'stack' },
      !mine && c.type === GROUP ? h('span', { class: 'sender' }, nameOf(store, m.from)) : null,
      bubble, reactions.node, receipt, why),
    actions);
  let drawn, grown;

  // It is read aloud when it is whole, not word by word.
  const grow = () => {
    const now = `${m.stream.done} ${m.stream.text.length}`;
    if (now === grown) return;
    grown = now;
    node.setAttribute('aria-busy', String(!m.stream.done));
    text.classList.toggle('grows', !m.stream.done);
    text.replaceChildren(...bodyOf(m));
    why.textContent = m.stream.broken ? t('broken') : '';
  };
  const tell = (now) => {
    state.replaceChildren(icon(SIGNS[now]));
    state.setAttribute('aria-label', t(now));
    state.title = t(now);
    if (mine) why.replaceChildren(...(now === 'failed'
      ? [t('notSent', { why: reasonText(m.reason) }), ' ', retry, ' · ', discard] : []));
  };
  return {
    node,
    draw(follows) {
      node.classList.toggle('follows', follows);
      if (m.stream) grow();
      actions.hidden = store.config.level < 2 || !m.seq;
      reactions.draw();
      const readers = mine && c.type === GROUP ? readersOf(c, m) : [];
      if (receipt.title !== readers.join(', ')) {
        receipt.title = readers.join(', ');
        receipt.textContent = readers.length ? t('readBy', { n: readers.length }) : '';
      }
      const now = stateOf(c, m);
      if (drawn === now) return;
      drawn = now;
      node.dataset.state = now;
      tell(now);
    },
  };
}
