// Removes the metadata from a JPEG, PNG, WebP or GIF without decoding it, so that no quality or animation is lost.
//
// Only the parts that are needed to draw the picture are copied. EXIF, XMP, IPTC, comments, embedded thumbnails, unknown
// parts and whatever follows the picture's end are left out. The orientation goes with the EXIF data, so it is returned.
// For a picture that nobody is going to turn, `withOrientation` puts it back.
import { crc32, fromLatin1, toLatin1 } from './bytes.js';

export interface Stripped {
  type: string;
  parts: Uint8Array[];
  /** As in EXIF, from 1 to 8. 1 is upright. */
  orientation: number;
  animated: boolean;
  lossless: boolean;
}

const ORIENTATION_TAG = 0x112;
const [FRAME, RESTART, START, END, SCAN, APP0, APP1, APP2, APP14] = [0xc0, 0xd0, 0xd8, 0xd9, 0xda, 0xe0, 0xe1, 0xe2, 0xee];
const JFIF_BYTES = 18; // without a thumbnail
const PNG_CHUNKS = ['IHDR', 'PLTE', 'IDAT', 'IEND', 'tRNS', 'gAMA', 'cHRM', 'sRGB', 'iCCP', 'sBIT', 'cICP', 'acTL', 'fcTL', 'fdAT'];
const WEBP_CHUNKS = ['VP8X', 'ICCP', 'ANIM', 'ANMF', 'ALPH', 'VP8 ', 'VP8L'];
const [WEBP_METADATA_FLAGS, WEBP_EXIF_FLAG, WEBP_FRAME_BYTES] = [0x0c, 0x08, 16];
const [GIF_FRAME, GIF_EXTENSION, GIF_END, GIF_CONTROL] = [0x2c, 0x21, 0x3b, 0xf9];
/** How the formats with a place for EXIF begin: ours, TIFF and cameras' raw files, Photoshop, HEIF and videos, JPEG XL and JPEG 2000. */
const MAY_HAVE_METADATA = /^(\xff\xd8\xff|\x89PNG|RIFF[^]{4}WEBP|GIF8|II[*+U]\0|IIR[OS]|MM\0[*+]|MMOR|FUJIFILM|8BPS|[^]{4}(ftyp|JXL |jP {2}))/;

const viewOf = (bytes: Uint8Array): DataView => new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
const textAt = (bytes: Uint8Array, at: number, length: number): string => toLatin1(bytes.subarray(at, at + length));
const hasAt = (bytes: Uint8Array, at: number, text: string): boolean => textAt(bytes, at, text.length) === text;

/** Damaged EXIF data counts as upright, as it does in a browser. */
function orientationIn(exif: Uint8Array): number {
  const tiff = hasAt(exif, 0, 'Exif\0\0') ? exif.subarray(6) : exif;
  const [view, little] = [viewOf(tiff), hasAt(tiff, 0, 'II')];
  const directory = tiff.length >= 8 ? view.getUint32(4, little) : Infinity;
  const count = directory + 2 <= tiff.length ? view.getUint16(directory, little) : 0;
  for (let i = 0, at = directory + 2; i < count && at + 12 <= tiff.length; i++, at += 12) {
    const value = view.getUint16(at + 8, little);
    if (view.getUint16(at, little) === ORIENTATION_TAG && value >= 1 && value <= 8) return value;
  }
  return 1;
}

/** A scan's data runs up to the next marker that is neither an escaped 0xff nor a restart. Any marker may follow fill bytes of 0xff. */
function endOfScan(bytes: Uint8Array, from: number): number {
  for (let at = bytes.indexOf(0xff, from); at >= 0; at = bytes.indexOf(0xff, at + 1)) {
    const next = bytes[at + 1];
    if (next && next !== 0xff && (next < RESTART || next >= START)) return at;
  }
  return bytes.length;
}

