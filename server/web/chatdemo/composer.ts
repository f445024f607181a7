// The field to write in, or the reason why the user cannot write.
import { PERSON, ROOM } from './api.js';
import { attacher } from './attaching.js';
import { idIn, toolButton } from './controls.js';
import { muteText, rank } from './directory.js';
import { h, icon, setText } from './dom.js';
import { emojiDialog } from './emoji.js';
import { reasonText, t } from './i18n.js';
import { endText } from './link.js';
import { isClosed, waitOf } from './live.js';
import { completion, mentionIn } from './mentions.js';
import type { Chat, Message, Store, View } from './model.js';
import { quoteView } from './quote.js';

const HEIGHT_MAX_PX = 160;
const TEXT_MAX = 5000;
const DENIED = 4;

/** Empty if the text may be sent. */
export function tooLong(text: string): string {
  return text.length > TEXT_MAX ? t('tooLong', { n: text.length, max: TEXT_MAX }) : '';
}

function whyOutside(c: Chat, reason: number): string {
  return isClosed(c) ? t('roomClosed') : reason === DENIED ? t('youBanned') : t('roomRefused', { why: reasonText(reason) });
}

/** Empty if nothing is known to stand in the way. */
export function whyLocked(store: Store, c: Chat): string {
  const group = c.room ?? c.group;
  if (endText(store.link)) return endText(store.link);
  if (c.type === PERSON && store.directory.blocked.has(c.id)) return t('youBlocked');
  if (c.type === PERSON) return c.maySend === false ? t('cannotWrite') : '';
  if (c.left !== undefined) return whyOutside(c, c.left);
  if (store.visitor) return t('anonymous');
  if (c.outside) return store.api.joinGroup ? '' : t('notMember'); // Where anybody can join, a message can wait for that.
  if (!group) return '';
  if (muteText(c)) return muteText(c);
  return group.who_sends === 'admins' && rank(group.role) < rank('admin') ? t(c.type === ROOM ? 'adminsOnlyRoom' : 'adminsOnly') : '';
}

export function canWrite(store: Store, c: Chat): boolean {
  return !whyLocked(store, c) && !store.directory.isUndecided(c);
}

function lockView(store: Store, c: Chat, onSignIn: () => void): View {
  const text = h('span', { id: idIn(c, 'locked') });
  const unblock = h('button', { class: 'link', type: 'button', onclick: () => store.attempt(store.directory.block(c.id, false)) }, t('unblock'));
  const rejoin = h('button', { class: 'link', type: 'button', id: idIn(c, 'rejoin'), onclick: () => store.live.enter(c) }, t('retry'));
  const signIn = h('button', { class: 'link', type: 'button', id: idIn(c, 'sign-in'), onclick: onSignIn }, t('signInToWrite'));
  const node = h('div', { class: 'locked', role: 'status' }, icon('lock'), text, unblock, rejoin, signIn);
  return {
    node,
    draw() {
      setText(text, whyLocked(store, c));
      unblock.hidden = text.textContent !== t('youBlocked');
      rejoin.hidden = c.left === undefined || Boolean(endText(store.link));
      signIn.hidden = !onSignIn || text.textContent !== t('anonymous');
      node.hidden = !text.textContent;
    },
  };
}

interface Composer extends View {
  focus(): void;
  reply(to?: Message): void;
  /** Takes the files that are pasted or dropped into this part of the page. */
  takeFilesFrom(area: HTMLElement): void;
}

