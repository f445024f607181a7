// The journal's shelf in the app's `store`. It has three items: the rows, the discarded messages, and the leases with the
// latest stored messages. A store is small and may be the app's own, so it takes no files.
//
// A store has no transactions, so one tab's write can undo another's. Each read therefore gives the journal a new id, and
// a tab then puts back the rows that it knows and that have not ended. Sending a stored message again is harmless.
import { noAnswer, requestId } from '../api.js';
import type { Context } from '../context.js';
import { answered } from '../silence.js';
import { ANSWER_MS } from '../storage.js';
import type { Journal, Merge, Shelf } from './journal.js';
import { type Outcome, type Row, isRow } from './rows.js';

const [DISCARDED_MAX, STORED_MAX] = [1000, 50];

/** `localStorage`, `sessionStorage`, React Native's `AsyncStorage`, or the like. Each method may return a promise. */
export interface Store {
  getItem(key: string): string | null | undefined | Promise<string | null | undefined>;
  setItem(key: string, value: string): unknown;
  removeItem(key: string): unknown;
}

/** The rows are read first and written last, so a row that has ended is never missing before its end is there. */
const NAMES = ['unsent', 'discarded', 'sending'] as const;

type Name = typeof NAMES[number];
type Text = string | null | undefined;
/** What the item `sending` says of a message. */
type Entry = [no: string, { outcome?: Outcome; lease?: Journal['leases'][string] }];

/** By store, the last access. One runs at a time. */
const accesses = new WeakMap<Store, Promise<unknown>>();

/** The stores with a write that has not answered. It may still land, and must not undo a later one, so there is no later one. */
const stuck = new WeakSet<Store>();

const isText = (answer: unknown): answer is Text => !answer || typeof answer === 'string';
const isEntry = (entry: Entry): boolean => typeof entry?.[0] === 'string' && !!entry[1];

function listsOf({ rows, ended, leases }: Journal): Record<Name, unknown[]> {
  const stored = ended.filter(([, { messageID }]) => messageID).slice(-STORED_MAX);
  return {
    unsent: rows,
    discarded: ended.filter(([, { messageID }]) => !messageID).map(([no]) => no).slice(-DISCARDED_MAX),
    sending: [...stored.map(([no, outcome]) => [no, { outcome }]), ...Object.entries(leases).map(([no, lease]) => [no, { lease }])],
  };
}

/** The items to write, in that order. */
function changesOf(stored: Journal, merge: Merge): [Name, unknown[]][] {
  const [before, after] = [listsOf(stored), listsOf(merge(stored))];
  return NAMES.filter((name) => JSON.stringify(before[name]) !== JSON.stringify(after[name])).reverse().map((name) => [name, after[name]]);
}

export class StoreShelf implements Shelf {
  readonly whole = true;
  readonly keepsFiles = false;
  private cleared = false;
  /** The failures that the app has heard of since the store last worked. */
  private readonly told = new Set<string>();

  constructor(private readonly context: Context, readonly place: Store, private readonly scope: string) {}

  /** Any other store may be the tab's `sessionStorage`, or may write too late. */
  get outlastsTab(): boolean {
    try {
      return this.place === localStorage;
    } catch {
      return false; // It is missing or forbidden.
    }
  }

  update(merge: Merge): Promise<boolean> {
    return this.access(async () => {
      const texts: Text[] = [];
      for (const name of NAMES) texts.push(await answered(this.place.getItem(this.keyOf(name)), ANSWER_MS, (ms) => noAnswer("the store's `getItem`", ms)));
      const changes = changesOf(this.parse(texts), merge);
      for (const [name, list] of changes) if (!this.cleared) await this.write(name, list);
      if (changes.length) this.told.clear();
      return changes.some(([name]) => name !== 'sending');
    });
  }

  /** A frame that is being removed never continues after an `await`. So this has written when it returns, if the store answers at once. */
  async updateAtOnce(merge: Merge): Promise<unknown> {
    const texts = NAMES.map((name) => this.place.getItem(this.keyOf(name)));
    if (!texts.every(isText)) return Promise.all([...texts, this.update(merge)]);
    return this.cleared || Promise.all(changesOf(this.parse(texts), merge).map(([name, list]) => this.write(name, list)));
  }

  failed(error: unknown): void {
    if (!this.told.has(String(error))) this.context.report(error);
    this.told.add(String(error));
  }

  /** Removes the user's items, and writes no more. */
  clear(): Promise<void> {
    this.cleared = true;
    return this.access(async () => {
      for (const name of NAMES) await this.write(name, []);
    });
  }

  private access<T>(work: () => Promise<T>): Promise<T> {
    const result = (accesses.get(this.place) ?? Promise.resolve()).then(work);
    accesses.set(this.place, result.catch(() => undefined));
    return result;
  }

  private parse(texts: Text[]): Journal {
    const rows = this.parseList<Row>('unsent', texts, isRow);
    const discarded = this.parseList<string>('discarded', texts, (no) => typeof no === 'string');
    const journal: Journal = { id: requestId(), rows, ended: discarded.map((no) => [no, {}]), leases: {} };
    for (const [no, { outcome, lease }] of this.parseList<Entry>('sending', texts, isEntry)) {
      if (outcome) journal.ended.push([no, outcome]);
      if (lease) journal.leases[no] = lease;
    }
    return journal;
  }

  private parseList<T>(name: Name, texts: Text[], isValid: (item: T) => boolean): T[] {
    try {
      return JSON.parse(texts[NAMES.indexOf(name)] || '[]').filter(isValid);
    } catch (error) {
      this.failed(new Error(`the store's item ${this.keyOf(name)} is damaged: ${error}`));
      return [];
    }
  }

  /** An empty list removes its item. */
  private async write(name: Name, list: unknown[]): Promise<void> {
    const { place: store } = this;
    if (stuck.has(store)) throw noAnswer('an earlier write to the store', ANSWER_MS);
    const write = Promise.resolve(list.length ? store.setItem(this.keyOf(name), JSON.stringify(list)) : store.removeItem(this.keyOf(name)));
    await answered(write.finally(() => stuck.delete(store)), ANSWER_MS, (ms) => {
      stuck.add(store);
      return noAnswer(`the store's \`${list.length ? 'setItem' : 'removeItem'}\``, ms);
    });
  }

  private keyOf(name: Name): string {
    return `wkim.${name}:${this.scope}`;
  }
}
