// What the frame shows: the list with the selected chat, or the one chat that the element names.
import { GROUP, PERSON, ROOM } from '../api.js';
import { whyLocked } from '../composer.js';
import { h } from '../dom.js';
import { isTextKey, setLanguage, t } from '../i18n.js';
import { invitationView } from '../invitation.js';
import { sidebar } from '../sidebar.js';
import { chatName, KINDS, site } from '../site.js';
import type { Store } from '../store.js';
import { languageFor } from '../texts.notes.js';
import { thread } from '../thread.js';
import { explain } from './faults.js';
import { EMOJI_LISTS, loadLanguage, textsOf } from './languages.js';
import { applyLook } from './look.js';
import type { State } from './messages.js';

interface Wanted {
  id: string;
  type: number;
  /** That of an invitation. */
  code?: string;
}

/** The app's address keeps an invitation, so the tab notes the one that the user has answered, and when they had opened it. */
const ANSWERED = 'answered';

const HIDEABLE = ['new-chat', 'search', 'settings', 'members', 'devices'];

function namedChats({ user, group, room }: State): Wanted[] {
  return [{ id: user, type: PERSON }, { id: group, type: GROUP }, { id: room, type: ROOM }].filter(({ id }) => id);
}

function selectedChat({ selected }: State): Wanted | undefined {
  const [, kind, id] = /^(\w+):(.+)$/s.exec(selected) ?? [];
  const type = Object.keys(KINDS).map(Number).find((one) => KINDS[one] === kind);
  return type ? { id, type } : undefined;
}

function invitation(state: State): Wanted | undefined {
  const params = new URLSearchParams(state.invitation);
  const id = params.get('channel');
  const fits = namedChats(state).length === 0 || id === state.group;
  return id && fits ? { id, type: GROUP, code: params.get('code') ?? '' } : undefined;
}

/** An answer outlasts a reload, and ends when the user opens the link again. */
function unanswered(state: State): Wanted | undefined {
  const [answered, openedAt] = JSON.parse(site.tab().getItem(ANSWERED) ?? '[]');
  if (answered === state.invitation && [0, openedAt].includes(state.openedAt)) return undefined;
  if (answered) site.tab().removeItem(ANSWERED);
  return invitation(state);
}

