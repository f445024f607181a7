// Keeps the SDK connected. On its own, it gives up on a busy node and never renews its token.
import type * as wk from 'wukongimjssdk';
import { ApiError, backoffMs, followSocket, renewToken } from './api.js';
import { fromBase64, toText } from './bytes.js';
import type { ConnectionState, Context } from './context.js';
import type { Liveness } from './liveness.js';
import { eventFrame } from './packets.js';
import { Silence, seconds } from './silence.js';

const CONNECT_MS = 25_000;
const [AUTH_FAIL, BANNED] = [2, 19];
// After AUTH_FAIL, the request to /route renews the token, or ends the attempts.
const RETRIED_REASONS = [0, AUTH_FAIL, 14, 15, 17, 18, 22];
const TIMER_MS_MAX = 2 ** 31 - 1;

/** The claim `exp` of a JWT in milliseconds, or NaN. */
function expiryOf(token = ''): number {
  try {
    const claims = token.split('.')[1].replace(/-/g, '+').replace(/_/g, '/');
    return (JSON.parse(toText(fromBase64(claims))) as { exp: number }).exp * 1000;
  } catch {
    return NaN;
  }
}

export class Connection {
  private readonly manager: wk.ConnectManager;
  private link?: ConnectionState;
  /** Until the next attempt, or while online until the token is renewed. */
  private timer?: ReturnType<typeof setTimeout>;
  /** From the opening of a socket until its CONNACK. The steps before it have their own limits. */
  private opening?: Silence;
  private failures = 0;
  private tokenRefused = false;
  /** The text of the packet being handled, if that is a DISCONNECT. The SDK passes on only its code. */
  private farewell?: string;
  /** The address of the last attempt, or at first the app's. Any failure or loss of the connection drops it. */
  private address?: string;
  /** The attempt has gone to that address without asking /route, which is the only request that needs a second connection. */
  private isShortcut = false;

  constructor(private readonly context: Context, private readonly liveness: Liveness, private readonly wsUrl?: string) {
    this.manager = context.im.connectManager;
    this.address = wsUrl;
    const listener = (status: wk.ConnectStatus, reason?: number): void => this.statusChanged(status, reason ?? 0);
    this.manager.addConnectStatusListener(listener);
    context.replace(context.im.config.provider, 'connectAddrCallback', (open) => void this.attempt(open));
    context.replace(this.manager, 'reConnect', () => this.retry());
    const { proto } = context.im.config;
    const decode = proto.decode.bind(proto);
    context.replace(proto, 'decode', (data) => {
      const packet = decode(data);
      this.farewell = packet instanceof context.sdk.DisconnectPacket ? packet.reason : undefined;
      return packet;
    });
    this.keepDeviceId();
    this.hideFailedShortcuts();
    this.shareSocket();
    context.onClose(() => {
      clearTimeout(this.timer);
      this.opening?.stop();
      this.manager.removeConnectStatusListener(listener);
      this.manager.disconnect();
    });
    this.followBrowser();
  }

  /** The network may have changed: tests an open connection, and otherwise tries again without waiting. */
  check(): void {
    if (this.context.closed || !this.manager.needReconnect || !this.link) return;
    if (this.manager.connected()) return this.liveness.probe();
    this.address = undefined;
    this.manager.onlyDisconnect(); // An attempt that is under way may hang on the old network.
    this.manager.connect();
  }

  // The SDK tells no listener of a socket that it closes itself.
  private shareSocket(): void {
    const { context, manager } = this;
    const onlyDisconnect = manager.onlyDisconnect.bind(manager);
    followSocket(context.api, () => manager.connected(), context.socketRequests);
    context.replace(manager, 'onlyDisconnect', () => {
      context.socketRequests?.end();
      onlyDisconnect();
    });
  }

  // A stale address or token is no news for the app: /route replaces it, or names the fault.
  private hideFailedShortcuts(): void {
    const { manager } = this;
    const notify = manager.notifyConnectStatusListeners.bind(manager);
    this.context.replace(manager, 'notifyConnectStatusListeners', (...news) => {
      if (manager.connected()) this.isShortcut = false;
      if (!this.isShortcut) return notify(...news);
      manager.needReconnect = true;
      return this.retry();
    });
  }

  // The SDK makes up a new one for each socket. The server would then count a dead socket toward the user's limit for
  // minutes, whereas a login with the same id replaces it. The tabs of one device must not replace each other, so the
  // SDK's id follows the device's, which ends at the tab character.
  private keepDeviceId(): void {
    const { context, context: { sdk, im: { config: { proto } } } } = this;
    const encode = proto.encode.bind(proto);
    const device = context.api.deviceId ? `${context.api.deviceId}\t` : '';
    let deviceID: string | undefined;
    context.replace(proto, 'encode', (packet) => {
      if (packet instanceof sdk.ConnectPacket) packet.deviceID = deviceID ??= device + packet.deviceID;
      return encode(packet);
    });
  }