function jpegNeeds(segment: Uint8Array): boolean {
  const marker = segment[1];
  if (marker === APP0) return hasAt(segment, 4, 'JFIF\0') && segment.length === JFIF_BYTES;
  if (marker === APP2) return hasAt(segment, 4, 'ICC_PROFILE\0');
  if (marker === APP14) return hasAt(segment, 4, 'Adobe');
  return marker < APP0;
}

function stripJpeg(bytes: Uint8Array): Stripped | undefined {
  const parts = [bytes.subarray(0, 2)];
  let orientation: number | undefined;
  for (let at = 2; at < bytes.length;) {
    while (bytes[at] === 0xff && bytes[at + 1] === 0xff) at++;
    const marker = bytes[at + 1];
    const isSegment = marker >= FRAME && (marker < RESTART || marker >= SCAN);
    if (bytes[at] === 0xff && (marker === END || marker === START)) break; // Another picture may follow one that was cut off.
    if (bytes[at] !== 0xff || !isSegment) return undefined;
    const end = at + 2 + viewOf(bytes).getUint16(at + 2);
    const segment = bytes.subarray(at, marker === SCAN ? endOfScan(bytes, end) : end);
    if (marker === APP1 && hasAt(segment, 4, 'Exif\0\0')) orientation ??= orientationIn(segment.subarray(4));
    if (jpegNeeds(segment)) parts.push(segment);
    at += segment.length;
  }
  parts.push(Uint8Array.of(0xff, END));
  return { type: 'image/jpeg', parts, orientation: orientation ?? 1, animated: false, lossless: false };
}

function stripPng(bytes: Uint8Array): Stripped {
  const result = { type: 'image/png', parts: [bytes.subarray(0, 8)], orientation: 1, animated: false, lossless: true };
  for (let at = 8, name = ''; name !== 'IEND';) {
    const chunk = bytes.subarray(at, at + 12 + viewOf(bytes).getUint32(at));
    name = textAt(chunk, 4, 4);
    if (name === 'eXIf') result.orientation = orientationIn(chunk.subarray(8));
    if (name === 'acTL') result.animated = true;
    if (PNG_CHUNKS.includes(name)) result.parts.push(chunk);
    at += chunk.length;
  }
  return result;
}

function riffChunk(name: string, body: Uint8Array[]): Uint8Array[] {
  const head = fromLatin1(`${name}\0\0\0\0`);
  viewOf(head).setUint32(4, body.reduce((sum, part) => sum + part.length, 0), true);
  return [head, ...body];
}

/** A frame of an animation holds chunks of its own. */
function webpChunks(bytes: Uint8Array, result: Stripped, inFrame: boolean): Uint8Array[] {
  const parts: Uint8Array[] = [];
  for (let at = 0; at < bytes.length;) {
    const [name, size] = [textAt(bytes, at, 4), viewOf(bytes).getUint32(at + 4, true)];
    if (at + 8 + size > bytes.length) throw new RangeError('the chunk is cut off');
    const chunk = name === 'VP8X' ? bytes.slice(at, at + 8 + size) : bytes.subarray(at, at + 8 + size + size % 2);
    at += chunk.length;
    if (name === 'VP8X') chunk[8] &= ~WEBP_METADATA_FLAGS;
    if (name === 'EXIF') result.orientation = orientationIn(chunk.subarray(8));
    if (name === 'VP8L') result.lossless = true;
    if (name === 'ANMF' && !inFrame) {
      result.animated = true;
      parts.push(...riffChunk(name, [chunk.subarray(8, 8 + WEBP_FRAME_BYTES), ...webpChunks(chunk.subarray(8 + WEBP_FRAME_BYTES, 8 + size), result, true)]));
    } else if (name !== 'ANMF' && WEBP_CHUNKS.includes(name)) {
      parts.push(chunk);
    }
  }
  return parts;
}

