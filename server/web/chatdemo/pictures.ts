// Pictures and files in messages. They go to the bucket and come from it directly.
import { idIn } from './controls.js';
import { h, icon, setText } from './dom.js';
import { t } from './i18n.js';
import type { Attachment, Chat, Message, Picture, Store, View } from './model.js';

const SIDE_PX = 260;

// Its size is fixed before it loads, so that the thread does not jump.
export function pictureView(store: Store, c: Chat, { file, width, height }: Picture, local?: Blob): HTMLElement {
  const scale = Math.min(1, SIDE_PX / Math.max(width, height));
  const missing = (): void => image.replaceWith(t('pictureMissing'));
  const loadLater = (): void => store.addEventListener('ready', () => image.isConnected && load(), { once: true });
  const load = (): void => void store.connection.fileUrl(c, file).then((url: string) => { image.src = url; },
    (error: { temporary?: boolean }) => (error.temporary ? loadLater() : missing()));
  function failed(): void {
    const wasLocal = image.src.startsWith('blob:');
    if (wasLocal) return load(); // The device may no longer have the file.
    if (navigator.onLine && store.link.state === 'online') return missing();
    image.removeAttribute('src'); // The link was kept, but the browser has not kept the picture.
    loadLater();
  }
  const image: HTMLImageElement = h('img', { class: 'picture', alt: t('picture'), onerror: failed,
    width: Math.ceil(width * scale), height: Math.ceil(height * scale) });
  if (!local) {
    load();
    return image;
  }
  const url = image.src = URL.createObjectURL(local);
  for (const end of ['load', 'error']) image.addEventListener(end, () => URL.revokeObjectURL(url));
  return image;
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
      setText(percent, node.hidden ? '' : `${bar.value}%`);
    },
  };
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

/** A drag that has begun on this page carries one of the page's own pictures. */
let dragsOwn = false;
for (const name of ['dragstart', 'dragend']) addEventListener(name, () => { dragsOwn = name === 'dragstart'; });

const hasFiles = ({ dataTransfer }: DragEvent): boolean => !dragsOwn && Boolean(dataTransfer?.types.includes('Files'));

// The browser would leave the chat to show a file that is dropped beside it.
for (const name of ['dragover', 'drop'] as const) {
  addEventListener(name, (event) => {
    if (event.defaultPrevented || !hasFiles(event) || event.target instanceof HTMLInputElement) return;
    event.preventDefault();
    (event.dataTransfer as DataTransfer).dropEffect = 'none';
  });
}

/** Office programs copy a text together with a picture of it. */
function isRichText({ types }: DataTransfer): boolean {
  return types.includes('text/plain') && (types.includes('text/html') || types.includes('text/rtf'));
}

interface Attacher {
  nodes: HTMLElement[];
  /** Sends the files that are pasted or dropped into this part of the page. */
  takeFrom(area: HTMLElement): void;
}

/** `allowed` says whether the user can write now. */
export function attacher(store: Store, c: Chat, allowed: () => boolean): Attacher {
  let last = Promise.resolve();
  async function sendOne(file: File): Promise<void> {
    const bitmap = await createImageBitmap(file).catch(() => undefined);
    await store.connection.sendFile(c, file, bitmap && { width: bitmap.width, height: bitmap.height }, c.draft.reply);
    bitmap?.close();
    c.draft.reply = undefined;
    store.jump(c, 'newest');
  }
  // One after the other, because a large picture takes longer to measure.
  function send(files: File[]): void {
    for (const file of files) last = last.then(() => sendOne(file)).catch((error) => store.problem(error));
    const mine = last;
    button.disabled = true;
    void mine.then(() => { button.disabled = last !== mine; });
  }
  function take(data: DataTransfer): void {
    const items = [...data.items].filter(({ kind }) => kind === 'file');
    const files = items.filter((item) => !item.webkitGetAsEntry?.()?.isDirectory).map((item) => item.getAsFile() as File);
    if (files.length < items.length) store.emit('problem', t('noFolders'));
    send(files);
  }
  function takeFrom(area: HTMLElement): void {
    const accepts = (event: DragEvent): boolean => allowed() && hasFiles(event);
    area.dataset.drop = t('dropHere');
    area.addEventListener('paste', (event) => {
      const data = event.clipboardData;
      if (!allowed() || !data?.files.length || isRichText(data)) return;
      event.preventDefault();
      take(data);
    });
    area.addEventListener('dragover', (event) => {
      if (!accepts(event)) return;
      event.preventDefault();
      area.classList.add('dropping');
    });
    area.addEventListener('dragleave', ({ relatedTarget }) => area.contains(relatedTarget as Node) || area.classList.remove('dropping'));
    area.addEventListener('drop', (event) => {
      area.classList.remove('dropping');
      if (!accepts(event)) return;
      event.preventDefault();
      take(event.dataTransfer as DataTransfer);
    });
  }
  const input = h('input', { type: 'file', id: idIn(c, 'file'), hidden: true, multiple: true, onchange: () => {
    send([...input.files]);
    input.value = '';
  } });
  const button = h('button', { class: 'tool attach', type: 'button', id: idIn(c, 'attach'), 'aria-label': t('attach'),
    title: t('attach'), onclick: () => input.click() }, icon('picture'));
  return { nodes: [button, input], takeFrom };
}
