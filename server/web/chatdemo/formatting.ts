// Loads markdown.ts when a text first needs it. Until then, and if it cannot be loaded, texts are shown as they were typed.
import type * as Markdown from './markdown.js';

/** Every text with formatting has one of these signs, or a line that begins like a list. */
const SIGNS = /[*_`~[<>#]|^\s*(?:[-+]|\d+[.)])(?:\s|$)/m;
let loaded: typeof Markdown | undefined;
let loading: Promise<void> | undefined;

/** Emits 'load', after which texts have to be drawn again. */
export const formatting = new EventTarget();

export const hasMarkdown = (): boolean => Boolean(loaded);

export function loadMarkdown(): Promise<void> {
  return loading ??= import('./markdown.js').then((module) => {
    loaded = module;
    formatting.dispatchEvent(new Event('load'));
  }, () => undefined);
}

function parserFor(text: string): typeof Markdown | undefined {
  if (!loaded && SIGNS.test(text)) void loadMarkdown();
  return loaded;
}

export function markdown(text: string): Node {
  void loadMarkdown();
  return loaded?.markdown(text) ?? new Text(text);
}

export function formatted(text: string, mark: (text: string) => (string | Node)[]): DocumentFragment | undefined {
  return parserFor(text)?.formatted(text, mark);
}

export function unformatted(text: string, imported?: boolean): string {
  return imported ? text : parserFor(text)?.unformatted(text) ?? text;
}
