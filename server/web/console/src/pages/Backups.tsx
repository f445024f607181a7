import type { ReactNode } from 'react';
import { LIVE_MS, post, useApi } from '../lib/api';
import { ALL_NODES, answers, nodeName, nodeOptions, postToAll, type PerNode } from '../lib/cluster';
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
  items: { name: string; time_ms: number; bytes: number; complete: boolean; problem?: string }[];
  progress?: { running: boolean; bytes: number; slots: number; slot_count: number; last_good_ms: number };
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
  const online = answers(query.data);
  const lastGood = Math.max(0, ...online.map((node) => node.progress?.last_good_ms ?? 0));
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
            'The node writes a backup of the whole cluster to a new folder in backup.dir and keeps serving. It needs room for all data.',
            '所选节点把整个集群的备份写入 backup.dir 下的新目录，期间继续提供服务。磁盘需能容纳全部数据。',
          )}
          fields={[
            {
              name: 'name',
              label: t('Name', '名称'),
              placeholder: t('Default: the date and time', '默认使用当前日期和时间'),
            },
            {
              name: 'node',
              label: t('Store on', '保存到'),
              options: [...nodeOptions(online.map((node) => node.node_id)), ['all', t('Every node', '每个节点')]],
            },
          ]}
          unavailable={!online.length && t('No node has answered yet.', '还没有节点响应。')}
          run={({ name, node }) => {
            const body = { name: name || timestamp() };
            return node === 'all' ? postToAll('backups', body) : post(`backups?on_node=${node}`, body);
          }}
        />
      }
    >
      <AllNodes query={query}>
        {(nodes) => (
          <>
            {lastGood > 0 && (
              <Notice>{t(`Last good backup: ${date(lastGood)}`, `最近一次成功备份：${date(lastGood)}`)}</Notice>
            )}
            {nodes.map(({ node_id, running, failed, progress }) =>
              running || progress?.running ? (
                <Notice key={node_id}>
                  {nodeName(node_id)}: {t(`writing ${running ?? 'a backup'}…`, `正在写入 ${running ?? '备份'}…`)}{' '}
                  {progress && `${progress.slots}/${progress.slot_count} ${t('slots', '槽')}, ${bytes(progress.bytes)}`}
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
                  { title: t('Problem', '问题'), value: (b) => b.problem ?? '', wrap: true },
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
