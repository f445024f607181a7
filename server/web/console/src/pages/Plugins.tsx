import type { ReactNode } from 'react';
import { Link } from 'wouter';
import { post, useApi } from '../lib/api';
import { nodeName, useChosenNode } from '../lib/cluster';
import { count, date } from '../lib/format';
import { t } from '../lib/preferences';
import { person } from '../lib/profiles';
import { url, useParams } from '../lib/url';
import { Action } from '../ui/Action';
import { Badge, Empty, Loaded } from '../ui/feedback';
import { Filters, type FieldProps, type FormValues } from '../ui/forms';
import { Card, Facts, Page, Tabs } from '../ui/layout';
import { Table } from '../ui/Table';
import { NodeLink, UserLink } from '../ui/values';

interface Setting {
  name: string;
  type: string;
  label?: string;
}

interface Plugin {
  node_id: number;
  no: string;
  name?: string;
  version?: string;
  status?: number;
  priority?: number;
  restarts?: number;
  methods?: string[];
  is_ai?: number;
  config?: Record<string, unknown>;
  config_template?: { fields?: Setting[] };
}

interface Binding {
  plugin_no: string;
  uid: string;
  /** Nanoseconds. */ created_at: number;
}

const REFRESH_MS = 5000;

function Status({ plugin }: { plugin: Plugin }): ReactNode {
  if (plugin.status === 1) return <Badge tone="good">{t('Running', '运行中')}</Badge>;
  return plugin.status === 4 ? (
    <Badge>{t('Disabled', '已禁用')}</Badge>
  ) : (
    <Badge tone="bad">{t('Offline', '离线')}</Badge>
  );
}

function text(value: unknown): string {
  return typeof value === 'object' && value ? JSON.stringify(value) : String(value ?? '');
}

function settingField({ name, type, label }: Setting, value: unknown): FieldProps {
  const field = { name, label: label || name, defaultValue: text(value) };
  if (type === 'bool')
    return {
      ...field,
      options: [
        ['', ''],
        ['true', t('Yes', '是')],
        ['false', t('No', '否')],
      ],
    };
  if (type === 'secret') return { ...field, type: 'password', autoComplete: 'new-password' };
  if (type === 'number') return { ...field, type, step: 'any' };
  return { ...field, type: field.defaultValue.includes('\n') ? 'textarea' : 'text' };
}

/** The server replaces the whole configuration, so unchanged values and masks are sent back as they came. */
function edited(plugin: Plugin, values: FormValues): Record<string, unknown> {
  const config = { ...plugin.config };
  for (const { name, type } of plugin.config_template?.fields ?? []) {
    const value = values[name];
    if (value === text(config[name])) continue;
    if (type === 'number') config[name] = value ? Number(value) : undefined;
    else config[name] = type === 'bool' ? value === 'true' : value;
  }
  return config;
}

function PluginActions({ plugin }: { plugin: Plugin }): ReactNode {
  const { node_id, no } = plugin;
  const settings = plugin.config_template?.fields ?? [];
  return (
    <>
      <Action
        label={t('Configure', '配置')}
        grant="pluginConfigUpdate:w"
        target={no}
        unavailable={!settings.length && t('This plugin has no settings.', '该插件没有配置项。')}
        effect={t(
          `Applies at once on node ${node_id}. A secret that you leave unchanged is kept.`,
          `在节点 ${node_id} 上立即生效。未修改的密钥保持不变。`,
        )}
        fields={settings.map((setting) => settingField(setting, plugin.config?.[setting.name]))}
        run={(values) =>
          post(`/pluginconfig/${encodeURIComponent(no)}`, {
            node_id,
            config: edited(plugin, values),
          })
        }
      />
      <Action
        irreversible
        label={t('Uninstall', '卸载')}
        grant="pluginUninstall:w"
        target={no}
        effect={t(
          `Stops the plugin on node ${node_id}, and deletes its file and configuration there.`,
          `停止节点 ${node_id} 上的该插件，并删除其文件和配置。`,
        )}
        run={() => post('/plugin/uninstall', { node_id, plugin_no: no })}
      />
    </>
  );
}

