import {
  Chart,
  Filler,
  Legend,
  LinearScale,
  LineController,
  LineElement,
  PointElement,
  Tooltip,
  type ChartOptions,
} from 'chart.js';
import { useEffect, useRef, type ReactNode } from 'react';
import { localTime } from '../lib/format';

Chart.register(Filler, Legend, LinearScale, LineController, LineElement, PointElement, Tooltip);

/** Colours of nodes and lines. Red and amber are left for trouble. */
const COLORS = ['#6366f1', '#06b6d4', '#65a30d', '#a855f7', '#059669', '#64748b', '#0e7490', '#1d4ed8'];

export function seriesColor(index: number): string {
  return COLORS[Math.max(index, 0) % COLORS.length];
}

export interface Line {
  label: string;
  color: string;
  /** x is Unix milliseconds; a y of NaN leaves a gap. */
  points: { x: number; y: number }[];
}

interface Props {
  title: string;
  lines: Line[];
  format: (value: number) => string;
  sparkline?: boolean;
}

function timeLabel(ms: number, spanMs: number): string {
  return localTime(new Date(ms)).slice(spanMs > 86_400_000 ? 5 : 11, spanMs < 600_000 ? 19 : 16);
}

function chartOptions({ lines, format, sparkline }: Props): ChartOptions<'line'> {
  const style = getComputedStyle(document.documentElement);
  const color = style.getPropertyValue('--dim');
  return {
    animation: false,
    maintainAspectRatio: false,
    interaction: { mode: 'nearest', axis: 'x', intersect: false },
    scales: {
      x: {
        type: 'linear',
        display: !sparkline,
        bounds: 'data',
        grid: { display: false },
        ticks: {
          color,
          count: 3,
          maxRotation: 0,
          align: 'inner',
          callback(value) {
            return timeLabel(Number(value), this.max - this.min);
          },
        },
      },
      y: {
        display: !sparkline,
        min: 0,
        border: { display: false },
        grid: { color: style.getPropertyValue('--line') },
        ticks: { color, maxTicksLimit: 5, callback: (value) => format(Number(value)) },
      },
    },
    plugins: {
      legend: { display: lines.length > 1, position: 'bottom', labels: { color, boxWidth: 10, boxHeight: 2 } },
      tooltip: {
        enabled: !sparkline,
        callbacks: {
          title: ([item]) => localTime(new Date(item.parsed.x ?? 0)).slice(0, 19),
          label: (item) => `${item.dataset.label}: ${format(item.parsed.y ?? 0)}`,
        },
      },
    },
  };
}

export function LineChart(props: Props): ReactNode {
  const canvas = useRef<HTMLCanvasElement>(null);
  const chart = useRef<Chart<'line'>>(null);
  useEffect(() => {
    const created = new Chart(canvas.current!, {
      type: 'line',
      data: { datasets: [] },
      options: { maintainAspectRatio: false, scales: { x: { type: 'linear' } } },
    });
    chart.current = created;
    return () => created.destroy();
  }, []);
  useEffect(() => {
    const current = chart.current!;
    current.options = chartOptions(props);
    // Reusing a dataset keeps a line hidden after a click on the legend.
    current.data.datasets = props.lines.map((line, i) =>
      Object.assign(current.data.datasets[i] ?? {}, {
        label: line.label,
        data: line.points,
        borderColor: line.color,
        backgroundColor: `${line.color}1f`,
        borderWidth: 1.75,
        pointRadius: line.points.length === 1 ? 2 : 0,
        fill: props.lines.length === 1,
      }),
    );
    current.update();
  });
  return (
    <div className={props.sparkline ? 'sparkline' : 'chart'}>
      <canvas ref={canvas} role="img" aria-label={props.title} />
    </div>
  );
}
