import { Fragment, type ReactNode } from 'react';
import { Link } from 'wouter';
import { localTime, NONE } from '../lib/format';
import { t } from '../lib/preferences';
import { person, useNames } from '../lib/profiles';
import { can, type Grant } from '../lib/session';
import { url } from '../lib/url';

export interface ChannelKey {
  channel_id: string;
  channel_type: number;
}

export function channelKey({ channel_id, channel_type }: ChannelKey): Pick<ChannelKey, keyof ChannelKey> {
  return { channel_id, channel_type };
}

/** Plain text if the account may not open the target. <bdi> keeps an id from reordering the text around it. */
export function ObjectLink({ grant, to, children }: { grant: Grant; to: string; children: ReactNode }): ReactNode {
  const text = <bdi>{children}</bdi>;
  return can(grant) ? <Link href={to}>{text}</Link> : text;
}

/** It stands beside the id, never in its place: anybody can take any name. */
export function Name({ of }: { of: ChannelKey }): ReactNode {
  const parts = useNames(of);
  if (!parts.length) return null;
  return (
    <span className="profile-name">
      {parts.map((name, i) => (
        <Fragment key={i}>
          {i > 0 && ' ↔ '}
          <bdi>{name}</bdi>
        </Fragment>
      ))}
    </span>
  );
}

/** An id and its name on one line, for places other than tables. */
export function Named({ of, children }: { of: ChannelKey; children: ReactNode }): ReactNode {
  return (
    <span className="named">
      {children} <Name of={of} />
    </span>
  );
}

export function NamedUser({ uid = '' }: { uid?: string }): ReactNode {
  return (
    <Named of={person(uid)}>
      <UserLink uid={uid} />
    </Named>
  );
}

export function NamedChannel({ channel }: { channel: ChannelKey }): ReactNode {
  return (
    <Named of={channelKey(channel)}>
      <ChannelLink channel={channel} />
    </Named>
  );
}

/** A sentence of the server, which puts commands between backticks. */
export function Sentence({ text = '' }: { text?: string }): ReactNode {
  return text.split(/`([^`]+)`/).map((part, i) => (i % 2 ? <code key={i}>{part}</code> : part));
}

export function UserLink({ uid }: { uid?: string }): ReactNode {
  return uid ? (
    <ObjectLink grant="user:r" to={url('/user', { uid })}>
      {uid}
    </ObjectLink>
  ) : (
    NONE
  );
}

export function ChannelLink({ channel, label }: { channel: ChannelKey; label?: string }): ReactNode {
  return (
    <ObjectLink grant="channel:r" to={url('/channel', channelKey(channel))}>
      {label ?? channel.channel_id}
    </ObjectLink>
  );
}

export function NodeLink({ id }: { id?: number }): ReactNode {
  return id ? (
    <ObjectLink grant="node:r" to={url('/node', { id })}>
      {id}
    </ObjectLink>
  ) : (
    NONE
  );
}

export function SlotLink({ id }: { id: number }): ReactNode {
  return (
    <ObjectLink grant="slot:r" to={url('/slot', { id })}>
      {id}
    </ObjectLink>
  );
}

export function Time({ ms, precise }: { ms?: number; precise?: boolean }): ReactNode {
  if (!ms) return NONE;
  const time = new Date(ms);
  return (
    <time
      dateTime={time.toISOString()}
      title={time.toLocaleString(t('en', 'zh-CN'), { dateStyle: 'full', timeStyle: 'long' })}
    >
      {localTime(time).slice(0, precise ? 23 : 19)}
    </time>
  );
}
