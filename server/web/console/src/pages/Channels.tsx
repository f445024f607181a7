import type { ReactNode } from 'react';
import { Link } from 'wouter';
import { hasStatus, post, useApi } from '../lib/api';
import { channelTypeName, count, date } from '../lib/format';
import { t } from '../lib/preferences';
import { PERSON } from '../lib/profiles';
import { can } from '../lib/session';
import { url, useParams } from '../lib/url';
import { Action } from '../ui/Action';
import { Badge, Empty, Loaded } from '../ui/feedback';
import { Filters, type FieldProps } from '../ui/forms';
import { Card, Facts, Page } from '../ui/layout';
import { List } from '../ui/List';
import type { Column } from '../ui/Table';
import { channelKey, ChannelLink, NamedUser, SlotLink, Time, type ChannelKey } from '../ui/values';
import { Members } from './Members';
import { Blocks } from './Privacy';
import { ProfileCard } from './Profile';

type Flag = 'ban' | 'disband' | 'send_ban' | 'allow_stranger';

export interface Channel extends ChannelKey, Record<Flag, boolean> {
  slot: number;
  subscriber_count: number;
  allowlist_count: number;
  denylist_count: number;
  last_seq: number;
  last_message_ms: number;
  created_ms: number;
  /** Present in a group that has an owner or settings. */
  owner?: string;
  who_adds?: string;
  who_sends?: string;
  max_members?: number;
  /** Present in a group that the back-end has given one. */
  url?: string;
  /** Present in a live room. */
  open?: boolean;
  slow_mode?: number;
  viewers?: number;
}

function roomFacts({ open, slow_mode, viewers }: Channel): [string, ReactNode][] {
  if (viewers === undefined) return [];
  return [
    [t('Live room', '直播间'), open ? t('Open', '开放') : t('Closed', '关闭')],
    [t('Viewers', '观众'), count(viewers)],
    [t('Slow mode', '慢速模式'), slow_mode ? t(`${slow_mode} s`, `${slow_mode} 秒`) : t('Off', '关闭')],
  ];
}

function groupFacts({ owner, who_adds, who_sends, max_members }: Channel): [string, ReactNode][] {
  if (!who_adds) return [];
  const who = (value?: string) => (value === 'all' ? t('All members', '所有成员') : t('Admins', '管理员'));
  return [
    [t('Owner', '群主'), <NamedUser uid={owner} />],
    [t('Who adds members', '谁可以邀请'), who(who_adds)],
    [t('Who sends', '谁可以发言'), who(who_sends)],
    [t('Member limit', '成员上限'), max_members ? count(max_members) : ''],
  ];
}

