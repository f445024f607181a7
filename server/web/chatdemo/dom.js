// Elements without a framework. Text always enters as text: nothing here parses HTML.

const SVG = 'http://www.w3.org/2000/svg';

export function h(tag, props, ...children) {
  const el = document.createElement(tag);
  for (const [name, value] of Object.entries(props ?? {})) {
    if (value === undefined || value === null || value === false) continue;
    if (name.startsWith('on')) el.addEventListener(name.slice(2), value);
    else if (name === 'class') el.className = value;
    else if (name === 'value') el.value = value;
    else el.setAttribute(name, value === true ? '' : String(value));
  }
  el.append(...children.flat().filter((c) => c !== null && c !== undefined && c !== false));
  return el;
}

// Shows a dialog, which is removed when it closes.
export function modal(title, ...children) {
  const dialog = h('dialog', { class: 'card', 'aria-label': title, onclose, onmousedown }, h('h2', null, title), ...children);
  function onclose() {
    document.body.append(...dialog.querySelectorAll('.toasts'));
    dialog.remove();
  }
  function onmousedown({ target, clientX: x, clientY: y }) {
    const { left, right, top, bottom } = dialog.getBoundingClientRect();
    if (target === dialog && (x < left || x > right || y < top || y > bottom)) dialog.close();
  }
  document.body.append(dialog);
  dialog.showModal();
  return dialog;
}

// Unchanged text is left alone, so that it stays selected and is not read aloud again. Each text has its own direction.
export function setText(el, text) {
  if (el.textContent !== text) Object.assign(el, { textContent: text, dir: 'auto' });
}

export function isRightToLeft(el) {
  return getComputedStyle(el).direction === 'rtl';
}

// Drawn as lines; those of ICONS are filled.
const OUTLINES = {
  at: 'M16 12a4 4 0 1 0-8 0 4 4 0 0 0 8 0v1.5a2.5 2.5 0 0 0 5 0V12a9 9 0 1 0-4.5 7.8',
  bell: 'M4 17h16l-2-3v-4a6 6 0 0 0-12 0v4zm6 4h4',
  block: 'M5.6 5.6a9 9 0 1 0 12.8 12.8A9 9 0 0 0 5.6 5.6l12.8 12.8',
  browser: 'M3 5h18v14H3zm0 4h18',
  camera: 'M3 7h4l2-3h6l2 3h4v12H3zm9 2.5a3 3 0 1 0 0 6 3 3 0 0 0 0-6z',
  close: 'M6 6l12 12M18 6 6 18',
  computer: 'M3 4h18v12H3zm5 16h8m-4-4v4',
  copy: 'M9 8h11v13H9zM5 16V4h10',
  download: 'M12 4v12m-5-5 5 5 5-5M5 20h14',
  edit: 'M4 20l1-5L16 4l4 4L9 19zM13.5 6.5l4 4',
  file: 'M6 3h8l5 5v13H6zm8 0v5h5',
  flag: 'M5 21V4h14l-3 5 3 5H5',
  lock: 'M5 11h14v9H5zm3 0V8a4 4 0 0 1 8 0v3',
  phone: 'M7 3h10v18H7zm4 15h2',
  reply: 'M10 5l-7 6.5 7 6.5v-4c5 0 8 1 11 5-1-6-4-9.5-11-10z',
  shield: 'M12 3l8 3v5c0 5-3 8.5-8 10-5-1.5-8-5-8-10V6zm-3 9 2 2 4-4',
  sliders: 'M4 7h9m4 0h3M4 17h3m4 0h9M15 5a2 2 0 1 0 0 4 2 2 0 0 0 0-4zM9 15a2 2 0 1 0 0 4 2 2 0 0 0 0-4z',
  smile: 'M12 3a9 9 0 1 0 0 18 9 9 0 0 0 0-18zM8.3 14.3a4.4 4.4 0 0 0 7.4 0M9 9.3v.9m6-.9v.9',
  star: 'M12 3l2.8 5.9 6.2.8-4.6 4.4 1.2 6.4-5.6-3.2-5.6 3.2 1.2-6.4L3 9.7l6.2-.8z',
  thread: 'M4 5h16v11h-9l-4 4v-4H4zm4 4h8m-8 3h5',
  link: 'M10 14a4 4 0 0 0 5.7 0l3-3A4 4 0 0 0 13 5.3l-1 1M14 10a4 4 0 0 0-5.7 0l-3 3A4 4 0 0 0 11 18.7l1-1',
  trash: 'M4 7h16M9 7V4h6v3M6 7l1 13h10l1-13m-8 4v5m4-5v5',
};

