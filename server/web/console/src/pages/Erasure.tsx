import { useQuery } from '@tanstack/react-query';
import { useEffect, type ReactNode } from 'react';
import { get, hasStatus, LIVE_MS, post, queries, useApi } from '../lib/api';
import { ALL_NODES, postToAll, type PerNode } from '../lib/cluster';
import { count, date } from '../lib/format';
import { t } from '../lib/preferences';
import { can } from '../lib/session';
import { Action } from '../ui/Action';
import { AllNodes } from '../ui/AllNodes';
import { Badge, Failure } from '../ui/feedback';
import { Card, Facts } from '../ui/layout';
import { Table } from '../ui/Table';
import { NodeLink, Time } from '../ui/values';

interface Erasure {
  state: 'running' | 'done';
  slots_done: number;
  slots_total: number;
  messages: number;
  memberships: number;
  keeps_reports: boolean;
  started_ms: number;
  finished_ms: number;
}

interface Scrub {
  state: 'idle' | 'running' | 'done' | 'failed';
  started_ms: number;
  finished_ms: number;
  error?: string;
}

function reportsKept(): string {
  return t(
    'Reports keep their copies of the user’s messages until you dismiss them. Bans and others’ blocks stay too.',
    '举报中保存的该用户消息副本会保留，直到你关闭举报。封禁和他人的拉黑记录也会保留。',
  );
}

export function EraseUser({
  uid,
  warning,
  keepsReports,
}: {
  uid: string;
  warning: string | false;
  keepsReports: boolean;
}): ReactNode {
  const reports =
    keepsReports === false
      ? t('Reports by and about the user are deleted too.', '该用户提交的举报和针对该用户的举报也会被删除。')
      : reportsKept();
  return (
    <Action
      irreversible
      label={t('Erase', '抹除')}
      grant="erase:w"
      target={uid}
      run={() => post('user/erase', { uid })}
      warning={warning}
      effect={`${t(
        'Deletes the user’s tokens, devices, conversations, memberships and every message they sent, including in groups they have left. Backups and copies on other people’s devices are not changed.',
        '删除该用户的令牌、设备、会话、成员关系及其发送的全部消息，包括已退出群组中的消息。备份和他人设备上的副本不受影响。',
      )} ${reports}`}
    />
  );
}

function Scrubbing({ erasedMs }: { erasedMs: number }): ReactNode {
  const query = useApi<PerNode<Scrub>>('storage/scrub', ALL_NODES, { every: LIVE_MS });
  const states = {
    idle: t('Needed', '需要清理'),
    running: t('Running', '进行中'),
    done: t('Finished', '已完成'),
    failed: t('Failed', '失败'),
  };
  return (
    <Card
      title={t('Deleted data on disk', '磁盘上的已删除数据')}
      hint={t(
        'Deleted bytes stay in logs and tables until those are rewritten, within 30 days by default.',
        '已删除的数据会留在日志和数据表中，直到它们被重写，默认不超过 30 天。',
      )}
      actions={
        <Action
          label={t('Scrub storage', '清理存储')}
          grant="erase:w"
          effect={t(
            'Every node rewrites its logs and tables without the deleted data. This adds disk load until it finishes.',
            '每个节点都会重写日志和数据表以清除已删除的数据，期间磁盘负载会升高。',
          )}
          run={() => postToAll('storage/scrub')}
        />
      }
    >
      <AllNodes query={query}>
        {(nodes) =>
          nodes.some((node) => node.state !== 'idle') && (
            <Table
              rows={nodes}
              rowKey={(n) => n.node_id}
              columns={[
                { title: t('Node', '节点'), value: (n) => n.node_id, cell: (n) => <NodeLink id={n.node_id} /> },
                {
                  title: t('Scrub', '清理'),
                  value: (n) => states[n.started_ms < erasedMs ? 'idle' : n.state],
                },
                { title: t('Start', '开始时间'), value: (n) => date(n.started_ms) },
                { title: t('End', '结束时间'), value: (n) => date(n.finished_ms) },
                { title: t('Error', '错误'), value: (n) => n.error, wrap: true },
              ]}
            />
          )
        }
      </AllNodes>
    </Card>
  );
}

export function ErasureStatus({ uid, inUse }: { uid: string; inUse: boolean }): ReactNode {
  const { data, error } = useQuery({
    queryKey: ['erasure', uid],
    queryFn: () => get<Erasure>('user/erase', { uid }),
    refetchInterval: (query) => query.state.data?.state === 'running' && 1000,
  });
  const done = data?.state === 'done';
  useEffect(() => {
    if (done) void queries.invalidateQueries();
  }, [done]);
  // 404: never erased.
  if (!data) return !hasStatus(error, 404) && <Failure error={error} />;
  const outcome = inUse ? (
    <Badge tone="info">{t('In use again since the erasure', '抹除后已重新使用')}</Badge>
  ) : (
    <Badge tone="good">{t('Erased', '已抹除')}</Badge>
  );
  return (
    <>
      <Card
        title={t('Erasure', '数据抹除')}
        hint={data.keeps_reports && reportsKept()}
        actions={
          done ? (
            outcome
          ) : (
            <progress max={data.slots_total} value={data.slots_done} aria-label={t('Slots finished', '已完成的槽')} />
          )
        }
      >
        <Failure error={error} />
        <Facts
          items={[
            [t('Messages deleted', '已删除消息'), count(data.messages)],
            [t('Memberships removed', '已移除成员关系'), count(data.memberships)],
            [t('Start', '开始时间'), <Time ms={data.started_ms} />],
            [t('End', '结束时间'), <Time ms={data.finished_ms} />],
          ]}
        />
      </Card>
      {done && can('node:r') && <Scrubbing erasedMs={data.finished_ms} />}
    </>
  );
}
