// How people and groups look: a name, a picture, whether they are there.
import { PERSON, ROOM } from './api.js';
import { avatar, h, icon, setText } from './dom.js';
import { t } from './i18n.js';
import { site } from './site.js';

const DIRECTION_MARKS = /[\u202a-\u202e\u2066-\u2069]/g; // They would reorder the text after a name.

export function nameOf(store, id, type = PERSON) {
  if (id && id === store.robot && type === PERSON) return t('robot');
  const name = store.directory.profile(id, type).name || (store.drafts.get(`${type}:${id}`).title ?? '');
  return name.replace(DIRECTION_MARKS, '').trim() || id;
}

// The uid goes with a name that its user has chosen.
export function handleOf(store, uid) {
  return uid === store.robot || nameOf(store, uid) === uid || store.directory.hasFixedName(uid) ? '' : `@${uid}`;
}

export function initials(name) {
  const words = /^\p{Script=Arabic}/u.test(name) ? 1 : 2; // Two Arabic letters would join into a word.
  return name.split(/\s+/, words).map((word) => /[\p{L}\p{N}]/u.exec(word)?.[0] ?? '').join('').toUpperCase() || ([...name][0] ?? '?');
}

// A picture over initials. At the normal size, a person who is online has a dot.
export function face(store, id, type, size = '') {
  const dot = h('span', { class: 'presence' }, h('span', { class: 'sr' }, t('present')));
  const picture = avatar(id, size);
  let drawn;
  return {
    node: h('span', { class: 'face' }, picture, !size && dot),
    draw() {
      const [name, { logo }] = [nameOf(store, id, type), store.directory.profile(id, type)];
      dot.toggleAttribute('hidden', type !== PERSON || !store.people.isOnline(id));
      if (drawn === `${name} ${logo}`) return;
      drawn = `${name} ${logo}`;
      picture.replaceChildren(id && id === store.robot ? icon('robot') : initials(name),
        logo && h('img', { src: logo, alt: '', onerror: (e) => e.target.remove() }));
    },
  };
}

export function membersText(store, { group, members, outside }) {
  const n = group?.member_count ?? members?.length;
  const online = members?.filter(({ uid }) => store.people.isOnline(uid)).length;
  if (outside || !n || site.hidden.includes('members')) return t('group');
  return n === 1 ? t('oneMember') : t(online > 1 ? 'membersOnline' : 'memberCount', { n, online });
}

export function roomText({ room, left }) {
  return left === undefined && room?.slow_mode ? `${t('room')} · ${t('slowModeOf', { s: room.slow_mode })}` : t('room');
}

export function typingText(store, { type, typing }) {
  if (!typing.length) return '';
  if (type === PERSON) return t('typing');
  return t(typing.length > 1 ? 'manyTyping' : 'oneTyping', { name: nameOf(store, typing[0]), n: typing.length });
}

// A large picture with the name below it.
export function portrait(store, id, type) {
  const [picture, name, about] = [face(store, id, type, 'large'), h('strong', null), h('span', { class: 'soft' })];
  return {
    node: h('div', { class: 'portrait' }, picture.node, name, about),
    draw() {
      picture.draw();
      setText(name, nameOf(store, id, type));
      const c = type !== PERSON && store.conversation(id, type);
      if (type === ROOM) setText(about, c.viewers && c.left === undefined ? t('viewerCount', { n: c.viewers }) : t('room'));
      else if (c) setText(about, membersText(store, c));
      else setText(about, store.directory.hasFixedName(id) ? '' : `@${id}`);
    },
  };
}

export function infoTitle({ type }) {
  return t(type === PERSON ? 'personInfo' : type === ROOM ? 'roomInfo' : 'groupInfo');
}

// The page for somebody else on a new tab; noopener: the tab does not take over who is signed in here.
export function otherTab(params, ...content) {
  const page = `${location.pathname}${location.search}#/?${new URLSearchParams(params)}`;
  return h('a', { class: 'other-tab', href: page, target: '_blank', rel: 'noopener' }, ...content);
}
