import type { ReactNode } from 'react';
import { Link } from 'wouter';
import { hasStatus, post, useApi, type Paged } from '../lib/api';
import { bytes, channelTypeName, count, date, duration, payloadText } from '../lib/format';
import { idFor, useMeanings } from '../lib/lookup';
import { t } from '../lib/preferences';
import { person, PERSON } from '../lib/profiles';
import { can } from '../lib/session';
import { url, useParams, type Params } from '../lib/url';
import { missingGrant } from '../ui/Action';
import { Empty, Failure, Loaded, Loading, Notice, Unreachable } from '../ui/feedback';
import { endOfMinute, Filters } from '../ui/forms';
import { Card, Facts, Page } from '../ui/layout';
import { List } from '../ui/List';
import { Reveal } from '../ui/Reveal';
import type { Column } from '../ui/Table';
import { channelKey, ChannelLink, Named, NamedChannel, NamedUser, Time, UserLink, type ChannelKey } from '../ui/values';
import { channelTypeField } from './Channels';
import { MessageState, RecallOrDelete, stateName } from './MessageState';
import { Refusals } from './Refusals';
import { Timeline, type Trace } from './Trace';

export interface Message extends ChannelKey {
  message_id: string;
  message_seq: number;
  client_msg_no: string;
  from_uid: string;
  topic: string;
  timestamp_ms: number;
  expire: number;
  payload_bytes: number;
  /** Present after an edit or recall. */
  version?: number;
  updated_ms?: number;
  revoker?: string;
  /** Base64, present only when revealed. */
  payload?: string;
  stream_data?: string;
}

function Payload({ message }: { message: Message }): ReactNode {
  const key = { ...channelKey(message), message_seq: message.message_seq };
  return (
    <Reveal
      grant="payload:w"
      load={async () => {
        const { payload, stream_data } = await post<{ payload: string; stream_data?: string }>('message/reveal', key);
        return stream_data ? `${payloadText(payload)}\n${payloadText(stream_data)}` : payloadText(payload);
      }}
    />
  );
}

export function messageColumns(): Column<Message>[] {
  return [
    {
      title: t('Message ID', '消息 ID'),
      value: (m) => m.message_id,
      cell: (m) => <Link href={url('/message', { message_id: m.message_id, ...channelKey(m) })}>{m.message_id}</Link>,
    },
    { title: t('Time', '时间'), value: (m) => date(m.timestamp_ms) },
    {
      title: t('Sender', '发送者'),
      value: (m) => m.from_uid,
      cell: (m) => <UserLink uid={m.from_uid} />,
      named: (m) => person(m.from_uid),
      wrap: true,
    },
    {
      title: t('Channel', '频道'),
      value: (m) => m.channel_id,
      cell: (m) => <ChannelLink channel={m} />,
      named: channelKey,
      wrap: true,
    },
    { title: t('Type', '类型'), value: (m) => channelTypeName(m.channel_type) },
    { title: t('Sequence', '序号'), value: (m) => m.message_seq, format: count },
    { title: t('Size', '大小'), value: (m) => m.payload_bytes, format: bytes },
    { title: t('State', '状态'), value: stateName, cell: (m) => <MessageState message={m} /> },
  ];
}

/** Offers what else a filter's text may mean. */
function Alternatives({
  keys,
  to,
  children,
}: {
  keys: ChannelKey[];
  to: (key: ChannelKey) => Params;
  children: string;
}): ReactNode {
  const [params] = useParams();
  if (!keys.length) return null;
  return (
    <Notice>
      <div className="row chips">
        {children}
        {keys.map((key) => (
          <Named key={`${key.channel_type}/${key.channel_id}`} of={key}>
            <Link href={url('/messages', { ...params, ...to(key) })}>
              <bdi>{key.channel_id}</bdi> ·{' '}
              {key.channel_type === PERSON ? t('User', '用户') : channelTypeName(key.channel_type)}
            </Link>
          </Named>
        ))}
      </div>
    </Notice>
  );
}

