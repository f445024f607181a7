// Loads the emoji picker at its first use.
import { t } from './i18n.js';
import type { Store } from './model.js';
import { site } from './site.js';

export function emojiDialog(store: Store, anchor: Element, onPick: (emoji: string) => void): void {
  Promise.all([import('./emoji-picker.js'), site.database()]).then(([{ openPicker }]) => {
    if (anchor.isConnected && !document.querySelector('dialog.picker[open]')) openPicker(anchor, onPick);
  }, () => store.emit('problem', t('notLoaded')));
}

/** The picker remembers which emoji were chosen, and would show them to the next user. */
export function forgetEmoji(): void {
  for (const locale of ['en', 'zh']) globalThis.indexedDB?.deleteDatabase(`emoji-picker-element-${locale}`);
}
