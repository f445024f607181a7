// UTF-8 and base64 for any length. Mini-programs have no TextDecoder or atob.

const BASE64 = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/';
const SIXTHS = Array.from({ length: 128 }, (_, code) => BASE64.indexOf(String.fromCharCode(code)));
const PADDING = '='.charCodeAt(0);
const CHUNK = 4096; // A call with too many arguments overflows the stack.
// One well-formed UTF-8 sequence, or else one byte that is not ASCII.
const SEQUENCE = new RegExp('(?:[\xc2-\xdf]|\xe0[\xa0-\xbf]|\xed[\x80-\x9f]|[\xe1-\xec\xee\xef][\x80-\xbf]'
  + '|(?:\xf0[\x90-\xbf]|[\xf1-\xf3][\x80-\xbf]|\xf4[\x80-\x8f])[\x80-\xbf])[\x80-\xbf]|[\x80-\xff]', 'g');

/** One character for each byte. */
export function toLatin1(bytes: Uint8Array | number[]): string {
  let text = '';
  for (let at = 0; at < bytes.length; at += CHUNK) {
    text += String.fromCharCode.apply(null, (bytes as number[]).slice(at, at + CHUNK));
  }
  return text;
}

export function fromLatin1(text: string): Uint8Array {
  return new Uint8Array(text.length).map((_, at) => text.charCodeAt(at));
}

/** Bytes that are not UTF-8 become U+FFFD. */
export function toText(bytes: Uint8Array | number[]): string {
  const raw = toLatin1(bytes);
  try {
    return decodeURIComponent(escape(raw));
  } catch {
    return raw.replace(SEQUENCE, (found) => (found.length > 1 ? decodeURIComponent(escape(found)) : '\ufffd'));
  }
}

export function toBase64(bytes: Uint8Array): string {
  const digits = new Uint8Array(Math.ceil(bytes.length / 3) * 4).fill(PADDING);
  for (let at = 0, to = 0; at < bytes.length; at += 3, to += 4) {
    const bits = bytes[at] << 16 | bytes[at + 1] << 8 | bytes[at + 2];
    for (let i = 0; i < 4 && at + i <= bytes.length; i++) digits[to + i] = BASE64.charCodeAt(bits >> 18 - 6 * i & 63);
  }
  let text = '';
  for (let at = 0; at < digits.length; at += CHUNK) text += String.fromCharCode.apply(null, digits.subarray(at, at + CHUNK) as unknown as number[]);
  return text;
}

export function fromBase64(text: string): Uint8Array {
  const digits = text.replace(/[^A-Za-z0-9+/]/g, '');
  const bytes = new Uint8Array(digits.length * 3 >> 2);
  for (let at = 0, to = 0, bits = 0; at < digits.length; at++) {
    bits = bits << 6 | SIXTHS[digits.charCodeAt(at)];
    if (at & 3) bytes[to++] = bits >> 6 - 2 * (at & 3);
  }
  return bytes;
}

export function concat(first: ArrayLike<number>, second: ArrayLike<number>): Uint8Array {
  const both = new Uint8Array(first.length + second.length);
  both.set(first);
  both.set(second, first.length);
  return both;
}

/** The CRC-32 of zlib, of a string with one character for each byte. */
export function crc32(latin1: string): number {
  let crc = -1;
  for (let at = 0; at < latin1.length; at++) {
    crc ^= latin1.charCodeAt(at);
    for (let bit = 0; bit < 8; bit++) crc = (crc >>> 1) ^ (0xedb88320 & -(crc & 1));
  }
  return ~crc >>> 0;
}
