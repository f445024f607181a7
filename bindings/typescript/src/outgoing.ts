// The state machine of the outbox. Each outgoing message has one record, which is in exactly one state:
//
//   aside -> queued -> due -> asking -> uploading -> ready -> sent -> ended
//
// A message skips the states that it does not need. After a temporary failure it is `resting` and then `due` again, and
// after a lasting one it is `failed` until the app sends it again.
//
// Only `Queue.move` changes a state. It ends the timers of the old state and updates the indexes, so these always hold:
// a chat's lane has its messages from `queued` to `sent` and those that rest, and all but the first of them are `queued`.
// This file does no I/O. sending.ts does the work of each state, and decides where a message goes next.
import type * as wk from 'wukongimjssdk';
import type { Silence } from './silence.js';
import type { QueuedUpload } from './uploads.js';

/** The states that can follow each state. */
const NEXT = {
  /** It has no place in the queue yet, or an upload task of the app's own is at work. */
  aside: ['queued', 'failed', 'ended'],
  /** It waits behind another message of its chat. */
  queued: ['due', 'failed', 'ended'],
  /** It is the first of its chat, and waits for the connection or the rate limit. */
  due: ['asking', 'sent', 'due', 'queued', 'resting', 'failed', 'ended'],
  /** It waits for the lease that lets this tab send it, and for the server's word on a file that may have ended. */
  asking: ['uploading', 'ready', 'queued', 'resting', 'failed', 'ended'],
  /** Its files are being uploaded or copied. A message comes here whenever its `upload` has no ids. */
  uploading: ['ready', 'resting', 'failed', 'ended'],
  /** It has its lease and its files, and waits as in `due`. */
  ready: ['sent', 'due', 'queued', 'resting', 'failed', 'ended'],
  /** It waits for its SENDACK. */
  sent: ['due', 'resting', 'failed', 'ended'],
  /** It waits for its next try. */
  resting: ['due', 'queued', 'resting', 'failed', 'ended'],
  failed: ['queued', 'failed', 'ended'],
  /** It was stored or given up, and the queue has forgotten it. */
  ended: [],
} as const;

export type State = keyof typeof NEXT;

export class Outgoing {
  state: State = 'aside';
  /** Missing until the SDK has announced it, and for good if the app has sent a bare packet. */
  message?: wk.Message;
  /** Why it has failed. */
  reason?: number;
  /** Set if its payload waits for file ids while it has its place in the queue. */
  upload?: QueuedUpload;
  /** For a caption, the client_msg_no of each of its files that is not known to be stored. It is sent only when none is left. */
  needs?: string[];
  /** It has not been stored, and its file may have ended at any time, so the server is asked first. */
  doubtsFile = false;
  /** How much of its file this tab has sent. */
  progress?: number;
  /** The temporary failures since it was queued. */
  tries = 0;
  /** These three belong to the current state, and end with it. */
  timer?: ReturnType<typeof setTimeout>;
  silence?: Silence;
  sentBytes = 0;
  /** Counts its changes of state, so that work which was begun in an earlier one can tell. */
  moves = 0;

  constructor(readonly packet: wk.SendPacket) {}

  get inLane(): boolean {
    return this.state !== 'aside' && this.state !== 'failed' && this.state !== 'ended';
  }

  get lacksFile(): boolean {
    return !!this.upload && !this.upload.url;
  }
}

/** A record that the app knows as a message. */
export type Announced = Outgoing & { message: wk.Message };

export function isAnnounced(one?: Outgoing): one is Announced {
  return !!one?.message;
}

function laneOf({ packet }: Outgoing): string {
  return `${packet.channelID}-${packet.channelType}`;
}

export class Queue {
  /** The size of the messages that wait for their SENDACK. */
  bytesOnWire = 0;
  /** Those that have `needs`. They leave this set when they end. */
  readonly captions = new Set<Outgoing>();
  /** By client_seq, oldest first. The other collections are indexes of this one. */
  private readonly records = new Map<number, Outgoing>();
  private readonly byLane = new Map<string, Outgoing[]>();
  private readonly sendable = new Set<Outgoing>();
  private readonly failures = new Set<Outgoing>();

