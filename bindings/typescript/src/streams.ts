// Keeps the text of streamed answers exact. Events are joined to history by their text_offset, and the message is
// read again whenever one may have been missed.
import type * as wk from 'wukongimjssdk';
import { ApiError } from './api.js';
import { toLatin1 } from './bytes.js';
import type { Context } from './context.js';
import {
  type Answer, answerOf, apply, copyOf, errorOf, isOpen, mainOf, stateOf, type StreamEvent, type StreamState, type StreamStatus,
} from './lanes.js';
import type { MessageRow } from './messages.js';
import { Silence } from './silence.js';

/** The text of each lane but `main` that has any, by its event_key. */
export type StreamLanes = Readonly<Record<string, string | undefined>>;
export type StreamMessage = wk.Message & {
  streamStatus?: StreamStatus; streamState?: StreamState; streamLanes?: StreamLanes; streamError?: string;
};

export interface StreamChange {
  channel: wk.Channel;
  messageID: string;
  text: string;
  status: StreamStatus;
}

export interface AnswerChange {
  channel: wk.Channel;
  messageID: string;
  text: string;
  lanes: StreamLanes;
  state: StreamState;
  /** Why the answer has failed, if its writer has said so. */
  error?: string;
}

type Timer = ReturnType<typeof setTimeout>;

interface Stream {
  readonly message: wk.Message;
  answer: Answer;
  /** What the app sees of the answer's other lanes and of its state. */
  lanes: StreamLanes;
  state: StreamState;
  /** Other people's private lanes, whose events may come although history leaves them out. */
  readonly hidden: Set<string>;
  /** The events that have come since a read began. */
  held?: StreamEvent[];
  /** That read may be too early. */
  stale?: boolean;
  timer?: Timer;
  silence?: Silence;
}

const FOLLOWED_MAX = 500;
const READ_PAUSE_MS = 500;
const SILENCE_MS = 5000; // Events are not repeated, so only silence tells that the last one was lost.
const SILENCE_MS_MAX = 320_000;
const TIMEOUT_MS = 60_000;
const TIMER_MS_MAX = 2 ** 31 - 1;

/** Returns `before` if it is the same. */
function lanesOf(answer: Answer, before?: StreamLanes): StreamLanes {
  const lanes: Record<string, string> = Object.create(null); // Writers choose the keys.
  answer.lanes.forEach(({ text }, key) => key !== 'main' && text && (lanes[key] = text));
  const keys = Object.keys(lanes);
  return before && keys.length === Object.keys(before).length && keys.every((key) => lanes[key] === before[key])
    ? before : Object.freeze(lanes);
}

function includes(known: Answer, other: Answer): boolean {
  return [...other.lanes].every(([key, { text }]) => (known.lanes.get(key)?.text ?? '').startsWith(text));
}

/** An app that assigns to the field, because it joins the deltas itself, takes it over. */
function expose(message: wk.Message, name: string, get: () => unknown): void {
  Object.defineProperty(message, name, { configurable: true, enumerable: true, get,
    set: (value) => Object.defineProperty(message, name, { value, writable: true }) });
}

export class Streams {
  /** After this much silence an open answer counts as abandoned. 0 means never. */
  timeoutMs = TIMEOUT_MS;
  private readonly followed = new Map<string, Stream>();
  /** The client_msg_no of events that came before their message. */
  private readonly early = new Set<string>();
  private reads = Promise.resolve();

  constructor(private readonly context: Context) {
    context.on('synced', () => this.followed.forEach((stream) => {
      if (isOpen(stream.answer)) this.read(stream);
      this.awaitNext(stream);
    }));
    context.onClose(() => this.followed.forEach((stream) => this.forget(stream)));
  }

  /** Gives a stream message its streamText and the other stream fields. A live message has no row. */
  attach(message: wk.Message, row?: MessageRow): void {
    const known = this.followed.get(message.messageID);
    if (known && row?.truncated && !row.revoke) row = undefined; // A preview must not replace the whole text.
    if (!(known || message.setting.streamOn || row?.event_meta || row?.stream_data)) return;
    const answer = answerOf(row ?? {}, known?.answer);
    const stream = known ?? { message, answer, lanes: lanesOf(answer), state: stateOf(answer), hidden: new Set<string>() };
    if (known && row?.revoke) {
      this.forget(known);
      this.change(known, answer);
    } else if (known && isOpen(known.answer) && !isOpen(answer) && row?.event_meta) {
      this.change(known, answer);
    } else if (known && (!includes(known.answer, answer) || (row?.event_meta && stateOf(known.answer) === 'open' && stateOf(answer) !== 'open'))) {
      this.read(known); // Either of the two may be the newer one.
    } else if (!known && isOpen(answer) && !this.context.closed) {
      this.follow(stream);
    }
    expose(message, 'streamText', () => mainOf(stream.answer).text);
    expose(message, 'streamStatus', () => mainOf(stream.answer).status);
    expose(message, 'streamLanes', () => stream.lanes);
    expose(message, 'streamState', () => stream.state);
    expose(message, 'streamError', () => errorOf(stream.answer));
  }

  /** The connection that has sent a message gets no copy of it. After a repeated SEND, its events may be long past. */
  attachSent(message: wk.Message): void {
    const known = this.followed.has(message.messageID);
    this.attach(message);
    const stream = this.followed.get(message.messageID);
    if (stream && !known) this.readLater(stream, SILENCE_MS);
  }

