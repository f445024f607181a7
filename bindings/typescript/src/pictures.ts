// Prepares a picture for sending, with the browser's codecs: upright, of a bounded size, and without metadata.
//
// A file that is small and upright already only loses its metadata, and so does an animation. Any other is drawn on a canvas
// and encoded again. The result is made of the stripped parts or comes from the canvas, and is never the file that was given.
//
// A canvas cannot always be trusted: a browser that resists fingerprinting reads noise from it, and one that is too large stays
// blank. The file then only loses its metadata too, or is refused if we cannot strip its format.
import type * as wk from 'wukongimjssdk';
import { ApiError } from './api.js';
import { toBase64 } from './bytes.js';
import { readsCanvasTruly } from './canvas.js';
import { pictureClass } from './content.js';
import type { Sdk } from './context.js';
import { TO_UPLOAD } from './file_ids.js';
import { type Stripped, isAnimatedAvif, mayHaveMetadata, strip, withOrientation } from './picture_formats.js';
import { type FileData, isBlob, readFile } from './platform.js';
import { Slots } from './slots.js';

const SIDE_MAX = 2560;
/** A long picture, such as a screenshot of a whole page, is not made narrower than this. */
const SHORT_SIDE_MIN = 1280;
/** What Safari on a phone can draw. */
const CANVAS = { side: 16_384, pixels: 4096 * 4096 };
/** The preview is sharp at 320 CSS pixels on a dense screen. The thumbnail is a blur to show meanwhile. */
const PREVIEW = { side: 640, bytes: 48_000 };
const THUMBNAIL = { side: 32, bytes: 2000 };
const [PHOTO_QUALITY, SMALL_QUALITY] = [0.82, 0.7];
/** A file up to this size is left as it is. So is one whose bytes for each pixel show that it is well compressed. */
const LOSSY = { bytes: 300_000, perPixel: 0.4 };
const LOSSLESS = { bytes: 2_000_000, perPixel: 1 };
/** For each orientation, the matrix that turns a picture upright around its centre. */
const TURNS = [[1, 0, 0, 1], [-1, 0, 0, 1], [-1, 0, 0, -1], [1, 0, 0, -1], [0, 1, 1, 0], [0, 1, -1, 0], [0, -1, -1, 0], [0, -1, 1, 0]];

/** A decoded photo takes 50 MB or more. One at a time also keeps the order of the calls. */
const decoder = new Slots(1);

/** Firefox tells a picture's format by the first part of a Blob alone, so there is only one. */
const blobOf = (parts: Uint8Array[], type: string): Blob => new Blob([joined(parts)], { type });
const painterOf = (canvas: HTMLCanvasElement): CanvasRenderingContext2D => canvas.getContext('2d') as CanvasRenderingContext2D;

function joined(parts: Uint8Array[]): ArrayBuffer {
  const bytes = new Uint8Array(parts.reduce((sum, part) => sum + part.length, 0));
  parts.reduce((at, part) => {
    bytes.set(part, at);
    return at + part.length;
  }, 0);
  return bytes.buffer;
}

function cannotDecode(why: unknown): ApiError {
  return new ApiError(415, 'cannot_decode', `the picture cannot be prepared: ${why instanceof Error ? why.message : why}`);
}

/** Safari frees a canvas late, and limits the memory of all together. */
function free(canvas: HTMLCanvasElement): void {
  canvas.width = canvas.height = 0;
}

function draw(source: ImageBitmap | HTMLCanvasElement, maxSide: number, orientation: number = 1): HTMLCanvasElement {
  const scale = Math.min(1, maxSide / Math.max(source.width, source.height));
  const [width, height] = [source.width, source.height].map((side) => Math.max(1, Math.round(side * scale)));
  const [a, b, c, d] = TURNS[orientation - 1];
  const canvas = Object.assign(document.createElement('canvas'), a ? { width, height } : { width: height, height: width });
  const painter = painterOf(canvas);
  painter.imageSmoothingQuality = 'high';
  painter.setTransform(a, b, c, d, canvas.width / 2, canvas.height / 2);
  painter.drawImage(source, -width / 2, -height / 2, width, height);
  return canvas;
}

