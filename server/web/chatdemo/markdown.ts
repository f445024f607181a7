// Markdown of streamed answers. A model repeats what it has been fed, so its text is as untrusted as any user's: raw
// HTML stays text, no picture is loaded, and only these tags and links survive.
import DOMPurify from 'dompurify';
import MarkdownIt from 'markdown-it';

const LINK = /^(?:https?:\/\/|mailto:)/i;
const TAGS = ['p', 'br', 'hr', 'h1', 'h2', 'h3', 'h4', 'h5', 'h6', 'blockquote', 'ul', 'ol', 'li', 'pre', 'code',
  'em', 'strong', 's', 'a', 'table', 'thead', 'tbody', 'tr', 'th', 'td'];

const parser = new MarkdownIt({ html: false, breaks: true, linkify: true }).disable('image');
parser.validateLink = (url) => LINK.test(url);

export function markdown(text: string): DocumentFragment {
  const fragment = DOMPurify.sanitize(parser.render(text).trimEnd(), {
    ALLOWED_TAGS: TAGS, ALLOWED_ATTR: ['href', 'start'], ALLOWED_URI_REGEXP: LINK, ADD_URI_SAFE_ATTR: ['start'],
    RETURN_DOM_FRAGMENT: true }) ?? new DocumentFragment();
  for (const link of fragment.querySelectorAll('a')) {
    Object.assign(link, { target: '_blank', rel: 'noopener noreferrer', title: link.href }); // Its text may name another site.
  }
  return fragment;
}
