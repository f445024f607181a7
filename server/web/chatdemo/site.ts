// What the views need to know of the page around them. These are the demo's values; frame.ts sets those of <wkim-chat>.
import { type Items, sessionItems } from './embed/names.js';

/** The channel types, as the attributes of <wkim-chat> name them. */
export const KINDS: Record<number, string> = { 1: 'user', 2: 'group', 9: 'room' };

/** A chat as the app's page knows it, such as group:order-7. */
export function chatName(chat?: { id: string; type: number }): string {
  return chat ? `${KINDS[chat.type] ?? chat.type}:${chat.id}` : '';
}

export const site = {
  /** Only the demo has a sign-in, links that open another user, and its own choice of language and theme. */
  isDemo: true,
  /** The element shows one chat, and no control leads away from it. */
  staysInChat: false,
  /** The words of the attribute `hide`. */
  hidden: [] as string[],
  /** By language, the addresses of further lists for the emoji picker. */
  emojiLists: {} as Record<string, string>,
  /** It stands for the user, and is part of the name of each item and database. */
  scope: '',
  /** Holds drafts and unsent messages for as long as the tab lives. */
  tab: (): Items => sessionItems(site.scope),
  /** Resolves when there is an IndexedDB, which the emoji picker needs. */
  database: async (): Promise<void> => undefined,
  /** Raises an event on <wkim-chat>. The demo has no page around it. */
  raise: (_type: 'action' | 'select', _detail: unknown): void => undefined,
  /** An invitation's link is this, followed by its parameters. */
  invitation: (): string => `${location.href.split('#')[0]}#/join?`,
};
