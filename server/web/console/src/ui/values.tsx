import type { ReactNode } from 'react';
import { Link } from 'wouter';
import { localTime, NONE } from '../lib/format';
import { useProfile } from '../lib/profiles';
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
  const name = useProfile(of).data?.name;
  return name && <bdi className="profile-name">{name}</bdi>;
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
    <time dateTime={time.toISOString()} title={time.toString()}>
      {localTime(time).slice(0, precise ? 23 : 19)}
    </time>
  );
}
