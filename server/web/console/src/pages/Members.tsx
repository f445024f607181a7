import type { ReactNode } from 'react';
import { get, post } from '../lib/api';
import { date } from '../lib/format';
import { account, similarTo } from '../lib/lookup';
import { t } from '../lib/preferences';
import { names, person, PERSON } from '../lib/profiles';
import { useParams } from '../lib/url';
import { Action } from '../ui/Action';
import { Filters } from '../ui/forms';
import { Card, Tabs } from '../ui/layout';
import { List } from '../ui/List';
import type { Column } from '../ui/Table';
import { channelKey, UserLink, type ChannelKey } from '../ui/values';

const GROUP = 2;
const LOOKUPS_AT_ONCE = 20;
const NAMED_MAX = 10;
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

function uidsOf(text: string): string[] {
  return [...new Set(text.split('\n').map((uid) => uid.trim()))].filter(Boolean);
}

async function withName(uid: string): Promise<string> {
  const [[name]] = await names([person(uid)]);
  return name ? `${uid} (${name})` : uid;
}

/** The server takes any uid, because people may be added before their first sign-in. */
async function unknownUids(uids: string[]): Promise<string | undefined> {
  const unknown: string[] = [];
  for (let at = 0; at < uids.length; at += LOOKUPS_AT_ONCE) {
    const batch = uids.slice(at, at + LOOKUPS_AT_ONCE);
    const found = await Promise.all(batch.map(account));
    unknown.push(...batch.filter((_, i) => (found[i]?.signed_up ?? found[i]?.known) === false));
  }
  if (!unknown.length) return undefined;
  const [meant] = (await similarTo(unknown[0], 'users')).similar;
  const guess = meant && (await withName(meant.channel_id));
  const list =
    unknown
      .slice(0, NAMED_MAX)
      .map((uid) => `“${uid}”`)
      .join(', ') + (unknown.length > NAMED_MAX ? ', …' : '');
  return (
    t(
      `No user has signed up as ${list}. Enter uids and not names, and check their spelling.`,
      `没有用户使用 ${list} 注册。请输入 UID 而不是名称，并检查拼写。`,
    ) + (guess ? t(` Did you mean ${guess}?`, `要添加的是 ${guess} 吗？`) : '')
  );
}

function succession(owner: string): string {
  return t(
    `${owner} owns this group. The admin who joined first becomes the owner, or else the member who joined first. Anybody who is muted or banned, or has never signed in, comes last.`,
    `${owner} 是群主。最早加入的管理员将成为群主；没有管理员时，由最早加入的成员接任。被禁言、被封禁或从未登录的用户排在最后。`,
  );
}

/** The server chooses the successor when it applies the change, so only then is the name certain. */
async function newOwner(channel: ChannelKey, former: string): Promise<string | undefined> {
  const { owner } = await get<{ owner?: string }>('channel', channelKey(channel));
  if (owner === former) return undefined;
  if (!owner) return t('The group has no owner now.', '该群组现在没有群主。');
  const name = await withName(owner);
  return t(`${name} is the owner now.`, `${name} 现在是群主。`);
}

/** The member lists of a channel, or the deny and allow lists of a user. */
export function Members({ channel, owner }: { channel: ChannelKey; owner?: string }): ReactNode {
  const [params] = useParams();
  const lists = memberLists(channel.channel_type);
  const list = lists.find(({ name }) => name === params.list) ?? lists[0];
  const key = { ...channelKey(channel), list: list.name };
  // Leaving the subscribers and joining the deny list both end an ownership.
  const deposing = { add: 'denylist', remove: 'subscribers' };
  const ownerWarning = (op: 'add' | 'remove', uids: string[]) =>
    owner && list.name === deposing[op] && uids.includes(owner) ? succession(owner) : undefined;
  async function change(op: 'add' | 'remove', uids: string[]): Promise<string | undefined> {
    await post(`channel/members/${op}`, { ...key, uids });
    // The change has been made, even if its outcome cannot be read.
    return ownerWarning(op, uids) && newOwner(channel, owner!).catch(() => undefined);
  }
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
            check={async ({ uids }) =>
              [await unknownUids(uidsOf(uids)), ownerWarning('add', uidsOf(uids))].filter(Boolean).join(' ')
            }
            run={({ uids }) => change('add', uidsOf(uids))}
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
            warning={ownerWarning('remove', [uid])}
            run={() => change('remove', [uid])}
          />
        )}
      />
    </Card>
  );
}
