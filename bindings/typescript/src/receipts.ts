// Keeps a chat's read receipts current. Updates bring only the positions that have changed, and say nothing of members who
// have left. So all positions are read at first, and again whenever something may have been missed.
//
// A response and an update can overtake each other. A position only moves forward, so the higher one is right.
import type * as wk from 'wukongimjssdk';
import { ApiError } from './api.js';
import type { Context } from './context.js';
import type { History } from './history.js';
import { firstSeqs } from './messages.js';
import type { Loaded } from './observe.js';

const RETRY_MS = 3000;

type Positions = ReadonlyMap<string, number>;

/** A member's new position, or undefined if they have left, and the first message that it covers. */
type Change = [uid: string, seq: number | undefined, firstSeq?: number];

const changesIn = (reads: Positions): Change[] => [...reads].map(([uid, seq]) => [uid, seq, firstSeqs.get(reads)?.get(uid)]);

function withChanges(positions: Positions, changes: Change[]): Positions {
  const next = new Map(positions), first = new Map(firstSeqs.get(positions));
  for (const [uid, seq, firstSeq = 1] of changes) {
    if (seq === undefined) next.delete(uid);
    else next.set(uid, Math.max(seq, next.get(uid) ?? 0));
    first.set(uid, Math.max(firstSeq, first.get(uid) ?? 1));
  }
  firstSeqs.set(next, first);
  return next;
}

function isSame(a?: Positions, b?: Positions): boolean {
  if (!a || !b) return a === b;
  return a.size === b.size && changesIn(a).every(([uid, seq, first]) => b.get(uid) === seq && firstSeqs.get(b)?.get(uid) === first);
}

/** `tell` gets each new state after `state`. Returns the functions that stop it. */
export function followReceipts(context: Context, history: History, channel: wk.Channel, state: Loaded<Positions>,
  tell: (state: Loaded<Positions>) => void): (() => void)[] {
  const { sdk, im: { conversationManager } } = context;
  /** What has changed since the newest read began, while that is on its way. The result of an earlier read is dropped. */
  let meanwhile: Change[] | undefined;
  let timer: ReturnType<typeof setTimeout> | undefined;
  const set = (value?: Positions, error?: unknown): void => {
    const same = isSame(value, state.value);
    if (!same || String(error) !== String(state.error)) tell(state = { value: same ? state.value : value, ...error !== undefined && { error } });
  };
  const change = (changes: Change[]): void => {
    changes.forEach((one) => meanwhile?.push(one));
    if (state.value && changes.length) set(withChanges(state.value, changes), state.error);
  };
  const read = async (): Promise<void> => {
    const changes: Change[] = meanwhile = [];
    clearTimeout(timer);
    try {
      const positions = await history.reads(channel, true);
      if (meanwhile === changes) set(withChanges(positions, changes));
    } catch (error) {
      const refused = error instanceof ApiError && !error.temporary;
      if (meanwhile !== changes) return;
      if (!refused) timer = setTimeout(read, RETRY_MS);
      set(refused ? undefined : state.value, error);
    }
    if (meanwhile === changes) meanwhile = undefined;
  };
  // A user who is removed gets no hint about the group, but loses its conversation.
  const listed = (conversation: wk.Conversation, action: wk.ConversationAction): void => {
    const { add, remove } = sdk.ConversationAction;
    if (channel.isEqual(conversation.channel) && action === (state.error ? add : remove)) void read();
  };
  const stops = [history.shown.add(channel, true), context.on('synced', read),
    context.on('update', ({ channel: one, reads, reset }) => channel.isEqual(one) && (reset ? read() : change(changesIn(reads)))),
    context.on('members', ({ channel: one, members }) => {
      if (!channel.isEqual(one)) return;
      if (!members || state.error) void read();
      else change(members.filter(({ removed }) => removed).map(({ uid }) => [uid, undefined]));
    })];
  conversationManager.addConversationListener(listed);
  void read();
  return [...stops, () => {
    conversationManager.removeConversationListener(listed);
    clearTimeout(timer);
    meanwhile = undefined;
  }];
}
