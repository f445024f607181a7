// Pictures and files in messages. They go to the bucket and come from it directly.
import { idIn } from './controls.js';
import { h, icon } from './dom.js';
import { t } from './i18n.js';
import type { Attachment, Chat, Message, Picture, Store } from './model.js';

const SIDE_PX = 260;

// Its size is fixed before it loads, so that the thread does not jump.
export function pictureView(store: Store, c: Chat, { file, width, height }: Picture, local?: Blob): HTMLElement {
  const scale = Math.min(1, SIDE_PX / Math.max(width, height));
  const failed = () => image.replaceWith(t('pictureMissing'));
  const image: HTMLImageElement = h('img', { class: 'picture', alt: t('picture'), onerror: failed,
    width: Math.ceil(width * scale), height: Math.ceil(height * scale) });
  const load = (): void => void store.connection.fileUrl(c, file).then((url: string) => { image.src = url; },
    (error: { temporary?: boolean }) => (error.temporary ? store.addEventListener('ready', () => image.isConnected && load(), { once: true }) : failed()));
  if (local) image.src = URL.createObjectURL(local);
  else load();
  for (const end of local ? ['load', 'error'] : []) image.addEventListener(end, () => URL.revokeObjectURL(image.src));
  return image;
}

function sizeText(bytes: number): string {
  if (bytes < 1000) return `${bytes} B`;
  return bytes < 1e6 ? `${Math.round(bytes / 1000)} kB` : `${(bytes / 1e6).toFixed(1)} MB`;
}

// A link expires, so it is asked for at the click.
export function fileView(store: Store, c: Chat, m: Message): HTMLElement {
  const { name, size } = m.attachment as Attachment;
  const download = async (): Promise<void> => {
    const href = m.local ? URL.createObjectURL(m.local) : await store.connection.fileUrl(c, m.attachment?.file, name || 'file');
    h('a', { href, download: name, target: '_blank', rel: 'noopener noreferrer' }).click();
    if (m.local) URL.revokeObjectURL(href);
  };
  return h('button', { class: 'file', type: 'button', title: t('download'), onclick: () => store.attempt(download()) },
    icon('file'), h('span', null, h('strong', null, name || t('file')), h('small', null, sizeText(size))));
}

export function attachButton(store: Store, c: Chat): HTMLElement[] {
  async function send(file: File): Promise<void> {
    button.disabled = true;
    try {
      const size = await createImageBitmap(file).catch(() => undefined);
      await store.connection.sendFile(c, file, size, c.draft.reply);
      c.draft.reply = undefined;
      store.jump(c, 'newest');
    } finally {
      button.disabled = false;
      input.value = '';
    }
  }
  const input = h('input', { type: 'file', id: idIn(c, 'file'), hidden: true,
    onchange: () => input.files.length && store.attempt(send(input.files[0])) });
  const button = h('button', { class: 'tool attach', type: 'button', id: idIn(c, 'attach'), 'aria-label': t('attach'),
    title: t('attach'), onclick: () => input.click() }, icon('picture'));
  return [button, input];
}
