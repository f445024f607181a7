// Tells whether a file that is sent as it is may say where it was made, so that an app can ask the user first.
// In doubt the answer is yes. Only the parts of a file that hold metadata are read, so a large video costs little.
import { fromLatin1, toLatin1 } from './bytes.js';
import { mayHaveMetadata } from './picture_formats.js';
import { type FileData, isBlob, readFile } from './platform.js';

const HEAD_BYTES = 16;
const METADATA_BYTES_MAX = 16 << 20;
const BOXES_MAX = 10_000;
const MATROSKA_END_BYTES = 1 << 20;
/** MP4, QuickTime and 3GP. A still picture in such boxes has one of these brands. */
const [BOXES, PICTURE_BRANDS] = [/^[^]{4}(ftyp|moov|mdat|wide|free|skip)/, /^[^]{4}ftyp(he[ivm][cxms]|m[is]f[12]|avi[fs]|crx )/];
const MATROSKA = '\x1aE\xdf\xa3';
/** AVI, Windows Media and MPEG's streams can have a position between any two frames. */
const OTHER_VIDEOS = /^(RIFF[^]{4}AVI |0&\xb2u|\0\0[^]\xba)/;
/** The entries of Android, 3GP, Apple, XMP and Matroska, embedded EXIF data, and the GPS tracks of action cameras, drones and dashcams. */
const LOCATION = /\xa9xyz|loci\0|\.location\.|location\0|LOCATION|GPSLatitude|GPSCoordinates|Exif\0\0|NCDT|gpmd|camm|djmd|rtmd|gps[ 0]|[+-]\d\d\.\d{2,}[+-]\d+\.\d\d/;

type Read = (at: number, length: number) => Promise<string>;

async function readerOf(file: FileData): Promise<Read> {
  if (isBlob(file)) return async (at, length) => toLatin1(new Uint8Array(await readFile(file.slice(at, at + length))));
  const bytes = new Uint8Array(await readFile(file));
  return async (at, length) => toLatin1(bytes.subarray(at, at + length));
}

const numberIn = (bytes: string): number => [...bytes].reduce((sum, byte) => sum * 256 + byte.charCodeAt(0), 0);

/** Reads every box but those with the frames. */
async function boxesHaveLocation(read: Read, size: number): Promise<boolean> {
  for (let at = 0, boxes = 0, metadataBytes = 0; at < size; boxes++) {
    const head = await read(at, HEAD_BYTES);
    const stated = numberIn(head.slice(0, 4));
    const length = (stated === 1 ? numberIn(head.slice(8)) : stated) || size - at;
    const hasFrames = head.slice(4, 8) === 'mdat';
    if (!hasFrames) metadataBytes += length;
    const isBeyondUs = length < 8 || at + length > size || boxes > BOXES_MAX || metadataBytes > METADATA_BYTES_MAX;
    if (isBeyondUs || (!hasFrames && LOCATION.test(await read(at, length)))) return true;
    at += length;
  }
  return false;
}

export async function mayHaveLocation(file: FileData): Promise<boolean> {
  if (typeof file?.size !== 'number') throw new TypeError('mayHaveLocation takes a File or a Blob');
  const read = await readerOf(file);
  const head = await read(0, HEAD_BYTES);
  if (BOXES.test(head) && !PICTURE_BRANDS.test(head)) return boxesHaveLocation(read, file.size);
  if (head.startsWith(MATROSKA)) {
    // Its tags stand before or behind the frames.
    const ends = await Promise.all([0, Math.max(0, file.size - MATROSKA_END_BYTES)].map((at) => read(at, MATROSKA_END_BYTES)));
    return ends.some((text) => /location|GPSLatitude|GPSCoordinates/i.test(text));
  }
  return mayHaveMetadata(fromLatin1(head)) || OTHER_VIDEOS.test(head) || await isTransportStream(read, head);
}

/** Its packets begin with "G". Those of camcorders have four bytes before that. */
async function isTransportStream(read: Read, head: string): Promise<boolean> {
  if (head[0] !== 'G' && head[4] !== 'G') return false;
  return /^((G[^]{187}){4}|([^]{4}G[^]{187}){4})/.test(await read(0, 4 * 192));
}
