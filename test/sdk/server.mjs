// A wkim-server of the test's own: free loopback ports, a temporary rootDir, restartable on the same
// ports.  WKIM_SERVER names another program, WKIM_TEST_PORTS the ports to take ("29000-29999").
import { spawn } from 'node:child_process';
import { connect, createServer } from 'node:net';
import { mkdtemp, open, readFile, rm, writeFile } from 'node:fs/promises';
import os from 'node:os';
import path from 'node:path';
import { fileURLToPath } from 'node:url';

export const repository = path.join(path.dirname(fileURLToPath(import.meta.url)), '..', '..');
const START_MS = 120000;
const STOP_MS = 60000;
const JOIN_TOKEN = 'token-of-the-nodes-in-this-test';

// The suites of apps send faster than the default limits allow.
const FOR_APPS = ['app', 'browser'].includes(path.basename(path.dirname(process.argv[1] ?? '')));
const PROFILE = FOR_APPS ? JSON.parse(await readFile(path.join(repository, 'test/api/roomy.json'), 'utf8')) : {};

function withProfile(options) {
  const sections = Object.entries(PROFILE).filter(([, value]) => typeof value === 'object');
  return { ...PROFILE, ...options, ...Object.fromEntries(sections.map(([name, keys]) => [name, { ...keys, ...options[name] }])) };
}

export const sleep = (ms) => new Promise((done) => { setTimeout(done, ms); });

function listens(port) {
  return new Promise((done) => {
    const s = createServer();
    s.once('error', () => done(false));
    s.listen(port, '127.0.0.1', () => s.close(() => done(true)));
  });
}

const given = new Set(); // who asked for these may not listen yet

export async function freePorts(n) {
  const [first, last] = (process.env.WKIM_TEST_PORTS ?? '29000-29999').split('-').map(Number);
  const found = [];
  for (let tries = 0; found.length < n && tries < 1000; tries++) {
    const port = first + Math.floor(Math.random() * (last - first + 1));
    if (!given.has(port) && await listens(port)) found.push(port);
    given.add(port);
  }
  if (found.length < n) throw new Error(`no ${n} free ports between ${first} and ${last}`);
  return found;
}

export class Server {
  // options: lines of wk.yaml added to a quiet single node; null: a server with only WuKongIM's dialect and httpOpen, on
  // the default ports, which says itself where its clients go.
  static async make(options = {}) {
    const nodes = Number(process.env.WKIM_NODES ?? 1);
    return nodes > 1 && options !== null ? Cluster.of(nodes, options) : Server.one(options);
  }

  static async one(options) {
    const s = new Server();
    s.binary = process.env.WKIM_SERVER ?? path.join(repository, 'build', 'wkim-server');
    s.folder = await mkdtemp(path.join(os.tmpdir(), 'wkim-sdk-'));
    s.config = path.join(s.folder, 'wk.json');
    s.output = path.join(s.folder, 'output.txt');
    s.tokens = options?.tokenAuthOn !== false;
    s.stored = new Set();
    s.ids = [1001];
    s.configured = options !== null;
    s.api = 'http://127.0.0.1:5001';
    if (!s.configured) return s;
    const [tcp, ws, http, manager, cluster] = (await freePorts(5)).map((p) => `127.0.0.1:${p}`);
    Object.assign(s, { tcp, ws: `ws://${ws}`, api: `http://${http}`, cluster });
    s.options = {
      mode: 'release', rootDir: path.join(s.folder, 'root'), addr: `tcp://${tcp}`, wsAddr: s.ws,
      httpAddr: http, manager: { addr: manager }, demo: { on: false }, cluster: { nodeId: 1001, addr: `tcp://${cluster}` },
      ...!options.managerToken && { httpOpen: true }, // WuKongIM's SDKs ask for /route without a token.
      ...withProfile(options),
    };
    await s.configure();
    return s;
  }