function stripWebp(bytes: Uint8Array): Stripped {
  const result: Stripped = { type: 'image/webp', parts: [], orientation: 1, animated: false, lossless: false };
  result.parts = riffChunk('RIFF', [bytes.subarray(8, 12), ...webpChunks(bytes.subarray(12, 8 + viewOf(bytes).getUint32(4, true)), result, false)]);
  return result;
}

function stripGif(bytes: Uint8Array): Stripped | undefined {
  const paletteBytes = (flags: number): number => (flags & 0x80 ? 6 << (flags & 7) : 0);
  const parts = [bytes.subarray(0, 13 + paletteBytes(bytes[10]))];
  let frames = 0;
  for (let at = parts[0].length; at < bytes.length && bytes[at] !== GIF_END;) {
    const isFrame = bytes[at] === GIF_FRAME;
    if (!isFrame && bytes[at] !== GIF_EXTENSION) return undefined;
    let end = at + (isFrame ? 11 + paletteBytes(bytes[at + 9]) : 2);
    while (bytes[end]) end += bytes[end] + 1;
    if (isFrame) frames++;
    if (isFrame || bytes[at + 1] === GIF_CONTROL || hasAt(bytes, at + 1, '\xff\x0bNETSCAPE2.0')) parts.push(bytes.subarray(at, end + 1));
    at = end + 1;
  }
  parts.push(Uint8Array.of(GIF_END));
  return { type: 'image/gif', parts, orientation: 1, animated: frames > 1, lossless: true };
}

/** Goes by the bytes, not by the file's name or type. Undefined for another format, or if the structure is damaged. */
export function strip(bytes: Uint8Array): Stripped | undefined {
  try {
    if (hasAt(bytes, 0, '\xff\xd8\xff')) return stripJpeg(bytes);
    if (hasAt(bytes, 0, '\x89PNG\r\n\x1a\n')) return stripPng(bytes);
    if (hasAt(bytes, 0, 'RIFF') && hasAt(bytes, 8, 'WEBP')) return stripWebp(bytes);
    return hasAt(bytes, 0, 'GIF8') ? stripGif(bytes) : undefined;
  } catch (error) {
    if (error instanceof RangeError) return undefined; // A length points beyond the end.
    throw error;
  }
}

/** The parts, with EXIF data that has only the orientation. */
export function withOrientation({ type, parts, orientation }: Stripped): Uint8Array[] {
  if (orientation === 1) return parts;
  const exif = `MM\0*\0\0\0\x08\0\x01\x01\x12\0\x03\0\0\0\x01\0${String.fromCharCode(orientation)}\0\0\0\0\0\0`;
  const length = String.fromCharCode(exif.length);
  const insert = (at: number, part: Uint8Array): Uint8Array[] => [...parts.slice(0, at), part, ...parts.slice(at)];
  if (type === 'image/jpeg') {
    return insert(parts[1][1] === APP0 ? 2 : 1, fromLatin1(`\xff\xe1\0${String.fromCharCode(exif.length + 8)}Exif\0\0${exif}`));
  }
  if (type === 'image/png') {
    const chunk = fromLatin1(`\0\0\0${length}eXIf${exif}\0\0\0\0`);
    viewOf(chunk).setUint32(chunk.length - 4, crc32(`eXIf${exif}`));
    return insert(2, chunk);
  }
  const header = parts.find((part) => hasAt(part, 0, 'VP8X'));
  if (!header) return parts; // Without it, readers look for no EXIF data.
  header[8] |= WEBP_EXIF_FLAG;
  return riffChunk('RIFF', [...parts.slice(1), ...riffChunk('EXIF', [fromLatin1(exif)])]);
}

export function mayHaveMetadata(bytes: Uint8Array): boolean {
  return MAY_HAVE_METADATA.test(textAt(bytes, 0, 12));
}

/** A canvas would keep only its first frame. */
export function isAnimatedAvif(bytes: Uint8Array): boolean {
  return hasAt(bytes, 4, 'ftypavis');
}
