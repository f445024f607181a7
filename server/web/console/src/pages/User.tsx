import type { ReactNode } from 'react';
import { Link } from 'wouter';
import { post, useApi } from '../lib/api';
import { channelTypeName, count, date } from '../lib/format';
import type { Account } from '../lib/lookup';
import { t } from '../lib/preferences';
import { person } from '../lib/profiles';
import { can } from '../lib/session';
import { url, useParams } from '../lib/url';
import { Action } from '../ui/Action';
import { Badge, Loaded } from '../ui/feedback';
import { Card, Page } from '../ui/layout';
import { List } from '../ui/List';
import { channelKey, ChannelLink, SlotLink, type ChannelKey } from '../ui/values';
import { ConnectionList } from './Connections';
import { Devices, SharedTokens, type SharedToken } from './Devices';
import { EraseUser, ErasureStatus } from './Erasure';
import { Members } from './Members';
import { PrivacyCard, type Privacy } from './Privacy';
import { ProfileCard } from './Profile';
import { Refusals } from './Refusals';

interface User extends Privacy, Account {
  uid: string;
  erasure_keeps_reports: boolean;
  slot: number;
  banned: boolean;
  send_banned: boolean;
  devices: SharedToken[];
}

interface Conversation extends ChannelKey {
  stored_channel_id: string;
  unread: number;
  last_seq: number;
  read_seq: number;
  last_message_ms: number;
}

function Conversations({ uid }: { uid: string }): ReactNode {
  return (
    <Card title={t('Conversations', '最近会话')}>
      <List<Conversation>
        path="user/conversations"
        params={{ uid }}
        rowKey={(c) => `${c.channel_type}/${c.stored_channel_id}`}
        empty={t('No conversations.', '没有会话。')}
        columns={[
          {
            title: t('Channel', '频道'),
            value: (c) => c.channel_id,
            cell: (c) => <ChannelLink channel={{ ...c, channel_id: c.stored_channel_id }} label={c.channel_id} />,
            named: channelKey,
            wrap: true,
          },
          { title: t('Type', '类型'), value: (c) => channelTypeName(c.channel_type) },
          { title: t('Unread', '未读'), value: (c) => c.unread, format: count },
          { title: t('Read up to', '已读序号'), value: (c) => c.read_seq, format: count },
          { title: t('Last sequence', '最新序号'), value: (c) => c.last_seq, format: count },
          { title: t('Last message', '最后消息'), value: (c) => date(c.last_message_ms) },
        ]}
      />
    </Card>
  );
}

function UserActions({ user: { uid, banned, known, erasure_keeps_reports } }: { user: User }): ReactNode {
  const unknown =
    known === false &&
    t(
      'This uid is unknown: it has no token, profile, connection or conversation. Check its spelling, because upper and lower case differ.',
      '未知的 UID：它没有令牌、资料、连接或会话。请检查拼写，UID 区分大小写。',
    );
  return (
    <>
      {can('message:r') && (
        <Link className="button" href={url('/messages', { from_uid: uid })}>
          {t('Sent messages', '发送的消息')}
        </Link>
      )}
      <Action
        label={t('Kick', '踢下线')}
        grant="user:w"
        target={uid}
        effect={t(
          'Closes the user’s connections on all nodes and revokes their registered tokens and existing JWTs. To keep the user from logging in again, ban them.',
          '关闭该用户在所有节点上的连接，并吊销已注册的令牌和现有 JWT。如需禁止再次登录，请封禁该用户。',
        )}
        run={() => post('user/kick', { uid })}
      />
      <Action
        label={banned ? t('Unban', '解除封禁') : t('Ban', '封禁')}
        grant="user:w"
        target={uid}
        effect={
          banned
            ? t('The user can log in again.', '该用户可以重新登录。')
            : t(
                'Closes the user’s connections and refuses logins until you lift the ban. Tokens and messages are kept.',
                '关闭该用户的连接，并在解除封禁前拒绝其登录。令牌和消息会保留。',
              )
        }
        warning={!banned && unknown}
        run={() => post('user/ban', { uid, banned: !banned })}
      />
      <EraseUser uid={uid} warning={unknown} keepsReports={erasure_keeps_reports} />
    </>
  );
}

export function UserPage(): ReactNode {
  const [{ uid = '' }] = useParams();
  const query = useApi<User>('user', { uid });
  return (
    <Loaded key={uid} query={query}>
      {(user) => (
        <Page
          title={uid}
          of={person(uid)}
          actions={<UserActions user={user} />}
          hint={
            <>
              {t('User in slot', '用户 · 槽')} <SlotLink id={user.slot} />{' '}
              {user.known === false && <Badge tone="warn">{t('Unknown uid', '未知 UID')}</Badge>}{' '}
              {user.known && user.signed_up === false && <Badge tone="warn">{t('Not signed up', '未注册')}</Badge>}{' '}
              {user.banned && <Badge tone="warn">{t('Banned', '已封禁')}</Badge>}{' '}
              {user.send_banned && <Badge tone="warn">{t('Muted', '已禁言')}</Badge>}
            </>
          }
        >
          <ErasureStatus uid={uid} inUse={user.signed_up ?? (user.known && !user.banned && !user.send_banned)} />
          <ProfileCard of={person(uid)} />
          <PrivacyCard of={user} />
          <Devices uid={uid} />
          <SharedTokens uid={uid} tokens={user.devices} />
          {can('message:r') && <Refusals uid={uid} />}
          {can('connection:r') && (
            <Card title={t('Connections', '连接')}>
              <ConnectionList params={{ uid, exact: 1 }} />
            </Card>
          )}
          {can('conversation:r') && <Conversations uid={uid} />}
          {can('channel:r') && <Members channel={person(uid)} />}
        </Page>
      )}
    </Loaded>
  );
}
