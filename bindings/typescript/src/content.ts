// Payloads as the SDK's content objects. Senders choose every byte, so nothing here throws.
import type * as wk from 'wukongimjssdk';
import { fromLatin1, toText } from './bytes.js';
import type { Context, Sdk } from './context.js';
import type { FileData } from './platform.js';

const [PICTURE, FILE] = [2, 8];
const QUOTES_MAX = 8; // A reply holds the payload that it quotes, which may be a reply.

type Json = Record<string, unknown>;

function isObject(value: unknown): value is Json {
  return typeof value === 'object' && value !== null;
}

function list(value: unknown): string[] | undefined {
  return Array.isArray(value) ? value : undefined;
}

export interface MessageFile extends wk.MediaMessageContent {
  /** The file's id, for `fileUrl`. */
  url: string;
  name: string;
  size: number;
}

export type MessageFileClass = new (file?: FileData & { name?: string }, name?: string) => MessageFile;

const fileClasses = new WeakMap<object, MessageFileClass>();

/** The SDK has no class for files. Ours must extend one of the SDK's, which the app supplies. */
export function fileClass({ MediaMessageContent }: Sdk): MessageFileClass {
  const known = fileClasses.get(MediaMessageContent) ?? class extends MediaMessageContent {
    url = '';
    size: number;

    constructor(file?: FileData & { name?: string }, public name: string = file?.name ?? '') {
      super();
      this.file = file as File;
      this.size = file?.size ?? 0;
    }

    override get contentType(): number {
      return FILE;
    }

    override get conversationDigest(): string {
      return this.name || '[文件]';
    }

    override encodeJSON(): Json {
      return { url: this.url || this.remoteUrl, name: this.name, size: this.size };
    }

    override decodeJSON({ url, name, size }: Json): void {
      this.url = this.remoteUrl = typeof url === 'string' ? url : '';
      this.name = typeof name === 'string' ? name : '';
      this.size = typeof size === 'number' && size > 0 ? size : 0;
    }
  };
  fileClasses.set(MediaMessageContent, known);
  return known;
}

/** An app may have a class of its own for pictures, or give one of the SDK's another type. */
export function isPicture({ MessageImage }: Sdk, content: wk.MessageContent): boolean {
  return content.contentType === PICTURE || content instanceof MessageImage;
}

const pictureClasses = new WeakMap<object, Sdk['MessageImage']>();

/** A `MessageImage` that also encodes what a prepared picture has. That is in `contentObj`, as on a received one. */
export function pictureClass({ MessageImage }: Sdk): Sdk['MessageImage'] {
  const known = pictureClasses.get(MessageImage) ?? class extends MessageImage {
    override encodeJSON(): ReturnType<wk.MessageImage['encodeJSON']> {
      const { size, thumbnail, preview, name } = this.contentObj ?? {};
      return Object.assign(super.encodeJSON(), { size, thumbnail, preview, name });
    }
  };
  pictureClasses.set(MessageImage, known);
  return known;
}

/** Whether the SDK's own classes could give a conversationDigest for it. */
function displayable(sdk: Sdk, content: wk.MessageContent, { content: text, extra }: Json): boolean {
  if (content.constructor === sdk.MessageText) return !isObject(text);
  if (content.constructor !== sdk.SystemContent) return true;
  return !extra ? !isObject(text)
    : typeof text === 'string' && Array.isArray(extra) && extra.every((who) => isObject(who) && !isObject(who.name));
}

// MessageContent.decode overflows the stack on a large payload in SDK 1.3, and parses it again for each nested quote.
function fill(context: Context, content: wk.MessageContent, json: Json, depth: number): wk.MessageContent {
  const { sdk } = context;
  const { mention, reply } = json;
  Object.assign(content,
    { contentObj: json, _contentType: json.type, visibles: list(json.visibles), invisibles: list(json.invisibles) });
  if (isObject(mention)) {
    content.mention = Object.assign(new sdk.Mention(), { all: mention.all === 1, uids: list(mention.uids) });
  }
  if (isObject(reply)) {
    content.reply = new sdk.Reply();
    content.reply.decode({ ...reply, payload: undefined });
    if (reply.payload) content.reply.content = fromJson(context, depth < QUOTES_MAX && reply.payload, depth + 1);
  }
  content.decodeJSON(json);
  return content;
}

function fromJson(context: Context, json: unknown, depth: number, bytes?: Uint8Array): wk.MessageContent {
  const { sdk } = context;
  if (!isObject(json) || Array.isArray(json)) return new sdk.UnknownContent();
  try {
    const registered = sdk.WKSDK.shared().getMessageContent(json.type as number);
    const isFile = json.type === FILE && registered instanceof sdk.UnknownContent;
    const content = isFile ? new (fileClass(sdk))() : registered;
    if (content.decode !== sdk.MessageContent.prototype.decode) { // The app's class reads the bytes itself.
      content.decode(bytes ?? fromLatin1(unescape(encodeURIComponent(JSON.stringify(json)))));
      return content;
    }
    if (displayable(sdk, content, json)) return fill(context, content, json, depth);
  } catch {
    // It is shown as unknown.
  }
  return fill(context, new sdk.UnknownContent(), json, QUOTES_MAX);
}

/** Undefined if the bytes are not JSON. */
export function parseJson(bytes: Uint8Array): unknown {
  try {
    return JSON.parse(toText(bytes));
  } catch {
    return undefined;
  }
}

export function toContent(context: Context, payload: Uint8Array): wk.MessageContent {
  return fromJson(context, parseJson(payload), 0, payload);
}
