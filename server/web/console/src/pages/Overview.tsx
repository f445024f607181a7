import { CheckCircleIcon, ExclamationTriangleIcon } from '@heroicons/react/24/outline';
import type { ReactNode } from 'react';
import { Link } from 'wouter';
import { useApi } from '../lib/api';
import {
  ALL_NODES,
  answers,
  useCluster,
  useHealth,
  type Health,
  type PerNode,
  type Verification,
} from '../lib/cluster';
import { count, date, duration, NONE } from '../lib/format';
import { metrics, points, type Metrics, type Series } from '../lib/metrics';
import { t } from '../lib/preferences';
import { reasonAdvice, reasonPage, reasonText } from '../lib/reasons';
import { can, type Grant } from '../lib/session';
import { Badge, Loaded, type Tone } from '../ui/feedback';
import { Card, Page } from '../ui/layout';
import { LineChart, seriesColor } from '../ui/LineChart';
import { Table } from '../ui/Table';
import { NodeLink, Sentence, Time } from '../ui/values';
import { toleranceText } from './Replicas';
import { SlotMap } from './Slots';

type Level = Health['verdict'] | 'notice';

const TONES: Record<Level, Tone> = { healthy: 'good', notice: 'info', degraded: 'warn', critical: 'bad' };

/** The metrics that have a tile, and where it leads. */
const TILES: Record<string, [Grant, string]> = {
  connections: ['connection:r', '/connections'],
  online_users: ['user:r', '/users'],
  messages_in_rate: ['message:r', '/messages'],
  messages_out_rate: ['metrics:r', '/charts'],
  ack_p99_ms: ['metrics:r', '/charts'],
  delivery_p99_ms: ['metrics:r', '/charts'],
  send_failures_rate: ['metrics:r', '/charts'],
  connections_refused_rate: ['metrics:r', '/charts'],
  webhook_lag_ms: ['webhook:r', '/webhooks'],
};
const NODE_METRICS = [
  'connections',
  'messages_in_rate',
  'cpu_percent',
  'memory_bytes',
  'storage_bytes',
  'disk_free_bytes',
];

function levelName(level: Level): string {
  return {
    healthy: t('Healthy', '运行正常'),
    notice: t('Notice', '提示'),
    degraded: t('Degraded', '降级'),
    critical: t('Critical', '严重'),
  }[level];
}

export function HealthBadge(): ReactNode {
  const { data, error } = useHealth(10_000);
  if (error) return <Badge tone="bad">{t('No status', '状态未知')}</Badge>;
  return (
    data && (
      <Link href="/">
        <Badge tone={TONES[data.verdict]}>{levelName(data.verdict)}</Badge>
      </Link>
    )
  );
}

function Verdict({ health, stale }: { health: Health; stale: boolean }): ReactNode {
  const { verdict, nodes_online, nodes_total, slots_with_leader, slots_total } = health;
  return (
    <section className={`verdict ${stale ? 'neutral' : TONES[verdict]}`}>
      {verdict === 'healthy' ? <CheckCircleIcon /> : <ExclamationTriangleIcon />}
      <div>
        <h2 aria-live="polite">{levelName(verdict)}</h2>
        <p className="dim">
          {t(
            `${nodes_online} of ${nodes_total} nodes online · ${slots_with_leader} of ${slots_total} slots served`,
            `${nodes_online}/${nodes_total} 个节点在线 · ${slots_with_leader}/${slots_total} 个槽可用`,
          )}
        </p>
        <p className="dim">{toleranceText(health.replication)}</p>
        <ul className="reasons">
          {health.reasons.map((reason, i) => {
            const [grant, path] = reasonPage(reason);
            return (
              <li key={i}>
                <Badge tone={TONES[reason.severity]}>{levelName(reason.severity)}</Badge>
                <div>
                  <Sentence text={reasonText(reason)} />{' '}
                  {can(grant) && <Link href={path}>{t('Details', '详情')} →</Link>}
                  <p className="dim">
                    <Sentence text={reasonAdvice(reason)} />
                  </p>
                  <p className="dim">
                    {t('Since', '开始于')} <Time ms={reason.since_ms} />
                  </p>
                </div>
              </li>
            );
          })}
        </ul>
      </div>
    </section>
  );
}

