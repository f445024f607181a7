// The rig's server, with the demo page and a console account. Without a client API, the page calls the HTTP API from
// another origin, which needs httpOpen.
import { Server, freePorts } from '../sdk/server.mjs';

export { sleep } from '../sdk/server.mjs';

export async function demoServer(options = {}) {
  const demo = `127.0.0.1:${(await freePorts(1))[0]}`;
  const s = await Server.one({ mode: 'debug', httpOpen: !options.clientApi, demo: { on: true, addr: demo },
    auth: { users: ['operator:secret:[node:r]'] }, ...options });
  return Object.assign(s, { demo: `http://${demo}`, manager: `http://${s.options.manager.addr}` });
}
