import type { ReactNode } from 'react';
import { post } from '../lib/api';
import { date } from '../lib/format';
import { t } from '../lib/preferences';
import { useParams } from '../lib/url';
import { Action } from '../ui/Action';
import { Filters } from '../ui/forms';
import { Card, Tabs } from '../ui/layout';
import { List } from '../ui/List';
import { channelKey, UserLink, type ChannelKey } from '../ui/values';

export const PERSON = 1;

function memberLists(type: number): { name: string; title: string; add: string; remove: string }[] {
  return [
    {
      name: 'subscribers',
      title: t('Subscribers', '订阅者'),
      add: t('These users will receive the channel’s messages.', '这些用户将收到该频道的消息。'),
      remove: t('The user will stop receiving the channel’s messages.', '该用户将不再收到该频道的消息。'),
    },
    {
      name: 'denylist',
      title: t('Deny list', '黑名单'),
      add: t('Messages from these users will be refused.', '这些用户发送的消息将被拒绝。'),
      remove: t('The deny list will no longer block this user.', '黑名单将不再拦截该用户。'),
    },
    {
      name: 'allowlist',
      title: t('Allow list', '白名单'),
      add: t(
        'Where an allow list applies, only the users on it can send.',
        '白名单生效时，只有名单中的用户可以发送消息。',
      ),
      remove: t(
        'The user will be unable to send while the allow list applies.',
        '白名单生效期间，该用户将无法发送消息。',
      ),
    },
  ].filter((list) => type !== PERSON || list.name !== 'subscribers');
}

/** The member lists of a channel, or the deny and allow lists of a user. */
export function Members({ channel }: { channel: ChannelKey }): ReactNode {
  const [params] = useParams();
  const lists = memberLists(channel.channel_type);
  const list = lists.find(({ name }) => name === params.list) ?? lists[0];
  const key = { ...channelKey(channel), list: list.name };
  return (
    <Card
      title={list.title}
      actions={
        <>
          <Tabs param="list" value={list.name} options={lists.map(({ name, title }) => [name, title])} />
          <Action
            label={t('Add users', '添加用户')}
            grant="channel:w"
            target={list.title}
            effect={list.add}
            fields={[{ name: 'uids', type: 'textarea', required: true, label: t('One uid per line', '每行一个 UID') }]}
            run={({ uids }) =>
              post('channel/members/add', {
                ...key,
                uids: uids
                  .split('\n')
                  .map((uid) => uid.trim())
                  .filter(Boolean),
              })
            }
          />
        </>
      }
    >
      <Filters fields={[{ name: 'member', label: t('Exact UID', '完整 UID') }]} />
      <List<{ uid: string; created_ms: number }>
        path="channel/members"
        params={{ ...key, uid: params.member }}
        rowKey={(m) => m.uid}
        columns={[
          { title: 'UID', value: (m) => m.uid, cell: (m) => <UserLink uid={m.uid} />, wrap: true },
          { title: t('Added', '添加时间'), value: (m) => date(m.created_ms) },
        ]}
        actions={({ uid }) => (
          <Action
            label={t('Remove', '移除')}
            grant="channel:w"
            target={uid}
            effect={list.remove}
            run={() => post('channel/members/remove', { ...key, uids: [uid] })}
          />
        )}
      />
    </Card>
  );
}
