import type { ReactNode } from 'react';
import { date } from '../lib/format';
import { t } from '../lib/preferences';
import { useParams } from '../lib/url';
import { Badge } from '../ui/feedback';
import { Filters } from '../ui/forms';
import { Card, Page } from '../ui/layout';
import { List } from '../ui/List';
import { NodeLink } from '../ui/values';

interface Entry {
  time_ms: number;
  node_id: number;
  actor: string;
  address: string;
  action: string;
  details?: Record<string, unknown>;
  status: number;
}

function details(entry: Entry): string {
  return Object.entries(entry.details ?? {})
    .map(([name, value]) => `${name}=${JSON.stringify(value)}`)
    .join(' ');
}

function Result({ status }: { status: number }): ReactNode {
  // The work goes on after this answer, and can still fail.
  if (status === 202) return <Badge tone="info">{t('Started', '已开始')}</Badge>;
  if (status < 300) return <Badge tone="good">{t('OK', '成功')}</Badge>;
  return (
    <Badge tone={status < 500 ? 'warn' : 'bad'}>
      {status < 500 ? t('Refused', '已拒绝') : t('Failed', '失败')} {status}
    </Badge>
  );
}

export function Audit(): ReactNode {
  const [{ q }] = useParams();
  return (
    <Page
      title={t('Audit', '审计')}
      hint={t(
        'Sign-ins, changes and reveals on all nodes, newest first.',
        '所有节点上的登录、变更和敏感内容查看记录，最新的在前。',
      )}
    >
      <Card>
        <Filters fields={[{ name: 'q', label: t('Contains', '包含') }]} />
        <List<Entry>
          path="audit"
          params={{ q }}
          rowKey={(_, i) => i}
          columns={[
            { title: t('Time', '时间'), value: (e) => date(e.time_ms) },
            { title: t('Account', '账号'), value: (e) => e.actor, wrap: true },
            {
              title: t('Action', '操作'),
              value: (e) => e.action,
              cell: (e) => e.action.replace(/^\w+ \/(manager\/)?(v1\/)?/, ''),
            },
            { title: t('Details', '详情'), value: details, cell: (e) => <code>{details(e)}</code>, wrap: true },
            { title: t('Result', '结果'), value: (e) => e.status, cell: (e) => <Result status={e.status} /> },
            { title: t('Address', '地址'), value: (e) => e.address },
            { title: t('Node', '节点'), value: (e) => e.node_id, cell: (e) => <NodeLink id={e.node_id} /> },
          ]}
        />
      </Card>
    </Page>
  );
}
