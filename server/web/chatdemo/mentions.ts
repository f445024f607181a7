// Mentions: completing them, finding them in a draft, and marking them in a message.
import { GROUP } from './api.js';
import { idIn } from './controls.js';
import { avatar, h, icon, linked } from './dom.js';
import { nameOf } from './face.js';
import { t } from './i18n.js';
import type { Chat, Mention, Store, View } from './model.js';
import { matching, personRow } from './person.js';
import { rowsIn } from './rows.js';
import { NOTES } from './texts.notes.js';

const EVERYONE = '@'; // No uid contains it.
const OFFERED_MAX = 6;
const MARKED_MAX = 200;

/** The words that mention everybody: the user's own, and those of these languages. */
function everyoneLabels(languages: { everyone: string }[]): [string, string][] {
  return [t('everyone'), ...languages.map(({ everyone }) => everyone)].map((label) => [label, EVERYONE]);
}

/** Where the text has "@" and a label. The longest label wins, and mail addresses do not count. */
function find(text: string, labels: Map<string, string>): { at: number; end: number; uid: string }[] {
  const longestFirst = [...labels].sort(([a], [b]) => b.length - a.length);
  const found = [];
  for (let at = text.indexOf('@'), n = 0; at >= 0 && n < MARKED_MAX; at = text.indexOf('@', at + 1), n++) {
    const hit = !/[\w/]/.test(text[at - 1] ?? '') && longestFirst.find(([label]) =>
      text.startsWith(label, at + 1) && !/\w/.test(text[at + 1 + label.length] ?? ''));
    if (!hit) continue;
    found.push({ at, end: at + 1 + hit[0].length, uid: hit[1] });
    at += hit[0].length;
  }
  return found;
}

/** What stands for the people that a message mentions. */
export function labelsOf(store: Store, mention?: Mention): Map<string, string> {
  const uids = mention?.uids ?? [];
  return new Map([...uids.map((uid): [string, string] => [nameOf(store, uid), uid]),
    ...uids.map((uid): [string, string] => [uid, uid]), ...mention?.all ? everyoneLabels(Object.values(NOTES)) : []]);
}

export function mentionIn(c: Chat, text: string, named: Map<string, string>): Mention | undefined {
  const typed = (c.members ?? []).map(({ uid }): [string, string] => [uid, uid]);
  const uids = new Set(find(text, new Map([...everyoneLabels(Object.values(NOTES)), ...typed, ...everyoneLabels([NOTES.en]), ...named])).map(({ uid }) => uid));
  return c.type === GROUP && uids.size ? { all: uids.delete(EVERYONE), uids: [...uids] } : undefined;
}

export function marked(store: Store, text: string, mention?: Mention): (string | HTMLElement)[] {
  if (!mention) return linked(text);
  let from = 0;
  return find(text, labelsOf(store, mention)).flatMap(({ at, end, uid }) => {
    const before = h('span', null, linked(text.slice(from, at)));
    from = end;
    return [before, h('bdi', { class: `mention ${uid === store.uid || uid === EVERYONE ? 'of-me' : ''}`,
      title: uid !== EVERYONE && !store.directory.hasFixedName(uid) && `@${uid}` }, text.slice(at, end))];
  }).concat(linked(text.slice(from)));
}

function everyoneRow(props: object): View {
  return { node: h('button', { class: 'chat-row person', type: 'button', ...props }, avatar('', '', icon('at')),
    h('span', { class: 'chat-text' }, h('span', { class: 'name' }, t('notifyAll')), h('span', { class: 'handle' }, `@${t('everyone')}`))),
  draw() {} };
}

// A name that could also mean somebody else is replaced by the uid.
function labelFor(store: Store, c: Chat, uid: string): string {
  if (uid === EVERYONE) return t('everyone');
  const name = nameOf(store, uid);
  const taken = everyoneLabels(Object.values(NOTES)).some(([label]) => label === name)
    || c.members?.some((other) => other.uid !== uid && [other.uid, nameOf(store, other.uid)].includes(name));
  return taken ? uid : name;
}

/** The list above the composer. `key` returns whether it has used the key. */
export function completion(store: Store, c: Chat, field: HTMLTextAreaElement): View & { key(name: string): boolean } {
  const node: HTMLElement = h('div', { class: 'completion', id: idIn(c, 'completion'), role: 'listbox', 'aria-label': t('members'),
    onmousedown: (event: Event) => event.preventDefault() });
  const show = rowsIn(node, (uid) => {
    const props = { role: 'option', id: `option-${encodeURIComponent(uid)}`, tabindex: -1, onclick: () => pick(uid) };
    return uid === EVERYONE ? everyoneRow(props) : personRow(store, uid, props);
  });
  const query = (): string | undefined => /(?:^|[^\w/])@([^\s@]*)$/.exec(field.value.slice(0, field.selectionStart))?.[1];
  let offered: string[] = [];
  let selected = 0;
  let dismissed = false;

  function draw(): void {
    const wanted = dismissed || c.type !== GROUP || document.activeElement !== field ? undefined : query();
    const others = (c.members ?? []).map(({ uid }) => uid).filter((uid) => uid !== store.uid);
    offered = wanted === undefined ? []
      : [...matching(store, others, wanted).slice(0, OFFERED_MAX), ...t('everyone').startsWith(wanted) ? [EVERYONE] : []];
    selected %= offered.length || 1;
    show(offered);
    node.hidden = !offered.length;
    [...node.children].forEach((row, i) => row.setAttribute('aria-selected', String(i === selected)));
    field.setAttribute('aria-activedescendant', node.children[selected]?.id ?? '');
  }
  function pick(uid: string): void {
    const label = labelFor(store, c, uid);
    c.draft.named.set(label, uid);
    field.setRangeText(`${label} `, field.selectionStart - (query() ?? '').length, field.selectionStart, 'end');
    field.dispatchEvent(new Event('input'));
  }
  function key(name: string): boolean {
    if (!offered.length) return false;
    if (name === 'Enter' || name === 'Tab') pick(offered[selected]);
    else if (name === 'ArrowDown') selected++;
    else if (name === 'ArrowUp') selected += offered.length - 1;
    else if (name === 'Escape') dismissed = true;
    else return false;
    draw();
    return true;
  }
  field.addEventListener('input', () => { [selected, dismissed] = [0, false]; });
  for (const cause of ['input', 'keyup', 'click', 'blur']) field.addEventListener(cause, draw);
  return { node, draw, key };
}
