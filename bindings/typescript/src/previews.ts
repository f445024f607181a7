// Keeps the people whom the user has blocked out of the list of conversations. The server's row can name a message of
// theirs as the last one or as the first mention, and the history is then searched for one that may be shown instead.
import type * as wk from 'wukongimjssdk';
import type { Context } from './context.js';
import type { ConversationRow } from './conversations.js';
import { mentionsUser } from './mentions.js';
import { type MessageRow, toMessage } from './messages.js';

/** The server's least `preview_bytes`. A request that does not use the last messages asks for it. */
export const PREVIEW_BYTES_MIN = 1024;

const PAGE_SIZES = [10, 200, 200, 200]; // A search ends after these.

/** The nearest message from `start` on, in the given direction, that a person who is not blocked wrote and that is `wanted`. */
async function search(context: Context, channel: wk.Channel, start: number, forward: 0 | 1,
  wanted: (row: MessageRow) => boolean): Promise<MessageRow | undefined> {
  for (const limit of PAGE_SIZES) {
    if (start < 1) break;
    const { messages, more } = await context.post<{ messages: MessageRow[]; more: number }>('/channel/messagesync', channel,
      { start_message_seq: start, pull_mode: forward, limit });
    if (!forward) messages.reverse();
    const found = messages.find((row) => !context.blocks.has(row.from_uid) && wanted(row));
    if (found || !more || !messages.length) return found;
    start = Number(messages[messages.length - 1].message_seq) + (forward ? 1 : -1);
  }
  return undefined;
}

/** The first mention from the server's `seq` on that no blocked person wrote. 0: there is none. */
export async function unblockedMention(context: Context, channel: wk.Channel, seq: number): Promise<number> {
  if (!seq || context.blocks.isEmpty) return seq;
  const found = await search(context, channel, seq, 1,
    (row) => Number(row.message_seq) === seq || mentionsUser(context, toMessage(context, channel, row)));
  return Number(found?.message_seq ?? 0);
}

/** Turns the option on. After a change of the block list, `touch` reads again the conversations that it can affect. */
export function hideBlocked({ blocks, im: { conversationManager } }: Context, touch: (channel: wk.Channel) => void): void {
  blocks.hidden = true;
  blocks.listeners.push((lifted) => {
    for (const { channel, lastMessage, unread, extra } of conversationManager.conversations) {
      const stale = lifted && (extra as ConversationRow | undefined)?.preview !== undefined;
      if (unread || stale || (lastMessage && blocks.has(lastMessage.fromUID))) touch(channel);
    }
  });
}

export class Previews {
  constructor(private readonly context: Context) {}

  /** Corrects the rows of a page: their `mention_seq`, and their `preview` if `last_message` is hidden. */
  async correct(rows: ConversationRow[]): Promise<void> {
    const { context } = this;
    if (!context.blocks.hidden) return;
    await context.blocks.load();
    for (const row of rows) {
      const channel = new context.sdk.Channel(row.channel_id, row.channel_type);
      const last = row.last_message;
      if (row.mention_seq) row.mention_seq = await unblockedMention(context, channel, Number(row.mention_seq)) || undefined;
      if (last && context.blocks.has(last.from_uid)) row.preview = await search(context, channel, Number(last.message_seq) - 1, 0, () => true) ?? null;
    }
  }

  /** Takes a live message of a blocked person, which counts as unread and changes nothing else. False for any other. */
  takes({ channel, fromUID, header }: wk.Message): boolean {
    const { sdk, blocks, im: { conversationManager: manager } } = this.context;
    if (!blocks.hidden || !blocks.has(fromUID)) return false;
    const conversation = manager.findConversation(channel) ?? manager.createEmptyConversation(channel);
    if (header.reddot && !manager.openConversation?.channel.isEqual(channel)) conversation.unread = (conversation.unread || 0) + 1;
    manager.notifyConversationListeners(conversation, sdk.ConversationAction.update);
    return true;
  }
}
