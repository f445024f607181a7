// Invitations: the link that a group's admins hand out, and the page that it opens.
import { GROUP, PERSON, errorText } from './api.js';
import { choiceButton, formDialog, keepDrawn, option, radios, toggle, toolButton } from './controls.js';
import { isMuted, rank } from './directory.js';
import { avatar, h, modal, setText } from './dom.js';
import { initials } from './face.js';
import { momentText, t } from './i18n.js';
import type { Chat, OpenChat, Store, View } from './model.js';
import { fullName } from './person.js';
import { site } from './site.js';

const LIFE_SECONDS: Record<string, number> = { noExpiry: 0, forDay: 86_400, forWeek: 604_800 };

interface Preview {
  profile: { name: string; avatar: string };
  member_count: number;
  history: 'all' | 'joined';
  approval: boolean;
  owner?: string;
}

function mayInvite(store: Store, c: Chat): boolean {
  return store.directory.startsChats && store.directory.power(c) >= rank('admin') && !isMuted(c.group ?? {});
}

function newLinkDialog(store: Store, c: Chat): void {
  const old = c.group?.invite;
  const [life, approval] = [radios(Object.keys(LIFE_SECONDS)), option(t('needsApproval'), { id: 'approval', checked: old?.approval })];
  const submit = async (): Promise<void> => {
    const seconds = LIFE_SECONDS[life.chosen()];
    await store.connection.group('invite', c, { expires_at: seconds && Math.floor(Date.now() / 1000) + seconds, approval: approval.input.checked });
  };
  const verb = t(old ? 'newLink' : 'makeLink');
  formDialog({ id: 'make-link', title: verb, verb, submit }, old && h('p', null, t('newLinkAbout')), life.nodes, h('hr', null), approval.node);
}

function linkDialog(store: Store, c: Chat): void {
  const about = h('p', null);
  const url: HTMLInputElement = h('input', { id: 'invite-url', dir: 'ltr', readonly: true, 'aria-label': t('inviteLink'), onfocus: () => url.select() });
  const expiry = h('p', { class: 'hint' });
  const button = (id: string, onclick: () => void): HTMLElement => h('button', { class: 'quiet', type: 'button', id, onclick });
  const make = button('new-link', () => newLinkDialog(store, c));
  const end = button('end-link', () => { make.focus(); store.attempt(store.connection.group('endInvite', c)); });
  // Pages without https have no clipboard, so there the link is only selected.
  const copy = h('button', { class: 'primary', type: 'button', id: 'copy-link', onclick: () => (navigator.clipboard
    ? store.attempt(navigator.clipboard.writeText(url.value).then(() => store.emit('notice', t('copied')))) : url.focus()) }, t('copyLink'));
  const dialog = modal(t('inviteLink'), toolButton('close', t('close'), () => dialog.close(), { class: 'tool corner' }),
    about, url, expiry, h('div', { class: 'row link-actions' }, make, end, copy));
  setText(end, t('endLink'));
  keepDrawn(store, dialog, () => {
    const invite = c.group?.invite;
    const address = invite ? `${site.invitation()}${new URLSearchParams({ channel: c.id, code: invite.code })}` : '';
    if (url.value !== address) url.value = address;
    setText(about, t(!invite ? 'noLink' : invite.approval ? 'inviteAboutApproval' : 'inviteAbout'));
    setText(expiry, invite?.expires_at ? t('linkExpires', { time: momentText(invite.expires_at) }) : '');
    setText(make, t(invite ? 'newLink' : 'makeLink'));
    url.hidden = copy.hidden = !invite;
    make.hidden = !mayInvite(store, c);
    end.hidden = make.hidden || !invite;
  });
}

/** The part of a group's panel. Members who may add people can copy the link, and admins change it. */
export function joiningSection(store: Store, c: Chat): View {
  const link = choiceButton({ id: 'invite-link', icon: 'link', text: t('inviteLink'), action: () => linkDialog(store, c) });
  const history = toggle(store, { id: 'history', icon: 'clock', text: t('showHistory') }, () => c.group?.history === 'all',
    (on) => store.connection.group('settings', c, { history: on ? 'all' : 'joined' }));
  const hint = h('p', { class: 'hint' }, t('showHistoryAbout'));
  const node = h('section', null, link, history.node, hint);
  return {
    node,
    draw() {
      history.draw();
      link.hidden = !mayInvite(store, c) && !(c.group?.invite && store.directory.startsChats);
      history.node.hidden = hint.hidden = store.directory.power(c) < rank('owner');
      node.hidden = link.hidden && hint.hidden;
    },
  };
}

/** What a link shows to a user who is signed in. */
export function invitationView(store: Store, id: string, code: string, onOpen: OpenChat, onJoined: () => void): HTMLElement {
  const group = { id, type: GROUP };
  const error = h('p', { class: 'error', role: 'alert', id: 'invite-error' });
  const card: HTMLElement = h('section', { class: 'card', 'aria-label': t('inviteLink') }, error,
    h('button', { class: 'quiet', type: 'button', id: 'leave-invitation', onclick: () => onOpen(null) }, t('back')));
  const failed = (failure: { code?: string }): void =>
    setText(error, ['channel_not_accessible', 'invalid_request'].includes(failure.code ?? '') ? t('badInvite') : errorText(failure));

  async function show(): Promise<void> {
    const { profile, member_count: n, history, approval, owner = '' }: Preview = await store.connection.group('preview', group, code);
    if (!store.ready) await new Promise((done) => store.addEventListener('ready', done, { once: true }));
    const name = profile.name || id;
    const member = store.conversations.get(`${GROUP}:${id}`)?.removed === false;
    const asks = approval && !member;
    if (asks) await store.directory.ask(owner, PERSON);
    const ask = (): void => {
      // The join is refused, but it lets the owner add a user who had chosen to stay out.
      store.attempt(store.connection.group('join', group, code).catch((failure: { code?: string }) => {
        if (failure.code !== 'approval_required') throw failure;
      }));
      store.conversation(owner, PERSON).draft.text ||= t('askOwnerDraft', { name });
      onOpen(owner, PERSON);
    };
    const join = (): void => store.connection.group('join', group, code).then(() => card.isConnected && onJoined(), failed);
    const button = h('button', { class: 'primary', type: 'button', id: asks ? 'ask-owner' : 'join', onclick: asks ? ask : join },
      t(asks ? 'askOwner' : member ? 'openGroup' : 'joinInvited'));
    // An uploaded picture is for members only.
    const picture = /^https?:\/\//.test(profile.avatar) && h('img', { src: profile.avatar, alt: '', onerror: () => picture.remove() });
    error.before(h('h2', null, t('invited')),
      h('div', { class: 'portrait' }, avatar(id, 'large', initials(name), picture), h('strong', { id: 'invite-name', dir: 'auto' }, name),
        h('span', { class: 'soft' }, t(n === 1 ? 'oneMember' : 'memberCount', { n }))),
      h('p', { id: 'invite-about' }, asks ? t('askOwnerAbout', { name: fullName(store, owner) }) : t(history === 'all' ? 'historyAll' : 'historyJoined')));
    button.hidden = asks && !store.directory.mayOpen(owner);
    error.after(button);
    button.focus();
  }
  show().catch(failed);
  return h('div', { class: 'invitation' }, card);
}
