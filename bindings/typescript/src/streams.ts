// Keeps the text of streamed answers exact. Events are joined to history by their text_offset, and the message is
// read again whenever one may have been missed.
import type * as wk from 'wukongimjssdk';
import { ApiError } from './api.js';
import { fromBase64, toLatin1, toText } from './bytes.js';
import type { Context } from './context.js';
import type { MessageRow } from './messages.js';

export type StreamStatus = 'open' | 'closed' | 'error' | 'cancelled';
export type StreamMessage = wk.Message & { streamStatus?: StreamStatus };

export interface StreamChange {
  channel: wk.Channel;
  messageID: string;
  text: string;
  status: StreamStatus;
}

interface State {
  text: string;
  status: StreamStatus;
}

interface Text {
  kind?: string;
  text?: unknown;
  delta?: unknown;
  snapshot?: Text;
}

interface StreamEvent {
  type: string;
  text_offset?: number;
  payload?: Text;
}

interface Stream extends State {
  readonly message: wk.Message;
  /** The events that have come since a read began. */
  held?: StreamEvent[];
  /** That read may be too early. */
  stale?: boolean;
  timer?: ReturnType<typeof setTimeout>;
}

const FOLLOWED_MAX = 500;
const READ_PAUSE_MS = 500;
const SILENCE_MS = 5000; // Events are not repeated, so only silence tells that the last one was lost.
const SILENCE_MS_MAX = 320_000;
const ENDS = new Map<string, StreamStatus>(
  [['stream.close', 'closed'], ['stream.finish', 'closed'], ['stream.error', 'error'], ['stream.cancel', 'cancelled']]);

const utf8 = (text: string): string => unescape(encodeURIComponent(text));

function wholeText(value?: Text): string | undefined {
  return value?.kind === 'text' && typeof value.text === 'string' && Object.keys(value).length === 2 ? value.text : undefined;
}

function stateOf({ stream_data: data, event_meta: meta, revoke }: MessageRow): State {
  const lane = meta?.events?.find((one) => one.event_key === 'main');
  const ended = meta ? meta.completed : data || revoke; // A search hit has only the text, and only after the end.
  return { text: toText(fromBase64(data ?? '')), status: lane?.status || (ended ? 'closed' : 'open') };
}

/** Returns whether the state is certain to be the server's. A `held` event may be part of it already. */
function apply(state: State, { type, payload, text_offset: offset }: StreamEvent, held: boolean): boolean {
  const end = ENDS.get(type);
  if (state.status !== 'open' || !(end || type === 'stream.delta' || type === 'stream.snapshot')) return true;
  if (type !== 'stream.delta' || payload?.kind !== 'text' || typeof payload.delta !== 'string') {
    const text = wholeText(end ? payload?.snapshot : payload);
    state.status = end ?? 'open';
    state.text = text ?? (end ? state.text : '');
    return !end || (text !== undefined && type !== 'stream.finish'); // whose snapshot may be for another lane
  }
  const bytes = utf8(state.text);
  if (offset === undefined ? !held : offset === bytes.length) { // Servers before 0.5 give no offset.
    state.text += payload.delta;
    return true;
  }
  return offset !== undefined && bytes.startsWith(utf8(payload.delta), offset);
}

/** An app that assigns to the field, because it joins the deltas itself, takes it over. */
function expose(message: wk.Message, name: string, get: () => string): void {
  Object.defineProperty(message, name, { configurable: true, enumerable: true, get,
    set: (value) => Object.defineProperty(message, name, { value, writable: true }) });
}

export class Streams {
  private readonly followed = new Map<string, Stream>();
  /** The client_msg_no of events that came before their message. */
  private readonly early = new Set<string>();
  private reads = Promise.resolve();

  constructor(private readonly context: Context) {
    context.on('synced', () => this.followed.forEach((stream) => stream.status === 'open' && this.read(stream)));
    context.onClose(() => this.followed.forEach((stream) => this.forget(stream)));
  }

  /** Gives a stream message its streamText and streamStatus. A live message has no row. */
  attach(message: wk.Message, row?: MessageRow): void {
    const known = this.followed.get(message.messageID);
    if (!(known || message.setting.streamOn || row?.event_meta || row?.stream_data)) return;
    const state: State = row ? stateOf(row) : { text: '', status: 'open' };
    const stream: Stream = known ?? { ...state, message };
    if (known && row?.revoke) {
      this.forget(known);
      this.change(known, state);
    } else if (known?.status === 'open' && state.status !== 'open' && row?.event_meta) {
      this.change(known, state);
    } else if (known && !known.text.startsWith(state.text)) {
      this.read(known); // Either of the two may be the newer one.
    } else if (!known && state.status === 'open' && !this.context.closed) {
      this.follow(stream);
    }
    expose(message, 'streamText', () => stream.text);
    expose(message, 'streamStatus', () => stream.status);
  }

