import type { ReactNode } from 'react';
import { count } from '../lib/format';
import { t } from '../lib/preferences';
import { Badge, type Tone } from '../ui/feedback';
import { channelKey, Named, NamedChannel, NamedUser, SlotLink, Time, type ChannelKey } from '../ui/values';
import { RefusedChannel, type Refusal } from './Refusals';

type Delivery = 'acknowledged' | 'pushed' | 'not_read' | 'offline' | 'unknown' | 'joined_later';
/** What the server has found out about a listed recipient. It says more than their state. */
type Cause = 'read' | 'banned' | 'unknown_uid';

interface Receiver {
  uid: string;
  state: Delivery;
  cause?: Cause;
  at_ms: number;
}

/** A message that was only ever refused has nothing but `refused`. */
export interface Trace extends ChannelKey {
  message_idstr: string;
  /** Absent if the message is not stored now. */
  from_uid?: string;
  stored?: { slot: number; message_seq: number; at_ms: number; deleted: boolean } | null;
  webhooks?: Record<string, string>;
  receivers?: Record<Delivery | 'total', number> & { list: Receiver[] };
  refused: Refusal[];
  unreachable?: number[];
}

function deliveries(): [state: Delivery | Cause, tone: Tone, title: string, explanation: string][] {
  return [
    [
      'unknown_uid',
      'bad',
      t('Not delivered: no such user', '未送达：用户不存在'),
      t(
        'This uid has no token or profile, and no sign-in is on record. It may be mistyped or erased.',
        '该 UID 没有令牌或资料，也没有登录记录。它可能拼写有误，或已被抹除。',
      ),
    ],
    [
      'banned',
      'warn',
      t('Not delivered: banned', '未送达：已封禁'),
      t('They are banned now, so they cannot sign in to fetch it.', '他们目前被封禁，无法登录获取该消息。'),
    ],
    [
      'not_read',
      'bad',
      t('Not delivered: connection stalled', '未送达：连接阻塞'),
      t('The client had stopped reading from its connection.', '客户端已停止从连接读取数据。'),
    ],
    [
      'offline',
      'warn',
      t('Not delivered: offline', '未送达：离线'),
      t(
        'No connection was open at the time. Clients fetch stored messages when they next sync.',
        '当时没有连接。客户端下次同步时会获取已存储的消息。',
      ),
    ],
    [
      'pushed',
      'info',
      t('Sent, not yet acknowledged', '已推送，尚未确认'),
      t(
        'The message was written to the connection, but the client has not confirmed it.',
        '消息已写入连接，但客户端尚未确认。',
      ),
    ],
    [
      'read',
      'good',
      t('Read since', '此后已读'),
      t(
        'No delivery was confirmed, but they have since marked the chat as read up to this message or beyond.',
        '没有投递确认，但他们此后已把会话标为已读到这条消息或更后。',
      ),
    ],
    ['acknowledged', 'good', t('Delivered', '已送达'), t('The client confirmed the message.', '客户端已确认收到。')],
    [
      'unknown',
      'neutral',
      t('Not known', '无法确定'),
      t(
        'The cluster cannot tell. A node has restarted, did not answer or has forgotten the delivery (limits.traceMemory), or nothing shows that they were members then.',
        '集群无法确定：节点已重启、没有响应或已不再保存投递记录（limits.traceMemory），或者无法确认他们当时是否为成员。',
      ),
    ],
    [
      'joined_later',
      'neutral',
      t('Joined later', '之后加入'),
      t('Their present membership began after this message.', '他们当前的成员身份始于这条消息之后。'),
    ],
  ];
}

function webhookState(state: string): [Tone, string] {
  const states: Record<string, [Tone, string]> = {
    queued: ['info', t('Waiting to be sent.', '等待发送。')],
    done: ['good', t('Finished.', '已完成。')],
    given_up: ['bad', t('Failed and became a dead letter.', '发送失败，已成为死信。')],
  };
  return states[state] ?? ['neutral', t('No longer recorded.', '已无记录。')];
}

