// The page inside <wkim-chat>. It shows the demo's views for the user and the chat that the element names.
import { apiOf, checkAddress } from '../api.js';
import type * as Caching from '../caching.js';
import { t } from '../i18n.js';
import { endText } from '../link.js';
import { announce, toast } from '../notices.js';
import { site } from '../site.js';
import { Store } from '../store.js';
import { database, mayStore, noteDatabases, tabItems, takeItem } from './device.js';
import { fault, type Fault } from './faults.js';
import { INVITATION, isListed, REFUSALS_MAX, type State, type ToElement, type ToFrame } from './messages.js';
import { removeDatabases, scopeOf } from './names.js';
import { Screen } from './screen.js';
import { shareSockets, takeWire } from './socket.js';
import settings from 'wkim-config';

const AUTH_FAIL = 2;
const LATE_MS = 3000;
const base = new URL('..', location.href).href;
const config = { ...settings, client_api_url: base, client_api_port: true, backend_url: '' };
const screen = new Screen((message) => post({ type: 'refused', code: 'chat_refused', message }));
const refusedTokens = new Set<string>();
const renewals: ((failure?: string) => void)[] = [];
let app = '';
let state: State;
let store: Store | undefined;
/** Undefined until `offline` needs it, and null if it could not be loaded. */
let caching: typeof Caching | null | undefined;
let givenToken = '';
let tokenRefusal = '';
let unread: number | undefined;
let [isCached, isDrawn, isSynced, hasEnded] = [false, false, false, false];

const post = (message: ToElement): void => parent.postMessage(message, app === 'null' ? '*' : app);
const wantsCache = (): boolean => state.offline && Boolean(caching);

function end(why: Fault): void {
  hasEnded = true;
  post({ type: 'ended', fault: why });
}

async function renew(): Promise<void> {
  const failure = await new Promise<string | undefined>((done) => renewals.push(done) === 1 && post({ type: 'renew' }));
  if (failure) throw Object.assign(new Error(failure), { temporary: true });
}

// The adapter calls this again when its token has expired or was refused.
async function token(): Promise<string> {
  if (state.session?.token === givenToken) await renew();
  return givenToken = state.session?.token ?? '';
}

// Each request carries the newest token that any tab has got. Where a new token ends the old one, that can still be overtaken on its
// way, so the adapter hears of a refusal only after several tokens in a row were refused, or when the app has no other.
async function authorized(url: string, init: RequestInit): Promise<Response> {
  const [headers, used] = [new Headers(init.headers), state.session?.token];
  if (!used || store?.visitor || !headers.has('Authorization')) return fetch(url, init);
  headers.set('Authorization', `Bearer ${used}`);
  headers.set('X-WK-Device-Id', encodeURIComponent(state.session?.deviceId ?? ''));
  const response = await fetch(url, { ...init, headers });
  if (response.ok) refusedTokens.clear();
  if (response.status !== 401 || refusedTokens.size >= REFUSALS_MAX) return response;
  refusedTokens.add(used);
  if (used === state.session?.token) await renew();
  return used === state.session?.token ? response : authorized(url, init);
}

// The adapter would try an unusable address for ever, and does not pass on why a token is refused.
async function request(url: string, init: RequestInit): Promise<Response> {
  const response = await authorized(url, init);
  const isRoute = response.ok && url.endsWith('/route');
  const body = (isRoute || response.status === 401) && await response.clone().json().catch(() => undefined);
  if (response.status === 401) tokenRefusal = body?.msg ?? '';
  try {
    if (isRoute && body) checkAddress(body);
  } catch (error) {
    end({ code: 'unavailable', message: (error as Error).message });
  }
  return response;
}

function observe(of: Store): void {
  if (of !== store || hasEnded) return;
  const { link } = of as Store & { link: { state: string; reason?: number } };
  if (endText(link)) {
    const shown = endText(link);
    end(link.reason === AUTH_FAIL ? fault('token_refused', 'tokenRefused', tokenRefusal || shown) : { code: 'session_ended', message: shown, shown });
    return;
  }
  // The total of a chat that has been resting is old, and another may have told a newer one meanwhile.
  if (link.state !== 'online') [isSynced, unread] = [false, undefined];
  if (isSynced && of.unread !== unread) post({ type: 'unread', total: unread = of.unread });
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
  if (session && !before) {
    noteDatabases(scope);
    shareSockets(post, () => (store as Store).connection);
  }
  store = undefined;
  screen.use();
  before?.stop();
  if (isCached) removeDatabases((name) => name.startsWith(scope)).catch(() => store?.emit('problem', t('notRemoved')));
  [isCached, isDrawn, givenToken] = [offline, false, ''];
  const api = Object.assign(apiOf(config, { api: base, token: '' }), { fetch: request });
  const next = store = new Store(api, config, { uid, token, robot: '', visitor: !session, cache: offline ? caching?.cacheIn(scope) : undefined,
    outbox: mayStore && !offline ? scope : undefined });
  announce(next);
  next.addEventListener('ready', () => { isSynced = true; });
  for (const cause of ['list', 'link', 'ready', 'people', 'messages']) next.addEventListener(cause, () => queueMicrotask(() => observe(next)));
  next.start();
  pace();
  setTimeout(() => pace(!document.hidden), LATE_MS);
}

// Drawing a chat takes a dozen of the user's requests. So one that rests is drawn late, and in a background tab not at all.
function pace(isLate = false): void {
  store?.connection.pace(state);
  if (!store || isDrawn || (state.isResting && !isLate)) return;
  isDrawn = true;
  screen.use(store);
}

async function loadCaching(): Promise<void> {
  caching = await import('../caching.js').catch(() => null);
  if (!caching) toast(t('notKept'));
  navigator.serviceWorker?.register('worker.js').catch(() => undefined); // Without it, the chat needs the node to start.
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
    end(fault('no_token', next.room ? 'noViewers' : 'notSignedIn'));
    return;
  }
  connect();
  pace();
}

addEventListener('message', ({ source, origin, data }: MessageEvent<ToFrame>) => {
  if (source !== parent || parent === window || !/^(state|item|renewed|wire)$/.test(data?.type)) return;
  app = origin;
  if (!isListed(origin, config.origins, location.origin)) end(fault('origin_refused', 'originRefused', origin));
  else if (data.type === 'wire') takeWire(data.id, data.wire);
  else if (data.type === 'item') takeItem(data);
  else if (data.type === 'renewed') for (const done of renewals.splice(0)) done(data.failure);
  else if (!hasEnded && (!store || store.visitor || data.state.session?.uid === store.uid)) update(data.state);
});

// The app's tab keeps unsent texts across a reload, but not beyond its own end.
if (!mayStore) addEventListener('beforeunload', (event) => store?.connection.isSending && event.preventDefault());

// The views move the focus as the user works. This one rule keeps all of them from taking it away from the app.
const { focus } = HTMLElement.prototype;
HTMLElement.prototype.focus = function focusWithin(options) {
  if (document.hasFocus()) focus.call(this, options);
};
Object.assign(site, { isDemo: false, database, raise: (type: 'action' | 'select', detail: unknown) => post({ type, detail }),
  invitation: () => state.inviteUrl + INVITATION });
parent.postMessage({ type: 'ready' }, '*');
