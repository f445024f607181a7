import type { ReactNode } from 'react';
import { count, date } from '../lib/format';
import { t } from '../lib/preferences';
import { person } from '../lib/profiles';
import { useParams } from '../lib/url';
import { Badge } from '../ui/feedback';
import { Filters } from '../ui/forms';
import { Card, Page } from '../ui/layout';
import { List } from '../ui/List';
import { SlotLink, UserLink } from '../ui/values';

interface User {
  uid: string;
  slot: number;
  device_count: number;
  conn_count: number;
  banned: boolean;
  created_ms: number;
  updated_ms: number;
}

function status(user: User): string {
  if (user.banned) return t('Banned', '已封禁');
  return user.conn_count ? t('Online', '在线') : t('Offline', '离线');
}

export function Users(): ReactNode {
  const [{ q }] = useParams();
  return (
    <Page
      title={t('Users', '用户')}
      hint={t(
        'Users with a registered token. With manager.allUsers, also those who sign in by JWT, and names are searched too.',
        '已注册令牌的用户。开启 manager.allUsers 后，也会列出通过 JWT 登录的用户，并可按名称搜索。',
      )}
    >
      <Card>
        <Filters fields={[{ name: 'q', label: t('UID or name', 'UID 或名称') }]} />
        <List<User>
          path="users"
          params={{ q }}
          rowKey={(u) => u.uid}
          columns={[
            {
              title: 'UID',
              value: (u) => u.uid,
              cell: (u) => <UserLink uid={u.uid} />,
              named: (u) => person(u.uid),
              wrap: true,
            },
            {
              title: t('Status', '状态'),
              value: status,
              cell: (u) => <Badge tone={u.banned ? 'warn' : u.conn_count ? 'good' : 'neutral'}>{status(u)}</Badge>,
            },
            { title: t('Kinds of device', '设备类型数'), value: (u) => u.device_count, format: count },
            { title: t('Connections', '连接'), value: (u) => u.conn_count, format: count },
            { title: t('Slot', '槽'), value: (u) => u.slot, cell: (u) => <SlotLink id={u.slot} /> },
            { title: t('Created', '创建时间'), value: (u) => date(u.created_ms) },
            { title: t('Updated', '更新时间'), value: (u) => date(u.updated_ms) },
          ]}
        />
      </Card>
    </Page>
  );
}
