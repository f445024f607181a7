// The demo: signs people in, and shows the chats of one of them.
import { apiOf, defaultBase, GROUP, loadConfig, PERSON, ROOM } from './api.js';
import { cacheIn } from './caching.js';
import { h } from './dom.js';
import { keepOnly, scopeOf } from './embed/names.js';
import { loadMarkdown } from './formatting.js';
import { currentLanguage, t } from './i18n.js';
import { invitationView } from './invitation.js';
import { endSignIn, hasEnded, isSignedIn, keptSession, retire, signIns } from './kept.js';
import { loginView } from './login.js';
import { announce, toast } from './notices.js';
import { claimAddress, dropSession, go, isFormerUsersAddress, isRevisited, loadSession, route, saveSession } from './session.js';
import { sidebar } from './sidebar.js';
import { site } from './site.js';
import { Store } from './store.js';
import { thread } from './thread.js';
import { applyLanguage, applyTheme, toolButtons } from './tools.js';

const FOLDER = new URL('.', location.href).href;
const root = document.getElementById('app');
let config;
let session = null;
let store = null;
let side = null;
let middle = null;

function clearViews() {
  for (const dialog of document.querySelectorAll('dialog')) dialog.close();
  side?.stop();
  middle?.stop();
  side = middle = null;
}

function roomIn(params) {
  return params.get('room') ?? (Number(params.get('type')) === ROOM ? params.get('channel') : null);
}

// The chat that a link to the sign-in leads to, if any.
function linkedChat(params, uid, sampleGroup) {
  const peer = params.get('with');
  return [{ channel: roomIn(params), type: ROOM }, { channel: peer !== uid && peer, type: PERSON }, { channel: sampleGroup, type: GROUP }]
    .find(({ channel }) => channel);
}

// The list takes the place of the current address in the history, so Back leads from the chat to the list.
function goToChats(uid, chat) {
  go('/chat', { uid }, true);
  if (chat) go('/chat', { uid, ...chat });
}

function showLogin(problem) {
  clearViews();
  document.title = t('title');
  const { path, params } = route();
  const invited = path === '/join';
  const peer = params.get('with') ?? '';
  const room = roomIn(params);
  root.replaceChildren(loginView({
    config,
    uid: params.get('uid') ?? '',
    peer,
    room,
    invited,
    problem,
    onSignedIn: (s, sampleGroup) => {
      saveSession(s);
      if (!invited) goToChats(s.uid, linkedChat(params, s.uid, sampleGroup));
      enter(s);
      welcome();
    },
    onWatch: () => {
      go('/watch', { channel: room, type: ROOM });
      navigated();
    },
    onRedraw: render,
  }));
}

function showMiddle(pane) {
  const { path, params } = route();
  const id = params.get('channel');
  const type = Number(params.get('type')) || 1;
  if (!store.visitor) claimAddress();
  middle?.stop();
  middle = null;
  root.firstElementChild.classList.toggle('in-chat', Boolean(id));
  if (!id) {
    store.close();
    pane.replaceChildren(h('div', { class: 'nothing' },
      h('img', { src: 'favicon.svg', width: 72, height: 72, alt: '' }), h('p', null, t('choose'))));
    return;
  }
  if (path === '/join') {
    store.close();
    pane.replaceChildren(invitationView(store, id, params.get('code') ?? '', openChat, () => openChat(id, GROUP, true)));
    return;
  }
  const c = store.openConversation(id, type);
  middle = thread({ store, c, onBack: () => openChat(null), onOpen: openChat, onSignOut: signOut });
  pane.replaceChildren(middle.node);
}

function openChat(id, type, replace = false) {
  go('/chat', id ? { uid: store.uid, channel: id, type } : { uid: store.uid }, replace);
  showMiddle(root.querySelector('.pane'));
}

// Who is new here has somebody to talk to at once.
function welcome() {
  const of = store;
  of.addEventListener('ready', () => {
    const others = [...of.conversations.values()].filter((c) => c.id !== of.robot);
    if (store === of && of.robot && of.robot !== of.uid && !others.length && !route().params.get('channel'))
      openChat(of.robot, PERSON);
  }, { once: true });
}

function showChat() {
  clearViews();
  side = store.visitor ? null : sidebar({ store, onOpen: openChat, onSignOut: signOut, footer: toolButtons(render) });
  if (store.visitor) document.title = t('title');
  const pane = h('div', { class: 'pane' });
  root.replaceChildren(h('main', { class: side ? 'chat' : 'chat watching' }, side?.node, pane));
  showMiddle(pane);
}

// What a tab stores is named after this.
const ownerOf = ({ signIn, uid }) => signIn ?? uid;

