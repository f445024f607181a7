// Pictures for photos.mjs. `tagged` writes a position into every place that a format offers for one.
import { crc32, deflateSync } from 'node:zlib';

/** The latitude as EXIF stores it, and as the texts have it. */
export const POSITIONS = [Buffer.from('0000000c0000000100000022000000010000162e00000064', 'hex'), Buffer.from('12,34.946N')];
const XMP = `<x:xmpmeta xmlns:x="adobe:ns:meta/"><exif:GPSLatitude>${POSITIONS[1]}</exif:GPSLatitude></x:xmpmeta>`;

const join = (...parts) => Buffer.concat(parts.map((part) => (typeof part === 'string' ? Buffer.from(part, 'latin1') : Buffer.from(part))));
const big = (bytes, ...values) => join(...values.map((n) => Array.from({ length: bytes }, (_, i) => n >>> 8 * (bytes - 1 - i) & 255)));
const little = (bytes, ...values) => join(...values.map((n) => big(bytes, n).reverse()));
const segment = (marker, ...body) => join([0xff, marker], big(2, join(...body).length + 2), ...body);
const chunk = (name, ...body) => join(big(4, join(...body).length), name, ...body, big(4, crc32(join(name, ...body))));
const riff = (name, ...body) => join(name, little(4, join(...body).length), ...body, join(...body).length % 2 ? [0] : []);

const exifOf = (orientation) => join('MM\0*', big(4, 8), big(2, 2, 0x112, 3), big(4, 1), big(2, orientation, 0, 0x8825, 4), big(4, 1, 38, 0),
  big(2, 1, 2, 5), big(4, 3, 56, 0), POSITIONS[0]);

// The chunks of a WebP from a canvas that hold its pixels.
function webpPixels(file) {
  const parts = [];
  for (let at = 12; at < file.length;) {
    const part = file.subarray(at, at += 8 + (file.readUInt32LE(at + 4) + 1 & ~1));
    if (/^(ALPH|VP8[ L])/.test(part.toString('latin1', 0, 4))) parts.push(part);
  }
  return join(...parts);
}

const webpOf = (flags, [width, height], orientation, ...body) => join(riff('RIFF', 'WEBP', riff('VP8X', little(4, flags | 0x1c), little(3, width - 1, height - 1)), ...body,
  riff('EXIF', exifOf(orientation)), riff('XMP ', XMP)), XMP);

export const tagged = {
  // A phone appends further pictures or a video, with metadata of their own.
  jpeg: (file, orientation) => join(file.subarray(0, 2), segment(0xe1, 'Exif\0\0', exifOf(orientation)), segment(0xe1, 'http://ns.adobe.com/xap/1.0/\0', XMP),
    segment(0xed, 'Photoshop 3.0\0', XMP), segment(0xe2, 'MPF\0', XMP), file.subarray(2, -2), segment(0xfe, XMP), file.subarray(-2), [0xff, 0xd8], segment(0xe1, 'Exif\0\0', exifOf(1))),
  png: (file, orientation) => join(file.subarray(0, 33), chunk('eXIf', exifOf(orientation)), chunk('iTXt', 'XML:com.adobe.xmp\0\0\0\0\0', XMP), file.subarray(33, -12),
    chunk('tEXt', 'Comment\0', XMP), chunk('zTXt', 'Raw profile type exif\0\0', deflateSync(exifOf(1), { level: 0 })), file.subarray(-12), XMP),
  webp: (file, orientation, size) => webpOf(0, size, orientation, webpPixels(file)),
};

// Each has two frames of one pixel. `still` is such a pixel as a WebP.
export function animations(still) {
  const control = (sequence) => chunk('fcTL', big(4, sequence, 1, 1, 0, 0), big(2, 1, 10, 0));
  const pixel = (red) => deflateSync(join([0, red, 0, 0, 255]));
  const gifFrame = join([0x21, 0xf9, 4, 0, 10, 0, 0, 0, 0x2c], little(2, 0, 0, 1, 1), [0, 2, 2, 0x44, 1, 0]);
  const webpFrame = riff('ANMF', little(3, 0, 0, 0, 0, 100), [0], webpPixels(still), riff('note', XMP));
  return {
    gif: join('GIF89a', little(2, 1, 1), [0x80, 0, 0, 255, 0, 0, 0, 0, 255], '!\xff\x0bNETSCAPE2.0\x03\x01\0\0\0', '!\xfe', [XMP.length], XMP, [0],
      '!\xff\x0bXMP DataXMP', XMP, [1], Array.from({ length: 256 }, (_, i) => 255 - i), [0], gifFrame, gifFrame, ';'),
    png: tagged.png(join('\x89PNG\r\n\x1a\n', chunk('IHDR', big(4, 1, 1), [8, 6, 0, 0, 0]), chunk('acTL', big(4, 2, 0)), control(0), chunk('IDAT', pixel(255)),
      control(1), chunk('fdAT', big(4, 2), pixel(0)), chunk('IEND')), 1),
    webp: webpOf(2, [1, 1], 1, riff('ANIM', little(2, 0, 0, 0)), webpFrame, webpFrame),
  };
}