export function composer(store: Store, c: Chat, onSignIn: () => void): Composer {
  const { draft } = c;
  const prompt = c.rootSeq ? 'replyInThread' : 'message';
  const field: HTMLTextAreaElement = h('textarea', { id: idIn(c, 'compose'), rows: 1, value: draft.text,
    'aria-label': t(prompt), 'aria-controls': idIn(c, 'completion') });
  const button = h('button', { class: 'round', type: 'submit', id: idIn(c, 'send'), 'aria-label': t('send'), title: t('send') }, icon('send'));
  const [lock, names, quote] = [lockView(store, c, onSignIn), completion(store, c, field), quoteView(store, c, () => draft.reply)];
  const replying = h('div', { class: 'row replying' }, icon('reply'), quote.node, toolButton('close', t('cancel'), () => reply()));
  const excess = h('p', { class: 'why excess', id: idIn(c, 'too-long'), role: 'alert' });
  const wait = h('p', { class: 'soft small wait', id: idIn(c, 'wait'), role: 'timer' });
  const files = store.config.files ? attacher(store, c, () => canWrite(store, c), () => reply(draft.reply)) : undefined;
  const emoji = toolButton('smile', t('emoji'), () => emojiDialog(store, emoji, insert), { class: 'tool attach', id: idIn(c, 'emoji') });
  const form = h('form', { class: 'row', onsubmit: (event: Event) => { event.preventDefault(); submit(); } },
    h('div', { class: 'entry' }, names.node, replying, files?.tray.node, excess, wait,
      h('div', { class: 'row' }, field, emoji, files?.nodes)), button);

  function resize(): void {
    field.style.height = 'auto';
    field.style.height = `${Math.min(field.scrollHeight, HEIGHT_MAX_PX)}px`;
  }
  function fit(): void {
    draft.text = field.value;
    resize();
    setText(excess, tooLong(field.value.trim()));
    button.disabled = !sendable();
    if (store.shows(c)) store.drafts.save(c);
  }
  function insert(text: string): void {
    field.setRangeText(text, field.selectionStart, field.selectionEnd, 'end');
    field.focus();
    fit();
  }
  function sendable(): boolean {
    return Boolean(field.value.trim() || files?.hasFiles()) && !tooLong(field.value.trim()) && !waitOf(c);
  }
  function draw(): void {
    for (const view of [lock, names, quote, files?.tray, files?.lost]) view?.draw();
    takeBack(store.drafts.tray(c).returned.splice(0));
    store.drafts.save(c, c.type === PERSON ? '' : store.directory.profile(c.id, c.type).name);
    const [wasHidden, { placeholder }] = [form.hidden, field];
    form.hidden = !canWrite(store, c);
    replying.hidden = !draft.reply;
    setText(wait, waitOf(c) ? t('slowWait', { s: waitOf(c) }) : '');
    button.disabled = !sendable();
    field.placeholder = files?.hasFiles() ? t('caption') : t(store.link.state === 'waiting' ? 'messageLater' : prompt);
    if (form.hidden !== wasHidden || field.placeholder !== placeholder) resize(); // A placeholder may need more than one line.
  }
  function reply(to?: Message): void {
    draft.reply = to;
    draw();
    field.focus();
  }
  function takeBack(texts: string[]): void {
    if (!texts.length) return;
    field.value = [...texts, draft.text].filter(Boolean).join('\n');
    fit();
  }
  function submit(): void {
    const text = field.value.trim();
    if (!sendable()) return;
    const mention = mentionIn(c, text, draft.named);
    if (files?.takesText()) files.send(text, mention);
    else store.send(c, text, { mention, reply: draft.reply });
    field.value = '';
    draft.named.clear();
    fit();
    reply();
  }
  function key({ key: name, shiftKey, ctrlKey, metaKey }: KeyboardEvent): boolean {
    const startsLine = shiftKey || (matchMedia('(pointer: coarse)').matches && !ctrlKey && !metaKey); // A keyboard on a screen has no Shift+Enter.
    if (names.key(name)) return true;
    if (name === 'Escape' && draft.reply) reply();
    else if (name === 'Enter' && !startsLine) submit();
    else return false;
    return true;
  }
  field.addEventListener('input', () => {
    fit();
    if (field.value.trim()) store.typing(c);
  });
  // Enter also ends a word in an input method; then it is not meant for us.
  field.addEventListener('keydown', (event) => !event.isComposing && event.keyCode !== 229 && key(event) && event.preventDefault());
  queueMicrotask(fit);
  return { node: h('div', { class: 'composer' }, files?.lost.node, form, lock.node), draw, reply, focus: () => field.focus(), takeFilesFrom: (area) => files?.takeFrom(area) };
}
