import {
  AdjustmentsHorizontalIcon,
  ArchiveBoxIcon,
  BoltIcon,
  ChartBarIcon,
  ChatBubbleLeftRightIcon,
  ClipboardDocumentCheckIcon,
  DocumentTextIcon,
  FlagIcon,
  HashtagIcon,
  HomeIcon,
  PuzzlePieceIcon,
  ServerStackIcon,
  SignalIcon,
  Squares2X2Icon,
  UsersIcon,
} from '@heroicons/react/24/outline';
import type { ComponentType } from 'react';
import { t } from '../lib/preferences';
import type { Grant } from '../lib/session';
import { Audit } from '../pages/Audit';
import { Backups } from '../pages/Backups';
import { ChannelPage, Channels } from '../pages/Channels';
import { Charts } from '../pages/Charts';
import { Configuration } from '../pages/Configuration';
import { Connections } from '../pages/Connections';
import { Logs } from '../pages/Logs';
import { MessagePage, Messages } from '../pages/Messages';
import { NodePage, Nodes } from '../pages/Nodes';
import { Overview } from '../pages/Overview';
import { PluginPage, Plugins } from '../pages/Plugins';
import { Reports } from '../pages/Reports';
import { Search } from '../pages/Search';
import { SlotPage, Slots } from '../pages/Slots';
import { TranscriptPage } from '../pages/Transcript';
import { UserPage } from '../pages/User';
import { Users } from '../pages/Users';
import { DeadLetterPage, Webhooks } from '../pages/Webhooks';

interface Entry {
  path: string;
  title: string;
  icon: ComponentType;
  grant: Grant;
  page: ComponentType;
  /** Further pages, by path, that share this entry and its grant. */
  details?: Record<string, ComponentType>;
}

export function menu(): { title?: string; entries: Entry[] }[] {
  return [
    {
      entries: [
        { path: '/', title: t('Overview', '概览'), icon: HomeIcon, grant: 'overview:r', page: Overview },
        { path: '/charts', title: t('Charts', '监控图表'), icon: ChartBarIcon, grant: 'metrics:r', page: Charts },
      ],
    },
    {
      title: t('Cluster', '集群'),
      entries: [
        {
          path: '/nodes',
          title: t('Nodes', '节点'),
          icon: ServerStackIcon,
          grant: 'node:r',
          page: Nodes,
          details: { '/node': NodePage },
        },
        {
          path: '/slots',
          title: t('Slots', '分区（槽）'),
          icon: Squares2X2Icon,
          grant: 'slot:r',
          page: Slots,
          details: { '/slot': SlotPage },
        },
      ],
    },
    {
      title: t('Data', '数据'),
      entries: [
        {
          path: '/connections',
          title: t('Connections', '连接'),
          icon: SignalIcon,
          grant: 'connection:r',
          page: Connections,
        },
        {
          path: '/users',
          title: t('Users', '用户'),
          icon: UsersIcon,
          grant: 'user:r',
          page: Users,
          details: { '/user': UserPage, '/search': Search },
        },
        {
          path: '/channels',
          title: t('Channels', '频道'),
          icon: HashtagIcon,
          grant: 'channel:r',
          page: Channels,
          details: { '/channel': ChannelPage },
        },
        {
          path: '/messages',
          title: t('Messages', '消息'),
          icon: ChatBubbleLeftRightIcon,
          grant: 'message:r',
          page: Messages,
          details: { '/message': MessagePage, '/transcript': TranscriptPage },
        },
        { path: '/reports', title: t('Reports', '举报'), icon: FlagIcon, grant: 'message:r', page: Reports },
      ],
    },
    {
      title: t('Integrations', '集成'),
      entries: [
        {
          path: '/webhooks',
          title: t('Webhooks', 'Webhook'),
          icon: BoltIcon,
          grant: 'webhook:r',
          page: Webhooks,
          details: { '/dead-letter': DeadLetterPage },
        },
        {
          path: '/plugins',
          title: t('Plugins', '插件'),
          icon: PuzzlePieceIcon,
          grant: 'plugin:r',
          page: Plugins,
          details: { '/plugin': PluginPage },
        },
      ],
    },
    {
      title: t('Operations', '运维'),
      entries: [
        { path: '/logs', title: t('Logs', '日志'), icon: DocumentTextIcon, grant: 'log:r', page: Logs },
        {
          path: '/configuration',
          title: t('Configuration', '配置'),
          icon: AdjustmentsHorizontalIcon,
          grant: 'config:r',
          page: Configuration,
        },
        { path: '/backups', title: t('Backups', '备份'), icon: ArchiveBoxIcon, grant: 'backup:r', page: Backups },
        { path: '/audit', title: t('Audit', '审计'), icon: ClipboardDocumentCheckIcon, grant: 'audit:r', page: Audit },
      ],
    },
  ];
}

/** Bookmarks of the WuKongIM v2 console. */
export const V2_PATHS: Record<string, string> = {
  '/login': '/',
  '/index.html': '/',
  '/cluster/nodes': '/nodes',
  '/cluster/slots': '/slots',
  '/cluster/channels': '/channels',
  '/cluster/config': '/configuration',
  '/cluster/log': '/logs',
  '/data/connection': '/connections',
  '/data/user': '/users',
  '/data/device': '/users',
  '/data/conversation': '/users',
  '/data/message': '/messages',
  '/data/channel': '/channels',
  '/data/plugin': '/plugins',
  '/data/ai': '/plugins',
  '/monitor/app': '/charts',
  '/monitor/system': '/charts',
  '/monitor/cluster': '/charts',
  '/monitor/trace': '/messages',
  '/monitor/logs': '/logs',
};
