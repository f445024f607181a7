// What the element itself shows, outside its frame. This file runs in the app's page.
import { languageFor, NOTES } from '../texts.notes.js';
import type { Text } from './faults.js';

export type { Text };

/** A fault of the app or the server has one text for users. `lang` is a whole language tag, and `texts` the element's property of that name. */
export function say(text: Text, lang: string, texts: Record<string, string>): string {
  const notes: Record<string, string> = NOTES[languageFor(lang)];
  const shown = text === 'noViewers' ? 'notSignedIn' : text;
  const key = shown in notes ? shown : 'chatUnavailable';
  return texts[key] ?? notes[key];
}
