// Shows a message's file in an <img>, <video> or <audio>. Only browsers run this.
//
// Nothing is asked for until the element is near the screen. A picture shows its thumbnail at once, and is loaded beside the
// element in one of a few slots (slots.ts), so that a load can be given up and its failure is never drawn. A player loads by
// itself, so it only gets a link, and a new one when that has expired. Whatever fails for now is tried again.
import type * as wk from 'wukongimjssdk';
import { ApiError, backoffMs } from './api.js';
import type { Context } from './context.js';
import { FILE_ID, fileLink, fileUrl } from './files.js';
import { answerMs } from './packets.js';
import { Canceller, isBlob } from './platform.js';
import { Silence } from './silence.js';
import { Slots, TRANSFERS_EACH_WAY } from './slots.js';
import { checkSpelling } from './spelling.js';

const NEAR = '300px';
const THUMBNAIL = /^data:image\/(jpeg|png|webp);base64,/;
const LINKS_MAX = 1000;
const VIEWS_KEPT = 1000; // With more, those that have left the page are stopped, in case the app never does that.
const TRIES = 3; // while the chat is online
const [PREVIEW_BYTES, PICTURE_BYTES] = [50_000, 3_000_000]; // An image reports no progress, so it gets the time for this much.

export type MediaElement = HTMLImageElement | HTMLMediaElement;

export interface MediaOptions {
  /** Shows the picture itself, and not its preview of 640 pixels. */
  full?: boolean;
  /** Told when the file is refused, gone or cannot be shown. */
  onError?: (error: ApiError) => void;
}

type Shown = Pick<wk.Message, 'channel' | 'content'>;

/** What all elements of one chat object share. */
export class Media {
  readonly downloads = new Slots(TRANSFERS_EACH_WAY);
  /** The links of the pictures that were shown last. One is used until it fails or its chat loses a message, because the browser's cache knows it. */
  readonly links = new Map<string, string>();
  private readonly views = new Map<Element, View>();
  private observer?: IntersectionObserver;

  constructor(readonly context: Context) {
    context.on('update', ({ channel, messages, deletedSeqs, deletedToSeq, reset }) => {
      const mayEndFiles = messages.some(({ remoteExtra }) => remoteExtra.revoke || remoteExtra.isEdit) || deletedSeqs.length || deletedToSeq || reset;
      if (mayEndFiles) this.forgetLinks(channel);
    });
  }

  forgetLinks(channel: wk.Channel): void {
    for (const key of [...this.links.keys()]) if (key.startsWith(`${channel.getChannelKey()} `)) this.links.delete(key);
  }

  show(element: MediaElement, message: Shown, options: MediaOptions): () => void {
    const isPicture = element?.tagName === 'IMG';
    if (!(isPicture || /^(VIDEO|AUDIO)$/.test(element?.tagName)) || !message?.channel || !message.content) {
      throw new TypeError('showMedia takes an <img>, <video> or <audio>, and a message');
    }
    checkSpelling(options, ['full', 'onError']);
    if (this.context.closed) return () => undefined;
    this.stop(element);
    if (this.views.size >= VIEWS_KEPT) this.views.forEach((one, other) => one.hasLeft && this.stop(other));
    const view = isPicture ? new Picture(this, element as HTMLImageElement, message, options) : new Player(this, element as HTMLMediaElement, message, options);
    this.views.set(element, view);
    (this.observer ??= this.start()).observe(element);
    return () => void (this.views.get(element) === view && this.stop(element));
  }

  private start(): IntersectionObserver {
    const { context, views } = this;
    // `scrollMargin` reaches into a list that scrolls by itself. A browser without it loads what is on the screen.
    const margins = { rootMargin: NEAR, scrollMargin: NEAR };
    context.on('synced', () => views.forEach((view) => view.retry()));
    context.outbox.push(() => views.forEach((view) => view.uploaded()));
    context.onClose(() => views.forEach((_, element) => this.stop(element)));
    return new IntersectionObserver((entries) => entries.forEach(({ target, isIntersecting }) => views.get(target)?.setNear(isIntersecting)), margins);
  }

  private stop(element: Element): void {
    this.views.get(element)?.stop();
    this.views.delete(element);
    this.observer?.unobserve(element);
  }
}

/** Decides when an element loads, and what follows a failure. */
abstract class View<E extends MediaElement = MediaElement> {
  protected readonly context: Context;
  /** The object URL of the file on this device, until that proves unreadable. */
  protected local?: string;
  protected failures = 0;
  /** Undefined until the browser has said where the element is. */
  private near?: boolean;
  private attempt?: Canceller;
  private timer?: ReturnType<typeof setTimeout>;
  private waitsForId = false;
  private hasEnded = false;

