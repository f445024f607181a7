// The user's devices, each with a button that signs it out.
import { errorText } from './api.js';
import { confirmDialog } from './controls.js';
import { h, icon, setText } from './dom.js';
import { momentText, t } from './i18n.js';
import type { Store } from './model.js';
import { site } from './site.js';

const DEVICES_LEVEL = 10;
/** The icon and the key of the name, by device_flag. */
const KINDS = [['phone', 'deviceApp'], ['browser', 'deviceWeb'], ['computer', 'devicePc']];

interface Device {
  device_id: string;
  device_flag: number;
  online: boolean;
  signed_in_ms: number;
  own_token: boolean;
  current: boolean;
}

export function offersDevices({ config }: Store): boolean {
  return Boolean(config.client_api_port) && config.level >= DEVICES_LEVEL && !site.hidden.includes('devices');
}

function deviceRow(device: Device, signOut: () => Promise<void>): HTMLElement {
  const { device_id: id, online, signed_in_ms: signedInMs, own_token: isNamed, current } = device;
  const [sign, kind] = KINDS[device.device_flag] ?? ['computer', 'deviceOther'];
  const presence = t(online ? 'present' : 'away');
  // Only an id that the back-end has given can mean something to the user.
  const name = isNamed ? `${t(kind)} (${id})` : t(kind);
  const confirm = (): void => confirmDialog(t('signOutDevice'), t('signOutDeviceAbout', { name }), signOut);
  return h('li', { class: 'row device', 'data-device': id }, icon(sign),
    h('div', null, h('strong', null, t(kind)), isNamed && h('bdi', { class: 'handle', title: id }, id),
      h('small', { class: 'soft' }, current ? t('thisDevice') : presence),
      signedInMs > 0 && h('small', { class: 'soft' }, t('signedInAt', { time: momentText(signedInMs / 1000) }))),
    !current && id !== '' && h('button', { class: 'quiet', type: 'button', 'aria-label': `${t('signOutDevice')}: ${name}`, onclick: confirm }, t('signOutDevice')));
}

export function devicesSection(store: Store): HTMLElement {
  const { devices } = store.connection;
  const [list, status] = [h('ul', { id: 'devices', tabindex: -1 }), h('p', { class: 'hint', role: 'status' }, t('loadingFiles'))];
  function rowOf(device: Device): HTMLElement {
    const row = deviceRow(device, async () => {
      await devices.signOut(device);
      row.remove();
      setTimeout(() => list.focus()); // The button that had the focus has gone, and the question closes first.
    });
    return row;
  }
  devices.list().then((all: Device[]) => {
    list.append(...all.sort((a, b) => Number(b.current) - Number(a.current)).map(rowOf));
    status.hidden = true;
  }, (error: unknown) => setText(status, errorText(error)));
  return h('section', null, h('h3', null, t('yourDevices')), list, status);
}
