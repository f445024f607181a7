// "New chat": with a person, in a group that exists, in a group made now, or in a live room.
import { GROUP, PERSON, ROOM } from './api.js';
import { formDialog, keepDrawn } from './controls.js';
import { h } from './dom.js';
import { t } from './i18n.js';
import { picker, suggestions, tellSkipped, unknownIds } from './person.js';
import { pictureUpload } from './profile.js';

export function badName(id) {
  return /[@#&\s]/.test(id);
}

async function makeGroup(store, name, uids, picture, unknown) {
  if (uids.some(badName)) throw new Error(t('idBad'));
  if (!uids.length && !store.directory.writable) throw new Error(t('membersMissing')); // Its maker could never add anybody.
  await unknown.check(uids);
  const { id, skipped } = store.api.selfService ? await store.connection.makeGroup(name, uids)
    : { id: await store.api.makeGroup(name, [store.uid, ...uids]) };
  const avatar = await picture.value();
  // The group exists by now, so a failed upload must not lead to a second one.
  if (avatar) store.attempt(store.connection.setProfile({ avatar }, { id, type: GROUP }));
  tellSkipped(store, skipped);
  return id;
}

export function newChatDialog({ store, onStart }) {
  const { api, uid } = store;
  let mode = 'person';
  const id = h('input', { id: 'chat-id', maxlength: 100, autocapitalize: 'none', autocomplete: 'off',
    spellcheck: 'false' });
  const idLabel = h('label', { for: 'chat-id' });
  const contacts = suggestions(store, id, open, () => false);
  const members = picker(store, [uid]);
  const picture = pictureUpload(uid, '');
  const unknown = unknownIds(store);
  const opens = h('p', { class: 'hint' }, t('roomOpens'));
  const later = h('p', { class: 'hint' }, t('membersLater'));
  const labels = { person: t('withPerson'), join: t('joinGroup'), make: t('makeGroup'), room: t('room') };
  const tabs = api.modes.filter((m) => m !== 'room' || api.openRoom || store.config.rooms).map((m) => h('button', { type: 'button', 'data-mode': m,
    onclick: () => show(m) }, labels[m]));

  function show(next) {
    mode = next;
    for (const tab of tabs) tab.setAttribute('aria-pressed', String(tab.dataset.mode === mode));
    idLabel.textContent = t({ person: 'personId', room: 'roomId' }[mode] ?? 'groupId');
    unknown.node.hidden = true;
    contacts.node.hidden = mode !== 'person';
    members.node.hidden = mode !== 'make';
    later.hidden = mode !== 'make' || !store.directory.writable;
    opens.hidden = mode !== 'room' || !api.openRoom;
    picture.node.hidden = mode !== 'make' || !store.config.files || !store.directory.writable;
    dialog.querySelector('.primary').textContent = { person: t('start'), join: t('join'), make: t('create'), room: t('join') }[mode];
    dialog.querySelector('form > .error').textContent = '';
    id.focus();
  }

  function mistake(name) {
    if (!name) return t('idMissing');
    if (mode === 'person' && badName(name)) return t('idBad');
    if (/[@#&]/.test(name) && !(mode === 'make' && api.selfService)) return t('nameBad'); // The name becomes the id.
    if (mode === 'person' && name === uid) return t('idSelf');
    return '';
  }

  function open(channel) {
    dialog.close();
    onStart(channel, { person: PERSON, room: ROOM }[mode] ?? GROUP);
  }

  async function submit() {
    const name = mode === 'person' ? contacts.first() ?? id.value.trim().replace(/^@/, '') : id.value.trim();
    if (mistake(name)) throw new Error(mistake(name));
    if (mode === 'person') await unknown.check([name]);
    if (mode === 'join') await api.joinGroup(name, [uid]);
    if (mode === 'room') await api.openRoom?.(name, uid);
    open(mode === 'make' ? await makeGroup(store, name, members.uids(), picture, unknown) : name);
  }

  const dialog = formDialog({ title: t('newChat'), verb: t('start'), submit },
    h('div', { class: 'tabs', role: 'group', 'aria-label': t('newChat') }, tabs),
    picture.node, idLabel, id, opens, contacts.node, members.node, later, unknown.node);
  keepDrawn(store, dialog, () => { contacts.draw(); members.draw(); });
  show('person');
}
