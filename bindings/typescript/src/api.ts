// Requests to the client API. This file knows no SDK, so apps on an EasySDK can use it alone.
import { type HttpResponse, type Platform, fetchPlatform } from './platform.js';
import { Requests, type Unanswered } from './requests.js';
import { Patience, SILENCE_MS, answered, seconds } from './silence.js';

const TRIES = 5;
const DEVICE_ID_BYTES_MAX = 128;

export interface ApiOptions {
  /** Where the proxy publishes clientApi.addr, such as "https://chat.example.com/im". */
  url: string;
  uid: string;
  /** A function is called at first, and again whenever its last token expires or is refused, or the function does not answer. */
  token: string | (() => string | Promise<string>);
  /** The device flag that the token was issued for. The default, 1, is web. */
  deviceFlag?: number;
  /** Names this device, as the back-end did when it registered the token. It has up to 128 bytes, and no control characters. */
  deviceId?: string;
  /** Makes the HTTP requests. The default uses `fetch`. With one, no request goes through the WebSocket. */
  platform?: Platform;
  /** Replaces the global `fetch` for the client API, but not for uploads. With one, no request goes through the WebSocket. */
  fetch?: (url: string, init: RequestInit) => Promise<Response>;
}

/** A failed request. `status` is 0 if there was no response. */
export class ApiError extends Error {
  constructor(readonly status: number, readonly code: string, message: string) {
    super(message);
    this.name = 'ApiError';
  }

  get temporary(): boolean {
    const conflict = this.status === 409 && this.code === 'upload_failed'; // S3: concurrent writes of one object
    return this.status === 0 || this.status >= 500 || this.code === 'rate_limited' || conflict;
  }
}

/** For a function that the app has passed, such as `token`. */
export function noAnswer(what: string, ms: number): ApiError {
  return new ApiError(0, 'no_answer', `${what} has not answered for ${seconds(ms)}`);
}

function networkError(url: string, path: string, { begun, silentMs, error }: Unanswered): ApiError {
  const route = url + path.split('?')[0];
  if (silentMs !== undefined) {
    return new ApiError(0, 'network', begun ? `the response of ${route} has stalled for ${seconds(silentMs)}` : `${route} has not answered for ${seconds(silentMs)}`);
  }
  return new ApiError(0, 'network', begun ? `the response of ${route} broke off: ${error}` : `${url} is unreachable, or clientApi.origins lacks this page: ${error}`);
}

/** Grows from about a second to about 30, with jitter so that clients do not return together. */
export function backoffMs(failures: number): number {
  return Math.min(30, 2 ** failures) * (1000 + Math.random() * 250);
}

/** Lets the server recognise a repeated request. */
export function requestId(): string {
  return [Date.now(), Math.random(), Math.random()].map((n) => n.toString(36)).join('');
}

export function succeeded({ status }: HttpResponse): boolean {
  return status >= 200 && status < 300;
}

/** Errors that last until the operator upgrades the cluster. Their status and code are those of a temporary one. */
const upgradeNeeded = new WeakSet<ApiError>();

/** Repeats an idempotent action after temporary failures. */
export async function retrying<T>(action: () => Promise<T>, tries: number = TRIES): Promise<T> {
  for (let failures = 0; ; failures++) {
    try {
      return await action();
    } catch (error) {
      if (failures + 1 >= tries || !(error instanceof ApiError && error.temporary) || upgradeNeeded.has(error)) throw error;
    }
    await new Promise((resolve) => setTimeout(resolve, backoffMs(failures)));
  }
}

interface WantedToken {
  token: Promise<string>;
  given: boolean;
  give(token: string): void;
}

function wantedToken(): WantedToken {
  const wanted = { given: false } as WantedToken;
  wanted.token = new Promise((resolve) => {
    wanted.give = (token) => {
      wanted.given = true;
      resolve(token);
    };
  });
  return wanted;
}

/** The server would take a tab for the end of the id, and trims the id under which it stores a token. */
function checkDeviceId(id: unknown): void {
  const isText = typeof id === 'string' && id !== '' && id === id.trim() && ![...id].some((sign) => sign < ' ' || sign === '\x7f');
  if (isText && unescape(encodeURIComponent(id)).length <= DEVICE_ID_BYTES_MAX) return;
  throw new TypeError(`deviceId must be a text of 1 to ${DEVICE_ID_BYTES_MAX} bytes, without control characters or blanks at its ends`);
}

const requestsOf = new WeakMap<ClientApi, Requests>();

/** Lets the owner of a socket say whether the server is there, and carry the requests. */
export function followSocket(api: ClientApi, connected: () => boolean, carrier?: Platform): void {
  const requests = requestsOf.get(api) as Requests;
  requests.reachable = connected;
  requests.platform = carrier ?? requests.platform;
}

const renewalOf = new WeakMap<ClientApi, () => Promise<void>>();

