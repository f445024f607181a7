// The menu of a conversation. Muting, pinning and clearing apply on all of the user's devices.
import { GROUP, PERSON } from './api.js';
import { formDialog, menu, toolButton } from './controls.js';
import { filesDialog } from './files.js';
import { t } from './i18n.js';
import type { Chat, Store } from './model.js';
import { blockChoice } from './safety.js';

export function settingsButton(store: Store, c: Chat, onInfo: () => void): HTMLElement {
  const change = (changes: { mute_until?: number; pinned?: boolean }) => store.attempt(store.connection.settings(c, changes));
  const confirmClear = (seq: number) => formDialog({ id: 'clear-now', title: t('clear'), verb: t('clear'), danger: true,
    submit: () => store.connection.clear(c, seq) }, t('clearAbout'));
  return toolButton('more', t('chatSettings'), (event) => menu(store, event, t('chatSettings'), () => [
    { id: 'info', icon: 'group', text: t(c.type === GROUP ? 'groupInfo' : 'personInfo'), action: onInfo },
    Boolean(store.config.files) && { id: 'chat-files', icon: 'file', text: t('chatFiles'), action: () => filesDialog(store, c) },
    { id: 'mute', icon: 'muted', text: t(c.mute ? 'unmute' : 'mute'), action: () => change({ mute_until: c.mute ? 0 : -1 }) },
    { id: 'pin', icon: 'pinned', text: t(c.top ? 'unpin' : 'pin'), action: () => change({ pinned: !c.top }) },
    { id: 'clear', icon: 'trash', text: t('clear'), danger: true, action: () => confirmClear(store.newestSeq(c)) },
    c.type === PERSON && blockChoice(store, c.id),
  ]), { id: 'chat-settings' });
}