/** The length of the longer side after shrinking. */
function sideFor({ width, height }: ImageBitmap, maxSide?: number): number {
  const [long, short] = [Math.max(width, height), Math.min(width, height)];
  return Math.min(long, maxSide ?? Math.max(SIDE_MAX, long * SHORT_SIDE_MIN / short));
}

function fitsCanvas({ width, height }: ImageBitmap, side: number): boolean {
  return side <= CANVAS.side && width * height * (side / Math.max(width, height)) ** 2 <= CANVAS.pixels;
}

function isOpaque(canvas: HTMLCanvasElement): boolean {
  const { data } = painterOf(canvas).getImageData(0, 0, canvas.width, canvas.height);
  for (let at = 3; at < data.length; at += 4) if (data[at] < 255) return false;
  return true;
}

/** A browser that cannot write the type gives a PNG. */
function encode(canvas: HTMLCanvasElement, type: string, quality?: number): Promise<Blob> {
  return new Promise((resolve, reject) => canvas.toBlob((blob) => (blob ? resolve(blob) : reject(new Error('it is too large for this browser'))), type, quality));
}

function isCompact(file: Blob, { width, height }: HTMLCanvasElement, limit: typeof LOSSY): boolean {
  return file.size <= Math.max(limit.bytes, width * height * limit.perPixel);
}

/** Every SDK can show JPEG and PNG. A lossless source, such as a screenshot, stays lossless unless it is really a photo. */
async function encodeMain(canvas: HTMLCanvasElement, lossless: boolean, opaque: boolean): Promise<Blob> {
  const png = (lossless || !opaque) && await encode(canvas, 'image/png');
  return png && (!opaque || isCompact(png, canvas, LOSSLESS)) ? png : encode(canvas, 'image/jpeg', PHOTO_QUALITY);
}

/** A data URL of a smaller copy, which shrinks further until it fits. */
async function smallCopy(source: HTMLCanvasElement, opaque: boolean, { side, bytes }: typeof PREVIEW): Promise<string> {
  const canvas = draw(source, side);
  let blob = await encode(canvas, 'image/webp', SMALL_QUALITY);
  if (blob.type !== 'image/webp' && opaque) blob = await encode(canvas, 'image/jpeg', SMALL_QUALITY);
  free(canvas);
  if (blob.size > bytes && side > 8) return smallCopy(source, opaque, { side: side * 0.8, bytes });
  return `data:${blob.type};base64,${toBase64(new Uint8Array(await blob.arrayBuffer()))}`;
}

async function smallCopies(canvas: HTMLCanvasElement, opaque: boolean, needsPreview: boolean): Promise<{ thumbnail: string; preview?: string }> {
  const preview = needsPreview ? TO_UPLOAD + await smallCopy(canvas, opaque, PREVIEW) : undefined;
  return { thumbnail: await smallCopy(canvas, opaque, THUMBNAIL), preview };
}

function contentOf(sdk: Sdk, file: Blob, { width, height }: { width: number; height: number }, copies?: object): wk.MessageImage {
  return Object.assign(new (pictureClass(sdk))(file as File, width, height), { contentObj: { size: file.size, ...copies } });
}

/** The picture keeps its pixels, and the reader's browser turns it. */
async function keepPixels(sdk: Sdk, bitmap: ImageBitmap, stripped: Stripped): Promise<wk.MessageImage> {
  const { animated, type } = stripped;
  const orientation = animated ? 1 : stripped.orientation;
  const file = blobOf(withOrientation({ ...stripped, orientation }), type);
  const size = TURNS[orientation - 1][0] ? bitmap : { width: bitmap.height, height: bitmap.width };
  if (!readsCanvasTruly()) return contentOf(sdk, file, size);
  const canvas = draw(bitmap, PREVIEW.side, orientation);
  const copies = smallCopies(canvas, isOpaque(canvas), !animated && file.size > 2 * PREVIEW.bytes);
  return contentOf(sdk, file, size, await copies.finally(() => free(canvas)));
}

