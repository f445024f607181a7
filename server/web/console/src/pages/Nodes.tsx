import { useState, type ReactNode } from 'react';
import { Link } from 'wouter';
import { post } from '../lib/api';
import { nodeName, useCluster, useHealth, type Cluster, type Node } from '../lib/cluster';
import { count, duration } from '../lib/format';
import { metrics } from '../lib/metrics';
import { t } from '../lib/preferences';
import { can } from '../lib/session';
import { url, useParams } from '../lib/url';
import { Action } from '../ui/Action';
import { Badge, Loaded, Notice } from '../ui/feedback';
import { Card, Facts, Page } from '../ui/layout';
import { Table } from '../ui/Table';
import { NodeLink } from '../ui/values';
import { Activity } from './Activity';
import { Replicas } from './Replicas';

function isDrained(node: Node, cluster: Cluster): boolean {
  return cluster.waits.some((wait) => wait.key === 'node_left' && wait.node === node.id);
}

function DrainProgress({ replicas }: { replicas: number }): ReactNode {
  const [initial] = useState(replicas);
  return (
    <>
      <Badge tone="info">{t('Draining', '迁出中')}</Badge>{' '}
      <progress max={initial} value={initial - replicas} aria-label={t('Replicas moved', '已迁出的副本')} />
    </>
  );
}

function Status({ node, cluster }: { node: Node; cluster: Cluster }): ReactNode {
  if (isDrained(node, cluster)) return <Badge>{t('Drained', '已迁出')}</Badge>;
  if (!node.linked) return <Badge tone="bad">{t('Offline', '离线')}</Badge>;
  if (node.state === 'leaving') return <DrainProgress replicas={node.replicas} />;
  return node.state === 'active' ? (
    <Badge tone="good">{t('Online', '在线')}</Badge>
  ) : (
    <Badge tone="info">{t('Joining', '加入中')}</Badge>
  );
}

function role(node: Node, cluster: Cluster): string {
  if (node.id === cluster.controller) return t('Controller', '控制节点');
  return node.weight ? t('Replica', '副本节点') : t('Proxy', '代理节点');
}

function NodeActions({ node, cluster }: { node: Node; cluster: Cluster }): ReactNode {
  const drained = isDrained(node, cluster);
  const lost = !node.linked && !drained;
  const others = cluster.nodes.filter((other) => other !== node && other.state === 'active' && other.weight).length;
  const fewerCopies =
    others < cluster.slot_replicas
      ? t(
          ` Nodes left to hold data: ${others}, fewer than the ${cluster.slot_replicas} replicas that a slot should have.`,
          `剩余 ${others} 个数据节点，少于每个槽应有的 ${cluster.slot_replicas} 个副本。`,
        )
      : '';
  return (
    <>
      {node.state === 'leaving' ? (
        <Action
          label={t('Cancel drain', '取消迁出')}
          grant="node:w"
          target={node.id}
          effect={t('The node takes its share of the replicas again.', '该节点将重新承担副本。')}
          run={() => post(`nodes/${node.id}/undrain`)}
        />
      ) : (
        <Action
          label={t('Drain', '迁出')}
          grant="node:w"
          target={node.id}
          unavailable={!others && t('No other node can take the data.', '没有其他节点可以接收数据。')}
          effect={
            t(
              `Moves the node’s ${node.replicas} replicas away while it keeps serving clients. You can then remove it, or cancel the drain.`,
              `迁走该节点的 ${node.replicas} 个副本，期间继续为客户端服务。之后可以移除该节点，也可以取消迁出。`,
            ) + fewerCopies
          }
          run={() => post(`nodes/${node.id}/drain`)}
        />
      )}
      <Action
        label={t('Remove', '移除')}
        grant="node:w"
        target={node.id}
        irreversible
        unavailable={!drained && !lost && t('Drain the node first.', '请先迁出该节点。')}
        effect={
          (lost
            ? t(
                `Gives the node up as lost, with its ${node.replicas} replicas. `,
                `将该节点及其 ${node.replicas} 个副本视为永久丢失。`,
              )
            : '') +
          t(
            'Take the node off the load balancer first: its clients are disconnected. It can join again only with an empty data folder.',
            '请先从负载均衡中摘除该节点：其客户端会被断开。清空数据目录后才能重新加入。',
          )
        }
        run={() => post(`nodes/${node.id}/remove`, { force: Number(lost) })}
      />
    </>
  );
}

