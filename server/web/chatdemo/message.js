// One message of a chat: what it says, when, and what became of it.
import { actionsMenu, reactionBar } from './actions.js';
import { readersOf as allReadersOf } from './adapter.js';
import { againButton, answerView, endingOf, reasoningView, stopButton } from './answer.js';
import { GROUP, PERSON } from './api.js';
import { cardButtons } from './cards.js';
import { toolButton } from './controls.js';
import { muteText, rank } from './directory.js';
import { h, icon, setText, tint } from './dom.js';
import { face, handleOf, nameOf } from './face.js';
import { clockText, reasonText, t } from './i18n.js';
import { formatted, hasMarkdown } from './formatting.js';
import { labelsOf, marked } from './mentions.js';
import { mediaView, progressView } from './pictures.js';
import { originalOf, quoteView } from './quote.js';
import { replyCount } from './replies.js';
import { textOf } from './stream.js';

const SIGNS = { sending: 'clock', sent: 'check', read: 'read', failed: 'alert' };
const MUTED = 25;
const UNWANTED = [4, 13]; // the reasons for a block and for a privacy setting

function bodyOf(store, m) {
  const text = textOf(m);
  if (text === null) return [t('unsupported')];
  if (m.kind === 'system') return [text];
  const mark = (words) => marked(store, words, m.mention);
  const fragment = formatted(m, text, mark);
  return fragment ? [h('div', { class: 'markdown' }, fragment)] : mark(text);
}

function readersOf(c, m) {
  return allReadersOf(c.reads, m.seq).filter((uid) => uid !== m.from);
}

function stateOf(c, m) {
  return m.state === 'sent' && m.seq > 0 && (m.seq <= c.readTo || readersOf(c, m).length) ? 'read' : m.state;
}

// A notice and a recalled message can have a thread too.
function systemRow(store, c, m, text) {
  const [words, replies, card] = [h('span'), replyCount(store, m), !m.recalled && cardButtons(c, m)];
  return { node: h('li', { class: 'system' }, words, card?.node, replies.node), draw() { setText(words, text()); replies.draw(); } };
}

function senderLine(store, c, uid, onOpen) {
  const [name, handle, role] = ['sender', 'handle', 'role'].map((kind) => h('span', { class: kind }));
  const node = tint(h('button', { class: 'from', type: 'button', onclick: () => onOpen(uid, PERSON) }, name, handle, role), uid);
  return {
    node,
    draw() {
      node.disabled = !store.directory.mayOpen(uid);
      const member = c.members?.find((one) => one.uid === uid);
      setText(name, nameOf(store, uid));
      setText(handle, handleOf(store, uid));
      node.title = handle.textContent;
      setText(role, rank(member?.role) ? t(member.role) : '');
    },
  };
}

// It changes as the names of those it mentions arrive.
export function textView(store, c, m) {
  const media = mediaView(store, c, m);
  const node = h('span', { class: 'text' }, media?.node);
  let drawn;
  return {
    node,
    stop: media?.stop,
    draw() {
      const now = String([hasMarkdown(), ...labelsOf(store, m.mention).keys()]);
      if (now === drawn || media) return;
      drawn = now;
      node.replaceChildren(...bodyOf(store, m));
    },
  };
}

function failure(store, c, m) {
  const button = (call, action) => h('button', { class: 'link', type: 'button', onclick: () => store.connection[call](m) }, t(action));
  let why = reasonText(m.reason);
  if (c.type === PERSON && c.maySend !== false && UNWANTED.includes(m.reason)) why = t('unwanted');
  else if (m.reason === MUTED && muteText(c)) why = t('mutedHere');
  else if (!m.reason && (m.picture || m.attachment)) why = t('notUploaded');
  else if (!m.reason) why = t('captionAlone');
  return [t('notSent', { why }), ' · ', button('resend', 'sendAgain'), ' · ', button('discard', 'discard')];
}

export function messageRow(store, c, m, onOpen) {
  if (m.recalled) return systemRow(store, c, m, () => t('recalled', { name: nameOf(store, m.from) }));
  if (m.kind === 'system') return systemRow(store, c, m, () => textOf(m));
  const mine = m.from === store.uid;
  const named = !mine && c.type !== PERSON;
  const state = h('span', { class: 'state', role: 'img' });
  const picture = named ? face(store, m.from, PERSON, 'small') : null;
  const parts = [named && m.from && senderLine(store, c, m.from, onOpen),
    m.replySeq && quoteView(store, c, () => originalOf(store, c, m.replySeq)),
    ...m.stream ? [reasoningView(m), answerView(store, c, m)] : [textView(store, c, m)]].filter(Boolean);
  const card = cardButtons(c, m);
  const buttons = m.stream ? [stopButton(store, c, m), againButton(store, c, m)] : [];
  const actions = toolButton('more', t('actions'), (e) => actionsMenu(e, store, c, m), { class: 'tool actions' });
  const oncontextmenu = (e) => {
    if (actions.hidden || e.target.closest('a, img, audio, video') || String(getSelection())) return;
    e.preventDefault();
    actionsMenu(e, store, c, m);
  };
  const reactions = reactionBar(store, m);
  const replies = replyCount(store, m);
  const upload = mine && (m.picture || m.attachment) ? progressView(m) : null;
  const receipt = h('span', { class: 'receipt' });
  const bubble = h('div', { class: `bubble ${textOf(m) === null && !m.attachment ? 'odd' : ''}`, dir: 'auto', oncontextmenu },
    parts.map((part) => part.node),
    h('span', { class: 'meta' }, receipt, m.version ? h('span', { class: 'edited', dir: 'auto' }, t('edited')) : null,
      h('time', { dir: 'auto' }, clockText(m.at)), mine ? state : null), card?.node);
  const why = h('p', { class: 'why' });
  const node = h('li', { class: `message ${mine ? 'mine' : 'theirs'}` },
    picture?.node, h('div', { class: 'stack' }, bubble, upload?.node, reactions.node, replies.node, why, buttons.map((button) => button.node)), actions);
  let drawn;

  const tell = (now) => {
    state.replaceChildren(icon(SIGNS[now]));
    state.title = now === 'failed' ? t('someNotSent') : t(now);
    state.setAttribute('aria-label', state.title);
    if (mine) why.replaceChildren(...(now === 'failed' ? failure(store, c, m) : []));
  };
  return {
    node,
    stop: () => parts.forEach((part) => part.stop?.()),
    draw(follows) {
      node.classList.toggle('follows', follows);
      if (m.stream) {
        node.setAttribute('aria-busy', String(!m.stream.done)); // It is read aloud when it is whole.
        node.dataset.stream = m.stream.state;
        setText(why, endingOf(m));
      }
      actions.hidden = !m.seq || store.visitor;
      for (const part of [...parts, picture, upload, reactions, replies, ...buttons]) part?.draw();
      const readers = mine && c.type === GROUP ? readersOf(c, m) : [];
      receipt.title = readers.map((uid) => nameOf(store, uid)).join(', ');
      setText(receipt, readers.length ? t('readBy', { n: readers.length }) : '');
      const now = stateOf(c, m);
      const shown = now === 'failed' ? `${now} ${m.reason} ${muteText(c)} ${c.maySend}` : now; // The page may learn the cause after the refusal.
      if (drawn === shown) return;
      drawn = shown;
      node.dataset.state = now;
      tell(now);
    },
  };
}
