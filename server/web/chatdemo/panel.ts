// The column beside a chat: who the person is, the group's settings and members, or the room's moderation.
import { GROUP, ROOM } from './api.js';
import { choiceButton, confirmDialog, toggle, toolButton } from './controls.js';
import { rank } from './directory.js';
import { h, icon } from './dom.js';
import { infoTitle, nameOf, otherTab, portrait } from './face.js';
import { t } from './i18n.js';
import { joiningSection } from './invitation.js';
import type { Chat, OpenChat, Role, Store, View } from './model.js';
import { profileDialog } from './profile.js';
import { moderation } from './room.js';
import { roster } from './roster.js';
import { blockChoice, blockedDialog } from './safety.js';
import { site } from './site.js';

function section(title: string, ...views: View[]): View {
  return { node: h('section', null, title && h('h3', null, title), views.map(({ node }) => node)),
    draw: () => views.forEach((view) => view.draw()) };
}

function forRole(store: Store, c: Chat, role: Role, { node, draw }: { node: HTMLElement; draw?: () => void }): View {
  return {
    node,
    draw() {
      node.hidden = store.directory.power(c) < rank(role);
      draw?.();
    },
  };
}

/** A blocked person's messages are hidden, so this is where a block is undone. */
function blockedSection(store: Store): View {
  const node = h('section', null, choiceButton({ id: 'blocked-people', icon: 'block', text: t('blockedPeople'), action: () => blockedDialog(store) }));
  return { node, draw: () => { node.hidden = !store.directory.blocked.size; } };
}

function groupSections(store: Store, c: Chat, onOpen: OpenChat): View[] {
  const permission = (key: 'who_sends' | 'who_adds', sign: string, text: string): View =>
    toggle(store, { id: key, icon: sign, text }, () => c.group?.[key] === 'all',
      (on) => store.connection.group('settings', c, { [key]: on ? 'all' : 'admins' }));
  const exit = (role: Role, id: 'leave' | 'disband', sign: string): View => {
    const about = (): string => (id === 'leave' && c.group?.role === 'owner' ? 'leaveOwnerAbout' : `${id}About`);
    const action = (): void => confirmDialog(t(id), t(about(), { name: nameOf(store, c.id, GROUP) }), async () => {
      await store.connection.group(id, c);
      onOpen(null);
    });
    return forRole(store, c, role, { node: choiceButton({ id, icon: sign, text: t(id), danger: true, action }) });
  };
  return [
    forRole(store, c, 'admin', section(t('membersMay'),
      permission('who_sends', 'send', t('sendMessages')), permission('who_adds', 'group', t('addPeople')))),
    joiningSection(store, c),
    ...site.hidden.includes('members') ? [] : [roster(store, c, onOpen)],
    blockedSection(store),
    forRole(store, c, 'member', section('', exit('member', 'leave', 'leave'), exit('owner', 'disband', 'trash'))),
  ];
}

function roomSections(store: Store, c: Chat): View[] {
  const link = h('section', null, otherTab({ room: c.id }, icon('tab'), t('roomLink')));
  return [forRole(store, c, 'admin', section(t('moderation'), ...moderation(store, c))), blockedSection(store),
    ...site.isDemo ? [{ node: link, draw: () => undefined }] : []];
}

function blockSection(store: Store, uid: string): View {
  const node: HTMLElement = h('section', null);
  return {
    node,
    draw() {
      const choice = blockChoice(store, uid);
      const id = choice && `panel-${choice.id}`;
      if (choice && id && node.firstElementChild?.id !== id) node.replaceChildren(choiceButton({ ...choice, id }));
    },
  };
}

export function panel(store: Store, c: Chat, onOpen: OpenChat, onClose: () => void): View {
  const title = infoTitle(c);
  const edit = forRole(store, c, 'admin',
    { node: toolButton('edit', t(c.type === ROOM ? 'editRoom' : 'editGroup'), () => store.attempt(profileDialog(store, c)), { id: 'edit-group' }) });
  const notifications = toggle(store, { id: 'notifications', icon: 'bell', text: t('notifications') },
    () => !c.mute, (on) => store.connection.settings(c, { mute_until: on ? 0 : -1 }));
  const chatSections = (): View[] => [section('', notifications),
    ...c.type === GROUP ? groupSections(store, c, onOpen) : [blockSection(store, c.id)]];
  const parts: View[] = [portrait(store, c.id, c.type), ...c.type === ROOM ? roomSections(store, c) : chatSections()];
  return {
    node: h('aside', { class: 'panel', 'aria-label': title, tabindex: -1,
      onkeydown: ({ key }: KeyboardEvent) => key === 'Escape' && onClose() },
    h('header', { class: 'row' }, toolButton('close', t('close'), onClose, { id: 'close-panel' }), h('h2', null, title), edit.node),
    h('div', { class: 'panel-body' }, parts.map(({ node }) => node))),
    draw: () => [edit, ...parts].forEach((view) => view.draw()),
    stop: () => parts.forEach((view) => view.stop?.()),
  };
}
