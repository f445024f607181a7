// Markdown in messages and streamed answers. Nobody's text is trusted, and a model repeats what it has been fed. So raw HTML stays
// text, no picture is loaded, only these tags and links survive, and a link shows where it leads.
//
// A bot writes Markdown on purpose, and gets all of it. A person mostly does not, and "3. Mai" is no list. So a person's text has only
// emphasis, code, links and quotes, and only their marks and a link's address may vanish from it.
import DOMPurify from 'dompurify';
import MarkdownIt from 'markdown-it';
import { ENDS_LINK } from './dom.js';

const LINK = /^(?:https?:\/\/|mailto:|tel:)/i;
const TAGS = ['p', 'br', 'hr', 'h1', 'h2', 'h3', 'h4', 'h5', 'h6', 'blockquote', 'ul', 'ol', 'li', 'pre', 'code',
  'em', 'strong', 's', 'a', 'table', 'thead', 'tbody', 'tr', 'th', 'td'];
const MESSAGE_MAX = 10_000; // A list draws many messages at once, so longer ones are not parsed.
const PLAIN = ['paragraph_open', 'paragraph_close', 'inline', 'text', 'softbreak', 'hardbreak'];

export type Author = 'bot' | 'person';
type Parser = ReturnType<typeof makeParser>;
type Token = ReturnType<Parser['parse']>[number];

function makeParser(without: string[]) {
  const parser = new MarkdownIt({ html: false, breaks: true, linkify: true }).disable(['image', ...without]);
  parser.validateLink = (url) => LINK.test(url);
  parser.linkify.set({ fuzzyLink: false }); // README.md is no address.
  const { linkify } = parser;
  const [test, match, matchAtStart] = [linkify.test.bind(linkify), linkify.match.bind(linkify), linkify.matchAtStart.bind(linkify)];
  const spaced = (text: string): string => text.replace(ENDS_LINK, ' ');
  linkify.test = (text) => test(spaced(text));
  linkify.match = (text) => match(spaced(text)) ?? [];
  linkify.matchAtStart = (text) => matchAtStart(spaced(text));
  return parser;
}

