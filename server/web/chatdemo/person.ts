// People in lists. The uid stands beside a name that its user has chosen.
import { PERSON } from './api.js';
import { option } from './controls.js';
import { h, icon, setText } from './dom.js';
import { face, handleOf, nameOf } from './face.js';
import { t } from './i18n.js';
import type { Store, View } from './model.js';
import { rowsIn } from './rows.js';

const SUGGESTED_MAX = 30;
const SEPARATOR = /[\s,，;；]+/;

export function personRow(store: Store, uid: string, props: object, ...after: unknown[]): View {
  const picture = face(store, uid, PERSON);
  const [name, handle] = [h('span', { class: 'name' }), h('span', { class: 'handle' })];
  return {
    node: h('onclick' in props ? 'button' : 'div', { type: 'button', class: 'chat-row person', 'data-uid': uid, ...props },
      picture.node, h('span', { class: 'chat-text' }, name, handle), ...after),
    draw() {
      picture.draw();
      setText(name, nameOf(store, uid));
      setText(handle, store.directory.hasFixedName(uid) ? '' : `@${uid}`);
    },
  };
}

export function matching(store: Store, uids: string[], query: string): string[] {
  const wanted = query.trim().toLowerCase();
  return wanted ? uids.filter((uid) => `@${uid} ${nameOf(store, uid)}`.toLowerCase().includes(wanted)) : uids;
}

/** The contacts with exactly this uid, or else this name. */
function named(store: Store, word: string): string[] {
  const contacts = store.directory.contacts();
  return contacts.includes(word) ? [word]
    : contacts.filter((uid) => [uid, nameOf(store, uid)].some((name) => name.toLowerCase() === word.toLowerCase()));
}

/** Contacts that match a field. `first` is the one that Enter takes; text that starts with @ is a uid as it stands. */
export function suggestions(store: Store, field: HTMLInputElement, pick: (uid: string) => void,
  except: (uid: string) => boolean): View & { first(): string | undefined } {
  const node = h('div', { class: 'suggestions' });
  const show = rowsIn(node, (uid) => personRow(store, uid, { onclick: () => pick(uid) }));
  const found = (): string[] => [...new Set([...named(store, field.value.trim()), ...matching(store, store.directory.contacts(), field.value)])]
    .filter((uid) => !except(uid)).slice(0, SUGGESTED_MAX);
  const first = (): string | undefined => (/^[^@]/.test(field.value.trim()) ? found()[0] : undefined);
  const draw = (): void => {
    show(found());
    node.classList.toggle('takes-first', Boolean(first()));
  };
  field.addEventListener('input', draw);
  return { node, draw, first };
}

/** `check` throws until the user has ticked a box for the uids that nobody is known to have. */
export function unknownIds(store: Store): { node: HTMLElement; check(uids: string[]): Promise<void> } {
  const { node, input } = option('', { id: 'confirm-unknown' });
  let asked = '';
  node.hidden = true;
  return {
    node,
    async check(uids) {
      const known = await Promise.all(uids.map((uid) => store.directory.knows(uid)));
      const names = uids.filter((_, i) => !known[i]).map((uid) => `@${uid}`).join(', ');
      node.hidden = !names;
      if (!names || (names === asked && input.checked)) return;
      asked = names;
      input.checked = false;
      setText(node.lastChild, t('useAnyway', { names }));
      input.focus();
      throw new Error(t('unknownIds', { names }));
    },
  };
}

/** Chooses people from the contacts, or by typing their uids. */
export function picker(store: Store, present: string[]): View & { uids(): string[] } {
  const chosen = new Set<string>();
  const chips = h('div', { class: 'picked' });
  const field: HTMLInputElement = h('input', { id: 'chat-members', autocapitalize: 'none', autocomplete: 'off',
    spellcheck: 'false', 'aria-describedby': 'members-hint' });
  const uidOf = (word: string): string => (word[0] !== '@' && named(store, word).length === 1 ? named(store, word)[0] : word.replace(/^@/, ''));
  const typed = (): string[] => field.value.split(SEPARATOR).map(uidOf).filter(Boolean);
  const entered = (first = list.first()): string[] => (first ? [first] : typed());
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
    add(entered());
  });
  return {
    node: h('div', null, h('label', { for: field.id }, t('members')), chips, field, h('p', { class: 'hint', id: 'members-hint' }, t('membersHint')), list.node),
    draw,
    uids: () => [...new Set([...chosen, ...entered()])].filter((uid) => !present.includes(uid)),
  };
}

/** For sentences in which it matters who is meant. */
export function fullName(store: Store, uid: string): string {
  const [name, handle] = [nameOf(store, uid), handleOf(store, uid)];
  return handle ? `${name} (${handle})` : name;
}

export function tellSkipped(store: Store, skipped: string[] = []): void {
  if (skipped.length) store.problem(t('skipped', { names: skipped.map((uid) => fullName(store, uid)).join(', ') }));
}
