// An app that shows <wkim-chat>, and the node behind it. One handler serves the app under three origins:
//   same      also forwards /im/ to the client API, as the nginx file of examples/app does
//   other     is another site, which clientApi.origins lists, and loads the script from the node itself
//   unlisted  differs from `other` only in its port
// All WebSockets pass through `same`, so a test can count and cut them in any browser.
import { createHmac, randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { writeFile } from 'node:fs/promises';
import http from 'node:http';
import net from 'node:net';
import path from 'node:path';
import { Server, freePorts } from '../sdk/server.mjs';

const KEY = 'a signing key of at least thirty-two bytes';
const STYLE = 'body { margin: 0 } wkim-chat { height: 30em } .gone { display: none } .covered { visibility: hidden } .far { margin-top: 300vh }';

// It runs first in each of the app's pages.
function listen() {
  Object.assign(window, { heard: [], violations: [] });
  for (const type of ['unread', 'error']) {
    document.addEventListener(type, ({ target, detail }) => {
      if (target.localName?.startsWith('wkim-')) window.heard.push({ type, id: target.id, detail });
    }, true);
  }
  document.addEventListener('securitypolicyviolation', (event) => window.violations.push(`${event.violatedDirective} ${event.blockedURI}`));
}

export class Host {
  /** The app's files, by path. */
  files = new Map([['/app.css', ['text/css', STYLE]], ['/listen.js', ['text/javascript', `(${listen})();`]]]);
  /** Each token that the app has signed, as { uid, token }. */
  signed = [];
  /** Seconds that the next tokens last; later ones last an hour. */
  lifetimes = [];
  /** Each response that `same` has forwarded, as { url, status, bytes }. The bytes are those of its headers and its body as it was sent. */
  forwarded = [];
  sockets = new Set();
  socketsOpened = 0;
  socketBytes = 0;
  refusesSockets = false;
  /** Only the app's own files are served, as by its service worker without a network. */
  isCut = false;
  /** If it is set, /chat-token answers with this status, and counts how often. */
  tokenStatus;
  tokenFailures = 0;

  static async start(options = {}) {
    const host = new Host();
    const [api, same, other, unlisted] = await freePorts(4);
    Object.assign(host, { api: `http://127.0.0.1:${api}`, same: `http://127.0.0.1:${same}`, other: `http://localhost:${other}`,
      unlisted: `http://localhost:${unlisted}` });
    const node = host.node = await Server.one({ storage: { sync: false }, files: { dir: 'files' },
      // element_life.mjs checks that many tabs stay within the default rate.
      clientApi: { addr: `127.0.0.1:${api}`, page: true, selfService: true, origins: [host.other], requestsPerSecond: 20 },
      external: { wsAddr: `ws://127.0.0.1:${same}/ws` }, ...options });
    const keyFile = path.join(node.folder, 'app.key');
    await writeFile(keyFile, KEY);
    node.options.clientJwt = { keys: [`app:HS256:${keyFile}`] };
    await node.configure();
    host.servers = [same, other, unlisted].map((port) => http.createServer((request, response) => host.answer(request, response))
      .on('upgrade', (request, socket) => host.tunnel(request, socket)).listen(port, '127.0.0.1'));
    try {
      await Promise.all([node.start(), ...host.servers.map((server) => once(server, 'listening'))]);
    } catch (error) {
      await host.end();
      throw error;
    }
    return host;
  }

  sign(uid) {
    const encode = (value) => Buffer.from(JSON.stringify(value)).toString('base64url');
    const exp = Math.ceil(Date.now() / 1000) + (this.lifetimes.shift() ?? 3600);
    const claims = `${encode({ alg: 'HS256', typ: 'JWT' })}.${encode({ sub: uid, exp, jti: randomUUID() })}`;
    this.signed.push({ uid, token: `${claims}.${createHmac('sha256', KEY).update(claims).digest('base64url')}` });
    return this.signed.at(-1);
  }

  /** A token that the node stores, and that ends the user's earlier token and its connections. /registered/UID gives one. */
  async register(uid) {
    const token = `v1.${randomUUID()}.x`; // It looks like a JWT.
    await this.node.post('/user/token', { uid, token, device_flag: 1, device_level: 1 });
    return { uid, token };
  }

  /** Returns the address of a new page with the element's script and this body. Its policy allows nothing that the element does not need. */
  page(origin, body, script = 'embed.js') {
    const [name, node] = [`/page${this.files.size}`, origin === this.same ? "'self'" : this.api];
    const policy = `default-src 'none'; script-src 'self' ${this.api}; frame-src ${node}; connect-src 'self'; style-src 'self'; img-src 'self'; base-uri 'none'; `
      + "form-action 'none'; require-trusted-types-for 'script'; trusted-types 'none'";
    this.files.set(name, ['text/html; charset=utf-8', `<!doctype html><html lang="en"><title>Shop</title>
      <meta name="viewport" content="width=device-width"><link rel="stylesheet" href="/app.css"><script src="/listen.js"></script>
      <script type="module" src="${origin === this.same ? '/im' : this.api}/chat/${script}"></script>${body}`, policy]);
    return origin + name;
  }

  // /chat-token signs in the user of the cookie, which /login/UID sets. /token/UID needs none, so that one browser can be several users.
  answer(request, response) {
    const [, route, name] = request.url.split('/');
    const uid = route === 'token' ? name : route === 'chat-token' && /user=(\w+)/.exec(request.headers.cookie ?? '')?.[1];
    const [type, body, policy, headers] = this.files.get(request.url.split('?')[0]) ?? [];
    const fails = route === 'chat-token' && this.tokenStatus;
    if (fails) this.tokenFailures++;
    if (this.isCut && !type) response.destroy();
    else if (fails) response.writeHead(this.tokenStatus).end();
    else if (route === 'im') this.forward(request, response);
    else if (route === 'registered') this.register(name).then((session) => response.end(JSON.stringify(session)));
    else if (route === 'login') response.writeHead(200, { 'Content-Type': 'text/html', 'Set-Cookie': `user=${name}; Path=/; HttpOnly; SameSite=Strict` }).end();
    else if (uid) response.writeHead(200, { 'Content-Type': 'application/json' }).end(JSON.stringify(this.sign(uid)));
    else if (type) response.writeHead(200, { 'Content-Type': type, ...headers, ...policy && { 'Content-Security-Policy': policy } }).end(body);
    else response.writeHead(route === 'chat-token' ? 401 : 404).end();
  }

  forward(request, response) {
    const headers = { ...request.headers, host: new URL(this.api).host, 'x-forwarded-host': request.headers.host, 'x-forwarded-proto': 'http',
      'x-forwarded-prefix': '/im' };
    request.pipe(http.request(this.api + request.url.slice('/im'.length), { method: request.method, headers, agent: false }, (answer) => {
      const record = { url: request.url, status: answer.statusCode, bytes: answer.rawHeaders.join(': ').length };
      this.forwarded.push(record);
      if (request.url.endsWith('?bare')) delete answer.headers['content-security-policy']; // Some proxies do that.
      answer.on('data', (data) => { record.bytes += data.length; }).pipe(response.writeHead(answer.statusCode, answer.headers));
    }).on('error', () => response.destroy()));
  }

  tunnel(request, near) {
    near.on('error', () => near.destroy());
    if (this.refusesSockets) {
      near.destroy();
      return;
    }
    const far = net.connect(Number(new URL(this.node.ws).port), '127.0.0.1').on('error', () => near.destroy());
    far.write(`GET / HTTP/1.1\r\n${Object.entries(request.headers).map(([name, value]) => `${name}: ${value}\r\n`).join('')}\r\n`);
    near.pipe(far).on('data', (data) => { this.socketBytes += data.length; }).pipe(near);
    near.once('close', () => this.sockets.delete(near) && far.destroy());
    this.sockets.add(near);
    this.socketsOpened++;
  }

  cutSockets() {
    this.refusesSockets = true;
    for (const socket of this.sockets) socket.destroy();
  }

  /** Stores a text from one user to another, or to a group. */
  write(from, to, content, type = 1) {
    return this.node.send(from, to, type, { type: 1, content }, { wait: 1 });
  }

  /** The payloads that a user can read in a direct chat. */
  async stored(uid, peer) {
    return (await this.node.history(uid, peer, 1)).messages.map(({ payload }) => JSON.parse(Buffer.from(payload, 'base64')));
  }

  async contents(uid, peer) {
    return (await this.stored(uid, peer)).map(({ content }) => content);
  }

  async connections(uid) {
    return (await (await fetch(`${this.node.api}/connz?uid=${uid}`)).json()).connections.length;
  }

  async unread(uid) {
    return (await this.node.post('/conversations/unread', { uid })).total;
  }

  end() {
    this.cutSockets();
    for (const server of this.servers) server.close().closeAllConnections();
    return this.node.end();
  }
}
