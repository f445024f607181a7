// What an app's back-end does: tokens, and groups unless clientApi.selfService is on. With clientApi.addr, the page
// asks demo.backendUrl for them. Without it, the page plays the back-end itself, which needs httpOpen.
import { reasonText, t } from './i18n.js';

const LIMIT_MS = 15000;
const PATIENCE_MS = 2000;
const CONFIG_KEY = `wkim.config:${location.pathname}`;
export const PERSON = 1;
export const GROUP = 2;
export const ROOM = 9;
// The token of somebody who gave no password; the same in each tab, so that the second sign-in of a
// user does not take the first one's token away.
const OPEN_TOKEN = 'default111111';
// Texts for the error codes that a user can cause.
const REFUSALS = { window_over: 'tooLate', version_conflict: 'changedElsewhere', resource_exhausted: 'limitReached',
  channel_not_accessible: 'noAccess', forbidden: 'forbidden', name_locked: 'nameLocked', group_full: 'groupFull',
  moderation_refused: 'moderated', member_not_found: 'memberGone', message_not_found: 'quoteGone', too_large: 'limitReached',
  limit_reached: 'limitReached', budget_exceeded: 'tooMuch', rate_limited: 'tooMuch', unavailable: 'unavailable',
  approval_required: 'approvalNeeded', cache_failed: 'notKept', network: 'noNetwork', no_answer: 'noNetwork', not_author: 'forbidden',
  owner_required: 'forbidden', user_banned: 'accountBanned', unauthorized: 'sessionExpired', invalid_request: 'notAccepted',
  content_not_allowed: 'notAccepted', not_configured: 'notOffered', not_found: 'notOffered', not_sent: 'someNotSent', file_lost: 'fileLost' };

// The views refuse with a text, or with a plain Error that has one. What the server and the browser say is meant for developers.
export function errorText(error) {
  if (typeof error === 'string') return error;
  if (error?.name === 'Error' && !error.code && !error.temporary) return error.message;
  return t(REFUSALS[error?.code] ?? (error?.temporary ? 'unavailable' : 'wentWrong'));
}

export function defaultBase() {
  const asked = new URLSearchParams(location.search).get('apiurl');
  return (asked || `${location.protocol}//${location.hostname}:5001`).replace(/\/+$/, '');
}

// Safari 15 has no AbortSignal.timeout.
function timeLimit() {
  const controller = new AbortController();
  setTimeout(() => controller.abort(), LIMIT_MS);
  return controller.signal;
}

// refused: the text for status 401.
async function call(base, path, body, refused, headers = {}) {
  let answer;
  try {
    answer = await fetch(base + path, {
      method: body ? 'POST' : 'GET',
      headers: body ? { 'Content-Type': 'application/json', ...headers } : headers,
      body: body && JSON.stringify(body),
      credentials: 'omit',
      signal: timeLimit(),
    });
  } catch {
    throw new Error(t('httpDown', { url: base }));
  }
  if (answer.status === 401) throw new Error(t(refused));
  const data = await answer.json().catch(() => null);
  if (data?.code === 'user_banned') throw new Error(t('accountBanned'));
  if (!answer.ok) throw Object.assign(new Error(t('httpError', { why: data?.msg ?? answer.status })), { status: answer.status });
  return data;
}

// Its errors are for the operator.
export function checkAddress(route) {
  const address = route?.wss_addr || route?.ws_addr;
  if (!address) throw new Error('The server names no WebSocket address.');
  if (location.protocol === 'https:' && address.startsWith('ws://'))
    throw new Error(`This page came over https, but the server only offers ws:// (${address}).`);
}

class PublicApi {
  constructor(config, token) {
    this.base = (config.client_api_url || `//${location.hostname}:${config.client_api_port}`).replace(/\/+$/, '');
    this.backend = config.backend_url.replace(/\/+$/, '');
    this.token = token;
    this.selfService = Boolean(config.self_service);
    this.modes = this.backend || this.selfService ? ['person', 'make', 'room'] : ['person', 'room'];
  }

  // Without a back-end, the password is the token. A development server also names the group and the room of its sample.
  async signIn(uid, password) {
    const { token, group, room } = this.backend
      ? await call(this.backend, '/login', { uid, password }, 'wrongPassword') : { token: password.trim() };
    checkAddress(await call(this.base, '/route', null, 'wrongToken',
      { Authorization: `Bearer ${token}`, 'X-WK-Uid': encodeURIComponent(uid), 'X-WK-Device-Flag': '1' }));
    return { token, group, room };
  }

