// The bytes of unsent files in the device's storage. IndexedDB takes a file as a Blob, which costs the page almost nothing.
// A storage of texts gets it as base64, in pieces, so that no item is too large and other writes can come in between.
//
// A file that fits into one piece is the item "file:ID", as every file was in 0.7.0. A larger one is "piece:ID:0" and so
// on. Piece 0 is written last, so a file that has it is complete.
import { fromBase64, toBase64 } from '../bytes.js';
import { type FileData, isBlob, readFile } from '../platform.js';
import { type Items, SEAL_CHARS, answered, seal, unseal } from '../storage.js';

const PIECE_CHARS = 512 << 10;
const SLICE_BYTES = 4 << 20;
const READ_MS = 60_000;
const BUSY_MS = 30;

function idOf(name: string): string | undefined {
  return (/^file:(.*)$/.exec(name) ?? /^piece:(.*):\d+$/.exec(name))?.[1];
}

function toFile(bytes: Uint8Array, type: string): FileData {
  if (typeof document !== 'undefined') return new Blob([bytes.buffer as ArrayBuffer], { type });
  return { size: bytes.length, type, arrayBuffer: async () => bytes.buffer as ArrayBuffer };
}

/** A storage that answers at once would never let the page draw, so a loop awaits this between its pieces. */
function pauses(): () => Promise<void> {
  let since = Date.now();
  return async () => {
    if (Date.now() - since < BUSY_MS) return;
    await new Promise((done) => setTimeout(done, 0));
    since = Date.now();
  };
}

export class FileStore {
  private readonly pieceBytes: number;

  constructor(private readonly items: Items, maxItemBytes: number) {
    this.pieceBytes = Math.floor((Math.min(PIECE_CHARS, maxItemBytes) - SEAL_CHARS) / 4) * 3;
  }

  /** The file as it is now. A Blob may only refer to a file on the disk, and a private window's IndexedDB keeps no more than that. */
  async copyOf(file: FileData): Promise<FileData> {
    const read = (part: FileData): Promise<ArrayBuffer> => answered(readFile(part), READ_MS);
    if (!this.items.blobs || !isBlob(file)) return toFile(new Uint8Array((await read(file)).slice(0)), file.type);
    const parts: Blob[] = [];
    do parts.push(new Blob([await read(file.slice(parts.length * SLICE_BYTES, (parts.length + 1) * SLICE_BYTES))]));
    while (parts.length * SLICE_BYTES < file.size);
    return new Blob(parts, { type: file.type });
  }

  /** It ends early once the file is no longer `wanted`. */
  async write(id: string, file: FileData, wanted: () => boolean): Promise<void> {
    const { items, pieceBytes } = this;
    // Safari refuses Blobs in a private window.
    if (items.blobs && isBlob(file) && await items.putBlob(`file:${id}`, file).then(() => true, () => false)) return;
    const bytes = new Uint8Array(await readFile(file));
    const count = Math.max(1, Math.ceil(bytes.length / pieceBytes));
    const pause = pauses();
    for (let i = count - 1; i >= 0 && wanted() && !items.cleared; i--) {
      const item = seal(toBase64(bytes.subarray(i * pieceBytes, (i + 1) * pieceBytes)));
      await items.update(count > 1 ? `piece:${id}:${i}` : `file:${id}`, () => item, item.length);
      await pause();
    }
  }

  /** Resolves with undefined if the file is not there, and rejects if it is damaged or unreadable. */
  async read(id: string, { size, type }: { size: number; type: string }): Promise<FileData | undefined> {
    const errors: unknown[] = [];
    const blob = await this.items.getBlob(`file:${id}`).catch((error) => void errors.push(error));
    if (blob) return blob;
    const whole = await this.readPiece(`file:${id}`, size);
    const bytes = whole ?? await this.readPieces(id, size);
    if (!bytes && errors.length) throw errors[0];
    return bytes && toFile(bytes, type);
  }

  /** An item that cannot be removed is reported, and does not keep the others. */
  async remove(goes: (id: string) => boolean): Promise<void> {
    const { items } = this;
    const failed = (error: unknown): string[] => {
      items.failed(error);
      return [];
    };
    const chosen = (names: string[]): string[] => names.filter((name) => idOf(name) !== undefined && goes(idOf(name) as string));
    for (const name of chosen(await items.names().catch(failed))) await items.remove(name).catch(failed);
    for (const name of chosen(await items.blobNames().catch(failed))) await items.removeBlob(name).catch(failed);
  }

  private async readPieces(id: string, size: number): Promise<Uint8Array | undefined> {
    const first = await this.readPiece(`piece:${id}:0`, this.pieceBytes);
    if (!first) return undefined;
    const [bytes, pause] = [new Uint8Array(size), pauses()];
    for (let i = 0, at = 0; at < size; i++) {
      const piece = i ? await this.readPiece(`piece:${id}:${i}`, first.length) : first;
      if (!piece?.length || at + piece.length > size) throw new Error('a piece of it is missing');
      bytes.set(piece, at);
      at += piece.length;
      await pause();
    }
    return bytes;
  }

  private async readPiece(name: string, bytes: number): Promise<Uint8Array | undefined> {
    const item = await this.items.get(name, 2 * bytes);
    if (item === undefined) return undefined;
    const base64 = unseal(item);
    if (base64 === undefined) throw new Error('it is damaged');
    return fromBase64(base64);
  }
}
