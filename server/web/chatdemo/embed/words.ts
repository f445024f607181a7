// What the element itself says, outside its frame. This file runs in the app's page.
import { ELEMENT as en } from '../texts.en.js';
import { ELEMENT as zh } from '../texts.zh.js';

export type Text = keyof typeof en;

/** `lang` is a whole language tag, and `texts` the element's property of that name. */
export async function say(text: Text, why: string, lang: string, texts: Record<string, string>): Promise<string> {
  return (texts[text] ?? (/^zh\b/i.test(lang) ? zh : en)[text]).replace('{why}', () => why);
}