/** Fetches the next token while requests still use the last one. After a failure, the first 401 asks again. */
export function renewToken(api: ClientApi): void {
  renewalOf.get(api)?.().catch(() => undefined);
}

const signInOf = new WeakMap<ClientApi, () => void>();

/** The listener is called when the server has accepted another token than the last one. */
export function followSignIns(api: ClientApi, listener: () => void): void {
  signInOf.set(api, listener);
}

export class ClientApi {
  /** X-WK-Content-Epoch of the latest response that had one. */
  epoch = '0';
  readonly deviceFlag: number;
  readonly deviceId?: string;
  private readonly requests: Requests;
  private current?: Promise<string>;
  private accepted?: string;
  private readonly tokenPatience = new Patience();
  /** Gets the first token that any call of the function gives. A call that was given up may be waiting for the user. */
  private wanted?: WantedToken;

  constructor(private readonly options: ApiOptions) {
    if (options.deviceId !== undefined) checkDeviceId(options.deviceId);
    this.deviceFlag = options.deviceFlag ?? 1;
    this.deviceId = options.deviceId;
    this.requests = new Requests(options.platform && !options.fetch ? options.platform : fetchPlatform(options.fetch));
    requestsOf.set(this, this.requests);
    renewalOf.set(this, () => this.renew());
  }

  token(): Promise<string> {
    const { token } = this.options;
    this.current ??= (typeof token === 'string' ? Promise.resolve(token) : this.askForToken(token)).catch((error) => {
      this.current = undefined;
      throw error;
    });
    return this.current;
  }

  post<T = unknown>(path: string, body: object = {}, tries?: number): Promise<T> {
    return retrying(() => this.authorized<T>(path, JSON.stringify(body)), tries);
  }

  get<T = unknown>(path: string, query: Record<string, string | number> = {}, tries?: number): Promise<T> {
    const pairs = Object.entries(query).map(([name, value]) => `${name}=${encodeURIComponent(value)}`);
    return retrying(() => this.authorized<T>(pairs.length ? `${path}?${pairs.join('&')}` : path), tries);
  }

  private async renew(): Promise<void> {
    const [{ token }, used] = [this.options, this.current];
    if (typeof token === 'string') return;
    const fresh = await this.askForToken(token);
    if (this.current === used) this.current = Promise.resolve(fresh);
  }

  private async askForToken(ask: () => string | Promise<string>): Promise<string> {
    const { tokenPatience: patience, tokenPatience: { rounds } } = this;
    const [wanted, startedAt] = [this.wanted ??= wantedToken(), Date.now()];
    if (!wanted.given) {
      const call = Promise.resolve().then(() => ask()).then((token) => {
        patience.heard(Date.now() - startedAt);
        wanted.give(token);
      });
      await answered(Promise.race([wanted.token, call]), rounds * SILENCE_MS, (ms) => {
        patience.ranOut(rounds);
        return noAnswer("the app's function `token`", ms);
      });
    }
    this.wanted = undefined;
    return wanted.token;
  }

  private async authorized<T>(path: string, body?: string): Promise<T> {
    const used = this.token();
    try {
      return await this.send<T>(await used, path, body);
    } catch (error) {
      if (!(error instanceof ApiError && error.status === 401) || typeof this.options.token === 'string') throw error;
      if (this.current === used) this.current = undefined; // Concurrent requests share one renewal.
      return this.send<T>(await this.token(), path, body);
    }
  }

  private async send<T>(token: string, path: string, body?: string): Promise<T> {
    const { url, uid } = this.options;
    let response: HttpResponse;
    try {
      response = await this.requests.make({
        url: url.replace(/\/+$/, '') + path,
        method: body ? 'POST' : 'GET',
        body,
        headers: {
          Authorization: `Bearer ${token}`,
          'Content-Type': 'application/json',
          'X-WK-Uid': encodeURIComponent(uid),
          'X-WK-Device-Flag': String(this.deviceFlag),
          ...this.deviceId && { 'X-WK-Device-Id': encodeURIComponent(this.deviceId) },
        },
      });
    } catch (error) {
      throw networkError(url, path, error as Unanswered);
    }
    let data;
    try {
      data = JSON.parse(response.body);
    } catch {
      // A proxy's error page, or a response that was cut off.
    }
    if (!succeeded(response)) {
      const error = new ApiError(data?.status ?? response.status, data?.code ?? 'http_error',
        data?.msg ?? `${path}: HTTP ${response.status}`);
      if (response.header('X-WK-Upgrade-Needed')) upgradeNeeded.add(error);
      throw error;
    }
    if (data === undefined) throw new ApiError(0, 'network', `the response of ${url}${path} is not JSON`);
    this.epoch = response.header('X-WK-Content-Epoch') ?? this.epoch;
    if (token !== this.accepted) signInOf.get(this)?.();
    this.accepted = token;
    return data;
  }
}
