// Loads markdown.ts when a text first needs it. Until then, and if it cannot be loaded, texts are shown as they were typed.
import type * as Markdown from './markdown.js';
import type { Message } from './model.js';

/** A person's text has no formatting without one of these signs. */
const SIGNS = /[*_`~[<>]/;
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

/**
 * Whose Markdown a message has, if any. A notice has none, and neither has a text from another system. A bot's account looks like any
 * other, so a bot is known by what nobody can type: a stream, a card, or a message of the system account.
 */
function authorOf({ kind, imported, stream, buttons, from }: Message): Markdown.Author | undefined {
  if (imported || kind === 'system') return undefined;
  return stream || buttons?.length || !from ? 'bot' : 'person';
}

function parserFor(text: string, author: Markdown.Author): typeof Markdown | undefined {
  if (author === 'bot' || SIGNS.test(text)) void loadMarkdown();
  return loaded;
}

/** The growing text of a streamed answer. */
export function markdown(text: string): Node {
  return parserFor(text, 'bot')?.markdown(text) ?? new Text(text);
}

/** Here and below, `text` is that of the message, or a part of it. */
export function formatted(m: Message, text: string, mark: (text: string) => (string | Node)[]): DocumentFragment | undefined {
  const author = authorOf(m);
  return author && parserFor(text, author)?.formatted(text, author, mark);
}

export function unformatted(m: Message, text: string): string {
  const author = authorOf(m);
  return (author && parserFor(text, author)?.unformatted(text, author)) ?? text;
}
