// Full-text search in the user's conversations.
import { errorText } from './api.js';
import { h, modal, setText } from './dom.js';
import { nameOf } from './face.js';
import { agoText, t } from './i18n.js';
import { unformatted } from './formatting.js';
import type { Message, OpenChat, Store } from './model.js';
import { summary } from './quote.js';
import { longList } from './rows.js';
import { textOf } from './stream.js';

const PATIENCE_MS = 10_000; // The server gives up after 8 seconds.

interface Found {
  messages: Message[];
  total: number;
  partial: boolean;
}

function highlighted(text: string, query: string): (string | HTMLElement)[] {
  const words = query.split(/\s+/).map((word) => word.replace(/[\\^$.*+?()[\]{}|]/g, '\\$&'));
  return text.split(new RegExp(`(${words.join('|')})`, 'i'))
    .map((part, i) => i % 2 ? h('mark', null, part) : part);
}

function hitRow(store: Store, m: Message, query: string, onclick: () => void): HTMLElement {
  const text: string | null = textOf(m);
  return h('li', null, h('button', { class: 'chat-row hit', type: 'button', onclick },
    h('span', { class: 'chat-text' },
      h('span', { class: 'row' }, h('span', { class: 'name', dir: 'auto' }, nameOf(store, m.channelId, m.channelType)),
        h('time', { class: 'soft small' }, agoText(m.at))),
      h('span', { class: 'hit-text', dir: 'auto' }, h('bdi', null, nameOf(store, m.from)), ': ',
        highlighted(text === null ? summary(m) : unformatted(m, text), query)))));
}

export function searchDialog({ store, query, onOpen }: { store: Store; query: string; onOpen: OpenChat }): void {
  const list = h('ul', null);
  const status = h('p', { class: 'soft', id: 'search-status', role: 'status' }, t('searching'));
  const more = h('button', { class: 'quiet', type: 'button', onclick: load }, t('moreResults'));
  const dialog = modal(t('searchMessages', { query }), status, h('div', { class: 'member-list' }, list), h('div', { class: 'row end' }, more,
    h('button', { class: 'quiet', type: 'button', onclick: () => dialog.close() }, t('close'))));
  const hits = new Map<string, Message>();
  const { draw, stop } = longList(list, (id) => {
    const m = hits.get(id) as Message;
    return { node: hitRow(store, m, query, () => open(m)), draw: () => undefined };
  }, () => {
    setText(status, said.status);
    setText(more, said.more);
    more.hidden = !said.more;
    return [...hits.keys()];
  });
  /** The texts around the list, which change in the same frame as its rows. */
  let said = { status: '', more: '' };
  let [page, read, hidden] = [1, 0, 0];
  dialog.addEventListener('close', stop);

  function open(m: Message): void {
    dialog.close();
    store.find(m, onOpen);
  }

  // The adapter would go on trying for a long time.
  function whileOnline<T>(request: () => Promise<T>): Promise<T> {
    return new Promise((resolve, reject) => {
      const check = (): void => { if (store.link.state === 'waiting') reject(new Error(t('noNetwork'))); };
      const timer = setTimeout(reject, PATIENCE_MS, new Error(t(navigator.onLine ? 'unavailable' : 'noNetwork')));
      store.addEventListener('link', check);
      check();
      request().then(resolve, reject).finally(() => {
        clearTimeout(timer);
        store.removeEventListener('link', check);
      });
    });
  }

  async function load(): Promise<void> {
    more.hidden = true;
    said = { status: t('searching'), more: '' };
    draw();
    try {
      const { messages, total, partial } = await whileOnline<Found>(() => store.connection.search(query, page));
      const shown = messages.filter((m) => !store.hides({ type: m.channelType }, m.from));
      [page, read, hidden] = [page + 1, read + messages.length, hidden + messages.length - shown.length];
      for (const m of shown) hits.set(m.id, m);
      said = { status: t(partial ? 'foundSoFar' : 'found', { n: total - hidden }), more: messages.length && read < total ? t('moreResults') : '' };
    } catch (error) {
      said = { status: errorText(error), more: t('retry') };
    }
    draw();
  }
  load();
}
