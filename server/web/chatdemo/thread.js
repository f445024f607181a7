// Middle column: the messages of the open chat and the field to write one.
import { GROUP, PERSON, ROOM } from './api.js';
import { composer } from './composer.js';
import { toolButton } from './controls.js';
import { batched, h, icon, isLink, outLink, setText } from './dom.js';
import { face, handleOf, infoTitle, membersText, nameOf, otherTab, roomText, typingText } from './face.js';
import { t } from './i18n.js';
import { linkLine } from './link.js';
import { Log } from './log.js';
import { panel } from './panel.js';
import { pinnedBar } from './pins.js';
import { threadPanel } from './replies.js';
import { noticeView } from './room.js';
import { settingsButton } from './settings.js';
import { site } from './site.js';

// The client API hides the presence of those who have not written, so they are not called offline.
function statusOf(store, c) {
  if (c.type === GROUP) return membersText(store, c);
  if (c.type === ROOM) return roomText(c);
  if (store.people.isOnline(c.id)) return t('present');
  return t(store.api.online || (store.directory.writable && c.messages.some((m) => m.from === c.id)) ? 'away' : 'person');
}

// Name and picture; below them who is there, or that nobody is reached at the moment.
function heading({ store, c, onBack, onInfo, onSignOut }) {
  const picture = face(store, c.id, c.type);
  const link = linkLine(store, onSignOut);
  const [name, handle] = [h('strong', { id: 'thread-name' }), h('span', { class: 'handle' })];
  const about = h('button', { class: 'status soft', type: 'button', id: c.type === GROUP ? 'members' : 'presence',
    title: infoTitle(c), onclick: onInfo });
  const page = outLink('', { class: 'group-link', id: 'group-link', title: t('groupLink') }, icon('tab'), h('span', null, t('groupLink')));
  const tool = c.type === ROOM ? toolButton('sliders', t('roomInfo'), onInfo, { id: 'room-info' }) : settingsButton(store, c, onInfo);
  return {
    node: h('header', { class: 'thread-head' }, !store.visitor && onBack && toolButton('back', t('back'), onBack, { class: 'tool back' }),
      h('div', { class: 'row subject' }, picture.node,
        h('div', { class: 'thread-text' }, h('div', { class: 'row' }, name, handle), h('div', { class: 'about' }, about, link.line))),
      page, !site.hidden.includes('settings') && tool),
    draw() {
      picture.draw();
      page.hidden = !isLink(c.group?.url);
      if (!page.hidden) page.href = c.group.url;
      link.line.hidden = store.link.state === 'online';
      about.hidden = !link.line.hidden;
      setText(name, nameOf(store, c.id, c.type));
      setText(handle, c.type === PERSON ? handleOf(store, c.id) : '');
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
      const wanted = !site.isDemo || !c.loaded || c.type !== PERSON ? null
        : c.id !== store.robot ? (c.known ? null : absent)
          : !said ? first : answered && c.messages.length < 12 ? next : null;
      if (wanted !== shown) node.replaceChildren(...(wanted ?? []));
      shown = wanted;
    },
  };
}

export function thread({ store, c, onBack, onOpen, onSignOut }) {
  const messages = new Log(store, c, onOpen, guide(store, c));
  const write = composer(store, c, onSignOut);
  const notice = noticeView(c);
  const pins = pinnedBar(store, c);
  const title = heading({ store, c, onBack, onInfo, onSignOut });
  const node = h('div', { class: 'columns' },
    h('section', { class: 'thread', 'aria-labelledby': 'thread-name' }, title.node, notice.node, pins.node, messages.node, write.node));
  write.takeFilesFrom(node.firstChild);
  const drawFrame = batched(() => {
    if (store.open !== c) return;
    for (const view of [title, notice, pins, write, side]) view?.draw();
    messages.look();
  });
  const drawAll = (e) => {
    if (e?.detail && !store.shows(e.detail)) return;
    drawFrame();
    side?.drawMessages?.();
    messages.draw();
  };
  const listeners = Object.entries({ messages: drawAll, people: drawAll, list: drawFrame, link: drawAll,
    reply: ({ detail }) => (detail.c === c ? write : side).reply(detail.m), thread: ({ detail }) => onThread(detail) });
  let side = null;

  // The column beside the chat holds its panel or one of its threads.
  function showBeside(make) {
    side?.stop?.();
    side?.node.remove();
    side = make?.();
    c.inspected = Boolean(side) && !c.openThread;
    node.classList.toggle('with-panel', Boolean(side));
    messages.look();
    if (!side) return;
    node.append(side.node);
    side.draw();
  }

  function onInfo() {
    showBeside(c.inspected ? null : () => panel(store, c, onOpen, onInfo));
    if (!side) return node.querySelector('.status').focus();
    side.node.focus();
    return store.directory.refresh(c);
  }

  // Without a root, it closes the thread.
  function onThread({ rootSeq, at }) {
    const from = c.messages.find((m) => m.seq === c.openThread?.rootSeq);
    showBeside(rootSeq ? () => threadPanel(store, store.openThread(c, rootSeq, at), onOpen, onSignOut) : null);
    if (side) side.focus();
    else messages.focus(from);
  }

  for (const [cause, listener] of listeners) store.addEventListener(cause, listener);
  drawAll();
  if (!matchMedia('(max-width: 720px)').matches) queueMicrotask(write.focus);
  return {
    node,
    stop() {
      for (const [cause, listener] of listeners) store.removeEventListener(cause, listener);
      c.inspected = false;
      side?.stop?.();
      title.stop();
      pins.stop();
      messages.stop();
    },
  };
}
