// A user's one connection, in the service frame of the tab that holds it (line.ts).
//
// The chats that are in view share it as guests, and count the unread messages themselves. Without any, the hub connects by itself,
// and asks for the total whenever something arrives. It cannot read those messages, and does not need to.
import type { Guests } from './guests.js';
import { type FromService, REFUSALS_MAX, type Session, type Wire, type Wish } from './messages.js';
import { concat, CONNACK, CONNECT, DISCONNECT, EVENT, event, field, NO_PERSIST, number, packet, PING, PONG, Reader, readMessage, RECV, RECVACK,
  ROOM, SUCCESS, typeOf } from './packets.js';
import settings from 'wkim-config';

const [VERSION, WEB] = [5, 1];
const TICK_MS = 15_000;
const COUNT_GAP_MS = 1000; // That keeps a busy chat within the user's rate limit.
const POLL_MS = 60_000; // Hints can be lost.
const KICK_MS = 1500;
const AUTH_FAIL = 2;

const random = (): string => btoa(String.fromCharCode(...crypto.getRandomValues(new Uint8Array(32))));

/** A request to the client API. Its error has the `status`, if there was a response. */
export async function request<T>({ uid, token, deviceId = '' }: Session, path: string, body?: object): Promise<T> {
  const response = await fetch(`../${path}`, { method: body ? 'POST' : 'GET', body: JSON.stringify(body), signal: AbortSignal.timeout?.(TICK_MS),
    headers: { Authorization: `Bearer ${token}`, 'Content-Type': 'application/json', 'X-WK-Uid': encodeURIComponent(uid), 'X-WK-Device-Flag': `${WEB}`,
      'X-WK-Device-Id': encodeURIComponent(deviceId) } });
  const answer = await response.json();
  if (!response.ok) throw Object.assign(new Error(answer.msg), { status: response.status });
  return answer;
}

export class Hub {
  socket?: WebSocket;
  /** The private key of the chat that has opened the socket. Each guest makes the session's key from it and the CONNACK. */
  secret?: Uint8Array;
  connack?: Uint8Array;
  guests?: Guests;
  readonly uid: string;
  readonly post: (message: FromService) => void;
  /** It follows the device's id and a tab character. A login with the same id replaces a dead socket on the server. */
  readonly #id = random();
  readonly #ticks = setInterval(() => this.#tick(), TICK_MS);
  /** Each waits for the PONG to its PING. */
  readonly #pings: (() => void)[] = [];
  #wish?: Wish;
  /** The token that the socket has shown. */
  #token?: string;
  #kick?: ReturnType<typeof setTimeout>;
  #countedAt = 0;
  #failures = 0;
  #refusals = 0;
  #isStale = true;
  #isSilent = false;
  #isKicked = false;
  #connecting?: ReturnType<typeof setTimeout>;
  #counting?: ReturnType<typeof setTimeout>;

  constructor(uid: string, post: (message: FromService) => void) {
    this.uid = uid;
    this.post = post;
  }

