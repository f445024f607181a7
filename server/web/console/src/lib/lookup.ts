// People type names where the API wants ids. A URL always holds an id, so a link never changes its meaning.
import { useQuery } from '@tanstack/react-query';
import { channelKey, type ChannelKey } from '../ui/values';
import { get, hasStatus, type Paged } from './api';
import { names, person, PERSON } from './profiles';
import { can } from './session';

export type Kinds = 'users' | 'users and channels';

export interface Account {
  known: boolean;
  /** Absent if the server cannot tell. */
  signed_up?: boolean;
}

export interface Meanings {
  /** Those that have the text as their id. Channels come first. */
  exact: ChannelKey[];
  /** Without an exact one: those that have it in their id or name. */
  similar: ChannelKey[];
  /** There may be more similar ones. */
  more: boolean;
}

const SIMILAR_MAX = 10;

/** Undefined if the account may not read users. */
export async function account(uid: string): Promise<Account | undefined> {
  if (!can('user:r')) return undefined;
  return get<Account>('user', { uid }).catch((error: unknown) => {
    if (hasStatus(error, 400)) return { known: false };
    throw error;
  });
}

async function channels(kinds: Kinds, params: { q: string } | { channel_id: string }): Promise<Paged<ChannelKey>> {
  if (kinds === 'users' || !can('channel:r')) return { items: [] };
  const page = await get<Paged<ChannelKey>>('channels', { ...params, limit: SIMILAR_MAX });
  return { ...page, items: page.items.filter((item) => item.channel_type !== PERSON).map(channelKey) };
}

export async function similarTo(text: string, kinds: Kinds): Promise<Meanings> {
  const q = text.trim();
  const [users, groups] = await Promise.all([
    can('user:r') ? get<Paged<{ uid: string }>>('users', { q, limit: SIMILAR_MAX }) : undefined,
    channels(kinds, { q }),
  ]);
  return {
    exact: [],
    similar: [...(users?.items ?? []).map(({ uid }) => person(uid)), ...groups.items],
    more: !!(users?.next_cursor || groups.next_cursor),
  };
}

async function meanings(text: string, kinds: Kinds): Promise<Meanings> {
  const isPair = text.includes('@');
  const [user, found] = await Promise.all([isPair ? undefined : account(text), channels(kinds, { channel_id: text })]);
  const exact = [...found.items, ...(isPair || user?.known ? [person(text)] : [])];
  return exact.length ? { exact, similar: [], more: false } : similarTo(text, kinds);
}

export function useMeanings(text: string | undefined, kinds: Kinds): { data?: Meanings; isLoading: boolean } {
  return useQuery({ queryKey: ['meanings', kinds, text], queryFn: () => meanings(text!, kinds), enabled: !!text });
}

/** Returns the id of the only one who has the text in their name, unless the text is an id itself. */
export async function idFor(text: string, kinds: Kinds): Promise<string> {
  const { similar, more } = await meanings(text, kinds);
  if (similar.length !== 1 || more) return text;
  const [{ channel_id }] = similar;
  const [[name = '']] = await names(similar);
  return name.includes(text) || !channel_id.includes(text) ? channel_id : text;
}
