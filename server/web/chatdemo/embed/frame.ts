// The page inside <wkim-chat>. It shows the demo's views for the user and the chat that the element names.
import { apiOf, checkAddress, GROUP, PERSON, ROOM } from '../api.js';
import type * as Caching from '../caching.js';
import { whyLocked } from '../composer.js';
import { h } from '../dom.js';
import { currentLanguage, setLanguage, t } from '../i18n.js';
import { invitationView } from '../invitation.js';
import { endText } from '../link.js';
import { announce, toast } from '../notices.js';
import { sidebar } from '../sidebar.js';
import { site } from '../site.js';
import { Store } from '../store.js';
import { ELEMENT as en } from '../texts.en.js';
import { ELEMENT as zh } from '../texts.zh.js';
import { thread } from '../thread.js';
import { database, keepOnly, mayStore, removeDatabases, tabItems, takeItem } from './device.js';
import { applyLook } from './look.js';
import { isListed, type State, type ToElement, type ToFrame } from './messages.js';
import { scopeOf } from './names.js';
import settings from 'wkim-config';

interface Wanted {
  id: string;
  type: number;
  /** That of an invitation. */
  code?: string;
}

const AUTH_FAIL = 2;
const INVITATION = '#wkim-join?';
const base = new URL('..', location.href).href;
const config = { ...settings, client_api_url: base, client_api_port: true, backend_url: '' };
const root = document.getElementById('app') as HTMLElement;
const pane: HTMLElement = h('div', { class: 'pane' });
const renewals: ((failure?: string) => void)[] = [];
let app = '';
let state: State;
let store: Store | undefined;
let views: Partial<Record<'side' | 'middle', { node: HTMLElement; stop(): void }>> = {};
let shown: Wanted | undefined;
/** Undefined until `offline` needs it, and null if it could not be loaded. */
let caching: typeof Caching | null | undefined;
let drawnFor = '';
let givenToken = '';
let tokenRefusal = '';
let refusal = '';
let unread: number | undefined;
let [isCached, hasSwept, hasEnded] = [false, false, false];

const post = (message: ToElement): void => parent.postMessage(message, app === 'null' ? '*' : app);
const say = (text: keyof typeof en, why = ''): string => (currentLanguage() === 'zh' ? zh : en)[text].replace('{why}', () => why);
const wantsCache = (): boolean => state.offline && Boolean(caching);

function end(code: string, message: string): void {
  hasEnded = true;
  post({ type: 'ended', code, message });
}

function refuse(message: string): void {
  if (message && message !== refusal) post({ type: 'refused', code: 'chat_refused', message });
  refusal = message;
}

// The adapter calls this again when the server has refused the token.
async function token(): Promise<string> {
  if (state.session?.token === givenToken) {
    const failure = await new Promise<string | undefined>((done) => renewals.push(done) === 1 && post({ type: 'renew' }));
    if (failure) throw Object.assign(new Error(failure), { temporary: true });
  }
  return givenToken = state.session?.token ?? '';
}

// The adapter would try an unusable address for ever, and does not pass on why a token is refused.
async function request(url: string, init: RequestInit): Promise<Response> {
  const response = await fetch(url, init);
  const isRoute = response.ok && url.endsWith('/route');
  const body = (isRoute || response.status === 401) && await response.clone().json().catch(() => undefined);
  if (response.status === 401) tokenRefusal = body?.msg ?? '';
  try {
    if (isRoute && body) checkAddress(body);
  } catch (error) {
    end('unavailable', (error as Error).message);
  }
  return response;
}

function namedChats(): Wanted[] {
  return [{ id: state.user, type: PERSON }, { id: state.group, type: GROUP }, { id: state.room, type: ROOM }].filter(({ id }) => id);
}

function invitation(): Wanted | undefined {
  const { hash } = new URL(state.page);
  const params = new URLSearchParams(hash.startsWith(INVITATION) ? hash.slice(INVITATION.length) : '');
  const id = params.get('channel');
  const fits = namedChats().length === 0 || id === state.group;
  return id && fits ? { id, type: GROUP, code: params.get('code') ?? '' } : undefined;
}

