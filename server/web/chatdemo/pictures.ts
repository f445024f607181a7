// Pictures in messages. They go to the bucket and come from it directly.
import { idIn } from './controls.js';
import { h, icon } from './dom.js';
import { t } from './i18n.js';
import type { Chat, Picture, Store } from './model.js';

const SIDE_PX = 260;

// Its size is fixed before it loads, so that the thread does not jump.
export function pictureView(store: Store, c: Chat, { file, width, height }: Picture): HTMLElement {
  const scale = Math.min(1, SIDE_PX / Math.max(width, height));
  const failed = () => image.replaceWith(t('pictureMissing'));
  const image: HTMLImageElement = h('img', { class: 'picture', alt: t('picture'), onerror: failed,
    width: Math.ceil(width * scale), height: Math.ceil(height * scale) });
  store.connection.fileUrl(c, file).then((url: string) => { image.src = url; }, failed);
  return image;
}

export function attachButton(store: Store, c: Chat): HTMLElement[] {
  async function send(file: File): Promise<void> {
    button.disabled = true;
    try {
      const size = await createImageBitmap(file).catch(() => { throw new Error(t('noPicture')); });
      await store.connection.sendPicture(c, file, size, c.draft.reply);
      c.draft.reply = undefined;
      store.jump(c, 'newest');
    } finally {
      button.disabled = false;
      input.value = '';
    }
  }
  const input = h('input', { type: 'file', id: idIn(c, 'file'), accept: 'image/*', hidden: true,
    onchange: () => input.files.length && store.attempt(send(input.files[0])) });
  const button = h('button', { class: 'tool attach', type: 'button', id: idIn(c, 'attach'), 'aria-label': t('attach'),
    title: t('attach'), onclick: () => input.click() }, icon('picture'));
  return [button, input];
}