function enter(s) {
  session = s;
  site.scope = scopeOf(FOLDER, ownerOf(s));
  store = new Store(apiOf(config, s), config, { ...s, cache: cacheIn() });
  announce(store);
  store.start();
  render();
}

// An anonymous viewer has no session: each visit gets a new uid.
function watchAnonymously() {
  const random = crypto.getRandomValues(new Uint32Array(3)).join('');
  store?.stop();
  enter({ uid: random + config.visitor_suffix, api: defaultBase(), robot: '', visitor: true });
}

// Removes what this tab and the browser have of sign-ins that have ended.
function removeTraces() {
  if (!loadSession()) dropSession();
  keepOnly(FOLDER, [...signIns(), ...store ? [ownerOf(session)] : []]).catch(() => toast(t('notRemoved')));
}

// The tab shows the form, at an address with these parameters. forGood: the user's chats and unsent messages are removed.
function leave(params, forGood) {
  store.stop(forGood)?.catch(() => toast(t('notRemoved')));
  store = session = null;
  go('/', params, true);
  dropSession();
  render();
  removeTraces();
}

// event: that of a sign-out button. Who signs in again after the end of a session comes back to the unsent messages.
function signOut(event) {
  const { uid, visitor, open, link, connection } = store;
  if (visitor) {
    leave({ room: open.id }, true);
  } else if (!event && connection.ended) {
    if (link.state !== 'failed') store.drafts.clear(); // After an expired token, the user comes back to them.
    retire(session);
    leave({ uid }, false);
  } else {
    endSignIn(uid);
    leave({}, true);
  }
}

// Another tab may have signed a user out. What is stored by now belongs to their next sign-in, if they have one.
function followSignOuts() {
  if (store && hasEnded(session.signIn)) return leave({}, !isSignedIn(store.uid));
  if (isFormerUsersAddress()) navigated();
  return removeTraces();
}

function render() {
  document.documentElement.lang = currentLanguage() === 'zh' ? 'zh-CN' : 'en';
  if (store) showChat();
  else showLogin();
}

// Old links carry a token in the address: it is not used, and does not stay there.
function cleanAddress() {
  const { path, params } = route();
  if (!params.has('token')) return;
  params.delete('token');
  go(path, Object.fromEntries(params), true);
}

// No address signs a user out. Only a link that names somebody else, or one for watching, changes who is shown.
function staySignedIn() {
  const { path, params } = route();
  const isOther = path === '/watch' || (params.get('uid') || store.uid) !== store.uid;
  const isChat = path === '/chat' || path === '/join';
  if (isRevisited() && (isOther || !isChat)) goToChats(store.uid);
  else if (!isOther && !isChat) goToChats(store.uid, linkedChat(params, store.uid));
}

function navigated() {
  if (isFormerUsersAddress()) go('/', {}, true);
  if (store && !store.visitor) staySignedIn();
  cleanAddress();
  const { path, params } = route();
  const uid = params.get('uid');
  const own = loadSession();
  const saved = own && (!uid || uid === own.uid) ? own : uid && keptSession(uid);
  if (path === '/watch' && config.visitor_suffix && params.get('channel') && Number(params.get('type')) === ROOM) {
    watchAnonymously();
  } else if (path !== '/chat' && path !== '/join') {
    store?.stop();
    store = null;
    showLogin();
  } else if (store && !store.visitor && (!uid || uid === store.uid)) {
    showMiddle(root.querySelector('.pane'));
  } else if ((!store || store.visitor) && saved) {
    store?.stop();
    saveSession(saved);
    enter(saved);
  } else {
    store?.stop();
    store = null;
    showLogin();
  }
}

// A new tab goes on as the last user. Where any name will do, it asks for one as long as it can, so that two tabs can be two people.
function resume() {
  const { path, params } = route();
  const last = keptSession();
  if (!last || (last.kept === 'open' && !config.unreachable)) return;
  if (path === '/' && !String(params)) go('/chat', { uid: last.uid }, true);
  else if (path === '/join' && !loadSession()) saveSession(last);
}

// Browsers have service workers only on https and on localhost, and may refuse them in a private window.
navigator.serviceWorker?.register('worker.js').catch(() => {});
applyTheme();
applyLanguage();
loadMarkdown(); // The demo is one script, which its service worker keeps.
loadConfig().then((loaded) => {
  config = loaded;
  window.addEventListener('popstate', navigated);
  window.addEventListener('storage', followSignOuts);
  // A page that was frozen, or kept for the Back button, may have missed that event.
  window.addEventListener('pageshow', followSignOuts);
  document.addEventListener('resume', followSignOuts);
  removeTraces();
  resume();
  navigated();
}, () => root.replaceChildren(h('p', { class: 'note error' }, t('httpDown', { url: location.host }))));
