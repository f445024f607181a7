// Language, words and times as the reader expects them.
import { TEXTS } from './texts.en.js';
import { NOTES } from './texts.notes.js';

const MODERATORS_REASONS_FROM = 128;
const RIGHT_TO_LEFT = /[\u0590-\u08ff]/;

let language = 'en';
let texts = { ...TEXTS, ...NOTES.en };
let locale = 'en';

export function currentLanguage() {
  return language;
}

function isLocale(tag) {
  try {
    return Intl.DateTimeFormat.supportedLocalesOf(tag).length > 0;
  } catch {
    return false; // A page's `lang` can be any text.
  }
}

// English stands in for the keys that `words` lacks. Dates and numbers follow `tag`, which may name any language.
export function setLanguage(next, words, tag = next) {
  language = next;
  texts = { ...TEXTS, ...NOTES[next], ...words };
  locale = [tag.replaceAll('_', '-'), next].find(isLocale);
}

export function numberText(n, options) {
  return n.toLocaleString(locale, options);
}

export function cappedText(n, max) {
  return n > max ? `${numberText(max)}+` : numberText(n);
}

// Where two directions of writing meet, a value is isolated, so that it cannot reorder the sentence around it.
function inserted(value, sentence) {
  if (typeof value === 'number') return numberText(value);
  return RIGHT_TO_LEFT.test(sentence + value) ? `\u2068${value}\u2069` : value;
}

// A placeholder without a value is left out, because an app's own text may have any.
export function t(key, values) {
  const text = texts[key] ?? '';
  return text.replace(/\{(\w+)\}/g, (_, name) => inserted(values?.[name] ?? '', text));
}

export function isTextKey(key) {
  return key in TEXTS || key in NOTES.en || /^reason\d+$/.test(key);
}

export function reasonText(code) {
  return t(`reason${code}`) || t(code >= MODERATORS_REASONS_FROM ? 'reasonModerated' : 'reasonOther');
}

export function clockText(seconds) {
  return new Date(seconds * 1000).toLocaleTimeString(locale, { hour: 'numeric', minute: '2-digit' });
}

export function momentText(seconds) {
  return daysAgo(seconds) === 0 ? clockText(seconds)
    : new Date(seconds * 1000).toLocaleString(locale, { dateStyle: 'medium', timeStyle: 'short' });
}

function daysAgo(seconds) {
  const day = new Date(seconds * 1000).setHours(0, 0, 0, 0);
  return Math.round((new Date().setHours(0, 0, 0, 0) - day) / 86400000);
}

// Dates of this year go without it.
function yearFormat(seconds) {
  return new Date(seconds * 1000).getFullYear() === new Date().getFullYear() ? undefined : 'numeric';
}

export function dayText(seconds) {
  const ago = daysAgo(seconds);
  if (ago <= 0) return t('today');
  if (ago === 1) return t('yesterday');
  return new Date(seconds * 1000).toLocaleDateString(locale, {
    weekday: ago < 7 ? 'long' : undefined, year: yearFormat(seconds),
    month: 'long', day: 'numeric' });
}

// For the list: short, and exact enough.
export function agoText(seconds) {
  if (!seconds) return '';
  if (Date.now() / 1000 - seconds < 60) return t('now');
  const ago = daysAgo(seconds);
  if (ago <= 0) return clockText(seconds);
  if (ago === 1) return t('yesterday');
  return new Date(seconds * 1000).toLocaleDateString(locale,
    ago < 7 ? { weekday: 'short' } : { year: yearFormat(seconds), month: 'short', day: 'numeric' });
}
