// One process of an example application.  The ports are fixed, since the test has its own network.
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import path from 'node:path';
import { createInterface } from 'node:readline';
import { eventually } from '../sdk/suite.mjs';

export const SECRET = 'the secret of this test, on all three nodes';
export const NODE_IDS = [1, 2, 3];

export class App {
  // pushes: a Set, shared by all nodes, that gets "uid client_msg_no" for each offline push.
  constructor(id, { example, command, folder, pushes }) {
    Object.assign(this, { id, command, folder, pushes, log: [], sdk: '1.3.5', ws: `ws://127.0.0.1:520${id}` });
    this.env = {
      CHAT_ADDR: `127.0.0.1:800${id}`, CHAT_SECRET: SECRET, CHAT_CONFIG: path.join(example, 'wk.yaml'),
      WK_ROOTDIR: path.join(folder, `node${id}`), WK_ADDR: `tcp://127.0.0.1:510${id}`, WK_WSADDR: this.ws,
      WK_HTTPADDR: `127.0.0.1:500${id}`, WK_MANAGER_ADDR: `127.0.0.1:530${id}`, WK_CLUSTER_JOINTOKEN: 'the join token of this test',
      WK_CLUSTER_NODEID: id, WK_CLUSTER_ADDR: `tcp://127.0.0.1:1111${id}`, WK_CLUSTER_SLOTCOUNT: 12,
      WK_CLUSTER_INITNODES: NODE_IDS.map((n) => `${n}@127.0.0.1:1111${n}`).join(' '),
    };
  }

  async start() {
    const [program, ...args] = this.command;
    this.process = spawn(program, args, { cwd: this.folder, env: { ...process.env, ...this.env } });
    this.closed = once(this.process, 'close');
    createInterface({ input: this.process.stderr }).on('line', (line) => this.log.push(line));
    createInterface({ input: this.process.stdout }).on('line', (line) => {
      if (!line.startsWith('push ')) return;
      const push = JSON.parse(line.slice('push '.length));
      this.pushes.add(`${push.uid} ${push.client_msg_no}`);
    });
    await eventually(`node ${this.id} starts`, () => {
      assert.equal(this.process.exitCode ?? this.process.signalCode, null, `node ${this.id} has ended`);
      return this.cluster().catch(() => false);
    }, 120000);
  }

  async kill() {
    this.process?.kill('SIGKILL');
    await this.closed;
  }

  async stop() {
    this.process.kill('SIGTERM');
    const [code, signal] = await this.closed;
    // uvicorn raises the signal again after a clean shutdown.
    assert.ok(code === 0 || signal === 'SIGTERM', `node ${this.id} ended with ${code ?? signal}`);
  }

  async call(route, token, body, status = 200) {
    const [method, url] = route.split(' ');
    const answer = await fetch(`http://${this.env.CHAT_ADDR}${url}`, { method, body: JSON.stringify(body),
      headers: { authorization: `Bearer ${token}`, 'content-type': 'application/json', connection: 'close' } });
    const text = await answer.text();
    assert.equal(answer.status, status, `${route}: ${answer.status} ${text}`);
    return answer.ok ? JSON.parse(text) : text;
  }

  cluster() {
    return this.call('GET /admin/cluster', SECRET);
  }
}
