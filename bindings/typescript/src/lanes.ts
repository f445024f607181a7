// The lanes of one streamed answer, from a row of history and from events. Applying a delta takes time for the delta
// alone, however long its lane is.
import { crc32, fromBase64, toText } from './bytes.js';

export type StreamStatus = 'open' | 'closed' | 'error' | 'cancelled';
export type StreamState = 'open' | 'finished' | 'cancelled' | 'failed' | 'abandoned';

interface Text {
  kind?: string;
  text?: unknown;
  delta?: unknown;
  snapshot?: Text;
  error?: unknown;
}

export interface StreamRow {
  revoke?: number;
  /** The row is a preview, whose texts may lack their ends. */
  truncated?: true;
  stream_data?: string;
  event_meta?: {
    completed: boolean;
    state?: StreamState;
    events?: { event_key: string; status: StreamStatus | ''; snapshot?: Text; error?: string }[];
  };
}

export interface StreamEvent {
  type: string;
  event_key: string;
  stream_state?: StreamState;
  text_offset?: number;
  /** All lanes, with the finish in a room. */
  lanes?: { event_key: string; status: StreamStatus | ''; text_crc32: number }[];
  payload?: Text;
}

export interface Lane {
  readonly text: string;
  /** The length of the text in UTF-8, which offsets count. */
  readonly bytes: number;
  readonly status: StreamStatus;
}

export interface Answer {
  /** It always has `main`. */
  readonly lanes: Map<string, Lane>;
  /** The server's word for the end, if it has given one. */
  end?: StreamState;
  /** The reason with which `main` has failed, if the writer has given one. */
  error?: string;
}

const ENDS = new Map<string, StreamStatus>(
  [['stream.close', 'closed'], ['stream.error', 'error'], ['stream.cancel', 'cancelled']]);
const STATES: Record<StreamStatus, StreamState> = { open: 'open', closed: 'finished', error: 'failed', cancelled: 'cancelled' };

const utf8 = (text: string): string => unescape(encodeURIComponent(text));
const laneOf = (text: string, status: StreamStatus): Lane => ({ text, bytes: utf8(text).length, status });

export const mainOf = (answer: Answer): Lane => answer.lanes.get('main') as Lane;
export const stateOf = (answer: Answer): StreamState => answer.end ?? STATES[mainOf(answer).status];
export const isOpen = (answer: Answer): boolean => [...answer.lanes.values()].some(({ status }) => status === 'open');
export const copyOf = (answer: Answer): Answer => ({ ...answer, lanes: new Map(answer.lanes) });
export const errorOf = (answer: Answer): string | undefined => (stateOf(answer) === 'failed' && answer.error) || undefined;

function wholeText(value?: Text): string | undefined {
  return value?.kind === 'text' && typeof value.text === 'string' && Object.keys(value).length === 2 ? value.text : undefined;
}

/** `known` has the text of the lanes that the row only lists. */
export function answerOf({ stream_data: data, event_meta: meta, revoke, truncated }: StreamRow, known?: Answer): Answer {
  const ended = meta ? meta.completed : data || revoke; // A search hit has only the text, and only after the end.
  const rest = ended ? 'closed' : 'open';
  const main = meta?.events?.find((one) => one.event_key === 'main');
  const shown = (truncated && wholeText(main?.snapshot)) || toText(fromBase64(data ?? '')); // Cut base64 can end inside a character.
  const lanes = new Map([['main', laneOf(shown, main?.status || rest)]]);
  for (const { event_key: key, status: own, snapshot } of meta?.events ?? []) {
    const text = snapshot ? wholeText(snapshot) : known?.lanes.get(key)?.text;
    if (key !== 'main' && (own || text)) lanes.set(key, laneOf(text ?? '', own || rest));
  }
  // A removed message has no state on the server, and must not look like a complete answer unless it was one.
  if (revoke) return { lanes, end: known && stateOf(known) !== 'open' ? stateOf(known) : 'cancelled' };
  return { lanes, end: meta?.state === 'open' ? undefined : meta?.state, error: main?.error };
}

/** The event does not name the lane of its snapshot, and only its checksums show that no event was lost before it. */
function applyFinish(answer: Answer, { lanes: listed, payload }: StreamEvent): boolean {
  const { lanes } = answer;
  const wasOpen = isOpen(answer);
  lanes.forEach((lane, key) => lane.status === 'open' && lanes.set(key, { ...lane, status: 'closed' }));
  if (!listed) return !wasOpen;
  const unlisted = new Map(lanes);
  for (const { event_key: key, status, text_crc32: sum } of listed) {
    const text = [lanes.get(key)?.text ?? '', wholeText(payload?.snapshot) ?? ''].find((one) => crc32(utf8(one)) === sum);
    if (text === undefined) return false;
    lanes.set(key, laneOf(text, status || 'closed'));
    unlisted.delete(key);
  }
  return [...unlisted.values()].every(({ text }) => !text);
}

function applyDelta({ lanes }: Answer, lane: Lane, { event_key: key, payload, text_offset: offset }: StreamEvent): boolean {
  if (offset === undefined) return true; // Only a piece of text has an offset. Any other delta leaves the text as it is.
  const delta = typeof payload?.delta === 'string' ? payload.delta : '';
  if (offset !== lane.bytes) return offset < lane.bytes && utf8(lane.text).startsWith(utf8(delta), offset);
  if (delta) lanes.set(key, { text: lane.text + delta, bytes: lane.bytes + utf8(delta).length, status: 'open' });
  return true;
}

/** Returns whether the answer is certain to be the server's. The event may be part of it already. */
export function apply(answer: Answer, event: StreamEvent): boolean {
  const { type, event_key: key, payload, stream_state: state } = event;
  const lane = answer.lanes.get(key) ?? laneOf('', 'open');
  const end = ENDS.get(type);
  if (state && state !== 'open' && (key === 'main' || type === 'stream.finish')) answer.end ??= state;
  if (type === 'stream.finish') return applyFinish(answer, event);
  if (lane.status !== 'open' || !(end || type === 'stream.delta' || type === 'stream.snapshot')) return true;
  const text = wholeText(end ? payload?.snapshot : payload);
  if (type === 'stream.delta' && text === undefined) return applyDelta(answer, lane, event);
  if (key === 'main' && end === 'error' && typeof payload?.error === 'string') answer.error = payload.error;
  const withdrawn = text === '' && end !== 'closed'; // The server removes an empty final text that has no effect.
  answer.lanes.set(key, end && !text && !withdrawn ? { ...lane, status: end } : laneOf(text ?? '', end ?? 'open'));
  return !end || Boolean(text);
}