function Upgrade({ cluster }: { cluster: Cluster }): ReactNode {
  const newest = Math.max(...cluster.nodes.map((node) => node.level));
  if (!(newest > cluster.level)) return null;
  const total = cluster.nodes.length;
  const ready = cluster.nodes.filter((node) => node.linked && node.level === newest).length;
  return (
    <Notice>
      <span>
        {t(
          `${ready} of ${total} nodes are ready for feature level ${newest}.`,
          `${ready}/${total} 个节点已支持功能级别 ${newest}。`,
        )}{' '}
        <progress max={total} value={ready} aria-label={t('Nodes ready', '已就绪的节点')} />
      </span>
      <Action
        primary
        irreversible
        label={t('Upgrade', '升级')}
        grant="node:w"
        target={t(`level ${newest}`, `级别 ${newest}`)}
        unavailable={
          ready < total && t('Every node must be online and run the new release.', '所有节点都必须在线并运行新版本。')
        }
        effect={t(
          'Turns on the features of the new release. Afterwards no node can roll back to an older release.',
          '启用新版本的功能。之后任何节点都不能回退到旧版本。',
        )}
        run={() => post('cluster/upgrade')}
      />
    </Notice>
  );
}

function Warnings({ nodes }: { nodes: Pick<Node, 'warnings'>[] }): ReactNode {
  return nodes
    .flatMap((node) => node.warnings ?? [])
    .map((text, i) => (
      <Notice key={i} tone="warn">
        {text}
      </Notice>
    ));
}

export function Nodes(): ReactNode {
  const query = useCluster();
  return (
    <Page
      title={t('Nodes', '节点')}
      hint={
        query.data &&
        t(`The cluster runs at feature level ${query.data.level}.`, `集群的功能级别为 ${query.data.level}。`)
      }
    >
      <Loaded query={query}>
        {(cluster) => (
          <>
            <Upgrade cluster={cluster} />
            <Warnings nodes={[cluster, ...cluster.nodes]} />
            <Replicas cluster={cluster} />
            <Card>
              <Table
                rows={cluster.nodes}
                rowKey={(n) => n.id}
                actions={(n) => <NodeActions node={n} cluster={cluster} />}
                columns={[
                  { title: t('Node', '节点'), value: (n) => n.id, cell: (n) => <NodeLink id={n.id} /> },
                  {
                    title: t('Status', '状态'),
                    value: (n) => n.state,
                    cell: (n) => <Status node={n} cluster={cluster} />,
                  },
                  { title: t('Role', '角色'), value: (n) => role(n, cluster) },
                  { title: t('Version', '版本'), value: (n) => n.app_version },
                  { title: t('Address', '地址'), value: (n) => n.addresses, wrap: true },
                  { title: t('Zone', '区域'), value: (n) => n.zone },
                  { title: t('Slots led', '领导的槽'), value: (n) => n.leads, format: count },
                  { title: t('Replicas', '副本'), value: (n) => n.replicas, format: count },
                ]}
              />
            </Card>
            <Activity waits={cluster.waits} />
          </>
        )}
      </Loaded>
    </Page>
  );
}

function Load({ id }: { id: number }): ReactNode {
  const { values, uptime_ms = 0 } = useHealth().data?.nodes.find((node) => node.id === id) ?? {};
  if (!values) return null;
  const items = metrics().map(({ name, title, format }): [string, string] => [
    title,
    typeof values[name] === 'number' ? format(values[name]) : '',
  ]);
  return (
    <Card title={t('Current load', '当前负载')}>
      <Facts items={[[t('Uptime', '运行时间'), duration(uptime_ms)], ...items]} />
    </Card>
  );
}

export function NodePage(): ReactNode {
  const [{ id = '' }] = useParams();
  return (
    <Loaded query={useCluster()}>
      {(cluster) => {
        const node = cluster.nodes.find((node) => String(node.id) === id);
        if (!node)
          return (
            <Page title={nodeName(id)} hint={t('This node is not a member of the cluster.', '该节点不是集群成员。')} />
          );
        return (
          <Page
            title={nodeName(id)}
            hint={<Status node={node} cluster={cluster} />}
            actions={
              <>
                {can('connection:r') && (
                  <Link className="button" href={url('/connections', { node_id: id })}>
                    {t('Connections', '连接')}
                  </Link>
                )}
                {can('log:r') && (
                  <Link className="button" href={url('/logs', { node_id: id })}>
                    {t('Logs', '日志')}
                  </Link>
                )}
                <NodeActions node={node} cluster={cluster} />
              </>
            }
          >
            <Warnings nodes={[node]} />
            <Card>
              <Facts
                items={[
                  [t('Role', '角色'), role(node, cluster)],
                  [t('Version', '版本'), node.app_version],
                  [t('Highest feature level', '支持的功能级别'), node.level],
                  [t('Zone', '区域'), node.zone],
                  [t('Cluster address', '集群地址'), node.addresses],
                  ['HTTP API', node.api],
                  [t('Slots led', '领导的槽'), node.leads],
                  [t('Replicas', '副本'), node.replicas],
                ]}
              />
            </Card>
            <Activity waits={cluster.waits.filter((wait) => wait.node === node.id)} />
            <Load id={node.id} />
          </Page>
        );
      }}
    </Loaded>
  );
}
