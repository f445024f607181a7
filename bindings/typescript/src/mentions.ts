// The first unread mention of each conversation, as a reminder of the SDK.
import type * as wk from 'wukongimjssdk';
import type { Context } from './context.js';

/** Whether the message counts as a mention of the user, by the rules of the server. */
export function mentionsUser({ im: { config } }: Context, { content, header, send, remoteExtra }: wk.Message): boolean {
  const { mention, contentObj } = content;
  if (!mention || !header.reddot || send || remoteExtra.revoke) return false;
  const names = (uids: unknown): boolean => Array.isArray(uids) && uids.some((uid) => String(uid) === config.uid);
  const visibles: unknown = contentObj?.visibles;
  const visible = !Array.isArray(visibles) || !visibles.length || names(visibles);
  return visible && (Boolean(mention.all) || names(mention.uids));
}

export class Mentions {
  private readonly reminders = new Map<string, wk.Reminder>();
  private version = 0;
  private scheduled = false;
  private readonly since = async (version: number): Promise<wk.Reminder[]> =>
    [...this.reminders.values()].filter((reminder) => reminder.version > version);

  constructor(private readonly context: Context) {
    const { config: { provider }, reminderManager } = context.im;
    if (provider.syncRemindersCallback) return; // The app has reminders of its own.
    context.replace(reminderManager, 'reminders', []);
    context.replace(provider, 'syncRemindersCallback', this.since);
    context.replace(provider, 'reminderDoneCallback', async (ids) => {
      for (const { reminderID, channel, messageSeq } of [...this.reminders.values()]) {
        if (this.active && ids.includes(reminderID)) await context.post('/conversations/read', channel, { message_seq: messageSeq });
      }
    });
  }

  private get active(): boolean {
    return this.context.im.config.provider.syncRemindersCallback === this.since;
  }

  /** A live message counts at once; the server's next row has the last word. */
  received(message: wk.Message): void {
    if (mentionsUser(this.context, message) && !this.seq(message.channel)) this.set(message.channel, message.messageSeq);
  }

  /** 0: there is none. */
  set(channel: wk.Channel, messageSeq: number): void {
    const { sdk, im: { conversationManager, reminderManager } } = this.context;
    if (!this.active || messageSeq === this.seq(channel)) return;
    const conversation = conversationManager.findConversation(channel);
    const version = ++this.version;
    const reminderID = this.reminders.get(channel.getChannelKey())?.reminderID ?? version;
    this.reminders.set(channel.getChannelKey(), Object.assign(new sdk.Reminder(), { channel, reminderID, version,
      messageSeq, reminderType: sdk.ReminderType.ReminderTypeMentionMe, isLocate: true, done: !messageSeq }));
    if (conversation) conversation.isMentionMe = messageSeq > 0;
    if (this.scheduled) return;
    this.scheduled = true;
    void Promise.resolve().then(async () => {
      this.scheduled = false;
      if (this.active) await reminderManager.sync();
    });
  }

  private seq(channel: wk.Channel): number {
    return this.reminders.get(channel.getChannelKey())?.messageSeq ?? 0;
  }
}
