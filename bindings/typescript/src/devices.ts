// The devices on which the user is signed in.
import type { Context } from './context.js';

export interface ListedDevice {
  /** It is empty if the device has named none. Such a device cannot be signed out alone. */
  device_id: string;
  /** 0 is an app, 1 the web and 2 a PC. */
  device_flag: number;
  online: boolean;
  connections: number;
  /** In Unix milliseconds, or 0 if that is not known. */
  signed_in_ms: number;
  /** Without a token of its own, a device is listed only while it is connected. */
  own_token: boolean;
  /** It is the device that asks. */
  current: boolean;
}

export class Devices {
  constructor(private readonly context: Context) {}

  /** The newest sign-in comes first. */
  async list(): Promise<ListedDevice[]> {
    return (await this.context.post<{ devices: ListedDevice[] }>('/device/list', null)).devices;
  }

  /** Disconnects the device, and ends its token and its push registrations. */
  async signOut({ device_id, device_flag }: Pick<ListedDevice, 'device_id' | 'device_flag'>): Promise<void> {
    await this.context.post('/device/quit', null, { device_id, kind: device_flag });
  }
}
