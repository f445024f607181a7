import { memo, type CSSProperties, type ReactNode } from 'react';
import { Link } from 'wouter';
import { LIVE_MS, post, useApi } from '../lib/api';
import {
  ALL_NODES,
  answers,
  nodeName,
  nodeOptions,
  useCluster,
  type Cluster,
  type PerNode,
  type Slot,
} from '../lib/cluster';
import { count } from '../lib/format';
import { t } from '../lib/preferences';
import { url, useParams } from '../lib/url';
import { Action } from '../ui/Action';
import { Badge, Loaded, type Tone } from '../ui/feedback';
import { Card, Page } from '../ui/layout';
import { seriesColor } from '../ui/LineChart';
import { Export, Table, type Column } from '../ui/Table';
import { NodeLink, SlotLink } from '../ui/values';
import { Activity } from './Activity';

interface SlotProps {
  slot: Slot;
  cluster: Cluster;
}

function isOnline(id: number, cluster: Cluster): boolean {
  return cluster.nodes.some((node) => node.id === id && node.linked);
}

function condition(slot: Slot, cluster: Cluster): { tone: Tone; text: string } {
  if (!isOnline(slot.leader, cluster)) return { tone: 'bad', text: t('No leader', '没有领导者') };
  if (!slot.replicas.every((id) => isOnline(id, cluster)))
    return { tone: 'warn', text: t('Replica offline', '副本离线') };
  if (cluster.waits.some((wait) => wait.slot === slot.id)) return { tone: 'info', text: t('Moving', '迁移中') };
  return { tone: 'good', text: t('Healthy', '正常') };
}

function Status({ slot, cluster }: SlotProps): ReactNode {
  const { tone, text } = condition(slot, cluster);
  return <Badge tone={tone}>{text}</Badge>;
}

const Tile = memo(function Tile(tile: { id: number; tone: Tone; title: string; color: string }): ReactNode {
  const { id, tone, title, color } = tile;
  return (
    <Link href={url('/slot', { id })} className={tone} title={title} style={{ '--node': color } as CSSProperties}>
      {id}
    </Link>
  );
});

export function SlotMap({ cluster }: { cluster: Cluster }): ReactNode {
  const color = (id: number) => seriesColor(cluster.nodes.findIndex((node) => node.id === id));
  const cells = cluster.slots.map((slot) => ({ ...slot, ...condition(slot, cluster) }));
  const troubles = new Map(
    cells.filter(({ tone }) => tone === 'bad' || tone === 'warn').map(({ tone, text }) => [tone, text]),
  );
  return (
    <Card title={t('Slots by leader', '槽的领导者分布')}>
      <div className="card-body">
        <div className="slot-map">
          {cells.map(({ id, leader, tone, text }) => (
            <Tile
              key={id}
              id={id}
              tone={tone}
              title={leader ? `${nodeName(leader)} · ${text}` : text}
              color={tone === 'bad' ? 'var(--bad)' : color(leader)}
            />
          ))}
        </div>
        <div className="row legend dim">
          {cluster.nodes.map(({ id, leads }) => (
            <span key={id}>
              <i className="swatch" style={{ background: color(id) }} />
              {`${nodeName(id)} (${leads})`}
            </span>
          ))}
          {[...troubles].map(([tone, text]) => (
            <span key={tone}>
              <i className={`swatch ${tone}`} />
              {text}
            </span>
          ))}
        </div>
      </div>
    </Card>
  );
}

function SlotActions({ slot, cluster }: SlotProps): ReactNode {
  const followers = slot.replicas.filter((id) => id !== slot.leader && isOnline(id, cluster));
  const free = cluster.nodes.filter(
    (node) => node.linked && node.state === 'active' && node.weight && !slot.replicas.includes(node.id),
  );
  const target = t(`slot ${slot.id}`, `槽 ${slot.id}`);
  return (
    <>
      <Action
        label={t('Change leader', '切换领导者')}
        grant="slot:w"
        target={target}
        unavailable={!followers.length && t('The slot has no other replica online.', '该槽没有其他在线副本。')}
        effect={t(
          'Hands the leadership to another replica. Requests wait briefly, and no data is copied.',
          '把领导权交给另一个副本。请求会短暂等待，不会复制数据。',
        )}
        fields={[
          {
            name: 'node',
            label: t('New leader', '新的领导者'),
            options: [...nodeOptions(followers), [0, t('Let the cluster choose', '由集群自动选择')]],
          },
        ]}
        run={({ node }) => post(`slots/${slot.id}/leader`, { node_id: Number(node) })}
      />
      <Action
        label={t('Move replica', '迁移副本')}
        grant="slot:w"
        target={target}
        unavailable={!free.length && t('Every available node already has a replica.', '所有可用节点都已有副本。')}
        effect={t(
          'Copies the slot to the new node, then deletes the old replica. The slot keeps serving.',
          '把该槽复制到新节点，然后删除旧副本。期间继续提供服务。',
        )}
        fields={[
          { name: 'from', label: t('From', '源节点'), options: nodeOptions(slot.replicas) },
          { name: 'to', label: t('To', '目标节点'), options: nodeOptions(free.map((node) => node.id)) },
        ]}
        run={({ from, to }) => post(`slots/${slot.id}/move`, { migrate_from: Number(from), migrate_to: Number(to) })}
      />
    </>
  );
}

