// The languages of <wkim-chat>. English is in its script, and each other one is a file that loads when a page asks for it.
import germanEmoji from 'emoji-picker-element-data/de/cldr-native/data.json';
import spanishEmoji from 'emoji-picker-element-data/es/cldr-native/data.json';
import frenchEmoji from 'emoji-picker-element-data/fr/emojibase/data.json';
import japaneseEmoji from 'emoji-picker-element-data/ja/emojibase-native/data.json';

type Texts = Record<string, string>;

const FILES: Record<string, () => Promise<{ TEXTS: Texts }>> = {
  ar: () => import('../texts.ar.js'),
  de: () => import('../texts.de.js'),
  es: () => import('../texts.es.js'),
  fr: () => import('../texts.fr.js'),
  ja: () => import('../texts.ja.js'),
  zh: () => import('../texts.zh.js'),
};
const loaded = new Map<string, Texts>();

/** The addresses of the lists in which the emoji picker searches. There is no Arabic one. */
export const EMOJI_LISTS = { de: germanEmoji, es: spanishEmoji, fr: frenchEmoji, ja: japaneseEmoji } as unknown as Record<string, string>;

/** Undefined until `loadLanguage` has ended. */
export function textsOf(language: string): Texts | undefined {
  return language in FILES ? loaded.get(language) : {};
}

/** If the file does not load, the chat works in English. */
export async function loadLanguage(language: string): Promise<void> {
  loaded.set(language, await FILES[language]().then(({ TEXTS }) => TEXTS, () => ({})));
}
