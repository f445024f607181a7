import type { ReactNode } from 'react';
import { LIVE_MS, useApi } from '../lib/api';
import { ALL_NODES, nodeName, postToAll, type PerNode } from '../lib/cluster';
import { bytes, date, localTime } from '../lib/format';
import { t } from '../lib/preferences';
import { Action } from '../ui/Action';
import { AllNodes } from '../ui/AllNodes';
import { Badge, Notice } from '../ui/feedback';
import { Card, Page } from '../ui/layout';
import { Table } from '../ui/Table';
import { NodeLink } from '../ui/values';

interface Folder {
  dir: string;
  items: { name: string; time_ms: number; bytes: number; complete: boolean }[];
  running?: string;
  failed?: { name: string; error: string };
}

function Status({ complete, running }: { complete: boolean; running: boolean }): ReactNode {
  if (complete) return <Badge tone="good">{t('Complete', '已完成')}</Badge>;
  return running ? (
    <Badge tone="info">{t('Running', '进行中')}</Badge>
  ) : (
    <Badge tone="bad">{t('Incomplete', '不完整')}</Badge>
  );
}

export function Backups(): ReactNode {
  const query = useApi<PerNode<Folder>>('backups', ALL_NODES, { every: LIVE_MS });
  const timestamp = () => localTime(new Date()).slice(0, 19).replace(/\D/g, '-');
  return (
    <Page
      title={t('Backups', '备份')}
      hint={t(
        'Backups stay on the nodes: copy them elsewhere. Restore with wkim-server restore.',
        '备份保存在各节点上，请另行复制到别处。使用 wkim-server restore 恢复。',
      )}
      actions={
        <Action
          primary
          label={t('Back up now', '立即备份')}
          grant="backup:w"
          effect={t(
            'Every node writes its slots to a new folder in backup.dir and keeps serving. It needs room for a copy of its data.',
            '每个节点把自己的槽写入 backup.dir 下的新目录，期间继续提供服务。磁盘需能容纳一份数据副本。',
          )}
          fields={[
            {
              name: 'name',
              label: t('Name', '名称'),
              placeholder: t('Default: the date and time', '默认使用当前日期和时间'),
            },
          ]}
          run={({ name }) => postToAll('backups', { name: name || timestamp() })}
        />
      }
    >
      <AllNodes query={query}>
        {(nodes) => (
          <>
            {nodes.map(({ node_id, running, failed }) =>
              running ? (
                <Notice key={node_id}>
                  {nodeName(node_id)}: {t(`writing ${running}…`, `正在写入 ${running}…`)}
                </Notice>
              ) : (
                failed && (
                  <Notice key={node_id} tone="bad">
                    {nodeName(node_id)}:{' '}
                    {t(`${failed.name} failed: ${failed.error}`, `${failed.name} 失败：${failed.error}`)}
                  </Notice>
                )
              ),
            )}
            <Card>
              <Table
                rows={nodes
                  .flatMap((node) => node.items.map((item) => ({ ...item, node })))
                  .sort((a, b) => b.time_ms - a.time_ms)}
                rowKey={(b) => `${b.node.node_id}/${b.name}`}
                empty={t('No backups yet.', '还没有备份。')}
                columns={[
                  { title: t('Name', '名称'), value: (b) => b.name, wrap: true },
                  {
                    title: t('Node', '节点'),
                    value: (b) => b.node.node_id,
                    cell: (b) => <NodeLink id={b.node.node_id} />,
                  },
                  {
                    title: t('Status', '状态'),
                    value: (b) => b.complete,
                    cell: (b) => <Status complete={b.complete} running={b.node.running === b.name} />,
                  },
                  { title: t('Time', '时间'), value: (b) => date(b.time_ms) },
                  { title: t('Size', '大小'), value: (b) => b.bytes, format: bytes },
                  { title: t('Folder', '目录'), value: (b) => `${b.node.dir}/${b.name}`, wrap: true },
                ]}
              />
            </Card>
          </>
        )}
      </AllNodes>
    </Page>
  );
}
