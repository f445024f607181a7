import type { ReactNode } from 'react';
import { post } from '../lib/api';
import { useNodeFilter } from '../lib/cluster';
import { bytes, count, deviceName, duration } from '../lib/format';
import { t } from '../lib/preferences';
import { person } from '../lib/profiles';
import { useParams, type Params } from '../lib/url';
import { Action } from '../ui/Action';
import { Filters } from '../ui/forms';
import { Card, Page } from '../ui/layout';
import { List } from '../ui/List';
import { NodeLink, UserLink } from '../ui/values';

interface Connection {
  id: string;
  uid: string;
  node_id: number;
  ip: string;
  port: number;
  device_flag: number;
  device_id: string;
  version: number;
  uptime_ms: number;
  idle_ms: number;
  pending_bytes: number;
  in_msgs: number;
  out_msgs: number;
}

export function ConnectionList({ params }: { params: Params }): ReactNode {
  return (
    <List<Connection>
      path="connections"
      params={params}
      every={5000}
      rowKey={(c) => `${c.node_id}/${c.id}`}
      empty={t('No connections.', '没有连接。')}
      columns={[
        {
          title: t('User', '用户'),
          value: (c) => c.uid,
          cell: (c) => <UserLink uid={c.uid} />,
          named: (c) => person(c.uid),
          wrap: true,
        },
        { title: t('Node', '节点'), value: (c) => c.node_id, cell: (c) => <NodeLink id={c.node_id} /> },
        {
          title: t('Device', '设备'),
          value: (c) => `${deviceName(c.device_flag)} · v${c.version} · ${c.device_id}`,
          wrap: true,
        },
        { title: t('Address', '地址'), value: (c) => `${c.ip.includes(':') ? `[${c.ip}]` : c.ip}:${c.port}` },
        { title: t('Age', '时长'), value: (c) => c.uptime_ms, format: duration },
        { title: t('Idle', '空闲'), value: (c) => c.idle_ms, format: duration },
        { title: t('Sent', '发送'), value: (c) => c.in_msgs, format: count },
        { title: t('Received', '接收'), value: (c) => c.out_msgs, format: count },
        { title: t('Queued', '待发送'), value: (c) => c.pending_bytes, format: bytes },
      ]}
      actions={({ uid, id, node_id }) => (
        <Action
          label={t('Disconnect', '断开')}
          grant="connection:w"
          target={uid}
          effect={t(
            'Closes this connection. The token stays valid, and the user’s other connections stay open.',
            '关闭此连接。令牌仍然有效，该用户的其他连接不受影响。',
          )}
          fields={[
            { name: 'kick', type: 'checkbox', label: t('Tell the client not to reconnect', '通知客户端不要重连') },
          ]}
          run={({ kick }) => post('connections/kick', { uid, id, node_id, reconnect: !kick })}
        />
      )}
    />
  );
}

export function Connections(): ReactNode {
  const [params] = useParams();
  const node = useNodeFilter();
  return (
    <Page
      title={t('Connections', '连接')}
      hint={t('Clients that are connected to any node.', '当前连接到各节点的客户端。')}
    >
      <Card>
        <Filters
          fields={[
            { name: 'uid', label: t('UID contains', 'UID 包含') },
            node,
            {
              name: 'sort',
              label: t('Order', '排序'),
              options: [
                ['', t('Default', '默认')],
                ['uptime', t('Newest', '最新连接')],
                ['uptimeDesc', t('Oldest', '最早连接')],
                ['idleDesc', t('Longest idle', '空闲最久')],
                ['inMsgDesc', t('Most sent', '发送最多')],
                ['outMsgDesc', t('Most received', '接收最多')],
              ],
            },
          ]}
        />
        <ConnectionList params={params} />
      </Card>
    </Page>
  );
}
