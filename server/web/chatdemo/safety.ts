// Blocking a person and reporting a message.
import { type Choice, confirmDialog, formDialog, option, radios } from './controls.js';
import { h } from './dom.js';
import { t } from './i18n.js';
import type { Message, Store } from './model.js';
import { fullName } from './person.js';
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
    h('div', { class: 'quote' }, h('strong', null, name), h('span', null, summary(m))),
    reason.nodes, details, !store.directory.blocked.has(m.from) && block.node);
}
