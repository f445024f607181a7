// The message list as one tab stop. Up and Down move between messages, Left and Right between a message's controls,
// and Enter opens its menu, or the thread that a line tells of.
import { isRightToLeft } from './dom.js';

const CONTROLS = 'a, button, audio, video';
const ROW = '[data-key]';

export interface Keys {
  /** Runs a change of the list, after which the focus is still at its message. */
  keepFocus(change: () => void): void;
  stop(): void;
}

export function listKeys(scroller: HTMLElement, list: HTMLElement, inView: () => HTMLElement[]): Keys {
  const rows = (): HTMLElement[] => [...list.querySelectorAll<HTMLElement>(ROW)];
  let stop = scroller;
  /** Of the message that has the focus, or had it before a dialog opened. */
  let key: string | undefined;

  function moveStop(to: HTMLElement): void {
    stop.tabIndex = -1;
    stop = to;
    stop.tabIndex = 0;
  }
  function restore(): void {
    if (key && document.activeElement === document.body) (rows().find((row) => row.dataset.key === key) ?? scroller).focus({ preventScroll: true });
  }
  function focused(event: FocusEvent): void {
    const target = event.target as HTMLElement;
    if (target.closest('dialog')) return;
    key = list.contains(target) ? target.closest<HTMLElement>(ROW)?.dataset.key : undefined;
    moveStop(key ? target : scroller);
  }
  function closed(): void {
    setTimeout(restore); // The dialog holds the focus until it is removed.
  }

  scroller.addEventListener('keydown', (event) => {
    const target = event.target as HTMLElement;
    const row = target.closest<HTMLElement>(ROW);
    const [down, right] = [{ ArrowUp: -1, ArrowDown: 1 }[event.key], { ArrowLeft: -1, ArrowRight: 1 }[event.key]];
    if (event.altKey || event.ctrlKey || event.metaKey || event.shiftKey) return;
    if (down) {
      const next = row ? rows()[rows().indexOf(row) + down] : inView()[down > 0 ? 'shift' : 'pop']();
      next?.focus({ preventScroll: true });
      next?.scrollIntoView({ block: 'nearest' });
    } else if (right && row && !(target instanceof HTMLMediaElement)) { // In a player, those keys seek.
      const stops = [row, ...row.querySelectorAll<HTMLElement>(CONTROLS)].filter((el) => el.offsetParent && !el.matches(':disabled'));
      const step = isRightToLeft(row) ? -right : right;
      stops[(stops.indexOf(target) + step + stops.length) % stops.length].focus();
    } else if (event.key === 'Enter' && target === row) {
      row.querySelector<HTMLElement>('.actions:not([hidden]), .thread-line > button')?.click();
    } else {
      return;
    }
    event.preventDefault();
  });
  document.addEventListener('focusin', focused);
  document.addEventListener('close', closed, true);
  return {
    keepFocus(change) {
      const inside = list.contains(document.activeElement);
      change();
      for (const el of list.querySelectorAll<HTMLElement>(`:is(${ROW}, ${CONTROLS}):not([tabindex])`)) el.tabIndex = -1;
      if (!scroller.contains(stop)) moveStop(scroller);
      if (inside) restore();
    },
    stop() {
      document.removeEventListener('focusin', focused);
      document.removeEventListener('close', closed, true);
    },
  };
}
