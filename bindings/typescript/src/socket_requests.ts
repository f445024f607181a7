// Carries requests to the client API through the WebSocket, which costs a proxy less than HTTP. It stands in for the platform,
// so retries, tokens and time limits are those of HTTP. Whatever the socket cannot carry goes by HTTP.
import { requestId } from './api.js';
import { toLatin1, toText } from './bytes.js';
import type { Context } from './context.js';
import { eventFrame, readEvent } from './packets.js';
import { type HttpRequest, type HttpResponse, type Platform, fetchPlatform, readText } from './platform.js';

/** Of a request and the messages before it. More would hold up one or the other. */
const BYTES_MAX = 64 << 10;
/** The node has done nothing, and wants this request by HTTP. */
const MISDIRECTED = 421;
/** Only HTTP knows the address for the answers of these routes, and escapes a path. */
const HTTP_ONLY = /^\/(file\/|route$)|[^!-~]/;

interface Answer {
  status: number;
  header: HttpResponse['header'];
  pieces: Uint8Array[];
  missingBytes: number;
}

interface Exchange {
  frame: Uint8Array;
  answer?: Answer;
  received?(): void;
  /** Without an answer, the request has not left. */
  resolve(answer?: Answer): void;
  reject(error: Error): void;
}

/** The data of a `response` event is a status line, headers, an empty line and the first piece of the body. */
function readHead(data: Uint8Array): [Answer, Uint8Array] {
  const length = data.findIndex((byte, at) => byte === 10 && data[at - 2] === 10) + 1;
  const [status, ...lines] = toLatin1(data.subarray(0, length)).split('\r\n');
  const header = (name: string): string | undefined =>
    lines.find((line) => line.toLowerCase().startsWith(`${name.toLowerCase()}: `))?.slice(name.length + 2);
  return [{ status: Number(status), header, pieces: [], missingBytes: Number(header('Content-Length')) }, data.subarray(length)];
}

async function bodyOf({ header, pieces }: Answer): Promise<string> {
  const bytes = new Uint8Array(pieces.reduce((sum, { length }) => sum + length, 0));
  pieces.reduce((at, piece) => (bytes.set(piece, at), at + piece.length), 0);
  if (!header('Content-Encoding')) return toText(bytes);
  const { readable, writable } = new DecompressionStream('deflate');
  const writer = writable.getWriter();
  return (await Promise.all([readText(readable), writer.write(bytes), writer.close()]))[0];
}

export class SocketRequests implements Platform {
  private readonly http = fetchPlatform();
  /** What the node has said about the present socket. While it is `asked`, requests wait. */
  private offer: 'none' | 'asked' | 'given' = 'none';
  private readonly open = new Map<string, Exchange>();
  /** Tells answers from the app's own events, whose ids and types other people may choose. */
  private readonly prefix = requestId().slice(-16);
  private count = 0;

  /** `url` is that of the client API. `unansweredBytes` are those of the messages on the wire. */
  constructor(private readonly context: Context, private readonly url: string, private readonly unansweredBytes: () => number) {}

  /** A new socket has asked for the offer. */
  asked(): void {
    this.offer = 'asked';
  }

  /** The socket is of no more use. The requests that it has carried may or may not have had their effect. */
  end(): void {
    const wereSent = this.offer === 'given';
    this.offer = 'none';
    this.open.forEach((one) => (wereSent ? one.reject(new Error('the WebSocket has closed')) : one.resolve()));
    this.open.clear();
  }

  async request(request: HttpRequest, onAbort: (abort: () => void) => void, _?: unknown, received?: () => void): Promise<HttpResponse> {
    const id = this.prefix + (this.count++).toString(36);
    const frame = this.offer !== 'none' && this.frameOf(id, request);
    const answer = frame && await new Promise<Answer | undefined>((resolve, reject) => {
      this.open.set(id, { frame, received, resolve, reject });
      onAbort(() => this.open.delete(id) && this.offer === 'asked' && this.end()); // The node may never say either.
      if (this.offer === 'given') this.context.im.connectManager.send(frame);
    });
    if (!answer || answer.status === MISDIRECTED) return this.http.request(request, onAbort, undefined, received);
    return { status: answer.status, header: answer.header, body: await bodyOf(answer) };
  }

  /** Sees each packet before the SDK does, and returns true if it is none of the SDK's business. */
  take(packet: Uint8Array): boolean {
    const event = readEvent(packet);
    if (!event) return false;
    if (event.id.startsWith(this.prefix)) {
      this.receive(event.id, event.type === 'response', event.data);
      return true;
    }
    if (this.offer !== 'asked') return false;
    if (event.type === 'message_updates.ready') this.end(); // An offer would have come before it.
    if (event.type !== 'requests.ready') return false;
    this.offer = 'given';
    this.open.forEach(({ frame }) => this.context.im.connectManager.send(frame));
    return true;
  }

  private frameOf(id: string, { url, method, headers, body = '' }: HttpRequest): Uint8Array | undefined {
    const [path, token] = [url.slice(this.url.replace(/\/+$/, '').length), headers.Authorization.slice('Bearer '.length)];
    if (HTTP_ONLY.test(path) || /[^!-~]/.test(token) || (body as string).length > BYTES_MAX) return undefined;
    const encoding = typeof DecompressionStream === 'undefined' ? '' : ' deflate';
    const data = `${method} ${path}${encoding}\n${token}\n${unescape(encodeURIComponent(body as string))}`;
    return data.length + this.unansweredBytes() > BYTES_MAX ? undefined : eventFrame('request', data, id);
  }

  // Each further piece is asked for, so that a message never waits behind more than one.
  private receive(id: string, hasHead: boolean, data: Uint8Array): void {
    const exchange = this.open.get(id);
    if (!exchange) return;
    if (hasHead) [exchange.answer, data] = readHead(data);
    const answer = exchange.answer as Answer;
    answer.pieces.push(data);
    answer.missingBytes -= data.length;
    if (answer.status !== MISDIRECTED) exchange.received?.();
    if (answer.missingBytes > 0) return this.context.im.connectManager.send(eventFrame('request.more', '', id));
    this.open.delete(id);
    exchange.resolve(answer);
  }
}