function Tiles({ values }: { values: Metrics }): ReactNode {
  const history = useApi<PerNode<Series>>(
    'series',
    { ...ALL_NODES, range_s: 900 },
    { every: 10_000, enabled: can('metrics:r') },
  );
  return (
    <div className="tiles">
      {metrics()
        .filter(({ name }) => TILES[name])
        .map((metric) => {
          const { name, title, format } = metric;
          const [grant, path] = TILES[name];
          const value = values[name];
          const line = {
            label: title,
            color: seriesColor(0),
            points: points(metric, answers(history.data)).filter(({ y }) => !isNaN(y)),
          };
          const content = (
            <>
              <span className="dim">{title}</span>
              <strong>{typeof value === 'number' ? format(value) : NONE}</strong>
              <LineChart sparkline title={t('Last 15 minutes', '最近 15 分钟')} format={format} lines={[line]} />
            </>
          );
          return can(grant) ? (
            <Link key={name} className="card tile" href={path}>
              {content}
            </Link>
          ) : (
            <div key={name} className="card tile">
              {content}
            </div>
          );
        })}
    </div>
  );
}

/** The server forecasts no further than this. */
const FORECAST_DAYS = 3650;

function daysLeft(days: number): string {
  return days < FORECAST_DAYS ? count(days) : t('Over 10 years', '超过 10 年');
}

function progress(pass: Verification): string {
  if (pass.state !== 'running') return t('Not running', '未在运行');
  return t(
    `Running · tables checked: ${pass.tables_checked} · slots left: ${pass.slots_left}`,
    `进行中 · 已检查 ${pass.tables_checked} 个数据表 · 剩余 ${pass.slots_left} 个槽`,
  );
}

function Storage({ nodes }: { nodes: Health['nodes'] }): ReactNode {
  return (
    <Card title={t('Storage', '存储')}>
      <Table
        rows={nodes}
        rowKey={(n) => n.id}
        columns={[
          { title: t('Node', '节点'), value: (n) => n.id },
          { title: t('Days of space left', '磁盘剩余天数'), value: (n) => n.disk_days_left, format: daysLeft },
          { title: t('Verification', '数据校验'), value: (n) => n.verification && progress(n.verification) },
          {
            title: t('Last verified', '上次校验完成'),
            value: (n) => date(n.verification?.last_pass_ms),
            cell: (n) => <Time ms={n.verification?.last_pass_ms} />,
          },
        ]}
      />
    </Card>
  );
}

function SlotSummary(): ReactNode {
  const { data } = useCluster();
  return data && <SlotMap cluster={data} />;
}

export function Overview(): ReactNode {
  const query = useHealth();
  return (
    <Page title={t('Overview', '概览')}>
      <Loaded query={query}>
        {(health) => (
          <>
            <Verdict health={health} stale={query.isError} />
            <Tiles values={health.tiles} />
            <Card title={t('Nodes', '节点')}>
              <Table
                rows={health.nodes}
                rowKey={(n) => n.id}
                columns={[
                  { title: t('Node', '节点'), value: (n) => n.id, cell: (n) => <NodeLink id={n.id} /> },
                  {
                    title: t('Status', '状态'),
                    value: (n) => n.online,
                    cell: (n) => (
                      <Badge tone={n.online ? 'good' : 'bad'}>
                        {n.online ? t('Online', '在线') : t('Offline', '离线')}
                      </Badge>
                    ),
                  },
                  { title: t('Uptime', '运行时间'), value: (n) => n.uptime_ms, format: duration },
                  ...metrics()
                    .filter(({ name }) => NODE_METRICS.includes(name))
                    .map(({ name, title, format }) => ({
                      title,
                      format,
                      value: (n: { values?: Metrics }) => n.values?.[name],
                    })),
                ]}
              />
            </Card>
            <Storage nodes={health.nodes} />
          </>
        )}
      </Loaded>
      {can('node:r') && can('slot:r') && !query.isPending && <SlotSummary />}
    </Page>
  );
}
