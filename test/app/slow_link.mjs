// A slow link in front of the nginx of site.mjs, for benchmarks. `limited` turns its rate on, and `carried` counts the bytes to the browser.
import net from 'node:net';
import { sleep } from '../sdk/server.mjs';

export const LINK = 8000;
const [NGINX, SEGMENT] = [8080, 1400];

// All connections share the rate, and take turns by the segment. A new one first spends a round trip on TCP's handshake.
export function slowLink({ bytesPerMs, roundTripMs }) {
  const link = { limited: false, carried: 0 };
  const freeAt = { up: 0, down: 0 };
  async function carry(from, to, direction) {
    let arrived = Promise.resolve();
    try {
      for await (const data of from) {
        for (let at = 0; at < data.length && !to.destroyed; at += SEGMENT) {
          const segment = data.subarray(at, at + SEGMENT);
          // A timer that fires late does not slow the link down.
          freeAt[direction] = Math.max(freeAt[direction], performance.now() - 20) + (link.limited ? segment.length / bytesPerMs : 0);
          if (link.limited) await sleep(Math.max(0, freeAt[direction] - performance.now()));
          if (direction === 'down') link.carried += segment.length;
          arrived = Promise.all([arrived, sleep(roundTripMs / 2)]).then(() => to.write(segment));
        }
      }
      await arrived;
    } catch {
      // One of the two has closed its connection.
    }
    to.destroy();
  }
  link.server = net.createServer({ noDelay: true }, async (near) => {
    const far = net.connect({ port: NGINX, host: '127.0.0.1', noDelay: true });
    [near, far].forEach((socket) => socket.on('error', () => socket.destroy()));
    await sleep(roundTripMs);
    await Promise.all([carry(near, far, 'up'), carry(far, near, 'down')]);
  }).listen(LINK, '127.0.0.1');
  return link;
}