const ICONS = {
  more: 'M5 10a2 2 0 1 0 0 4 2 2 0 0 0 0-4zm7 0a2 2 0 1 0 0 4 2 2 0 0 0 0-4zm7 0a2 2 0 1 0 0 4 2 2 0 0 0 0-4z',
  picture: 'M4 4h16a1 1 0 0 1 1 1v14a1 1 0 0 1-1 1H4a1 1 0 0 1-1-1V5a1 1 0 0 1 1-1zm1 2v10l5-5 4 4 2-2 3 3V6zm10.5 1.5a1.5 1.5 0 1 1 0 3 1.5 1.5 0 0 1 0-3z',
  muted: 'M3 9h4l5-5v16l-5-5H3zm12.4-.6 2.4 2.2 2.2-2.2 1.4 1.4-2.2 2.2 2.2 2.2-1.4 1.4-2.2-2.2-2.4 2.2-1.3-1.4 2.3-2.2-2.3-2.2z',
  pinned: 'M7 3h10v2h-2v6l3 3v2h-5v6h-2v-6H6v-2l3-3V5H7z',
  send: 'M3.4 20.4 21 12 3.4 3.6 3 10l10 2-10 2z',
  plus: 'M11 5h2v6h6v2h-6v6h-2v-6H5v-2h6z',
  back: 'M14.7 5.3 16.1 6.7 10.8 12l5.3 5.3-1.4 1.4L8 12z',
  down: 'M5.3 9.3 6.7 7.9 12 13.2l5.3-5.3 1.4 1.4L12 16z',
  leave: 'M10 4H5a1 1 0 0 0-1 1v14a1 1 0 0 0 1 1h5v-2H6V6h4zm5.6 3.6-1.4 1.4 2 2H9v2h7.2l-2 2 1.4 1.4L20 12z',
  theme: 'M12 3a9 9 0 1 0 9 9 7 7 0 0 1-9-9z',
  group: 'M9 12a4 4 0 1 0 0-8 4 4 0 0 0 0 8zm0 2c-3.3 0-7 1.6-7 4.4V20h14v-1.6C16 15.6 12.3 14 9 14zm7.5-2a3.5 3.5 0 0 0 0-7c-.4 0-.8.1-1.2.2a5.9 5.9 0 0 1 0 6.6c.4.1.8.2 1.2.2zm1 2.1c1.3.9 2.5 2.3 2.5 4.3V20h3v-1.6c0-2.4-2.9-3.9-5.5-4.3z',
  alert: 'M12 2a10 10 0 1 0 0 20 10 10 0 0 0 0-20zm1 15h-2v-2h2zm0-4h-2V7h2z',
  clock: 'M12 2a10 10 0 1 0 0 20 10 10 0 0 0 0-20zm0 18a8 8 0 1 1 0-16 8 8 0 0 1 0 16zm.8-13H11v6l5 3 .8-1.3-4-2.4z',
  check: 'M9.5 16.2 5.3 12l-1.4 1.4 5.6 5.6 11-11-1.4-1.4z',
  read: 'M6.6 16.2 2.4 12 1 13.4 6.6 19l11-11-1.4-1.4zm7.2 0-1.3-1.3-1.4 1.4 2.7 2.7 10-10-1.4-1.4z',
  robot: 'M11 2h2v3h4a3 3 0 0 1 3 3v9a3 3 0 0 1-3 3H7a3 3 0 0 1-3-3V8a3 3 0 0 1 3-3h4zM9 10a1.5 1.5 0 1 0 0 3 1.5 1.5 0 0 0 0-3zm6 0a1.5 1.5 0 1 0 0 3 1.5 1.5 0 0 0 0-3zm-7 5v2h8v-2zM1 10h2v5H1zm20 0h2v5h-2z',
  tab: 'M14 3h7v7h-2V6.4l-8.3 8.3-1.4-1.4L17.6 5H14zM5 5h5v2H5v12h12v-5h2v5a2 2 0 0 1-2 2H5a2 2 0 0 1-2-2V7a2 2 0 0 1 2-2z',
  search: 'M10 4a6 6 0 1 0 3.7 10.7l5 5 1.4-1.4-5-5A6 6 0 0 0 10 4zm0 2a4 4 0 1 1 0 8 4 4 0 0 1 0-8z',
};

