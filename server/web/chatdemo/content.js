// Message payloads as the demo shows them. The payload is JSON with a `type`; what it is not able to
// show stays a message that says so, never an error.
import { isLink } from './dom.js';

export const TEXT = 1;
const PICTURE = 2;
const VOICE = 4;
export const FILE = 8;
const COMMAND = 99;
const NAME_MAX = 100;
const MENTIONS_MAX = 100;
const BUTTONS_MAX = 20;
// A file's payload has no media type, so its name chooses the player.
const PLAYERS = { video: /\.(m4v|mov|mp4|ogv|webm)$/i, audio: /\.(aac|flac|m4a|mp3|oga|ogg|opus|wav|weba)$/i };

// Converting an object of the sender's choice to text or to a number can throw.
const scalar = (value) => typeof value === 'object' ? undefined : value;

function fill(template, extra) {
  return template.replace(/\{(\d+)\}/g, (_, i) => {
    const who = Array.isArray(extra) ? extra[Number(i)] : undefined;
    return String(scalar(who?.name) ?? scalar(who?.uid) ?? '…').slice(0, NAME_MAX);
  });
}

// Whom a content mentions, and which message it answers.
export function references({ mention, reply }) {
  const isUid = (uid) => typeof uid === 'string' && /^[^@#&\p{C}]{1,500}$/u.test(uid) && uid.trim();
  return {
    mention: mention && { all: Boolean(mention.all), uids: (mention.uids ?? []).filter(isUid).slice(0, MENTIONS_MAX) },
    replySeq: Number.isInteger(reply?.messageSeq) && reply.messageSeq > 0 ? reply.messageSeq : undefined,
  };
}

// A button needs a label, and an address that is a link or else an action.
function buttonsOf({ buttons }) {
  const isText = (value) => typeof value === 'string' && value.trim() !== '';
  return (Array.isArray(buttons) ? buttons.slice(0, BUTTONS_MAX) : [])
    .filter((button) => isText(button?.label) && (isLink(button.url) || isText(button.action)))
    .map(({ label, url, action }) => (isLink(url) ? { label, url } : { label, action }));
}

// {kind: 'text' | 'picture' | 'file' | 'system' | 'other' | 'unreadable' | 'command', text, type, picture, attachment, buttons}
// Only the system account, whose `from` is empty, writes notices. A user's notice is that user's text.
export function describe(payload, from) {
  if (payload === null || typeof payload !== 'object') return { kind: 'unreadable', text: '', type: 0, buttons: [] };
  return { ...contentOf(payload, from), buttons: buttonsOf(payload) };
}

function contentOf(payload, from) {
  const type = Number(scalar(payload.type)) || 0;
  const text = String(scalar(payload.content) ?? '');
  if (type === TEXT) return { kind: 'text', text, type };
  const name = String(scalar(payload.name) ?? '').replace(/\p{C}/gu, '').slice(0, 2 * NAME_MAX); // Marks of direction could disguise its ending.
  if (type === PICTURE) {
    const [width, height] = [payload.width, payload.height].map((px) => scalar(px) > 0 ? Number(px) : 200);
    return { kind: 'picture', text: '', type, picture: { file: String(scalar(payload.url)), name: /\.(gif|jpe?g|png|webp)$/i.test(name) ? name : '', width, height } };
  }
  if (type === FILE || type === VOICE) {
    const player = type === VOICE ? 'audio' : Object.keys(PLAYERS).find((tag) => PLAYERS[tag].test(name));
    return { kind: 'file', text: '', type, attachment: { file: String(scalar(payload.url)), name, player, size: Math.max(0, Number(scalar(payload.size)) || 0) } };
  }
  if (type === COMMAND) return { kind: 'command', text: '', type };
  if (type >= 1000 && type <= 2000)
    return { kind: from ? 'text' : 'system', text: fill(text, payload.extra), type };
  return { kind: text ? 'text' : 'other', text, type }; // A type of the app's own shows its `content`.
}
