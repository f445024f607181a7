// The unsent messages of all of a user's tabs, in one item, the journal. Their files are kept apart (files.ts).
//
// A tab exchanges its changes for the others' in one atomic update. To send a message, it writes a short lease into the
// row and renews it, so one tab sends, and a tab that dies or freezes holds nothing up for long. That needs no Web Locks,
// which pages on plain http lack. Leases only save work: two tabs that send one row send the same bytes, and the server
// stores them once. So when the storage fails, a tab goes on alone.
//
// A row is written at once, and its tab holds the lease until the file is saved too. The other tabs show the message when
// they have read the file, and send nothing of that chat past it. A row whose file cannot be saved is taken out again.
//
// A browser aborts the updates of a page that unloads. The page then leaves its unwritten texts and discards in the app's
// `store`, where the next start finds them.
import type * as wk from 'wukongimjssdk';
import { ApiError, requestId } from '../api.js';
import { fromBase64, toBase64, toLatin1 } from '../bytes.js';
import { parseJson } from '../content.js';
import type { Context } from '../context.js';
import { findStored } from '../file_life.js';
import { FILE_ID, type FileIds } from '../files.js';
import type { MessageRow } from '../messages.js';
import { type Keeper, type Kept, type Outcome, type Row, type Saved, type Unsent, firstIds, toRow } from '../saved.js';
import { placeholder } from '../uploads.js';
import { FileStore } from './file_store.js';
import { Files, needsFile } from './files.js';
import { Notes } from './notes.js';
import { type Items, parse, seal } from './storage.js';

const LEASE_MS = 6000;
const RENEW_MS = 2000;
const ENDED_MAX = 1000;
const AGREE_MS = 1000;
const [AUTHOR_TRIES, OTHER_TRIES] = [2, 6];
const [ENDED_BYTES, ROW_BYTES] = [256, 512]; // at most, for a message's outcome, and for its short fields and lease
const JOURNAL = 'outbox';
/** Takes the journal's place while that is unreadable. The journal stays, because it may become readable again. */
const SPARE = 'outbox-spare';

interface Journal {
  /** Changes when the item was lost. */
  id: string;
  rows: Row[];
  ended: [string, Outcome][];
  /** With `saving`, the tab is still writing the row's file. */
  leases: Record<string, { tab: string; until: number; saving?: true }>;
}

/** A journal, and the changes of this tab that it has taken. */
interface Written {
  journal: Journal;
  puts: Map<string, Row>;
  ends: Map<string, Outcome>;
}

const chatOf = (row: Row): string => `${row.channelType} ${row.channelID}`;
const bytesOf = (row: Row): number => row.payload.length + (needsFile(row) ? Math.ceil((row.file?.size ?? 0) * 4 / 3) : 0);

/** The file ids in a stored message. The main one stands where the row has its placeholder, unless the message is forwarded. */
function idsIn({ payload }: MessageRow, row?: Row): FileIds {
  const at = toLatin1(fromBase64(row?.payload ?? '')).indexOf(placeholder(row?.clientMsgNo ?? ''));
  const { url, preview } = (parseJson(fromBase64(payload ?? '')) ?? {}) as FileIds;
  const idOrNone = (value?: string): string | undefined => (typeof value === 'string' && FILE_ID.test(value) ? value : undefined);
  return { url: at < 0 ? idOrNone(url) : /^[0-9a-f/]+/.exec(toLatin1(fromBase64(payload ?? '')).slice(at))?.[0], preview: idOrNone(preview) };
}

export class Outbox implements Keeper {
  listener?: (kept: Kept) => void;
  readonly turns: Keeper['turns'] = {
    take: (packet) => this.take(packet.clientMsgNo),
    release: (packet) => void (this.notes.mark(packet.clientMsgNo, 'wanted', false) && this.refresh()),
    file: async ({ clientMsgNo }) => {
      const row = this.notes.get(clientMsgNo).row ?? this.rowOf(clientMsgNo);
      const copy = row?.file && await this.files.copy(row);
      // A tab that died may have sent the message before it could save the file.
      const isLost = row && !copy && !this.notes.get(clientMsgNo).authored;
      if (isLost) await this.onServer(clientMsgNo, new this.context.sdk.Channel(row.channelID, row.channelType));
      return copy;
    },
    agree: (unsent, ids) => this.agree(unsent, ids),
  };

