// What users can do with a stored message: reply, react, copy, edit, recall and report.
import { tooLong, whyLocked } from './composer.js';
import { TEXT } from './content.js';
import { confirmDialog, formDialog, menu, toolButton } from './controls.js';
import { rank } from './directory.js';
import { h } from './dom.js';
import { emojiDialog } from './emoji.js';
import { numberText, t } from './i18n.js';
import { labelsOf, mentionIn } from './mentions.js';
import type { Chat, Message, Store, View } from './model.js';
import { fullName } from './person.js';
import { pinChoice } from './pins.js';
import { senderChoices } from './room.js';
import { blockChoice, reportDialog } from './safety.js';
import { textOf } from './stream.js';

const EMOJI = ['👍', '❤️', '😂', '🎉', '😮', '🙏'];

function editDialog(store: Store, c: Chat, m: Message): void {
  const seen = { ...m };
  const field = h('textarea', { id: 'edit-text', rows: 4, value: m.text,
    'aria-label': t('editMessage') });
  const submit = async () => {
    const text = field.value.trim();
    if (!text) throw new Error(t('editEmpty'));
    if (tooLong(text)) throw new Error(tooLong(text));
    if (text !== seen.text) await store.connection.edit(seen, text, mentionIn(c, text, labelsOf(store, seen.mention)));
  };
  formDialog({ title: t('editMessage'), verb: t('save'), submit }, field);
}

export function actionsMenu(event: MouseEvent, store: Store, c: Chat, m: Message): void {
  const mine = m.from === store.uid;
  const writes = (): boolean => !whyLocked(store, c);
  const choice = (id: string, icon: string, action: () => void, danger?: boolean) => ({ id, icon, text: t(id), action, danger });
  const recall = () => store.connection.recall(m);
  const recallAll = () => store.connection.recallFrom(c, m.from).then((n: number) => store.emit('notice', t('recalledAll', { n })));
  const copy = () => navigator.clipboard.writeText(textOf(m)).then(() => store.emit('notice', t('copied')));
  const react = (emoji: string): void => store.attempt(store.updates.toggleReaction(m, emoji));
  const anchor = event.currentTarget as Element;
  const emojis = h('div', { class: 'row emoji', role: 'group', 'aria-label': t('react') },
    EMOJI.map((emoji) => h('button', { class: 'tool', type: 'button', onclick: () => react(emoji) }, emoji)),
    toolButton('plus', t('moreEmoji'), () => emojiDialog(store, anchor, react), { id: 'more-emoji' }));
  menu(store, event, t('actions'), () => [
    writes() && choice('reply', 'reply', () => store.emit('reply', { c, m })),
    writes() && !c.rootSeq && choice('replyInThread', 'thread', () => store.emit('thread', { rootSeq: m.seq })),
    pinChoice(store, c, m),
    Boolean(navigator.clipboard && textOf(m)) && choice('copy', 'copy', () => store.attempt(copy())),
    writes() && mine && m.type === TEXT && !m.stream && !m.buttons?.length && choice('edit', 'edit', () => editDialog(store, c, m)),
    !mine && Boolean(m.from) && store.directory.writable && choice('report', 'flag', () => reportDialog(store, m)),
    (mine || store.directory.power(c) >= rank('admin')) && choice('recall', 'trash', () => mine ? store.attempt(recall())
      : confirmDialog(t('recall'), t('recallAbout', { name: fullName(store, m.from) }), recall), true),
    !mine && Boolean(m.from) && store.directory.power(c) >= rank('admin') && choice('recallAll', 'trash',
      () => confirmDialog(t('recallAll'), t('recallAllAbout', { name: fullName(store, m.from) }), recallAll), true),
    Boolean(m.from) && blockChoice(store, m.from),
    ...senderChoices(store, c, m.from),
  ], { node: emojis, draw: () => { emojis.hidden = !writes(); } });
}

export function reactionBar(store: Store, m: Message): View {
  const node = h('div', { class: 'reactions' });
  let drawn: Message['reactions'] | undefined;
  return {
    node,
    draw() {
      if (drawn === m.reactions) return;
      drawn = m.reactions;
      node.replaceChildren(...m.reactions.map(({ emoji, count, mine }) =>
        h('button', { class: 'reaction', type: 'button', 'aria-pressed': String(Boolean(mine)), disabled: store.visitor,
          onclick: () => store.attempt(store.updates.toggleReaction(m, emoji)) }, `${emoji} ${numberText(count)}`)));
    },
  };
}
