import type { ReactNode } from 'react';
import { post } from '../lib/api';
import { localTime } from '../lib/format';
import { t } from '../lib/preferences';
import { Action } from '../ui/Action';
import { Badge } from '../ui/feedback';
import { channelKey } from '../ui/values';
import type { Message } from './Messages';

export function stateName({ revoker, version }: Message): string {
  if (revoker) return t(`Recalled by ${revoker}`, `已被 ${revoker} 撤回`);
  return version ? t('Edited', '已编辑') : '';
}

export function MessageState({ message }: { message: Message }): ReactNode {
  if (!message.updated_ms) return null;
  return (
    <span title={localTime(new Date(message.updated_ms))}>
      <Badge tone={message.revoker ? 'warn' : 'neutral'}>{stateName(message)}</Badge>
    </span>
  );
}

export function RecallOrDelete({ message }: { message: Message }): ReactNode {
  const { message_id, message_seq, revoker } = message;
  return (
    <>
      <Action
        label={t('Recall', '撤回')}
        grant="message:w"
        target={message_seq}
        effect={t('Replaces the content with a notice that it was recalled.', '把消息内容替换为撤回提示。')}
        irreversible
        unavailable={!!revoker && t('This message is already recalled.', '这条消息已撤回。')}
        run={() => post('message/recall', { ...channelKey(message), message_id })}
      />
      <Action
        label={t('Delete', '删除')}
        grant="message:w"
        target={message_seq}
        effect={t('Removes the message from the history, without a notice.', '从历史记录中移除消息，不留提示。')}
        irreversible
        run={() => post('message/delete', { ...channelKey(message), message_seqs: [message_seq] })}
      />
    </>
  );
}