  // "offline" ends nothing by itself, because a server on the same machine or LAN can still be reached.
  private followBrowser(): void {
    if (typeof addEventListener !== 'function') return;
    const probe = (): void => this.liveness.probe();
    for (const [name, listener] of Object.entries({ online: () => this.check(), offline: probe, visibilitychange: probe })) {
      addEventListener(name, listener);
      this.context.onClose(() => removeEventListener(name, listener));
    }
  }

  private wait(timeout?: () => void, ms?: number): void {
    clearTimeout(this.timer);
    this.opening?.stop();
    this.timer = timeout && setTimeout(timeout, ms);
  }

  private enter(next: ConnectionState, timeout?: () => void, ms?: number): void {
    this.wait(timeout, ms);
    this.link = next;
    this.context.emit('connection', next);
  }

  // The server closes the connection a minute after the JWT's `exp`. By then the next token is at hand.
  private enterOnline(): void {
    const { api, im, serverTime } = this.context;
    const ms = expiryOf(im.config.token) - serverTime();
    this.enter({ state: 'online' }, ms < TIMER_MS_MAX ? () => renewToken(api) : undefined, Math.max(0, ms));
  }

  private async attempt(open: (address: string) => void): Promise<void> {
    const { api, im } = this.context;
    const link: ConnectionState = { state: 'connecting' };
    const known = this.context.socketRequests && this.address;
    this.manager.onlyDisconnect();
    this.isShortcut = Boolean(known);
    this.enter(link);
    const current = (): boolean => this.link === link && this.manager.needReconnect && !this.context.closed;
    try {
      const address = known || await this.route();
      const token = await api.token();
      if (!current()) return;
      this.address = address;
      im.config.token = token;
      this.opening = new Silence((ms) => {
        if (current()) this.failed(new ApiError(0, 'network', `the WebSocket at ${address} has not answered for ${seconds(ms)}`));
      }).allow(CONNECT_MS);
      open(address);
    } catch (error) {
      if (current()) this.failed(error);
    }
  }

  private async route(): Promise<string> {
    const route = await this.context.api.get<{ ws_addr: string; wss_addr: string }>('/route', {}, 1);
    const address = this.wsUrl || route.wss_addr || route.ws_addr;
    if (!address) throw new Error('/route names no WebSocket address: set external.wssAddr');
    return address;
  }

  private failed(error: unknown): void {
    this.isShortcut = false;
    if (this.failures === 0) this.context.emit('error', error);
    if (error instanceof ApiError && error.status === 401) this.end('failed', AUTH_FAIL);
    else if (error instanceof ApiError && error.code === 'user_banned') this.end('failed', BANNED);
    else this.retry();
  }

  /** `reason` is that of a refusal. */
  private retry(reason: number = 0): void {
    if (!this.manager.needReconnect || this.link?.state === 'waiting') return;
    const wasConnected = this.manager.connected();
    const again = (): unknown => this.manager.needReconnect && this.manager.connect();
    this.address = undefined;
    this.manager.onlyDisconnect();
    if (this.isShortcut) return this.wait(again, 0);
    const ms = backoffMs(this.failures++);
    this.enter({ state: 'waiting', seconds: ms / 1000, ...reason > 0 && { reason } }, again, ms);
    // The SDK tells its own listeners only of a socket that the other side has closed.
    if (wasConnected && !this.context.closed) this.manager.notifyConnectStatusListeners(0);
  }

  private end(state: 'kicked' | 'failed', reason: number): void {
    this.manager.needReconnect = false;
    this.address = undefined;
    this.enter({ state, reason, ...state === 'kicked' && this.farewell && { text: this.farewell } });
  }

  private statusChanged(status: wk.ConnectStatus, reason: number): void {
    const { Connected, ConnectFail, ConnectKick } = this.context.sdk.ConnectStatus;
    const { socketRequests } = this.context;
    socketRequests?.end();
    if (status === Connected) {
      this.failures = 0;
      this.tokenRefused = false;
      const wishes = { enabled: true, changes: true, positions: true, requests: socketRequests && true };
      this.manager.send(eventFrame('message_updates.enable', JSON.stringify(wishes)));
      if (this.manager.connected()) socketRequests?.asked(); // An earlier listener may have disconnected.
      this.enterOnline();
    } else if (status === ConnectFail || status === ConnectKick) {
      this.manager.needReconnect = RETRIED_REASONS.includes(reason) && !(reason === AUTH_FAIL && this.tokenRefused);
      this.tokenRefused = reason === AUTH_FAIL;
      if (this.manager.needReconnect) this.retry(reason);
      else this.end(status === ConnectKick ? 'kicked' : 'failed', reason);
    }
  }
}
