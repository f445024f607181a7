// Requests to the client API. This file knows no SDK, so apps on an EasySDK can use it alone.
import { Canceller, type HttpResponse, type Platform, fetchPlatform } from './platform.js';

const TIMEOUT_MS = 20_000;
const TRIES = 5;

export interface ApiOptions {
  /** Where the proxy publishes clientApi.addr, such as "https://chat.example.com/im". */
  url: string;
  uid: string;
  /** A function is called at first, and again whenever the server refuses its last token. */
  token: string | (() => string | Promise<string>);
  /** The device flag that the token was issued for. The default, 1, is web. */
  deviceFlag?: number;
  /** Makes the HTTP requests. The default uses `fetch`. */
  platform?: Platform;
  /** Replaces the global `fetch` for the client API, but not for uploads. */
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

export class ClientApi {
  /** X-WK-Content-Epoch of the latest response that had one. */
  epoch = '0';
  /** X-WK-Defaults of the latest response: the server's `defaults` if they are 0.7 or later, and otherwise empty. */
  defaults = '';
  readonly deviceFlag: number;
  private readonly platform: Platform;
  private current?: Promise<string>;

  constructor(private readonly options: ApiOptions) {
    this.deviceFlag = options.deviceFlag ?? 1;
    this.platform = options.platform && !options.fetch ? options.platform : fetchPlatform(options.fetch);
  }

  token(): Promise<string> {
    const { token } = this.options;
    this.current ??= Promise.resolve().then(() => (typeof token === 'string' ? token : token())).catch((error) => {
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
    const canceller = new Canceller();
    const timer = setTimeout(() => canceller.cancel(new Error(`no response in ${TIMEOUT_MS / 1000} s`)), TIMEOUT_MS);
    let response: HttpResponse;
    try {
      response = await canceller.request(this.platform, {
        url: url.replace(/\/+$/, '') + path,
        method: body ? 'POST' : 'GET',
        body,
        headers: {
          Authorization: `Bearer ${token}`,
          'Content-Type': 'application/json',
          'X-WK-Uid': encodeURIComponent(uid),
          'X-WK-Device-Flag': String(this.deviceFlag),
        },
      });
    } catch (error) {
      throw new ApiError(0, 'network', `${url} is unreachable, or clientApi.origins lacks this page: ${error}`);
    } finally {
      clearTimeout(timer);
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
    this.defaults = response.header('X-WK-Defaults') ?? '';
    return data;
  }
}
