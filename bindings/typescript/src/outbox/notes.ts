// What this tab knows of a message beyond the shared journal, in one note for each message.
//
// A note is apart from the message's record in the queue (outgoing.ts), because it begins earlier and ends later: a row is
// read before its message is announced, and its end is written after the queue has forgotten it, even after `close`.
// A note that says nothing is removed.
import type { Outcome, Row } from './rows.js';

interface Note {
  /**
   * `clean`: the journal has all that this tab knows. `changed`: `row` has yet to be written. `ended`: `outcome` has yet to be
   * written, and no row is written any more. `unsaved`: there was no room for `row`, so the message stays with this tab.
   */
  state: 'clean' | 'changed' | 'ended' | 'unsaved';
  row?: Row;
  outcome?: Outcome;
  /** The user wrote it in this tab. */
  authored: boolean;
  /** Only this tab has its file, and so keeps its lease until that is uploaded. */
  holdsFile: boolean;
  /** This tab holds its lease or asks for it. */
  wanted: boolean;
  /** The app's store has its row too, although the journal lies elsewhere. */
  inStore: boolean;
  /** The queue has been given its row. Other rows wait for their file. */
  told: boolean;
}

const MARKS = ['authored', 'holdsFile', 'wanted', 'inStore', 'told'] as const;
const BLANK: Readonly<Note> = { state: 'clean', authored: false, holdsFile: false, wanted: false, inStore: false, told: false };

type Mark = typeof MARKS[number];

export class Notes {
  /** By client_msg_no, in the order in which they entered their state. The journal takes them in that order. */
  private readonly notes = new Map<string, Readonly<Note>>();

  get(no: string): Readonly<Note> {
    return this.notes.get(no) ?? BLANK;
  }

  rows(state: 'changed' | 'unsaved'): Map<string, Row> {
    return new Map([...this.notes].filter(([, note]) => note.state === state).map(([no, { row }]) => [no, row as Row]));
  }

  outcomes(): Map<string, Outcome> {
    return new Map([...this.notes].filter(([, note]) => note.state === 'ended').map(([no, { outcome }]) => [no, outcome as Outcome]));
  }

  marked(mark: Mark): string[] {
    return [...this.notes].filter(([, note]) => note[mark]).map(([no]) => no);
  }

  setRow(state: 'changed' | 'unsaved', row: Row): void {
    if (this.get(row.clientMsgNo).state !== 'ended') this.change(row.clientMsgNo, { state, row });
  }

  setClean(no: string): void {
    this.change(no, { state: 'clean', row: undefined, outcome: undefined });
  }

  /** The queue has forgotten the message. Without an outcome, there is nothing to write. */
  end(no: string, outcome: Outcome | undefined = this.get(no).outcome): void {
    this.change(no, { state: outcome ? 'ended' : 'clean', row: undefined, outcome, authored: false, holdsFile: false, wanted: false });
  }

  /** Returns whether that is a change. */
  mark(no: string, mark: Mark, on: boolean): boolean {
    const isChange = this.get(no)[mark] !== on;
    if (isChange) this.change(no, { [mark]: on });
    return isChange;
  }

  markOnly(mark: Mark, nos: string[]): void {
    const chosen = new Set(nos);
    for (const no of [...this.marked(mark), ...nos]) this.mark(no, mark, chosen.has(no));
  }

  private change(no: string, changes: Partial<Note>): void {
    const before = this.get(no);
    const note = { ...before, ...changes };
    const isBlank = note.state === 'clean' && !MARKS.some((mark) => note[mark]);
    if (isBlank || note.state !== before.state) this.notes.delete(no);
    if (!isBlank) this.notes.set(no, note);
  }
}