  async makeGroup(name, members) {
    return (await call(this.backend, '/groups', { name, members }, 'wrongToken',
      { Authorization: `Bearer ${this.token}` })).channel_id;
  }
}

class OpenApi {
  constructor(base) {
    this.base = base;
    this.modes = ['person', 'join', 'make', 'room'];
  }

  call(path, body) {
    return call(this.base, path, body, 'httpAuth');
  }

  async signIn(uid, password) {
    const token = password || OPEN_TOKEN;
    const answer = await this.call('/user/token', { uid, token, device_flag: 1, device_level: 0 });
    // A banned user is answered 200 with a reason code in the body.
    if (answer?.status !== undefined && answer.status !== 200)
      throw new Error(t('httpError', { why: reasonText(answer.status) }));
    checkAddress(await this.call('/route'));
    return { token };
  }

  // Sends a request of the client API to the back-end's port, which wants the user in the body.
  // There only the back-end may delete a history, so clearing a room names no user.
  // A 401 of that port is about the back-end's token, so it must not end the user's session.
  fetch = async (url, init) => {
    const answer = await this.forward(url, init);
    return answer.status === 401 ? new Response(JSON.stringify({ msg: (await answer.json()).msg }), { status: 403 }) : answer;
  };

  forward(url, { method, body, headers, signal }) {
    if (!body) return fetch(url, { signal });
    const uid = decodeURIComponent(headers['X-WK-Uid']);
    const user = url.endsWith('search') ? { uid } : { uid, login_uid: uid, enforce: true };
    const actor = url.endsWith('/messages/retention') ? {} : user;
    return fetch(url, { method, signal, headers: { 'Content-Type': 'application/json' }, body: JSON.stringify({ ...JSON.parse(body), ...actor }) });
  }

  // A set of those who are.
  async online(uids) {
    const list = uids.length ? await this.call('/user/onlinestatus', uids) : [];
    return new Set((Array.isArray(list) ? list : []).map((one) => one.uid));
  }

  // Whether anybody ever signed in, or was given a token to do so, by this name.
  async isKnown(uid) {
    return (await this.call(`/user/devices?${new URLSearchParams({ uid })}`)).length > 0;
  }

  joinGroup(id, uids) {
    return this.call('/channel/subscriber_add', { channel_id: id, channel_type: GROUP, subscribers: uids });
  }

  // Whoever names a room that is not open opens it, and becomes its admin.
  async openRoom(id, uid) {
    const room = { channel_id: id, channel_type: ROOM };
    const info = await this.call(`/room/info?${new URLSearchParams({ channel_id: id })}`)
      .catch((error) => (error.status === 404 ? {} : Promise.reject(error)));
    if (info.open) return;
    await this.call('/channel', { ...room, open: 1 });
    await this.call('/group/member', { ...room, member: uid, role: 'admin' });
  }

  async makeGroup(id, uids) {
    const group = { channel_id: id, channel_type: GROUP };
    await this.call('/channel', { ...group, subscribers: uids });
    // With a data source there are no roles, and the group stays the back-end's.
    const info = await this.call('/group/info', group).catch(() => null);
    if (info && !info.owner) await this.call('/group/member', { ...group, member: uids[0], role: 'owner' });
    return id;
  }
}

// On a public node, no address comes from the page's link: it could lead a password elsewhere.
export function apiOf(config, { api, token }) {
  return config.client_api_port ? new PublicApi(config, token) : new OpenApi(api);
}

// Pages that come from elsewhere have no such route.
async function fetchConfig() {
  const answer = await fetch('config', { signal: timeLimit() });
  if (answer.status >= 500) throw new Error(`config: ${answer.status}`);
  return answer.status === 404 ? {} : answer.json();
}

// Without a network, or on a very slow one, the page starts with the settings of its last visit.  `unreachable` tells the first case.
export async function loadConfig() {
  const fresh = fetchConfig();
  fresh.then((config) => localStorage.setItem(CONFIG_KEY, JSON.stringify(config))).catch(() => {});
  const soon = await Promise.race([fresh.catch(() => null), new Promise((done) => { setTimeout(done, PATIENCE_MS); })]);
  const last = soon ? null : JSON.parse(localStorage.getItem(CONFIG_KEY));
  return last ? { ...last, unreachable: soon === null } : fresh;
}

// The account that answers here; '': there is none. Pages that come from elsewhere have no robot.
export async function robotUid() {
  try {
    const answer = await fetch('robot', { signal: timeLimit() });
    return (await answer.json()).uid ?? '';
  } catch {
    return '';
  }
}
