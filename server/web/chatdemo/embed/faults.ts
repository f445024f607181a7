// What the event `error` tells the app's developer. Users never see these texts.
// Those about the app's sign-in stand where they arise, so that the badge does not have to load this file.
import type { NOTES } from '../texts.notes.js';

const FAULTS = {
  notSignedIn: 'Nobody is signed in to the app.',
  noViewers: 'Sign in to watch. This server does not admit anonymous viewers.',
  tokenRefused: 'The chat server has refused the token from this app: {why}',
  originRefused: 'This site may not show the chat. Add {why} to clientApi.origins.',
  frameRefused: 'The chat could not be loaded from {why}. Check frame-src in this page’s Content-Security-Policy, and that no proxy forbids frames.',
  severalChats: 'Give the element only one of user, group and room.',
  ownChat: 'The attribute user names the user who is signed in.',
  badChat: 'There is no chat “{why}”: an id cannot contain @ # or &.',
  badSelected: 'The attribute selected must be user:ID, group:ID or room:ID, but is “{why}”.',
};

export type Text = keyof typeof FAULTS | keyof typeof NOTES.en;

export function explain(text: keyof typeof FAULTS, why = ''): string {
  return FAULTS[text].replace('{why}', () => why);
}

/** Why an element cannot work. `code` and `message` go into the event `error`. */
export interface Fault {
  code: string;
  message: string;
  /** What the user sees, if the server has said why the session has ended. */
  shown?: string;
  /** Otherwise the user sees the words for this key, or that the chat is not available. */
  text?: Text;
  isTemporary?: boolean;
}

export function fault(code: string, text: keyof typeof FAULTS, why?: string): Fault {
  return { code, message: explain(text, why), text };
}
