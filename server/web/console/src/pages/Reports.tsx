import { useState, type ReactNode } from 'react';
import { Link } from 'wouter';
import { post } from '../lib/api';
import { date, payloadText } from '../lib/format';
import { describe } from '../lib/payload';
import { t } from '../lib/preferences';
import { person } from '../lib/profiles';
import { url } from '../lib/url';
import { Action } from '../ui/Action';
import { Badge } from '../ui/feedback';
import { Card, Page } from '../ui/layout';
import { List } from '../ui/List';
import { channelKey, ChannelLink, UserLink, type ChannelKey } from '../ui/values';
import { ReportedFile } from './ReportedFile';
import { RevealAll } from './Transcript';

interface Report extends ChannelKey {
  id: string;
  reporter: string;
  reason: string;
  reported_ms: number;
  message_id: string;
  message_seq: number;
  from_uid: string;
  /** Base64, present only when revealed. */
  payload?: string;
  stream_data?: string;
  /** The payload's attachment, and a link that the Content-Security-Policy allows. */
  file_id?: string;
  file_url?: string;
  truncated?: boolean;
  edited?: boolean;
}

function Reported({ report }: { report: Report }): ReactNode {
  const { message_id, message_seq, payload, stream_data, file_id, file_url, truncated, edited } = report;
  return (
    <>
      <Link href={url('/message', { message_id, ...channelKey(report) })}>#{message_seq}</Link>{' '}
      {edited && <Badge tone="warn">{t('Changed before the report', '举报前已修改')}</Badge>}
      {file_id && file_url && payload && (
        <ReportedFile id={file_id} href={file_url} seq={message_seq} payload={payload} />
      )}
      {payload !== undefined && (
        <p className="excerpt" dir="auto">
          {describe(payload, truncated)}
          {stream_data && `\n${payloadText(stream_data, truncated)}`}
          {truncated && '…'}
        </p>
      )}
    </>
  );
}

export function Reports(): ReactNode {
  const [revealed, setRevealed] = useState(false);
  return (
    <Page
      title={t('Reports', '举报')}
      hint={t(
        'Messages as they were when users reported them. Open one to recall it, or its sender to ban them.',
        '用户举报的消息，内容为举报时的原文。打开消息可撤回，打开发送者可封禁。',
      )}
      actions={<RevealAll revealed={revealed} onChange={setRevealed} />}
    >
      <Card>
        <List<Report>
          path="reports"
          params={{ reveal: Number(revealed) }}
          rowKey={(r) => r.id}
          empty={t('No open reports.', '没有待处理的举报。')}
          columns={[
            { title: t('Reported', '举报时间'), value: (r) => date(r.reported_ms) },
            {
              title: t('Message', '消息'),
              value: (r) => r.message_id,
              cell: (r) => <Reported report={r} />,
              wrap: true,
            },
            {
              title: t('Sender', '发送者'),
              value: (r) => r.from_uid,
              cell: (r) => <UserLink uid={r.from_uid} />,
              named: (r) => person(r.from_uid),
              wrap: true,
            },
            {
              title: t('Channel', '频道'),
              value: (r) => r.channel_id,
              cell: (r) => <ChannelLink channel={r} />,
              named: channelKey,
              wrap: true,
            },
            {
              title: t('Reporter', '举报人'),
              value: (r) => r.reporter,
              cell: (r) => <UserLink uid={r.reporter} />,
              named: (r) => person(r.reporter),
              wrap: true,
            },
            {
              title: t('Reason', '原因'),
              value: (r) => r.reason,
              cell: (r) => (
                <p className="excerpt" dir="auto">
                  {r.reason}
                </p>
              ),
              wrap: true,
            },
          ]}
          actions={({ id }) => (
            <Action
              label={t('Dismiss', '关闭举报')}
              grant="message:w"
              effect={t(
                'Deletes the report and its copy of the text. The message stays.',
                '删除该举报及其保存的内容副本。消息本身保留。',
              )}
              run={() => post('reports/dismiss', { ids: [id] })}
            />
          )}
        />
      </Card>
    </Page>
  );
}
