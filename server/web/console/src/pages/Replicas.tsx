import type { ReactNode } from 'react';
import { post } from '../lib/api';
import type { Cluster, Tolerance } from '../lib/cluster';
import { t } from '../lib/preferences';
import { Action } from '../ui/Action';
import { Card } from '../ui/layout';

const COUNTS = [1, 3, 5, 7, 9];

function failures(count: number, of: string): string {
  return `${count} ${of} ${count === 1 ? 'failure' : 'failures'}`;
}

export function toleranceText({ survives_nodes, survives_zones }: Tolerance): string {
  return t(
    `Survives ${failures(survives_nodes, 'node')} and ${failures(survives_zones, 'zone')} now`,
    `当前可容忍 ${survives_nodes} 个节点故障、${survives_zones} 个区域故障`,
  );
}

function countLabel(count: number): string {
  const spare = (count - 1) / 2;
  if (!spare) return t('1: a lost disk loses data', '1：磁盘损坏会丢失数据');
  return t(
    `${count}: survives ${failures(spare, 'node')}, needs ${count} nodes`,
    `${count}：可容忍 ${spare} 个节点故障，需要 ${count} 个节点`,
  );
}

/** The replica count, what it achieves, and the progress of a change. */
export function Replicas({ cluster }: { cluster: Cluster }): ReactNode {
  const { replication, slot_count } = cluster;
  if (!replication.per_slot) return null;
  const { count, per_slot, pending } = replication;
  const total = Math.max(slot_count * per_slot, pending);
  return (
    <Card title={t('Replication', '复制')}>
      <div className="card-body row">
        <span>
          {t(`Replicas per slot: ${per_slot}`, `每个槽的副本数：${per_slot}`)}
          {per_slot < count && t(` (${count} with enough nodes)`, `（节点足够时为 ${count}）`)} ·{' '}
          {toleranceText(replication)}
        </span>
        {pending > 0 && (
          <progress max={total} value={total - pending} aria-label={t('Replicas in place', '已就位的副本')} />
        )}
        <Action
          label={t('Change replica count', '修改副本数')}
          grant="node:w"
          unavailable={cluster.nodes.length < 2 && t('Add nodes first.', '请先添加节点。')}
          effect={t(
            'Copies or deletes replicas while the cluster keeps serving. More replicas need more disk space. Afterwards, update cluster.slotReplicaCount wherever it is set.',
            '复制或删除副本，期间集群照常服务。副本越多，占用的磁盘空间越大。完成后请同步修改已配置的 cluster.slotReplicaCount。',
          )}
          fields={[
            {
              name: 'count',
              label: t('Replicas per slot', '每个槽的副本数'),
              defaultValue: count,
              options: COUNTS.map((n) => [n, countLabel(n)]),
            },
          ]}
          run={(values) => post('cluster/replicas', { count: Number(values.count) })}
        />
      </div>
    </Card>
  );
}
