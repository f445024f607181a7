// Lists of rows that are reused, so that they keep the focus.
//
// A list can have thousands of entries, of which a dozen are on the screen. `longList` makes rows only for those, and empty
// items stand in for the rest. Their heights are the measured ones, or else that of the first row that was measured.
// Some rows also stay while they are far away, so that the keyboard finds what it would find in a whole list: the first and the
// last, where Tab enters, and the one that last had the focus, with its two neighbours.
import { h, place } from './dom.js';
import type { View } from './model.js';

/** The height of a row before any has been measured. */
const GUESS_PX = 48;
/** How far above and below the window rows are drawn. */
const MARGIN_PX = 300;
/** A hidden tab, or a frame that is out of view, gets no animation frames. A screen reader can still read that frame. */
const NO_FRAME_MS = 250;

export interface Row extends View {
  /** Whether it has to stay although it is far from the screen. */
  isInUse?(): boolean;
}

export interface LongList {
  /** Draws the list at the next frame. */
  draw(): void;
  /** Scrolls to a row as soon as the list is displayed. Nothing else is scrolled, least of all the app's page. */
  reveal(key: string, scroller: HTMLElement): void;
  stop(): void;
}

/** Returns a function that gives a drawn row for each key, and stops the rows of all other keys. */
function reusedRows(make: (key: string) => Row): (keys: string[]) => Map<string, Row> {
  let rows = new Map<string, Row>();
  return (keys) => {
    const old = rows;
    rows = new Map(keys.map((key) => [key, old.get(key) ?? make(key)]));
    old.forEach((row, key) => rows.has(key) || row.stop?.());
    rows.forEach((row) => row.draw());
    return rows;
  };
}

/** For short lists. Returns a function that shows a row for each key. */
export function rowsIn(parent: HTMLElement, make: (key: string) => View): (keys: string[]) => void {
  const rowsOf = reusedRows(make);
  return (keys) => place(parent, [...rowsOf(keys).values()].map(({ node }) => node));
}

/** Returns a function that runs `draw` at the next frame, once for all who have called it until then. */
function framed(draw: () => void): () => void {
  let [frame, timer] = [0, 0];
  const run = (): void => {
    cancelAnimationFrame(frame);
    clearTimeout(timer);
    timer = 0;
    draw();
  };
  return () => {
    if (!timer) [frame, timer] = [requestAnimationFrame(run), setTimeout(run, NO_FRAME_MS)];
  };
}

function setNumber(node: HTMLElement, name: string, value: number): void {
  if (node.getAttribute(name) !== String(value)) node.setAttribute(name, String(value));
}

class Slice {
  keys: string[] = [];
  focused?: string;
  wanted?: { key: string; scroller: HTMLElement };
  rows = new Map<string, Row>();
  private readonly heights = new Map<string, number>();
  /** Each belongs to the row below it, so that scrolling moves no node. That would end a click on it. */
  private readonly gaps = new WeakMap<HTMLElement, HTMLElement>();
  private usualHeight = 0;
  /** Where the list began in the window when it was last displayed. */
  private top = 0;

  constructor(private readonly list: HTMLElement, private readonly rowsOf: (keys: string[]) => Map<string, Row>) {}

  draw(): void {
    const isDisplayed = this.list.getClientRects().length > 0;
    if (isDisplayed) this.measure();
    this.arrange();
    if (!isDisplayed || (this.usualHeight && !this.wanted)) return;
    this.measure();
    this.arrange();
    this.scrollToWanted();
  }

  arrange(): void {
    const { keys, list, focused } = this;
    const shown: { key: string; index: number; gap: number }[] = [];
    const [from, to] = [-MARGIN_PX, innerHeight + MARGIN_PX];
    let [y, gap] = [this.top, 0];
    keys.forEach((key, index) => {
      const height = this.heights.get(key) ?? (this.usualHeight || GUESS_PX);
      const isNear = y + height > from && y < to;
      const isEnd = index === 0 || index === keys.length - 1;
      const isAtFocus = key === focused || keys[index - 1] === focused || keys[index + 1] === focused;
      const stays = isNear || isEnd || isAtFocus || key === this.wanted?.key || this.rows.get(key)?.isInUse?.();
      if (stays) shown.push({ key, index, gap });
      gap = stays ? 0 : gap + height;
      y += height;
    });
    const active = list.contains(document.activeElement) ? document.activeElement as HTMLElement : undefined;
    this.rows = this.rowsOf(shown.map(({ key }) => key));
    place(list, shown.flatMap((one) => {
      const { node } = this.rows.get(one.key) as Row;
      setNumber(node, 'aria-posinset', one.index + 1);
      setNumber(node, 'aria-setsize', keys.length);
      return one.gap ? [this.gapAbove(node, one.gap), node] : node;
    }));
    if (active && active !== document.activeElement) active.focus({ preventScroll: true }); // A row that moves loses the focus.
  }

  private gapAbove(row: HTMLElement, height: number): HTMLElement {
    const gap: HTMLElement = this.gaps.get(row) ?? h('li', { class: 'gap', 'aria-hidden': 'true' });
    this.gaps.set(row, gap);
    gap.style.height = `${height}px`;
    return gap;
  }

  private measure(): void {
    if (this.heights.size > 2 * this.keys.length) this.heights.clear();
    this.rows.forEach(({ node }, key) => {
      const { height } = node.getBoundingClientRect();
      this.heights.set(key, height);
      this.usualHeight ||= height;
    });
    this.top = this.list.getBoundingClientRect().top;
  }

  private scrollToWanted(): void {
    const { wanted } = this;
    const row = wanted && this.rows.get(wanted.key)?.node.getBoundingClientRect();
    if (wanted && row) {
      const { top, bottom } = wanted.scroller.getBoundingClientRect();
      wanted.scroller.scrollTop += Math.min(row.top - top, Math.max(0, row.bottom - bottom));
      this.measure();
      this.arrange();
    }
    this.wanted = undefined;
  }
}

/** `read` gives the keys of all entries, at most once for each frame. It may also draw what stands around the list. `make` gives an `li`. */
export function longList(list: HTMLElement, make: (key: string) => Row, read: () => string[]): LongList {
  const view = new Slice(list, reusedRows(make));
  let [isStale, isStopped] = [true, false];
  const redraw = framed(() => {
    if (isStopped) return;
    if (isStale) [isStale, view.keys] = [false, read()];
    view.draw();
  });
  const scrolled = ({ target }: Event): void => void ((target as Node).contains(list) && redraw());
  const resized = new ResizeObserver(redraw);
  resized.observe(list);
  document.addEventListener('scroll', scrolled, true);
  addEventListener('resize', redraw);
  // Keys can repeat faster than frames come, so the next neighbour is drawn at once.
  list.addEventListener('focusin', ({ target }) => {
    const key = [...view.rows].find(([, { node }]) => node.contains(target as Node))?.[0];
    if (key === view.focused) return;
    view.focused = key;
    view.arrange();
  });
  return {
    draw() {
      isStale = true;
      redraw();
    },
    reveal(key, scroller) {
      view.wanted = { key, scroller };
      redraw();
    },
    stop() {
      isStopped = true;
      resized.disconnect();
      document.removeEventListener('scroll', scrolled, true);
      removeEventListener('resize', redraw);
      view.keys = [];
      view.arrange();
    },
  };
}
