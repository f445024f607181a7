import { useState, type ReactNode } from 'react';
import { LIVE_MS } from '../lib/api';
import { useChosenNode } from '../lib/cluster';
import { date } from '../lib/format';
import { t } from '../lib/preferences';
import { useParams } from '../lib/url';
import { Badge, Loading, type Tone } from '../ui/feedback';
import { Field, Filters } from '../ui/forms';
import { Card, Page, Tabs } from '../ui/layout';
import { List } from '../ui/List';
import { Time } from '../ui/values';

interface LogLine {
  id: number;
  time_ms: number;
  level: string;
  event: string;
  text: string;
}

const TONES: Record<string, Tone> = { info: 'info', warn: 'warn', error: 'bad' };

export function Logs(): ReactNode {
  const [{ level, q }] = useParams();
  const node = useChosenNode();
  const [follow, setFollow] = useState(true);
  return (
    <Page
      title={t('Logs', '日志')}
      hint={t('Recent lines since the node started, newest first.', '节点启动以来的近期日志，最新的在前。')}
      actions={
        <>
          <Field
            name="follow"
            type="checkbox"
            label={t('Follow', '自动刷新')}
            checked={follow}
            onChange={() => setFollow(!follow)}
          />
          {node.id && <Tabs param="node_id" value={node.id} options={node.options} />}
        </>
      }
    >
      <Card>
        <Filters
          fields={[
            { name: 'q', label: t('Contains', '包含') },
            {
              name: 'level',
              label: t('Minimum level', '最低级别'),
              options: [
                ['', t('Any', '全部')],
                ['info', 'info'],
                ['warn', 'warn'],
                ['error', 'error'],
              ],
            },
          ]}
        />
        {node.ready ? (
          <List<LogLine>
            path="logs"
            params={{ on_node: node.id, level, q }}
            every={follow ? LIVE_MS : undefined}
            rowKey={(l) => l.id}
            columns={[
              { title: t('Time', '时间'), value: (l) => date(l.time_ms), cell: (l) => <Time ms={l.time_ms} precise /> },
              {
                title: t('Level', '级别'),
                value: (l) => l.level,
                cell: (l) => <Badge tone={TONES[l.level]}>{l.level}</Badge>,
              },
              { title: t('Event', '事件'), value: (l) => l.event },
              { title: t('Details', '详情'), value: (l) => l.text, cell: (l) => <code>{l.text}</code>, wrap: true },
            ]}
          />
        ) : (
          <Loading />
        )}
      </Card>
    </Page>
  );
}
