import type { ReactNode } from 'react';
import { Link } from 'wouter';
import { useApi, type Paged } from '../lib/api';
import { t } from '../lib/preferences';
import { person } from '../lib/profiles';
import { can, type Grant } from '../lib/session';
import { url, useParams } from '../lib/url';
import { Empty, Failure, Loaded, Loading } from '../ui/feedback';
import { Card, Page } from '../ui/layout';
import { Table } from '../ui/Table';
import { UserLink } from '../ui/values';
import { channelColumns, type Channel } from './Channels';
import { messageColumns, type Message } from './Messages';

/** Those with the exact id, and then the others that have the text in their id or name. */
function merged<T>(exact: T[] | undefined, similar: Paged<T> | undefined, key: (row: T) => string): T[] {
  return [...new Map([...(exact ?? []), ...(similar?.items ?? [])].map((row) => [key(row), row])).values()];
}

export function Search(): ReactNode {
  const [{ q = '' }] = useParams();
  const query = useApi<{ users?: { uid: string }[]; channels?: Channel[]; messages?: Message[] }>('search', { q });
  const similar = useApi<Paged<{ uid: string }>>('users', { q });
  const named = useApi<Paged<Channel>>('channels', { q }, { enabled: can('channel:r') });
  const users = merged(query.data?.users, similar.data, (u) => u.uid);
  const channels = merged(query.data?.channels, named.data, (c) => `${c.channel_type}/${c.channel_id}`);
  const loading = similar.isLoading || named.isLoading;
  const further: [Grant, string, string][] = [
    ['user:r', url('/user', { uid: q }), t('Open as a user', '作为用户打开')],
    ['user:r', url('/users', { q }), t('Users containing it', '包含该文本的用户')],
    ['channel:r', url('/channels', { q }), t('Channels containing it', '包含该文本的频道')],
    ['message:r', url('/messages', { from_uid: q }), t('Messages from this uid', '该 UID 发送的消息')],
    ['message:r', url('/message', { client_msg_no: q }), t('Trace as a client message number', '按客户端消息编号追踪')],
  ];
  return (
    <Page title={t('Search', '搜索')} hint={<bdi>{q}</bdi>}>
      <Loaded query={query}>
        {({ messages = [] }) => (
          <>
            {users.length > 0 && (
              <Card title={t('Users', '用户')}>
                <Table
                  rows={users}
                  rowKey={(u) => u.uid}
                  columns={[
                    {
                      title: 'UID',
                      value: (u) => u.uid,
                      cell: (u) => <UserLink uid={u.uid} />,
                      named: (u) => person(u.uid),
                      wrap: true,
                    },
                  ]}
                />
              </Card>
            )}
            {channels.length > 0 && (
              <Card title={t('Channels', '频道')}>
                <Table rows={channels} rowKey={(_, i) => i} columns={channelColumns()} />
              </Card>
            )}
            {messages.length > 0 && (
              <Card title={t('Messages', '消息')}>
                <Table rows={messages} rowKey={(m) => m.message_id} columns={messageColumns()} />
              </Card>
            )}
            <Failure error={similar.error ?? named.error} />
            {loading && <Loading />}
            {(similar.data?.next_cursor || named.data?.next_cursor) && (
              <p className="dim">
                {t('More may match. The links below list them all.', '可能还有更多结果，下方的链接会列出全部。')}
              </p>
            )}
            {!loading && users.length + channels.length + messages.length === 0 && (
              <Card>
                <Empty>{t('Nothing found.', '没有结果。')}</Empty>
              </Card>
            )}
          </>
        )}
      </Loaded>
      <div className="row">
        {further
          .filter(([grant]) => can(grant))
          .map(([, to, label]) => (
            <Link key={to} className="button" href={to}>
              {label}
            </Link>
          ))}
      </div>
    </Page>
  );
}