  /** Call it after the app's listeners, which may append the delta themselves. */
  receive({ type, data, dataJson: json }: wk.WKEvent): void {
    const event: StreamEvent = { ...json, type: type.trim().toLowerCase() };
    if (!event.type.startsWith('stream.') || !['main', '__finish__'].includes(json?.event_key)) return;
    const id = /"message_id":"?(\d+)/.exec(toLatin1(data))?.[1] ?? ''; // JSON.parse rounds it.
    const stream = this.followed.get(id);
    if (!stream) return this.receiveStray(json.client_msg_no);
    this.followed.delete(id);
    this.followed.set(id, stream);
    if (stream.status !== 'open') return;
    const state = { text: stream.text, status: stream.status };
    const certain = apply(state, event, false) || !stream.message.messageSeq; // An unstored one cannot be read.
    stream.held?.push(event);
    if (certain) this.change(stream, state);
    if (stream.held) return;
    if (certain) this.readLater(stream, SILENCE_MS);
    else this.read(stream);
  }

  /** The message is not here yet, or the back-end has given another message_id. */
  private receiveStray(number: string): void {
    this.early.add(number);
    if (this.early.size > FOLLOWED_MAX) this.early.delete(this.early.values().next().value as string);
    this.followed.forEach((stream) => stream.status === 'open' && stream.message.clientMsgNo === number && this.read(stream));
  }

  private follow(stream: Stream): void {
    this.followed.set(stream.message.messageID, stream);
    if (this.followed.size > FOLLOWED_MAX) this.forget(this.followed.values().next().value as Stream);
    if (this.early.has(stream.message.clientMsgNo)) this.read(stream);
  }

  private follows(stream: Stream): boolean {
    return this.followed.get(stream.message.messageID) === stream;
  }

  private forget(stream: Stream): void {
    clearTimeout(stream.timer);
    this.followed.delete(stream.message.messageID);
  }

  private change(stream: Stream, { text, status }: State): void {
    if (text === stream.text && status === stream.status) return;
    const { sdk, im: { conversationManager } } = this.context;
    const { channel, messageID } = Object.assign(stream, { text, status }).message;
    const conversation = conversationManager.findConversation(channel);
    this.context.emit('stream', { channel, messageID, text, status });
    if (conversation?.lastMessage?.messageID === messageID) {
      conversationManager.notifyConversationListeners(conversation, sdk.ConversationAction.update);
    }
  }

  private readLater(stream: Stream, ms: number): void {
    clearTimeout(stream.timer);
    if (stream.status !== 'open' || ms > SILENCE_MS_MAX || !this.follows(stream)) return;
    stream.timer = setTimeout(() => this.read(stream, Math.max(2 * ms, SILENCE_MS)), ms);
  }

  /** One read at a time, so that many open streams leave the user's request rate to the app. */
  private read(stream: Stream, nextMs = Infinity): void {
    stream.stale = true;
    if (stream.held || !stream.message.messageSeq) return;
    stream.held = [];
    this.reads = this.reads.then(async () => {
      let failed = false;
      try {
        if (this.follows(stream)) await this.fetch(stream);
      } catch (error) {
        failed = true;
        if (error instanceof ApiError && error.status === 403) this.forget(stream);
        else this.context.emit('error', error);
      }
      const active = failed || stream.held?.length || nextMs === Infinity && stream.timer !== undefined;
      stream.held = undefined;
      this.readLater(stream, stream.stale ? READ_PAUSE_MS : active ? SILENCE_MS : nextMs);
    });
  }

  // Only history has the newest deltas; a lookup has those that are saved.
  private async fetch(stream: Stream): Promise<void> {
    const { channel, messageID, messageSeq } = stream.message;
    const held: StreamEvent[] = [];
    Object.assign(stream, { held, stale: false });
    const page = await this.context.post<{ messages: MessageRow[] }>('/channel/messagesync', channel,
      { start_message_seq: messageSeq, limit: 1, pull_mode: 1 });
    const row = page.messages.find((one) => one.message_idstr === messageID);
    const state: State = row ? stateOf(row) : { text: '', status: 'closed' };
    if (!this.follows(stream) || (stream.status !== 'open' && state.status === 'open')) return;
    if (!held.every((event) => apply(state, event, true))) {
      stream.stale = true;
      state.status = 'open';
    }
    this.change(stream, state);
  }
}
