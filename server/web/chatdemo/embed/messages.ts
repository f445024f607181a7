// What the element (embed.ts) and its frame (frame.ts) tell each other.

export interface Session {
  uid: string;
  token: string;
}

/** The element sends all of this whenever a part changes. */
export interface State {
  /** Null for an anonymous viewer, and missing until the app has answered. A frame has one user for its whole life. */
  session?: Session | null;
  /** The users of all elements on the page, once they are known. What is stored of anybody else is removed. */
  users?: string[];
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
  /** The address of the app's page. */
  page: string;
}

/** A change of a draft or of the unsent messages, where the frame may store nothing itself. Null removes the item. */
export interface Item {
  type: 'item';
  key: string;
  value: string | null;
}

export type ToFrame =
  | Item
  | { type: 'state'; state: State }
  /** Answers 'renew'. The state has the new token, unless the app could not be reached. */
  | { type: 'renewed'; failure?: string }
  | { type: 'clear'; users: string[] };

export type ToElement =
  | Item
  | { type: 'ready' | 'renew' }
  | { type: 'unread'; total: number }
  /** The element raises an event of this name. */
  | { type: 'action' | 'select'; detail: unknown }
  | { type: 'cleared'; ok: boolean }
  /** After 'ended', the element removes the frame and shows the message. After 'refused', the frame shows it. */
  | { type: 'ended' | 'refused'; code: string; message: string };

/** `origins` is clientApi.origins, and `server` the origin of the client API. */
export function isListed(origin: string, origins: string[], server: string): boolean {
  return origin === server || origins.some((one) => one === '*' || one.toLowerCase() === origin);
}
