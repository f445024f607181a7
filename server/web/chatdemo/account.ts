// The user's settings: profile, privacy, the block list and devices.
import { PERSON } from './api.js';
import { choiceButton, keepDrawn, toggle, toolButton } from './controls.js';
import { devicesSection, offersDevices } from './devices.js';
import { h, modal } from './dom.js';
import { portrait } from './face.js';
import { t } from './i18n.js';
import type { Store } from './model.js';
import { profileDialog } from './profile.js';
import { blockedList } from './safety.js';
import { site } from './site.js';

export function hasAccountDialog(store: Store): boolean {
  return (store.directory.writable || offersDevices(store)) && !site.hidden.includes('settings');
}

export function accountDialog(store: Store): void {
  const { directory, connection: { people } } = store;
  let whoMayWrite = '';
  let [asked, answered] = [0, 0];
  // A slow answer must not replace that of a later request.
  const readPrivacy = async (change?: string): Promise<void> => {
    const request = ++asked;
    const answer = await people.privacy(change);
    if (request > answered) [whoMayWrite, answered] = [answer, request];
  };
  const me = portrait(store, store.uid, PERSON);
  const privacy = toggle(store, { id: 'privacy', icon: 'lock', text: t('onlyKnown') },
    () => whoMayWrite === 'known', (on) => readPrivacy(on ? 'known' : 'everyone'));
  const blocked = blockedList(store);
  const selfService = directory.writable && [
    h('section', null, choiceButton({ id: 'edit-profile', icon: 'edit', text: t('editProfile'),
      action: () => { dialog.close(); store.attempt(profileDialog(store)); } })),
    directory.startsChats && h('section', null, h('h3', null, t('privacy')), privacy.node, h('p', { class: 'hint' }, t('onlyKnownAbout'))),
    h('section', null, h('h3', null, t('blockedPeople')), blocked.node)];
  const dialog: HTMLDialogElement = modal(t('settings'), toolButton('close', t('close'), () => dialog.close(), { class: 'tool corner' }), me.node,
    selfService, offersDevices(store) && devicesSection(store));
  keepDrawn(store, dialog, () => {
    me.draw();
    privacy.draw();
    blocked.draw();
  });
  if (selfService) store.attempt(Promise.all([readPrivacy().then(privacy.draw), directory.readBlocked()]));
}
