// The app's side of the service frame (service.ts). A page has one, which outlives the elements, so a sign-out needs no network.
import { inTime } from './asking.js';
import type { Fault } from './faults.js';
import { Frame } from './frames.js';
import type { Call, FromService, ToService } from './messages.js';

type Service = Frame<FromService, ToService>;

export const servant = { onMessage: (_: FromService): void => undefined };
const calls = new Map<number, (error?: string) => void>();
// In a shadow tree, the frame is neither among the window's frames nor within reach of the app's styles.
const host = document.createElement('span');
const root = host.attachShadow({ mode: 'closed' });
let frame: Service | undefined;
let opened: Promise<Service>;
let numbers = 0;

/** Rejects with a Fault. The next call then tries again. */
export function service(): Promise<Service> {
  if (frame?.node.isConnected) return opened;
  frame?.remove();
  return opened = new Promise((resolve, reject: (fault: Fault) => void) => {
    const next: Service = frame = new Frame('service.html', (message) => {
      resolve(next);
      if (message.type === 'done') calls.get(message.id)?.(message.error);
      else servant.onMessage(message);
    }, (fault) => {
      next.remove();
      reject(fault);
    });
    host.style.cssText = 'display:none!important';
    root.append(next.node);
    document.documentElement.append(host);
  });
}

/** `make` runs when the frame is ready. */
export function call(make: () => Call): Promise<void> {
  const id = ++numbers;
  return inTime(service().then((ready) => new Promise<void>((resolve, reject) => {
    calls.set(id, (error) => (error ? reject(new Error(error)) : resolve()));
    ready.post({ ...make(), id });
  }))).finally(() => calls.delete(id));
}
