// A group's members, and what the user's role allows with each.
import { PERSON, ROOM } from './api.js';
import { type Choice, choiceButton, confirmDialog, formDialog, keepDrawn, menu, option, radios, toolButton } from './controls.js';
import { badName } from './dialog.js';
import { isMuted, rank } from './directory.js';
import { h, icon, modal, setText } from './dom.js';
import { t } from './i18n.js';
import type { Chat, Member, OpenChat, Store, View } from './model.js';
import { fullName, matching, personRow, picker, tellSkipped, unknownIds } from './person.js';
import { longList, rowsIn } from './rows.js';
import { blockChoice } from './safety.js';

const MUTE_SECONDS: Record<string, number> = { forHour: 3600, forDay: 86_400, forWeek: 604_800, forGood: 0 };
const SEARCH_FROM = 10;
const PAGE = 100;

function addDialog(store: Store, c: Chat): void {
  const people = picker(store, (c.members ?? []).map(({ uid }) => uid));
  const unknown = unknownIds(store);
  const submit = async (): Promise<void> => {
    const uids = people.uids();
    if (!uids.length || uids.some(badName)) throw new Error(t(uids.length ? 'idBad' : 'membersMissing'));
    await unknown.check(uids);
    tellSkipped(store, (await store.connection.group('add', c, uids)).skipped);
  };
  keepDrawn(store, formDialog({ title: t('addMembers'), verb: t('add'), submit }, people.node, unknown.node), people.draw);
}

interface Sanction {
  id: string;
  title: string;
  nobody: string;
  verb: string;
  end(uid: string): Promise<void>;
}

/** Lists those who are banned or muted, each with a button that ends it. */
function sanctionsDialog(store: Store, uids: string[], { id, title, nobody, verb, end }: Sanction): void {
  const [list, none] = [h('div', { id }), h('p', { class: 'hint' }, nobody)];
  const search = h('input', { type: 'search', placeholder: t('search'), 'aria-label': t('search'), hidden: uids.length < SEARCH_FROM, oninput: draw });
  const close = toolButton('close', t('close'), () => dialog.close(), { class: 'tool corner' });
  const show = rowsIn(list, (uid) => personRow(store, uid, {},
    h('button', { class: 'quiet', type: 'button', onclick: () => store.attempt(lift(uid)) }, verb)));
  const dialog = modal(title, close, search, list, none);
  async function lift(uid: string): Promise<void> {
    await end(uid);
    uids = uids.filter((other) => other !== uid);
    close.focus();
    draw();
  }
  function draw(): void {
    show(matching(store, uids, search.value).slice(0, PAGE));
    none.hidden = uids.length > 0;
  }
  keepDrawn(store, dialog, draw);
}

export async function bansDialog(store: Store, c: Chat): Promise<void> {
  sanctionsDialog(store, await store.connection.group('bans', c), { id: 'bans', title: t('bannedPeople'), verb: t('unban'),
    nobody: t(c.type === ROOM ? 'nobodyBannedRoom' : 'nobodyBanned'), end: (uid) => store.connection.group('unban', c, [uid]) });
}

export async function mutesDialog(store: Store, c: Chat): Promise<void> {
  const muted: Member[] = await store.connection.group('mutes', c);
  sanctionsDialog(store, muted.map(({ uid }) => uid), { id: 'muted-list', title: t('mutedPeople'), verb: t('unmuteMember'),
    nobody: t('nobodyMuted'), end: (uid) => store.connection.group('mute', c, uid, 0) });
}

export function muteDialog(store: Store, c: Chat, uid: string): void {
  const span = radios(Object.keys(MUTE_SECONDS));
  const submit = (): Promise<void> => {
    const seconds = MUTE_SECONDS[span.chosen()];
    return store.connection.group('mute', c, uid, seconds ? Math.floor(Date.now() / 1000) + seconds : -1);
  };
  formDialog({ title: t('muteMember'), verb: t('muteMember'), submit },
    h('p', null, t(c.type === ROOM ? 'muteViewerAbout' : 'muteAbout', { name: fullName(store, uid) })), span.nodes);
}

