// Full-text search in the user's conversations.
import { errorText } from './api.js';
import { h, modal } from './dom.js';
import { nameOf } from './face.js';
import { agoText, t } from './i18n.js';
import { unformatted } from './formatting.js';
import type { Message, OpenChat, Store } from './model.js';
import { textOf } from './stream.js';

function highlighted(text: string, query: string): (string | HTMLElement)[] {
  const words = query.split(/\s+/).map((word) => word.replace(/[\\^$.*+?()[\]{}|]/g, '\\$&'));
  return text.split(new RegExp(`(${words.join('|')})`, 'i'))
    .map((part, i) => i % 2 ? h('mark', null, part) : part);
}

function hitRow(store: Store, m: Message, query: string, onclick: () => void): HTMLElement {
  return h('li', null, h('button', { class: 'chat-row hit', type: 'button', onclick },
    h('span', { class: 'chat-text' },
      h('span', { class: 'row' }, h('span', { class: 'name' }, nameOf(store, m.channelId, m.channelType)),
        h('time', { class: 'soft small' }, agoText(m.at))),
      h('span', { class: 'hit-text' }, `${nameOf(store, m.from)}: `, highlighted(unformatted(textOf(m) ?? '', m.imported), query)))));
}

export function searchDialog({ store, query, onOpen }: { store: Store; query: string; onOpen: OpenChat }): void {
  const list = h('ul', { class: 'member-list' });
  const status = h('p', { class: 'soft', id: 'search-status', role: 'status' }, t('searching'));
  const more = h('button', { class: 'quiet', type: 'button', onclick: load }, t('moreResults'));
  const dialog = modal(t('searchMessages', { query }), status, list, h('div', { class: 'row end' }, more,
    h('button', { class: 'quiet', type: 'button', onclick: () => dialog.close() }, t('close'))));
  let page = 1;

  function open(m: Message): void {
    dialog.close();
    store.find(m, onOpen);
  }

  async function load(): Promise<void> {
    more.hidden = true;
    try {
      const { messages, total, partial } = await store.connection.search(query, page++);
      list.append(...messages.map((m: Message) => hitRow(store, m, query, () => open(m))));
      status.textContent = t(partial ? 'foundSoFar' : 'found', { n: total });
      more.hidden = messages.length === 0 || list.children.length >= total;
    } catch (error) {
      status.textContent = errorText(error);
    }
  }
  load();
}
