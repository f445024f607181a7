// The list of a chat's files, the newest first.
import { errorText } from './api.js';
import { keepDrawn, toolButton } from './controls.js';
import { h, modal, setText } from './dom.js';
import { nameOf } from './face.js';
import { momentText, t } from './i18n.js';
import type { Chat, Message, Store } from './model.js';
import { mediaView } from './pictures.js';
import { longList, type Row } from './rows.js';
import { hasGone, type Update } from './updates.js';

/** The server's kinds of files, and the text of each. */
const KINDS = { '': 'allFiles', image: 'pictures', video: 'videos', audio: 'recordings', other: 'otherFiles' };

function fileRow(store: Store, c: Chat, m: Message, onShow: () => void): Row {
  const media = mediaView(store, c, m);
  const about = h('span', { class: 'soft small' });
  return {
    node: h('li', null, media?.node, h('div', { class: 'row' }, about, h('button', { class: 'quiet', type: 'button', onclick: onShow }, t('showInChat')))),
    draw: () => setText(about, [m.from && nameOf(store, m.from), momentText(m.at)].filter(Boolean).join(' · ')),
    stop: media?.stop,
    isInUse: () => media?.node.querySelector<HTMLMediaElement>('.player')?.paused === false,
  };
}

export function filesDialog(store: Store, c: Chat): void {
  const list = h('ul', { class: 'file-list' });
  const status = h('p', { class: 'hint', id: 'files-status', role: 'status' });
  const more = h('button', { class: 'quiet', type: 'button', id: 'more-files', onclick: load }, t('moreResults'));
  const tabs = Object.entries(KINDS).map(([kind, text]) => h('button', { type: 'button', 'data-kind': kind, onclick: () => choose(kind) }, t(text)));
  const dialog = modal(t('chatFiles'), toolButton('close', t('close'), () => dialog.close(), { class: 'tool corner' }),
    h('div', { class: 'tabs', role: 'group', 'aria-label': t('chatFiles') }, tabs), h('div', { class: 'file-pages' }, list, status, more));
  /** Another tab gets another object, so that a late page of the one before does not show. */
  let shown: { kind: string; files: Message[]; cursor?: string } = { kind: '', files: [] };
  let listed = new Map<string, Message>();
  const { draw, stop } = longList(list, (key) => {
    const m = listed.get(key) as Message;
    return fileRow(store, c, m, () => { dialog.close(); store.jump(c, m.seq); });
  }, () => [...(listed = new Map(shown.files.map((m) => [m.key, m]))).keys()]);

  async function load(): Promise<void> {
    const asked = shown;
    let failure = '';
    more.hidden = true;
    setText(status, t('loadingFiles'));
    try {
      const { files, cursor } = await store.connection.files(c, asked.kind, asked.cursor);
      Object.assign(asked, { files: [...asked.files, ...files], cursor });
    } catch (error) {
      failure = errorText(error);
    }
    if (asked !== shown) return;
    setText(status, failure || (shown.files.length ? '' : t('noFiles')));
    setText(more, t(failure ? 'retry' : 'moreResults'));
    more.hidden = !failure && !shown.cursor;
    draw();
  }
  function choose(kind: string): void {
    shown = { kind, files: [] };
    for (const tab of tabs) tab.setAttribute('aria-pressed', String(tab.dataset.kind === kind));
    draw();
    void load();
  }
  const stopUpdates = store.connection.show(c, (update: Update) => {
    if (update.reset) return choose(shown.kind);
    shown.files = shown.files.filter(({ seq }) => !hasGone(update, seq) && !update.messages.some((m) => m.seq === seq && m.recalled));
    draw();
  });
  const closeIfLeft = (): void => void (store.open === c || dialog.close());
  store.addEventListener('list', closeIfLeft);
  dialog.addEventListener('close', () => {
    store.removeEventListener('list', closeIfLeft);
    stopUpdates();
    stop();
  });
  dialog.classList.add('files');
  keepDrawn(store, dialog, draw);
  choose('');
}
