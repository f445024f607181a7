// Answers a question from the cache when the server cannot. A server that answers has the last word, also if it refuses.
import { ApiError } from '../api.js';
import type { Context } from '../context.js';
import { answered } from '../silence.js';

const OFFLINE_MS = 2000; // Without a socket, a request is unlikely to get through.

/** `kept` gives what the cache has now, if anything. `ask` takes the number of tries, where undefined is the usual one. */
export async function serverOrCache<T>(context: Context, ask: (tries?: number) => Promise<T>, kept: () => T | undefined): Promise<T> {
  if (context.closed || kept() === undefined) return ask();
  const asked = ask(1);
  try {
    return await (context.im.connectManager.connected() ? asked
      : answered(asked, OFFLINE_MS, () => new ApiError(0, 'network', 'there is no connection')));
  } catch (error) {
    if (context.closed || (error instanceof ApiError && !error.temporary)) throw error;
    return kept() ?? ask();
  }
}