// These point in the direction of writing.
const MIRRORED = ['back', 'leave', 'reply', 'send', 'tab', 'thread'];

export function icon(name) {
  const svg = document.createElementNS(SVG, 'svg');
  const path = document.createElementNS(SVG, 'path');
  svg.setAttribute('viewBox', '0 0 24 24');
  svg.setAttribute('class', OUTLINES[name] ? 'icon outline' : 'icon');
  if (MIRRORED.includes(name)) svg.classList.add('mirrored');
  svg.setAttribute('aria-hidden', 'true');
  path.setAttribute('d', OUTLINES[name] ?? ICONS[name]);
  svg.append(path);
  return svg;
}

const HUES = [4, 26, 140, 178, 208, 232, 262, 292, 330];

// A stable colour per id.
export function tint(el, id) {
  let hash = 0;
  for (const c of id) hash = (hash * 89 + c.codePointAt(0)) >>> 0;
  el.style.setProperty('--hue', String(HUES[hash % HUES.length]));
  return el;
}

export function avatar(id, size, ...content) {
  return tint(h('span', { class: `avatar ${size}`, 'aria-hidden': 'true' }, ...content), id);
}

// Punctuation of Chinese, Japanese and Arabic, and typographic quotes. An address in a sentence ends before them.
export const ENDS_LINK = /[\u060c\u061b\u061f\u06d4«»\u2018-\u201f…\u3001-\u3003\u3008-\u3011\u3014-\u301f！（），：；？［］｛｜｝～｡-､]/g;
const LINK = new RegExp(`https?://[^\\s<>"\`${ENDS_LINK.source.slice(1)}+`, 'gi');
const LINK_PARTS_MAX = 1000; // they become the arguments of one call
const OPENERS = { ')': '(', ']': '[', '}': '{' };

// Leaves out what belongs to the sentence: punctuation at the end, and all from a bracket on that the address has not opened.
function addressIn(word) {
  const open = [];
  let end = 0;
  for (let i = 0; i < word.length; i++) {
    if ('([{'.includes(word[i])) open.push(word[i]);
    else if (OPENERS[word[i]] && open.pop() !== OPENERS[word[i]]) break;
    else if (!".,;:!?'".includes(word[i])) end = i + 1;
  }
  return word.slice(0, end);
}

export function isLink(url) {
  return typeof url === 'string' && /^(?:https?:\/\/|mailto:|tel:)\S/i.test(url);
}

export function outLink(href, props, ...children) {
  return h('a', { href, target: '_blank', rel: 'noopener noreferrer', ...props }, ...children);
}

// Text with its web addresses as links; everything else stays text.
export function linked(text) {
  const parts = [];
  let at = 0;
  for (const found of text.matchAll(LINK)) {
    if (parts.length >= LINK_PARTS_MAX) break;
    const address = addressIn(found[0]);
    if (!isLink(address)) continue;
    if (found.index > at) parts.push(text.slice(at, found.index));
    parts.push(outLink(address, { dir: 'ltr' }, address));
    at = found.index + address.length;
  }
  parts.push(text.slice(at));
  return parts;
}

// Puts `nodes` into `parent` in this order, moving and removing as little as possible.
export function place(parent, nodes) {
  const wanted = new Set(nodes);
  for (const node of [...parent.childNodes]) if (!wanted.has(node)) node.remove();
  let at = parent.firstChild;
  for (const node of nodes) {
    if (node === at) at = at.nextSibling;
    else parent.insertBefore(node, at);
  }
}

// Runs `draw` once after everything that asked for it in this turn.
export function batched(draw) {
  let waits = false;
  return () => {
    if (waits) return;
    waits = true;
    queueMicrotask(() => {
      waits = false;
      draw();
    });
  };
}
