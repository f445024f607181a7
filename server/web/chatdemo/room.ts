// The views of a live room: its notice, and what its admins can do.
import { ROOM } from './api.js';
import { type Choice, choiceButton, confirmDialog, formDialog, option, toggle } from './controls.js';
import { rank } from './directory.js';
import { h, icon, linked } from './dom.js';
import { t } from './i18n.js';
import type { Chat, Store, View } from './model.js';
import { fullName } from './person.js';
import { bansDialog, muteDialog, mutesDialog } from './roster.js';

const SLOW_SECONDS = [0, 5, 30, 60, 300];
const NOTICE_MAX = 300;

export function noticeView(c: Chat): View {
  const text = h('p', { id: 'notice', dir: 'auto', tabindex: 0 });
  const node = h('div', { class: 'notice', role: 'status', 'aria-label': t('notice') }, icon('pinned'), text);
  return {
    node,
    draw() {
      const notice = c.room?.extra ?? '';
      node.hidden = !notice;
      if (text.textContent !== notice) text.replaceChildren(...linked(notice));
    },
  };
}

function noticeDialog(store: Store, c: Chat): void {
  const field = h('textarea', { id: 'notice-text', rows: 3, maxlength: NOTICE_MAX, value: c.room?.extra, 'aria-label': t('notice') });
  formDialog({ title: t('notice'), verb: t('save'), submit: () => store.connection.setProfile({ extra: field.value.trim() }, c) },
    field, h('p', { class: 'hint' }, t('noticeAbout')));
}

function slowModeDialog(store: Store, c: Chat): void {
  const now = c.room?.slow_mode ?? 0;
  const periods = [...new Set([...SLOW_SECONDS, now])].sort((a, b) => a - b);
  const all = periods.map((s) => option(s ? t('everySeconds', { s }) : t('off'), { type: 'radio', name: 'period', value: String(s), checked: s === now }));
  const submit = (): Promise<void> => store.connection.group('settings', c, { slow_mode: periods[all.findIndex(({ input }) => input.checked)] });
  formDialog({ title: t('slowMode'), verb: t('save'), submit }, all.map(({ node }) => node));
}

/** The rows of the panel's section for admins. */
export function moderation(store: Store, c: Chat): View[] {
  const row = (id: string, sign: string, text: string, action: () => unknown, danger?: boolean): View =>
    ({ node: choiceButton({ id, icon: sign, text: t(text), action, danger }), draw: () => undefined });
  return [
    row('edit-notice', 'pinned', 'notice', () => noticeDialog(store, c)),
    row('slow-mode', 'clock', 'slowMode', () => slowModeDialog(store, c)),
    toggle(store, { id: 'who_sends', icon: 'send', text: t('viewersWrite') }, () => c.room?.who_sends === 'all',
      (on) => store.connection.group('settings', c, { who_sends: on ? 'all' : 'admins' })),
    row('mutes', 'muted', 'mutedPeople', () => store.attempt(mutesDialog(store, c))),
    ...store.config.bans ? [row('banned', 'block', 'bannedPeople', () => store.attempt(bansDialog(store, c)))] : [],
    row('clear-room', 'trash', 'clearRoom',
      () => confirmDialog(t('clearRoom'), t('clearRoomAbout'), () => store.connection.rooms.clear(c.id)), true),
  ];
}

/** A room has no member list, so these choices stand in the menu of the person's messages. */
export function senderChoices(store: Store, c: Chat, uid: string): (Choice | false)[] {
  if (c.type !== ROOM || !uid || uid === store.uid) return [];
  const admin = store.directory.power(c) >= rank('admin');
  const ban = (): Promise<void> => store.connection.group('remove', c, [uid], { ban: true });
  return [
    admin && { id: 'mute-member', icon: 'muted', text: t('muteMember'), action: () => muteDialog(store, c, uid) },
    admin && { id: 'ban-viewer', icon: 'leave', text: t('banViewer'), danger: true,
      action: () => confirmDialog(t('banViewer'), t('banViewerAbout', { name: fullName(store, uid) }), ban) },
  ];
}
