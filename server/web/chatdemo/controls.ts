// Menus, forms and switches.
import { errorText } from './api.js';
import { h, icon, isRightToLeft, modal, place } from './dom.js';
import { t } from './i18n.js';
import type { Chat, Store, View } from './model.js';

const EDGE_PX = 8;

export interface Choice {
  id: string;
  icon: string;
  text: string;
  danger?: boolean;
  action(event: MouseEvent): unknown;
}

/** A thread's panel repeats the controls of its chat, and their ids must differ. */
export function idIn(c: Chat, id: string): string {
  return c.rootSeq ? `thread-${id}` : id;
}

export function toolButton(sign: string, label: string, onclick: (event: MouseEvent) => void, props?: object): HTMLButtonElement {
  return h('button', { class: 'tool', type: 'button', 'aria-label': label, title: label, onclick, ...props }, icon(sign));
}

export function choiceButton({ id, icon: sign, text, danger, action }: Choice): HTMLButtonElement {
  return h('button', { class: `choice ${danger ? 'danger' : ''}`, type: 'button', id, onclick: action },
    icon(sign), h('span', null, text));
}

/** Moves a menu as near to this point as the window allows. */
export function placeAt(dialog: HTMLElement, x: number, y: number): void {
  const within = (at: number, room: number): string => `${Math.max(EDGE_PX, Math.min(at, room - EDGE_PX))}px`;
  dialog.style.setProperty('--x', within(x, innerWidth - dialog.offsetWidth));
  dialog.style.setProperty('--y', within(y, innerHeight - dialog.offsetHeight));
}

/** Opens beside the button or the pointer; on a phone, at the bottom. Its choices follow the store while it is open. */
export function menu(store: Store, event: MouseEvent, title: string, choices: () => (Choice | false)[], top?: View): void {
  const { left, right, bottom } = (event.currentTarget as HTMLElement).getBoundingClientRect();
  const dialog: HTMLDialogElement = modal(title, top?.node);
  const fixed = [...dialog.children];
  const causes = ['people', 'list', 'link'];
  const buttons = (): HTMLButtonElement[] => [...dialog.querySelectorAll<HTMLButtonElement>('button:not([hidden] *)')];
  // A choice that stays keeps its button, and with it the focus and a click that has begun.
  let drawn = new Map<string, HTMLButtonElement>();
  const draw = (): void => {
    drawn = new Map(choices().filter((choice): choice is Choice => Boolean(choice)).map((choice) =>
      [choice.text, drawn.get(choice.text) ?? choiceButton(choice)]));
    top?.draw();
    place(dialog, [...fixed, ...drawn.values(), ...dialog.querySelectorAll('.toasts')]);
    if (!buttons().includes(document.activeElement as HTMLButtonElement)) buttons()[0]?.focus();
    const [x, y] = event.type === 'contextmenu' ? [event.clientX, event.clientY] : [isRightToLeft(dialog) ? left : right - dialog.offsetWidth, bottom + 4];
    placeAt(dialog, x, y);
  };
  dialog.className = 'menu';
  dialog.addEventListener('click', () => dialog.close(), { capture: true });
  dialog.addEventListener('keydown', (key) => {
    const all = buttons();
    const step = { ArrowDown: 1, ArrowUp: all.length - 1 }[key.key];
    if (step) all[(all.indexOf(key.target as HTMLButtonElement) + step) % all.length].focus();
  });
  causes.forEach((cause) => store.addEventListener(cause, draw));
  dialog.addEventListener('close', () => causes.forEach((cause) => store.removeEventListener(cause, draw)));
  draw();
}

interface Form {
  /** Of the button that submits. */
  id?: string;
  title: string;
  verb: string;
  danger?: boolean;
  /** The dialog stays open and shows what this throws. */
  submit(): Promise<unknown>;
}

export function formDialog({ id, title, verb, danger, submit }: Form, ...fields: unknown[]): HTMLDialogElement {
  const error = h('p', { class: 'error', role: 'alert' });
  const button = h('button', { class: `primary ${danger ? 'danger' : ''}`, type: 'submit', id }, verb);
  const onsubmit = async (event: Event): Promise<void> => {
    event.preventDefault();
    button.disabled = true;
    error.textContent = '';
    try {
      await submit();
      dialog.close();
    } catch (failure) {
      error.textContent = errorText(failure);
      error.scrollIntoView({ block: 'nearest' }); // In a long form it may lie behind the buttons.
    }
    button.disabled = false;
  };
  const dialog = modal(title, h('form', { novalidate: true, onsubmit }, ...fields, error, h('div', { class: 'row end' },
    h('button', { class: 'quiet', type: 'button', onclick: () => dialog.close() }, t('cancel')), button)));
  return dialog;
}

export function confirmDialog(verb: string, question: string, submit: Form['submit'], more?: HTMLElement): void {
  formDialog({ title: verb, verb, danger: true, submit }, h('p', null, question), more);
}

export function option(text: string, props: object): { node: HTMLElement; input: HTMLInputElement } {
  const input = h('input', { type: 'checkbox', ...props });
  return { node: h('label', { class: 'option' }, input, h('span', null, text)), input };
}

/** One of several keys of the texts; the first is preselected. */
export function radios(keys: string[]): { nodes: HTMLElement[]; chosen(): string } {
  const all = keys.map((value, i) => option(t(value), { type: 'radio', name: 'choice', value, checked: i === 0 }));
  return { nodes: all.map(({ node }) => node), chosen: () => keys[all.findIndex(({ input }) => input.checked)] };
}

/** A switch that shows the server's state, and so moves only once the change is made. */
export function toggle(store: Store, look: Omit<Choice, 'action'>, isOn: () => boolean, set: (on: boolean) => Promise<unknown>): View {
  const draw = (): void => node.setAttribute('aria-checked', String(isOn()));
  const node = choiceButton({ ...look, action: () => store.attempt(set(!isOn()).then(draw)) });
  node.setAttribute('role', 'switch');
  return { node, draw };
}

/** Redraws a dialog's names and pictures for as long as it is open. */
export function keepDrawn(store: Store, dialog: HTMLDialogElement, draw: () => void): void {
  store.addEventListener('people', draw);
  dialog.addEventListener('close', () => store.removeEventListener('people', draw));
  draw();
}
