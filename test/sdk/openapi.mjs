// /docs/openapi.json under published tools: a validator, and a client made by a generator.
import assert from 'node:assert/strict';
import { execFile } from 'node:child_process';
import { mkdir, writeFile } from 'node:fs/promises';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { build } from 'esbuild';
import { program, test } from './suite.mjs';

const here = path.dirname(fileURLToPath(import.meta.url));
const bin = path.join(here, 'node_modules', '.bin');

export async function run(command, args, env = {}) {
  const done = await promisify(execFile)(command, args, { env: { ...process.env, ...env } })
    .catch((error) => assert.fail(`${error.stdout}${error.stderr}`));
  return done.stdout;
}

export async function typeCheck(folder, client, api) {
  await writeFile(path.join(folder, 'tsconfig.json'), JSON.stringify({ files: [client], compilerOptions: {
    strict: true, noEmit: true, skipLibCheck: true, types: [], target: 'es2022', lib: ['es2022', 'dom'],
    module: 'preserve', paths: { 'wkim-api': [api] } } }));
  await run(path.join(bin, 'tsc'), ['-p', folder]);
}

export async function openapiTests(server, built) {
  const folder = path.join(built, 'openapi');
  const file = (name) => path.join(folder, name);
  const client = path.join(here, 'openapi_client.ts');

  await mkdir(folder, { recursive: true });
  await test('openapi: valid for openapi-spec-validator', async () => {
    const answer = await fetch(`${server.api}/docs/openapi.json`);
    await writeFile(file('openapi.json'), await answer.text());
    await run('python3', ['-m', 'openapi_spec_validator', file('openapi.json')], { PYTHONPATH: path.join(built, 'python') });
  });
  await test('openapi: a program fits the types that openapi-typescript makes', async () => {
    await run(path.join(bin, 'openapi-typescript'), [file('openapi.json'), '-o', file('api.ts')]);
    await typeCheck(folder, client, './api.ts');
  });
  await build({ entryPoints: [client], outfile: file('client.mjs'), bundle: true, format: 'esm', logLevel: 'error' });
  await program('openapi', process.execPath, [file('client.mjs'), server.api]);
}
