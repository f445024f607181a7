// What a page of history of about 1 MB costs the adapter, through its socket and by HTTP without a proxy.
import { Server } from '../sdk/server.mjs';
import { App, RUNS } from './client.mjs';

const ROUNDS = 30;
const server = await Server.one({ storage: { sync: false }, clientApi: { addr: '127.0.0.1:5400', requestsPerSecond: 1000 } });
const word = () => Math.floor(Math.random() ** 4 * 50_000).toString(36);
const real = DecompressionStream;

async function measure(name, options, inflater) {
  globalThis.DecompressionStream = inflater;
  const { chat } = await new App(RUNS.find(({ bare }) => !bare), server).install('reader', options).synced();
  const read = () => chat.api.post('/channel/messagesync', { channel_id: 'long', channel_type: 2, limit: 100 });
  const bytes = JSON.stringify(await read()).length;
  const [cpu, startedAt] = [process.cpuUsage(), performance.now()];
  for (let i = 0; i < ROUNDS; i++) await read();
  const { user, system } = process.cpuUsage(cpu);
  const each = (ms) => (ms / ROUNDS).toFixed(1);
  console.log(`${name}: ${bytes} bytes in ${each(performance.now() - startedAt)} ms, with ${each((user + system) / 1000)} ms of the app's CPU time`);
  chat.close();
}

try {
  await server.start();
  await server.group('long', ['writer', 'reader']);
  for (let i = 0; i < 100; i++) await server.send('writer', 'long', 2, { type: 1, content: Array.from({ length: 2100 }, word).join(' ') }, { wait: 1 });
  await measure('HTTP', { fetch }, real);
  await measure('socket', {}, real);
  await measure('socket without DecompressionStream', {}, undefined);
} finally {
  await server.end();
}
process.exit();
