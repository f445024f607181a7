// The page inside <wkim-chat>. It shows the demo's views for the user and the chat that the element names.
import { apiOf, checkAddress } from '../api.js';
import type * as Caching from '../caching.js';
import { t } from '../i18n.js';
import { endText } from '../link.js';
import { announce, toast } from '../notices.js';
import { site } from '../site.js';
import { Store } from '../store.js';
import { database, keepOnly, mayStore, removeDatabases, tabItems, takeItem } from './device.js';
import { explain } from './faults.js';
import { isListed, type State, type ToElement, type ToFrame } from './messages.js';
import { scopeOf } from './names.js';
import { INVITATION, Screen } from './screen.js';
import settings from 'wkim-config';

const AUTH_FAIL = 2;
const base = new URL('..', location.href).href;
const config = { ...settings, client_api_url: base, client_api_port: true, backend_url: '' };
const screen = new Screen((message) => post({ type: 'refused', code: 'chat_refused', message }));
const renewals: ((failure?: string) => void)[] = [];
let app = '';
let state: State;
let store: Store | undefined;
/** Undefined until `offline` needs it, and null if it could not be loaded. */
let caching: typeof Caching | null | undefined;
let givenToken = '';
let tokenRefusal = '';
let unread: number | undefined;
let [isCached, hasSwept, hasEnded] = [false, false, false];

const post = (message: ToElement): void => parent.postMessage(message, app === 'null' ? '*' : app);
const wantsCache = (): boolean => state.offline && Boolean(caching);

function end(code: string, message: string): void {
  hasEnded = true;
  post({ type: 'ended', code, message });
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

function observe(of: Store): void {
  if (of !== store || hasEnded) return;
  const { link } = of as Store & { link: { reason?: number } };
  if (endText(link)) {
    if (link.reason === AUTH_FAIL) end('token_refused', explain('tokenRefused', tokenRefusal || endText(link)));
    else end('session_ended', endText(link));
    return;
  }
  if (of.ready && of.unread !== unread) post({ type: 'unread', total: unread = of.unread });
  screen.observe();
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
  screen.use();
  before?.stop();
  if (isCached) removeDatabases((name) => name.startsWith(scope)).catch(() => store?.emit('problem', t('notRemoved')));
  [isCached, givenToken] = [offline, ''];
  const api = Object.assign(apiOf(config, { api: base, token: '' }), { fetch: request });
  const next = store = new Store(api, config, { uid, token, robot: '', visitor: !session, cache: offline ? caching?.cacheIn(scope) : undefined });
  announce(next);
  for (const cause of ['list', 'link', 'ready', 'people', 'messages']) next.addEventListener(cause, () => queueMicrotask(() => observe(next)));
  next.start();
  screen.use(next);
}

async function loadCaching(): Promise<void> {
  caching = await import('../caching.js').catch(() => null);
  if (!caching) toast(t('notKept'));
  if (!hasEnded) update(state);
}

function update(next: State): void {
  const isOfflineDenied = next.offline && !mayStore && !state?.offline;
  state = next;
  screen.update(next);
  if (isOfflineDenied) toast(t('notKept'));
  const needsCaching = next.offline && mayStore && caching === undefined;
  if (needsCaching) void loadCaching();
  if (next.session === undefined || (needsCaching && !store)) return;
  if (!next.session && !(next.room && config.visitor_suffix)) {
    end('no_token', explain(next.room ? 'noViewers' : 'notSignedIn'));
    return;
  }
  if (next.session && next.users && !hasSwept) {
    hasSwept = true;
    keepOnly(app, next.users).catch(() => store?.emit('problem', t('notRemoved')));
  }
  connect();
}

async function clear(users: string[]): Promise<void> {
  hasEnded = true;
  screen.use();
  await store?.stop(true);
  await keepOnly(app, users);
}

addEventListener('message', ({ source, origin, data }: MessageEvent<ToFrame>) => {
  if (source !== parent || parent === window || !/^(state|item|renewed|clear)$/.test(data?.type)) return;
  app = origin;
  if (!isListed(origin, config.origins, location.origin)) end('origin_refused', explain('originRefused', origin));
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
