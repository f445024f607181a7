// People in lists. Anybody can choose any name, so the uid always stands beside it.
import { PERSON } from './api.js';
import { h, icon, place, setText } from './dom.js';
import { face, nameOf } from './face.js';
import { t } from './i18n.js';
import type { Store, View } from './model.js';

const SUGGESTED_MAX = 30;
const SEPARATOR = /[\s,，;；]+/;

export function personRow(store: Store, uid: string, props: object, ...after: unknown[]): View {
  const picture = face(store, uid, PERSON);
  const name = h('span', { class: 'name' });
  return {
    node: h('onclick' in props ? 'button' : 'div', { type: 'button', class: 'chat-row person', 'data-uid': uid, ...props },
      picture.node, h('span', { class: 'chat-text' }, name, h('span', { class: 'handle' }, `@${uid}`)), ...after),
    draw() {
      picture.draw();
      setText(name, nameOf(store, uid));
    },
  };
}

/** Returns a function that shows a row for each uid. Rows are reused, so that they keep the focus. */
export function rowsIn(parent: HTMLElement, make: (uid: string) => View): (uids: string[]) => void {
  let rows = new Map<string, View>();
  return (uids) => {
    rows = new Map(uids.map((uid) => [uid, rows.get(uid) ?? make(uid)]));
    rows.forEach((row) => row.draw());
    place(parent, [...rows.values()].map(({ node }) => node));
  };
}

export function matching(store: Store, uids: string[], query: string): string[] {
  const wanted = query.trim().toLowerCase();
  return wanted ? uids.filter((uid) => `@${uid} ${nameOf(store, uid)}`.toLowerCase().includes(wanted)) : uids;
}

/** Contacts that match a field. */
export function suggestions(store: Store, field: HTMLInputElement, pick: (uid: string) => void, except: (uid: string) => boolean): View {
  const node = h('div', { class: 'suggestions' });
  const show = rowsIn(node, (uid) => personRow(store, uid, { onclick: () => pick(uid) }));
  const draw = (): void =>
    show(matching(store, store.directory.contacts(), field.value).filter((uid) => !except(uid)).slice(0, SUGGESTED_MAX));
  field.addEventListener('input', draw);
  return { node, draw };
}

/** Chooses people from the contacts, or by typing their uids. */
export function picker(store: Store, present: string[]): View & { uids(): string[] } {
  const chosen = new Set<string>();
  const chips = h('div', { class: 'picked' });
  const field: HTMLInputElement = h('input', { id: 'chat-members', autocapitalize: 'none', autocomplete: 'off',
    spellcheck: 'false', placeholder: t('membersHint') });
  const typed = (): string[] => field.value.split(SEPARATOR).map((uid) => uid.replace(/^@/, '')).filter(Boolean);
  const list = suggestions(store, field, (uid) => add([uid]), (uid) => chosen.has(uid) || present.includes(uid));
  const showChips = rowsIn(chips, (uid) =>
    personRow(store, uid, { title: t('remove'), onclick: () => { chosen.delete(uid); draw(); } }, icon('close')));
  function draw(): void {
    showChips([...chosen]);
    list.draw();
  }
  function add(uids: string[]): void {
    uids.forEach((uid) => chosen.add(uid));
    field.value = '';
    field.focus();
    draw();
  }
  field.addEventListener('input', () => /[,，;；]$/.test(field.value) && add(typed()));
  field.addEventListener('keydown', (event) => {
    if (event.key !== 'Enter' || event.isComposing || !field.value) return;
    event.preventDefault();
    add(typed());
  });
  return {
    node: h('div', null, h('label', { for: field.id }, t('members')), chips, field, list.node),
    draw,
    uids: () => [...new Set([...chosen, ...typed()])].filter((uid) => !present.includes(uid)),
  };
}

/** For sentences in which it matters who is meant. */
export function fullName(store: Store, uid: string): string {
  const name = nameOf(store, uid);
  return name === uid ? uid : `${name} (@${uid})`;
}

export function tellSkipped(store: Store, skipped: string[] = []): void {
  if (skipped.length) store.problem(t('skipped', { names: skipped.map((uid) => fullName(store, uid)).join(', ') }));
}