  /** Call it after the app's listeners, which may append the delta themselves. */
  receive({ type, data, dataJson: json }: wk.WKEvent): void {
    const event: StreamEvent = { ...json, type: type.trim().toLowerCase() };
    if (!event.type.startsWith('stream.') || typeof event.event_key !== 'string') return;
    const id = /"message_id":"?(\d+)/.exec(toLatin1(data))?.[1] ?? ''; // JSON.parse rounds it.
    const stream = this.followed.get(id);
    if (!stream) return this.receiveStray(json.client_msg_no);
    this.followed.delete(id);
    this.followed.set(id, stream);
    this.awaitNext(stream);
    if (json.visibility && event.event_key !== 'main' && event.type !== 'stream.finish') {
      const hides = ['private', 'restricted'].includes(json.visibility) && json.from_uid !== this.context.im.config.uid;
      stream.hidden[hides ? 'add' : 'delete'](event.event_key);
    }
    if (stream.hidden.has(event.event_key)) return this.change(stream, stream.answer);
    const answer = copyOf(stream.answer);
    const certain = apply(answer, event) || !stream.message.messageSeq; // An unstored one cannot be read.
    stream.held?.push(event);
    if (certain) this.change(stream, answer);
    if (stream.held) return;
    if (certain) this.readLater(stream, SILENCE_MS);
    else this.read(stream);
  }

  /** The message is not here yet, or the back-end has given another message_id. */
  private receiveStray(number: string): void {
    this.early.add(number);
    if (this.early.size > FOLLOWED_MAX) this.early.delete(this.early.values().next().value as string);
    this.followed.forEach((stream) => stream.message.clientMsgNo === number && isOpen(stream.answer) && this.read(stream));
  }

  private follow(stream: Stream): void {
    this.followed.set(stream.message.messageID, stream);
    if (this.followed.size > FOLLOWED_MAX) this.forget(this.followed.values().next().value as Stream);
    if (this.early.has(stream.message.clientMsgNo)) this.read(stream);
    this.awaitNext(stream);
  }

  private follows(stream: Stream): boolean {
    return this.followed.get(stream.message.messageID) === stream;
  }

  private forget(stream: Stream): void {
    clearTimeout(stream.timer);
    stream.silence?.stop();
    this.followed.delete(stream.message.messageID);
  }

  /** Not every server ends the answer of a bot that has died. Silence without a connection says nothing. */
  private awaitNext(stream: Stream): void {
    stream.silence?.stop();
    if (stateOf(stream.answer) !== 'open' || !(this.timeoutMs > 0)) return;
    stream.silence = new Silence(() => {
      if (this.context.im.connectManager.connected()) this.change(stream, stream.answer, 'abandoned');
    }).allow(Math.min(this.timeoutMs, TIMER_MS_MAX));
  }

  private change(stream: Stream, answer: Answer, state = stateOf(answer)): void {
    const { sdk, im: { conversationManager } } = this.context;
    const { channel, messageID } = stream.message;
    const [before, { text, status }] = [mainOf(stream.answer), mainOf(answer)];
    const lanes = lanesOf(answer, stream.lanes);
    const mainChanged = text !== before.text || status !== before.status;
    const error = errorOf(answer);
    const changed = mainChanged || lanes !== stream.lanes || state !== stream.state || error !== errorOf(stream.answer);
    Object.assign(stream, { answer, lanes, state });
    if (state !== 'open') stream.silence?.stop();
    if (mainChanged) this.context.emit('stream', { channel, messageID, text, status });
    if (changed) this.context.emit('answer', { channel, messageID, text, lanes, state, ...error && { error } });
    const conversation = mainChanged ? conversationManager.findConversation(channel) : undefined;
    if (conversation?.lastMessage?.messageID === messageID) {
      conversationManager.notifyConversationListeners(conversation, sdk.ConversationAction.update);
    }
  }

  private readLater(stream: Stream, ms: number): void {
    clearTimeout(stream.timer);
    if (!(stream.stale || isOpen(stream.answer)) || ms > SILENCE_MS_MAX || !this.follows(stream)) return;
    stream.timer = setTimeout(() => this.read(stream, Math.max(2 * ms, SILENCE_MS)), ms);
  }

  /** One read at a time, so that many open streams leave the user's request rate to the app. */
  private read(stream: Stream, nextMs = Infinity): void {
    if (!stream.message.messageSeq) return;
    stream.stale = true;
    if (stream.held) return;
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
    let answer = answerOf(page.messages.find((one) => one.message_idstr === messageID) ?? { revoke: 1 }, stream.answer);
    if (!this.follows(stream)) return;
    answer.lanes.forEach((_, key) => stream.hidden.delete(key));
    for (const event of held) {
      const next = copyOf(answer);
      if (event.text_offset && !answer.lanes.has(event.event_key)) stream.hidden.add(event.event_key);
      if (stream.hidden.has(event.event_key)) continue;
      if (!apply(next, event)) {
        stream.stale = true;
        break;
      }
      answer = next;
    }
    if (stateOf(stream.answer) !== 'open' && stateOf(answer) === 'open') return;
    const grown = !includes(stream.answer, answer);
    this.change(stream, answer, stateOf(answer) === 'open' && !grown ? stream.state : undefined);
    if (grown) this.awaitNext(stream);
  }
}
