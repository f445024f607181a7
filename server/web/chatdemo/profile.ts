// The editor of one's own or a group's name and picture.
import { readsCanvasTruly } from '../../../bindings/typescript/src/canvas.js';
import { PERSON, ROOM } from './api.js';
import { formDialog } from './controls.js';
import { avatar, h, icon } from './dom.js';
import { t } from './i18n.js';
import type { Chat, Profile, Store } from './model.js';

const SIDE_PX = 320;

// Drawing the picture anew also drops its metadata, such as where it was taken.
async function square(file: File): Promise<HTMLCanvasElement> {
  const image = await createImageBitmap(file);
  const side = Math.min(image.width, image.height);
  const canvas: HTMLCanvasElement = h('canvas', { width: SIDE_PX, height: SIDE_PX });
  const pen = Object.assign(canvas.getContext('2d') as CanvasRenderingContext2D, { fillStyle: '#fff', imageSmoothingQuality: 'high' });
  pen.fillRect(0, 0, SIDE_PX, SIDE_PX);
  pen.drawImage(image, (image.width - side) / 2, (image.height - side) / 2, side, side, 0, 0, SIDE_PX, SIDE_PX);
  return canvas;
}

interface PictureField {
  node: HTMLElement;
  /** Undefined if it is unchanged. */
  value(): Promise<Blob | string | undefined>;
}

export function pictureUpload(id: string, logo: string): PictureField {
  let chosen: Promise<HTMLCanvasElement | '' | undefined> = Promise.resolve(undefined);
  let original: File | undefined;
  const preview = avatar(id, 'large');
  const error = h('p', { class: 'error', role: 'alert' });
  const show = <T extends HTMLElement | ''>(picture: T): T => {
    preview.replaceChildren(picture, icon('camera'));
    remove.hidden = !picture;
    error.textContent = input.value = '';
    return picture;
  };
  const input = h('input', { type: 'file', id: 'avatar-file', accept: 'image/*', hidden: true, onchange: () => {
    const [before, [file]] = [chosen, input.files];
    chosen = square(file).then((canvas) => { original = file; return show(canvas); }, () => { error.textContent = t('noPicture'); return before; });
  } });
  const remove = h('button', { class: 'link small', type: 'button', id: 'remove-picture',
    onclick: () => { chosen = Promise.resolve(show('')); } }, t('removePicture'));
  show(logo && h('img', { src: logo, alt: '' }));
  return {
    node: h('div', { class: 'portrait upload' }, h('button', { type: 'button', 'aria-label': t('choosePicture'),
      title: t('choosePicture'), onclick: () => input.click() }, preview), input, remove, error),
    async value() {
      const canvas = await chosen;
      if (canvas && !readsCanvasTruly()) return original; // The adapter removes its metadata.
      return canvas && new Promise<Blob | undefined>((done) => canvas.toBlob((blob) => done(blob ?? undefined), 'image/jpeg', 0.9));
    },
  };
}

export async function profileDialog(store: Store, group?: Chat): Promise<void> {
  const { id, type } = group ?? { id: store.uid, type: PERSON };
  await store.directory.ask(id, type);
  const before: Profile = store.directory.profile(id, type);
  const picture = store.config.files ? pictureUpload(id, before.logo) : undefined;
  const name = h('input', { id: 'profile-name', maxlength: 100, autocomplete: 'off', autofocus: true, value: before.name,
    readonly: before.name_locked });
  const submit = async (): Promise<void> => {
    const changes = { name: name.value.trim() === before.name ? undefined : name.value.trim(), avatar: await picture?.value() };
    if (group && changes.name === '') throw new Error(t('idMissing'));
    if (changes.name !== undefined || changes.avatar !== undefined) await store.connection.setProfile(changes, group);
  };
  const [title, label] = type === ROOM ? ['editRoom', 'roomId'] : group ? ['editGroup', 'groupId'] : ['editProfile', 'displayName'];
  formDialog({ title: t(title), verb: t('save'), submit },
    picture?.node ?? null, h('label', { for: name.id }, t(label)), name,
    before.name_locked ? h('p', { class: 'hint' }, t('nameLocked')) : !group && h('p', { class: 'hint' }, t('nameAbout', { uid: id })));
}