/** Only a web address is a link. Its site learns nothing of the console. */
function GroupUrl({ href }: { href: string }): ReactNode {
  const text = <bdi>{href}</bdi>;
  if (!/^https?:\/\//i.test(href)) return text;
  return (
    <a href={href} target="_blank" rel="noopener noreferrer">
      {text}
    </a>
  );
}

function urlFacts({ url }: Channel): [string, ReactNode][] {
  return url ? [['URL', <GroupUrl href={url} />]] : [];
}

function listFacts(channel: Channel): [string, ReactNode][] {
  return [
    [t('Subscribers', '订阅者'), count(channel.subscriber_count)],
    [t('Deny list', '黑名单'), count(channel.denylist_count)],
    [t('Allow list', '白名单'), count(channel.allowlist_count)],
  ];
}

function restrictions(): [Flag, string][] {
  return [
    ['ban', t('Banned', '已封禁')],
    ['disband', t('Disbanded', '已解散')],
    ['send_ban', t('Muted', '已禁言')],
  ];
}

function restrictionText(channel: Channel): string {
  return restrictions()
    .filter(([flag]) => channel[flag])
    .map(([, label]) => label)
    .join(', ');
}

function Status({ channel }: { channel: Channel }): ReactNode {
  const text = restrictionText(channel);
  return <Badge tone={text ? 'warn' : 'good'}>{text || t('Active', '正常')}</Badge>;
}

export function channelTypeField(): FieldProps {
  return {
    name: 'channel_type',
    label: t('Channel type', '频道类型'),
    type: 'number',
    min: 1,
    max: 255,
    placeholder: t('1 person, 2 group', '1 个人，2 群组'),
  };
}

export function channelColumns(): Column<Channel>[] {
  return [
    {
      title: t('Channel', '频道'),
      value: (c) => c.channel_id,
      cell: (c) => <ChannelLink channel={c} />,
      named: channelKey,
      wrap: true,
    },
    { title: t('Type', '类型'), value: (c) => channelTypeName(c.channel_type) },
    { title: t('Status', '状态'), value: restrictionText, cell: (c) => <Status channel={c} /> },
    { title: t('Subscribers', '订阅者'), value: (c) => c.subscriber_count, format: count },
    { title: t('Last sequence', '最新序号'), value: (c) => c.last_seq, format: count },
    { title: t('Last message', '最后消息'), value: (c) => date(c.last_message_ms) },
    { title: t('Slot', '槽'), value: (c) => c.slot, cell: (c) => <SlotLink id={c.slot} /> },
  ];
}

export function Channels(): ReactNode {
  const [{ q, channel_type, flag }] = useParams();
  return (
    <Page
      title={t('Channels', '频道')}
      hint={t('Groups and other channels, newest first.', '群组及其他频道，最新的在前。')}
    >
      <Card>
        <Filters
          fields={[
            { name: 'q', label: t('ID or name', 'ID 或名称') },
            channelTypeField(),
            {
              name: 'flag',
              label: t('Status', '状态'),
              options: [['', t('Any', '全部')], ...restrictions().filter(([name]) => name !== 'send_ban')],
            },
          ]}
        />
        <List<Channel>
          path="channels"
          params={{ q, channel_type, ...(flag && { [flag]: 1 }) }}
          rowKey={(c) => `${c.channel_type}/${c.channel_id}`}
          columns={channelColumns()}
        />
      </Card>
    </Page>
  );
}

function EditFlags({ channel }: { channel: Channel }): ReactNode {
  const flags = restrictions();
  if (channel.channel_type === PERSON) flags.push(['allow_stranger', t('Allow strangers', '允许陌生人')]);
  return (
    <Action
      label={t('Change status', '修改状态')}
      grant="channel:w"
      target={channel.channel_id}
      effect={t(
        'A banned, disbanded or muted channel refuses new messages from clients. Its members and history are kept.',
        '封禁、解散或禁言的频道会拒绝客户端的新消息。成员和历史消息会保留。',
      )}
      fields={flags.map(([name, label]) => ({ name, label, type: 'checkbox', defaultChecked: channel[name] }))}
      run={(values) =>
        post('channel/flags', {
          ...channelKey(channel),
          ...Object.fromEntries(
            flags.filter(([name]) => name in values !== channel[name]).map(([name]) => [name, name in values]),
          ),
        })
      }
    />
  );
}

export function ChannelPage(): ReactNode {
  const [{ channel_id, channel_type }] = useParams();
  const query = useApi<Channel>('channel', { channel_id, channel_type });
  // A chat between two people ("a@b") follows the lists and flags of those users.
  const isPair = Number(channel_type) === PERSON && channel_id?.includes('@');
  return (
    <Page
      title={channel_id ?? ''}
      of={{ channel_id: channel_id ?? '', channel_type: Number(channel_type) }}
      hint={`${t('Channel', '频道')} · ${channelTypeName(Number(channel_type))}`}
      actions={
        <>
          {can('message:r') && (
            <Link className="button" href={url('/messages', { channel_id, channel_type })}>
              {t('View messages', '查看消息')}
            </Link>
          )}
          {can('message:r') && (
            <Link className="button" href={url('/transcript', { channel_id, channel_type })}>
              {t('Transcript', '聊天记录')}
            </Link>
          )}
          {query.data && !isPair && <EditFlags channel={query.data} />}
        </>
      }
    >
      {isPair && hasStatus(query.error, 404) ? (
        <Card>
          <Empty>{t('This chat has no stored messages.', '该会话没有已存储的消息。')}</Empty>
        </Card>
      ) : (
        <Loaded query={query}>
          {(channel) => (
            <>
              <Card>
                <Facts
                  items={[
                    [t('Status', '状态'), <Status channel={channel} />],
                    ...(isPair ? [] : listFacts(channel)),
                    [t('Last sequence', '最新序号'), count(channel.last_seq)],
                    [t('Last message', '最后消息'), <Time ms={channel.last_message_ms} />],
                    [t('Created', '创建时间'), <Time ms={channel.created_ms} />],
                    [t('Slot', '槽'), <SlotLink id={channel.slot} />],
                    ...groupFacts(channel),
                    ...urlFacts(channel),
                    ...roomFacts(channel),
                  ]}
                />
              </Card>
              <ProfileCard of={channel} />
              {!isPair && <Members channel={channel} owner={channel.owner} />}
            </>
          )}
        </Loaded>
      )}
      {isPair && channel_id && <Blocks pair={channel_id} />}
    </Page>
  );
}
