// One file's way into the server's folder or the bucket. A PUT can stall without ever failing, and its signed URL can expire
// while the device sleeps. So each attempt is watched, and a URL that may have expired is replaced.
//
// The limits measure silence, so an upload that moves is never given up. A platform that reports no progress is silent
// from the start, and gets the time that the whole file needs on the slowest link. Every transfer ends, and the error
// says whether the file, the network or the storage was the cause.
import type * as wk from 'wukongimjssdk';
import { ApiError, noAnswer, retrying, succeeded } from './api.js';
import type { Context } from './context.js';
import { answerMs } from './packets.js';
import { withoutMetadata } from './pictures.js';
import { Canceller, type FileData, type HttpResponse, isBlob, readFile } from './platform.js';
import { SILENCE_MS, Silence, answered, seconds } from './silence.js';

const [TIMED_OUT, ALREADY_THERE, NO_SPACE] = [408, 412, 507];
const EXPIRY_STATUSES = [400, 401, 403]; // Providers differ.
const RENEWALS_MAX = 2; // in one attempt
const SILENCES_MAX = 3;
const RESTARTS_MAX = 2; // A link that the upload fills can make the socket seem dead, again and again.
const BUFFERED_BYTES = 300_000; // They count as sent while they still wait in the device's buffers.
const REREAD_MS = 1000;
const MOVING_MS = 10_000;
const UNSEEN_BYTES = 3_000_000; // A download that cannot show its progress gets the time for this much on the slowest link.

/** Where a file goes. Without a channel, it is an avatar. */
export interface Destination {
  channel: wk.Channel | null;
  /** A stored message will show its id. The server then ends the file if no such message comes. */
  forMessage?: boolean;
  /** It goes without its metadata. */
  isPicture?: boolean;
}

interface Target {
  file_id: string;
  url: string;
  headers: Record<string, string>;
  expires_at: number;
}

/** A failure whose status does not tell whether another try may cure it. */
class JudgedError extends ApiError {
  constructor(status: number, message: string, private readonly curable: boolean, code: string = 'upload_failed') {
    super(status, code, message);
  }

  override get temporary(): boolean {
    return this.curable;
  }
}

/** A node explains its refusal in JSON. A bucket or a proxy does not. */
function explanationIn({ body }: HttpResponse): { code?: string; msg?: string } {
  try {
    return JSON.parse(body) ?? {};
  } catch {
    return {};
  }
}

function refusalOf(response: HttpResponse): ApiError {
  const [{ status, body }, { code, msg }] = [response, explanationIn(response)];
  const why = code && msg ? `${msg} (${code})` : `the bucket or a proxy refused the upload: ${body}`;
  const timedOut = status === TIMED_OUT || /<Code>RequestTimeout</.test(body); // S3 says so with 400.
  if (timedOut || status === NO_SPACE) return new JudgedError(status, why, timedOut);
  return new ApiError(status, 'upload_failed', why);
}

/**
 * A browser's handle of a file is void once that has been changed, moved or deleted. `fetch` calls this a network error.
 * WebKit also ends a read when the user leaves the page, so only a second failure counts.
 */
async function bytesOf(file: FileData): Promise<Uint8Array> {
  try {
    const read = readFile(file).catch(() => new Promise((done) => setTimeout(done, REREAD_MS)).then(() => readFile(file)));
    return new Uint8Array(await answered(read, SILENCE_MS, (ms) => noAnswer('its method `arrayBuffer`', ms)));
  } catch (error) {
    throw new JudgedError(0, `the file cannot be read, and may have been changed or deleted: ${error}`, false);
  }
}

async function bodyOf(response: Response, silence: Silence): Promise<Blob> {
  const reader = response.body?.getReader?.();
  if (!reader) return response.blob();
  for (const parts: BlobPart[] = []; ;) {
    silence.allow(answerMs(0));
    const { done, value } = await reader.read();
    if (done) return new Blob(parts, { type: response.headers.get('Content-Type') ?? '' });
    parts.push(new Blob([value]));
  }
}

/** Fetches a file that is to be uploaded to another chat. A `Platform` gives only texts, so this needs `fetch`. */
export function download(context: Context, url: string, canceller: Canceller): Promise<FileData> {
  const origin = url.split('/', 3).join('/');
  return context.uploads.run(() => canceller.run(async (onAbort) => {
    if (typeof fetch === 'undefined') throw new JudgedError(0, 'the file cannot be forwarded, because there is no fetch here to download it', false);
    const controller = new AbortController();
    // React Native's fetch has no streams, and is silent until it has the whole file.
    const silence = new Silence(() => controller.abort()).allow(answerMs(context.page ? 0 : UNSEEN_BYTES));
    onAbort(() => controller.abort());
    try {
      // The browser's cache may have the response to an <img>, which lacks the CORS headers.
      const response = await fetch(url, { cache: 'reload', signal: controller.signal });
      if (response.ok) return await bodyOf(response, silence);
      controller.abort();
      throw new ApiError(response.status, 'upload_failed', `the file cannot be forwarded, because ${origin} answers its download with ${response.status}`);
    } catch (error) {
      throw error instanceof ApiError ? error
        : new ApiError(0, 'upload_failed', `the file cannot be forwarded, because ${origin} is unreachable or silent, or its CORS rules refuse the download: ${error}`);
    } finally {
      silence.stop();
    }
  }));
}

