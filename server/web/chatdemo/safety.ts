// Blocking a person and reporting a message.
import { type Choice, confirmDialog, formDialog, keepDrawn, option, radios, toolButton } from './controls.js';
import { h, modal } from './dom.js';
import { t } from './i18n.js';
import type { Message, Store, View } from './model.js';
import { fullName, personRow } from './person.js';
import { rowsIn } from './rows.js';
import { summary } from './quote.js';

const REASONS = ['spam', 'harassment', 'illegal', 'other'];

export function blockChoice(store: Store, uid: string): Choice | false {
  const { directory } = store;
  if (!directory.writable || uid === store.uid) return false;
  return directory.blocked.has(uid)
    ? { id: 'unblock', icon: 'block', text: t('unblock'), action: () => store.attempt(directory.block(uid, false)) }
    : { id: 'block', icon: 'block', text: t('block'), danger: true,
      action: () => confirmDialog(t('block'), t('blockAbout', { name: fullName(store, uid) }), () => directory.block(uid, true)) };
}

/** Those whom the user has blocked, each with a button that undoes it. */
export function blockedList(store: Store): View {
  const { directory } = store;
  const [list, none] = [h('div', { id: 'blocked' }), h('p', { class: 'hint' }, t('nobodyBlocked'))];
  const node = h('div', { class: 'blocked-list', tabindex: -1 }, list, none);
  const unblock = (uid: string): void => {
    node.focus(); // The button is about to disappear.
    store.attempt(directory.block(uid, false));
  };
  const show = rowsIn(list, (uid) => personRow(store, uid, {}, h('button', { class: 'quiet', type: 'button', onclick: () => unblock(uid) }, t('unblock'))));
  return {
    node,
    draw() {
      show([...directory.blocked]);
      none.hidden = directory.blocked.size > 0;
    },
  };
}

export function blockedDialog(store: Store): void {
  const list = blockedList(store);
  const dialog = modal(t('blockedPeople'), toolButton('close', t('close'), () => dialog.close(), { class: 'tool corner' }), list.node);
  keepDrawn(store, dialog, list.draw);
}

export function reportDialog(store: Store, m: Message): void {
  const name = fullName(store, m.from);
  const reason = radios(REASONS);
  const details = h('textarea', { id: 'report-details', rows: 2, maxlength: 500, placeholder: t('details'), 'aria-label': t('details') });
  const block = option(t('alsoBlock', { name }), { id: 'also-block' });
  const submit = async (): Promise<void> => {
    await store.connection.report(m, [reason.chosen(), details.value.trim()].filter(Boolean).join(': '));
    if (block.input.checked) await store.directory.block(m.from, true);
    store.emit('notice', t('reported'));
  };
  formDialog({ title: t('reportMessage'), verb: t('report'), danger: true, submit },
    h('div', { class: 'quote' }, h('strong', null, name), h('span', { dir: 'auto' }, summary(m))),
    reason.nodes, details, !store.directory.blocked.has(m.from) && block.node);
}
