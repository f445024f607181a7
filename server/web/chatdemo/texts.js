// The page's words, by language (the browser test compares their keys).
import * as en from './texts.en.js';
import * as zh from './texts.zh.js';

export const TEXTS = { en: en.TEXTS, zh: zh.TEXTS };
export const REASONS = { en: en.REASONS, zh: zh.REASONS };
