import { useQueries, useQuery, type UseQueryOptions, type UseQueryResult } from '@tanstack/react-query';
import type { ChannelKey } from '../ui/values';
import { post } from './api';
import { can } from './session';

export const PERSON = 1;
const BATCH = 200;
const FRESH_MS = 10_000;
/** Chats of two users and command channels have no profile. */
const NO_PROFILE = /^\s*$|[@#&]|____cmd$/;

export interface Profile {
  name: string;
  avatar: string;
  extra: string;
  name_locked?: boolean;
}

export function person(uid: string): ChannelKey {
  return { channel_id: uid, channel_type: PERSON };
}

function readable({ channel_id }: ChannelKey): boolean {
  return can('user:r') && !NO_PROFILE.test(channel_id);
}

/** One for each key, in order. Null: there can be none, or the account may not read it. */
async function profiles(keys: ChannelKey[]): Promise<(Profile | null)[]> {
  const id = (key: ChannelKey) => `${key.channel_type}/${key.channel_id}`;
  const wanted = [...new Map(keys.filter(readable).map((key) => [id(key), key])).values()];
  const found = new Map<string, Profile>();
  for (let at = 0; at < wanted.length; at += BATCH) {
    const batch = wanted.slice(at, at + BATCH);
    const { users, channels } = await post<{
      users: (Profile & { uid: string })[];
      channels: (Profile & ChannelKey)[];
    }>('profiles', {
      uids: batch.filter((key) => key.channel_type === PERSON).map((key) => key.channel_id),
      channels: batch
        .filter((key) => key.channel_type !== PERSON)
        .map(({ channel_id, channel_type }) => ({ channel_id, channel_type })),
    });
    for (const user of users) found.set(id(person(user.uid)), user);
    for (const channel of channels) found.set(id(channel), channel);
  }
  return keys.map((key) => found.get(id(key)) ?? null);
}

const waiting: ChannelKey[] = [];
let answers: Promise<(Profile | null)[]>;

/** The profiles that one render asks for share a request. */
async function batched(key: ChannelKey): Promise<Profile | null> {
  if (!waiting.length) answers = new Promise((done) => setTimeout(done)).then(() => profiles(waiting.splice(0)));
  const index = waiting.push(key) - 1;
  return (await answers)[index];
}

function profileQuery(of: ChannelKey): UseQueryOptions<Profile | null> {
  return { queryKey: ['profile', of.channel_type, of.channel_id], queryFn: () => batched(of), staleTime: FRESH_MS };
}

export function useProfile(of: ChannelKey): UseQueryResult<Profile | null> {
  return useQuery(profileQuery(of));
}

/** Whose profiles name it: both users of a direct chat, and otherwise its own. */
function parties(of: ChannelKey): ChannelKey[] {
  return of.channel_type === PERSON ? [...new Set(of.channel_id.split('@'))].map(person) : [of];
}

function joinNames(of: ChannelKey[], found: (Profile | null | undefined)[]): string[] {
  return found.some((profile) => profile?.name) ? of.map((key, i) => found[i]?.name || key.channel_id) : [];
}

/** The name of a user or a group, or the two of a direct chat. It is empty if nobody has a name. */
export function useNames(of: ChannelKey): string[] {
  const keys = parties(of);
  const found = useQueries({ queries: keys.map(profileQuery) }).map((query) => query.data);
  return joinNames(keys, found);
}

/** The same for many keys, in order. */
export async function names(keys: ChannelKey[]): Promise<string[][]> {
  const groups = keys.map(parties);
  const found = (await profiles(groups.flat())).values();
  return groups.map((group) =>
    joinNames(
      group,
      group.map(() => found.next().value),
    ),
  );
}