export function Messages(): ReactNode {
  const [params] = useParams();
  const { message_id, client_msg_no, channel_id, channel_type, from_uid, since_ms, until_ms } = params;
  const sender = useMeanings(from_uid, 'users').data;
  const target = useMeanings(channel_id, 'users and channels');
  const [first, ...others] = channel_type ? [] : (target.data?.exact ?? []);
  // Without a type, the server looks in the channels of all types that have this id.
  const filter = {
    channel_id,
    channel_type: channel_type ?? first?.channel_type,
    message_id,
    client_msg_no,
    since_ms,
    until_ms,
  };
  const ready = !!channel_type || !target.isLoading;
  return (
    <Page
      title={t('Messages', '消息')}
      hint={t(
        'Stored messages, newest first. Open one to see how it was delivered.',
        '已存储的消息，最新的在前。打开消息可查看投递轨迹。',
      )}
    >
      <Card>
        <Filters
          fields={[
            {
              name: 'from_uid',
              label: t('Sender', '发送者'),
              placeholder: t('uid or name', 'UID 或名称'),
              resolve: (text) => idFor(text, 'users'),
            },
            {
              name: 'channel_id',
              label: t('Recipient or channel', '接收者或频道'),
              placeholder: t('ID, name or alice@bob', 'ID、名称或 alice@bob'),
              resolve: (text) => idFor(text, 'users and channels'),
            },
            channelTypeField(),
            { name: 'message_id', label: t('Message ID', '消息 ID'), pattern: '[0-9]+' },
            { name: 'client_msg_no', label: t('Client message number', '客户端消息编号') },
            { name: 'since_ms', label: t('From', '开始时间'), type: 'datetime-local' },
            { name: 'until_ms', label: t('Until', '结束时间'), type: 'datetime-local', resolve: endOfMinute },
            {
              name: 'text',
              label: t('Payload contains (audited)', '内容包含（记入审计）'),
              disabled: !can('payload:w'),
              title: missingGrant('payload:w'),
            },
          ]}
        />
      </Card>
      <Alternatives keys={sender?.similar ?? []} to={(key) => ({ from_uid: key.channel_id })}>
        {t('Did you mean this sender?', '要找的发送者是：')}
      </Alternatives>
      <Alternatives keys={[...others, ...(target.data?.similar ?? [])]} to={channelKey}>
        {t('Did you mean this recipient or channel?', '要找的接收者或频道是：')}
      </Alternatives>
      {from_uid && ready && <Refusals uid={from_uid} filter={filter} />}
      <Card title={from_uid && t('Stored messages', '已存储的消息')}>
        {!ready ? (
          <Loading />
        ) : (
          <List<Message>
            path="messages"
            params={{ ...params, ...filter }}
            rowKey={(m) => m.message_id}
            columns={messageColumns()}
            actions={(m) => <Payload message={m} />}
            empty={
              <>
                {t('No stored message matches.', '没有符合条件的已存储消息。')}{' '}
                {message_id || client_msg_no ? (
                  <Link href={url('/message', { message_id, client_msg_no })}>
                    {t('See whether it was refused', '查看是否被拒绝')}
                  </Link>
                ) : (
                  !from_uid && t('To find a refused message, enter its sender.', '被拒绝的消息可按发送者查找。')
                )}
              </>
            }
          />
        )}
      </Card>
    </Page>
  );
}

function Details({ channel, id }: { channel: ChannelKey; id: string }): ReactNode {
  const query = useApi<Paged<Message>>('messages', { ...channel, message_id: id });
  const message = query.data?.items[0];
  if (!message) return <Failure error={query.error} />;
  return (
    <Card>
      <Facts
        items={[
          [t('Sender', '发送者'), <NamedUser uid={message.from_uid} />],
          [t('Channel', '频道'), <NamedChannel channel={message} />],
          [t('Type', '类型'), channelTypeName(message.channel_type)],
          [t('Time', '时间'), <Time ms={message.timestamp_ms} />],
          [t('Client message number', '客户端消息编号'), message.client_msg_no],
          [t('Topic', '话题'), message.topic],
          [t('Expires after', '有效期'), message.expire ? duration(message.expire * 1000) : ''],
          [t('Size', '大小'), bytes(message.payload_bytes)],
          [t('State', '状态'), stateName(message)],
        ]}
      />
      <footer>
        <span className="dim">{t('Payload', '消息内容')}</span>
        <Payload key={`${id}/${message.version}`} message={message} />
        <span className="grow" />
        <RecallOrDelete message={message} />
      </footer>
    </Card>
  );
}

export function MessagePage(): ReactNode {
  const [params] = useParams();
  const query = useApi<Trace>('message/trace', params);
  const trace = query.data;
  return (
    <Page
      title={params.message_id ?? params.client_msg_no ?? ''}
      hint={t('Message', '消息')}
      actions={<button onClick={() => query.refetch()}>{t('Refresh', '刷新')}</button>}
    >
      {trace?.stored && <Details channel={channelKey(trace)} id={trace.message_idstr} />}
      <Card title={t('Delivery trace', '消息轨迹')}>
        <Unreachable nodes={trace?.unreachable} />
        {hasStatus(query.error, 404) ? (
          <Empty>
            {t(
              'No node that answered has a record of this message. It may never have arrived, or have been deleted or refused too long ago.',
              '已响应的节点都没有这条消息的记录：消息可能未到达，或删除、被拒绝的时间过早。',
            )}
            <br />
            <span lang="en">({query.error?.message})</span>
          </Empty>
        ) : (
          <Loaded query={query}>{(data) => <Timeline trace={data} />}</Loaded>
        )}
      </Card>
    </Page>
  );
}
