// Bundles the chat demo and <wkim-chat>: `npm run build` writes build/web/chatdemo/ of the repository (WEB_OUT overrides).
import * as esbuild from 'esbuild';
import { createHash } from 'node:crypto';
import { readdir, readFile, writeFile } from 'node:fs/promises';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { brotliCompressSync, gzipSync } from 'node:zlib';
import { BUNDLE_OPTIONS, buildPage, writeLicences } from './page.mjs';

const here = path.dirname(fileURLToPath(import.meta.url));
const adapter = path.join(here, '../../bindings/typescript/src');
// The pages of <wkim-chat>, and the files that its small scripts load when they need them.
const [PAGES, LAZY] = [['frame.html', 'service.html'], ['guests', 'push', 'refusal']];

const hash = (bytes) => `sha256-${createHash('sha256').update(bytes).digest('base64')}`;

// `files` and `fresh` are explained in worker.ts.
async function buildWorker(from, to, files, fresh) {
  await esbuild.build({ entryPoints: [path.join(from, 'worker.ts')], bundle: true, target: 'es2020', logLevel: 'warning', outdir: to,
    define: { FILES: JSON.stringify(files), FRESH: JSON.stringify(fresh), VERSION: JSON.stringify(hash(JSON.stringify(files))) } });
}

async function hashesOf(folder, files) {
  return Object.fromEntries(await Promise.all(files.map(async (file) => [file, hash(await readFile(path.join(folder, file.split('?')[0])))])));
}

// The demo's service worker keeps the files that index.html names.
async function buildDemoWorker(from, to) {
  const page = await readFile(path.join(to, 'index.html'), 'utf8');
  const named = [...page.matchAll(/(?:src|href)="([^"]+)"/g)].map(([, file]) => file);
  await buildWorker(from, to, { './': hash(page), ...await hashesOf(to, named) }, { './': './', 'index.html': './' });
}

// Copies the emoji picker's lists as files, and gives its database the `fetch` of emoji-list.ts.
const emojiPicker = {
  name: 'emoji',
  setup(build) {
    build.onLoad({ filter: /emoji-picker-element-data\/.*\/data\.json$/ }, async (file) => ({ contents: await readFile(file.path), loader: 'file' }));
    build.onLoad({ filter: /emoji-picker-element\/database\.js$/ }, async (file) => ({
      contents: `import { fetch } from ${JSON.stringify(path.join(here, 'chatdemo/emoji-list.ts'))};\n${await readFile(file.path, 'utf8')}` }));
  },
};

// The SDK imports all of crypto-js, and uses only AES with Base64.
const onlyAes = {
  name: 'aes',
  setup: (build) => build.onLoad({ filter: /crypto-js\/index\.js$/ }, () => ({ contents: "require('./aes'); module.exports = require('./core');" })),
};

const common = {
  ...BUNDLE_OPTIONS,
  absWorkingDir: here,
  alias: { 'wkim-client': path.join(adapter, 'index.ts'), 'wkim-client/cache': path.join(adapter, 'cache/index.ts'),
    'wkim-client/indexeddb': path.join(adapter, 'cache/indexeddb.ts') },
  plugins: [emojiPicker, onlyAes],
  assetNames: 'emoji-[hash]',
  // The SDK writes message contents to the console.
  drop: ['console', 'debugger'],
};

const nodeSettings = {
  name: 'settings',
  setup: (build) => build.onResolve({ filter: /^wkim-config$/ }, () => ({ path: './config.js', external: true })),
};

const builtAlready = (files) => ({
  name: 'built',
  setup: (build) => build.onResolve({ filter: new RegExp(`^\\./(${LAZY.join('|')})\\.js$`) }, ({ path: wanted }) =>
    ({ path: `./${files.find((file) => file.startsWith(`${path.basename(wanted, '.js')}-`))}`, external: true })),
});

// <wkim-chat> lies inside the demo's folder, so whatever installs the demo installs it too. The server lets browsers keep a file
// for good if its name has a hyphen, and sends NAME.br or NAME.gz to those that take it.
async function buildElement(from, to) {
  const options = { ...common, format: 'esm', outdir: to, plugins: [...common.plugins, nodeSettings] };
  const entryNames = '[name]-[hash]';
  const source = (name) => path.join(from, 'embed', name);
  // A badge's page counts its bytes and requests. So these files share no chunks, and neither do the ones that they load later.
  const small = { ...options, target: ['es2022', 'safari15'] };
  await esbuild.build({ ...small, entryNames, entryPoints: LAZY.map((name) => source(`${name}.ts`)) });
  small.plugins = [...small.plugins, builtAlready(await readdir(to))];
  // No other bundle sees these, and none is the key of a text.
  const mangleProps = new RegExp('^(dropsAnswers|hasLine|hasUser|isConfirmed|mayWatch|askSoon|members|known|doubt|refresh|isAwake|isReady|isOffline|recall|draw'
    + '|onMessage|renew|leave|hear|check|tryAgain|fail|report|line|next|frame|until|take|down|update|count|node|start|stop)$');
  await esbuild.build({ ...small, mangleProps, entryPoints: [source('embed.ts'), source('unread.ts')] });
  await esbuild.build({ ...small, entryNames, entryPoints: [source('service.ts')] });
  const { metafile } = await esbuild.build({ ...options, splitting: true, entryNames, entryPoints: [source('frame.ts'), path.join(from, 'app.css')] });
  const built = await readdir(to);
  for (const page of PAGES) {
    await writeFile(path.join(to, page), (await readFile(source(page), 'utf8')).replace(/"(frame|service|app)(\.js|\.css)"/g,
      (_, name, ending) => `"${built.find((file) => file.startsWith(`${name}-`) && file.endsWith(ending))}"`));
  }
  const pages = PAGES.flatMap((page) => ['', '?embedder=credentialless', '?embedder=require-corp'].map((query) => page + query));
  await buildWorker(from, to, { ...await hashesOf(to, [...pages, ...built.filter((file) => /-.*\.(js|css)$/.test(file))]), 'config.js': '' },
    Object.fromEntries([...pages, 'config.js'].map((file) => [file, file])));
  await writeLicences(to, here, Object.keys(metafile.inputs));
  for (const file of await readdir(to)) {
    const bytes = await readFile(path.join(to, file));
    await writeFile(path.join(to, `${file}.gz`), gzipSync(bytes, { level: 9 }));
    if (/\.(js|css)$/.test(file)) await writeFile(path.join(to, `${file}.br`), brotliCompressSync(bytes));
  }
}

async function buildDemo() {
  const from = path.join(here, 'chatdemo');
  const to = await buildPage('chatdemo', { ...common, entryPoints: [path.join(from, 'app.js'), path.join(from, 'app.css')], format: 'iife' });
  await buildElement(from, path.join(to, 'chat'));
  await buildDemoWorker(from, to);
}

await buildDemo();
