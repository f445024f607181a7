// The app's side of a frame from the node. A frame is never navigated, which would add to the app's history.
import type { Fault } from './faults.js';

export const FOLDER = new URL('.', import.meta.url);
const READY_MS = 1500; // A frame's greeting may come a little after its event `load`.

// A page cannot read its own Cross-Origin-Embedder-Policy, so a refused frame is tried again with one. Safari knows only the last.
const QUERIES = ['?embedder=credentialless', '?embedder=require-corp'];
let working = window.crossOriginIsolated ? QUERIES[0] : '';

export class Frame<In extends { type: string }, Out> {
  node = document.createElement('iframe');
  isReady = false;
  #query = '';
  /** The first is tried twice, because the network may have come back between the frame and the settings. */
  readonly #tries = [working, working, ...QUERIES];
  readonly #page: string;
  readonly #onFault: (fault: Fault) => void;
  readonly #listen: (event: MessageEvent<In>) => void;

  /** The caller inserts `node`. `onFault` is called if the browser has loaded something else than the page, or has refused it. */
  constructor(page: string, onMessage: (message: In) => void, onFault: (fault: Fault) => void) {
    this.#page = page;
    this.#onFault = onFault;
    addEventListener('message', this.#listen = ({ source, origin, data }) => {
      if (!source || source !== this.node.contentWindow || origin !== FOLDER.origin) return;
      this.isReady = true;
      working = this.#query;
      onMessage(data);
    });
    this.#load(this.node);
  }

  post(message: Out): void {
    if (this.isReady) this.node.contentWindow?.postMessage(message, FOLDER.origin);
  }

  remove(): void {
    removeEventListener('message', this.#listen);
    this.node.remove();
  }

  #load(node: HTMLIFrameElement): HTMLIFrameElement {
    node.src = FOLDER + this.#page + (this.#query = this.#tries.shift() as string);
    node.onload = () => setTimeout(() => this.isReady || this.#explain(node), READY_MS);
    return this.node = node;
  }

  async #explain(node: HTMLIFrameElement): Promise<void> {
    const fault = await import('./refusal.js').then(({ whyRefused }) => whyRefused(FOLDER, this.#tries.length > 0))
      .catch(() => ({ code: 'unavailable', message: `The chat server at ${FOLDER.origin} does not answer.`, isTemporary: true }));
    if (!node.isConnected || this.isReady) return;
    if (fault) this.#onFault(fault);
    else node.replaceWith(this.#load(node.cloneNode() as HTMLIFrameElement));
  }
}
