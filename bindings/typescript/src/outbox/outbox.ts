// The unsent messages of all of a user's tabs. Their rows are in the journal (journal.ts), and their files are kept apart (files.ts).
//
// A tab exchanges its changes for the others' in one update. To send a message, it writes a short lease into the
// row and renews it, so one tab sends, and a tab that dies or freezes holds nothing up for long. That needs no Web Locks,
// which pages on plain http lack. Leases only save work: two tabs that send one row send the same bytes, and the server
// stores them once. So when the storage fails, a tab goes on alone.
//
// A row is written at once, and its tab holds the lease until the file is saved too. The other tabs show the message when
// they have read the file, and send nothing of that chat past it. If the file cannot be saved, the row stays, and its tab holds
// the lease until the upload is done. Should that tab go first, the message fails where the user sees it.
//
// A browser aborts the updates of a page that unloads. The page then leaves its unwritten rows and discards in the app's
// `store`, where the next start finds them.
import type * as wk from 'wukongimjssdk';
import { ApiError, requestId } from '../api.js';
import { fromBase64, toBase64, toLatin1 } from '../bytes.js';
import { parseJson } from '../content.js';
import type { Context } from '../context.js';
import { findStored } from '../file_life.js';
import { FILE_ID, type FileIds } from '../files.js';
import type { MessageRow } from '../messages.js';
import type { FileData } from '../platform.js';
import type { Items } from '../storage.js';
import { placeholder } from '../uploads.js';
import { FileStore } from './file_store.js';
import { Files, needsFile } from './files.js';
import type { Journal, Shelf } from './journal.js';
import { Notes } from './notes.js';
import { type Kept, type Outcome, type Row, type Unsent, firstIds, toRow } from './rows.js';
import type { StoreShelf } from './store.js';

export const OUTBOX_BYTES = 64 << 20;
const LEASE_MS = 6000;
const RENEW_MS = 2000;
const ENDED_MAX = 1000;
const AGREE_MS = 1000;
const [AUTHOR_TRIES, OTHER_TRIES] = [2, 6];
const [ENDED_BYTES, ROW_BYTES] = [256, 512]; // at most, for a message's outcome, and for its short fields and lease

interface Places {
  items: Items;
  shelf: Shelf;
  /** The app's store, which may be the shelf too. */
  store?: StoreShelf;
  /** The first exchange waits for this. */
  after?: Promise<void>;
  maxBytes?: number;
  maxItemBytes?: number;
}

/** By the shelf's place, so that a new installation reads what the closed one was still writing. */
const lastExchanges = new WeakMap<object, Promise<void>>();

const byNo = (rows: Row[] = []): Map<string, Row> => new Map(rows.map((row) => [row.clientMsgNo, row]));
const withoutFile = (row: Row): Row => ({ ...row, file: row.file && { ...row.file, unsaved: true } });
const chatOf = (row: Row): string => `${row.channelType} ${row.channelID}`;
const bytesOf = (row: Row): number => row.payload.length + (needsFile(row) ? Math.ceil((row.file?.size ?? 0) * 4 / 3) : 0);

/** The file ids in a stored message. The main one stands where the row has its placeholder, unless the message is forwarded. */
function idsIn({ payload }: MessageRow, row?: Row): FileIds {
  const at = toLatin1(fromBase64(row?.payload ?? '')).indexOf(placeholder(row?.clientMsgNo ?? ''));
  const { url, preview } = (parseJson(fromBase64(payload ?? '')) ?? {}) as FileIds;
  const idOrNone = (value?: string): string | undefined => (typeof value === 'string' && FILE_ID.test(value) ? value : undefined);
  return { url: at < 0 ? idOrNone(url) : /^[0-9a-f/]+/.exec(toLatin1(fromBase64(payload ?? '')).slice(at))?.[0], preview: idOrNone(preview) };
}

