// Sending files. One that is chosen or dropped goes at once. A pasted one waits above the field, whose text becomes its caption,
// because nobody sees beforehand what the clipboard holds.
import { formDialog, idIn, toolButton } from './controls.js';
import { h, icon, place } from './dom.js';
import { t } from './i18n.js';
import type { Chat, Message, Store, View } from './model.js';
import { sizeText } from './pictures.js';

const PASTED_MAX = 20;
const UNTYPED_BYTES_MAX = 50e6; // A file without a type may be a photo. Finding that out reads all of it.
const PICTURE_NAME = /\.(avif|dng|gif|hei[cf]|jpe?g|jxl|png|tiff?|webp)$/i;
const PREVIEW_PX = 96;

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

function mayGoAsItIs({ name }: File): Promise<boolean> {
  return new Promise((answer) => {
    formDialog({ id: 'send-original', title: t('sendOriginal'), verb: t('send'), submit: async () => answer(true) },
      h('p', null, t('sendOriginalAbout', { name }))).addEventListener('close', () => answer(false));
  });
}

/** A picture goes without its metadata, unless the user agrees. Resolves with false if they do not. */
async function sendFile(store: Store, c: Chat, file: File, reply?: Message): Promise<boolean> {
  const isPicture = file.type.startsWith('image/') || PICTURE_NAME.test(file.name);
  const mayBePicture = isPicture || (!file.type && file.size <= UNTYPED_BYTES_MAX);
  if (mayBePicture && await store.connection.sendPicture(c, file, reply)) return true;
  if (isPicture && !await mayGoAsItIs(file)) return false;
  await store.connection.sendFile(c, file, reply);
  return true;
}

function pastedView(file: File, remove: () => void): HTMLElement {
  const sign = icon('file');
  if (file.type.startsWith('image/')) {
    createImageBitmap(file, { resizeWidth: 2 * PREVIEW_PX, resizeQuality: 'medium' }).then((bitmap) => {
      const canvas = h('canvas', { width: bitmap.width, height: bitmap.height, role: 'img', 'aria-label': t('picture') });
      canvas.getContext('bitmaprenderer').transferFromImageBitmap(bitmap);
      sign.replaceWith(canvas);
    }, () => undefined); // It keeps the sign of a file.
  }
  return h('li', null, sign, h('span', null, h('strong', { class: 'name' }, file.name), h('small', { class: 'soft' }, sizeText(file.size))),
    toolButton('close', t('removeFile', { name: file.name }), remove));
}

interface Attacher {
  /** The button for choosing files, and its input. */
  nodes: HTMLElement[];
  /** The pasted files. */
  tray: View;
  hasPasted(): boolean;
  /** Resolves when they are queued, with false if none is. */
  sendPasted(): Promise<boolean>;
  /** Takes the files that are pasted or dropped into this part of the page. */
  takeFrom(area: HTMLElement): void;
}

function filesIn(store: Store, data: DataTransfer): File[] {
  const items = [...data.items].filter(({ kind }) => kind === 'file');
  const files = items.filter((item) => !item.webkitGetAsEntry?.()?.isDirectory).map((item) => item.getAsFile() as File);
  if (files.length < items.length) store.emit('problem', t('noFolders'));
  return files;
}

function listen(area: HTMLElement, allowed: () => boolean, onPaste: (data: DataTransfer) => void, onDrop: (data: DataTransfer) => void): void {
  const accepts = (event: DragEvent): boolean => allowed() && hasFiles(event);
  area.dataset.drop = t('dropHere');
  area.addEventListener('paste', (event) => {
    const data = event.clipboardData;
    if (!allowed() || !data?.files.length || isRichText(data)) return;
    event.preventDefault();
    onPaste(data);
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
    onDrop(event.dataTransfer as DataTransfer);
  });
}

/** `allowed` says whether the user can write now. `onChange` is called when the user pastes or removes a file. */
export function attacher(store: Store, c: Chat, allowed: () => boolean, onChange: () => void): Attacher {
  const pasted = store.drafts.pasted(c.key);
  const list = h('ul', { class: 'pasted', id: idIn(c, 'pasted'), 'aria-label': t('pastedFiles') });
  let rows = new Map<File, HTMLElement>();
  let last: Promise<unknown> = Promise.resolve();

  // One after the other, because a picture takes time to prepare. The first one answers the draft's quote.
  function send(files: File[]): Promise<boolean> {
    let { reply } = c.draft;
    let sent = false;
    for (const file of files) {
      last = last.then(async () => {
        if (!await sendFile(store, c, file, reply)) return;
        if (c.draft.reply === reply) c.draft.reply = undefined;
        [reply, sent] = [undefined, true];
        store.jump(c, 'newest');
      }).catch((error) => store.problem(error));
    }
    const mine = last;
    button.disabled = true;
    return mine.then(() => {
      button.disabled = last !== mine;
      return sent;
    });
  }
  function paste(data: DataTransfer): void {
    pasted.push(...filesIn(store, data));
    if (pasted.splice(PASTED_MAX).length) store.emit('problem', t('tooManyPasted', { n: PASTED_MAX }));
    onChange();
  }
  function remove(file: File): void {
    pasted.splice(pasted.indexOf(file), 1);
    onChange();
  }
  function draw(): void {
    rows = new Map(pasted.map((file) => [file, rows.get(file) ?? pastedView(file, () => remove(file))]));
    place(list, [...rows.values()]);
  }
  const input = h('input', { type: 'file', id: idIn(c, 'file'), hidden: true, multiple: true, onchange: () => {
    void send([...input.files]);
    input.value = '';
  } });
  const button = h('button', { class: 'tool attach', type: 'button', id: idIn(c, 'attach'), 'aria-label': t('attach'),
    title: t('attach'), onclick: () => input.click() }, icon('picture'));
  return {
    nodes: [button, input],
    tray: { node: list, draw },
    hasPasted: () => pasted.length > 0,
    sendPasted: () => send(pasted.splice(0)),
    takeFrom: (area) => listen(area, allowed, paste, (data) => void send(filesIn(store, data))),
  };
}
