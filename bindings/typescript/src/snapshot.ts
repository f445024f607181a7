// Immutable views of a timeline. The SDK changes its messages in place, so a snapshot holds copies.
import type * as wk from 'wukongimjssdk';
import type { StreamMessage } from './streams.js';
import type { ThreadMessage, ThreadSummary } from './threads.js';

export type TimelineMessage = StreamMessage & ThreadMessage & {
  /** Unique in the snapshot, and the same before and after an own message is stored. */
  readonly key: string;
  /** The reason code with which an own message was refused. */
  readonly reason?: number;
  /** On an unsent message whose file this tab has begun to upload: the part that has been sent, from 0 to 1. */
  readonly uploadProgress?: number;
  /** With the option `previewBytes`, on a conversation's last message that is shortened. `chat.message` gets the whole of it. */
  readonly truncated?: true;
  /** In the main view and in a thread, on a message that has replies. */
  readonly thread?: ThreadSummary;
  /** In the main view, on the newest reply of a thread that has new replies. Draw it as one line that leads to the thread. */
  readonly threadLine?: true;
  /** On a `threadLine` that mentions the user. Later replies do not replace it. Show its text, because `seen` reads it. */
  readonly mentionLine?: true;
};

export interface Row extends Pick<TimelineMessage, 'reason' | 'uploadProgress' | 'thread' | 'threadLine' | 'mentionLine'> {
  message: wk.Message;
}

export interface TimelineSnapshot {
  /** Oldest first. Unless `hasNewer`, the unsent ones follow. One that has not changed is the same object as before. */
  readonly messages: readonly TimelineMessage[];
  readonly hasOlder: boolean;
  readonly hasNewer: boolean;
  /** The sequence number of the message that was the first unread one at the last jump to 'unread'. 0 after one to 'newest'. */
  readonly firstUnread: number;
  readonly loading?: 'jump' | 'older' | 'newer';
  /** Why the last load failed. */
  readonly error?: unknown;
  /** The messages come from the device's cache, and the server's have not arrived yet. */
  readonly cached?: true;
}

// Senders choose their client_msg_no, so it identifies only one's own messages, which have no id at first.
export function keyOf(message: wk.Message): string {
  return message.send && message.clientMsgNo ? `own ${message.clientMsgNo}` : message.messageID;
}

export function hasAll(object: object, fields: object): boolean {
  return Object.entries(fields).every(([name, value]) => Object.is((object as Record<string, unknown>)[name], value));
}

/** Returns `before` if nothing has changed. */
export function nextSnapshot(before: TimelineSnapshot | undefined, rows: Row[],
  state: Omit<TimelineSnapshot, 'messages'>): TimelineSnapshot {
  const known = new Map(before?.messages.map((message) => [message.key, message]));
  const keys = new Set<string>();
  const copies = rows.map(({ message, reason, uploadProgress, thread, threadLine, mentionLine }): TimelineMessage => {
    const key = keys.has(keyOf(message)) ? message.messageID : keyOf(message);
    const copy = known.get(key);
    keys.add(key);
    const sameThread = copy?.thread?.count === thread?.count && copy?.thread?.lastSeq === thread?.lastSeq;
    if (copy && sameThread && hasAll(copy, { reason, uploadProgress, threadLine, mentionLine }) && hasAll(copy, message)) return copy;
    return Object.freeze(Object.assign(Object.create(Object.getPrototypeOf(message)), message, { key, reason },
      uploadProgress !== undefined && { uploadProgress }, thread && { thread }, threadLine && { threadLine }, mentionLine && { mentionLine }));
  });
  const same = before?.messages.length === copies.length && hasAll(before.messages, copies);
  const next = { ...state, messages: same ? before.messages : Object.freeze(copies) };
  return before && hasAll(before, next) ? before : Object.freeze(next);
}