  // JSON text is valid YAML. The apps' client API counts as published, so that the adapter uses its socket.
  configure() {
    const { clientApi } = this.options;
    const published = FOR_APPS && clientApi?.addr && { clientApi: { onSockets: true, ...clientApi } };
    return writeFile(this.config, JSON.stringify({ ...this.options, ...published }));
  }

  async start() {
    const output = await open(this.output, 'a');
    const env = Object.fromEntries(Object.entries(process.env).filter(([k]) => !k.startsWith('WK_')));
    env.HOME = this.folder;
    this.process = spawn(this.binary, this.configured ? ['--config', this.config] : ['--set', 'compat=wukongim2', '--set', 'httpOpen=true'],
      { cwd: this.folder, env, stdio: ['ignore', output.fd, output.fd] });
    this.ended = new Promise((done) => {
      this.process.once('exit', (code, signal) => done(code ?? signal));
      this.process.once('error', (error) => { this.broken = true; done(error.message); });
    });
    await output.close();
    const limit = Date.now() + START_MS;
    while (!await this.answers()) {
      if (Date.now() > limit || this.broken || this.process.exitCode !== null)
        throw new Error(`the server does not start:\n${await this.tail()}`);
      await sleep(30);
    }
    if (!this.configured) {
      const route = await (await fetch(`${this.api}/route`)).json();
      Object.assign(this, { tcp: route.tcp_addr, ws: route.ws_addr });
    }
  }

  async answers() {
    try {
      return (await fetch(`${this.api}/readyz`)).ok;
    } catch {
      return false;
    }
  }

  // SIGTERM, after a limit SIGKILL; the exit code or the signal's name.
  async stop(signal = 'SIGTERM') {
    if (!this.process) return null;
    this.process.kill(signal);
    const late = setTimeout(() => this.process.kill('SIGKILL'), STOP_MS);
    const how = await this.ended;
    clearTimeout(late);
    this.process = null;
    return how;
  }

  // The header with the token that the server has generated, if it has one.
  async credentials() {
    const { folder, options } = this.nodes?.[0] ?? this;
    if (!folder) return {}; // Somebody else has started it.
    const file = path.resolve(folder, options?.rootDir ?? 'wukongim', 'manager.token');
    return readFile(file, 'utf8').then((token) => ({ token }), () => ({}));
  }

  async get(route) {
    return (await fetch(this.api + route, { headers: await this.credentials() })).json();
  }

  async post(route, body) {
    const answer = await fetch(this.api + route, { method: 'POST', headers: await this.credentials(), body: JSON.stringify(body) });
    if (!answer.ok) throw new Error(`${route}: ${answer.status} ${await answer.text()}`);
    return answer.json();
  }

  // A token for one kind of device; where nobody asks for tokens none is stored.  Stored once: a
  // master's token that is stored again kicks who is there.
  async token(uid, deviceFlag, deviceLevel = 0) {
    if (!this.tokens) return '';
    const token = `t-${uid}-${deviceFlag}`;
    if (this.stored.has(token)) return token;
    this.stored.add(token);
    await this.post('/user/token', { uid, token, device_flag: deviceFlag, device_level: deviceLevel });
    return token;
  }

  group(id, subscribers) {
    return this.post('/channel', { channel_id: id, channel_type: 2, subscribers });
  }

  // A stored message of the back-end, its payload an object.
  send(from, channelId, channelType, payload, more = {}) {
    return this.post('/message/send', { header: { red_dot: 1 }, from_uid: from, channel_id: channelId,
      channel_type: channelType, payload: Buffer.from(JSON.stringify(payload)).toString('base64'), ...more });
  }

  history(uid, channelId, channelType, more = {}) {
    return this.post('/channel/messagesync', { login_uid: uid, enforce: false, channel_id: channelId,
      channel_type: channelType, start_message_seq: 0, end_message_seq: 0, limit: 10000, pull_mode: 1, ...more });
  }

