// Sending files. Those that are chosen, dropped or pasted wait above the field, whose text becomes their caption. Each is prepared
// meanwhile, and the user is asked about one that may tell where it was made.
import { formDialog, idIn, toolButton } from './controls.js';
import { h, icon, place } from './dom.js';
import type { Attached, Tray } from './drafts.js';
import { t } from './i18n.js';
import type { Chat, Mention, Store, View } from './model.js';
import { sizeText } from './pictures.js';

const ATTACHED_MAX = 50;
const UNTYPED_BYTES_MAX = 50e6; // A file of another type may be a photo too. Finding that out reads all of it.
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

/** The drafts that were last given a file. Nothing keeps those files across a reload, so the page asks before it is left. */
let guarded: Store['drafts'] | undefined;

function askBeforeLeaving(event: Event): void {
  if (guarded?.hasFiles) event.preventDefault();
}

/** Office programs copy a text together with a picture of it. */
function isRichText({ types }: DataTransfer): boolean {
  return types.includes('text/plain') && (types.includes('text/html') || types.includes('text/rtf'));
}

function mayGoAsItIs({ name }: File, about: 'sendOriginalAbout' | 'sendLocationAbout'): Promise<boolean> {
  return new Promise((answer) => {
    formDialog({ id: 'send-original', title: t('sendOriginal'), verb: t('sendAsItIs'), submit: async () => answer(true) },
      h('p', null, t(about, { name }))).addEventListener('close', () => answer(false));
  });
}

