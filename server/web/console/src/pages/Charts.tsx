import type { ReactNode } from 'react';
import { useApi } from '../lib/api';
import { ALL_NODES, answers, nodeName, type PerNode } from '../lib/cluster';
import { duration } from '../lib/format';
import { metrics, points, type Metric, type Series } from '../lib/metrics';
import { t } from '../lib/preferences';
import { useParams } from '../lib/url';
import { AllNodes } from '../ui/AllNodes';
import { Empty, Loaded } from '../ui/feedback';
import { Card, Page, Tabs } from '../ui/layout';
import { LineChart, seriesColor, type Line } from '../ui/LineChart';

const DAY_S = 86_400;
const BUILT_IN_RANGES = [300, 3600, 6 * 3600, DAY_S];
const PROMETHEUS_RANGES = [7 * DAY_S, 30 * DAY_S, 90 * DAY_S];

function Plot({ metric, lines }: { metric: Metric; lines: Line[] }): ReactNode {
  if (!lines.some((line) => line.points.some(({ y }) => !isNaN(y))))
    return <Empty>{t('No samples yet.', '暂无数据。')}</Empty>;
  return <LineChart title={metric.title} format={metric.format} lines={lines} />;
}

function PrometheusPlot({ metric, range }: { metric: Metric; range: number }): ReactNode {
  const query = useApi<{ lines: { instance: string; points: [number, number | null][] }[] }>('series/prometheus', {
    name: metric.name,
    range_s: range,
  });
  return (
    <Loaded query={query}>
      {({ lines }) => (
        <Plot
          metric={metric}
          lines={lines.map((line, i) => ({
            label: line.instance,
            color: seriesColor(i),
            points: line.points.map(([x, y]) => ({ x, y: y ?? NaN })),
          }))}
        />
      )}
    </Loaded>
  );
}

export function Charts(): ReactNode {
  const [{ range: chosen, by = 'node' }] = useParams();
  const range = Number(chosen) || 3600;
  const query = useApi<PerNode<Series>>('series', { ...ALL_NODES, range_s: Math.min(range, DAY_S) }, { every: 10_000 });
  const nodes = answers(query.data);
  const prometheus = nodes.some((node) => node.prometheus);
  const ranges = prometheus ? [...BUILT_IN_RANGES, ...PROMETHEUS_RANGES] : BUILT_IN_RANGES;

  function lines(metric: Metric): Line[] {
    if (by !== 'node') return [{ label: metric.title, color: seriesColor(0), points: points(metric, nodes) }];
    const members = query.data?.nodes.map((node) => node.node_id) ?? [];
    return nodes.map((node) => ({
      label: nodeName(node.node_id) + (node.offline ? t(' (offline)', '（离线）') : ''),
      color: seriesColor(members.indexOf(node.node_id)),
      points: points(metric, [node]),
    }));
  }

  return (
    <Page
      title={t('Charts', '监控图表')}
      hint={t(
        'Nodes keep one day. Longer ranges come from trace.prometheusApiUrl.',
        '节点保留一天的数据，更长的范围来自 trace.prometheusApiUrl。',
      )}
      actions={
        <>
          {range <= DAY_S && (
            <Tabs
              param="by"
              value={by}
              options={[
                ['node', t('By node', '按节点')],
                ['cluster', t('Cluster', '整个集群')],
              ]}
            />
          )}
          <Tabs param="range" value={range} options={ranges.map((seconds) => [seconds, duration(seconds * 1000)])} />
        </>
      }
    >
      <AllNodes query={query}>
        {() => (
          <div className="charts">
            {metrics().map((metric) => (
              <Card key={metric.name} title={metric.title}>
                {range > DAY_S ? (
                  <PrometheusPlot metric={metric} range={range} />
                ) : (
                  <Plot metric={metric} lines={lines(metric)} />
                )}
              </Card>
            ))}
          </div>
        )}
      </AllNodes>
    </Page>
  );
}