  // What a broken invariant or a sanitizer said, '' when nothing.
  async report() {
    const text = await readFile(this.output, 'utf8').catch(() => '');
    const at = text.search(/invariant broken|ERROR: \w+Sanitizer|WARNING: ThreadSanitizer|: runtime error: /);
    return at < 0 ? '' : text.slice(Math.max(0, at - 200), at + 8000);
  }

  async tail() {
    return (await readFile(this.output, 'utf8').catch(() => '')).split('\n').slice(-30).join('\n');
  }

  async end() {
    const how = await this.stop();
    await rm(this.folder, { recursive: true, force: true });
    return how;
  }
}

// A port behind which each new connection goes to the next node that takes it.
export class Front {
  constructor(targets) {
    this.targets = targets;
    this.turn = 0;
    this.open = new Set();
    this.server = createServer((client) => this.pass(client, targets.length));
  }

  async listen(port) {
    await new Promise((done) => { this.server.listen(port, '127.0.0.1', done); });
  }

  pass(client, tries) {
    const [host, port] = this.targets[this.turn++ % this.targets.length].split(':');
    const node = connect(Number(port), host);
    let taken = false;
    this.open.add(client);
    client.on('error', () => node.destroy());
    client.once('close', () => { this.open.delete(client); node.destroy(); });
    node.once('connect', () => { taken = true; client.pipe(node).pipe(client); });
    node.on('error', () => {});
    node.once('close', () => {
      if (taken || tries <= 1 || client.destroyed) client.destroy();
      else this.pass(client, tries - 1);
    });
  }

  close() {
    this.server.close();
    for (const client of this.open) client.destroy();
  }
}

// Several nodes that look like one server: WKIM_NODES says how many.  Clients over plain TCP are all on
// the first one, because a front may join frames that were written one by one.
export class Cluster extends Server {
  static async of(count, options) {
    const c = new Cluster();
    c.nodes = [];
    for (let i = 0; i < count; i++) c.nodes.push(await Server.one(options));
    const initNodes = c.nodes.map((n, i) => `${1001 + i}@${n.cluster}`);
    for (const [i, n] of c.nodes.entries()) {
      Object.assign(n.options.cluster, { nodeId: 1001 + i, initNodes, joinToken: JOIN_TOKEN });
      await n.configure();
    }
    const ports = await freePorts(2);
    const hosts = [(n) => n.ws.slice('ws://'.length), (n) => n.api.slice('http://'.length)];
    c.fronts = hosts.map((host) => new Front(c.nodes.map(host)));
    for (const [i, front] of c.fronts.entries()) await front.listen(ports[i]);
    const [ws, http] = ports.map((p) => `127.0.0.1:${p}`);
    Object.assign(c, { tcp: c.nodes[0].tcp, ws: `ws://${ws}`, api: `http://${http}`, tokens: c.nodes[0].tokens,
      stored: new Set(), ids: c.nodes.map((n) => n.options.cluster.nodeId), killed: 0 });
    return c;
  }

  async start() {
    await Promise.all(this.nodes.filter((n) => !n.process).map((n) => n.start()));
  }

  // SIGKILL takes one node, another one each time; anything else is for all of them.
  async stop(signal = 'SIGTERM') {
    if (signal === 'SIGKILL') return this.nodes[this.killed++ % this.nodes.length].stop(signal);
    const how = await Promise.all(this.nodes.map((n) => n.stop(signal)));
    return how.find((code) => code) ?? how[0];
  }

  async report() {
    return (await Promise.all(this.nodes.map((n) => n.report()))).join('');
  }

  async tail() {
    return (await Promise.all(this.nodes.map((n) => n.tail()))).join('\n');
  }

  async end() {
    for (const front of this.fronts) front.close();
    return (await Promise.all(this.nodes.map((n) => n.end()))).find((code) => code) ?? null;
  }
}
