// Finds the rows of a list that the user can see now. Only browsers run this.
//
// An IntersectionObserver knows what the viewport and all scrolling ancestors cut off. It speaks only when a row crosses a
// threshold, though. So a look observes the rows on the screen afresh, and the observer's answer is the only report.

const ENOUGH_PX = 48; // of a tall row. A short one has to show its half.
const ROWS = '[data-key]';

export class Screen {
  private readonly page: Document;
  /** Every row, with the observer's last word on it. */
  private readonly rows = new Map<Element, IntersectionObserverEntry | undefined>();
  private readonly intersections = new IntersectionObserver((entries) => this.take(entries), { threshold: [0, 0.5] });
  private readonly mutations = new MutationObserver(() => this.look());

  /** `report` gets the `data-key` of each row on the screen. */
  constructor(private readonly list: Element, private readonly report: (keys: Set<string>) => void) {
    this.page = list.ownerDocument;
    this.mutations.observe(list, { childList: true, subtree: true, attributeFilter: ['data-key'] });
    // A class of an ancestor can uncover the list without moving it.
    for (let above = list.parentElement; above; above = above.parentElement) this.mutations.observe(above, { attributes: true });
    this.listen('addEventListener');
    this.look();
  }

  /** Reports with the next frame, if a row is on the screen. */
  readonly look = (): void => {
    const present = new Set(Array.from(this.list.querySelectorAll(ROWS)));
    this.rows.forEach((entry, row) => {
      if (present.has(row) && !entry?.isIntersecting) return;
      this.intersections.unobserve(row);
      this.rows.delete(row);
    });
    present.forEach((row) => {
      if (this.rows.has(row)) return;
      this.rows.set(row, undefined);
      this.intersections.observe(row);
    });
  };

  stop(): void {
    this.listen('removeEventListener');
    this.mutations.disconnect();
    this.intersections.disconnect();
    this.rows.clear();
  }

  // A scroll event neither bubbles nor leaves a shadow tree.
  private listen(method: 'addEventListener' | 'removeEventListener'): void {
    for (const target of [this.page, this.list.getRootNode(), this.list]) target[method]('scroll', this.look, true);
    this.page[method]('visibilitychange', this.look);
  }

  private take(entries: IntersectionObserverEntry[]): void {
    entries.forEach((entry) => this.rows.has(entry.target) && this.rows.set(entry.target, entry));
    if (this.page.hidden || getComputedStyle(this.list).visibility !== 'visible') return;
    const keys = new Set<string>();
    this.rows.forEach((entry, row) => {
      const shown = entry?.isIntersecting && entry.intersectionRect.height >= Math.min(ENOUGH_PX, entry.boundingClientRect.height / 2);
      if (shown) keys.add(row.getAttribute('data-key') as string);
    });
    this.report(keys);
  }
}
