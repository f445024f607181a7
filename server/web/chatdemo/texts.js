// The demo's words, by language.
import * as en from './texts.en.js';
import { NOTES } from './texts.notes.js';
import * as zh from './texts.zh.js';

export const TEXTS = { en: { ...NOTES.en, ...en.TEXTS, ...en.DEMO }, zh: { ...NOTES.zh, ...zh.TEXTS, ...zh.DEMO } };
