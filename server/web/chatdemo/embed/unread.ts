// <wkim-unread>, a badge with the user's unread total. It loads no chat.
import { LIFE, shadow, Shell } from './shell.js';

const SHOWN_MAX = 99;
const STYLE = ':host(:not([count])),:host([count="0"]){display:none!important}';

class WkimUnread extends Shell {
  readonly #text = shadow(this, STYLE).appendChild(new Text());

  constructor() {
    super({ draw: () => this.#draw() });
  }

  #draw(): void {
    const { total, state } = this[LIFE];
    const count = state === 'away' ? 0 : total ?? 0;
    const text = count > SHOWN_MAX ? `${SHOWN_MAX}+` : String(count || '');
    if (text !== this.#text.data) this.#text.data = text;
    if (this.getAttribute('count') !== String(count)) this.setAttribute('count', String(count));
  }
}

if (!customElements.get('wkim-unread')) customElements.define('wkim-unread', WkimUnread);
