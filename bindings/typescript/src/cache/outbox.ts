// The unsent messages of all of a user's tabs, in one item, the journal. Each file has an item of its own.
//
// A tab exchanges its changes for the others' in one atomic update. To send a message, it writes a short lease into the
// row and renews it, so one tab sends, and a tab that dies or freezes holds nothing up for long. That needs no Web Locks,
// which pages on plain http lack. Leases only save work: two tabs that send one row send the same bytes, and the server
// stores them once. So when the storage fails, a tab goes on alone.
import type * as wk from 'wukongimjssdk';
import { ApiError, requestId } from '../api.js';
import { fromBase64, toBase64, toLatin1 } from '../bytes.js';
import type { Context } from '../context.js';
import type { MessageRow } from '../messages.js';
import type { FileData } from '../platform.js';
import { type Keeper, type Kept, type Outcome, type Row, type Saved, type Unsent, toRow } from '../saved.js';
import { placeholder } from '../uploads.js';
import { type Items, parse, seal, unseal } from './storage.js';

const LEASE_MS = 6000;
const RENEW_MS = 2000;
const ENDED_MAX = 1000;
const AGREE_MS = 1000;
const [AUTHOR_TRIES, OTHER_TRIES] = [2, 6];
const ORPHAN_S = 600; // A file is written before its row.

interface Journal {
  /** Changes when the item was lost. */
  id: string;
  rows: Row[];
  ended: [string, Outcome][];
  leases: Record<string, { tab: string; until: number }>;
}

const fileName = ({ timestamp, clientMsgNo }: Row): string => `file:${timestamp}:${clientMsgNo}`;
const needsFile = (row: Row): boolean => !!row.file && !row.url;
const bytesOf = (row: Row): number => row.payload.length + (needsFile(row) ? Math.ceil((row.file?.size ?? 0) * 4 / 3) : 0);

/** The file id in a stored message, which stands where the row has its placeholder. */
function urlIn({ payload }: MessageRow, row?: Row): string | undefined {
  const at = toLatin1(fromBase64(row?.payload ?? '')).indexOf(placeholder(row?.clientMsgNo ?? ''));
  return at < 0 ? undefined : /^[0-9a-f/]+/.exec(toLatin1(fromBase64(payload ?? '')).slice(at))?.[0];
}

function toFile(base64: string, type: string): FileData {
  const bytes = fromBase64(base64);
  if (typeof document !== 'undefined') return new Blob([bytes.buffer as ArrayBuffer], { type });
  return { size: bytes.length, type, arrayBuffer: async () => bytes.buffer as ArrayBuffer };
}

export class Outbox implements Keeper {
  listener?: (kept: Kept) => void;
  readonly turns: Keeper['turns'] = {
    take: (packet) => this.take(packet.clientMsgNo),
    release: (packet) => void (this.wanted.delete(packet.clientMsgNo) && this.refresh()),
    agree: (unsent, url) => this.agree(unsent, url),
  };

  private readonly tab = requestId();
  /** As it was at the last exchange. */
  private journal?: Journal;
  /** What has yet to be written. Like the other collections, they go by client_msg_no. */
  private readonly puts = new Map<string, Row>();
  private readonly ends = new Map<string, Outcome>();
  /** The messages whose lease this tab holds or asks for. */
  private readonly wanted = new Set<string>();
  private readonly authored = new Set<string>();
  /** Those that there was no room for. They stay with this tab. */
  private readonly unsaved = new Set<string>();
  private readonly files = new Map<string, FileData>();
  private readonly writtenFiles = new Set<string>();
  private last: Promise<void>;
  private next?: Promise<void>;
  private working = true;
  private timer?: ReturnType<typeof setTimeout>;