  private readonly tab = requestId();
  /** As it was at the last exchange. */
  private journal?: Journal;
  private readonly notes = new Notes();
  /** The discards that the app's store had at the start. */
  private discardedInStore: string[] = [];
  private readonly files: Files;
  private readonly endedMax: number;
  /** Which item the last exchange has used. */
  private item?: typeof JOURNAL | typeof SPARE;
  /** The spare has been looked at since it was last used, so the journal has all rows. */
  private whole = false;
  private last: Promise<void>;
  private next?: Promise<void>;
  private working = true;
  private timer?: ReturnType<typeof setTimeout>;

  /** The first exchange waits for `after`. */
  constructor(private readonly context: Context, private readonly items: Items, private readonly maxBytes: number,
    after: Promise<void>, private readonly saved?: Saved, private readonly maxItemBytes: number = Infinity) {
    this.last = after;
    this.endedMax = Math.min(ENDED_MAX, Math.ceil(maxItemBytes / 4 / ENDED_BYTES));
    this.files = new Files(new FileStore(items, maxItemBytes), (written) => void this.refresh().then(() => written && items.tell('outbox')));
    items.listeners.push((news) => (news === 'cleared' ? this.leave() : news === 'outbox' && void this.refresh()));
    context.on('connection', ({ state }) => {
      if (state !== 'online') this.releaseAll();
    });
    context.onClose(() => {
      if (!this.files.busy) clearTimeout(this.timer);
      this.releaseAll();
    });
    if (saved) this.takeOver(saved);
    if (saved) this.saveAtUnload(saved);
    this.refresh().then(() => this.removeOrphans()).catch((error) => items.failed(error));
  }

  /** The calls that come during an exchange share the next one. */
  refresh(): Promise<void> {
    return this.next ??= this.last = this.last.then(async () => {
      this.next = undefined;
      if (this.items.cleared) return;
      this.working = await this.exchange().then(() => true, (error) => {
        this.items.failed(error);
        return false;
      });
      this.trimStore();
      // Another tab may end without a word, and an exchange that has failed is repeated.
      const sends = this.context.im.connectManager.connected() && this.journal?.rows.some(({ reason }) => reason === undefined);
      const repeats = !this.working && (!this.journal || this.notes.rows('changed').size + this.notes.outcomes().size > 0);
      const waits = sends || repeats || this.rows().some((row) => !this.isKnown(row));
      clearTimeout(this.timer);
      if (this.files.busy || (waits && !this.context.closed)) this.timer = setTimeout(() => this.refresh(), RENEW_MS);
    });
  }

  put(unsent: Unsent): void {
    const { upload, message: { content: { file } }, packet: { clientMsgNo: no } } = unsent;
    const before = this.rowOf(no);
    const isNewFile = !!upload && !upload.url && !!file && file !== this.files.shown.get(no);
    if (this.isUnsaved(no) && isNewFile) this.notes.setRow('unsaved', { ...toRow(unsent), file: undefined });
    if (this.isUnsaved(no) || (before && before.reason === unsent.reason && before.url === upload?.url)) return;
    const row: Row = { ...before ?? toRow(unsent), reason: unsent.reason, ...firstIds(upload, before) };
    if (!before && upload && !upload.isForward) Object.assign(row, { payload: toBase64(upload.template), file: { size: file?.size ?? 0, type: file?.type ?? '' } });
    if (before && isNewFile) row.file = { size: file.size, type: file.type, version: (before.file?.version ?? 0) + 1 };
    if (isNewFile && !upload.isForward) row.payload = toBase64(upload.template);
    if (!before) this.notes.mark(no, 'authored', true);
    const excess = (!before || isNewFile) && this.excessWith(row);
    if (excess) return this.keepInMemory({ ...row, file: undefined }, excess);
    this.notes.setRow('changed', row);
    if (isNewFile) this.files.add(row, file, (error) => this.notSaved(row, error));
    void this.refresh();
  }

  remove({ clientMsgNo: no }: wk.SendPacket, outcome: Outcome): void {
    const hasRow = !!this.rowOf(no) || this.isShared(no);
    this.notes.end(no, hasRow ? outcome : undefined);
    this.files.forget(no);
    this.trimStore();
    const ends = this.notes.outcomes();
    if (ends.size > ENDED_MAX) this.notes.setClean(ends.keys().next().value as string);
    if (ends.has(no)) void this.refresh();
  }

