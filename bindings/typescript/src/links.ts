// Download links. Those that are asked for in one turn share a request for each chat.
import type * as wk from 'wukongimjssdk';
import { ApiError } from './api.js';
import { Batch } from './batch.js';
import type { Context } from './context.js';
import { FILE_ID } from './file_ids.js';
import type { Link } from './profiles.js';

const [IDS_MAX, NAME_BYTES_MAX] = [100, 1024]; // of the server

interface Wanted {
  channel: wk.Channel;
  fileId: string;
  name?: string;
  tries?: number;
}

const batches = new WeakMap<Context, Batch<Wanted, Promise<Link>>>();

/** A name that is too long loses what stands before its ending. Half of a surrogate pair has no UTF-8. */
function fitting(name: string): string {
  const characters = [...name.replace(/[\ud800-\udfff]/gu, '\ufffd')];
  const ending = characters.splice(characters.length - (/\.\w{1,10}$/.exec(name)?.[0].length ?? 0)).join('');
  let bytes = ending.length;
  return characters.filter((one) => (bytes += unescape(encodeURIComponent(one)).length) <= NAME_BYTES_MAX).join('') + ending;
}

/** The server refuses a whole request because of one file, so each is then asked for alone. */
function ask(context: Context, group: Wanted[]): Promise<Link>[] {
  const [{ channel, tries }] = group;
  const body = { file_ids: group.map(({ fileId }) => fileId), names: group.some(({ name }) => name) ? group.map(({ name }) => name || '') : undefined };
  const answer = context.post<{ links: Link[] }>('/file/links', channel, body, tries);
  return group.map((one, i) => answer.then(({ links }) => links[i], (error) => {
    const mayBeAnothers = group.length > 1 && error instanceof ApiError && !error.temporary;
    return mayBeAnothers ? ask(context, [one])[0] : Promise.reject(error);
  }));
}

function askAll(context: Context, all: Wanted[]): Promise<Link>[] {
  const links = new Map<Wanted, Promise<Link>>();
  for (const first of all) {
    if (links.has(first)) continue;
    const group = all.filter(({ channel: { channelID, channelType }, tries }) =>
      channelID === first.channel.channelID && channelType === first.channel.channelType && tries === first.tries);
    ask(context, group).forEach((link, i) => links.set(group[i], link));
  }
  return all.map((one) => links.get(one) as Promise<Link>);
}

// Senders choose the text of a payload, so anything but a file id is refused.
export async function fileLink(context: Context, channel: wk.Channel, fileId: string, name?: string, tries?: number): Promise<Link> {
  if (!FILE_ID.test(fileId)) throw new ApiError(400, 'invalid_request', 'this is not a file id');
  const wanted = { channel, fileId, name: typeof name === 'string' ? fitting(name) : undefined, tries };
  if (!channel) return ask(context, [wanted])[0]; // The server takes that for an avatar.
  const batch = batches.get(context) ?? new Batch(IDS_MAX, async (all: Wanted[]) => askAll(context, all));
  batches.set(context, batch);
  return batch.get(wanted);
}
