// Markdown in messages and streamed answers. Nobody's text is trusted, and a model repeats what it has been fed. So raw HTML stays
// text, no picture is loaded, only these tags and links survive, and a link shows where it leads.
import DOMPurify from 'dompurify';
import MarkdownIt from 'markdown-it';

const LINK = /^(?:https?:\/\/|mailto:)/i;
const TAGS = ['p', 'br', 'hr', 'h1', 'h2', 'h3', 'h4', 'h5', 'h6', 'blockquote', 'ul', 'ol', 'li', 'pre', 'code',
  'em', 'strong', 's', 'a', 'table', 'thead', 'tbody', 'tr', 'th', 'td'];
const MESSAGE_MAX = 10_000; // A list draws many messages at once, so longer ones are not parsed.
const PLAIN = ['paragraph_open', 'paragraph_close', 'inline', 'text', 'softbreak', 'hardbreak'];

type Parser = ReturnType<typeof makeParser>;
type Token = ReturnType<Parser['parse']>[number];

function makeParser(without: string[]) {
  const parser = new MarkdownIt({ html: false, breaks: true, linkify: true }).disable(['image', ...without]);
  parser.validateLink = (url) => LINK.test(url);
  parser.linkify.set({ fuzzyLink: false }); // README.md is no address.
  return parser;
}

const forAnswers = makeParser([]);
// People trigger these rules by accident, and lose a part of their text. A few bytes of a table can make thousands of cells.
const forMessages = makeParser(['code', 'entity', 'hr', 'lheading', 'reference', 'table']);
forMessages.inline.ruler.before('emphasis', 'times', (state, silent) => { // 2*3*4 is not 234.
  const stars = state.src[state.pos] === '*' && /^\d(\*\*?)\d/.exec(state.src.slice(state.pos - 1, state.pos + 3))?.[1];
  if (!stars) return false;
  if (!silent) state.pending += stars;
  state.pos += stars.length;
  return true;
});

function sanitized(html: string): DocumentFragment {
  const fragment = DOMPurify.sanitize(html.trimEnd(), {
    ALLOWED_TAGS: TAGS, ALLOWED_ATTR: ['href', 'start'], ALLOWED_URI_REGEXP: LINK, ADD_URI_SAFE_ATTR: ['start'],
    RETURN_DOM_FRAGMENT: true }) ?? new DocumentFragment();
  for (const link of fragment.querySelectorAll('a')) {
    Object.assign(link, { target: '_blank', rel: 'noopener noreferrer', title: link.href });
    const [label, place] = [link.textContent ?? '', link.host || link.pathname];
    const namesItself = label === place || `${label}/`.startsWith(`${link.protocol}//${place}/`);
    if (!namesItself) link.dataset.place = place;
  }
  return fragment;
}

export function markdown(text: string): DocumentFragment {
  return sanitized(forAnswers.render(text));
}

const flat = (tokens: Token[]): Token[] => tokens.flatMap((token) => token.children ?? token);
const wordsOf = (tokens: Token[]): string => flat(tokens).map(({ type, content, block }) =>
  content + (block || type.endsWith('break') ? ' ' : '')).join('').trim();

/** Undefined if the text has no formatting, or nothing else. Such a text is shown exactly as it was typed. */
function parse(text: string): Token[] | undefined {
  const tokens = text.length <= MESSAGE_MAX ? forMessages.parse(text, {}) : [];
  const hasFormatting = flat(tokens).some(({ type, markup }) => !PLAIN.includes(type) && markup !== 'linkify');
  return hasFormatting && wordsOf(tokens) ? tokens : undefined;
}

/** A message with formatting, or undefined. `mark` replaces each piece of text outside links and code. */
export function formatted(text: string, mark: (text: string) => (string | Node)[]): DocumentFragment | undefined {
  const tokens = parse(text);
  if (!tokens) return undefined;
  const fragment = sanitized(forMessages.renderer.render(tokens, forMessages.options, {}));
  for (const parent of fragment.querySelectorAll(':not(a, a *, pre, code)')) {
    for (const node of [...parent.childNodes]) if (node instanceof Text) node.replaceWith(...mark(node.data));
  }
  return fragment;
}

/** The text without the signs of its formatting, for previews. */
export function unformatted(text: string, imported?: boolean): string {
  const tokens = !imported && parse(text);
  return tokens ? wordsOf(tokens) : text;
}