  constructor(protected readonly media: Media, protected readonly element: E, protected readonly message: Shown, protected readonly options: MediaOptions) {
    this.context = media.context;
    if (isBlob(message.content.file)) this.local = URL.createObjectURL(message.content.file);
    element.dataset.state = 'loading';
  }

  get hasLeft(): boolean {
    return this.near !== undefined && !this.element.isConnected;
  }

  setNear(near: boolean): void {
    this.near = near;
    if (!near) this.pause();
    else if (!this.attempt && this.element.dataset.state === 'loading') void this.run();
  }

  /** After a reconnect, one that has failed gets another chance too, unless its file has ended. */
  retry(): void {
    this.failures = 0;
    if (this.element.dataset.state !== 'shown' && !this.hasEnded) this.restart();
  }

  uploaded(): void {
    if (this.waitsForId && this.message.content.url) this.restart();
  }

  stop(): void {
    this.setNear(false);
    this.dropLocal();
  }

  /** Resolves when the element has the file. */
  protected abstract load(attempt: Canceller): Promise<void>;

  protected restart(): void {
    this.pause();
    this.element.dataset.state = 'loading';
    if (this.near) void this.run();
  }

  protected dropLocal(): void {
    if (this.local) URL.revokeObjectURL(this.local);
    this.local = undefined;
  }

  /** The first repeat comes at once, because the link may merely have expired. */
  protected failed(error: unknown): void {
    const isOnline = this.context.im.connectManager.connected();
    const refused = error instanceof ApiError && !error.temporary;
    const isBroken = !(error instanceof ApiError) && isOnline && this.failures + 1 >= TRIES;
    if (!refused && !isBroken) {
      this.element.dataset.state = 'loading';
      this.timer = setTimeout(() => this.restart(), this.failures ? backoffMs(this.failures - 1) : 0);
      this.failures++;
      return;
    }
    this.element.dataset.state = 'failed';
    this.hasEnded = refused && error.code === 'file_ended';
    const told = error instanceof ApiError ? error : new ApiError(0, 'download_failed', 'the file is gone, cannot be reached, or is not of a type that this browser shows');
    if (this.options.onError) this.context.notify([this.options.onError], told);
  }

  private pause(): void {
    clearTimeout(this.timer);
    this.attempt?.cancel(new Error('it is no longer wanted'));
    this.attempt = undefined;
  }

  private async run(): Promise<void> {
    const { message: { content } } = this;
    this.pause();
    // The message of another tab, or a forwarded one, gets its id when its upload is done.
    this.waitsForId = !this.local && !content.url && !!(this.message as wk.Message).send && !(this.message as wk.Message).messageID;
    if (this.waitsForId) return;
    const attempt = this.attempt = new Canceller();
    try {
      await this.load(attempt);
      if (!attempt.reason) this.element.dataset.state = 'shown';
    } catch (error) {
      if (!attempt.reason) this.failed(error);
    }
    if (this.attempt === attempt) this.attempt = undefined;
  }
}

/** What each image was last given, and whether its `width` and `height` are the app's own. */
const given = new WeakMap<HTMLImageElement, { content: Shown['content']; hasAppsSize: boolean }>();

class Picture extends View<HTMLImageElement> {
  constructor(media: Media, element: HTMLImageElement, message: Shown, options: MediaOptions) {
    super(media, element, message, options);
    const { width, height, contentObj } = message.content;
    const thumbnail = contentObj?.thumbnail;
    const hasSize = [width, height].every((side) => Number.isSafeInteger(side) && side > 0);
    const before = given.get(element);
    const hasAppsSize = before?.hasAppsSize ?? (element.hasAttribute('width') || element.hasAttribute('height'));
    given.set(element, { content: message.content, hasAppsSize });
    if (hasSize && !hasAppsSize) Object.assign(element, { width, height });
    // A row that is drawn again must not flicker.
    if (before?.content === message.content || (message.content.url && before?.content.url === message.content.url)) return;
    if (typeof thumbnail === 'string' && THUMBNAIL.test(thumbnail)) element.src = thumbnail;
    else element.removeAttribute('src');
  }

  protected async load(attempt: Canceller): Promise<void> {
    const { url, contentObj } = this.message.content;
    const preview = contentObj?.preview;
    if (this.local) {
      await this.fetch(this.local, PICTURE_BYTES, attempt).catch(() => attempt.reason || this.dropLocal());
      if (!this.local && !attempt.reason) this.restart();
      return;
    }
    const hasPreview = typeof preview === 'string' && FILE_ID.test(preview);
    const { full } = this.options;
    // The picture stands in for a preview that is refused, or that has failed twice.
    const mayFallBack = (error: unknown): boolean => !attempt.reason && (full || (error instanceof ApiError ? !error.temporary : this.failures > 0));
    if (hasPreview) {
      const shown = await this.download(preview, PREVIEW_BYTES, attempt).then(() => true, (error) => (mayFallBack(error) ? false : Promise.reject(error)));
      if (shown && !full) return;
    }
    await this.download(url, PICTURE_BYTES, attempt);
  }