/** What the user sees in place of the chat, and what the developer is told. */
function mistake(state: State, uid: string, chat?: Wanted): [string, string] | undefined {
  if (namedChats(state).length > 1) return [t('chatUnavailable'), explain('severalChats')];
  if (chat && /[@#&]/.test(chat.id)) return [t('chatUnavailable'), explain('badChat', chat.id)];
  if (chat?.type === PERSON && chat.id === uid) return [t('ownChat'), explain('ownChat')];
  if (!chat && state.selected && !selectedChat(state)) return [t('choose'), explain('badSelected', state.selected)];
  return undefined;
}

// A misspelt word would silently have no effect.
function warnOfUnknown({ hide, texts }: State): void {
  const words = hide.filter((word) => !HIDEABLE.includes(word));
  const keys = Object.keys(texts).filter((key) => !isTextKey(key));
  if (words.length) globalThis.console.warn(`<wkim-chat>: hide takes ${HIDEABLE.join(', ')}, but not ${words.join(', ')}`);
  if (keys.length) globalThis.console.warn(`<wkim-chat>: there are no texts with the keys ${keys.join(', ')}`);
}

// Closing a dialog would take the focus back from the app.
function closeDialogs(): void {
  for (const dialog of document.querySelectorAll('dialog')) {
    dialog.remove();
    dialog.dispatchEvent(new Event('close'));
  }
}

export class Screen {
  private readonly root = document.getElementById('app') as HTMLElement;
  private readonly pane: HTMLElement = h('div', { class: 'pane' });
  private views: Partial<Record<'side' | 'middle', { node: HTMLElement; stop(): void }>> = {};
  private state!: State;
  private store?: Store;
  private shown?: Wanted;
  private refusal = '';
  /** What the views were last drawn for. */
  private drawn = { chats: '', selected: '', words: '' };

  /** `onRefused` tells the app why a chat cannot be shown. */
  constructor(private readonly onRefused: (message: string) => void) {
    site.emojiLists = EMOJI_LISTS;
  }

  /** Takes each state of the element, also before anybody is signed in. Only what has changed is drawn again. */
  update(state: State): void {
    const language = languageFor(state.lang);
    const texts = textsOf(language);
    const page = document.documentElement;
    this.state = state;
    applyLook(state);
    setLanguage(language, { ...texts, ...state.texts }, state.lang);
    // An app that brings its own texts may have written them in a language that we lack.
    page.lang = state.lang.toLowerCase().startsWith(language) || Object.keys(state.texts).length ? state.lang : language;
    page.dir = language === 'ar' ? 'rtl' : state.direction;
    document.title = t('chat');
    Object.assign(site, { hidden: state.hide, staysInChat: namedChats(state).length > 0 });
    if (texts) this.redraw();
    else void loadLanguage(language).then(() => this.update(this.state));
  }

  /** Shows the chats of this store from now on, or nothing. */
  use(store?: Store): void {
    this.clear();
    this.store = store;
    this.drawn.words = '';
    this.redraw();
  }

  /** Call it when the store has changed. */
  observe(): void {
    const { store } = this;
    const open = store?.open;
    if (store && open) this.refuse(open.outside || open.left !== undefined ? whyLocked(store, open) : '');
  }

  private redraw(): void {
    const { store, state, drawn: before } = this;
    if (!store || !textsOf(languageFor(state.lang))) return;
    const [named] = namedChats(state);
    const now = this.drawn = { chats: JSON.stringify([namedChats(state), invitation(state), state.openedAt]), selected: named ? '' : state.selected,
      words: JSON.stringify([state.lang, state.texts, state.hide]) };
    if (now.words !== before.words) warnOfUnknown(state);
    // The element reflects the user's choice into `selected`, which then names the chat that is open already.
    const isSelected = now.selected !== before.selected && now.selected !== chatName(this.shown);
    if (now.chats !== before.chats) this.draw(store, unanswered(state) ?? named ?? selectedChat(state));
    else if (now.words !== before.words) this.draw(store, isSelected ? selectedChat(state) : this.shown);
    else if (isSelected) this.leaveFor(store, selectedChat(state));
  }

  private refuse(message: string): void {
    if (message && message !== this.refusal) this.onRefused(message);
    this.refusal = message;
  }

  private clear(): void {
    closeDialogs();
    for (const view of Object.values(this.views)) view?.stop();
    this.views = {};
    this.root.replaceChildren();
  }

  private draw(store: Store, chat?: Wanted): void {
    this.clear();
    const { views } = this;
    if (!site.staysInChat) {
      views.side = sidebar({ store, onOpen: (id: string, type: number) => this.choose(store, { id, type }), onSignOut: undefined });
    }
    this.root.append(h('main', { class: views.side ? 'chat' : 'chat watching' }, views.side?.node, this.pane));
    this.show(store, chat);
  }

  private leaveFor(store: Store, chat?: Wanted): void {
    closeDialogs();
    this.show(store, chat);
  }

  /** The user opens a chat, or goes back to the list. */
  private choose(store: Store, chat?: Wanted): void {
    if (this.shown?.code !== undefined) site.tab().setItem(ANSWERED, JSON.stringify([this.state.invitation, this.state.openedAt]));
    const isOther = chatName(chat) !== chatName(this.shown) || this.shown?.code !== undefined;
    this.show(store, site.staysInChat ? namedChats(this.state)[0] : chat);
    if (isOther && !site.staysInChat) site.raise('select', chatName(chat));
  }

  private show(store: Store, chat?: Wanted): void {
    const { pane, views } = this;
    const open = (id: string | null, type = PERSON): void => this.choose(store, id ? { id, type } : undefined);
    const [note, fault] = mistake(this.state, store.uid, chat) ?? [];
    views.middle?.stop();
    [views.middle, this.shown, this.refusal] = [undefined, chat, ''];
    this.root.firstElementChild?.classList.toggle('in-chat', Boolean(chat) && (site.staysInChat || !fault));
    if (fault || !chat) {
      store.close();
      pane.replaceChildren(h('div', { class: 'nothing note' }, h('p', { role: fault && 'alert' }, note ?? t('choose'))));
      this.refuse(fault ?? '');
    } else if (chat.code !== undefined) {
      store.close();
      pane.replaceChildren(invitationView(store, chat.id, chat.code, open, () => open(chat.id, GROUP)));
    } else {
      const c = store.openConversation(chat.id, chat.type);
      views.middle = thread({ store, c, onBack: !site.staysInChat && (() => open(null)), onOpen: open, onSignOut: undefined });
      pane.replaceChildren(views.middle.node);
    }
  }
}