const parsers: Record<Author, Parser> = {
  bot: makeParser([]),
  person: makeParser(['code', 'entity', 'heading', 'hr', 'lheading', 'list', 'reference', 'table']),
};
const MARK = /^[*_~`[\]<>]/; // A backslash escapes only these.
const COMPARISON = /^ *>[\d=]/m; // ">5 kg" is no quote.
const NEAR = 100; // How far a backslash looks for the rest of its path, so that long words cost no more.

/** The signs at this position if they belong to a name, a pattern or a path, as in 2*3*4, __init__.py and \\nas\_new. */
function literalSigns(text: string, at: number): string | undefined {
  const signs = /^(?:\*+|_+|\\)/.exec(text.slice(at, at + NEAR))?.[0];
  if (!signs) return undefined;
  const before = /\S*$/.exec(text.slice(Math.max(at - NEAR, 0), at))?.[0] ?? '';
  const after = /^\S*/.exec(text.slice(at + signs.length, at + NEAR))?.[0] ?? '';
  if (signs === '\\') return !MARK.test(after) || /\\[\p{L}\d]|\//u.test(before + signs + after) ? signs : undefined;
  const inWord = /[a-z\d]$/i.test(before) && /^[a-z\d]/i.test(after);
  const besideDot = /^\.[a-z\d]/i.test(after) || (/[a-z\d]\.$/i.test(before) && /^[a-z\d]/i.test(after));
  const besideSlash = /[/\\]$/.test(before) || after.startsWith('/');
  return inWord || besideDot || besideSlash ? signs : undefined;
}

parsers.person.inline.ruler.before('escape', 'literal', (state, silent) => {
  const signs = literalSigns(state.src, state.pos);
  if (!signs) return false;
  if (!silent) state.pending += signs;
  state.pos += signs.length;
  return true;
});

// Markdown takes the words behind ``` for the name of a language, and people begin their code there.
parsers.person.core.ruler.push('first_line', ({ tokens }) => {
  for (const fence of tokens.filter(({ type, info }) => type === 'fence' && info.trim())) {
    [fence.content, fence.info] = [`${fence.info.trim()}\n${fence.content}`, ''];
  }
});

// The browser encodes an address itself.
parsers.person.normalizeLink = parsers.person.normalizeLinkText = (url) => url;

function sanitized(html: string): DocumentFragment {
  const fragment = DOMPurify.sanitize(html.trimEnd(), {
    ALLOWED_TAGS: TAGS, ALLOWED_ATTR: ['href', 'start'], ALLOWED_URI_REGEXP: LINK, ADD_URI_SAFE_ATTR: ['start'],
    RETURN_DOM_FRAGMENT: true }) ?? new DocumentFragment();
  for (const link of fragment.querySelectorAll('a')) {
    Object.assign(link, { target: '_blank', rel: 'noopener noreferrer', title: link.href });
    const [label, place] = [link.textContent ?? '', link.host || link.pathname];
    const namesItself = label === place || `${label}/`.startsWith(`${link.protocol}//${place}/`);
    if (namesItself) link.dir = 'ltr';
    else link.dataset.place = place;
  }
  for (const list of fragment.querySelectorAll('ol')) list.style.setProperty('--digits', `${String(list.start + list.children.length - 1).length}`);
  return fragment;
}

export function markdown(text: string): DocumentFragment {
  return sanitized(parsers.bot.render(text));
}

const flat = (tokens: Token[]): Token[] => tokens.flatMap((token) => token.children ?? token);
const withoutMarks = (text: string): string => text.replace(/[\s*_~`[\]()<>\\]/g, '');

function wordOf({ type, content, block, info, markup }: Token): string {
  if (type === 'list_item_open' && info) return `${info}${markup} `;
  return block || type.endsWith('break') ? `${content} ` : content;
}

const wordsOf = (tokens: Token[]): string => flat(tokens).map(wordOf).join('').trim();

/** Whether the tokens have all of the text but its marks. The parser drops a link's title, for one, and what is quoted too deeply. */
function keepsAll(text: string, tokens: Token[]): boolean {
  const addresses: unknown[] = [];
  const kept = flat(tokens).map((token) => {
    if (token.type === 'link_open') addresses.push(token.info === 'auto' ? '' : token.attrGet('href'));
    return token.type === 'link_close' ? addresses.pop() : token.content;
  });
  return !COMPARISON.test(text) && withoutMarks(kept.join('')) === withoutMarks(text);
}

/** Undefined if the text has no formatting, or nothing else, or would lose by it. Such a text is shown exactly as it was typed. */
function parse(text: string, author: Author): Token[] | undefined {
  const tokens = text.length <= MESSAGE_MAX ? parsers[author].parse(text, {}) : [];
  const hasFormatting = flat(tokens).some(({ type, markup }) => !PLAIN.includes(type) && markup !== 'linkify');
  return hasFormatting && wordsOf(tokens) && (author === 'bot' || keepsAll(text, tokens)) ? tokens : undefined;
}

/** A message with formatting, or undefined. `mark` replaces each piece of text outside links and code. */
export function formatted(text: string, author: Author, mark: (text: string) => (string | Node)[]): DocumentFragment | undefined {
  const tokens = parse(text, author);
  if (!tokens) return undefined;
  const { renderer, options } = parsers[author];
  const fragment = sanitized(renderer.render(tokens, options, {}));
  for (const parent of fragment.querySelectorAll(':not(a, a *, pre, code)')) {
    for (const node of [...parent.childNodes]) if (node instanceof Text) node.replaceWith(...mark(node.data));
  }
  return fragment;
}

/** The text without the signs of its formatting, for previews. */
export function unformatted(text: string, author: Author): string {
  const tokens = parse(text, author);
  return tokens ? wordsOf(tokens) : text;
}
