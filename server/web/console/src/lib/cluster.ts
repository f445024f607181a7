import type { UseQueryResult } from '@tanstack/react-query';
import type { FieldProps } from '../ui/forms';
import type { Options } from '../ui/layout';
import { LIVE_MS, post, useApi } from './api';
import type { Metrics } from './metrics';
import { t } from './preferences';
import type { Reason } from './reasons';
import { can } from './session';
import { useParams } from './url';

export interface Node {
  id: number;
  state: string;
  linked: boolean;
  weight: number;
  replicas: number;
  leads: number;
  level: number;
  app_version?: string;
  addresses: string;
  api: string;
  zone: string;
  warnings?: string[];
}

export interface Slot {
  id: number;
  leader: number;
  term: number;
  replicas: number[];
  committed?: number;
  applied?: number;
}

export interface Tolerance {
  survives_nodes: number;
  survives_zones: number;
}

export interface Cluster {
  controller: number;
  level: number;
  slot_count: number;
  slot_replicas: number;
  replication: Tolerance & { count: number; per_slot: number; pending: number };
  warnings?: string[];
  nodes: Node[];
  slots: Slot[];
  waits: Reason[];
}

export interface Verification {
  state: 'idle' | 'running' | 'done';
  last_pass_ms: number;
  tables_checked: number;
  slots_left: number;
}

export interface Health {
  verdict: 'healthy' | 'degraded' | 'critical';
  reasons: (Reason & { severity: 'critical' | 'degraded' | 'notice' })[];
  nodes_total: number;
  nodes_online: number;
  slots_total: number;
  slots_with_leader: number;
  replication: Tolerance;
  tiles: Metrics;
  nodes: {
    id: number;
    online: boolean;
    uptime_ms?: number;
    values?: Metrics;
    disk_days_left?: number;
    verification?: Verification;
  }[];
}

export function useCluster(every = LIVE_MS): UseQueryResult<Cluster> {
  return useApi('cluster', {}, { every });
}

export function useHealth(every = LIVE_MS): UseQueryResult<Health> {
  return useApi('overview', {}, { every, enabled: can('overview:r') });
}

export function nodeName(id: number | string): string {
  return t(`Node ${id}`, `节点 ${id}`);
}

export function nodeOptions(ids: number[]): Options {
  return ids.map((id) => [id, nodeName(id)]);
}

/** The node chosen in the URL, or the first one online. Without node:r, the node that answers. */
export function useChosenNode(): { id?: number; options: Options; ready: boolean } {
  const [{ node_id }] = useParams();
  const query = useApi<Cluster>('cluster', {}, { enabled: can('node:r') });
  const nodes = query.data?.nodes ?? [];
  return {
    id: Number(node_id) || nodes.find((node) => node.linked)?.id,
    options: nodeOptions(nodes.map((node) => node.id)),
    ready: !query.isLoading,
  };
}

export function useNodeFilter(): FieldProps {
  return {
    name: 'node_id',
    label: t('Node', '节点'),
    options: [['', t('All nodes', '全部节点')], ...useChosenNode().options],
  };
}

/** The response to a request with on_node=all. */
export interface PerNode<T> {
  nodes: { node_id: number; status: number; body: T & { msg?: string; error?: { message?: string; code?: string } } }[];
}

export const ALL_NODES = { on_node: 'all' };

export function answers<T>(all?: PerNode<T>): (T & { node_id: number })[] {
  return (all?.nodes ?? []).filter(({ status }) => status < 300).map(({ node_id, body }) => ({ ...body, node_id }));
}

export function failures(all: PerNode<unknown>): string {
  return all.nodes
    .filter(({ status }) => status >= 300)
    .map(({ node_id, status, body }) => {
      const text = body?.error?.message ?? body?.msg ?? `HTTP ${status}`;
      return `${nodeName(node_id)}: ${text.replace(`node ${node_id}: `, '')}`;
    })
    .join('; ');
}

/** Fails if any node fails, and says where the request did take effect. */
export async function postToAll(path: string, body?: object): Promise<void> {
  const all = await post<PerNode<unknown>>(`${path}?on_node=all`, body);
  const failed = failures(all);
  const accepted = answers(all)
    .map((answer) => answer.node_id)
    .join(', ');
  if (failed) throw new Error(failed + (accepted && t(`. Accepted by: ${accepted}.`, `。已受理的节点：${accepted}。`)));
}
