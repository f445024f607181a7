// Language and theme: both are kept for the next visit.
import { h, icon } from './dom.js';
import { currentLanguage, setLanguage, t } from './i18n.js';
import { TEXTS } from './texts.js';

const KEY = 'wkim.theme';
const LANGUAGE_KEY = 'wkim.language';

export function applyLanguage() {
  const language = /^zh/i.test(localStorage.getItem(LANGUAGE_KEY) ?? navigator.language) ? 'zh' : 'en';
  setLanguage(language, TEXTS[language]);
}

function switchLanguage() {
  localStorage.setItem(LANGUAGE_KEY, currentLanguage() === 'en' ? 'zh' : 'en');
  applyLanguage();
}

export function applyTheme() {
  const theme = localStorage.getItem(KEY);
  if (theme === 'dark' || theme === 'light') document.documentElement.dataset.theme = theme;
}

function isDark() {
  const chosen = document.documentElement.dataset.theme;
  return chosen ? chosen === 'dark' : matchMedia('(prefers-color-scheme: dark)').matches;
}

function switchTheme() {
  localStorage.setItem(KEY, isDark() ? 'light' : 'dark');
  applyTheme();
}

export function toolButtons(onRedraw) {
  return [
    h('button', { class: 'tool', type: 'button', id: 'language',
      onclick: () => { switchLanguage(); onRedraw(); } }, t('language')),
    h('button', { class: 'tool', type: 'button', id: 'theme', 'aria-label': t('theme'),
      title: t('theme'), onclick: switchTheme }, icon('theme')),
  ];
}
