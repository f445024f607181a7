// Bundles the pages: `npm run build` writes build/web/<page>/ of the repository (WEB_OUT overrides).
import * as esbuild from 'esbuild';
import { createHash } from 'node:crypto';
import { cp, mkdir, readdir, readFile, rm, writeFile } from 'node:fs/promises';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { gzipSync } from 'node:zlib';
import { finishPage, writeLicences } from './finish.mjs';

const here = path.dirname(fileURLToPath(import.meta.url));
const adapter = path.join(here, '../../bindings/typescript/src');
const out = process.env.WEB_OUT ?? path.join(here, '..', '..', 'build', 'web');

// The service worker names the files that index.html names, each with its hash.
async function buildWorker(from, to) {
  const hash = (bytes) => createHash('sha256').update(bytes).digest('base64');
  const page = await readFile(path.join(to, 'index.html'), 'utf8');
  const files = { './': `sha256-${hash(page)}` };
  for (const [, file] of page.matchAll(/(?:src|href)="([^"]+)"/g)) files[file] = `sha256-${hash(await readFile(path.join(to, file.split('?')[0])))}`;
  await esbuild.build({ entryPoints: [path.join(from, 'worker.ts')], bundle: true, target: 'es2020', logLevel: 'warning', outdir: to,
    define: { FILES: JSON.stringify(files), VERSION: JSON.stringify(hash(JSON.stringify(files))) } });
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
  absWorkingDir: here,
  alias: { 'wkim-client': path.join(adapter, 'index.ts'), 'wkim-client/cache': path.join(adapter, 'cache/index.ts'),
    'wkim-client/indexeddb': path.join(adapter, 'cache/indexeddb.ts') },
  plugins: [emojiPicker, onlyAes],
  assetNames: 'emoji-[hash]',
  bundle: true,
  minify: true,
  // The SDK writes message contents to the console.
  drop: ['console', 'debugger'],
  target: ['es2020', 'safari15'],
  charset: 'utf8',
  legalComments: 'none',
  metafile: true,
  logLevel: 'warning',
};

const nodeSettings = {
  name: 'settings',
  setup: (build) => build.onResolve({ filter: /^wkim-config$/ }, () => ({ path: './config.js', external: true })),
};

// <wkim-chat> lies inside the demo's folder, so whatever installs the demo installs it too. The server lets browsers keep a file
// for good if its name has a hyphen, and sends NAME.gz to those that take it.
async function buildElement(from, to) {
  const options = { ...common, format: 'esm', outdir: to };
  await esbuild.build({ ...options, entryPoints: [path.join(from, 'embed/embed.ts')] });
  const { metafile } = await esbuild.build({ ...options, plugins: [...common.plugins, nodeSettings], splitting: true, entryNames: '[name]-[hash]',
    entryPoints: [path.join(from, 'embed/frame.ts'), path.join(from, 'app.css')] });
  const built = await readdir(to);
  const page = await readFile(path.join(from, 'embed/frame.html'), 'utf8');
  await writeFile(path.join(to, 'frame.html'), page.replace(/"(frame|app)(\.js|\.css)"/g,
    (_, name, ending) => `"${built.find((file) => file.startsWith(`${name}-`) && file.endsWith(ending))}"`));
  await writeLicences(to, here, Object.keys(metafile.inputs));
  for (const file of await readdir(to)) await writeFile(path.join(to, `${file}.gz`), gzipSync(await readFile(path.join(to, file)), { level: 9 }));
}

async function buildPage(page) {
  const from = path.join(here, page);
  const to = path.join(out, page);
  await rm(to, { recursive: true, force: true });
  await mkdir(to, { recursive: true });
  const result = await esbuild.build({ ...common, entryPoints: [path.join(from, 'app.js'), path.join(from, 'app.css')], format: 'iife', outdir: to });
  await buildElement(from, path.join(to, 'chat'));
  await cp(path.join(from, 'favicon.svg'), path.join(to, 'favicon.svg'));
  await finishPage(path.join(from, 'index.html'), to, here, Object.keys(result.metafile.inputs));
  await buildWorker(from, to);
  for (const [file, about] of Object.entries(result.metafile.outputs))
    process.stdout.write(`${page}/${path.basename(file)} ${(about.bytes / 1024).toFixed(1)} KiB\n`);
}

await buildPage('chatdemo');
