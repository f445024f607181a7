// A long list is drawn in parts, and only those near the window are in the page. The others are
// empty boxes of the same height, so scrolling works as if they were there.
import { useCallback, useState } from 'react';

/** A list up to this length is drawn whole, so that the browser's own search finds every row. */
export const SHORT_LIST = 100;

interface Part {
  /** For the element that holds the part's rows. */
  box: { ref: (element: HTMLElement | null) => (() => void) | undefined; onFocus: () => void };
  /** If it is set, draw an empty box of this height in place of the rows. */
  gap?: number;
}

/** `estimate` is the part's height until it has been drawn. */
export function useNearby(long: boolean, estimate: number): Part {
  const [gap, setGap] = useState(long ? estimate : undefined);
  // A part that somebody has used stays, because it may have the focus, a dialog or revealed text.
  const [used, setUsed] = useState(false);
  const watched = long && !used;
  const ref = useCallback(
    (element: HTMLElement | null) => {
      if (!element || !watched) return undefined;
      const observer = new IntersectionObserver(
        (entries) => {
          const { isIntersecting, boundingClientRect } = entries.at(-1)!;
          setGap(isIntersecting ? undefined : boundingClientRect.height);
        },
        { rootMargin: '100% 0px' },
      );
      observer.observe(element);
      return () => observer.disconnect();
    },
    [watched],
  );
  return { box: { ref, onFocus: () => setUsed(true) }, gap: watched ? gap : undefined };
}
