// Published client SDKs and our own codec against real servers; see README.
// usage: node run.mjs [js|edit|rpc|easy|easyjs|group|go|versions|grpc|defaults|openapi|generated]      SDK_BUILD: where run.sh put the programs
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { program, summary, withServer } from './suite.mjs';
import { easyJsTests } from './easyjs_tests.mjs';
import { editTests } from './edit_tests.mjs';
import { generatedTests } from './generated.mjs';
import { groupTests } from './group_tests.mjs';
import { openapiTests } from './openapi.mjs';
import { jsTalkTests, jsTests } from './js_tests.mjs';
import { rpcTests } from './rpc_tests.mjs';

const here = path.dirname(fileURLToPath(import.meta.url));
const built = process.env.SDK_BUILD ?? path.join(here, '..', '..', 'build', 'test', 'sdk');
const only = process.argv[2];
const suite = (name, title, options, body) =>
  (!only || only === name ? withServer(title, options, body) : null);
const compat = ['wukongim2'];
const env = (s) => ({ SDK_TCP: s.tcp, SDK_WS: s.ws, SDK_API: s.api });

await suite('js', 'JavaScript SDK', { compat }, (s) => jsTests(s, '1.0.4'));
await suite('js', 'JavaScript SDK, without tokens', { compat, tokenAuthOn: false }, (s) => jsTalkTests(s, 'open'));
await suite('rpc', 'JSON-RPC', { compat }, (s) => rpcTests(s, 'tokens'));
await suite('easyjs', 'Easy SDK for JavaScript', { compat }, easyJsTests);
await suite('easy', 'Easy SDK for Python', { compat },
  (s) => program('easy', 'python3', [path.join(here, 'easy.py')], { ...env(s), PYTHONPATH: path.join(built, 'python') }));
await suite('go', 'Go SDK', { compat }, (s) => program('go', path.join(built, 'gosdk'), [], env(s)));
for (const version of ['1.3.5', '1.4.0-beta.2']) {
  await suite('js', `JavaScript SDK ${version}`, { compat }, (s) => jsTests(s, version, version));
}
for (const [tag, options, version3] of [
  ['no setting', {}, ['android', 'ios']],
  ['wukongim2', { compat }, ['android', 'ios']],
  ['easySdk', { compat: ['easySdk'] }, ['android', 'ios', 'flutter']],
]) {
  const messageRetry = { interval: '2s', scanInterval: '1s' };
  await suite('group', `All SDKs in one group, ${tag}`, { messageRetry, ...options }, (s) => groupTests(s, tag, version3));
}
await suite('edit', 'Message editing, JavaScript SDK 1.4.0-beta.2', {}, editTests);
if (only === 'defaults') {
  await withServer('JavaScript SDK, only the dialect', null, (s) => jsTests(s, 'defaults'));
  await withServer('Go SDK, only the dialect', null, (s) => program('go defaults', path.join(built, 'gosdk'), [], env(s)));
}
for (const disableEncryption of [false, true]) {
  const how = disableEncryption ? 'plain' : 'sealed';
  for (const max of [5, 6]) {
    await suite('versions', `Versions up to ${max}, ${how}`, { disableEncryption, proto: { maxVersion: max } },
      async (s) => {
        for (let version = 0; version <= 6; version++) await s.token(`${how}-v${version}`, 0);
        await program('versions', path.join(built, 'versions'), [...s.tcp.split(':'), how, String(max)]);
      });
  }
}
await suite('openapi', 'The description of the HTTP API', { mode: 'debug' }, (s) => openapiTests(s, built));
if (only === 'generated') await generatedTests(built);
if (!only || only === 'grpc') {
  process.stdout.write('-- Webhooks to a grpcio server\n');
  await program('grpc', 'python3', [path.join(here, 'grpc_hook.py')], { PYTHONPATH: path.join(built, 'python') });
}
process.exit(summary());
