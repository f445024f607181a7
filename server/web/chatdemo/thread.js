// Middle column: the messages of the open chat and the field to write one.
import { GROUP } from './api.js';
import { batched, h, icon, place } from './dom.js';
import { face, nameOf, otherTab } from './face.js';
import { dayText, t } from './i18n.js';
import { linkLine } from './link.js';
import { membersDialog } from './members.js';
import { messageRow } from './message.js';
import { attachButton } from './pictures.js';
import { settingsButton } from './settings.js';

const TOGETHER_S = 300; // messages of one sender closer than this form a block
const NEAR_PX = 80;

// Rows and day lines, in order; nodes are made once per version of a message.
function rowsOf(store, c, made) {
  const nodes = [];
  let day = '';
  let before = null;
  for (const m of c.messages) {
    const text = dayText(m.at);
    if (text !== day) {
      day = text;
      before = null;
      const key = `day ${text}`;
      if (!made.has(key)) made.set(key, { node: h('li', { class: 'day' }, h('span', null, text)) });
      nodes.push(made.get(key).node);
    }
    const version = m.version ?? 0;
    if (made.get(m.key)?.version !== version) made.set(m.key, { ...messageRow(store, c, m), version });
    const row = made.get(m.key);
    row.draw(before !== null && before.from === m.from && m.at - before.at < TOGETHER_S &&
      before.kind !== 'system' && !before.recalled);
    nodes.push(row.node);
    before = m;
  }
  return nodes;
}

function composer(store, c) {
  const field = h('textarea', { id: 'compose', rows: 1, maxlength: 5000, 'aria-label': t('message') });
  const button = h('button', { class: 'round', type: 'submit', id: 'send', 'aria-label': t('send'),
    title: t('send'), disabled: true }, icon('send'));
  const fit = () => {
    field.style.height = 'auto';
    field.style.height = `${Math.min(field.scrollHeight + 2, 160)}px`; // its border
    button.disabled = field.value.trim() === '';
  };
  const submit = () => {
    const text = field.value.trim();
    if (!text) return;
    field.value = '';
    fit();
    store.send(c, text);
    field.focus();
  };
  field.addEventListener('input', fit);
  // Enter also ends a word in an input method; then it is not meant for us.
  field.addEventListener('keydown', (e) => {
    if (e.key !== 'Enter' || e.shiftKey || e.isComposing || e.keyCode === 229) return;
    e.preventDefault();
    submit();
  });
  const linkChanged = () => {
    field.placeholder = t(store.link.state === 'waiting' ? 'messageLater' : 'message');
  };
  store.addEventListener('link', linkChanged);
  linkChanged();
  return {
    node: h('form', { class: 'composer', onsubmit: (e) => { e.preventDefault(); submit(); } },
      h('div', { class: 'row' }, store.config.files ? attachButton(store, c) : null, field, button)),
    focus: () => field.focus(),
    stop: () => store.removeEventListener('link', linkChanged),
  };
}

// Name and picture; below them who is there, or that nobody is reached at the moment.
function heading({ store, c, onBack, onOpen, onSignOut }) {
  const picture = face(store, c.id, c.type);
  const link = linkLine(store, onSignOut);
  const about = c.type === GROUP
    ? h('button', { class: 'link', type: 'button', id: 'members', onclick: () =>
      store.attempt(membersDialog({ store, c, onOpen })) }, icon('group'), t('showMembers'))
    : h('span', { class: 'soft', id: 'presence' }, t('person'));
  const draw = () => {
    const there = store.link.state === 'online';
    picture.draw();
    about.hidden = !there;
    link.line.hidden = there;
    if (c.type !== GROUP && store.api.online) about.textContent = t(store.people.isOnline(c.id) ? 'present' : 'away');
  };
  const causes = ['people', 'link'];
  for (const cause of causes) store.addEventListener(cause, draw);
  draw();
  return {
    node: h('header', { class: 'thread-head' },
      h('button', { class: 'tool back', type: 'button', 'aria-label': t('back'), onclick: onBack },
        icon('back')),
      picture.node,
      h('div', { class: 'thread-text' }, h('strong', { id: 'thread-name' }, nameOf(store, c.id)),
        h('div', { class: 'about small' }, about, link.line)),
      store.config.level >= 3 && settingsButton(store, c)),
    stop() {
      link.stop();
      for (const cause of causes) store.removeEventListener(cause, draw);
    },
  };
}

