// The only file that knows the SDK. It turns easyjssdk into a link with states and plain objects, and
// adds what a page needs beyond it: an address that is asked for again before every attempt, retries
// without an end, and messages that wait until there is a connection.
import { WKIM, WKIMDeviceFlag, WKIMEvent } from 'easyjssdk';
import { describe, TEXT } from './content.js';

const CONNECT_LIMIT_MS = 15000;
const RETRY_MAX_S = 30;
const SENT = 1;
const KICKED = 12;
// Reasons that pass: a server that is starting or busy, another node.
const PASSING = [14, 15, 17, 18, 22];

function received(m) {
  return {
    no: m.clientMsgNo ?? m.messageId,
    id: m.messageId,
    seq: m.messageSeq,
    from: m.fromUid,
    channelId: m.channelId,
    channelType: m.channelType,
    at: m.timestamp,
    counts: Boolean(m.header?.redDot) && !m.header.syncOnce,
    stream: m.setting?.stream ? { text: '', done: false, whole: true } : undefined,
    ...describe(m.payload),
  };
}

// crypto.randomUUID is missing where a page came over http from another machine.
export function newNumber() {
  return [...crypto.getRandomValues(new Uint8Array(16))]
    .map((b) => b.toString(16).padStart(2, '0')).join('');
}

export class Link {
  // address: async () => WebSocket address, asked before every attempt.
  // onState({state, reason, seconds}): connecting | online | waiting | kicked | failed
  // onMessage(message), onEvent({no, type, key, payload}), onAck({no, id, seq, reason}), onProblem(error)
  // onUpdate({channelId, channelType, contentChanged}): the channel's update cursor has news
  constructor({ uid, token, address, ...tell }) {
    this.user = { uid, token, deviceFlag: WKIMDeviceFlag.Web };
    this.address = address;
    this.tell = tell;
    this.attempts = 0;
    this.running = false;
    this.packets = new Map(); // by number: what the server has not accepted yet, in order
  }

  start() {
    this.running = true;
    this.attempts = 0;
    this.connect();
  }

  stop() {
    this.running = false;
    this.drop();
  }

  retryNow() {
    if (this.state !== 'waiting') return;
    this.attempts = 0;
    this.connect();
  }

  // Forgets the connection first: what it still says is nobody's any more.
  drop() {
    clearTimeout(this.timer);
    const im = this.im;
    this.im = null;
    im?.destroy();
  }

  setState(state, more) {
    this.state = state;
    this.tell.onState({ state, ...more });
  }

  async connect() {
    this.drop();
    this.setState('connecting');
    const timer = this.timer = setTimeout(() => this.lost(), CONNECT_LIMIT_MS);
    const current = () => this.running && this.timer === timer;
    try {
      const address = await this.address().catch((error) => { this.say(error); throw error; });
      if (!current()) return;
      const im = this.im = this.client(address);
      await im.connect();
      if (!current()) return;
      clearTimeout(timer);
      this.attempts = 0;
      im.sendNotification('event', { type: 'message_updates.enable', data: '{"enabled":true}' });
      this.setState('online');
      for (const packet of this.packets.values()) if (!packet.given) this.transmit(packet);
    } catch (error) {
      if (!current()) return;
      // The server's refusals have a reason code; everything else is a loss.
      if (error.code > 0 && !PASSING.includes(error.code)) this.end('failed', error.code);
      else this.lost();
    }
  }

  client(address) {
    const im = WKIM.init(address, { ...this.user }, { singleton: false });
    const when = (name, action) => im.on(name, (what) => { if (this.im === im) action(what); });
    when(WKIMEvent.Message, (m) => this.tell.onMessage(received(m)));
    when(WKIMEvent.CustomEvent, ({ type, data }) => {
      if (type === 'message_updated' || type === 'channel_updated')
        this.tell.onUpdate({ channelId: data.channel_id, channelType: data.channel_type,
          contentChanged: type === 'message_updated' });
      else this.tell.onEvent({ type, no: data?.client_msg_no, key: data?.event_key, payload: data?.payload });
    });
    when(WKIMEvent.Disconnect, ({ reasonCode }) => {
      if (reasonCode) this.end('kicked', reasonCode);
      else this.lost();
    });
    when(WKIMEvent.Reconnecting, () => this.lost());
    return im;
  }

  // Who is signed out by the server stays out until somebody says otherwise.
  end(state, reason = KICKED) {
    this.stop();
    this.setState(state, { reason });
  }

  // Once: that the next attempts fail as well is told by the state.
  say(error) {
    if (this.running && this.attempts === 0) this.tell.onProblem(error);
  }

  lost() {
    if (!this.running || this.state === 'waiting') return;
    this.drop();
    const seconds = Math.min(RETRY_MAX_S, 2 ** this.attempts++) * (0.75 + Math.random() / 2);
    this.setState('waiting', { seconds });
    this.timer = setTimeout(() => this.connect(), seconds * 1000);
  }

  // Sends the text now, or as soon as there is a connection. Its number identifies it.
  send(channelId, channelType, text) {
    const packet = { no: newNumber(), channelId, channelType, text };
    this.packets.set(packet.no, packet);
    if (this.state === 'online') this.transmit(packet);
    return packet.no;
  }

  // The same number again: the server stores it once, whatever became of the first try.
  resend(no) {
    const packet = this.packets.get(no);
    if (!packet) return;
    packet.given = false;
    if (this.state === 'online') this.transmit(packet);
  }

  giveUp(no) {
    const packet = this.packets.get(no);
    if (packet) packet.given = true;
  }

  async transmit({ no, channelId, channelType, text }) {
    const im = this.im;
    try {
      const ack = await im.send(channelId, channelType, { type: TEXT, content: text }, { clientMsgNo: no });
      if (ack.reasonCode === SENT) this.packets.delete(no);
      else this.giveUp(no);
      this.tell.onAck({ no, id: ack.messageId, seq: ack.messageSeq, reason: ack.reasonCode });
    } catch (error) {
      // Without an answer it goes out again with the next connection.
      if (error instanceof Error) return;
      this.giveUp(no);
      this.tell.onAck({ no, reason: error.code ?? 0 });
    }
  }
}
