import { bytes, count, duration, percent } from './format';
import { t } from './preferences';

export type Metrics = Record<string, number | null | undefined>;

export interface Metric {
  name: string;
  title: string;
  format: (value: number) => string;
  /** Combines the values of two nodes. The default is their sum. */
  combine?: (a: number, b: number) => number;
}

export interface Series {
  prometheus: boolean;
  /** The node did not answer, and this is another node's copy. */
  offline?: boolean;
  time_ms: number[];
  series: Record<string, (number | null)[] | undefined>;
}

export function metrics(): Metric[] {
  return [
    { name: 'connections', title: t('Connections', '连接数'), format: count },
    { name: 'online_users', title: t('Online users', '在线用户'), format: count },
    { name: 'room_viewers', title: t('Room viewers', '直播间观众'), format: count },
    { name: 'messages_in_rate', title: t('Messages in / s', '每秒接收消息'), format: count },
    { name: 'messages_out_rate', title: t('Messages out / s', '每秒投递消息'), format: count },
    { name: 'ack_p99_ms', title: t('Send latency, p99', '发送延迟 p99'), format: duration, combine: Math.max },
    { name: 'delivery_p99_ms', title: t('Delivery latency, p99', '投递延迟 p99'), format: duration, combine: Math.max },
    { name: 'send_failures_rate', title: t('Failed sends / s', '每秒发送失败'), format: count },
    { name: 'connections_refused_rate', title: t('Refused connections / s', '每秒拒绝连接'), format: count },
    { name: 'bytes_in_rate', title: t('Traffic in / s', '每秒流入'), format: bytes },
    { name: 'bytes_out_rate', title: t('Traffic out / s', '每秒流出'), format: bytes },
    { name: 'webhook_lag_ms', title: t('Webhook lag', 'Webhook 延迟'), format: duration, combine: Math.max },
    { name: 'webhook_pending', title: t('Pending webhooks', '待发送 Webhook'), format: count },
    { name: 'dead_letters', title: t('Dead letters', '死信'), format: count },
    { name: 'cpu_percent', title: 'CPU', format: percent, combine: Math.max },
    { name: 'memory_bytes', title: t('Memory', '内存'), format: bytes },
    { name: 'open_files', title: t('Open files', '打开的文件'), format: count },
    { name: 'storage_bytes', title: t('Storage used', '已用存储'), format: bytes },
    { name: 'disk_free_bytes', title: t('Free disk space', '磁盘剩余'), format: bytes, combine: Math.min },
  ];
}

/** One line for the given nodes together. It is NaN where no node has a sample. */
export function points(metric: Metric, nodes: Series[]): { x: number; y: number }[] {
  const samples = new Map<number, number[]>();
  for (const node of nodes) {
    node.time_ms.forEach((time, i) =>
      samples.set(time, (samples.get(time) ?? []).concat(node.series[metric.name]?.[i] ?? [])),
    );
  }
  const combine = metric.combine ?? ((a, b) => a + b);
  return [...samples]
    .map(([x, values]) => ({ x, y: values.length ? values.reduce((a, b) => combine(a, b)) : NaN }))
    .sort((a, b) => a.x - b.x);
}
