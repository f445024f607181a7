import { useInfiniteQuery } from '@tanstack/react-query';
import { memo, useState, type ReactNode } from 'react';
import { Link } from 'wouter';
import { get, type Paged } from '../lib/api';
import { bytes, payloadText } from '../lib/format';
import { describe } from '../lib/payload';
import { language, t } from '../lib/preferences';
import { can } from '../lib/session';
import { useStore } from '../lib/store';
import { url, useParams, type Params } from '../lib/url';
import { missingGrant } from '../ui/Action';
import { Empty, Failure, Loading } from '../ui/feedback';
import { Card, Page } from '../ui/layout';
import { SHORT_LIST, useNearby } from '../ui/nearby';
import { channelKey, NamedUser, Time } from '../ui/values';
import type { Message } from './Messages';
import { MessageState, RecallOrDelete } from './MessageState';

const PAGE_MESSAGES = 30;
const ENTRY_PX = 80;

export function RevealAll({ revealed, onChange }: { revealed: boolean; onChange: (to: boolean) => void }): ReactNode {
  return (
    <button disabled={!can('payload:w')} title={missingGrant('payload:w')} onClick={() => onChange(!revealed)}>
      {revealed ? t('Hide text', '隐藏内容') : t('Reveal text (audited)', '查看内容（记入审计）')}
    </button>
  );
}

const Entry = memo(function Entry({ message }: { message: Message }): ReactNode {
  useStore(language);
  const { message_id, payload, stream_data } = message;
  return (
    <li>
      <div className="row">
        <NamedUser uid={message.from_uid} />
        <Link className="dim" href={url('/message', { message_id, ...channelKey(message) })}>
          #{message.message_seq} · <Time ms={message.timestamp_ms} />
        </Link>
        <MessageState message={message} />
        <span className="grow" />
        <RecallOrDelete message={message} />
      </div>
      {payload === undefined ? (
        <p className="dim">
          {t('Hidden', '已隐藏')} · {bytes(message.payload_bytes)}
        </p>
      ) : (
        <p dir="auto">{describe(payload)}</p>
      )}
      {stream_data && <p dir="auto">{payloadText(stream_data)}</p>}
    </li>
  );
});

function Part({ messages, long }: { messages: Message[]; long: boolean }): ReactNode {
  const { box, gap } = useNearby(long, messages.length * ENTRY_PX);
  return (
    <ol className="transcript" {...box} style={{ height: gap }}>
      {gap === undefined &&
        [...messages].reverse().map((message) => <Entry key={message.message_id} message={message} />)}
    </ol>
  );
}

function Transcript({ channel }: { channel: Params }): ReactNode {
  const [revealed, setRevealed] = useState(false);
  const params = { ...channel, reveal: Number(revealed), limit: PAGE_MESSAGES };
  const { data, error, hasNextPage, isFetching, isPending, fetchNextPage, refetch } = useInfiniteQuery({
    queryKey: ['transcript', params],
    queryFn: ({ pageParam }) => get<Paged<Message>>('messages', { ...params, cursor: pageParam }),
    initialPageParam: undefined as Paged<Message>['next_cursor'],
    getNextPageParam: (page) => page.next_cursor || undefined,
    gcTime: 0,
  });
  const total = data?.pages.reduce((sum, page) => sum + page.items.length, 0);
  return (
    <Page
      title={String(channel.channel_id ?? '')}
      of={{ channel_id: String(channel.channel_id ?? ''), channel_type: Number(channel.channel_type) }}
      hint={t('Transcript, with the newest message last', '聊天记录，最新的在最后')}
      actions={
        <>
          {hasNextPage && (
            <button disabled={isFetching} onClick={() => fetchNextPage()}>
              {t('Load earlier', '加载更早的消息')}
            </button>
          )}
          <button onClick={() => refetch()}>{t('Refresh', '刷新')}</button>
          <RevealAll revealed={revealed} onChange={setRevealed} />
        </>
      }
    >
      <Card>
        <Failure error={error} />
        {isPending && <Loading />}
        {total === 0 && !hasNextPage && <Empty>{t('No stored messages.', '没有已存储的消息。')}</Empty>}
        {data?.pages
          .map(({ items }, i) => items.length > 0 && <Part key={i} messages={items} long={total! > SHORT_LIST} />)
          .reverse()}
      </Card>
    </Page>
  );
}

export function TranscriptPage(): ReactNode {
  const [{ channel_id, channel_type }] = useParams();
  // The key hides the text again when another channel is opened.
  return <Transcript key={`${channel_type}/${channel_id}`} channel={{ channel_id, channel_type }} />;
}
