import type { ReactNode } from 'react';
import { LIVE_MS, post, useApi } from '../lib/api';
import { ALL_NODES, answers, nodeName, nodeOptions, postToAll, type PerNode } from '../lib/cluster';
import { bytes, date, localTime } from '../lib/format';
import { t } from '../lib/preferences';
import { Action } from '../ui/Action';
import { AllNodes } from '../ui/AllNodes';
import { Badge, Notice, type Tone } from '../ui/feedback';
import { Card, Page } from '../ui/layout';
import { Table } from '../ui/Table';
import { NodeLink } from '../ui/values';

interface Backup {
  name: string;
  time_ms: number;
  bytes: number;
  /** Absent if the backup has attachments, and has not recorded their size. */
  files_bytes?: number;
  /** It has all slots and is not cut off. Only a verification reads the rest. */
  complete: boolean;
  verified_ms?: number;
  problem?: string;
}

interface Folder {
  node_id: number;
  dir: string;
  items: Backup[];
  progress?: { running: boolean; bytes: number; slots: number; slot_count: number; last_good_ms: number };
  running?: string;
  failed?: { name: string; error: string };
  verifying?: string;
  not_verified?: { name: string; error: string };
}

type Row = Backup & { node: Folder };

function status({ name, complete, verified_ms, problem, node }: Row): [Tone, string] {
  if (node.verifying === name) return ['info', t('Verifying', '校验中')];
  if (!complete && node.running && [node.running, `${node.running}.incomplete-${node.node_id}`].includes(name))
    return ['info', t('Running', '进行中')];
  if (!complete) return ['bad', t('Incomplete', '不完整')];
  if (problem) return ['bad', t('Damaged', '已损坏')];
  return verified_ms ? ['good', t('Verified', '已校验')] : ['neutral', t('Not verified', '未校验')];
}

function Status({ backup }: { backup: Row }): ReactNode {
  const [tone, text] = status(backup);
  return <Badge tone={tone}>{text}</Badge>;
}

function size(backup: Row): string {
  return bytes(backup.bytes) + (backup.files_bytes === undefined ? t(' + attachments', ' + 附件') : '');
}

/** The nodes remember when a backup last succeeded. What has become of it since, only the list shows. */
function LastBackup({ nodes, allAnswered }: { nodes: Folder[]; allAnswered: boolean }): ReactNode {
  const ms = Math.max(0, ...nodes.map((node) => node.progress?.last_good_ms ?? 0));
  if (!ms) return null;
  const all = nodes.flatMap((node) => node.items);
  const copies = all.filter((backup) => backup.time_ms === ms);
  const time = localTime(new Date(ms)).slice(0, 19);
  const made = t(`The last backup was made at ${time}. `, `最近一次备份创建于 ${time}。`);
  if (copies.some((backup) => !backup.problem)) return <Notice>{made}</Notice>;
  if (copies.length) return <Notice tone="bad">{made + t('It is damaged.', '它已损坏。')}</Notice>;
  // A backup whose start cannot be read has lost its time, so it may be the last one.
  if (!allAnswered || all.some((backup) => !backup.complete && backup.time_ms > ms))
    return <Notice>{made + t('It is not among the whole backups below.', '它不在下面的完整备份之中。')}</Notice>;
  return (
    <Notice>
      {made +
        t(
          'It is no longer on a node, which is normal if you keep backups elsewhere.',
          '它已不在任何节点上。如果备份保存在别处，这是正常的。',
        )}
    </Notice>
  );
}

function Verify({ backup: { name, node } }: { backup: Row }): ReactNode {
  return (
    <Action
      label={t('Verify', '校验')}
      grant="backup:w"
      target={name}
      effect={t(
        'The node reads the whole backup with its attachments, and compares their checksums. This adds disk load until it finishes.',
        '节点会读取整个备份及其附件并比对校验和，期间磁盘负载会升高。',
      )}
      unavailable={!!node.verifying && t('This node is already verifying a backup.', '该节点正在校验另一个备份。')}
      run={() => post(`backups/verify?on_node=${node.node_id}`, { name })}
    />
  );
}

export function Backups(): ReactNode {
  const query = useApi<PerNode<Folder>>('backups', ALL_NODES, { every: LIVE_MS });
  const timestamp = () => localTime(new Date()).slice(0, 19).replace(/\D/g, '-');
  const online = answers(query.data);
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
            const body = { name: name.trim() || timestamp() };
            return node === 'all' ? postToAll('backups', body) : post(`backups?on_node=${node}`, body);
          }}
        />
      }
    >
      <AllNodes query={query}>
        {(nodes) => (
          <>
            <LastBackup nodes={nodes} allAnswered={nodes.length === query.data?.nodes.length} />
            {nodes.map(
              ({ node_id, not_verified }) =>
                not_verified && (
                  <Notice key={node_id} tone="warn">
                    {nodeName(node_id)}: {not_verified.name}: {not_verified.error}
                  </Notice>
                ),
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
                empty={t('No node has a backup.', '各节点上都没有备份。')}
                actions={(b) => <Verify backup={b} />}
                columns={[
                  { title: t('Name', '名称'), value: (b) => b.name, wrap: true },
                  {
                    title: t('Node', '节点'),
                    value: (b) => b.node.node_id,
                    cell: (b) => <NodeLink id={b.node.node_id} />,
                  },
                  {
                    title: t('Status', '状态'),
                    value: (b) => status(b)[1],
                    cell: (b) => <Status backup={b} />,
                  },
                  { title: t('Last verified', '上次校验'), value: (b) => date(b.verified_ms) },
                  { title: t('Problem', '问题'), value: (b) => b.problem ?? '', wrap: true },
                  { title: t('Time', '时间'), value: (b) => date(b.time_ms) },
                  { title: t('Size', '大小'), value: (b) => b.bytes, format: bytes, cell: size },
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