  private async download(fileId: string, bytes: number, attempt: Canceller): Promise<void> {
    const { context, media: { links, downloads }, message: { channel } } = this;
    const key = `${channel.getChannelKey()} ${fileId}`;
    const url = links.get(key) ?? await fileUrl(context, channel, fileId);
    links.delete(key);
    if (links.set(key, url).size > LINKS_MAX) links.delete(links.keys().next().value as string);
    await downloads.run(() => this.fetch(url, bytes, attempt)).catch((error) => {
      if (!attempt.reason) links.delete(key);
      throw error;
    });
  }

  /** The element then takes the picture from the page's memory. */
  private fetch(url: string, bytes: number, attempt: Canceller): Promise<void> {
    const { element, element: { crossOrigin, referrerPolicy } } = this;
    const image = Object.assign(new Image(), { crossOrigin, referrerPolicy });
    let silence: Silence | undefined;
    return attempt.run(() => new Promise((resolve, reject) => {
      silence = new Silence(() => reject(new ApiError(0, 'network', 'the picture has not arrived'))).allow(answerMs(bytes) * (this.failures + 1));
      Object.assign(image, { onload: resolve, onerror: reject, src: url });
    })).then(() => {
      if (!attempt.reason) element.src = url;
    }).finally(() => {
      silence?.stop();
      image.onload = image.onerror = null;
      image.removeAttribute('src'); // That ends its request.
    });
  }
}

/** A player asks for further parts of its file whenever it plays on or seeks. */
const PLAYER_EVENTS = ['play', 'pause', 'seeking', 'waiting', 'stalled', 'error', 'playing'];

class Player extends View<HTMLMediaElement> {
  /** By the server's clock. */
  private expiresAt = Infinity;
  private hasSource = false;
  /** Whether the user wants it to play. A browser also pauses it when it fails. */
  private plays = false;

  constructor(media: Media, element: HTMLMediaElement, message: Shown, options: MediaOptions) {
    super(media, element, message, options);
    if (!element.hasAttribute('preload')) element.preload = 'none'; // Each player that loads takes a connection.
    this.unload();
    PLAYER_EVENTS.forEach((name) => element.addEventListener(name, this.heard));
  }

  /** One that has been started goes on out of sight. */
  override setNear(near: boolean): void {
    super.setNear(near || this.hasSource || !this.element.paused);
  }

  override stop(): void {
    PLAYER_EVENTS.forEach((name) => this.element.removeEventListener(name, this.heard));
    this.unload();
    super.stop();
  }

  protected async load(attempt: Canceller): Promise<void> {
    const { context, element, message: { channel, content } } = this;
    const { url, expires_at: expiresAt } = this.local ? { url: this.local, expires_at: Infinity } : await fileLink(context, channel, content.url, content.name);
    if (attempt.reason) return;
    const { currentTime, playbackRate } = element;
    // With a wrong clock, a new link would seem to have expired, and would be replaced again and again.
    [this.expiresAt, this.hasSource] = [expiresAt * 1000 > context.serverTime() ? expiresAt * 1000 : Infinity, true];
    element.src = url;
    element.playbackRate = playbackRate;
    if (currentTime) element.currentTime = currentTime;
    if (this.plays) element.play().catch(() => undefined); // A failure comes as the event `error`.
  }

  protected override failed(error: unknown): void {
    super.failed(error);
    if (this.element.dataset.state === 'failed') this.plays = false; // It must not begin by itself after a reconnect.
  }

  private readonly heard = ({ type }: Event): void => {
    if (type === 'play' || (type === 'pause' && !this.element.error)) this.plays = !this.element.paused;
    if (!this.hasSource && type === 'play') this.setNear(true); // It was started before it came near the screen.
    if (!this.hasSource || this.element.dataset.state !== 'shown' || type === 'pause') return;
    if (type === 'playing') {
      this.failures = 0;
    } else if (type === 'error') {
      this.dropLocal();
      this.failed(this.element.error);
    } else if (this.context.serverTime() > this.expiresAt && !this.isLoaded) {
      this.restart();
    }
  };

  private get isLoaded(): boolean {
    const { buffered, duration } = this.element;
    return buffered.length === 1 && buffered.start(0) === 0 && buffered.end(0) >= duration;
  }

  private unload(): void {
    this.hasSource = false;
    this.element.pause();
    if (!this.element.hasAttribute('src')) return;
    this.element.removeAttribute('src');
    this.element.load();
  }
}
