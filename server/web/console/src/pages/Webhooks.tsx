import type { ReactNode } from 'react';
import { Link } from 'wouter';
import { LIVE_MS, post, request, useApi } from '../lib/api';
import { ALL_NODES, nodeName, postToAll, type PerNode } from '../lib/cluster';
import { bytes, count, date, duration, indentJson, NONE } from '../lib/format';
import { t } from '../lib/preferences';
import { url, useParams } from '../lib/url';
import { Action } from '../ui/Action';
import { AllNodes } from '../ui/AllNodes';
import { Empty, Notice } from '../ui/feedback';
import { Card, Page } from '../ui/layout';
import { List } from '../ui/List';
import { Reveal } from '../ui/Reveal';
import { Table } from '../ui/Table';
import { NodeLink, Time } from '../ui/values';

interface Delivery {
  endpoint: string;
  lag_ms: number;
  pending: number;
  paused?: boolean;
  last_error?: string;
  last_error_at?: number;
  dead: { letters: number; dropped: number; lost: number };
  last_replay?: { id: number; ok: number | boolean; error?: string };
}

interface Letter {
  id: number;
  event: string;
  given_up_at: number;
  attempts: number;
  items: number;
  bytes: number;
  state: string;
}

function LetterActions({ node, id }: { node: number; id: number }): ReactNode {
  const run = (action: string) => post(url(`webhooks/dead/${action}`, { on_node: node }), { ids: [id] });
  return (
    <>
      <Action
        label={t('Replay', '重放')}
        grant="webhook:w"
        target={id}
        effect={t(
          'Sends this request to the receiver again. It leaves the list once the receiver accepts it.',
          '把此请求重新发送给接收方。接收成功后会从列表中移除。',
        )}
        run={() => run('replay')}
      />
      <Action
        irreversible
        label={t('Discard', '丢弃')}
        grant="webhook:w"
        target={id}
        effect={t(
          'Deletes this request. The receiver will never get its events.',
          '删除此请求，接收方将不会收到其中的事件。',
        )}
        run={() => run('drop')}
      />
    </>
  );
}

function DeadLetters({ node, replay }: { node: number; replay: Delivery['last_replay'] }): ReactNode {
  return (
    <Card title={`${t('Dead letters', '死信')} · ${nodeName(node)}`}>
      {replay && !replay.ok && (
        <Notice tone="bad">
          {t(`Replaying ${replay.id} failed: ${replay.error}`, `重放 ${replay.id} 失败：${replay.error}`)}
        </Notice>
      )}
      <List<Letter>
        path="webhooks/dead"
        params={{ on_node: node }}
        every={LIVE_MS}
        rowKey={(l) => l.id}
        actions={(l) => <LetterActions node={node} id={l.id} />}
        columns={[
          {
            title: 'ID',
            value: (l) => l.id,
            cell: (l) => <Link href={url('/dead-letter', { node_id: node, id: l.id })}>#{l.id}</Link>,
          },
          { title: t('Event', '事件'), value: (l) => l.event },
          { title: t('Given up', '放弃时间'), value: (l) => date(l.given_up_at * 1000) },
          {
            title: t('Status', '状态'),
            value: (l) => (l.state === 'kept' ? t('Kept', '已保留') : t('Replaying', '重放中')),
          },
          { title: t('Attempts', '尝试次数'), value: (l) => l.attempts, format: count },
          { title: t('Events', '事件数'), value: (l) => l.items, format: count },
          { title: t('Size', '大小'), value: (l) => l.bytes, format: bytes },
        ]}
      />
    </Card>
  );
}

export function DeadLetterPage(): ReactNode {
  const [params] = useParams();
  const [node, id] = [Number(params.node_id), Number(params.id)];
  const load = async () => (await request(url(`webhooks/dead/${id}`, { on_node: node }))).text().then(indentJson);
  return (
    <Page
      title={t(`Dead letter ${id}`, `死信 ${id}`)}
      hint={nodeName(node)}
      actions={<LetterActions node={node} id={id} />}
    >
      <Card title={t('Request', '请求')} hint={t('It may contain message payloads.', '其中可能包含消息内容。')}>
        <footer>
          <Reveal key={`${node}/${id}`} grant="payload:w" load={load} />
        </footer>
      </Card>
    </Page>
  );
}

export function Webhooks(): ReactNode {
  const query = useApi<PerNode<Delivery>>('webhooks', ALL_NODES, { every: LIVE_MS });
  const title = t('Webhooks', 'Webhook');
  if (query.data?.nodes.every((node) => node.body?.error?.code === 'webhook_off')) {
    return (
      <Page title={title}>
        <Card>
          <Empty>
            {t(
              'Webhooks are off. Set webhook.httpAddr or webhook.grpcAddr to turn them on.',
              'Webhook 未启用。设置 webhook.httpAddr 或 webhook.grpcAddr 即可启用。',
            )}
          </Empty>
        </Card>
      </Page>
    );
  }
  return (
    <Page
      title={title}
      hint={t(
        'A request that keeps failing is kept as a dead letter until you replay or discard it.',
        '持续失败的请求会保留为死信，直到被重放或丢弃。',
      )}
      actions={
        <Action
          label={t('Replay all', '全部重放')}
          grant="webhook:w"
          effect={t(
            'Every node sends its dead letters again. The receiver gets these events after newer ones.',
            '每个节点都会重新发送其死信。接收方会在较新的事件之后收到这些事件。',
          )}
          run={() => postToAll('webhooks/dead/replay', { all: 1 })}
        />
      }
    >
      <AllNodes query={query}>
        {(nodes) => (
          <>
            {nodes.some((n) => n.paused) && (
              <Notice tone="warn">
                {t(
                  'Webhooks are paused until the addresses agree. Give all nodes the same address, and restart those that you change.',
                  '在各节点的地址一致之前，Webhook 已暂停。请为所有节点设置相同的地址，并重启修改过的节点。',
                )}
              </Notice>
            )}
            <Card>
              <Table
                rows={nodes}
                rowKey={(n) => n.node_id}
                columns={[
                  { title: t('Node', '节点'), value: (n) => n.node_id, cell: (n) => <NodeLink id={n.node_id} /> },
                  { title: t('Receiver', '接收地址'), value: (n) => n.endpoint, wrap: true },
                  { title: t('Lag', '延迟'), value: (n) => n.lag_ms, format: duration },
                  { title: t('Pending', '待发送'), value: (n) => n.pending, format: count },
                  { title: t('Dead letters', '死信'), value: (n) => n.dead.letters, format: count },
                  { title: t('Lost', '已丢失'), value: (n) => n.dead.lost, format: count },
                  {
                    title: t('Last error', '最近错误'),
                    value: (n) => n.last_error,
                    wrap: true,
                    cell: (n) =>
                      n.last_error ? (
                        <>
                          {n.last_error}
                          <p className="dim">
                            <Time ms={(n.last_error_at ?? 0) * 1000} />
                          </p>
                        </>
                      ) : (
                        NONE
                      ),
                  },
                ]}
              />
            </Card>
            {nodes
              .filter((n) => n.dead.letters)
              .map((n) => (
                <DeadLetters key={n.node_id} node={n.node_id} replay={n.last_replay} />
              ))}
            {nodes.every((n) => !n.dead.letters) && (
              <Card>
                <Empty>{t('No dead letters.', '没有死信。')}</Empty>
              </Card>
            )}
          </>
        )}
      </AllNodes>
    </Page>
  );
}
