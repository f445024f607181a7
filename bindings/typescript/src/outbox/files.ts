// The files of the outbox's rows. Saving or reading a large file takes long, so both run beside the journal's exchanges,
// and one that is slow, damaged or unreadable holds up no other chat.
//
// Each tab has a copy of every waiting file. It uploads that, whatever has become of the original, and saves it again if
// the storage loses it. A file leaves the storage only after the journal has stopped needing it.
import type { FileData } from '../platform.js';
import type { Row } from './rows.js';
import type { FileStore } from './file_store.js';

const ORPHAN_S = 600; // A younger file may belong to a row that another tab has yet to write.

/** An uploaded file is kept too, because the server's copy ends if the message waits for a week. */
export const needsFile = (row: Row): boolean => !!row.file && !row.file.unsaved;

function idOf({ timestamp, clientMsgNo, file }: Row): string {
  return `${timestamp}:${clientMsgNo}${file?.version ? `:${file.version}` : ''}`;
}

export class Files {
  /** What each message has as its `content.file`, by client_msg_no. It is undefined for a file that is lost. */
  readonly shown = new Map<string, FileData | undefined>();
  /** The rows whose file this tab is writing. */
  private readonly saving: Row[] = [];
  /** These three go by the file's id. */
  private readonly copies = new Map<string, Promise<FileData>>();
  private readonly reading = new Set<string>();
  private readonly known = new Map<string, Row>();

  /** `changed` is told when a file has been read or written. */
  constructor(private readonly store: FileStore, private readonly changed: (written: boolean) => void) {}

  get busy(): boolean {
    return this.saving.length > 0;
  }

  isSaving(no: string): boolean {
    return this.saving.some(({ clientMsgNo }) => clientMsgNo === no);
  }

  /** Saves the file that the user has chosen. If that fails, `failed` is told, and the storage keeps nothing of it. */
  add(row: Row, file: FileData, failed: (error: unknown) => void): void {
    const id = idOf(row);
    this.shown.set(row.clientMsgNo, file);
    this.known.set(id, row);
    this.copies.set(id, this.store.copyOf(file));
    void this.save(row, (error) => {
      failed(error);
      return this.store.remove((one) => one === id);
    });
  }

  /** After the storage has lost its items. */
  saveAgain(rows: Row[], failed: (error: unknown) => void): void {
    for (const row of rows) if (this.copies.has(idOf(row))) void this.save(row, failed);
  }

  /** Begins to read the file of another tab or an earlier start. One that is missing counts as lost unless it `mayCome`. */
  fetch(row: Row, mayCome: boolean): void {
    const [id, no] = [idOf(row), row.clientMsgNo];
    if (this.shown.has(no) || this.reading.has(id)) return;
    this.reading.add(id);
    this.known.set(id, row);
    void this.read(row).catch(() => undefined).then((file) => {
      this.reading.delete(id);
      if (!this.known.has(id) || (!file && mayCome)) return;
      this.shown.set(no, file);
      if (file) this.copies.set(id, Promise.resolve(file));
      this.changed(false);
    });
  }

  /** What to upload. Undefined leaves that to the message's own file. Rejects if the only copy is damaged or unreadable. */
  async copy(row: Row): Promise<FileData | undefined> {
    const copy = this.copies.get(idOf(row));
    if (copy) return copy.catch(() => undefined);
    return this.read(row).catch((error) => {
      throw new Error(`the saved file of message ${row.clientMsgNo} cannot be read: ${error}`);
    });
  }

  /** Frees the memory of a message that has ended, and stops saving its file. */
  forget(no: string): void {
    this.shown.delete(no);
    this.known.forEach((row, id) => row.clientMsgNo === no && this.copies.delete(id));
  }

  /** Takes the rows that need their file, and removes the other files that this tab has met. */
  keepOnly(rows: Row[]): void {
    const needed = new Map(rows.map((row) => [idOf(row), row]));
    const gone = new Set([...this.known.keys()].filter((id) => !needed.has(id)));
    for (const id of gone) for (const all of [this.known, this.copies]) all.delete(id);
    for (const no of [...this.shown.keys()]) if (!rows.some(({ clientMsgNo }) => clientMsgNo === no)) this.shown.delete(no);
    needed.forEach((row, id) => this.known.set(id, row));
    if (gone.size) void this.store.remove((id) => gone.has(id));
  }

  /** Removes what dead tabs have left: the files of messages that are `over`, and old ones without a row if the journal is `whole`. */
  removeOrphans(over: (no: string) => boolean, whole: boolean): Promise<void> {
    return this.store.remove((id) => {
      const [timestamp, no] = id.split(':');
      const isOld = Math.abs(Date.now() / 1000 - Number(timestamp)) > ORPHAN_S;
      return !this.known.has(id) && (over(no) || (whole && isOld));
    });
  }

  /** A storage may fail once and work the next time. */
  private read(row: Row): Promise<FileData | undefined> {
    const read = (): Promise<FileData | undefined> => this.store.read(idOf(row), row.file as NonNullable<Row['file']>);
    return read().catch(read);
  }

  private async save(row: Row, failed: (error: unknown) => unknown): Promise<void> {
    const id = idOf(row);
    const copy = this.copies.get(id) as Promise<FileData>;
    const wanted = (): boolean => this.copies.get(id) === copy;
    this.saving.push(row);
    try {
      await this.store.write(id, await copy, wanted);
    } catch (error) {
      if (wanted()) await failed(error);
    }
    this.saving.splice(this.saving.indexOf(row), 1);
    this.changed(true);
    if (!this.known.has(id)) await this.store.remove((one) => one === id); // The last write may have followed the removal.
  }
}
