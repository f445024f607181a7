// What the app's page and its frames tell each other: an element and its chat (frame.ts), and the page and its service frame (service.ts).
import type { Fault } from './faults.js';

/** The fragment of an invitation's link begins with this. */
export const INVITATION = '#wkim-join?';

export interface Session {
  uid: string;
  /** It is empty while the chat shows what the device has, because the app cannot be reached. */
  token: string;
  /** The app's name for this browser, or else one that the element has made up. */
  deviceId?: string;
}

/** The element sends all of this whenever a part changes. */
export interface State {
  /** Null for an anonymous viewer, and missing until the app has answered. A frame has one user for its whole life. */
  session?: Session | null;
  /** Nobody can see the element, or its user is in doubt. The chat then connects only to send what waits. */
  isResting: boolean;
  /** It rests, or lies behind something else. Nothing is marked as read. */
  isCovered: boolean;
  user: string;
  group: string;
  room: string;
  offline: boolean;
  /** The whole tag of the nearest `lang`, such as de-CH, or else that of the browser. */
  lang: string;
  /** The property `texts`, without values that are no strings. */
  texts: Record<string, string>;
  /** The words of the attribute `hide`. */
  hide: string[];
  selected: string;
  /** An absolute URL, or empty. */
  stylesheet: string;
  /** The computed `font-family`, `font-size` and `direction` of the element. */
  font: string;
  fontSize: string;
  direction: string;
  /** The properties of properties.ts that are set, by their names without `--wkim-`. */
  properties: Record<string, string>;
  theme: string;
  /** The computed `color`, `accent-color` and `visibility` of the element. */
  color: string;
  accent: string;
  visibility: string;
  /** The page that the links of invitations open. */
  inviteUrl: string;
  /** The parameters of the invitation in the page's address, if it has one. */
  invitation: string;
  /** When the user last came to that address. It is 0 if the page has only been reloaded. */
  openedAt: number;
}

/** A change of a draft or of the unsent messages, where the frame may store nothing itself. Null removes the item. */
export interface Item {
  type: 'item';
  key: string;
  value: string | null;
}

/** One packet on a chat's socket. Without `data`, the socket has ended. The first that goes up has `address`, and both first ones have `secret`. */
export interface Wire {
  data?: Uint8Array;
  address?: string;
  secret?: Uint8Array;
}

export type ToFrame =
  | Item
  | { type: 'wire'; id: string; wire: Wire }
  | { type: 'state'; state: State }
  /** Answers 'renew'. The state has the new token, unless the app could not be reached. */
  | { type: 'renewed'; failure?: string };

export type ToElement =
  | Item
  | { type: 'wire'; id: string; wire: Wire }
  | { type: 'ready' }
  | { type: 'renew' }
  | { type: 'unread'; total: number }
  /** The element raises an event of this name. */
  | { type: 'action' | 'select'; detail: unknown }
  /** The element removes the frame, and says why. */
  | { type: 'ended'; fault: Fault }
  /** The frame itself shows that it cannot open a chat. */
  | { type: 'refused'; code: string; message: string };

/** So many tokens in a row may be refused because newer ones have ended them. */
export const REFUSALS_MAX = 4;

/** What a tab that holds a user's connection wants of it. */
export interface Wish extends Session {
  isVisible: boolean;
  /** A tab is asking the app, so a new token may come. */
  isAsking: boolean;
  /** A chat in this tab is in view, and so will connect. */
  expectsChat: boolean;
}

export type Call =
  /** Removes what is stored of all users but these. */
  | { type: 'clear'; users: string[] }
  | { type: 'post'; session: Session; path: string; body: object };

export type ToService =
  | Call & { id: number }
  | { type: 'hub'; uid: string; wish?: Wish }
  | { type: 'up'; uid: string; from: string; wire: Wire };

export type FromService =
  | { type: 'ready' }
  | { type: 'done'; id: number; error?: string }
  | { type: 'down'; uid: string; to: string[]; wire: Wire }
  | { type: 'total'; uid: string; total: number }
  | { type: 'renew'; uid: string }
  | { type: 'refused'; uid: string; why: string };

/** `origins` is clientApi.origins, and `server` the origin of the client API. */
export function isListed(origin: string, origins: string[], server: string): boolean {
  return origin === server || origins.some((one) => one === '*' || one.toLowerCase() === origin);
}
