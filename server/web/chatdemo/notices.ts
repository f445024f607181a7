// Toasts, and the state of the connection for screen readers.
import { h, icon } from './dom.js';
import { linkSpoken } from './link.js';
import type { Store } from './model.js';

const SHOWN_MS = 6000;
const toasts: HTMLElement = h('div', { class: 'toasts', role: 'alert' });
const spoken: HTMLElement = h('div', { class: 'sr', role: 'status' });
document.body.append(toasts, spoken);

export function toast(text: string, sign = 'alert'): void {
  if ([...toasts.children].some((one) => one.textContent === text)) return;
  const node = h('p', { class: `toast ${sign}` }, icon(sign), text);
  (document.querySelector('dialog[open]') ?? document.body).append(toasts); // A dialog would cover them.
  toasts.append(node);
  setTimeout(() => node.remove(), SHOWN_MS);
}

export function announce(store: Store): void {
  store.addEventListener('problem', (event) => toast((event as CustomEvent).detail));
  store.addEventListener('notice', (event) => toast((event as CustomEvent).detail, 'check'));
  store.addEventListener('link', () => { spoken.textContent = linkSpoken(store.link); });
}