  /** Without a wish, the hub ends. */
  want(wish?: Wish): void {
    this.#wish = wish;
    if (wish) return this.decide();
    clearInterval(this.#ticks);
    this.#drop();
    return this.guests?.closeAll();
  }

  /** Call it when a guest has gone. */
  decide(isStale = false): void {
    const wish = this.#wish;
    this.#isStale ||= isStale;
    if (!wish) return;
    const hasGuests = Boolean(this.guests?.size);
    // A connected browser gets no push notifications.
    if (!hasGuests && this.#isAway) this.#drop();
    else if (!hasGuests && !wish.expectsChat && !this.socket && !this.#isKicked) this.#connectAlone();
    if (!this.#isStale || !this.#counts) return;
    if (this.#counting === undefined) this.#counting = setTimeout(() => this.#count(), Date.now() - this.#countedAt < COUNT_GAP_MS ? COUNT_GAP_MS : 0);
  }

  connect(address: string, publicKey: string, secret?: Uint8Array): void {
    this.#drop();
    const socket = this.socket = new WebSocket(address);
    let rest = concat();
    [this.secret, this.#isKicked, socket.binaryType] = [secret, false, 'arraybuffer'];
    socket.onopen = () => this.send(packet(CONNECT, 0, [VERSION, WEB], field(`${this.#wish?.deviceId}\t${this.#id}`), field(this.uid),
      field(this.#token = this.#wish?.token ?? ''), number(Date.now(), 8), field(publicKey)));
    socket.onclose = () => this.#lose();
    socket.onmessage = ({ data }) => {
      this.#isSilent = false;
      rest = concat(rest, new Uint8Array(data));
      for (let end; this.socket === socket && rest.length && (end = new Reader(rest).end) <= rest.length; rest = rest.subarray(end)) {
        this.#take(rest.slice(0, end));
      }
    };
  }

  send(data: Uint8Array): void {
    if (this.socket?.readyState === WebSocket.OPEN) this.socket.send(data as Uint8Array<ArrayBuffer>);
  }

  ping(onPong: () => void): void {
    this.#pings.push(onPong);
    this.send(concat([PING << 4]));
  }

  down(to: string[], wire: Wire): void {
    if (to.length) this.post({ type: 'down', uid: this.uid, to, wire });
  }

  get #isAway(): boolean {
    return Boolean(settings.push) && !this.#wish?.isVisible;
  }

  get #counts(): boolean {
    return this.#wish?.expectsChat === false && !this.guests?.isLively;
  }

  #drop(): void {
    const { socket } = this;
    if (socket) socket.onclose = socket.onmessage = null;
    socket?.close();
    clearTimeout(this.#kick);
    this.socket = this.secret = this.connack = this.#kick = undefined;
    this.#pings.length = 0;
    this.#isSilent = false;
  }

  #lose(): void {
    this.#drop();
    this.#failures++;
    this.guests?.closeAll();
    this.decide();
  }

  // Before each connection but the first, the app is asked whether its user is still the same.
  #connectAlone(): void {
    const failures = this.#failures;
    if (this.#connecting) return;
    if (failures) this.post({ type: 'renew', uid: this.uid });
    this.#connecting = setTimeout(async () => {
      const route = await this.#ask<{ ws_addr: string; wss_addr: string }>('route');
      this.#connecting = undefined;
      if (this.socket || !this.#wish || this.#isAway) return;
      try {
        this.connect((route?.wss_addr || route?.ws_addr) ?? 'none:', random());
      } catch {
        this.#lose(); // There is no address, or the browser refuses it. The total is still polled.
      }
    }, failures && Math.min(30, 2 ** (failures - 1)) * (1000 + Math.random() * 250));
  }

  async #ask<T>(path: string, body?: object): Promise<T | undefined> {
    const [{ uid }, wish] = [this, this.#wish];
    try {
      const answer = wish && await request<T>(wish, path, body);
      this.#refusals = 0;
      return answer;
    } catch (error) {
      const { status, message: why } = error as Error & { status?: number };
      if (status === 401 && wish?.token === this.#wish?.token) this.post(++this.#refusals > REFUSALS_MAX ? { type: 'refused', uid, why } : { type: 'renew', uid });
      return undefined;
    }
  }

  async #count(): Promise<void> {
    [this.#isStale, this.#countedAt] = [false, Date.now()];
    const answer = this.#counts ? await this.#ask<{ total: number }>('conversations/unread', {}) : undefined;
    this.#counting = undefined;
    if (answer && this.#counts) this.post({ type: 'total', uid: this.uid, total: answer.total });
    if (answer) this.decide();
    else this.#isStale = true; // The next tick or connection asks again.
  }

  #tick(): void {
    const { socket } = this;
    if (socket && this.#isSilent && !socket.bufferedAmount) this.#lose();
    else if (socket) this.#isSilent = true;
    if (this.connack) this.ping(() => undefined);
    this.guests?.expire();
    this.decide(!this.connack || Date.now() - this.#countedAt >= POLL_MS);
  }

  #take(data: Uint8Array): void {
    const [type, reader] = [typeOf(data), new Reader(data)];
    if (type === PONG) return this.#pings.shift()?.();
    if (type === DISCONNECT) return this.#kicked(data);
    const reason = type === CONNACK && reader.bytes()[(data[0] & 1) + 8];
    if (reason === AUTH_FAIL && this.#failures < REFUSALS_MAX) return this.#lose();
    if (reason === SUCCESS) {
      [this.connack, this.#failures] = [data, 0];
      this.send(event('message_updates.enable', { enabled: true, changes: true, positions: true }));
    } else if (type === RECV) {
      const { channelType, numbers } = readMessage(data);
      // No server awaits a RECVACK for a viewer's copy of a room's message.
      if (channelType !== ROOM || data[0] & 14) this.send(packet(RECVACK, data[0] & 7, numbers));
    }
    this.guests?.take(data);
    if (type === CONNACK && !this.connack) return this.#lose();
    return this.decide(type === CONNACK || (type === RECV && !(data[0] & NO_PERSIST)) || (type === EVENT && Boolean(reader.field()) && /_updated$/.test(reader.text())));
  }

  // Asking the app for a token can itself end the connection that has the old one. The new token arrives before that, or soon after.
  #kicked(data: Uint8Array): void {
    const isReplaced = /other device|其他设备/.test(new TextDecoder().decode(data));
    if (isReplaced && this.#token !== this.#wish?.token) return this.#lose();
    if (isReplaced && (!this.#kick || this.#wish?.isAsking)) {
      (this.socket as WebSocket).onclose = null;
      return void (this.#kick = setTimeout(() => this.#kicked(data), KICK_MS));
    }
    this.#isKicked = true;
    this.guests?.take(data);
    return this.#lose();
  }
}
