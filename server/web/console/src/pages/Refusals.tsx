import type { ReactNode } from 'react';
import { useApi, type Paged } from '../lib/api';
import { count, date, localTime } from '../lib/format';
import { t } from '../lib/preferences';
import { PERSON } from '../lib/profiles';
import { Loaded, Unreachable } from '../ui/feedback';
import { Card } from '../ui/layout';
import { Table } from '../ui/Table';
import { channelKey, ChannelLink, NodeLink, type ChannelKey } from '../ui/values';

const NEWEST = 20;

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

export function Refusals({ uid }: { uid: string }): ReactNode {
  const query = useApi<Paged<Refusal & { node_id: number }> & { total: number; known_since_ms: number }>('refusals', {
    from_uid: uid,
    limit: NEWEST,
  });
  const since = query.data && localTime(new Date(query.data.known_since_ms)).slice(0, 19);
  return (
    <Card
      title={t('Refused sends', '被拒绝的发送')}
      hint={
        since &&
        t(
          `This user’s refusals since ${since}, in all channels. Earlier ones may be forgotten.`,
          `该用户自 ${since} 起在所有频道被拒绝的发送。更早的记录可能已丢失。`,
        )
      }
      actions={<button onClick={() => query.refetch()}>{t('Refresh', '刷新')}</button>}
    >
      <Loaded query={query}>
        {({ items, total, unreachable }) => (
          <>
            <Unreachable nodes={unreachable} />
            <Table
              rows={items}
              rowKey={(_, i) => i}
              empty={t('No refusal is on record.', '没有被拒绝的记录。')}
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
            {total > items.length && (
              <footer className="dim">
                {t(
                  `The newest ${items.length} of ${count(total)}`,
                  `共 ${count(total)} 条，显示最新的 ${items.length} 条`,
                )}
              </footer>
            )}
          </>
        )}
      </Loaded>
    </Card>
  );
}
