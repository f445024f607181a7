// Middle column: the messages of the open chat and the field to write one.
import { GROUP } from './api.js';
import { composer } from './composer.js';
import { toolButton } from './controls.js';
import { batched, h, icon, place, setText } from './dom.js';
import { face, handleOf, membersText, nameOf, otherTab, typingText } from './face.js';
import { dayText, t } from './i18n.js';
import { linkLine } from './link.js';
import { messageRow } from './message.js';
import { panel } from './panel.js';
import { settingsButton } from './settings.js';

const TOGETHER_S = 300; // messages of one sender closer than this form a block
const NEAR_PX = 80;

// Rows and day lines, in order; nodes are made once per version of a message.
function rowsOf(store, c, made, onOpen) {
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
    const known = made.get(m.key);
    if (known?.m !== m || known.version !== version) made.set(m.key, { ...messageRow(store, c, m, onOpen), m, version });
    const row = made.get(m.key);
    row.draw(before !== null && before.from === m.from && m.at - before.at < TOGETHER_S &&
      before.kind !== 'system' && !before.recalled);
    nodes.push(row.node);
    before = m;
  }
  return nodes;
}

// The client API hides the presence of those who have not written, so they are not called offline.
function statusOf(store, c) {
  if (c.type === GROUP) return membersText(store, c);
  if (store.people.isOnline(c.id)) return t('present');
  return t(store.api.online || (store.directory.writable && c.messages.some((m) => m.from === c.id)) ? 'away' : 'person');
}