// What helps a newcomer on: words for the robot, then somebody to talk to; a tab for who is not here yet.
function guide(store, c) {
  const say = (text) => h('button', { class: 'chip', type: 'button', onclick: () => store.send(c, text) },
    text);
  const first = [h('p', null, t('robotAbout')),
    h('div', { class: 'row chips' }, say(t('robotTry1')), say(t('robotTry2')))];
  const next = [h('p', null, t('robotNext')),
    otherTab({ with: store.uid }, icon('tab'), t('somebodyElse'))];
  const absent = [h('p', null, t('neverHere', { name: c.id })),
    otherTab({ uid: c.id, with: store.uid }, icon('tab'), t('openAs', { name: c.id }))];
  const node = h('div', { class: 'guide', id: 'guide' });
  let shown = null;
  return {
    node,
    draw() {
      const said = c.messages.some((m) => m.from === store.uid);
      const answered = c.messages.some((m) => m.from !== store.uid && (!m.stream || m.stream.done));
      const wanted = !c.loaded || c.type === GROUP ? null
        : c.id !== store.robot ? (c.known ? null : absent)
          : !said ? first : answered && c.messages.length < 12 ? next : null;
      if (wanted !== shown) node.replaceChildren(...(wanted ?? []));
      shown = wanted;
    },
  };
}

export function thread({ store, c, onBack, onOpen, onSignOut }) {
  const made = new Map();
  const list = h('ol', { class: 'messages', role: 'log', 'aria-live': 'polite' });
  const head = h('p', { class: 'soft small note top' });
  const help = guide(store, c);
  const scroller = h('div', { class: 'scroller', tabindex: '0' }, head, list, help.node);
  const toEnd = h('button', { class: 'to-end', type: 'button', hidden: true,
    onclick: () => { scroller.scrollTop = scroller.scrollHeight; } }, icon('down'), t('toEnd'));
  const write = composer(store, c);
  const title = heading({ store, c, onBack, onOpen, onSignOut });
  const atEnd = () => scroller.scrollHeight - scroller.scrollTop - scroller.clientHeight < NEAR_PX;
  let stick = true;
  let newest = null;

  const draw = batched(() => {
    const last = c.messages[c.messages.length - 1] ?? null;
    const height = scroller.scrollHeight;
    const top = scroller.scrollTop;
    const before = newest;
    const grewAtEnd = last !== before || (last?.stream && !last.stream.done);
    place(list, rowsOf(store, c, made));
    help.draw();
    head.textContent = c.loading ? t('older') : !c.loaded ? ''
      : c.messages.length === 0 ? (c.id === store.robot ? '' : t('empty')) : c.older ? '' : t('beginning');
    if (stick || (last !== before && last?.from === store.uid)) scroller.scrollTop = scroller.scrollHeight;
    else if (!grewAtEnd) scroller.scrollTop = top + scroller.scrollHeight - height;
    toEnd.hidden = atEnd() || !(last !== before || !toEnd.hidden);
    newest = last;
  });
  const onMessages = (e) => { if (!e.detail || e.detail === c) draw(); };
  const onReveal = (e) => {
    const node = made.get(e.detail?.key)?.node;
    node?.classList.add('found');
    node?.scrollIntoView({ block: 'center' });
    stick = atEnd();
  };

  scroller.addEventListener('scroll', () => {
    stick = atEnd();
    if (stick) toEnd.hidden = true;
    if (scroller.scrollTop < 250) store.attempt(store.loadOlder(c));
  });
  for (const cause of ['messages', 'people']) store.addEventListener(cause, onMessages);
  store.addEventListener('reveal', onReveal);
  draw();
  if (!matchMedia('(max-width: 720px)').matches) queueMicrotask(write.focus);
  return {
    node: h('section', { class: 'thread', 'aria-label': nameOf(store, c.id) },
      title.node, h('div', { class: 'log' }, scroller, toEnd), write.node),
    stop() {
      for (const cause of ['messages', 'people']) store.removeEventListener(cause, onMessages);
      store.removeEventListener('reveal', onReveal);
      title.stop();
      write.stop();
    },
  };
}
