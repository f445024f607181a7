// Language, words and times as the reader expects them.
import { REASONS, TEXTS } from './texts.js';

let language = (navigator.language ?? '').toLowerCase().startsWith('zh') ? 'zh' : 'en';

export function currentLanguage() {
  return language;
}

export function setLanguage(next) {
  if (next === 'en' || next === 'zh') language = next;
}

export function t(key, values) {
  const text = TEXTS[language][key] ?? TEXTS.en[key] ?? key;
  return values ? text.replace(/\{(\w+)\}/g, (_, name) => String(values[name] ?? '')) : text;
}

export function reasonText(code) {
  return REASONS[language][code] ?? t('reason', { code });
}

export function clockText(seconds) {
  return new Date(seconds * 1000).toLocaleTimeString(language, { hour: 'numeric', minute: '2-digit' });
}

export function momentText(seconds) {
  return daysAgo(seconds) === 0 ? clockText(seconds)
    : new Date(seconds * 1000).toLocaleString(language, { dateStyle: 'medium', timeStyle: 'short' });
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
  return new Date(seconds * 1000).toLocaleDateString(language, {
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
  return new Date(seconds * 1000).toLocaleDateString(language,
    ago < 7 ? { weekday: 'short' } : { year: yearFormat(seconds), month: 'short', day: 'numeric' });
}
