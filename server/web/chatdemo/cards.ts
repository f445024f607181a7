// The buttons of a card, which only a back-end can send. Each is a link, or raises the event `action` in the app's page.
import { h, outLink } from './dom.js';
import type { Button, Chat, Message, View } from './model.js';
import { chatName, site } from './site.js';

function buttonOf(c: Chat, m: Message, { label, url, action }: Button): HTMLElement {
  const props = { class: 'card-button', dir: 'auto' };
  if (url) return outLink(url, props, label);
  // The demo has no page around it that could act.
  return h('button', { ...props, type: 'button', disabled: site.isDemo,
    onclick: () => site.raise('action', { action, chat: chatName(c), messageId: m.id }) }, label);
}

export function cardButtons(c: Chat, m: Message): View | undefined {
  if (!m.buttons?.length) return undefined;
  return { node: h('div', { class: 'card-buttons' }, m.buttons.map((button) => buttonOf(c, m, button))), draw: () => undefined };
}
