// Left column: who am I, the state of the link, the chats.
import { accountDialog, hasAccountDialog } from './account.js';
import { GROUP, PERSON, ROOM } from './api.js';
import { toolButton } from './controls.js';
import { batched, h, icon, setText } from './dom.js';
import { agoText, cappedText, t } from './i18n.js';
import { newChatDialog } from './dialog.js';
import { face, handleOf, nameOf, otherTab, typingText } from './face.js';
import { linkLine } from './link.js';
import { summary } from './quote.js';
import { longList } from './rows.js';
import { searchDialog } from './search.js';
import { site } from './site.js';
import { keyOf } from './store.js';

const TICK_MS = 30000; // The times in the list age.

const timeOf = (c) => c.last?.at ?? c.at;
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

// `chat` gives the row's chat. That is another object once the chat has been removed and has come back.
function rowOf(store, chat, onOpen) {
  const { key, id, type } = chat();
  const name = h('span', { class: 'name' });
  const handle = h('span', { class: 'handle' });
  const mention = h('span', { class: 'mentioned', role: 'img', 'aria-label': t('mentioned') }, icon('at'));
  const at = h('time', { class: 'soft small' });
  const last = h('span', { class: 'digest soft' });
  const [muted, pinned] = ['muted', 'pinned'].map((flag) =>
    h('span', { class: `flag soft ${flag}`, role: 'img', 'aria-label': t(flag) }, icon(flag)));
  const badge = h('span', { class: 'badge', role: 'img' });
  const picture = face(store, id, type);
  const button = h('button', { type: 'button', class: 'chat-row', 'data-key': key,
    onclick: () => onOpen(id, type) },
    picture.node,
    h('span', { class: 'chat-text' },
      h('span', { class: 'row' }, name, handle, at), h('span', { class: 'row' }, last, pinned, muted, mention, badge)));
  let drawn;
  return {
    node: h('li', null, button),
    draw() {
      const c = chat();
      const texts = [nameOf(store, id, type), type === PERSON ? handleOf(store, id) : '', typingText(store, c) || digest(store, c)];
      const [isOpen, isTyping, isFailed] = [store.open === c, c.typing.length > 0, hasFailed(store, c)];
      const look = JSON.stringify([texts, isOpen, isTyping, isFailed, c.mention, c.unread, c.mute, c.top, timeOf(c)]);
      const tick = Math.floor(Date.now() / TICK_MS);
      picture.draw();
      if (drawn?.look === look && drawn.tick === tick) return;
      const ago = agoText(timeOf(c));
      if (at.textContent !== ago) at.textContent = ago;
      const isSame = drawn?.look === look;
      drawn = { look, tick };
      if (isSame) return;
      [name, handle, last].forEach((node, i) => setText(node, texts[i]));
      last.classList.toggle('typing', isTyping);
      last.classList.toggle('failed', isFailed);
      mention.hidden = !c.mention;
      badge.textContent = c.unread ? cappedText(c.unread, 99) : '';
      badge.setAttribute('aria-label', c.unread ? t('unreadCount', { n: c.unread }) : '');
      muted.hidden = !c.mute;
      pinned.hidden = !c.top;
      badge.classList.toggle('silent', c.mute);
      badge.hidden = c.unread === 0;
      button.classList.toggle('open', isOpen);
      button.setAttribute('aria-current', String(isOpen));
    },
  };
}

// The chats that match the search field. A chat that was opened in another way than by its row is scrolled to.
function chatList(store, search, onOpen, before) {
  const list = h('ul', { class: 'chat-list', 'aria-label': t('chats') });
  const note = h('p', { class: 'soft note' });
  const node = h('nav', { class: 'chat-nav', 'aria-label': t('chats') }, before, list, note);
  let [chats, revealed] = [[], undefined];
  const open = (id, type) => {
    revealed = keyOf(id, type);
    onOpen(id, type);
  };
  const make = (key) => {
    let c = store.conversations.get(key) ?? chats.find((one) => one.key === key);
    return rowOf(store, () => (c = store.conversations.get(key) ?? c), open);
  };
  const { draw, reveal, stop } = longList(list, make, () => {
    const wanted = search.value.trim().toLowerCase();
    chats = [...store.conversations.values()];
    if (wanted) chats = chats.filter((c) => `${c.id} ${nameOf(store, c.id, c.type)}`.toLowerCase().includes(wanted));
    chats.sort((a, b) => b.top - a.top || timeOf(b) - timeOf(a));
    if (chats.length || !store.ready) note.textContent = '';
    else note.textContent = t(wanted ? 'noMatch' : 'noChats');
    // Until the whole list has been read, a chat's place is not known.
    if (store.ready && store.open?.key !== revealed) {
      revealed = store.open?.key;
      if (revealed) reveal(revealed, node);
    }
    return chats.map(({ key }) => key);
  });
  return { node, draw, stop };
}

// footer: the demo's buttons for language and theme.
export function sidebar({ store, onOpen, onSignOut, footer = [] }) {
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
  const chats = chatList(store, search, onOpen, inMessages);

  // The title of a hidden tab does not wait for a frame.
  const draw = batched(() => {
    myFace.draw();
    setText(myName, nameOf(store, store.uid));
    const query = search.value.trim();
    inMessages.toggleAttribute('hidden', !query || !store.config.search);
    if (query) inMessages.textContent = t('searchMessages', { query });
    chats.draw();
    const { unread } = store;
    if (site.isDemo) document.title = `${unread ? `(${unread}) ` : ''}${myName.textContent} · ${t('title')}`;
  });

  const causes = ['list', 'people', 'link', 'ready'];
  for (const cause of causes) store.addEventListener(cause, draw);
  const minute = setInterval(draw, TICK_MS);
  draw();
  const node = h('aside', { class: 'sidebar' },
    h('header', { class: 'me' }, myFace.node,
      h('div', { class: 'me-text' }, myName, link.line),
      hasAccountDialog(store) && toolButton('sliders', t('settings'), () => accountDialog(store), { id: 'account' }),
      site.isDemo && h('button', { class: 'tool', type: 'button', id: 'sign-out', 'aria-label': t('signOut'),
        title: t('signOut'), onclick: onSignOut }, icon('leave'))),
    h('div', { class: 'row tools' }, tools),
    chats.node,
    site.isDemo && h('footer', { class: 'row foot' },
      h('div', { class: 'invite' }, otherTab({ with: store.uid }, icon('tab'), t('somebodyElse'))), footer));
  return {
    node,
    stop() {
      clearInterval(minute);
      link.stop();
      chats.stop();
      for (const cause of causes) store.removeEventListener(cause, draw);
    },
  };
}