function slotColumns(cluster: Cluster): Column<Slot>[] {
  return [
    { title: t('Slot', '槽'), value: (s) => s.id, cell: (s) => <SlotLink id={s.id} /> },
    {
      title: t('Status', '状态'),
      value: (s) => condition(s, cluster).text,
      cell: (s) => <Status slot={s} cluster={cluster} />,
    },
    { title: t('Leader', '领导者'), value: (s) => s.leader, cell: (s) => <NodeLink id={s.leader} /> },
    { title: t('Replicas', '副本'), value: (s) => s.replicas.join(', ') },
    { title: t('Term', '任期'), value: (s) => s.term, format: count },
  ];
}

export function Slots(): ReactNode {
  return (
    <Page
      title={t('Slots', '分区（槽）')}
      hint={t(
        'Every user and channel belongs to one slot, which is replicated as a unit.',
        '每个用户和频道都属于一个槽，数据以槽为单位复制。',
      )}
    >
      <Loaded query={useCluster()}>
        {(cluster) => (
          <>
            <SlotMap cluster={cluster} />
            <Activity waits={cluster.waits.filter((wait) => wait.key.startsWith('slot'))} />
            <Card>
              <Table
                unbounded
                rows={cluster.slots}
                rowKey={(s) => s.id}
                columns={slotColumns(cluster)}
                actions={(s) => <SlotActions slot={s} cluster={cluster} />}
              />
              <footer>
                <Export name="slots" columns={slotColumns(cluster)} rows={() => cluster.slots} />
              </footer>
            </Card>
          </>
        )}
      </Loaded>
    </Page>
  );
}

function Replicas({ slot, cluster }: SlotProps): ReactNode {
  // Only a replica itself knows how much of the log it has applied.
  const views = answers(useApi<PerNode<Cluster>>('cluster', ALL_NODES, { every: LIVE_MS }).data);
  const on = (id: number) => views.find((view) => view.node_id === id)?.slots.find((other) => other.id === slot.id);
  return (
    <Card title={t('Replicas', '副本')}>
      <Table
        rows={slot.replicas}
        rowKey={(id) => id}
        columns={[
          { title: t('Node', '节点'), value: (id) => id, cell: (id) => <NodeLink id={id} /> },
          {
            title: t('Role', '角色'),
            value: (id) => (id === slot.leader ? t('Leader', '领导者') : t('Follower', '跟随者')),
          },
          { title: t('Online', '在线'), value: (id) => isOnline(id, cluster) },
          { title: t('Term', '任期'), value: (id) => on(id)?.term, format: count },
          { title: t('Committed', '已提交'), value: (id) => on(id)?.committed, format: count },
          { title: t('Applied', '已应用'), value: (id) => on(id)?.applied, format: count },
        ]}
      />
    </Card>
  );
}

export function SlotPage(): ReactNode {
  const [{ id = '' }] = useParams();
  const title = t(`Slot ${id}`, `槽 ${id}`);
  return (
    <Loaded query={useCluster()}>
      {(cluster) => {
        const slot = cluster.slots.find((slot) => String(slot.id) === id);
        if (!slot) return <Page title={title} hint={t('There is no such slot.', '该槽不存在。')} />;
        return (
          <Page
            title={title}
            hint={<Status slot={slot} cluster={cluster} />}
            actions={<SlotActions slot={slot} cluster={cluster} />}
          >
            <Replicas slot={slot} cluster={cluster} />
            <Activity waits={cluster.waits.filter((wait) => wait.slot === slot.id)} />
          </Page>
        );
      }}
    </Loaded>
  );
}
