// Finds out why a frame has stayed silent, which a browser does not tell. It is loaded only then, and is built alone.
import { fault, type Fault } from './faults.js';
import { isListed } from './messages.js';

/** Undefined if another try may help. Rejects if the node does not answer. The settings come as a script, which the app's policy allows. */
export async function whyRefused(folder: URL, hasTries: boolean): Promise<Fault | undefined> {
  const { default: { origins } } = await import(`${folder}config.js?${Date.now()}`);
  if (!isListed(origin, origins, folder.origin)) return fault('origin_refused', 'originRefused', origin);
  return hasTries ? undefined : fault('unavailable', 'frameRefused', folder.origin);
}