export class Outbox {
  /** Gets what was read. */
  listener?: (kept: Kept) => void;
  private readonly tab = requestId();
  /** As it was at the last exchange. */
  private journal?: Journal;
  private readonly notes = new Notes();
  /** The ends that the app's store knew of at the start. */
  private endedInStore = new Map<string, Outcome>();
  private readonly items: Items;
  private readonly shelf: Shelf;
  private readonly store?: StoreShelf;
  private readonly files: Files;
  private readonly maxBytes: number;
  private readonly maxItemBytes: number;
  private readonly endedMax: number;
  private last: Promise<void>;
  private next?: Promise<void>;
  /** How the last exchange went. */
  private health: 'working' | 'failing' | 'silent' = 'working';
  private timer?: ReturnType<typeof setTimeout>;

  constructor(private readonly context: Context, { items, shelf, store, after, maxBytes = OUTBOX_BYTES, maxItemBytes = Infinity }: Places) {
    [this.items, this.shelf, this.store, this.maxBytes, this.maxItemBytes] = [items, shelf, store, maxBytes, maxItemBytes];
    this.endedMax = Math.min(ENDED_MAX, Math.ceil(maxItemBytes / 4 / ENDED_BYTES));
    this.files = new Files(new FileStore(items, maxItemBytes), (written) => void this.refresh().then(() => written && items.tell('outbox')));
    items.listeners.push((news) => {
      if (news === 'cleared') this.leave();
      if (news === 'outbox') void this.refresh();
    });
    context.on('connection', ({ state }) => {
      if (state !== 'online') this.releaseAll();
    });
    context.onClose(() => {
      if (!this.files.busy) clearTimeout(this.timer);
      this.releaseAll();
    });
    const beside = store === shelf ? undefined : store;
    this.last = Promise.all([after, lastExchanges.get(shelf.place), beside && this.takeOver(beside)]).then(() => undefined);
    this.watchUnload(beside);
    this.refresh().then(() => this.removeOrphans()).catch((error) => items.failed(error));
  }

  /** Tells the listener what is kept now, and never rejects. The calls that come during an exchange share the next one. */
  refresh(): Promise<void> {
    this.next ??= this.last = this.last.then(async () => {
      this.next = undefined;
      if (this.items.cleared) return;
      this.health = await this.exchange().then(() => 'working' as const, (error) => {
        this.shelf.failed(error);
        return error?.code === 'no_answer' ? 'silent' : 'failing';
      });
      // Without a journal, this tab sends the store's messages alone.
      if (!this.journal) this.listener?.({ rows: this.rows(), ended: this.endedInStore });
      this.trimStore();
      this.planRefresh();
    });
    lastExchanges.set(this.shelf.place, this.next);
    return this.next;
  }

