// The business HTTP API, called from the browser as the demo of v2 does. A real product calls it
// from its own back-end.
import { t } from './i18n.js';
import { describeBase64, TEXT } from './content.js';

const LIMIT_MS = 15000;
export const PERSON = 1;
export const GROUP = 2;
// Texts for the error codes that a user can cause.
const REFUSALS = { window_over: 'tooLate', version_conflict: 'changedElsewhere', resource_exhausted: 'limitReached' };

export function defaultBase() {
  const asked = new URLSearchParams(location.search).get('apiurl');
  return (asked || `${location.protocol}//${location.hostname}:5001`).replace(/\/+$/, '');
}

// What the events of a message say so far; undefined: it has none.
function streamOf(m) {
  const lanes = m.event_meta?.events ?? [];
  const main = lanes.find((l) => l.event_key === 'main');
  if (!m.event_meta?.has_events) return undefined;
  const done = m.event_meta.completed || (main !== undefined && main.status !== 'open');
  return {
    text: String(main?.snapshot?.text ?? ''),
    done,
    whole: done,
    broken: main?.status === 'error' || main?.status === 'cancelled',
  };
}

function message(m) {
  return {
    no: m.client_msg_no,
    id: m.message_idstr ?? String(m.message_id),
    seq: Number(m.message_seq),
    from: m.from_uid,
    at: m.timestamp,
    stream: streamOf(m),
    version: Number(m.version ?? 0),
    recalled: Boolean(m.revoke),
    reactions: m.reactions ?? [],
    ...describeBase64(m.payload),
  };
}

function readPositions(answer) {
  return (answer?.reads ?? []).map((read) => [read.uid, Number(read.message_seq)]);
}

export class Api {
  constructor(base) {
    this.base = base;
  }

  async call(method, path, body) {
    let answer;
    try {
      answer = await fetch(this.base + path, {
        method,
        headers: body ? { 'Content-Type': 'application/json' } : {},
        body: body && JSON.stringify(body),
        credentials: 'omit',
        signal: AbortSignal.timeout(LIMIT_MS),
      });
    } catch {
      throw new Error(t('httpDown', { url: this.base }));
    }
    if (answer.status === 401) throw new Error(t('httpAuth'));
    const data = await answer.json().catch(() => null);
    if (!answer.ok) {
      const text = t(REFUSALS[data?.code] ?? 'httpError', { why: data?.msg ?? data?.code ?? answer.status });
      throw Object.assign(new Error(text), { status: data?.status ?? answer.status });
    }
    this.epoch = answer.headers.get('X-WK-Content-Epoch') ?? this.epoch;
    return data;
  }

  async giveToken(uid, token) {
    const answer = await this.call('POST', '/user/token',
      { uid, token, device_flag: 1, device_level: 0 });
    // A banned user is answered 200 with a reason code in the body.
    if (answer?.status !== undefined && answer.status !== 200)
      throw new Error(t('httpError', { why: t('reason', { code: answer.status }) }));
  }

  async address(uid) {
    const route = await this.call('GET', `/route?uid=${encodeURIComponent(uid)}`);
    const address = route?.wss_addr || route?.ws_addr;
    if (!address) throw new Error(t('noAddress'));
    if (location.protocol === 'https:' && address.startsWith('ws://'))
      throw new Error(t('mixed', { url: address }));
    return address;
  }

  async conversations(uid) {
    const list = await this.call('POST', '/conversation/sync', { uid, version: 0, msg_count: 1 });
    return (Array.isArray(list) ? list : []).map((c) => ({
      id: c.channel_id,
      type: c.channel_type,
      unread: c.unread,
      at: c.timestamp,
      last: c.recents?.length ? message(c.recents[0]) : null,
    }));
  }

  // Messages ascending by seq; before 0: the newest.
  async messages(uid, id, type, before, limit) {
    const answer = await this.call('POST', '/channel/messagesync', {
      login_uid: uid, channel_id: id, channel_type: type, start_message_seq: before,
      end_message_seq: 0, pull_mode: 0, limit, include: ['reactions'] });
    return (answer?.messages ?? []).map(message);
  }

  // channel: {login_uid, channel_id, channel_type}
  async updates(channel, cursor) {
    const answer = await this.call('POST', '/channel/messageupdates',
      { ...channel, update_cursor: cursor, include: ['reactions', 'reads'] });
    return { messages: answer.updates.map(message), reads: readPositions(answer),
      cursor: answer.next_update_cursor, more: answer.more, reset: answer.reset_required };
  }

  // Pairs of uid and seq. Very large groups have no receipts, which the server answers with 422.
  async reads(channel) {
    return readPositions(await this.call('POST', '/channel/reads', channel)
      .catch((error) => { if (error.status !== 422) throw error; }));
  }

  async search(uid, content, page) {
    const answer = await this.call('POST', '/plugins/wk.plugin.search/usersearch',
      { uid, payload: { content }, payload_types: [TEXT], page })
      .catch((error) => { throw error.status === 404 ? new Error(t('searchOff')) : error; });
    return { ...answer, messages: (answer.messages ?? []).map((m) =>
      ({ ...message(m), channelId: m.channel_id, channelType: m.channel_type })) };
  }

  clearUnread(uid, id, type) {
    return this.call('POST', '/conversations/setUnread',
      { uid, channel_id: id, channel_type: type, unread: 0 });
  }

  // Up to which message the other person of a chat has read; 0: not known.
  async readTo(uid, peer) {
    const [c] = await this.call('POST', '/conversation/syncByChannels',
      { uid: peer, channels: [{ channel_id: uid, channel_type: PERSON }], msg_count: 1 }) ?? [];
    return c?.readed_to_msg_seq ?? 0;
  }

  // A set of those who are.
  async online(uids) {
    const list = uids.length ? await this.call('POST', '/user/onlinestatus', uids) : [];
    return new Set((Array.isArray(list) ? list : []).map((one) => one.uid));
  }

  // The first 1000 and whether there are more.
  async members(id, type) {
    const query = new URLSearchParams({ channel_id: id, channel_type: type });
    const answer = await this.call('GET', `/channel/subscribers?${query}`);
    return { uids: answer?.subscribers ?? [], more: Boolean(answer?.more) };
  }

  // Whether anybody ever signed in, or was given a token to do so, by this name.
  async isKnown(uid) {
    const devices = await this.call('GET', `/user/devices?${new URLSearchParams({ uid })}`);
    return devices.length > 0;
  }

  joinGroup(id, uids) {
    return this.call('POST', '/channel/subscriber_add',
      { channel_id: id, channel_type: GROUP, subscribers: uids });
  }

  makeGroup(id, uids) {
    return this.call('POST', '/channel', { channel_id: id, channel_type: GROUP, subscribers: uids });
  }
}

// The account that answers here; '': there is none. Pages that come from elsewhere have no robot.
export async function robotUid() {
  try {
    const answer = await fetch('robot', { signal: AbortSignal.timeout(LIMIT_MS) });
    return (await answer.json()).uid ?? '';
  } catch {
    return '';
  }
}