function removeDialog(store: Store, c: Chat, uid: string): void {
  const ban = option(t('ban'), { id: 'ban' });
  confirmDialog(t('remove'), t('removeAbout', { name: fullName(store, uid) }),
    () => store.connection.group('remove', c, [uid], { ban: ban.input.checked }), ban.node);
}

function choices(store: Store, c: Chat, member: Member): (Choice | false)[] {
  const { uid, role } = member;
  const power = store.directory.power(c);
  const [above, owner] = [power > rank(role), power === rank('owner')];
  const setRole = (next: string): Promise<void> => store.connection.group('setRole', c, uid, next);
  const change = role === 'admin' ? 'demote' : 'promote';
  return [
    owner && { id: change, icon: 'shield', text: t(change), action: () => store.attempt(setRole(role === 'admin' ? 'member' : 'admin')) },
    owner && { id: 'hand-over', icon: 'star', text: t('handOver'),
      action: () => confirmDialog(t('handOver'), t('handOverAbout', { name: fullName(store, uid) }), () => setRole('owner')) },
    above && (isMuted(member)
      ? { id: 'unmute-member', icon: 'muted', text: t('unmuteMember'), action: () => store.attempt(store.connection.group('mute', c, uid, 0)) }
      : { id: 'mute-member', icon: 'muted', text: t('muteMember'), action: () => muteDialog(store, c, uid) }),
    above && { id: 'remove-member', icon: 'leave', text: t('removeMember'), danger: true, action: () => removeDialog(store, c, uid) },
    blockChoice(store, uid),
  ];
}

function memberRow(store: Store, c: Chat, uid: string, onOpen: OpenChat): View {
  const member = (): Member => c.members?.find((one) => one.uid === uid) ?? { uid };
  const own = uid === store.uid;
  const role = h('span', { class: 'role' });
  const muted = h('span', { class: 'flag silenced', role: 'img', 'aria-label': t('silenced'), title: t('silenced') }, icon('muted'));
  const write = (): void => onOpen(uid, PERSON);
  const row = personRow(store, uid, { onclick: write }, muted, role);
  const more = toolButton('more', t('memberActions'), (event) => menu(store, event, fullName(store, uid),
    () => [store.directory.mayOpen(uid) && { id: 'write', icon: 'send', text: t('writeTo'), action: write }, ...choices(store, c, member())]),
  { disabled: own });
  return {
    node: h('li', { class: 'row' }, row.node, store.directory.writable && more),
    draw() {
      const now = member();
      row.draw();
      row.node.toggleAttribute('disabled', !store.directory.mayOpen(uid));
      setText(role, rank(now.role) ? t(now.role) : '');
      muted.toggleAttribute('hidden', !isMuted(now));
    },
  };
}

export function roster(store: Store, c: Chat, onOpen: OpenChat): View {
  let shown = PAGE;
  const list = h('ul', { class: 'member-list' });
  const { draw, stop } = longList(list, (uid) => memberRow(store, c, uid, onOpen), read);
  const add = choiceButton({ id: 'add-members', icon: 'plus', text: t('addMembers'), action: () => addDialog(store, c) });
  const search = h('input', { type: 'search', placeholder: t('search'), 'aria-label': t('search'), oninput: draw });
  const more = choiceButton({ id: 'more-members', icon: 'down', text: t('moreResults'), action: () => { shown += PAGE; draw(); } });
  const bans = choiceButton({ id: 'banned', icon: 'block', text: t('bannedPeople'), action: () => store.attempt(bansDialog(store, c)) });
  const node = h('section', { hidden: true }, h('h3', null, t('members')), search, add, list, more, bans);
  function read(): string[] {
    const uids = (c.members ?? []).map(({ uid }) => uid);
    const found = matching(store, uids, search.value);
    node.hidden = !uids.length;
    search.hidden = uids.length < SEARCH_FROM && !search.value;
    more.hidden = found.length <= shown;
    bans.hidden = !store.config.bans || store.directory.power(c) < rank('admin');
    add.hidden = !store.directory.startsChats || !c.group || isMuted(c.group) || store.directory.power(c) < rank(c.group.who_adds === 'all' ? 'member' : 'admin');
    return found.slice(0, shown);
  }
  return { node, draw, stop };
}