function Bindings({ plugins, only }: { plugins: Plugin[]; only?: string }): ReactNode {
  const [{ uid }] = useParams();
  const query = useApi<Binding[] | null>('/plugin/bind', { uid, plugin_no: only });
  const receivers = [...new Set(plugins.filter((plugin) => plugin.is_ai).map((plugin) => plugin.no))];
  return (
    <Card
      title={t('Bindings', '绑定')}
      hint={t('A plugin receives the messages sent to the users bound to it.', '插件会收到发给其绑定用户的消息。')}
      actions={
        <Action
          label={t('Bind user', '绑定用户')}
          grant="pluginUserAdd:w"
          unavailable={
            !receivers.length &&
            t('Only a plugin with the Receive method can be bound.', '只能绑定实现了 Receive 方法的插件。')
          }
          effect={t(
            'The plugin will receive messages sent to this user and can reply as them.',
            '插件将收到发给该用户的消息，并能以该用户的身份回复。',
          )}
          fields={[
            { name: 'uid', label: 'UID', required: true },
            { name: 'plugin_no', label: t('Plugin', '插件'), options: receivers.map((no) => [no, no]) },
          ]}
          run={(values) => post('/plugin/bind', values)}
        />
      }
    >
      <Filters fields={[{ name: 'uid', label: t('Exact UID', '完整 UID') }]} />
      <Loaded query={query}>
        {(bindings) => (
          <Table
            rows={bindings ?? []}
            rowKey={(b) => `${b.plugin_no}/${b.uid}`}
            empty={t('No bindings.', '没有绑定。')}
            columns={[
              {
                title: t('User', '用户'),
                value: (b) => b.uid,
                cell: (b) => <UserLink uid={b.uid} />,
                named: (b) => person(b.uid),
                wrap: true,
              },
              { title: t('Plugin', '插件'), value: (b) => b.plugin_no, wrap: true },
              { title: t('Created', '创建时间'), value: (b) => date(b.created_at / 1e6) },
            ]}
            actions={({ uid, plugin_no }) => (
              <Action
                label={t('Unbind', '解绑')}
                grant="pluginUserDelete:w"
                target={uid}
                effect={t('The plugin will stop receiving this user’s messages.', '插件将不再收到该用户的消息。')}
                run={() => post('/plugin/unbind', { uid, plugin_no })}
              />
            )}
          />
        )}
      </Loaded>
    </Card>
  );
}

export function Plugins(): ReactNode {
  const node = useChosenNode();
  const query = useApi<Plugin[] | null>('/plugins', { node_id: node.id }, { every: REFRESH_MS, enabled: node.ready });
  const plugins = query.data ?? [];
  return (
    <Page
      title={t('Plugins', '插件')}
      hint={t('Each node runs and configures its own plugins.', '插件在各节点上分别运行和配置。')}
      actions={node.id && <Tabs param="node_id" value={node.id} options={node.options} />}
    >
      <Loaded query={query}>
        {() => (
          <>
            <Card>
              <Table
                rows={plugins}
                rowKey={(p) => `${p.node_id}/${p.no}`}
                empty={t('No plugins are installed.', '没有安装插件。')}
                actions={(p) => <PluginActions plugin={p} />}
                columns={[
                  {
                    title: t('Plugin', '插件'),
                    value: (p) => p.no,
                    cell: (p) => <Link href={url('/plugin', { node_id: p.node_id, no: p.no })}>{p.no}</Link>,
                    wrap: true,
                  },
                  { title: t('Node', '节点'), value: (p) => p.node_id, cell: (p) => <NodeLink id={p.node_id} /> },
                  { title: t('Status', '状态'), value: (p) => p.status, cell: (p) => <Status plugin={p} /> },
                  { title: t('Version', '版本'), value: (p) => p.version },
                  { title: t('Methods', '方法'), value: (p) => p.methods?.join(', '), wrap: true },
                  { title: t('Restarts', '重启次数'), value: (p) => p.restarts ?? 0, format: count },
                  { title: t('Priority', '优先级'), value: (p) => p.priority ?? 0, format: count },
                ]}
              />
            </Card>
            <Bindings plugins={plugins} />
          </>
        )}
      </Loaded>
    </Page>
  );
}

export function PluginPage(): ReactNode {
  const [{ node_id = '', no = '' }] = useParams();
  const query = useApi<Plugin[] | null>('/plugins', { node_id }, { every: REFRESH_MS });
  const plugin = query.data?.find((plugin) => plugin.no === no);
  const settings = plugin?.config_template?.fields ?? [];
  return (
    <Page
      title={no}
      hint={`${t('Plugin', '插件')} · ${nodeName(node_id)}`}
      actions={plugin && <PluginActions plugin={plugin} />}
    >
      <Loaded query={query}>
        {() =>
          plugin ? (
            <>
              <Card>
                <Facts
                  items={[
                    [t('Status', '状态'), <Status plugin={plugin} />],
                    [t('Name', '名称'), plugin.name],
                    [t('Version', '版本'), plugin.version],
                    [t('Methods', '方法'), plugin.methods?.join(', ')],
                  ]}
                />
              </Card>
              {settings.length > 0 && (
                <Card title={t('Configuration', '配置')}>
                  <Facts items={settings.map(({ name, label }) => [label || name, text(plugin.config?.[name])])} />
                </Card>
              )}
              <Bindings plugins={[plugin]} only={no} />
            </>
          ) : (
            <Empty>{t('The plugin is not installed on this node.', '该节点没有安装此插件。')}</Empty>
          )
        }
      </Loaded>
    </Page>
  );
}
