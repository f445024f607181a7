// The download links that the app has been given. The browser's own cache has a picture that was just shown, but the app
// needs its URL to show it again, and cannot ask for that without a network.
//
// A link is used until it expires. It is stored only inside a cached message that names its file, so whatever removes the
// message removes the link. Any other link stays in memory, until something is next removed from its chat.
import type * as wk from 'wukongimjssdk';
import { ApiError } from '../api.js';
import type { Context } from '../context.js';
import { isUploadedBy } from '../file_ids.js';
import { fileLink } from '../files.js';
import type { Link } from '../profiles.js';
import type { Entry } from '../window.js';

const LINKS_MAX = 1000;
const ENOUGH_MS = 60_000; // A link with less time left is used only if the server cannot be asked.
const FILE_IDS = /[0-9a-f]{32}(?:\/[0-9a-f]{32}){2}/g;

/** The URL depends on the name of the download. */
export type NamedLink = Link & { name?: string };

const keyOf = (channel: wk.Channel, fileId: string, name?: string): string => JSON.stringify([channel.getChannelKey(), fileId, name || '']);

function idsIn({ message: { content, remoteExtra }, hidden }: Entry): string[] {
  if (hidden || remoteExtra.revoke) return [];
  return JSON.stringify([content.url, content.contentObj]).match(FILE_IDS) ?? [];
}

/** A back-end may send anybody's file in a user's name, so only a quote is known not to carry it. */
function carries({ message: { content, fromUID } }: Entry, fileId: string): boolean {
  const isQuote = !JSON.stringify([content.url, { ...content.contentObj, reply: undefined }]).includes(fileId);
  return !isQuote || isUploadedBy(fromUID, fileId);
}

export class Links {
  /** The one that was used last comes last. */
  private readonly links = new Map<string, { channel: wk.Channel; link: NamedLink }>();
  private removals = 0;

  /** `entriesOf` gives a chat's cached messages. `changed` is told whether a link was removed. */
  constructor(private readonly context: Context, private readonly entriesOf: (channel: wk.Channel) => Entry[],
    private readonly changed: (removed: boolean) => void) {}

  /** While there is a connection, the server decides. */
  async url(channel: wk.Channel, fileId: string, name?: string): Promise<string> {
    const { context, removals } = this;
    const key = keyOf(channel, fileId, name);
    const keptFor = (ms: number): string | undefined => {
      const link = this.links.get(key)?.link;
      return link && !context.closed && this.lasts(link, ms) ? link.url : undefined;
    };
    const atOnce = !context.im.connectManager.connected() && keptFor(ENOUGH_MS);
    if (atOnce) return atOnce;
    try {
      const { url, expires_at } = await fileLink(context, channel, fileId, name, keptFor(0) ? 1 : undefined);
      const isNews = url !== keptFor(0);
      this.add(channel, { file_id: fileId, url, expires_at, name: name || undefined });
      if (removals !== this.removals) this.prune(channel); // The response may be older than a recall.
      if (isNews) this.changed(false);
      return url;
    } catch (error) {
      const refused = error instanceof ApiError && !error.temporary;
      if (refused) this.drop(channel, fileId);
      const kept = keptFor(0);
      if (!kept) throw error;
      return kept;
    }
  }

  /** Takes links from the storage, and returns whether one of them is news. */
  adopt(channel: wk.Channel, stored: NamedLink[]): boolean {
    const news = stored.filter((link) => this.lasts(link, 0) && !this.links.has(keyOf(channel, link.file_id, link.name)));
    const held = news.length ? this.heldIds(channel, news) : undefined;
    const added = news.filter((link) => held?.has(link.file_id));
    added.forEach((link) => this.add(channel, link));
    return added.length > 0;
  }

  /** Gives a function that finds the links to store with a message, or undefined if the chat has none. */
  finder(channel: wk.Channel): ((entry: Entry) => NamedLink[] | undefined) | undefined {
    const links = this.of(channel).filter((link) => this.lasts(link, 0));
    if (!links.length) return undefined;
    return (entry) => {
      const ids = idsIn(entry);
      const found = links.filter((link) => ids.includes(link.file_id) && carries(entry, link.file_id));
      return found.length ? found : undefined;
    };
  }

  /** After a removal, the chat keeps only the links that its cached messages vouch for. Another member's quote does not. */
  prune(channel: wk.Channel): void {
    const links = this.of(channel);
    const held = links.length ? this.heldIds(channel, links) : undefined;
    this.removals++;
    for (const { file_id: id, name } of links) if (!held?.has(id)) this.links.delete(keyOf(channel, id, name));
  }

  clear(): void {
    this.removals++;
    this.links.clear();
  }

  private of(channel: wk.Channel): NamedLink[] {
    return [...this.links.values()].filter((one) => channel.isEqual(one.channel)).map(({ link }) => link);
  }

  private heldIds(channel: wk.Channel, links: Link[]): Set<string> {
    const wanted = new Set(links.map((link) => link.file_id));
    return new Set(([] as string[]).concat(...this.entriesOf(channel).map((entry) => idsIn(entry).filter((id) => wanted.has(id) && carries(entry, id)))));
  }

  /** Removes the file's links under all names. */
  private drop(channel: wk.Channel, fileId: string): void {
    const links = this.of(channel).filter((link) => link.file_id === fileId);
    for (const { name } of links) this.links.delete(keyOf(channel, fileId, name));
    if (links.length) this.changed(true);
  }

  private lasts(link: Link, ms: number): boolean {
    return link.expires_at * 1000 > this.context.serverTime() + ms;
  }

  private add(channel: wk.Channel, link: NamedLink): void {
    const key = keyOf(channel, link.file_id, link.name);
    this.links.delete(key);
    if (this.links.set(key, { channel, link }).size > LINKS_MAX) this.links.delete(this.links.keys().next().value as string);
  }
}
