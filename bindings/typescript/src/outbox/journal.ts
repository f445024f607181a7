// The journal is the list of a user's unsent messages, which all tabs share. A shelf is the place where it lies, and only
// decides how it is written there. This file has the shelf in a device's storage, and store.ts that in the app's `store`.
import { type Items, parse, seal } from '../storage.js';
import type { Outcome, Row } from './rows.js';

const JOURNAL = 'outbox';
/** Takes the journal's place while that is unreadable. The journal stays, because it may become readable again. */
const SPARE = 'outbox-spare';

// Later releases read this.
export interface Journal {
  /** It stays the same for as long as no write can have been lost. Only then does a missing row prove that its message has ended. */
  id: string;
  rows: Row[];
  ended: [string, Outcome][];
  /** With `saving`, the tab is still writing the row's file. */
  leases: Record<string, { tab: string; until: number; saving?: true }>;
}

/** `spare` has rows that were written elsewhere while `stored` could not be read. */
export type Merge = (stored?: Journal, spare?: Journal) => Journal;

export interface Shelf {
  /** The object that the app has passed. Installations that follow each other have the same one. */
  readonly place: object;
  /** The last update has seen all rows. */
  readonly whole: boolean;
  readonly keepsFiles: boolean;
  /** Replaces the journal by what `merge` makes of it. Resolves with whether that is news to the other tabs. */
  update(merge: Merge): Promise<boolean>;
  /** Tells the app of a failed update, unless it knows already. */
  failed(error: unknown): void;
}

/** The journal is one item, and each update is a transaction. */
export class StorageShelf implements Shelf {
  readonly keepsFiles = true;
  whole = false;
  private usesSpare = false;

  constructor(private readonly items: Items) {}

  get place(): object {
    return this.items.storage;
  }

  /** What the spare holds moves back when the journal can be read. */
  async update(merge: Merge): Promise<boolean> {
    const { items } = this;
    const spare = this.whole ? undefined : await items.get(SPARE).then((item) => ({ item, journal: parse<Journal>(item) }), () => undefined);
    try {
      const isNews = await this.write(JOURNAL, (stored) => merge(stored, spare?.journal));
      this.whole ||= !!spare;
      if (spare?.item) void items.remove(SPARE).catch((error) => items.failed(error));
      this.usesSpare = false;
      return isNews;
    } catch (error) {
      if (!this.usesSpare && !await items.isUnreadable(JOURNAL)) throw error;
      const isNews = await this.write(SPARE, merge);
      if (!this.usesSpare) items.failed(`the saved outbox cannot be read: ${error}`);
      [this.usesSpare, this.whole] = [true, false];
      return isNews;
    }
  }

  failed(error: unknown): void {
    this.items.failed(error);
  }

  private async write(name: string, merge: Merge): Promise<boolean> {
    let isNews = false;
    await this.items.update(name, (item) => {
      const stored = parse<Journal>(item);
      const journal = merge(stored);
      isNews = JSON.stringify([stored?.rows ?? [], stored?.ended ?? []]) !== JSON.stringify([journal.rows, journal.ended]);
      return stored || isNews ? seal(JSON.stringify(journal)) : undefined;
    });
    return isNews;
  }
}
