// All that the adapter needs beyond ECMAScript and timers. The SDK opens the WebSocket itself.

/** A Blob or File, or an object like it where there are none. */
export interface FileData {
  readonly size: number;
  readonly type: string;
  arrayBuffer(): Promise<ArrayBuffer>;
}

export interface HttpRequest {
  url: string;
  method: 'GET' | 'POST' | 'PUT';
  headers: Record<string, string>;
  body?: string | FileData;
}

export interface HttpResponse {
  status: number;
  body: string;
  header(name: string): string | null | undefined;
}

export interface Platform {
  /**
   * Resolves with a response of any status. Pass `onAbort` a function that cancels the request, if you can.
   * An upload has `onProgress`. Call it with the bytes that have been sent so far, if you can tell.
   * A request to the client API has `onReceived`. Call it whenever a part of the response arrives, if you can tell.
   */
  request(request: HttpRequest, onAbort: (abort: () => void) => void, onProgress?: (sent: number) => void,
    onReceived?: () => void): Promise<HttpResponse>;
}

const COUNTED_BYTES = 16 << 10;

export function isBlob(file: unknown): file is Blob {
  return typeof Blob !== 'undefined' && file instanceof Blob;
}

/** React Native's Blob has no `arrayBuffer`. */
export async function readFile(file: FileData): Promise<ArrayBuffer> {
  if (typeof file.arrayBuffer === 'function' || typeof FileReader === 'undefined') return file.arrayBuffer();
  return new Promise((resolve, reject) => {
    const reader = new FileReader();
    reader.onload = () => resolve(reader.result as ArrayBuffer);
    reader.onerror = reader.onabort = () => reject(reader.error ?? new Error('the read was aborted'));
    reader.readAsArrayBuffer(file as Blob);
  });
}

/** A browser's `fetch` does not tell how an upload goes. */
function uploadByXhr({ url, method, headers }: HttpRequest, body: Blob | ArrayBuffer, onAbort: (abort: () => void) => void,
  onProgress: (sent: number) => void): Promise<HttpResponse> {
  return new Promise((resolve, reject) => {
    const xhr = new XMLHttpRequest();
    xhr.open(method, url);
    Object.entries(headers).forEach(([name, value]) => xhr.setRequestHeader(name, value));
    if (xhr.upload) xhr.upload.onloadstart = xhr.upload.onprogress = ({ loaded }) => onProgress(loaded);
    xhr.onload = () => resolve({ status: xhr.status, body: xhr.responseText, header: (name) => xhr.getResponseHeader(name) });
    xhr.onerror = xhr.onabort = xhr.ontimeout = () => reject(new Error('the request failed'));
    xhr.send(body);
    onAbort(() => xhr.abort());
  });
}

/** Node.js reads a Blob through its `stream`, as fast as the socket takes it. A stream as the body would lack a length. */
function counting(body: Blob | ArrayBuffer, onProgress: (sent: number) => void): Blob | ArrayBuffer {
  if (typeof Blob === 'undefined' || typeof ReadableStream === 'undefined') return body;
  const blob = isBlob(body) ? body : new Blob([body]);
  const stream = (): ReadableStream<Uint8Array> => {
    const reader = blob.stream().getReader();
    let [rest, sent] = [new Uint8Array(0), 0];
    return new ReadableStream({
      async pull(controller) {
        onProgress(sent);
        while (!rest.length) {
          const { done, value } = await reader.read();
          if (done) return controller.close();
          rest = value;
        }
        const chunk = rest.slice(0, COUNTED_BYTES);
        [rest, sent] = [rest.subarray(chunk.length), sent + chunk.length];
        controller.enqueue(chunk);
      },
      cancel: (reason) => reader.cancel(reason),
    }, { highWaterMark: 0 });
  };
  return Object.assign(new Blob([blob], { type: blob.type }), { stream });
}

export async function readText(stream: ReadableStream<Uint8Array>, onReceived?: () => void): Promise<string> {
  const [reader, decoder] = [stream.getReader(), new TextDecoder()];
  for (let text = ''; ;) {
    onReceived?.();
    const { done, value } = await reader.read();
    if (done) return text + decoder.decode();
    text += decoder.decode(value, { stream: true });
  }
}