  holds({ packet: { clientMsgNo: no } }: Unsent): boolean {
    const { state, inStore } = this.notes.get(no);
    return !this.items.cleared && state !== 'unsaved' && (this.isShared(no) || inStore || (this.working && state === 'changed'));
  }

  private rows(): Row[] {
    return [...new Map([...this.journal?.rows ?? [], ...this.notes.rows('changed').values()].map((row) => [row.clientMsgNo, row])).values()]
      .filter(({ clientMsgNo: no }) => this.notes.get(no).state !== 'ended' && !this.isUnsaved(no));
  }

  private rowOf(no: string): Row | undefined {
    if (this.isUnsaved(no)) return undefined;
    return this.notes.get(no).row ?? this.journal?.rows.find(({ clientMsgNo }) => clientMsgNo === no);
  }

  private isUnsaved(no: string): boolean {
    return this.notes.get(no).state === 'unsaved';
  }

  private isShared(no: string): boolean {
    return !!this.journal?.rows.some(({ clientMsgNo }) => clientMsgNo === no);
  }

  private isKnown({ clientMsgNo: no }: Row): boolean {
    const { told, authored } = this.notes.get(no);
    return told || authored;
  }

  private releaseAll(): void {
    const wanted = this.notes.marked('wanted');
    wanted.forEach((no) => this.notes.mark(no, 'wanted', false));
    if (wanted.length) void this.refresh();
  }

  /** Which limit the row would break, if any. */
  private excessWith(row: Row): string | undefined {
    const rows = [...this.rows().filter(({ clientMsgNo }) => clientMsgNo !== row.clientMsgNo), row];
    if (rows.reduce((sum, one) => sum + bytesOf(one), 0) > this.maxBytes) return `the outbox would exceed ${this.maxBytes} bytes`;
    const roomForRows = this.maxItemBytes - this.endedMax * ENDED_BYTES;
    const rowBytes = (one: Row): number => one.payload.length + ROW_BYTES + 3 * (one.channelID.length + (one.topic?.length ?? 0));
    if (rows.reduce((sum, one) => sum + rowBytes(one), 0) <= roomForRows) return undefined;
    return `the unsent messages would not fit into an item of ${this.maxItemBytes} bytes`;
  }

  /** After `close`, no page is left to hold the message. Its row stays, so that the next start shows that it has failed. */
  private notSaved(row: Row, error: unknown): void {
    if (this.context.closed) this.items.failed(error);
    else if (!this.rowOf(row.clientMsgNo)?.url) this.keepInMemory(row, `its file could not be saved: ${error}`);
  }

  private keepInMemory(row: Row, why: string): void {
    const no = row.clientMsgNo;
    this.notes.setRow('unsaved', row);
    if (this.isShared(no)) void this.refresh();
    this.context.report(Object.assign(new Error(`message ${no} waits in this page only, because ${why}`), { code: 'cache_failed' }));
  }

  private async take(no: string): Promise<boolean> {
    if (!this.rowOf(no)) return true;
    this.notes.mark(no, 'wanted', true);
    await this.refresh();
    const lease = this.journal?.leases[no];
    if (!this.working || this.items.cleared) return true;
    return (!lease || lease.tab === this.tab) && !this.followsUnknown(no);
  }

  /** Whether an earlier message of its chat waits, which this tab's queue lacks so far. */
  private followsUnknown(no: string): boolean {
    const rows = this.rows();
    const place = rows.findIndex(({ clientMsgNo }) => clientMsgNo === no);
    return rows.some((row, i) => i < place && row.reason === undefined && !this.isKnown(row) && chatOf(row) === chatOf(rows[place]));
  }

  /** If the server has the message already, this ends it and returns its file ids. */
  private async onServer(no: string, channel: wk.Channel): Promise<FileIds | undefined> {
    const own = await findStored(this.context, channel, no).catch((error) => (error instanceof ApiError && !error.temporary ? undefined : Promise.reject(error)));
    const row = this.rowOf(no);
    if (own) this.listener?.({ rows: [], ended: new Map([[no, { messageID: own.message_idstr, messageSeq: Number(own.message_seq), ...idsIn(own, row) }]]) });
    return own && idsIn(own, row);
  }

