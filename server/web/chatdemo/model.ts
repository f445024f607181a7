// The store's objects, as far as the typed views use them.
export type { Store } from './store.js';

export type Role = 'owner' | 'admin' | 'member';

export interface Profile {
  name: string;
  avatar: string;
  logo: string;
  name_locked?: boolean;
}

export interface Member {
  uid: string;
  online?: boolean;
  role?: Role;
  mute_until?: number;
}

export interface Group {
  /** Empty if the back-end manages the group. */
  owner: string;
  role: Role;
  mute_until: number;
  member_count: number;
  who_adds: 'all' | 'admins';
  who_sends: 'all' | 'admins';
  /** A link that the back-end has set. */
  url?: string;
  history?: 'all' | 'joined';
  invite?: { code: string; expires_at: number; approval: boolean };
}

export interface RoomStatus extends Pick<Group, 'role' | 'mute_until' | 'who_sends'> {
  /** The notice. */
  extra: string;
  slow_mode: number;
  nextSendAt: number;
}

export interface Mention {
  all: boolean;
  uids: string[];
}

export interface Picture {
  file: string;
  /** Empty unless it has the ending of a picture. */
  name: string;
  width: number;
  height: number;
}

export interface Attachment {
  file: string;
  name: string;
  size: number;
  /** The element that may be able to play it: `video` or `audio`. */
  player?: string;
}

/** It has either `url` or `action`. */
export interface Button {
  label: string;
  url?: string;
  action?: string;
}

export interface Stream {
  text: string;
  reasoning: string;
  state: 'open' | 'finished' | 'cancelled' | 'failed' | 'abandoned';
  /** The bot's reason for a failure. */
  error?: string;
  done: boolean;
}

export interface Message {
  key: string;
  id: string;
  seq: number;
  from: string;
  channelId: string;
  channelType: number;
  at: number;
  kind: string;
  type: number;
  text: string;
  stream: Stream | undefined;
  recalled: boolean;
  /** It comes from another chat system, so its text is plain and not Markdown. */
  imported?: boolean;
  /** The SDK's message. */
  source: unknown;
  version?: number;
  reactions: { emoji: string; count: number; mine?: boolean }[];
  picture?: Picture;
  attachment?: Attachment;
  buttons?: Button[];
  /** The picture or file itself, if it was chosen on this device. */
  local?: Blob;
  /** From 0 to 1, while this tab uploads it. */
  uploadProgress?: number;
  mention?: Mention;
  /** The message that it answers. */
  replySeq?: number;
  /** The root of its thread. */
  rootSeq?: number;
  /** Its own replies. */
  thread?: { count: number; lastSeq: number };
  /** It stands for the new replies of its thread. */
  threadLine?: boolean;
  /** Such a line that mentions the user. */
  mentionLine?: boolean;
}

/** What it takes to show a message's file. */
export type Media = Pick<Message, 'source' | 'picture' | 'attachment' | 'local'>;

/** The adapter's message, as `markSeen` reports it. */
export interface Shown {
  messageSeq: number;
  send: boolean;
}

export type Place = 'unread' | 'newest' | number;

export interface Chat {
  key: string;
  unread: number;
  mention: number;
  id: string;
  type: number;
  at: number;
  mute: boolean;
  top: boolean;
  messages: Message[];
  pins: Message[];
  /** Set if this is not the chat itself, but one of its threads. */
  rootSeq?: number;
  /** The chat of a thread. */
  chat?: Chat;
  openThread?: Chat;
  timeline?: {
    older(): Promise<void>;
    newer(): Promise<void>;
    markSeen(list: Element, onShown: (messages: Shown[]) => void): () => void;
  };
  /** The rest of the timeline's snapshot. */
  view: { hasOlder?: boolean; hasNewer?: boolean; firstUnread?: number; loading?: string; error?: unknown; cached?: boolean };
  loaded: boolean;
  /** Where the list has yet to scroll to. */
  target?: Place;
  /** The newest message that has been on the screen. */
  seen: number;
  /** Read positions by uid. */
  reads: ReadonlyMap<string, number>;
  /** Originals that are outside the timeline: undefined while they load, null if they are gone. */
  quoted: Map<number, Message | null | undefined>;
  typing: string[];
  /** `named` maps the labels that were completed to their uids. */
  draft: { text: string; named: Map<string, string>; reply?: Message };
  /** What a restored draft answers, until that message has loaded. */
  replySeq?: number;
  group?: Group;
  members?: Member[];
  /** Its panel is open, and so needs all members. */
  inspected?: boolean;
  /** The user may not read this group. */
  outside?: boolean;
  /** Whether the server takes the user's messages in this direct chat. It is asked only where users cannot begin chats. */
  maySend?: boolean;
  last?: Message | null;
  /** A message of the user's has not been sent. */
  failed?: boolean;
  room?: RoomStatus;
  /** The reason code with which the room has refused or removed the user. */
  left?: number;
  viewers?: number;
}

export interface View {
  node: HTMLElement;
  draw(): void;
  /** Ends what it loads or plays. Call it when the node goes. */
  stop?(): void;
}

export type OpenChat = (id: string | null, type?: number) => void;
