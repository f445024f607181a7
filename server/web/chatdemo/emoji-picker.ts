// The emoji picker, from emoji-picker-element. Its list of emoji is one of the page's own files, and is loaded at the first use.
import type { EmojiClickEvent } from 'emoji-picker-element/shared';
import ar from 'emoji-picker-element/i18n/ar';
import de from 'emoji-picker-element/i18n/de';
import es from 'emoji-picker-element/i18n/es';
import fr from 'emoji-picker-element/i18n/fr';
import ja from 'emoji-picker-element/i18n/ja';
import zh from 'emoji-picker-element/i18n/zh_CN';
import Picker from 'emoji-picker-element/picker';
import englishList from 'emoji-picker-element-data/en/emojibase/data.json';
import chineseList from 'emoji-picker-element-data/zh/emojibase-native/data.json';
import { placeAt } from './controls.js';
import { isRightToLeft, modal } from './dom.js';
import { currentLanguage, t } from './i18n.js';
import { site } from './site.js';

// The build copies the lists, and gives their addresses in place of their contents.
const LISTS = { en: englishList, zh: chineseList } as unknown as Record<string, string>;
const TEXTS: Record<string, typeof de> = { ar, de, es, fr, ja, zh };

/** Opens above the element; on a phone, at the bottom. */
export function openPicker(anchor: Element, onPick: (emoji: string) => void): void {
  const locale: string = currentLanguage();
  const { left, right, top } = anchor.getBoundingClientRect();
  // The picker names its database after `locale`, and keeps the user's favourites there.
  const picker = new Picker({ locale: locale + site.scope, dataSource: site.emojiLists[locale] ?? LISTS[locale] ?? LISTS.en,
    ...TEXTS[locale] && { i18n: TEXTS[locale] } });
  const dialog: HTMLDialogElement = modal(t('emoji'), picker);
  dialog.className = 'menu picker';
  placeAt(dialog, isRightToLeft(dialog) ? left : right - dialog.offsetWidth, top - dialog.offsetHeight - 12);
  picker.addEventListener('emoji-click', ({ detail }: EmojiClickEvent) => {
    dialog.close();
    if (detail.unicode) onPick(detail.unicode);
  });
  // The search field does not get the focus on a phone, whose keyboard would cover the emoji.
  dialog.tabIndex = -1;
  (matchMedia('(max-width: 720px)').matches ? dialog : picker.shadowRoot?.querySelector('input'))?.focus();
}