// Silence, with 8,000 bytes a second.
export function recording(seconds) {
  return riff('RIFF', 'WAVE', riff('fmt ', little(2, 1, 1), little(4, 8000, 8000), little(2, 1, 8)), riff('data', Buffer.alloc(8000 * seconds, 128)));
}

// Two seconds of red, 16 pixels wide, in VP8.
export const FILM = Buffer.from('GkXfowEAAAAAAAAQQoKFd2VibQBCh4ECQoWBAhhTgGcBAAAAAAACtRFNm3QBAAAAAAAAjE27AQAAAAAAABJTq4QVSalmU6yIAAAAAAAAAJhNuwEAAAAAAAASU6uEFlSua1'
  + 'OsiAAAAAAAAAEF7JoBAAAAAAAAElOrhBBDp3BTrIj//////////027AQAAAAAAABJTq4QcU7trU6yIAAAAAAAAAo3smgEAAAAAAAASU6uEElTDZ1OsiP//////////FUmp'
  + 'ZgEAAAAAAABhKtexgw9CQESJiECfQAAAAAAATYClR1N0cmVhbWVyIG1hdHJvc2thbXV4IHZlcnNpb24gMS4yMi4wAFdBmUdTdHJlYW1lciBNYXRyb3NrYSBtdXhlcgBEYY'
  + 'gLZSr3iQ1yABZUrmsBAAAAAAAAX64BAAAAAAAAVteBAYOBAXPFiEc+kvGgD3tXI+ODhAvrwgBTboZWaWRlbwDgAQAAAAAAACOwgRC6gRCagQJVsAEAAAAAAAAQVbmBAVWx'
  + 'gQZVuoEGVbuBBoaGVl9WUDgAH0O2dQEAAAAAAAER54EAo72BAACA8AIAnQEqEAAQAABHCIWFiIWEiAICAnWqA/gD+gINTRgA/v1u8//jmTcwxP+Obf/xYTwOKMj/8VEAo5'
  + 'WBAMgAsQEAARAQABgAGFgv9AAIAACjlYEBkACxAQABEBAAGAAYWC/0AAgAAKOVgQJYALEBAAEQEAAYABhYL/QACAAAo5WBAyAAsQEAARAQABgAGFgv9AAIAACjlYED6ACx'
  + 'AQABEBAAGAAYWC/0AAgAAKOVgQSwALEBAAEQEAAYABhYL/QACAAAo5WBBXgAsQEAARAQFGAAYWC/0AAgAACjlYEGQACxAQABEBAAGAAYWC/0AAgAAKOVgQcIALEBAAEQEA'
  + 'AYABhYL/QACAAAHFO7awEAAAAAAAAcuwEAAAAAAAATs4EAtwEAAAAAAAAH94EB8YIBcA==', 'base64');

const box = (name, ...body) => join(big(4, 8 + join(...body).length), name, ...body);

// The boxes of a phone's MP4, with these entries behind its frames. The frames have the words of a position by chance.
export const mp4 = (...entries) => join(box('ftyp', 'isom', big(4, 0)), box('mdat', '\xa9xyz'), box('moov', box('udta', ...entries.map((entry) => box(...entry)))));

// `rowAt` gives the red, green and blue bytes of a row.
export function png(width, height, rowAt) {
  const rows = Array.from({ length: height }, (_, y) => join([0], rowAt(y)));
  return join('\x89PNG\r\n\x1a\n', chunk('IHDR', big(4, width, height), [8, 2, 0, 0, 0]), chunk('IDAT', deflateSync(Buffer.concat(rows))), chunk('IEND'));
}

// Grey, 16 by 8 pixels, with these bytes before the restart between its two blocks.
export function restartedJpeg(fill) {
  const table = (kind) => segment(0xc4, [kind, 1], Buffer.alloc(16));
  return join([0xff, 0xd8], segment(0xdb, [0], Buffer.alloc(64, 1)), segment(0xc0, [8], big(2, 8, 16), [1, 1, 0x11, 0]), table(0), table(0x10),
    segment(0xdd, big(2, 1)), segment(0xda, [1, 1, 0, 0, 63, 0]), [0x3f], fill, [0xff, 0xd0, 0x3f], fill, [0xff, 0xd9]);
}

// 80 by 40 pixels. The upper half is red and green, and the lower half is blue. WebKit cannot write this format.
export const WEBP = Buffer.from('UklGRqYAAABXRUJQVlA4IJoAAADwBwCdASpQACgAPm0skkYkIqGhLugAgA2JQBo+uB/APwA2orgH4V/sBxgPiB/K/wAu/+7AP5WB3v5KVLQomkg4Y0RG1bMXwAAA/vCbFU'
  + '0wHjHScr1lv+Pd0j7vBf/5odYCTwlXcBqTHlH1gL84T0DNJfMJe6/fxkrDC8S/Q8Bs/XHs54nRlExsY8T7Y8EfxL47SAdpvDAAAAAA', 'base64');
