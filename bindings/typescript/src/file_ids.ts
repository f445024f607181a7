// Tells whose a file is and which chat it belongs to, without a request. An id is UPLOADER/CHANNEL/RANDOM. The first two are the first
// half of a SHA-256: of the uid, and of the channel's type and stored id. Pages on plain http and mini-programs have no `crypto.subtle`.
import type * as wk from 'wukongimjssdk';
import { fromLatin1 } from './bytes.js';
import type { Context } from './context.js';

export const FILE_ID = /^[0-9a-f]{32}(\/[0-9a-f]{32}){2}$/;
/** Until it is uploaded, a picture's preview stands in the payload as this and a data URL. So it is saved with its message. */
export const TO_UPLOAD = 'upload:';
const AVATARS = '0'.repeat(32);

const PRIMES = Array.from({ length: 310 }, (_, i) => i + 2).filter((n, _, all) => all.every((d) => d >= n || n % d));
const fraction = (x: number): number => (x % 1) * 2 ** 32 | 0;
const rotate = (x: number, by: number): number => x >>> by | x << 32 - by;
const ROUND_KEYS = PRIMES.map((prime) => fraction(Math.cbrt(prime)));

/** As FIPS 180-4 defines it, of a string with one character for each byte. */
function sha256(latin1: string): string {
  const padded = new DataView(fromLatin1(`${latin1}\x80`.padEnd(Math.ceil((latin1.length + 9) / 64) * 64, '\0')).buffer);
  padded.setUint32(padded.byteLength - 4, latin1.length * 8);
  let hash = PRIMES.slice(0, 8).map((prime) => fraction(Math.sqrt(prime)));
  for (let at = 0; at < padded.byteLength; at += 64) {
    const words = Array.from({ length: 16 }, (_, i) => padded.getInt32(at + 4 * i));
    let state = hash;
    ROUND_KEYS.forEach((key, i) => {
      const [a, b, c, d, e, f, g, h] = state;
      const [x, y] = [words[i + 1], words[i + 14]];
      const first = h + (rotate(e, 6) ^ rotate(e, 11) ^ rotate(e, 25)) + (e & f ^ ~e & g) + key + words[i];
      const second = (rotate(a, 2) ^ rotate(a, 13) ^ rotate(a, 22)) + (a & b ^ a & c ^ b & c);
      words.push(words[i] + (rotate(x, 7) ^ rotate(x, 18) ^ x >>> 3) + words[i + 9] + (rotate(y, 17) ^ rotate(y, 19) ^ y >>> 10) | 0);
      state = [first + second | 0, a, b, c, d + first | 0, e, f, g];
    });
    hash = hash.map((word, i) => word + state[i] | 0);
  }
  return hash.map((word) => (word >>> 0).toString(16).padStart(8, '0')).join('');
}

/** True is certain. After false, the server has the last word, because it may store the channel under another id. */
export function belongsTo({ sdk, im: { config: { uid } } }: Context, { channelID: id, channelType: type }: wk.Channel, fileId: string): boolean {
  const storedIds = type === sdk.ChannelTypePerson ? [`${uid}@${id}`, `${id}@${uid}`] : [id];
  return storedIds.some((one) => sha256(String.fromCharCode(type) + unescape(encodeURIComponent(one))).startsWith(fileId.split('/')[1]));
}

export function isUploadedBy(uid: string, fileId: string): boolean {
  return sha256(unescape(encodeURIComponent(uid))).startsWith(fileId.split('/')[0]);
}

/** Whether the value is the id of a file that the user's message would not carry: it seems to be another chat's, or is somebody else's. */
export function isForeign(context: Context, channel: wk.Channel, value: unknown): value is string {
  if (typeof value !== 'string' || !FILE_ID.test(value) || value.split('/')[1] === AVATARS) return false;
  return !belongsTo(context, channel, value) || !isUploadedBy(context.im.config.uid as string, value);
}