  // If the storage fails here, two tabs may each hold an id of their own. The message's author then goes first, and
  // each tab asks the server whether it has the message already.
  private async agree({ packet: { clientMsgNo: no }, message: { channel } }: Unsent, ids: FileIds): Promise<FileIds> {
    const { context } = this;
    if (!this.rowOf(no)) return ids;
    const stored = this.isShared(no) ? await this.onServer(no, channel) : undefined;
    if (stored?.url) return stored;
    const row = this.rowOf(no);
    if (row && firstIds(row, ids).url !== row.url) this.notes.setRow('changed', { ...row, ...ids });
    await this.refresh();
    if (this.working || !this.isShared(no)) return firstIds(this.rowOf(no), ids);
    for (let tries = this.notes.get(no).authored ? AUTHOR_TRIES : OTHER_TRIES; tries > 0 && !this.working && !context.closed; tries--) {
      await new Promise((done) => setTimeout(done, AGREE_MS));
      await this.refresh();
    }
    return firstIds(await this.onServer(no, channel), this.rowOf(no), ids);
  }

  private async exchange(): Promise<void> {
    const before = this.journal;
    const written = await this.writeJournal();
    if (!written) return;
    const { journal, puts, ends } = written;
    const ended = new Map(journal.ended);
    this.journal = journal;
    puts.forEach((row, no) => this.notes.get(no).row === row && !this.isUnsaved(no) && this.notes.setClean(no));
    ends.forEach((_, no) => this.notes.setClean(no));
    // This tab has slept through the end of these, and the record of that has been dropped since.
    for (const { clientMsgNo: no } of before?.rows ?? []) if (!ended.has(no) && !this.isShared(no) && !this.isUnsaved(no)) ended.set(no, {});
    this.files.keepOnly([...journal.rows, ...this.notes.rows('changed').values(), ...this.notes.rows('unsaved').values()].filter(needsFile));
    // The files may have been lost with the journal.
    if (before?.rows.length && before.id !== journal.id) this.files.saveAgain(this.rows().filter(needsFile), (error) => this.items.failed(error));
    const rows = this.readyRows(journal);
    this.notes.markOnly('told', rows.map(({ clientMsgNo }) => clientMsgNo));
    this.listener?.({ rows, ended, files: this.files.shown });
  }

  /** Leaves out the new rows whose file is not here yet. While one is only being read, the rows behind it wait too, to keep their order. */
  private readyRows({ leases }: Journal): Row[] {
    const waitingChats = new Set<string>();
    return this.rows().filter((row) => {
      if (this.isKnown(row)) return true;
      if (!needsFile(row) || this.files.shown.has(row.clientMsgNo)) return !waitingChats.has(chatOf(row));
      const isSaving = !!leases[row.clientMsgNo]?.saving;
      this.files.fetch(row, isSaving);
      if (!isSaving) waitingChats.add(chatOf(row));
      return false;
    });
  }

  /** Writes this tab's changes into the journal, or into the spare. What the spare holds moves back when the journal can be read. */
  private async writeJournal(): Promise<Written | undefined> {
    const { items } = this;
    const spare = this.whole ? undefined : await items.get(SPARE).then((item) => ({ item, journal: parse<Journal>(item) }), () => undefined);
    try {
      const written = await this.write(JOURNAL, spare?.journal);
      this.whole ||= !!spare;
      if (written && spare?.item) void items.remove(SPARE).catch((error) => items.failed(error));
      this.item = JOURNAL;
      return written;
    } catch (error) {
      if (this.item !== SPARE && !await items.isUnreadable(JOURNAL)) throw error;
      const written = await this.write(SPARE);
      if (this.item !== SPARE) items.failed(`the saved outbox cannot be read: ${error}`);
      [this.item, this.whole] = [SPARE, false];
      return written;
    }
  }

  private async write(name: string, spare?: Journal): Promise<Written | undefined> {
    let written: Written | undefined;
    let news = false;
    await this.items.update(name, (item) => {
      const stored = parse<Journal>(item);
      const [puts, ends] = [this.notes.rows('changed'), this.notes.outcomes()];
      const journal = this.merge(stored, puts, ends, spare);
      written = { journal, puts, ends };
      news = JSON.stringify([stored?.rows ?? [], stored?.ended ?? []]) !== JSON.stringify([journal.rows, journal.ended]);
      return stored || news ? seal(JSON.stringify(journal)) : undefined;
    });
    if (news) this.items.tell('outbox');
    return written;
  }

