// Left column: who am I, the state of the link, the chats.
import { accountDialog } from './account.js';
import { GROUP, PERSON, ROOM } from './api.js';
import { toolButton } from './controls.js';
import { batched, h, icon, place, setText } from './dom.js';
import { agoText, cappedText, t } from './i18n.js';
import { newChatDialog } from './dialog.js';
import { face, handleOf, nameOf, otherTab, typingText } from './face.js';
import { linkLine } from './link.js';
import { summary } from './quote.js';
import { searchDialog } from './search.js';
import { site } from './site.js';

const hasFailed = (store, c) => Boolean(c.failed) || store.drafts.withLost(c).length > 0;

function digest(store, c) {
  const m = c.last;
  if (hasFailed(store, c)) return t('someNotSent');
  if (c.type === ROOM) return t('room');
  if (c.type === PERSON && store.directory.blocked.has(c.id)) return t('youBlocked');
  if (!m) return c.id === store.robot ? t('robotDigest') : t(c.outside ? 'notMember' : 'noMessages');
  if (m.recalled) return t('recalled', { name: nameOf(store, m.from) });
  const text = summary(m);
  const who = m.from === store.uid ? t('you') : nameOf(store, m.from);
  return c.type === GROUP && m.kind !== 'system' && who ? `${who}: ${text}` : text;
}

function rowOf(store, c, onOpen) {
  const name = h('span', { class: 'name' });
  const handle = h('span', { class: 'handle' });
  const mention = h('span', { class: 'mentioned', role: 'img', 'aria-label': t('mentioned') }, icon('at'));
  const at = h('time', { class: 'soft small' });
  const last = h('span', { class: 'digest soft' });
  const [muted, pinned] = ['muted', 'pinned'].map((flag) =>
    h('span', { class: `flag soft ${flag}`, role: 'img', 'aria-label': t(flag) }, icon(flag)));
  const badge = h('span', { class: 'badge', role: 'img' });
  const picture = face(store, c.id, c.type);
  const button = h('button', { type: 'button', class: 'chat-row', 'data-key': c.key,
    onclick: () => onOpen(c.id, c.type) },
    picture.node,
    h('span', { class: 'chat-text' },
      h('span', { class: 'row' }, name, handle, at), h('span', { class: 'row' }, last, pinned, muted, mention, badge)));
  return {
    node: h('li', null, button),
    draw() {
      picture.draw();
      at.textContent = agoText(c.last?.at ?? c.at);
      setText(name, nameOf(store, c.id, c.type));
      setText(handle, c.type === PERSON ? handleOf(store, c.id) : '');
      setText(last, typingText(store, c) || digest(store, c));
      last.classList.toggle('typing', c.typing.length > 0);
      last.classList.toggle('failed', hasFailed(store, c));
      mention.hidden = !c.mention;
      badge.textContent = c.unread ? cappedText(c.unread, 99) : '';
      badge.setAttribute('aria-label', c.unread ? t('unreadCount', { n: c.unread }) : '');
      muted.hidden = !c.mute;
      pinned.hidden = !c.top;
      badge.classList.toggle('silent', c.mute);
      badge.hidden = c.unread === 0;
      button.classList.toggle('open', store.open === c);
      button.setAttribute('aria-current', String(store.open === c));
    },
  };
}

// footer: the demo's buttons for language and theme.
export function sidebar({ store, onOpen, onSignOut, footer = [] }) {
  const rows = new WeakMap();
  const list = h('ul', { class: 'chat-list', 'aria-label': t('chats') });
  const note = h('p', { class: 'soft note' });
  const search = h('input', { type: 'search', id: 'search', placeholder: t('search'),
    'aria-label': t('search'), oninput: () => draw(),
    onkeydown: (e) => {
      if (e.key !== 'Enter' || e.isComposing || inMessages.hidden) return;
      e.preventDefault();
      inMessages.click();
    } });
  const inMessages = h('button', { class: 'quiet', type: 'button', id: 'search-messages',
    onclick: () => searchDialog({ store, query: search.value.trim(), onOpen }) });
  const tools = [!site.hidden.includes('search') && h('span', { class: 'search' }, icon('search'), search),
    store.directory.startsChats && !site.hidden.includes('new-chat')
      && toolButton('plus', t('newChat'), () => newChatDialog({ store, onStart: onOpen }), { class: 'round', id: 'new-chat' })];
  const link = linkLine(store, onSignOut, 'waitingShort');
  const [myFace, myName] = [face(store, store.uid, PERSON, 'own'), h('strong', { id: 'me' })];

  const draw = batched(() => {
    myFace.draw();
    setText(myName, nameOf(store, store.uid));
    const wanted = search.value.trim().toLowerCase();
    inMessages.hidden = !wanted || !store.config.search;
    inMessages.textContent = t('searchMessages', { query: search.value.trim() });
    const shown = [...store.conversations.values()]
      .filter((c) => `${c.id} ${nameOf(store, c.id, c.type)}`.toLowerCase().includes(wanted))
      .sort((a, b) => b.top - a.top || (b.last?.at ?? b.at) - (a.last?.at ?? a.at));
    place(list, shown.map((c) => {
      if (!rows.has(c)) rows.set(c, rowOf(store, c, onOpen));
      const row = rows.get(c);
      row.draw();
      return row.node;
    }));
    note.textContent = shown.length || !store.ready ? '' : wanted ? t('noMatch') : t('noChats');
    const { unread } = store;
    if (site.isDemo) document.title = `${unread ? `(${unread}) ` : ''}${myName.textContent} · ${t('title')}`;
  });

  const causes = ['list', 'people', 'link', 'ready'];
  for (const cause of causes) store.addEventListener(cause, draw);
  const minute = setInterval(draw, 30000);
  draw();
  const node = h('aside', { class: 'sidebar' },
    h('header', { class: 'me' }, myFace.node,
      h('div', { class: 'me-text' }, myName, link.line),
      store.directory.writable && !site.hidden.includes('settings') && toolButton('sliders', t('settings'), () => accountDialog(store), { id: 'account' }),
      site.isDemo && h('button', { class: 'tool', type: 'button', id: 'sign-out', 'aria-label': t('signOut'),
        title: t('signOut'), onclick: onSignOut }, icon('leave'))),
    h('div', { class: 'row tools' }, tools),
    h('nav', { class: 'chat-nav', 'aria-label': t('chats') }, inMessages, list, note),
    site.isDemo && h('footer', { class: 'row foot' },
      h('div', { class: 'invite' }, otherTab({ with: store.uid }, icon('tab'), t('somebodyElse'))), footer));
  return {
    node,
    stop() {
      clearInterval(minute);
      link.stop();
      for (const cause of causes) store.removeEventListener(cause, draw);
    },
  };
}
