// Pictures, players and files in messages. The adapter loads each when it comes near the screen.
import { toolButton } from './controls.js';
import { h, icon, modal, setText } from './dom.js';
import { numberText, t } from './i18n.js';
import type { Attachment, Chat, Media, Message, Picture, Store, View } from './model.js';

const SIDE_PX = 260;
/** A picture that is so many times as long as it is wide is scrolled in the enlarged view, where it would else be too small to read. */
const LONG = 2.5;

export interface MediaView {
  node: HTMLElement;
  /** Ends its loading and playing. Call it when the node goes. */
  stop(): void;
}

// A link expires, so it is asked for at the click.
async function download(store: Store, c: Chat, { local, attachment, picture }: Media): Promise<void> {
  const name = (attachment ?? picture)?.name || (picture ? 'picture' : 'file'); // The browser adds the ending of the type.
  const href = local ? URL.createObjectURL(local) : await store.connection.fileUrl(c, (attachment ?? picture)?.file, name);
  h('a', { href, download: name, target: '_blank', rel: 'noopener noreferrer' }).click();
  if (local) URL.revokeObjectURL(href);
}

function enlarge(store: Store, c: Chat, m: Media): HTMLDialogElement {
  const image = h('img', { alt: t('picture') });
  const close = toolButton('close', t('close'), () => dialog.close(), { id: 'close-viewer', autofocus: true });
  const save = toolButton('download', t('download'), () => store.attempt(download(store, c, m)), { id: 'save-picture' });
  const dialog: HTMLDialogElement = modal(t('enlarged'), image, h('div', { class: 'corner' }, save, close));
  const { width, height } = m.picture as Picture;
  dialog.className = 'viewer';
  dialog.classList.toggle('tall', height > LONG * width);
  dialog.classList.toggle('wide', width > LONG * height);
  dialog.addEventListener('click', ({ target }) => (target === dialog || target === image) && dialog.close());
  dialog.addEventListener('close', store.connection.showMedia(image, m, { full: true, onError: () => store.emit('problem', t('pictureMissing')) }));
  return dialog;
}

// Its size is fixed before it loads, so that the list does not jump.
export function pictureView(store: Store, c: Chat, m: Media): MediaView {
  const { width, height } = m.picture as Picture;
  const scale = Math.min(1, SIDE_PX / Math.max(width, height));
  const [shownWidth, shownHeight] = [width, height].map((side) => Math.ceil(side * scale));
  const image = h('img', { class: 'picture', alt: t('picture'), width: shownWidth, height: shownHeight });
  let viewer: HTMLDialogElement | undefined;
  const node = h('button', { class: 'frame', type: 'button', title: t('enlarge'), 'aria-haspopup': 'dialog', 'data-missing': t('pictureMissing'),
    onclick: () => { viewer = enlarge(store, c, m); } }, image);
  const stopLoading = store.connection.showMedia(image, m);
  return {
    node,
    stop() {
      stopLoading();
      viewer?.close(); // A recalled picture must not stay on the screen.
    },
  };
}

export function progressView(m: Message): View {
  const bar: HTMLProgressElement = h('progress', { max: 100, 'aria-label': t('uploading') });
  const percent = h('span', { 'aria-hidden': 'true' });
  const node = h('div', { class: 'progress' }, bar, percent);
  return {
    node,
    draw() {
      node.hidden = m.uploadProgress === undefined;
      bar.value = Math.floor(100 * (m.uploadProgress ?? 0));
      setText(percent, node.hidden ? '' : numberText(bar.value / 100, { style: 'percent' }));
    },
  };
}

export function sizeText(bytes: number): string {
  if (bytes < 1000) return numberText(bytes, { style: 'unit', unit: 'byte', unitDisplay: 'long' });
  if (bytes < 1e6) return numberText(Math.round(bytes / 1000), { style: 'unit', unit: 'kilobyte' });
  return numberText(bytes / 1e6, { style: 'unit', unit: 'megabyte', maximumFractionDigits: 1 });
}

/** A video or a recording also has a player. That is hidden if the browser cannot play the file. */
export function fileView(store: Store, c: Chat, m: Media): MediaView {
  const { name, size, player: tag } = m.attachment as Attachment;
  const button = h('button', { class: 'file', type: 'button', title: t('download'), onclick: () => store.attempt(download(store, c, m)) },
    icon('file'), h('span', null, h('strong', null, name || t('file')), h('small', null, size || name ? sizeText(size) : '')));
  if (!tag) return { node: button, stop: () => undefined };
  const player = h(tag, { class: 'player', controls: true, playsinline: true, 'aria-label': name || t('file') });
  return { node: h('span', { class: 'playable', 'data-failed': t('cannotPlay') }, player, button), stop: store.connection.showMedia(player, m) };
}

/** Undefined if the message has no file. */
export function mediaView(store: Store, c: Chat, m: Media): MediaView | undefined {
  if (m.picture) return pictureView(store, c, m);
  return m.attachment && fileView(store, c, m);
}