  private merge(stored: Journal | undefined, puts: Map<string, Row>, ends: Map<string, Outcome>, spare?: Journal): Journal {
    // What this tab knows of a journal that was lost goes into the new one.
    const rescued = [stored?.id, spare?.id].includes(this.journal?.id) ? undefined : this.journal;
    const ended = new Map([...rescued?.ended ?? [], ...stored?.ended ?? [], ...spare?.ended ?? []]);
    const rows = new Map([...rescued?.rows ?? [], ...stored?.rows ?? []].map((row) => [row.clientMsgNo, row]));
    spare?.rows.forEach((row) => rows.set(row.clientMsgNo, { ...row, ...firstIds(rows.get(row.clientMsgNo), row) }));
    ends.forEach((outcome, no) => ended.get(no)?.messageID || ended.set(no, outcome));
    puts.forEach((row, no) => {
      const old = rows.get(no);
      const queuedAgain = old?.reason !== undefined && row.reason === undefined;
      if (queuedAgain) rows.delete(no);
      rows.set(no, { ...row, ...firstIds(old, row) });
    });
    for (const no of this.discardedInStore) if (rows.has(no) && !ended.has(no)) ended.set(no, {});
    for (const no of [...ended.keys(), ...this.notes.rows('unsaved').keys()]) rows.delete(no);
    const now = Date.now();
    const leases: Journal['leases'] = {};
    for (const no of rows.keys()) {
      const lease = stored?.leases[no];
      const othersHold = lease && lease.tab !== this.tab && lease.until > now && lease.until <= now + LEASE_MS; // The clock may have been set back.
      if (othersHold) leases[no] = lease;
      else if (this.files.isSaving(no)) leases[no] = { tab: this.tab, until: now + LEASE_MS, saving: true };
      else if (this.notes.get(no).wanted) leases[no] = { tab: this.tab, until: now + LEASE_MS };
    }
    return { id: stored?.id ?? requestId(), rows: [...rows.values()], ended: [...ended].slice(-this.endedMax), leases };
  }

  private async removeOrphans(): Promise<void> {
    if (!this.working || !this.journal || this.items.cleared) return;
    const over = new Set(this.journal.ended.map(([no]) => no));
    await this.files.removeOrphans((no) => over.has(no), this.whole);
  }

  /** Moves the messages of the app's `store` into the journal. If that fails, this tab sends them alone. */
  private takeOver(saved: Saved): void {
    saved.listener = async ({ rows, ended }) => {
      this.discardedInStore = [...ended.keys()];
      for (const row of rows) {
        this.notes.setRow('changed', row);
        this.notes.mark(row.clientMsgNo, 'inStore', true);
      }
      await this.refresh();
      if (!this.working) this.listener?.({ rows: rows.filter(({ clientMsgNo }) => this.notes.get(clientMsgNo).state === 'changed'), ended });
    };
    void saved.refresh();
  }

  private saveAtUnload(saved: Saved): void {
    if (typeof addEventListener !== 'function') return;
    const save = (): void => {
      if (this.items.cleared) return;
      this.notes.outcomes().forEach((outcome, clientMsgNo) => outcome.messageID || saved.remove({ clientMsgNo }, outcome));
      for (const row of this.notes.rows('changed').values()) {
        if (row.file) continue;
        saved.putRow(row);
        this.notes.mark(row.clientMsgNo, 'inStore', true);
      }
    };
    addEventListener('pagehide', save);
    // An app may close its chat because the page unloads, so the listener stays until the last exchange is over.
    this.context.onClose(() => void this.last.then(() => removeEventListener('pagehide', save)));
  }

  /** Removes the rows from the app's store that the journal has taken, or that have ended. */
  private trimStore(): void {
    for (const clientMsgNo of this.notes.marked('inStore')) {
      if (this.notes.get(clientMsgNo).state === 'changed') continue;
      this.notes.mark(clientMsgNo, 'inStore', false);
      this.saved?.remove({ clientMsgNo });
    }
  }

  /** Another tab has signed out. This one goes on with the messages that were written in it. */
  private leave(): void {
    const others = this.rows().map(({ clientMsgNo }) => clientMsgNo).filter((no) => !this.notes.get(no).authored);
    this.journal = undefined;
    this.notes.rows('changed').forEach((_, no) => this.notes.setClean(no));
    this.trimStore();
    this.listener?.({ rows: [], ended: new Map(others.map((no) => [no, {}])) });
  }
}