function Step({
  tone,
  title,
  ms,
  children,
}: {
  tone: Tone;
  title: ReactNode;
  ms?: number;
  children: ReactNode;
}): ReactNode {
  return (
    <li className={tone}>
      <div className="row">
        <h3>{title}</h3>
        {!!ms && <Time ms={ms} precise />}
      </div>
      <div className="dim">{children}</div>
    </li>
  );
}

function Receivers({ receivers }: { receivers: NonNullable<Trace['receivers']> }): ReactNode {
  if (!receivers.total && !receivers.joined_later)
    return (
      <Step tone="warn" title={t('No recipients on record', '没有接收者记录')}>
        {t(
          'The channel has no other members now, and no delivery is recorded.',
          '频道目前没有其他成员，也没有投递记录。',
        )}
      </Step>
    );
  return deliveries().map(([state, tone, title, explanation]) => {
    const listed = receivers.list.filter((receiver) => (receiver.cause ?? receiver.state) === state);
    // The server counts by state, and gives a cause only for those whom it lists.
    const counted = state in receivers ? receivers[state as Delivery] : 0;
    const more = counted - receivers.list.filter((receiver) => receiver.state === state).length;
    if (!listed.length && !more) return null;
    const ofAll = state === 'joined_later' ? '' : ` / ${count(receivers.total)}`;
    return (
      <Step
        key={state}
        tone={tone}
        title={
          <>
            {title} <Badge tone={tone}>{count(listed.length + more) + ofAll}</Badge>
          </>
        }
      >
        {explanation}
        <div className="row chips">
          {listed.map(({ uid, at_ms }) => (
            <span key={uid}>
              <NamedUser uid={uid} /> {at_ms > 0 && <Time ms={at_ms} precise />}
            </span>
          ))}
          {more > 0 && <span>{t(`${count(more)} not listed`, `另有 ${count(more)} 人未列出`)}</span>}
        </div>
      </Step>
    );
  });
}

export function Timeline({ trace }: { trace: Trace }): ReactNode {
  const { stored, receivers, webhooks = {} } = trace;
  return (
    <ol className="timeline">
      {[...trace.refused]
        .sort((a, b) => a.at_ms - b.at_ms)
        .map((refusal, i) => (
          <Step key={i} tone="bad" ms={refusal.at_ms} title={`${t('Refused', '已拒绝')}: ${refusal.reason_name}`}>
            <NamedUser uid={refusal.uid} /> →{' '}
            <Named of={channelKey(refusal)}>
              <RefusedChannel refusal={refusal} />
            </Named>
            : {refusal.cause}
          </Step>
        ))}
      {trace.message_idstr && (
        <Step tone="good" title={t('Accepted', '已接收')}>
          {trace.from_uid && <NamedUser uid={trace.from_uid} />} → <NamedChannel channel={trace} />
        </Step>
      )}
      {stored && (
        <Step
          tone={stored.deleted ? 'warn' : 'good'}
          ms={stored.at_ms}
          title={
            stored.deleted ? t('Stored, then deleted or expired', '曾存储，现已删除或过期') : t('Stored', '已存储')
          }
        >
          {t(`Sequence ${stored.message_seq} in slot`, `序号 ${stored.message_seq}，槽`)} <SlotLink id={stored.slot} />
        </Step>
      )}
      {stored === null && (
        <Step tone="neutral" title={t('Not stored', '未存储')}>
          {t(
            'The sender set no_persist, so offline recipients never get it.',
            '发送方设置了 no_persist，离线的接收者不会收到。',
          )}
        </Step>
      )}
      {receivers && <Receivers receivers={receivers} />}
      {Object.entries(webhooks)
        .filter(([, state]) => state !== 'off')
        .map(([event, state]) => {
          const [tone, text] = webhookState(state);
          return (
            <Step key={event} tone={tone} title={`Webhook ${event}`}>
              {text}
            </Step>
          );
        })}
    </ol>
  );
}
