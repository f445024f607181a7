// The Java and TypeScript clients that openapi-generator makes, against a real server.  Java's is in examples/spring.
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { createHmac } from 'node:crypto';
import { cp, readFile, rm, writeFile } from 'node:fs/promises';
import path from 'node:path';
import { build } from 'esbuild';
import { run, typeCheck } from './openapi.mjs';
import { freePorts, repository } from './server.mjs';
import { eventually, test, withServer } from './suite.mjs';

const TOKEN = 'change-me';
const SECRET = 'change-me-too';
const SHORT_LIVED = { JAVA_TOOL_OPTIONS: '-XX:TieredStopAtLevel=1 -XX:+UseSerialGC' };

async function api(server, route, body) {
  const response = await fetch(server.api + route, { method: 'POST', headers: { token: TOKEN }, body: JSON.stringify(body) });
  assert.equal(response.status, 200);
  return response.json();
}

const stored = async (server, uid) =>
  (await api(server, '/channel/messagesync', { login_uid: 'shop', channel_id: uid, channel_type: 1 })).messages;

async function typescript(server, folder, maven) {
  const file = (name) => path.join(folder, name);
  const source = path.join(repository, 'test/sdk/generated_client.ts');
  const [, version] = /generator-maven-plugin<.*\s*<version>(.*)</.exec(await readFile(file('pom.xml'), 'utf8'));
  await maven('dependency:copy', `-Dartifact=org.openapitools:openapi-generator-cli:${version}`);
  await run('java', ['-jar', file(`target/dependency/openapi-generator-cli-${version}.jar`), 'generate',
    '-i', file('openapi.json'), '-g', 'typescript-fetch', '-o', file('ts')], SHORT_LIVED);
  await typeCheck(folder, source, './ts/index.ts');
  await build({ entryPoints: [source], outfile: file('client.mjs'), bundle: true, format: 'esm',
    tsconfig: file('tsconfig.json'), logLevel: 'error' });
  const client = (await import(file('client.mjs'))).backend(server.api, TOKEN);

  await test('TypeScript: sends bytes and pages through them with exact ids', async () => {
    const sent = [];
    for (let i = 0; i < 5; i++) {
      const payload = Buffer.from([0, 255, i]).toString('base64');
      sent.push([await client.send('tom', payload), payload]);
    }
    assert.deepEqual((await client.history('tom')).map((m) => [m.messageIdstr, m.payload]), sent);
    assert.deepEqual((await stored(server, 'tom')).map((m) => [m.message_idstr, m.payload]), sent);
  });
  await test('TypeScript: keeps the content of a change', async () => {
    assert.ok((await client.copy()).some((change) => change.key?.message_seq === '1' && change.data.payload === 'AP8A'));
  });
  await test('TypeScript: reads errors', async () => {
    assert.equal((await client.send('a#b', 'aGk=')).status, 400);
    assert.match((await client.send('tom', '!')).msg, /base64/);
    assert.equal((await client.find('tom', 'unknown')).status, 404);
  });
}

async function java(server, base) {
  const send = (uid, key) => fetch(`${base}/chats/${encodeURIComponent(uid)}`, { method: 'POST', body: new URLSearchParams({ key, text: `你好 ${key}` }) });

  await test('Java: sends, and pages through the history with exact ids', async () => {
    const sent = [], lines = [];
    for (let i = 0; i < 45; i++) sent.push([await (await send('anna', i)).text(), `你好 ${i}`]);
    for (const more of [true, true, false]) {
      const page = await (await fetch(`${base}/chats/anna?after=${lines.at(-1)?.seq ?? 0}`)).json();
      assert.equal(page.more, more);
      lines.push(...page.lines);
    }
    assert.deepEqual(lines.map((line) => [line.id, JSON.parse(line.payload).content]), sent);
  });
  await test('Java: reads an error', async () => {
    const response = await send('a#b', 'k');
    assert.equal(response.status, 400);
    assert.match((await response.json()).error, /channel|id/i);
  });
  await test('Java: answers a signed webhook once, and no other', async () => {
    await api(server, '/message/send', { from_uid: 'ben', channel_id: 'shop', channel_type: 1, payload: 'aGk=' });
    await eventually('the confirmation', async () => (await stored(server, 'ben')).length === 2);
    const [asked, answer] = await stored(server, 'ben');
    assert.equal(answer.client_msg_no, `re-${asked.message_idstr}`);
    const body = JSON.stringify([{ ...asked, channel_id: 'shop', message_id: 7 }]);
    for (const [header, secret, status, count] of [['X-Other', SECRET, 401, 2], ['X-WK-Signature', 'guess', 401, 2],
      ['X-WK-Signature-Next', SECRET, 200, 3], ['X-WK-Signature', SECRET, 200, 3]]) {
      const headers = { [header]: `sha256=${createHmac('sha256', secret).update(body).digest('hex')}` };
      const response = await fetch(`${base}/webhook?event=msg.notify`, { method: 'POST', headers, body });
      assert.deepEqual([response.status, (await stored(server, 'ben')).length], [status, count]);
    }
  });
}

export async function generatedTests(built) {
  const folder = path.join(built, 'generated');
  const maven = (...args) => run('mvn', ['-q', '-B', '-f', folder, ...args], SHORT_LIVED);
  const [port] = await freePorts(1);
  const base = `http://127.0.0.1:${port}`;
  const options = { mode: 'debug', managerToken: TOKEN, feed: { on: true },
    webhook: { httpAddr: `${base}/webhook`, secret: SECRET } };

  await withServer('Clients of openapi-generator', options, async (server) => {
    await rm(folder, { recursive: true, force: true });
    for (const name of ['pom.xml', 'src'])
      await cp(path.join(repository, 'examples/spring', name), path.join(folder, name), { recursive: true });
    await writeFile(path.join(folder, 'openapi.json'), await (await fetch(`${server.api}/docs/openapi.json`)).text());
    await maven('-Plint', 'package');
    const app = spawn('java', ['-jar', path.join(folder, 'target/backend-1.jar'), `--server.port=${port}`,
      '--logging.level.root=warn', '--spring.main.banner-mode=off'],
      { env: { ...process.env, ...SHORT_LIVED, WKIM_URL: server.api, WKIM_TOKEN: TOKEN, WKIM_SECRET: SECRET }, stdio: 'inherit' });
    try {
      await eventually('the start of Spring Boot', () => fetch(base).catch(() => false), 180000);
      await java(server, base);
      await typescript(server, folder, maven);
    } finally {
      app.kill();
    }
  });
}