/** The browser has turned a picture that we could not strip. */
async function redraw(sdk: Sdk, bitmap: ImageBitmap, side: number, source: Blob, stripped?: Stripped): Promise<wk.MessageImage> {
  const { orientation = 1, lossless = false } = stripped ?? {};
  const fits = !!stripped && orientation === 1 && Math.max(bitmap.width, bitmap.height) <= side;
  const canvas = draw(bitmap, side, orientation);
  bitmap.close();
  try {
    const opaque = stripped?.type === 'image/jpeg' || isOpaque(canvas);
    const stays = fits && isCompact(source, canvas, lossless ? LOSSLESS : LOSSY);
    const encoded = stays ? source : await encodeMain(canvas, lossless, opaque);
    const file = fits && source.size <= encoded.size ? source : encoded;
    return contentOf(sdk, file, canvas, await smallCopies(canvas, opaque, file.size > 2 * PREVIEW.bytes));
  } finally {
    free(canvas);
  }
}

async function prepare(sdk: Sdk, given: FileData, maxSide?: number): Promise<wk.MessageImage> {
  const bytes = new Uint8Array(await readFile(given));
  if (isAnimatedAvif(bytes)) throw new Error('an animated AVIF would lose its animation');
  const stripped = strip(bytes);
  const source = blobOf(stripped?.parts ?? [bytes], stripped?.type ?? given.type);
  const bitmap = await createImageBitmap(source);
  try {
    const side = sideFor(bitmap, maxSide);
    const canRedraw = !stripped?.animated && fitsCanvas(bitmap, side) && readsCanvasTruly();
    if (canRedraw) return await redraw(sdk, bitmap, side, source, stripped);
    if (stripped) return await keepPixels(sdk, bitmap, stripped);
    throw new Error('it is too large for a canvas, or this browser does not let pages read one');
  } finally {
    bitmap.close();
  }
}

export async function preparePicture(sdk: Sdk, file: FileData, maxSide?: number): Promise<wk.MessageImage> {
  if (typeof file?.size !== 'number') throw new TypeError('preparePicture takes a File or a Blob');
  if (typeof document === 'undefined' || typeof createImageBitmap !== 'function') throw cannotDecode('that needs the codecs of a browser');
  return decoder.run(() => prepare(sdk, file, maxSide)).catch((error) => Promise.reject(cannotDecode(error)));
}

/** React Native's Blob, which has no `arrayBuffer`, cannot be made of bytes. */
function fileLike(given: FileData, parts: Uint8Array[]): FileData {
  const { type } = given;
  if (isBlob(given) && typeof given.arrayBuffer === 'function') return blobOf(parts, type);
  const bytes = joined(parts);
  return { size: bytes.byteLength, type, arrayBuffer: async () => bytes };
}

/**
 * What to upload for a picture that has these bytes. A JPEG, PNG, WebP or GIF keeps its pixels, and needs no browser. The browser
 * encodes any other format anew. Bytes of no known format, such as encrypted ones, stay as they are. Rejects with `cannot_decode`.
 */
export async function withoutMetadata(sdk: Sdk, file: FileData, bytes: Uint8Array): Promise<FileData> {
  if (!mayHaveMetadata(bytes)) return file;
  const stripped = strip(bytes);
  if (stripped) return fileLike(file, withOrientation(stripped));
  return preparePicture(sdk, file).then((picture) => picture.file as FileData, () => {
    throw new ApiError(415, 'cannot_decode', "the picture's metadata cannot be removed, because it is damaged or its format cannot be read here");
  });
}
