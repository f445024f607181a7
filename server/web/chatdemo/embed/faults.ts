// What the event `error` tells the app's developer. Users never see these texts.
import { NOTES } from '../texts.notes.js';

const FAULTS = {
  noViewers: 'Sign in to watch. This server does not admit anonymous viewers.',
  noToken: 'The chat has no sign-in. Give the element token-url, or the property token.',
  tokenNoFunction: 'The property token must be a function that returns {uid, token}.',
  tokenFailed: 'The app could not sign you in to the chat ({why}).',
  tokenMalformed: 'The chat needs {"uid": "…", "token": "…"}, but {why} answered something else.',
  tokenRefused: 'The chat server has refused the token from this app: {why}',
  originRefused: 'This site may not show the chat. Add {why} to clientApi.origins.',
  frameRefused: 'The chat could not be loaded from {why}. Check frame-src in this page’s Content-Security-Policy, and that no proxy forbids frames.',
  unreachable: 'The chat server at {why} does not answer.',
  severalChats: 'Give the element only one of user, group and room.',
  badChat: 'There is no chat “{why}”: an id cannot contain @ # or &.',
  badSelected: 'The attribute selected must be user:ID, group:ID or room:ID, but is “{why}”.',
};

export type Text = keyof typeof FAULTS | keyof typeof NOTES.en;

export function explain(text: Text, why = ''): string {
  return { ...NOTES.en, ...FAULTS }[text].replace('{why}', () => why);
}