function mistake(uid: string): string {
  const [chat, another] = namedChats();
  if (another) return say('severalChats');
  if (chat && /[@#&]/.test(chat.id)) return say('badChat', chat.id);
  return state.user === uid ? say('ownChat') : '';
}

// Closing a dialog would take the focus back from the app.
function closeDialogs(): void {
  for (const dialog of document.querySelectorAll('dialog')) {
    dialog.remove();
    dialog.dispatchEvent(new Event('close'));
  }
}

function show(of: Store, chat?: Wanted): void {
  const [named] = namedChats();
  const open = (id: string | null, type = PERSON): void => show(of, id ? { id, type } : named);
  const isHome = named && named.id === chat?.id && named.type === chat.type;
  const problem = mistake(of.uid);
  views.middle?.stop();
  [views.middle, shown, refusal] = [undefined, chat, ''];
  root.firstElementChild?.classList.toggle('in-chat', Boolean(chat));
  if (problem || !chat) {
    of.close();
    pane.replaceChildren(h('div', { class: 'nothing note' }, h('p', { role: problem && 'alert' || undefined }, problem || t('choose'))));
    refuse(problem);
  } else if (chat.code !== undefined) {
    of.close();
    pane.replaceChildren(invitationView(of, chat.id, chat.code, open, () => open(chat.id, GROUP)));
  } else {
    // A member's profile can lead away from the named chat. Then the button leads back to it.
    const c = of.openConversation(chat.id, chat.type);
    views.middle = thread({ store: of, c, onBack: !isHome && (() => open(null)), onOpen: open, onSignOut: undefined });
    pane.replaceChildren(views.middle.node);
  }
}

function clearViews(): void {
  closeDialogs();
  for (const view of Object.values(views)) view?.stop();
  views = {};
  root.replaceChildren();
}

function draw(of: Store, chat?: Wanted): void {
  clearViews();
  if (!namedChats().length) {
    views.side = sidebar({ store: of, onOpen: (id: string, type: number) => show(of, { id, type }), onSignOut: undefined, onRedraw: undefined });
  }
  root.append(h('main', { class: views.side ? 'chat' : 'chat watching' }, views.side?.node, pane));
  show(of, chat);
}

function observe(of: Store): void {
  if (of !== store || hasEnded) return;
  const { link, open } = of as Store & { link: { reason?: number } };
  if (endText(link)) {
    if (link.reason === AUTH_FAIL) end('token_refused', say('tokenRefused', tokenRefusal || endText(link)));
    else end('session_ended', endText(link));
    return;
  }
  if (of.ready && of.unread !== unread) post({ type: 'unread', total: unread = of.unread });
  if (open) refuse(open.outside || open.left !== undefined ? whyLocked(of, open) : '');
  if (isCached !== wantsCache()) connect();
}

/** Starts the store, or starts it anew if `offline` has changed. Unsent messages are in the cache, so that stays until they have gone. */
function connect(): void {
  const [{ session }, offline] = [state, wantsCache()];
  if (store && (!session || isCached === offline || (isCached && store.connection.hasUnsent))) return;
  const uid = session?.uid ?? crypto.getRandomValues(new Uint32Array(3)).join('') + config.visitor_suffix;
  const scope = scopeOf(app, session?.uid ?? '');
  const [before, items] = [store, tabItems(scope, post)];
  Object.assign(site, { scope, tab: () => items });
  store = undefined;
  clearViews();
  before?.stop();
  if (isCached) removeDatabases((name) => name.startsWith(scope)).catch(() => store?.emit('problem', t('notRemoved')));
  [isCached, givenToken] = [offline, ''];
  const api = Object.assign(apiOf(config, { api: base, token: '' }), { fetch: request });
  const next = store = new Store(api, config, { uid, token, robot: '', visitor: !session, cache: offline ? caching?.cacheIn(scope) : undefined });
  announce(next);
  for (const cause of ['list', 'link', 'ready', 'people', 'messages']) next.addEventListener(cause, () => queueMicrotask(() => observe(next)));
  next.start();
  if (before) draw(next, shown);
}

async function loadCaching(): Promise<void> {
  caching = await import('../caching.js').catch(() => null);
  if (!caching) toast(t('notKept'));
  if (!hasEnded) update(state);
}

function update(next: State): void {
  const isTranslated = next.language !== currentLanguage();
  const isOfflineDenied = next.offline && !mayStore && !state?.offline;
  state = next;
  setLanguage(next.language);
  document.documentElement.lang = next.language === 'zh' ? 'zh-CN' : 'en';
  document.title = say('chat');
  applyLook(next);
  if (isOfflineDenied) toast(t('notKept'));
  const needsCaching = next.offline && mayStore && caching === undefined;
  if (needsCaching) void loadCaching();
  if (next.session === undefined || (needsCaching && !store)) return;
  if (!next.session && !(next.room && config.visitor_suffix)) {
    end('no_token', say(next.room ? 'noViewers' : 'notSignedIn'));
    return;
  }
  if (next.session && next.users && !hasSwept) {
    hasSwept = true;
    keepOnly(app, next.users).catch(() => store?.emit('problem', t('notRemoved')));
  }
  connect();
  const wanted = JSON.stringify([namedChats(), invitation()]);
  if (wanted !== drawnFor) draw(store as Store, invitation() ?? namedChats()[0]);
  else if (isTranslated) draw(store as Store, shown);
  drawnFor = wanted;
}

async function clear(users: string[]): Promise<void> {
  hasEnded = true;
  clearViews();
  await store?.stop(true);
  await keepOnly(app, users);
}

addEventListener('message', ({ source, origin, data }: MessageEvent<ToFrame>) => {
  if (source !== parent || parent === window || !/^(state|item|renewed|clear)$/.test(data?.type)) return;
  app = origin;
  if (!isListed(origin, config.origins, location.origin)) end('origin_refused', say('originRefused', origin));
  else if (data.type === 'clear') void clear(data.users).then(() => true, () => false).then((ok) => post({ type: 'cleared', ok }));
  else if (data.type === 'item') takeItem(data);
  else if (data.type === 'renewed') for (const done of renewals.splice(0)) done(data.failure);
  else if (!hasEnded && (!store || store.visitor || data.state.session?.uid === store.uid)) update(data.state);
});

// The views move the focus as the user works. This one rule keeps all of them from taking it away from the app.
const { focus } = HTMLElement.prototype;
HTMLElement.prototype.focus = function focusWithin(options) {
  if (document.hasFocus()) focus.call(this, options);
};
Object.assign(site, { isDemo: false, database, raise: (type: 'action' | 'select', detail: unknown) => post({ type, detail }),
  invitation: () => state.page.split('#')[0] + INVITATION });
parent.postMessage({ type: 'ready' }, '*');
