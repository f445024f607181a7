// The programs around the nodes: SeaweedFS, and the nginx and back-end of examples/app.
import assert from 'node:assert/strict';
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import { openSync } from 'node:fs';
import { mkdtemp, readFile, rm, writeFile } from 'node:fs/promises';
import os from 'node:os';
import path from 'node:path';
import { repository, sleep } from '../sdk/server.mjs';
import { eventually } from '../sdk/suite.mjs';

const example = path.join(repository, 'examples/app');
const weed = path.resolve(repository, process.env.S3_TOOLS ?? 'build/s3', 'bin/weed');

const answers = (url, status) => eventually(url,
  async () => await fetch(url).then((r) => r.status === status, () => false) || await sleep(200), 180000);

export class Site {
  url = 'http://127.0.0.1:8080';
  bucket = { publicUrl: 'http://127.0.0.1:8333', bucket: 'chat', accessKey: 'test', secretKey: 'test-secret' };
  children = [];

  static async make() {
    assert.equal(String(execFileSync('ip', ['route', 'show', 'default'])), '', 'run this inside test/network.sh');
    const site = Object.assign(new Site(), { folder: await mkdtemp(path.join(os.tmpdir(), 'wkim-app-')) });
    await site.write('app.key', 'a signing key of at least thirty-two bytes\n');
    return site;
  }

  write(name, text) {
    return writeFile(path.join(this.folder, name), text);
  }

  run(command, args, env, signal = 'SIGTERM') {
    const log = openSync(path.join(this.folder, 'output.txt'), 'a');
    const child = spawn(command, args, { cwd: this.folder, env: { ...process.env, ...env }, stdio: ['ignore', log, log] });
    process.once('exit', () => child.kill(signal));
    this.children.push({ child, signal, ended: once(child, 'exit') });
  }

  async startS3() {
    const { accessKey, secretKey, publicUrl } = this.bucket;
    await this.write('s3.json',
      JSON.stringify({ identities: [{ name: 'test', actions: ['Admin'], credentials: [{ accessKey, secretKey }] }] }));
    this.run(weed, ['server', '-dir=.', '-ip=127.0.0.1', '-ip.bind=127.0.0.1', '-s3', '-s3.config=s3.json',
      '-master.telemetry=false', '-master.volumeSizeLimitMB=64', '-volume.max=32', '-volume.port=8081'], {}, 'SIGKILL');
    await answers(`${publicUrl}/chat`, 403);
    assert.ok((await fetch('http://127.0.0.1:8888/buckets/chat/', { method: 'POST' })).ok);
  }

  async startFront(nodes) {
    const addresses = { 5172: (n) => n.options.demo.addr, 5200: (n) => new URL(n.ws).host, 5400: (n) => n.options.clientApi.addr };
    await this.write('nginx.conf', (await readFile(path.join(example, 'nginx.conf'), 'utf8'))
      .replace(/server 127.0.0.1:(\d+);/g, (_, port) => nodes.map((n) => `server ${addresses[port](n)};`).join(' ')));
    this.run('nginx', ['-p', '.', '-c', 'nginx.conf', '-g', 'daemon off;']);
    this.run(process.execPath, [path.join(example, 'backend.js')]);
    await answers(`${this.url}/app/`, 404);
  }

  // nginx avoids a node that has failed for ten seconds, or until this.
  reloadFront() {
    this.children.find(({ child }) => child.spawnfile === 'nginx').child.kill('SIGHUP');
  }

  async end() {
    for (const { child, signal } of this.children) child.kill(signal);
    await Promise.allSettled(this.children.map(({ ended }) => ended));
    await rm(this.folder, { recursive: true, force: true });
  }
}
