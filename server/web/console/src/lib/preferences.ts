import { persistentStore } from './store';

export const language = persistentStore<'en' | 'zh'>('language', navigator.language.startsWith('zh') ? 'zh' : 'en');
export const theme = persistentStore<'light' | 'dark'>(
  'theme',
  matchMedia('(prefers-color-scheme: dark)').matches ? 'dark' : 'light',
);

/** Picks the current language. Call it while rendering: App renders again when the language changes. */
export function t(english: string, chinese: string): string {
  return language.get() === 'zh' ? chinese : english;
}

function apply(): void {
  document.documentElement.lang = t('en', 'zh-CN');
  document.documentElement.dataset.theme = theme.get();
}

language.subscribe(apply);
theme.subscribe(apply);
apply();
