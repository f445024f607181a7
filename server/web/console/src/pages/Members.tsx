import type { ReactNode } from 'react';
import { post } from '../lib/api';
import { date } from '../lib/format';
import { t } from '../lib/preferences';
import { person, PERSON } from '../lib/profiles';
import { useParams } from '../lib/url';
import { Action } from '../ui/Action';
import { Filters } from '../ui/forms';
import { Card, Tabs } from '../ui/layout';
import { List } from '../ui/List';
import type { Column } from '../ui/Table';
import { channelKey, UserLink, type ChannelKey } from '../ui/values';

const GROUP = 2;
const YEAR_10000_S = 253_402_214_400;

interface Member {
  uid: string;
  created_ms: number;
  role?: 'owner' | 'admin' | 'member';
  /** Unix seconds; -1 is for always. */
  mute_until?: number;
}

function roleColumns(): Column<Member>[] {
  const roles = { owner: t('Owner', '群主'), admin: t('Admin', '管理员'), member: t('Member', '成员') };
  return [
    { title: t('Role', '角色'), value: (m) => roles[m.role ?? 'member'] },
    {
      title: t('Muted until', '禁言至'),
      value: ({ mute_until = 0 }) =>
        mute_until < 0 || mute_until >= YEAR_10000_S ? t('Always', '永久') : date(mute_until * 1000),
    },
  ];
}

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
      <List<Member>
        path="channel/members"
        params={{ ...key, uid: params.member }}
        rowKey={(m) => m.uid}
        columns={[
          {
            title: 'UID',
            value: (m) => m.uid,
            cell: (m) => <UserLink uid={m.uid} />,
            named: (m) => person(m.uid),
            wrap: true,
          },
          { title: t('Added', '添加时间'), value: (m) => date(m.created_ms) },
          ...(channel.channel_type === GROUP && list.name === 'subscribers' ? roleColumns() : []),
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
