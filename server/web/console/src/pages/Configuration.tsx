import type { ReactNode } from 'react';
import { useApi } from '../lib/api';
import { nodeName } from '../lib/cluster';
import { NONE } from '../lib/format';
import { t } from '../lib/preferences';
import { useParams } from '../lib/url';
import { Badge, Loaded, Unreachable } from '../ui/feedback';
import { Filters } from '../ui/forms';
import { Card, Page, Tabs } from '../ui/layout';
import { Export, Table, type Column } from '../ui/Table';

interface Setting {
  key: string;
  help: string;
  default: string;
  differs: boolean;
  per_node: boolean;
  values: Record<string, { value: string; source: string }>;
}

const VIEWS: Record<string, (setting: Setting) => boolean> = {
  set: (setting) => Object.values(setting.values).some(({ source }) => source !== 'default'),
  different: (setting) => setting.differs,
};

function isMismatch(setting: Setting): boolean {
  return setting.differs && !setting.per_node;
}

/** One line for each node if they differ, otherwise a single line. */
function variants(setting: Setting): { prefix: string; value: string; source: string }[] {
  const all = Object.entries(setting.values).map(([id, value]) => ({
    ...value,
    prefix: setting.differs ? `${nodeName(id)}: ` : '',
  }));
  return setting.differs ? all : all.slice(0, 1);
}

function columns(): Column<Setting>[] {
  const sources: Record<string, string> = {
    default: t('Default', '默认值'),
    file: t('File', '配置文件'),
    env: t('Environment', '环境变量'),
    flag: t('Flag', '命令行'),
  };
  return [
    {
      title: t('Key', '配置项'),
      value: (s) => s.key,
      wrap: true,
      cell: (s) => (
        <>
          <strong>{s.key}</strong> {isMismatch(s) && <Badge tone="warn">{t('Differs', '不一致')}</Badge>}
          <p className="dim" lang="en">
            {s.help}
          </p>
        </>
      ),
    },
    {
      title: t('Value', '值'),
      value: (s) =>
        variants(s)
          .map(({ prefix, value }) => prefix + value)
          .join('\n'),
      wrap: true,
      cell: (s) =>
        variants(s).map(({ prefix, value }) => (
          <p key={prefix}>
            <span className="dim">{prefix}</span>
            <code>{value || NONE}</code>
          </p>
        )),
    },
    {
      title: t('Source', '来源'),
      value: (s) => [...new Set(Object.values(s.values).map(({ source }) => sources[source] ?? source))].join(', '),
    },
    { title: t('Default', '默认值'), value: (s) => s.default, wrap: true },
  ];
}

export function Configuration(): ReactNode {
  const [{ q = '', view = q ? 'all' : 'set' }] = useParams();
  const query = useApi<{ items: Setting[]; unreachable: number[] }>('config');
  const rows = (query.data?.items ?? [])
    .filter((s) => (VIEWS[view]?.(s) ?? true) && `${s.key} ${s.help}`.toLowerCase().includes(q.toLowerCase()))
    .sort((a, b) => Number(isMismatch(b)) - Number(isMismatch(a)));
  return (
    <Page
      title={t('Configuration', '配置')}
      hint={t('The values in effect on each node. Secrets are masked.', '各节点当前生效的配置，敏感值已隐藏。')}
      actions={
        <Tabs
          param="view"
          value={view}
          options={[
            ['set', t('Configured', '已设置')],
            ['different', t('Differences', '节点差异')],
            ['all', t('All', '全部')],
          ]}
        />
      }
    >
      <Card>
        <Filters fields={[{ name: 'q', label: t('Contains', '包含') }]} />
        <Loaded query={query}>
          {({ unreachable }) => (
            <>
              <Unreachable nodes={unreachable} />
              <Table rows={rows} rowKey={(s) => s.key} columns={columns()} />
              <footer>
                <Export name="configuration" columns={columns()} rows={() => rows} />
              </footer>
            </>
          )}
        </Loaded>
      </Card>
    </Page>
  );
}