/** React Native's `fetch` has no streams, and gives a response only when it is complete. */
function textOf(response: Response, onReceived?: () => void): Promise<string> {
  if (!onReceived || typeof response.body?.getReader !== 'function' || typeof TextDecoder === 'undefined') return response.text();
  return readText(response.body, onReceived);
}

/** For browsers, Node.js and React Native. */
export function fetchPlatform(custom?: (url: string, init: RequestInit) => Promise<Response>): Platform {
  if (!custom && typeof fetch === 'undefined') {
    throw new TypeError('there is no fetch here: pass the option platform, such as uniPlatform(uni.request)');
  }
  return {
    async request(request, onAbort, onProgress, onReceived) {
      const { url, method, headers, body: given } = request;
      const controller = typeof AbortController === 'undefined' ? undefined : new AbortController();
      onAbort(() => controller?.abort());
      let body = typeof given !== 'object' || isBlob(given) ? given : await readFile(given);
      if (onProgress && typeof body === 'object') {
        if (typeof XMLHttpRequest !== 'undefined') return uploadByXhr(request, body, onAbort, onProgress);
        body = counting(body, onProgress);
      }
      const response = await (custom ?? fetch)(url, { method, headers, body, signal: controller?.signal });
      return { status: response.status, body: await textOf(response, onReceived), header: (name) => response.headers.get(name) };
    },
  };
}

/** Alipay and DingTalk say `status` and `headers`. */
interface UniResponse {
  statusCode?: number;
  status?: number;
  data?: unknown;
  header?: Record<string, unknown>;
  headers?: Record<string, unknown>;
}

function fromUni({ statusCode, status = 0, data = '', headers = {}, header = headers }: UniResponse): HttpResponse {
  return {
    status: statusCode ?? status,
    body: typeof data === 'string' ? data : JSON.stringify(data),
    header: (name) => Object.entries(header).find(([key]) => key.toLowerCase() === name.toLowerCase())?.[1]?.toString(),
  };
}

interface UniRequest extends Omit<HttpRequest, 'headers' | 'body'> {
  header: Record<string, string>;
  data?: string | ArrayBuffer;
  dataType: never;
  timeout: number;
  success(response: { statusCode: number; data: unknown; header?: Record<string, unknown> }): void;
  fail(error: UniResponse & { errMsg: string }): void;
}

const UNI_TIMEOUT_MS = 3_600_000; // The default of a minute would end uploads.

/** Takes `uni.request` or `wx.request`. uni-app's compiler removes the functions that the app's code does not name. */
export function uniPlatform(request: (options: UniRequest) => unknown): Platform {
  return {
    async request({ url, method, headers, body }, onAbort) {
      const data = typeof body === 'object' ? await readFile(body) : body;
      return new Promise((resolve, reject) => {
        const task = request({
          url,
          method,
          data,
          header: headers,
          dataType: 'text' as never, // uni-app and WeChat spell the type of "not JSON" differently.
          timeout: UNI_TIMEOUT_MS,
          success: (response) => resolve(fromUni(response)),
          // Alipay and DingTalk report an error status as a failure.
          fail: (error) => (fromUni(error).status >= 300 ? resolve(fromUni(error)) : reject(new Error(error.errMsg))),
        }) as { abort?(): void } | undefined;
        onAbort(() => task?.abort?.());
      });
    },
  };
}

/** Cancels requests, also where the platform cannot. */
export class Canceller {
  reason?: Error;
  /** They are cancelled with this one, but can also be cancelled alone. */
  readonly followers = new Set<Canceller>();
  private stop?: (reason: Error) => void;

  cancel(reason: Error): void {
    this.reason ??= reason;
    this.stop?.(reason);
    this.followers.forEach((follower) => follower.cancel(reason));
  }

  request(platform: Platform, request: HttpRequest, onProgress?: (sent: number) => void, onReceived?: () => void): Promise<HttpResponse> {
    return this.run((onAbort) => platform.request(request, onAbort, onProgress, onReceived));
  }

  /** Runs one piece of work at a time. That passes `onAbort` a function that ends it, if it can. */
  run<T>(work: (onAbort: (abort: () => void) => void) => Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      if (this.reason) throw this.reason;
      this.stop = reject;
      work((abort) => {
        if (this.reason) abort();
        this.stop = (reason) => {
          reject(reason);
          abort();
        };
      }).then(resolve, reject);
    });
  }
}