/** The content to send. It is undefined if the user would rather not, and this throws the text for a file that cannot be sent. */
async function prepare(store: Store, file: File): Promise<unknown> {
  const { connection, config: { file_bytes_max: bytesMax = Infinity } } = store;
  const { name, type, size } = file;
  if (!size) throw new Error(t('emptyFile', { name }));
  const isPicture = type.startsWith('image/') || PICTURE_NAME.test(name);
  const mayHaveLocation = await connection.mayHaveLocation(file).catch(() => Promise.reject(new Error(t('unreadableFile', { name }))));
  const mayBePicture = isPicture || (mayHaveLocation && !/^(video|audio)\//.test(type) && size <= UNTYPED_BYTES_MAX);
  const picture = mayBePicture ? await connection.pictureContent(file) : undefined;
  const content = picture ?? connection.fileContent(file);
  if (content.file.size > bytesMax) throw new Error(t('fileTooLarge', { name, limit: sizeText(bytesMax) }));
  if (picture || !(isPicture || mayHaveLocation)) return content;
  return await mayGoAsItIs(file, isPicture ? 'sendOriginalAbout' : 'sendLocationAbout') ? content : undefined;
}

function attachedView(file: File, remove: () => void): HTMLElement {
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
  /** The files that wait for their caption. */
  tray: View;
  /** Names the files that went with an earlier page. */
  lost: View;
  hasFiles(): boolean;
  /** Whether a text has to go through `send`, because it is a caption or must not pass files that are still being prepared. */
  takesText(): boolean;
  /** Queues the tray's files and the text. If a file drops out, the text is not sent, and returns to the tray. */
  send(text: string, mention?: Mention): void;
  /** Takes the files that are pasted or dropped into this part of the page. */
  takeFrom(area: HTMLElement): void;
}

function filesIn(store: Store, data: DataTransfer): File[] {
  const items = [...data.items].filter(({ kind }) => kind === 'file');
  const files = items.filter((item) => !item.webkitGetAsEntry?.()?.isDirectory).map((item) => item.getAsFile() as File);
  if (files.length < items.length) store.emit('problem', t('noFolders'));
  return files;
}

function listen(area: HTMLElement, allowed: () => boolean, take: (data: DataTransfer) => void): void {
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

/** A caption is a text message after its files, which every client can show. The first file answers the draft's quote. */
function send(store: Store, c: Chat, text: string, mention?: Mention): void {
  const { connection, drafts } = store;
  const tray = drafts.tray(c);
  const [files, { reply }] = [tray.files.splice(0), c.draft];
  tray.sending.push({ files, text });
  tray.lastSent = tray.lastSent.then(async () => {
    const contents = (await Promise.all(files.map(({ content }) => content))).filter(Boolean);
    if (connection.ended) return; // The saved draft tells the next start, unless the user has signed out.
    const isWhole = contents.length === files.length;
    const queued: Promise<unknown> = files.length ? connection.sendFiles(c, contents, isWhole ? text : '', { mention, reply })
      : connection.send(c, text, { mention, reply });
    const isQueued = await queued.then(() => true, (error) => store.problem(error));
    if (text && !(isWhole && isQueued)) tray.returned.push(text);
    tray.sending.shift();
    drafts.saveTray(tray);
    store.jump(c, 'newest');
  }).catch((error) => store.problem(error));
}

function forgetLost(store: Store, trays: Tray[], isForgotten: (name: string) => boolean): void {
  for (const tray of trays) {
    tray.lost = tray.lost.filter((name) => !isForgotten(name));
    store.drafts.saveTray(tray);
  }
  store.emit('list');
}

/** A chat's notice covers its threads, which may be closed. */
function lostView(store: Store, c: Chat, onChange: () => void): View {
  const names = h('ul');
  const node = h('div', { class: 'row why lost-files', id: idIn(c, 'lost-files'), role: 'alert' }, h('div', null, t('fileLost'), names),
    toolButton('close', t('close'), () => {
      forgetLost(store, store.drafts.withLost(c), () => true);
      onChange();
    }));
  return {
    node,
    draw() {
      const lost = c.rootSeq ? [] : store.drafts.withLost(c).flatMap((tray) => tray.lost);
      node.hidden = !lost.length;
      if (names.textContent !== lost.join('')) names.replaceChildren(...lost.map((name) => h('li', null, h('bdi', null, name))));
    },
  };
}

/** `allowed` says whether the user can write now. `onChange` is called when the user adds or removes a file. */
export function attacher(store: Store, c: Chat, allowed: () => boolean, onChange: () => void): Attacher {
  const tray = store.drafts.tray(c);
  const { files } = tray;
  const list = h('ul', { class: 'pasted', id: idIn(c, 'pasted'), 'aria-label': t('pastedFiles') });
  let rows = new Map<Attached, HTMLElement>();

  function take(one: Attached): void {
    if (files.includes(one)) files.splice(files.indexOf(one), 1);
  }
  // One after the other, so that there is one question at a time.
  function attach(file: File): void {
    const content = tray.lastPrepared.then(() => (one.isRemoved ? undefined : prepare(store, file))).catch((error) => store.problem(error));
    const one: Attached = { file, content };
    files.push(one);
    tray.lastPrepared = content.then((prepared) => {
      if (prepared) return;
      take(one);
      store.emit('messages', c);
    });
  }
  function add(added: File[]): void {
    guarded = store.drafts;
    addEventListener('beforeunload', askBeforeLeaving);
    const room = ATTACHED_MAX - files.length;
    added.slice(0, room).forEach(attach);
    forgetLost(store, store.drafts.withLost(c), (name) => files.some(({ file }) => file.name === name));
    if (added.length > room) store.emit('problem', t('tooManyPasted', { n: ATTACHED_MAX }));
    onChange();
  }
  function remove(one: Attached): void {
    one.isRemoved = true;
    take(one);
    onChange();
  }
  function draw(): void {
    rows = new Map(files.map((one) => [one, rows.get(one) ?? attachedView(one.file, () => remove(one))]));
    place(list, [...rows.values()]);
  }
  const input = h('input', { type: 'file', id: idIn(c, 'file'), hidden: true, multiple: true, onchange: () => {
    add([...input.files]);
    input.value = '';
  } });
  const button = h('button', { class: 'tool attach', type: 'button', id: idIn(c, 'attach'), 'aria-label': t('attach'),
    title: t('attach'), onclick: () => input.click() }, icon('picture'));
  return {
    nodes: [button, input],
    tray: { node: list, draw },
    lost: lostView(store, c, onChange),
    hasFiles: () => files.length > 0,
    takesText: () => files.length + tray.sending.length > 0,
    send: (text, mention) => send(store, c, text, mention),
    takeFrom: (area) => listen(area, allowed, (data) => add(filesIn(store, data))),
  };
}
