import type { ReactNode } from 'react';
import { useApi } from '../lib/api';
import { date } from '../lib/format';
import { t } from '../lib/preferences';
import { person } from '../lib/profiles';
import { can } from '../lib/session';
import { Empty, Failure, Loaded } from '../ui/feedback';
import { Card, Facts } from '../ui/layout';
import { Table } from '../ui/Table';
import { NamedUser, UserLink } from '../ui/values';

export interface Privacy {
  who_may_write: 'everyone' | 'known';
  allowlist_only: boolean;
  lists_in_data_source: boolean;
}

interface Block {
  uid: string;
  blocked_uid: string;
  created_ms: number;
}

function fromDataSource(): string {
  return t('Your data source decides. The console cannot see its lists.', '由数据源决定，控制台无法查看其名单。');
}

/** The setting, unless the server's configuration overrules it. */
function whoMayWrite({ who_may_write, allowlist_only, lists_in_data_source }: Privacy): string {
  if (lists_in_data_source) return fromDataSource();
  if (allowlist_only)
    return t(
      'Only people on their allow list, because whitelistOffOfPerson is off',
      '仅限其白名单中的用户，因为 whitelistOffOfPerson 已关闭',
    );
  if (who_may_write === 'known')
    return t('Only known people: those whom they have written to or allowed', '仅限熟人：其联系过或加入白名单的用户');
  // A node of the previous release does not tell.
  return who_may_write ? t('Everyone whom they have not blocked', '未被其拉黑的所有人') : '';
}

export function PrivacyCard({ of }: { of: Privacy }): ReactNode {
  return (
    <Card title={t('Privacy', '隐私')}>
      <Facts items={[[t('Who may write', '谁可以发消息'), whoMayWrite(of)]]} />
    </Card>
  );
}

function Person({ uid }: { uid: string }): ReactNode {
  const { data, error } = useApi<Privacy>('user', { uid }, { enabled: can('user:r') });
  return (
    <div>
      <dt>
        <NamedUser uid={uid} />
      </dt>
      <dd>{data ? whoMayWrite(data) : <Failure error={error} />}</dd>
    </div>
  );
}

/** What keeps the two users of a direct chat from writing to each other. */
export function Blocks({ pair }: { pair: string }): ReactNode {
  const query = useApi<{ items: Block[]; lists_in_data_source: boolean }>('channel/blocks', { channel_id: pair });
  const who = (uid: (block: Block) => string) => ({
    value: uid,
    cell: (block: Block) => <UserLink uid={uid(block)} />,
    named: (block: Block) => person(uid(block)),
    wrap: true,
  });
  return (
    <>
      <Card title={t('Blocks', '拉黑')}>
        <Loaded query={query}>
          {({ items, lists_in_data_source }) =>
            lists_in_data_source ? (
              <Empty>{fromDataSource()}</Empty>
            ) : (
              <Table
                rows={items}
                rowKey={(_, i) => i}
                empty={t('Neither user has blocked the other.', '双方均未拉黑对方。')}
                columns={[
                  { title: t('User', '用户'), ...who((b) => b.uid) },
                  { title: t('Has blocked', '已拉黑'), ...who((b) => b.blocked_uid) },
                  { title: t('Since', '开始时间'), value: (b) => date(b.created_ms) },
                ]}
              />
            )
          }
        </Loaded>
      </Card>
      {query.data && can('user:r') && (
        <Card title={t('Who may write to each user', '谁可以给双方发消息')}>
          <dl className="facts">
            {[...new Set(pair.split('@'))].map((uid) => (
              <Person key={uid} uid={uid} />
            ))}
          </dl>
        </Card>
      )}
    </>
  );
}
