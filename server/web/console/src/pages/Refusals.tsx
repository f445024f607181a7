import type { ReactNode } from 'react';
import { date, localTime } from '../lib/format';
import { t } from '../lib/preferences';
import { PERSON } from '../lib/profiles';
import type { Params } from '../lib/url';
import { Card } from '../ui/layout';
import { List } from '../ui/List';
import { channelKey, ChannelLink, NodeLink, type ChannelKey } from '../ui/values';

/** Its channel is as the sender named it, so that of a direct chat is the other user. */
export interface Refusal extends ChannelKey {
  at_ms: number;
  uid: string;
  reason: number;
  reason_name: string;
  cause: string;
}

export function RefusedChannel({ refusal }: { refusal: Refusal }): ReactNode {
  const { uid, channel_id, channel_type } = refusal;
  const namesPeer = channel_type === PERSON && !channel_id.includes('@');
  const channel = { channel_type, channel_id: namesPeer ? `${uid}@${channel_id}` : channel_id };
  return <ChannelLink channel={channel} label={channel_id} />;
}

function Reach({ ms = 0 }: { ms?: number }): ReactNode {
  const since = localTime(new Date(ms)).slice(0, 19);
  return (
    <p className="dim note">
      {t(
        `The nodes remember all refusals since ${since}, without their payloads. Earlier ones may be forgotten.`,
        `节点保留自 ${since} 起的所有拒绝记录，不含消息内容。更早的记录可能已丢失。`,
      )}
    </p>
  );
}

export function Refusals({ uid, filter }: { uid: string; filter?: Params }): ReactNode {
  return (
    <Card title={t('Refused sends', '被拒绝的发送')}>
      <List<Refusal & { node_id: number }>
        path="refusals"
        params={{ ...filter, from_uid: uid }}
        note={(page) => <Reach ms={page.known_since_ms} />}
        rowKey={(_, i) => i}
        empty={t('No such refusal is on record.', '没有符合条件的拒绝记录。')}
        columns={[
          { title: t('Time', '时间'), value: (r) => date(r.at_ms) },
          {
            title: t('To', '发往'),
            value: (r) => r.channel_id,
            cell: (r) => <RefusedChannel refusal={r} />,
            named: channelKey,
            wrap: true,
          },
          { title: t('Cause', '原因'), value: (r) => r.cause, wrap: true },
          { title: t('Reason code', '原因码'), value: (r) => `${r.reason} ${r.reason_name}` },
          { title: t('Node', '节点'), value: (r) => r.node_id, cell: (r) => <NodeLink id={r.node_id} /> },
        ]}
      />
    </Card>
  );
}
