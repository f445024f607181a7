// What makes a message a reply in a thread: the topic "re:" and its root's sequence number. The SDK's messages have no
// topic, so the root is noted on each message that is made from a packet or from a row of the history.
import type * as wk from 'wukongimjssdk';
import type { Context } from './context.js';

export type ThreadMessage = wk.Message & {
  /** The root's `messageSeq`. Only a reply in a thread has this field. */
  rootSeq?: number;
};

export interface ThreadSummary {
  /** The replies that the user can see. It stops at 100. */
  readonly count: number;
  readonly lastSeq: number;
}

export const COUNT_MAX = 100;

/** The SDK's send call has no topic either, but it passes its setting on to the packet. */
const topics = new WeakMap<wk.Setting, string>();

export function replySetting(setting: wk.Setting, rootSeq: number): wk.Setting {
  setting.topic = true;
  topics.set(setting, `re:${rootSeq}`);
  return setting;
}

export function withTopic(packet: wk.SendPacket): wk.SendPacket {
  if (topics.has(packet.setting)) packet.topic = topics.get(packet.setting);
  return packet;
}

export function withRoot<T extends ThreadMessage>(message: T, topic?: string): T {
  const rootSeq = Number(/^re:([1-9]\d{0,14})$/.exec(topic ?? '')?.[1]);
  if (rootSeq < (message.messageSeq || Infinity)) message.rootSeq = rootSeq;
  return message;
}

/** A changed message stays in its thread, although the server's word of the change need not repeat the topic. */
export function keepRoot<T extends ThreadMessage>(changed: T, { rootSeq }: ThreadMessage): T {
  if (rootSeq) changed.rootSeq = rootSeq;
  return changed;
}

const standIns = new WeakMap<wk.Message, ThreadMessage>();

/** A message without a sender or a text that leads to the thread of a root which must not be shown. */
export function standIn({ sdk }: Context, root: wk.Message): ThreadMessage {
  const { channel, messageID, messageSeq, timestamp, status } = root;
  const known = standIns.get(root) ?? Object.assign(new sdk.Message(),
    { channel, messageID, messageSeq, timestamp, status, fromUID: '', content: new sdk.MessageText(''), rootSeq: messageSeq });
  standIns.set(root, known);
  return known;
}
