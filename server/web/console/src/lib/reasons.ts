import { t } from './preferences';
import type { Grant } from './session';
import { url } from './url';

/** A condition of the cluster. The server words it in English; Chinese is chosen by its key. */
export interface Reason {
  key: string;
  text: string;
  node?: number;
  nodes?: number[];
  slot?: number;
  n?: number;
  address?: string;
  reason?: string;
  subject?: string;
  survivor?: number;
  lossy?: boolean;
  since_ms?: number;
  advice?: string;
  advice_zh?: string;
  manual?: string;
}

function whichNode({ node }: Reason): string {
  return node ? `节点 ${node} ` : '本节点';
}

const CHINESE: Record<string, ((reason: Reason) => string) | undefined> = {
  node_offline: (r) => (r.reason ? `节点 ${r.node} 正在运行，但连接被拒绝：${r.reason}` : `节点 ${r.node} 已离线`),
  replicas_lost: (r) => `恢复时放弃了 ${r.n} 个节点，各槽的副本不足`,
  link_down: (r) => `节点 ${r.nodes?.join(' 与 ')} 之间的连接已中断，流量由节点 ${r.n} 中转`,
  link_not_relayed: (r) => `节点 ${r.nodes?.join(' 与 ')} 之间的连接已中断，且没有节点可以中转`,
  node_not_ready: (r) => `节点 ${r.node} 尚未就绪`,
  level_too_low: (r) => (r.node ? `集群的功能级别过低，正在等待节点 ${r.node}` : '正在提升集群的功能级别'),
  slots_without_leader: (r) => `${r.n} 个槽没有领导者`,
  disk_filling: (r) => `按当前增速，节点 ${r.node} 的磁盘还可使用 ${r.n ?? 0} 天`,
  disk_low: (r) => `节点 ${r.node} 的磁盘仅剩 ${r.n ?? 0}%`,
  disk_slow: (r) => (r.n ? `节点 ${r.node} 的磁盘读写耗时 ${r.n} 毫秒` : `节点 ${r.node} 的磁盘读写反复失败`),
  node_stalled: (r) => `节点 ${r.node} 的线程卡顿`,
  files_low: (r) => `节点 ${r.node} 已使用 ${r.n}% 的文件描述符`,
  acks_slow: (r) => `节点 ${r.node} 的发送延迟 p99 为 ${r.n} 毫秒`,
  delivery_behind: (r) => `节点 ${r.node} 的大群消息投递已延迟 ${r.n} 毫秒`,
  webhook_lag: (r) => `节点 ${r.node} 的 Webhook 已延迟 ${r.n} 秒`,
  search_index_stopped: (r) => `节点 ${r.node} 已停止更新搜索索引`,
  filter_unavailable: (r) => `节点 ${r.node} 的过滤插件不可用，用户的消息被拒绝`,
  dead_letters: (r) => `节点 ${r.node} 有 ${r.n} 封 Webhook 死信`,
  certificate_expiring: (r) => `节点 ${r.node} 从 ${r.subject} 加载的证书将在 ${(r.n ?? 0) + 1} 天内过期`,
  certificate_expired: (r) => `节点 ${r.node} 从 ${r.subject} 加载的证书已过期`,
  proxy_down: (r) => `节点 ${r.node} 的代理没有为公网地址提供服务`,
  public_address_down: (r) => `节点 ${r.node} 无法访问公网地址`,
  public_address_unwatched: (r) => `节点 ${r.node} 无法判断用户能否访问公网地址`,
  public_certificate_expiring: (r) => `节点 ${r.node} 从公网地址获得的证书将在 ${(r.n ?? 0) + 1} 天内过期`,
  public_certificate_expired: (r) => `节点 ${r.node} 从公网地址获得的证书已过期`,
  clock_offset: (r) => `节点 ${r.node} 的时钟${(r.n ?? 0) < 0 ? '慢' : '快'}了 ${Math.abs(r.n ?? 0)} 秒`,
  clock_undecided: (r) => `节点 ${r.node} 与其他节点的时钟相差 ${r.n} 秒且无法判定，已暂停按时间删除`,
  clock_stepped: (r) => `节点 ${r.node} 的时间向前跳了 ${r.n} 秒，按时间删除已延迟`,
  jwks_unavailable: (r) => `节点 ${r.node} 无法获取身份提供方的密钥`,
  sign_in_differs: (r) => `节点 ${r.node} 与节点 ${r.n} 的 ${r.subject} 不同`,
  door_open: (r) => `节点 ${r.node} 的 ${r.subject} 放开了默认的访问限制`,
  api_refused: (r) =>
    `节点 ${r.node} 没有设置保密的 managerToken，已拒绝 ${r.n} 个缺少自动生成的令牌、或从别处使用示例令牌的请求`,
  sign_in_open: (r) => `任何人都可以在节点 ${r.node} 上以任意用户身份登录`,
  attachments_full: (r) => `节点 ${r.node} 的附件目录空间不足，已拒绝上传`,
  attachments_missing: (r) => `节点 ${r.node} 的附件目录可能未挂载，或其目录、存储桶不属于本集群`,
  attachments_waiting: (r) => `节点 ${r.node} 正在观察是否有其他集群使用附件，暂不删除附件`,
  attachments_unowned: (r) => `节点 ${r.node} 不删除附件，因为可能有其他集群在使用它们`,
  attachments_copy: (r) => `节点 ${r.node} 属于一个副本集群，不会删除附件`,
  attachments_disputed: (r) => `节点 ${r.node} 不删除附件，因为另一个集群也声称拥有它们`,
  attachments_unmarked: (r) => `节点 ${r.node} 无法更新存储桶中的所有者标记`,
  rehearsal: (r) => `节点 ${r.node} 属于演练集群，不删除附件，不发送 Webhook 和通知，也不备份`,
  attachments_failing: (r) => `节点 ${r.node} 的附件目录无法读写或没有响应`,
  attachments_backlog: (r) => `节点 ${r.node} 有附件等待删除`,
  job_delayed: (r) => `节点 ${r.node} 的后台任务 ${r.subject} 持续失败或积压`,
  attachments_lost: (r) => `节点 ${r.node} 发现 ${r.n} 个附件丢失或损坏`,
  backup_failed: (r) => `节点 ${r.node} 最近一次备份失败`,
  backup_of_predecessor: () => '本集群从空数据启动，备份任务保留着前一个集群的最后一个备份',
  attachments_differ: (r) => `节点 ${r.node} 与节点 ${r.n} 的附件目录不同，已拒绝上传`,
  connections_refused: (r) => `节点 ${r.node} 已满，拒绝了 ${r.n} 个连接`,
  logins_failing: (r) => `节点 ${r.node} 因槽不可用拒绝了 ${r.n} 个连接`,
  connections_limited: (r) => `节点 ${r.node} 拒绝了 ${r.n} 个超出限制的连接`,
  figures_missing: (r) => `无法获取节点 ${r.node} 的指标`,
  node_empty: (r) => `节点 ${r.node} 在没有原有数据的情况下启动，尚未完成替换`,
  no_cluster: () => '本节点尚未加入集群',
  upgrade_available: (r) => `功能级别为 ${r.n}，新功能要在提升级别后才生效`,
  behaviour_differs: (r) => `节点 ${r.node} 与节点 ${r.n} 的 compat 不同：${r.subject}`,
  mixed_versions: () => '各节点运行的版本不一致',
  founding_waits_for_nodes: (r) =>
    `创建集群还需要 cluster.initNodes 中的节点 ${r.nodes?.join('、')} 再有 ${r.n ?? 0} 个响应：请启动它们。如果本节点原有数据，请挂载其磁盘并重启。如果要在它们缺席时创建新集群，请运行 wkim-server proceed`,
  founding_lists_differ: (r) =>
    `节点 ${r.node} 的 cluster.initNodes 是 ${r.nodes?.join('、')}：请在每个节点写同样的列表`,
  founding_list_missing: (r) => `节点 ${r.node} 没有设置 cluster.initNodes：请在每个节点写同样的列表`,
  founding_waits_for_members: (r) =>
    `本节点没有数据，正在等待原集群的节点 ${r.nodes?.join('、')}：请启动它们。如果本节点原有数据，请挂载其磁盘并重启。如果它们的数据已永久丢失，请运行 wkim-server proceed`,
  founding_waits_with_node: (r) =>
    `本节点没有数据，与节点 ${r.node} 等待相同的节点，详见该节点的状态。如果本节点原有数据，请挂载其磁盘并重启。如果要在它们缺席时创建新集群，请运行 wkim-server proceed`,
  replacement_waits: (r) =>
    `本节点没有数据，集群正在等待节点 ${r.nodes?.join('、')} 带着原有数据运行。请挂载本节点的磁盘并重启，并启动其他节点`,
  replacement_possible: (r) => `如果节点 ${r.node} 的数据已永久丢失，请在该节点运行 wkim-server proceed`,
  recovery_possible: (r) =>
    `如果节点 ${r.nodes?.join('、')} 的数据已永久丢失，${r.lossy ? '有些槽已没有副本：请恢复备份，或' : '请'}在节点 ${r.survivor} 运行 wkim-server recover ${r.nodes?.join(' ')}${r.lossy ? ' --lossy' : ''}`,
  recovery_blocked: (r) => `即使缺失的节点已永久丢失，目前也无法恢复：${r.reason}`,
  founding_listens: () => '本节点没有数据：如果几秒内没有集群来连接，就创建新的集群',
  founding_elects: (r) => `节点 ${r.nodes?.join('、')} 正在商定由谁创建集群`,
  founding_clusters_differ: (r) => `节点 ${r.nodes?.join('、')} 属于不同的集群：请改正 cluster.initNodes`,
  founding_meets_cluster: (r) =>
    `节点 ${r.node} 属于由其他节点创建的集群：请改正 cluster.initNodes，或清空数据后重新开始`,
  second_cluster: (r) =>
    `本节点创建了第二个集群：节点 ${r.nodes?.join('、')} 有另一份数据，本节点因此拒绝请求；本节点的槽共有过 ${r.n ?? 0} 条日志。请停止本集群的节点并移走其数据，或用 wkim-server proceed 保留本集群`,
  other_cluster: (r) =>
    `节点 ${r.nodes?.join('、')} 与本节点属于不同的集群，本节点继续提供服务；本节点的槽共有过 ${r.n ?? 0} 条日志`,
  node_duplicate: (r) => `另一个进程也在以节点 ${r.node} 的身份运行`,
  join_token_differs: (r) => `节点 ${r.node} 的 cluster.joinToken 与节点 ${r.n} 不同，它们之间的连接断开后将无法恢复`,
  setting_differs: (r) => `节点 ${r.node} 与节点 ${r.n} 的 ${r.subject} 不同`,
  secret_unfilled: (r) => `节点 ${r.node} 的 ${r.subject} 没有填入真正的密钥`,
  seed_missing: (r) =>
    `节点 ${r.node} 没有设置 cluster.seed，丢失数据后会创建第二个集群：请在其中列出其他节点，并删除 cluster.initNodes`,
  joining_waits_for_seed: () =>
    'cluster.seed 和服务发现中没有集群成员响应。如果本节点原有数据，请挂载其磁盘并重启。如果所有节点都没有数据（例如恢复备份时），请在其中一个节点运行 wkim-server proceed',
  joining_asks: (r) => `已请求节点 ${r.node} 让本节点加入`,
  node_awaited: (r) => `cluster.initNodes 中的节点 ${r.node} 还没有加入`,
  node_joining: (r) => `节点 ${r.node} 正在加入，还没有成员列表`,
  node_starting: (r) => `节点 ${r.node} 刚刚启动，正在联系其他节点`,
  retention_differs: (r) => `各节点的 ${r.subject} 不同，目前采用保留数据最多的值`,
  retention_paused: () => '有节点的保留设置未知，数据清理已暂停',
  limits_asleep: (r) => `节点 ${r.node} 上有 ${r.n ?? 0} 个频道的保留限制处于休眠状态，不会删除消息`,
  node_silent: (r) => `节点 ${r.node} 没有响应`,
  node_replaced: (r) => `节点 ${r.node} 长时间没有响应，其他节点正在接替它的副本`,
  node_leaving: (r) => `节点 ${r.node} 正在迁出：还有 ${r.n ?? 0} 个副本要迁走`,
  node_left: (r) => `节点 ${r.node} 已迁出，可以移除`,
  node_unreachable: (r) => `等待节点 ${r.node}（${r.address}）：${r.reason}`,
  node_sick: (r) => `节点 ${r.node} 的存储出现故障：详情见该节点的状态`,
  state_damaged: (r) => `${whichNode(r)}的数据已损坏`,
  replicas_behind: (r) => `${whichNode(r)}有 ${r.n ?? 0} 个副本落后或正在复制`,
  rows_set_aside: (r) => `${whichNode(r)}在 ${r.n ?? 0} 个槽中有其他副本缺少的消息，已另行保存`,
  merge_needs_review: (r) => `${whichNode(r)}有 ${r.n ?? 0} 份合并后需要核对的清单`,
  replicas_differ: (r) => `${whichNode(r)}有 ${r.n ?? 0} 个槽的副本不一致，且没有多数副本相同`,
  node_removed: () => '本节点已从集群中移除：请停止它',
  replicas_in_trouble: (r) => `${whichNode(r)}有 ${r.n ?? 0} 个槽出现故障：${r.reason}`,
  seed_unreachable: (r) => `cluster.seed ${r.address}：${r.reason}`,
  controller_leaderless: (r) => `集群暂时不能变更或自我修复：节点 ${r.nodes?.join('、')} 中的多数必须响应`,
  slot_leaderless: (r) => `槽 ${r.slot} 没有领导者：节点 ${r.nodes?.join('、')} 中的多数必须响应`,
  slot_copies: (r) => `节点 ${r.node} 正在复制槽 ${r.slot}，已完成 ${r.n ?? 0} %`,
  slot_changes: (r) => `槽 ${r.slot} 的副本正在变更`,
  replicas_pending: (r) => `还有 ${r.n} 个副本要添加或删除`,
  controller_changes: () => '正在调整副本或领导者',
  slots_more: (r) => `还有 ${r.n ?? 0} 个槽在等待`,
};

export function reasonText(reason: Reason): string {
  const sentence = reason.text.replace(/^[a-z](?=[a-z]* )/, (initial) => initial.toUpperCase());
  const chinese = CHINESE[reason.key]?.(reason);
  // English is also the fallback when the server omits a field that the translation uses.
  return chinese && !chinese.includes('undefined') ? t(sentence, chinese) : sentence;
}

export function reasonAdvice({ advice, advice_zh, manual }: Reason): string | undefined {
  return advice && t(`${advice} See ${manual}`, `${advice_zh}参见 ${manual}`);
}

/** The page that tells more. */
export function reasonPage({ key, node, subject }: Reason): [Grant, string] {
  if (key === 'setting_differs') return ['config:r', url('/configuration', { q: subject })];
  if (key === 'webhook_lag' || key === 'dead_letters') return ['webhook:r', '/webhooks'];
  if (key.startsWith('slot')) return ['slot:r', '/slots'];
  return ['node:r', node ? url('/node', { id: node }) : '/nodes'];
}