// Name and picture; below them who is there, or that nobody is reached at the moment.
function heading({ store, c, onBack, onInfo, onSignOut }) {
  const picture = face(store, c.id, c.type);
  const link = linkLine(store, onSignOut);
  const [name, handle] = [h('strong', { id: 'thread-name' }), h('span', { class: 'handle' })];
  const about = h('button', { class: 'status soft', type: 'button', id: c.type === GROUP ? 'members' : 'presence',
    title: t(c.type === GROUP ? 'groupInfo' : 'personInfo'), onclick: onInfo });
  return {
    node: h('header', { class: 'thread-head' }, toolButton('back', t('back'), onBack, { class: 'tool back' }),
      h('div', { class: 'row subject' }, picture.node,
        h('div', { class: 'thread-text' }, h('div', { class: 'row' }, name, handle), h('div', { class: 'about' }, about, link.line))),
      store.config.level >= 3 && settingsButton(store, c, onInfo)),
    draw() {
      picture.draw();
      link.line.hidden = store.link.state === 'online';
      about.hidden = !link.line.hidden;
      setText(name, nameOf(store, c.id, c.type));
      setText(handle, c.type === GROUP ? '' : handleOf(store, c.id));
      setText(about, typingText(store, c) || statusOf(store, c));
      about.classList.toggle('typing', c.typing.length > 0);
    },
    stop: link.stop,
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

function log(store, c, onOpen) {
  const made = new Map();
  const list = h('ol', { class: 'messages', role: 'log', 'aria-live': 'polite' });
  const head = h('p', { class: 'soft small note top' });
  const help = guide(store, c);
  const scroller = h('div', { class: 'scroller', tabindex: '0' }, head, list, help.node);
  const endText = h('span', null, t('toLatest'));
  const toEnd = h('button', { class: 'to-end', type: 'button', hidden: true,
    onclick: () => { scroller.scrollTop = scroller.scrollHeight; } }, icon('down'), endText);
  const toMention = toolButton('at', t('toMention'),
    () => store.attempt(store.reveal(c, { seq: c.mention }).then(() => c.mention && store.sawMention(c))),
    { class: 'to-mention', id: 'to-mention', hidden: true });
  const atEnd = () => scroller.scrollHeight - scroller.scrollTop - scroller.clientHeight < NEAR_PX;
  let stick = true;
  let newest = null;

  const draw = batched(() => {
    const last = c.messages[c.messages.length - 1] ?? null;
    const height = scroller.scrollHeight;
    const top = scroller.scrollTop;
    const before = newest;
    const grewAtEnd = last !== before || (last?.stream && !last.stream.done);
    place(list, rowsOf(store, c, made, onOpen));
    help.draw();
    head.textContent = c.loading ? t('older') : c.outside ? t('noAccess') : !c.loaded ? ''
      : c.messages.length === 0 ? (c.id === store.robot ? '' : t('empty')) : c.older ? '' : t('beginning');
    if (stick || (last !== before && last?.from === store.uid)) scroller.scrollTop = scroller.scrollHeight;
    else if (!grewAtEnd) scroller.scrollTop = top + scroller.scrollHeight - height;
    drawEnd(last !== before);
    newest = last;
    drawMention();
  });
  const drawEnd = (news) => {
    toEnd.hidden = atEnd();
    if (news || toEnd.hidden) setText(endText, t(toEnd.hidden ? 'toLatest' : 'toEnd'));
  };
  const drawMention = () => {
    const node = c.mention && made.get(c.messages.find((m) => m.seq === c.mention)?.key)?.node;
    const [row, view] = node ? [node, scroller].map((el) => el.getBoundingClientRect()) : [];
    if (row && !document.hidden && row.top >= view.top && row.top < view.bottom) store.sawMention(c);
    toMention.hidden = !c.mention || !c.loaded;
  };
  const reveal = (m) => {
    const node = made.get(m?.key)?.node;
    list.querySelector('.found')?.classList.remove('found');
    node?.scrollIntoView({ block: 'center' });
    node?.classList.add('found');
    stick = atEnd();
  };
  // The composer and the panel change the room that is left.
  const resized = new ResizeObserver(() => { if (stick) scroller.scrollTop = scroller.scrollHeight; });

  resized.observe(scroller);
  scroller.addEventListener('scroll', () => {
    stick = atEnd();
    drawEnd(false);
    if (scroller.scrollTop < 250) store.attempt(store.loadOlder(c));
    drawMention();
  });
  return { node: h('div', { class: 'log' }, scroller, toEnd, toMention), draw, drawMention, reveal,
    stop: () => resized.disconnect() };
}

export function thread({ store, c, onBack, onOpen, onSignOut }) {
  const messages = log(store, c, onOpen);
  const write = composer(store, c);
  const title = heading({ store, c, onBack, onInfo, onSignOut });
  const node = h('div', { class: 'columns' },
    h('section', { class: 'thread', 'aria-labelledby': 'thread-name' }, title.node, messages.node, write.node));
  const drawFrame = batched(() => {
    if (store.open !== c) return;
    for (const view of [title, write, side]) view?.draw();
    messages.drawMention();
  });
  const drawAll = (e) => {
    if (e?.detail && e.detail !== c) return;
    drawFrame();
    messages.draw();
  };
  const listeners = Object.entries({ messages: drawAll, people: drawAll, list: drawFrame, link: drawFrame,
    reveal: (e) => messages.reveal(e.detail), reply: (e) => write.reply(e.detail) });
  let side = null;

  function onInfo() {
    side?.node.remove();
    side = side ? null : panel(store, c, onOpen, onInfo);
    c.inspected = node.classList.toggle('with-panel', Boolean(side));
    if (!side) return node.querySelector('.status').focus();
    node.append(side.node);
    side.draw();
    side.node.focus();
    return store.directory.refresh(c);
  }

  for (const [cause, listener] of listeners) store.addEventListener(cause, listener);
  drawAll();
  if (!matchMedia('(max-width: 720px)').matches) queueMicrotask(write.focus);
  return {
    node,
    stop() {
      for (const [cause, listener] of listeners) store.removeEventListener(cause, listener);
      c.inspected = false;
      title.stop();
      messages.stop();
    },
  };
}