  /** The first exchange waits for `after`. */
  constructor(private readonly context: Context, private readonly items: Items, private readonly maxBytes: number,
    after: Promise<void>, saved?: Saved) {
    this.last = after;
    items.listeners.push((news) => (news === 'cleared' ? this.leave() : news === 'outbox' && void this.refresh()));
    context.on('connection', ({ state }) => {
      if (state === 'online' || !this.wanted.size) return;
      this.wanted.clear();
      void this.refresh();
    });
    context.onClose(() => {
      clearTimeout(this.timer);
      if (this.wanted.size) void this.refresh();
      this.wanted.clear();
    });
    if (saved) this.takeOver(saved);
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
      // Another tab may end without a word, and a write that has failed is repeated.
      const sends = this.context.im.connectManager.connected() && this.journal?.rows.some(({ reason }) => reason === undefined);
      const waits = sends || (!this.working && this.puts.size + this.ends.size > 0);
      clearTimeout(this.timer);
      if (waits && !this.context.closed) this.timer = setTimeout(() => this.refresh(), RENEW_MS);
    });
  }

  put(unsent: Unsent): void {
    const { upload, message: { content: { file } }, packet: { clientMsgNo: no } } = unsent;
    const before = this.rowOf(no);
    if (this.unsaved.has(no) || (before && before.reason === unsent.reason && before.url === upload?.url)) return;
    const row: Row = { ...before ?? toRow(unsent), reason: unsent.reason, url: upload?.url };
    if (!before && upload) Object.assign(row, { payload: toBase64(upload.template), file: { size: file?.size ?? 0, type: file?.type ?? '' } });
    if (!before) this.authored.add(no);
    if (!before && this.rows().reduce((sum, one) => sum + bytesOf(one), bytesOf(row)) > this.maxBytes) {
      return this.keepInMemory(no, `the outbox would exceed ${this.maxBytes} bytes`);
    }
    if (needsFile(row) && file) this.files.set(no, file);
    this.puts.set(no, row);
    void this.refresh();
  }

  remove({ clientMsgNo: no }: wk.SendPacket, outcome: Outcome): void {
    if (this.rowOf(no)) this.ends.set(no, outcome);
    for (const all of [this.puts, this.authored, this.unsaved, this.wanted, this.files]) all.delete(no);
    if (this.ends.size > ENDED_MAX) this.ends.delete(this.ends.keys().next().value as string);
    if (this.ends.has(no)) void this.refresh();
  }

  holds({ packet: { clientMsgNo: no } }: Unsent): boolean {
    return !this.items.cleared && (this.isShared(no) || (this.working && this.puts.has(no)));
  }

  private rows(): Row[] {
    return [...new Map([...this.journal?.rows ?? [], ...this.puts.values()].map((row) => [row.clientMsgNo, row])).values()]
      .filter(({ clientMsgNo }) => !this.ends.has(clientMsgNo));
  }

  private rowOf(no: string): Row | undefined {
    return this.puts.get(no) ?? this.journal?.rows.find(({ clientMsgNo }) => clientMsgNo === no);
  }

  private isShared(no: string): boolean {
    return !!this.journal?.rows.some(({ clientMsgNo }) => clientMsgNo === no);
  }

  private keepInMemory(no: string, why: string): void {
    this.puts.delete(no);
    this.unsaved.add(no);
    this.context.report(Object.assign(new Error(`message ${no} waits in this page only, because ${why}`), { code: 'cache_failed' }));
  }

  private async take(no: string): Promise<boolean> {
    if (!this.rowOf(no)) return true;
    this.wanted.add(no);
    await this.refresh();
    const lease = this.journal?.leases[no];
    return !this.working || this.items.cleared || !lease || lease.tab === this.tab;
  }

  // If the storage fails here, two tabs may each hold an id of their own. The message's author then goes first, and
  // each tab asks the server whether it has the message already.
  private async agree({ packet: { clientMsgNo: no }, message: { channel } }: Unsent, url: string): Promise<string> {
    const { context } = this;
    const onServer = async (): Promise<string | undefined> => {
      const { messages = [] } = await context.post<{ messages?: MessageRow[] }>('/messages', channel, { client_msg_nos: [no] })
        .catch((error) => (error instanceof ApiError && !error.temporary ? { messages: [] } : Promise.reject(error)));
      const [own, row] = [messages.find(({ from_uid: uid }) => uid === context.im.config.uid), this.rowOf(no)];
      if (own) this.listener?.({ rows: [], ended: new Map([[no, { messageID: own.message_idstr, messageSeq: Number(own.message_seq), url: urlIn(own, row) }]]) });
      return own && urlIn(own, row);
    };
    if (!this.rowOf(no)) return url;
    const stored = this.isShared(no) && await onServer();
    if (stored) return stored;
    const row = this.rowOf(no);
    if (row && !row.url) this.puts.set(no, { ...row, url });
    await this.refresh();
    if (this.working || !this.isShared(no)) return this.rowOf(no)?.url ?? url;
    for (let tries = this.authored.has(no) ? AUTHOR_TRIES : OTHER_TRIES; tries > 0 && !this.working && !context.closed; tries--) {
      await new Promise((done) => setTimeout(done, AGREE_MS));
      await this.refresh();
    }
    return await onServer() ?? this.rowOf(no)?.url ?? url;
  }

  private async exchange(): Promise<void> {
    await this.writeFiles();
    const before = this.journal;
    let puts = new Map<string, Row>();
    let ends = new Map<string, Outcome>();
    let journal: Journal | undefined;
    let news = false;
    await this.items.update('outbox', (item) => {
      const stored = parse<Journal>(item);
      // A message that came while the files were written waits for the next exchange, and so do those behind it.
      const rows = [...this.puts];
      const unready = rows.findIndex(([no, row]) => needsFile(row) && this.files.has(no) && !this.writtenFiles.has(no));
      [puts, ends] = [new Map(unready < 0 ? rows : rows.slice(0, unready)), new Map(this.ends)];
      journal = this.merge(stored, puts, ends);
      news = JSON.stringify([stored?.rows ?? [], stored?.ended ?? []]) !== JSON.stringify([journal.rows, journal.ended]);
      return stored || news ? seal(JSON.stringify(journal)) : undefined;
    });
    if (!journal) return;
    if (news) this.items.tell('outbox');
    const { id, rows } = journal;
    const ended = new Map(journal.ended);
    await this.readFiles(rows.filter(({ clientMsgNo }) => !this.rowOf(clientMsgNo)));
    // The files may have been lost with the journal.
    const lost = !!before?.rows.length && before.id !== id;
    if (lost) this.writtenFiles.clear();
    this.journal = journal;
    puts.forEach((row, no) => this.puts.get(no) === row && this.puts.delete(no));
    ends.forEach((_, no) => this.ends.delete(no));
    // This tab has slept through the end of these, and the record of that has been dropped since.
    for (const { clientMsgNo: no } of before?.rows ?? []) if (!ended.has(no) && !this.isShared(no)) ended.set(no, {});
    this.listener?.({ rows: this.rows(), ended, files: this.files });
    if (lost) await this.writeFiles();
    for (const row of [...before?.rows ?? [], ...puts.values()].filter(needsFile)) {
      const now = this.rowOf(row.clientMsgNo);
      if ((now && needsFile(now)) || !this.writtenFiles.delete(row.clientMsgNo)) continue;
      this.files.delete(row.clientMsgNo);
      await this.items.update(fileName(row), () => undefined);
    }
  }

  private merge(stored: Journal | undefined, puts: Map<string, Row>, ends: Map<string, Outcome>): Journal {
    // What this tab knows of a journal that was lost goes into the new one.
    const rescued = stored?.id === this.journal?.id ? undefined : this.journal;
    const ended = new Map([...rescued?.ended ?? [], ...stored?.ended ?? []]);
    const rows = new Map([...rescued?.rows ?? [], ...stored?.rows ?? []].map((row) => [row.clientMsgNo, row]));
    ends.forEach((outcome, no) => ended.get(no)?.messageID || ended.set(no, outcome));
    puts.forEach((row, no) => {
      const old = rows.get(no);
      const queuedAgain = old?.reason !== undefined && row.reason === undefined;
      if (queuedAgain) rows.delete(no);
      rows.set(no, { ...row, url: old?.url ?? row.url });
    });
    ended.forEach((_, no) => rows.delete(no));
    const now = Date.now();
    const leases: Journal['leases'] = {};
    for (const no of rows.keys()) {
      const lease = stored?.leases[no];
      const othersHold = lease && lease.tab !== this.tab && lease.until > now && lease.until <= now + LEASE_MS; // The clock may have been set back.
      if (othersHold) leases[no] = lease;
      else if (this.wanted.has(no)) leases[no] = { tab: this.tab, until: now + LEASE_MS };
    }
    return { id: stored?.id ?? requestId(), rows: [...rows.values()], ended: [...ended].slice(-ENDED_MAX), leases };
  }

  private async writeFiles(): Promise<void> {
    for (const row of this.rows()) {
      const no = row.clientMsgNo;
      const file = this.files.get(no);
      if (!needsFile(row) || !file || this.writtenFiles.has(no)) continue;
      try {
        const bytes = new Uint8Array(await file.arrayBuffer());
        const item = seal(typeof btoa === 'function' ? btoa(toLatin1(bytes)) : toBase64(bytes));
        await this.items.update(fileName(row), () => item, item.length);
        this.writtenFiles.add(no);
        if (!this.rowOf(no) && this.writtenFiles.delete(no)) await this.items.update(fileName(row), () => undefined);
      } catch (error) {
        if (this.isShared(no)) this.writtenFiles.add(no);
        else if (this.puts.has(no)) this.keepInMemory(no, `its file could not be saved: ${error}`);
      }
    }
  }

  /** A message whose file is lost is shown all the same, and fails when it is its turn. */
  private async readFiles(rows: Row[]): Promise<void> {
    for (const row of rows) {
      const no = row.clientMsgNo;
      if (!needsFile(row) || this.writtenFiles.has(no) || this.files.has(no)) continue;
      const base64 = unseal(await this.items.get(fileName(row), bytesOf(row)));
      if (base64 !== undefined) this.files.set(no, toFile(base64, row.file?.type ?? ''));
      this.writtenFiles.add(no);
    }
  }

  private async removeOrphans(): Promise<void> {
    if (!this.working || this.items.cleared) return;
    for (const name of await this.items.names()) {
      const isOld = name.startsWith('file:') && Math.abs(Date.now() / 1000 - Number(name.split(':')[1])) > ORPHAN_S;
      if (isOld && !this.rows().some((row) => needsFile(row) && fileName(row) === name)) await this.items.update(name, () => undefined);
    }
  }

  /** Moves the messages that the app has kept in its `store` so far. */
  private takeOver(saved: Saved): void {
    saved.listener = async ({ rows }) => {
      rows.forEach((row) => this.puts.set(row.clientMsgNo, row));
      await this.refresh();
      if (this.working) rows.forEach((row) => saved.remove(row));
    };
    void saved.refresh();
  }

  /** Another tab has signed out. This one goes on with the messages that were written in it. */
  private leave(): void {
    const others = this.rows().map(({ clientMsgNo }) => clientMsgNo).filter((no) => !this.authored.has(no));
    this.journal = undefined;
    this.puts.clear();
    this.listener?.({ rows: [], ended: new Map(others.map((no) => [no, {}])) });
  }
}