  put(unsent: Unsent): void {
    const { upload, message: { content: { file } }, packet: { clientMsgNo: no } } = unsent;
    const before = this.rowOf(no);
    const isNewFile = !!upload && !upload.url && !!file && unsent.reason === undefined && file !== this.files.shown.get(no);
    if (this.isUnsaved(no) || (before && before.reason === unsent.reason && before.url === upload?.url)) return;
    const row: Row = { ...before ?? toRow(unsent), reason: unsent.reason, needs: unsent.needs, ...firstIds(upload, before) };
    if (upload && !upload.isForward && (!before || isNewFile)) {
      row.payload = toBase64(upload.template);
      row.file = { size: file?.size ?? 0, type: file?.type ?? '', version: before && (before.file?.version ?? 0) + 1, sealed: upload.sealed || undefined };
    }
    if (!before) this.notes.mark(no, 'authored', true);
    const excess = !before && this.excessWith(withoutFile(row));
    if (excess) {
      this.notes.setRow('unsaved', withoutFile(row));
      return this.reportUnsaved(no, excess);
    }
    this.notes.setRow('changed', row);
    if (isNewFile && row.file) this.addFile(row, file);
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

  /** Whether a later installation can send the message, provided that this page lives on to finish its writes. */
  holds({ packet: { clientMsgNo: no } }: Unsent): boolean {
    const { state, inStore } = this.notes.get(no);
    const hasRow = state !== 'unsaved' && (this.isShared(no) || inStore || (this.working && state === 'changed'));
    return !this.items.cleared && hasRow && !this.uploadsAlone(no);
  }

  /** Whether it can also if the page goes now. A page cannot tell a reload from the end of its tab. */
  outlastsPage(unsent: Unsent): boolean {
    const no = unsent.packet.clientMsgNo;
    return this.holds(unsent) && !this.files.isSaving(no) && (this.isShared(no) || !!this.store?.outlastsTab);
  }

  /** Refreshes, and resolves with whether this tab may send the message now. */
  async take({ clientMsgNo: no }: wk.SendPacket): Promise<boolean> {
    if (!this.rowOf(no) && !this.isUnsaved(no)) return true;
    this.notes.mark(no, 'wanted', true);
    const refreshed = this.refresh();
    if (this.health !== 'silent') await refreshed;
    const lease = this.journal?.leases[no];
    if (!this.working || this.items.cleared) return true;
    const isLeased = !!lease && lease.tab !== this.tab;
    // A hidden tab's timers may be too slow to renew its lease, but news wakes it.
    if (isLeased) this.items.tell('outbox');
    return !isLeased && !this.followsUnknown(no);
  }

  release({ clientMsgNo: no }: wk.SendPacket): void {
    if (this.notes.mark(no, 'wanted', false)) void this.refresh();
  }

  /** The saved copy of the message's file, if there is one. Rejects if that is damaged or unreadable. */
  async file({ clientMsgNo: no }: wk.SendPacket): Promise<FileData | undefined> {
    const row = this.rowOf(no);
    const copy = row && needsFile(row) ? await this.files.copy(row) : undefined;
    // A tab that died may have sent the message before it could save the file.
    const isLost = row && !copy && !this.notes.get(no).authored;
    if (isLost) await this.onServer(no, new this.context.sdk.Channel(row.channelID, row.channelType));
    return copy;
  }

  /**
   * Resolves with the file ids that the message has to use, which are those of the first tab to bring any.
   * If the storage fails here, two tabs may each hold an id of their own. The message's author then goes first, and
   * each tab asks the server whether it has the message already.
   */
  async agree({ packet: { clientMsgNo: no }, message: { channel }, upload }: Unsent, ids: FileIds): Promise<FileIds> {
    const { context } = this;
    if (!this.rowOf(no)) return ids;
    const hasRivals = this.isShared(no) && !this.uploadsAlone(no);
    const stored = hasRivals ? await this.onServer(no, channel) : undefined;
    if (stored?.url) return stored;
    const row = this.rowOf(no);
    if (row && firstIds(row, ids).url !== row.url) this.notes.setRow('changed', { ...row, ...ids, ...upload?.sealed && { payload: toBase64(upload.template) } });
    await this.refresh();
    if (this.working || !hasRivals) return firstIds(this.rowOf(no), ids);
    for (let tries = this.notes.get(no).authored ? AUTHOR_TRIES : OTHER_TRIES; tries > 0 && !this.working && !context.closed; tries--) {
      await new Promise((done) => setTimeout(done, AGREE_MS));
      await this.refresh();
    }
    return firstIds(await this.onServer(no, channel), this.rowOf(no), ids);
  }

  /** Removes all that the device has of this user, also the cache, and writes no more. Gives a promise for each place. */
  clear(): Promise<void>[] {
    return [this.items.clear(), ...this.store ? [this.store.clear()] : []];
  }

  private get working(): boolean {
    return this.health === 'working';
  }

  /** Another tab may end without a word, a lease has to be renewed, and an exchange that has failed is repeated. */
  private planRefresh(): void {
    const { context, notes } = this;
    const sends = context.im.connectManager.connected() && this.journal?.rows.some(({ reason }) => reason === undefined);
    const repeats = !this.working && (!this.journal || notes.rows('changed').size + notes.outcomes().size > 0);
    const waits = sends || repeats || this.rows().some((row) => !this.isKnown(row) || this.keepsLease(row));
    clearTimeout(this.timer);
    if (this.files.busy || (waits && !context.closed)) this.timer = setTimeout(() => this.refresh(), RENEW_MS);
  }

  private rows(): Row[] {
    return [...byNo([...this.journal?.rows ?? [], ...this.changedRows().values()]).values()]
      .filter(({ clientMsgNo: no }) => this.notes.get(no).state !== 'ended' && !this.isUnsaved(no));
  }

  /** Those of the app's store come first, because they are older than all that was written since the start. */
  private changedRows(): Map<string, Row> {
    const rows = [...this.notes.rows('changed').values()];
    return byNo([...rows.filter(({ clientMsgNo: no }) => !this.notes.get(no).authored && this.notes.get(no).inStore), ...rows]);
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

  private uploadsAlone(no: string): boolean {
    return this.notes.get(no).holdsFile && !this.rowOf(no)?.url;
  }

  private keepsLease({ clientMsgNo: no, reason }: Row): boolean {
    return reason === undefined && this.uploadsAlone(no) && !this.context.closed;
  }

  private releaseAll(): void {
    const leased = [...this.notes.marked('wanted'), ...this.notes.marked('holdsFile')];
    leased.forEach((no) => this.notes.mark(no, 'wanted', false));
    if (leased.length) void this.refresh();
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

  /** The file of a content that encrypts is not saved, because the storage would have it in the clear. */
  private addFile(row: Row, file: FileData): void {
    if (!this.shelf.keepsFiles || row.file?.sealed) return this.holdFile(row);
    const excess = this.excessWith(row);
    if (excess) return this.holdFile(row, excess);
    this.notes.mark(row.clientMsgNo, 'holdsFile', false);
    this.files.add(row, file, (error) => {
      const now = this.rowOf(row.clientMsgNo);
      if (this.context.closed) this.items.failed(error);
      else if (now && !now.url) this.holdFile(now, `its file could not be saved: ${error}`);
    });
  }

  /** With a cause, the app is told. */
  private holdFile(row: Row, cause?: string): void {
    this.notes.setRow('changed', withoutFile(row));
    this.notes.mark(row.clientMsgNo, 'holdsFile', true);
    if (cause) this.reportUnsaved(row.clientMsgNo, cause);
  }

  private reportUnsaved(no: string, cause: string): void {
    this.context.report(Object.assign(new Error(`message ${no} waits in this page only, because ${cause}`), { code: 'cache_failed' }));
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

  private async exchange(): Promise<void> {
    const before = this.journal;
    let written: { journal: Journal; puts: Map<string, Row>; ends: Map<string, Outcome> } | undefined;
    const isNews = await this.shelf.update((stored, spare) => {
      const [puts, ends] = [this.changedRows(), this.notes.outcomes()];
      written = { journal: this.merge(stored, puts, ends, spare), puts, ends };
      return written.journal;
    });
    if (isNews) this.items.tell('outbox');
    if (!written || this.items.cleared) return;
    const { journal, puts, ends } = written;
    const ended = new Map(journal.ended);
    this.journal = journal;
    puts.forEach((row, no) => this.notes.get(no).row === row && !this.isUnsaved(no) && this.notes.setClean(no));
    ends.forEach((_, no) => this.notes.setClean(no));
    // This tab has slept through the end of these, and the record of that has been dropped since.
    for (const { clientMsgNo: no } of before?.rows ?? []) if (!ended.has(no) && !this.isShared(no) && !this.isUnsaved(no)) ended.set(no, {});
    this.files.keepOnly([...journal.rows, ...this.notes.rows('changed').values()].filter(needsFile));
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

  private merge(stored: Journal | undefined, puts: Map<string, Row>, ends: Map<string, Outcome>, spare?: Journal): Journal {
    // What this tab knows of a journal that was lost goes into the new one.
    const rescued = [stored?.id, spare?.id].includes(this.journal?.id) ? undefined : this.journal;
    const [storedRows, storedEnds] = [byNo(stored?.rows), new Map(stored?.ended)];
    const ended = new Map([...rescued?.ended.filter(([no]) => !storedEnds.has(no)) ?? [], ...storedEnds, ...spare?.ended ?? []]);
    const rows = byNo([...rescued?.rows.filter(({ clientMsgNo: no }) => !storedRows.has(no)) ?? [], ...storedRows.values()]);
    spare?.rows.forEach((row) => rows.set(row.clientMsgNo, { ...row, ...firstIds(rows.get(row.clientMsgNo), row) }));
    ends.forEach((outcome, no) => ended.get(no)?.messageID || ended.set(no, outcome));
    puts.forEach((row, no) => {
      const old = rows.get(no);
      const queuedAgain = old?.reason !== undefined && row.reason === undefined;
      if (queuedAgain) rows.delete(no);
      rows.set(no, { ...row, ...firstIds(old, row) });
    });
    for (const [no, outcome] of this.endedInStore) if (rows.has(no) && !ended.has(no)) ended.set(no, outcome);
    for (const no of ended.keys()) rows.delete(no);
    const [now, isOnline] = [Date.now(), this.context.im.connectManager.connected()];
    const leases: Journal['leases'] = {};
    for (const [no, row] of rows) {
      const lease = stored?.leases[no];
      const othersHold = lease && lease.tab !== this.tab && lease.until > now && lease.until <= now + LEASE_MS; // The clock may have been set back.
      if (othersHold) leases[no] = lease;
      else if (this.files.isSaving(no)) leases[no] = { tab: this.tab, until: now + LEASE_MS, saving: true };
      else if ((isOnline && this.notes.get(no).wanted) || this.keepsLease(row)) leases[no] = { tab: this.tab, until: now + LEASE_MS };
    }
    return { id: stored?.id ?? requestId(), rows: [...rows.values()], ended: [...ended].slice(-this.endedMax), leases };
  }

  private async removeOrphans(): Promise<void> {
    if (!this.working || !this.journal || this.items.cleared) return;
    const over = new Set(this.journal.ended.map(([no]) => no));
    await this.files.removeOrphans((no) => over.has(no), this.shelf.whole);
  }

  /** Reads the messages of the app's `store`, which the first exchange moves into the journal. */
  private async takeOver(store: StoreShelf): Promise<void> {
    await this.changeStore(store, ({ rows, ended }) => {
      this.endedInStore = new Map(ended);
      for (const row of rows) {
        this.notes.setRow('changed', row);
        this.notes.mark(row.clientMsgNo, 'inStore', true);
      }
      return {};
    });
  }

  private async changeStore(store: StoreShelf, changes: (stored: Journal) => Partial<Journal>, how: 'update' | 'updateAtOnce' = 'update'): Promise<void> {
    await store[how]((stored) => ({ ...stored as Journal, ...changes(stored as Journal) })).catch((error) => store.failed(error));
  }

  private leaveInStore(store: StoreShelf): void {
    const [puts, ends] = [this.changedRows(), this.notes.outcomes()];
    if (this.items.cleared || puts.size + ends.size === 0) return;
    puts.forEach((_, no) => this.notes.mark(no, 'inStore', true));
    void this.changeStore(store, ({ rows, ended }) => ({
      rows: [...byNo([...rows, ...puts.values()]).values()].filter(({ clientMsgNo: no }) => !ends.has(no)),
      ended: [...new Map([...ended, ...[...ends].filter(([, { messageID }]) => !messageID)])],
    }), 'updateAtOnce');
  }

  private watchUnload(beside?: StoreShelf): void {
    if (!beside || typeof addEventListener !== 'function') return;
    const leave = (): void => this.leaveInStore(beside);
    addEventListener('pagehide', leave);
    // An app may close its chat because the page unloads, so the listener stays until the last exchange is over.
    this.context.onClose(() => void this.last.then(() => removeEventListener('pagehide', leave)));
  }

  /** Removes the rows from the app's store that the journal has taken, or that have ended. */
  private trimStore(): void {
    const gone = this.notes.marked('inStore').filter((no) => this.notes.get(no).state !== 'changed');
    gone.forEach((no) => this.notes.mark(no, 'inStore', false));
    if (this.store && gone.length) void this.changeStore(this.store, ({ rows }) => ({ rows: rows.filter(({ clientMsgNo: no }) => !gone.includes(no)) }));
  }

  /** Another tab has signed out. This one goes on with the messages that were written in it. */
  private leave(): void {
    const others = this.rows().map(({ clientMsgNo }) => clientMsgNo).filter((no) => !this.notes.get(no).authored);
    this.journal = undefined;
    this.notes.rows('changed').forEach((_, no) => this.notes.setClean(no));
    this.store?.clear().catch((error) => this.shelf.failed(error)); // It may be this tab's own.
    this.listener?.({ rows: [], ended: new Map(others.map((no) => [no, {}])) });
  }
}
