// Loads the emoji picker at its first use.
import { t } from './i18n.js';
import type { Store } from './model.js';
import { site } from './site.js';

export function emojiDialog(store: Store, anchor: Element, onPick: (emoji: string) => void): void {
  Promise.all([import('./emoji-picker.js'), site.database()]).then(([{ openPicker }]) => {
    if (anchor.isConnected && !document.querySelector('dialog.picker[open]')) openPicker(anchor, onPick);
  }, () => store.emit('problem', t('notLoaded')));
}