export class Transfer {
  private target?: Target;
  /** The target's URL has been tried before. */
  private used = false;
  private silences = 0;
  private restarts = 0;
  private percent?: number;

  /** `onProgress` gets the part that has been sent, from 0 to 1, at most once for each percent of an attempt. */
  constructor(private readonly context: Context, private readonly to: Destination, private file: FileData,
    private readonly canceller: Canceller, private readonly onProgress?: (progress: number) => void) {}

  /** Resolves with the file's id. */
  async run(): Promise<string> {
    if (this.to.isPicture) this.file = await withoutMetadata(this.context.sdk, this.file, await bytesOf(this.file));
    await retrying(() => this.askForUrl());
    const id = await retrying(() => this.attempt());
    this.report(1);
    return id;
  }

  private get pastExpiry(): boolean {
    return this.context.serverTime() >= (this.target as Target).expires_at * 1000;
  }

  private async askForUrl(): Promise<void> {
    const { context, to: { channel, forMessage }, file: { size, type } } = this;
    const body = { size, content_type: type || 'application/octet-stream', avatar: channel ? undefined : true, for_message: forMessage || undefined };
    if (this.canceller.reason) throw this.canceller.reason;
    context.checkOpen();
    this.target = await context.post<Target>('/file/upload', channel, body, 1).catch((error) => {
      throw error?.status === NO_SPACE ? new JudgedError(NO_SPACE, error.message, false, error.code) : error;
    });
    this.used = false;
  }

  private async attempt(): Promise<string> {
    // A browser hides a refusal that has no CORS headers, so the clock has a say too.
    if (this.used && this.pastExpiry) await this.askForUrl();
    for (let renewals = 0; ; renewals++) {
      const [target, repeated] = [this.target as Target, this.used];
      this.used = true;
      const response = await this.context.uploads.run(() => this.put(target));
      if (succeeded(response) || response.status === ALREADY_THERE) return target.file_id;
      const mayHaveExpired = EXPIRY_STATUSES.includes(response.status) && (repeated || this.pastExpiry || /expired/i.test(response.body));
      const keyMayHaveChanged = explanationIn(response).code === 'bad_signature';
      if (!(mayHaveExpired || keyMayHaveChanged) || renewals === RENEWALS_MAX) throw refusalOf(response);
      await this.askForUrl();
    }
  }

  private async put({ url, headers }: Target): Promise<HttpResponse> {
    const { context, canceller, file } = this;
    const origin = url.split('/', 3).join('/');
    const request = new Canceller();
    const watch = this.watch(origin, request);
    try {
      if (canceller.reason) throw canceller.reason;
      canceller.followers.add(request);
      this.report(0);
      return await request.request(context.platform, { url, method: 'PUT', headers, body: file }, watch.moved);
    } catch (error) {
      const reason = canceller.reason ?? request.reason;
      if (reason) throw reason;
      await bytesOf(isBlob(file) ? file.slice(0, 1) : file);
      throw new ApiError(0, 'upload_failed', `${origin} is unreachable, or a proxy or a bucket's CORS rules refuse the upload: ${error}`);
    } finally {
      canceller.followers.delete(request);
      watch.stop();
    }
  }

  /** Cancels the request when it has been silent for too long, or when the socket has gone silent with it. */
  private watch(origin: string, request: Canceller): { moved(sent: number): void; stop(): void } {
    const { context, file: { size } } = this;
    let [stopped, movedAt, mostSent] = [false, Date.now(), -1];
    const silence = new Silence((ms) => {
      const why = `the upload to ${origin} has made no progress for ${seconds(ms)}`;
      const isLast = context.im.connectManager.connected() && ++this.silences >= SILENCES_MAX;
      request.cancel(new JudgedError(0, why, !isLast));
    });
    // Each silence earns the next attempt more time.
    const allow = (unconfirmedBytes: number): void => void silence.allow(answerMs(unconfirmedBytes) * (this.silences + 1));
    const socketDied = (): void => {
      if (Date.now() - movedAt < MOVING_MS || this.restarts++ >= RESTARTS_MAX) return;
      request.cancel(new ApiError(0, 'upload_failed', `the network went silent during the upload to ${origin}`));
    };
    allow(size);
    context.silenceListeners.add(socketDied);
    return {
      moved: (sent) => {
        if (stopped || !(sent > mostSent)) return;
        [movedAt, mostSent] = [Date.now(), sent];
        allow(Math.min(sent, BUFFERED_BYTES));
        if (size) this.report(Math.min(1, sent / size));
      },
      stop: () => {
        stopped = true;
        silence.stop();
        context.silenceListeners.delete(socketDied);
      },
    };
  }

  private report(progress: number): void {
    const percent = Math.floor(progress * 100);
    if (percent === this.percent) return;
    this.percent = percent;
    if (this.onProgress) this.context.notify([this.onProgress], progress);
  }
}