  /** `release` is told of a message that this tab is no longer about to send. */
  constructor(private readonly release: (packet: wk.SendPacket) => void) {}

  /** Those that are `due` or `ready`, in the order in which they became so. */
  get due(): ReadonlySet<Outgoing> {
    return this.sendable;
  }

  /** In the order in which they failed. */
  get failed(): ReadonlySet<Outgoing> {
    return this.failures;
  }

  get size(): number {
    return this.records.size;
  }

  get(clientSeq: number): Outgoing | undefined {
    return this.records.get(clientSeq);
  }

  all(): Outgoing[] {
    return [...this.records.values()];
  }

  lanes(): (readonly Outgoing[])[] {
    return [...this.byLane.values()];
  }

  /** Makes the packet's record if it has none. */
  recordOf(packet: wk.SendPacket): Outgoing {
    const one = this.records.get(packet.clientSeq) ?? new Outgoing(packet);
    this.records.set(packet.clientSeq, one);
    return one;
  }

  /** Changes the order of `all`. The lanes keep theirs. */
  sort(placeOf: (one: Outgoing) => number): void {
    const sorted = this.all().sort((a, b) => placeOf(a) - placeOf(b));
    this.records.clear();
    sorted.forEach((one) => this.records.set(one.packet.clientSeq, one));
  }

  /** Queues a message. It goes before the last messages of its lane that all follow it, as far as those have not been tried. */
  join(one: Outgoing, follows?: (other: Outgoing) => boolean): void {
    const lane = this.byLane.get(laneOf(one)) ?? [];
    const yields = (other: Outgoing): boolean => other.state !== 'sent' && other.state !== 'uploading' && !other.tries && !!follows?.(other);
    let place = lane.length;
    while (place > 0 && yields(lane[place - 1])) place--;
    if (place === 0 && lane.length) this.move(lane[0], 'queued');
    lane.splice(place, 0, one);
    this.byLane.set(laneOf(one), lane);
    [one.tries, one.reason] = [0, undefined];
    this.move(one, 'queued');
    if (place === 0) this.move(one, 'due');
  }

  /** Returns a function that tells whether the message has stayed in the new state since. */
  move(one: Outgoing, state: State): () => boolean {
    if (!(NEXT[one.state] as readonly State[]).includes(state)) throw new Error(`message ${one.packet.clientMsgNo} cannot go from ${one.state} to ${state}`);
    const wasInLane = one.inLane;
    this.stopWaiting(one);
    const moves = ++one.moves;
    one.state = state;
    this.sendable.delete(one);
    if (state === 'due' || state === 'ready') this.sendable.add(one);
    if (state === 'failed') this.failures.add(one);
    else this.failures.delete(one);
    if (state === 'ended') this.records.delete(one.packet.clientSeq);
    if (state === 'ended') this.captions.delete(one);
    if (wasInLane && (state === 'queued' || !one.inLane)) this.release(one.packet);
    if (wasInLane && !one.inLane) this.leaveLane(one);
    return () => one.moves === moves;
  }

  /** Moves a message to `sent`, with the size of its frame. */
  putOnWire(one: Outgoing, bytes: number): void {
    this.move(one, 'sent');
    one.sentBytes = bytes;
    this.bytesOnWire += bytes;
  }

  /** Ends all messages, and tells nobody. */
  clear(): void {
    for (const one of this.records.values()) {
      this.stopWaiting(one);
      one.state = 'ended';
      one.moves++;
    }
    for (const all of [this.records, this.byLane, this.sendable, this.failures, this.captions]) all.clear();
  }

  private stopWaiting(one: Outgoing): void {
    clearTimeout(one.timer);
    one.silence?.stop();
    this.bytesOnWire -= one.sentBytes;
    [one.timer, one.silence, one.sentBytes] = [undefined, undefined, 0];
  }

  private leaveLane(one: Outgoing): void {
    const lane = this.byLane.get(laneOf(one)) as Outgoing[];
    lane.splice(lane.indexOf(one), 1);
    if (!lane.length) this.byLane.delete(laneOf(one));
    else if (lane[0].state === 'queued') this.move(lane[0], 'due');
  }
}
