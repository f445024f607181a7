// Bundles the pages: `npm run build` writes build/web/<page>/ of the repository (WEB_OUT overrides).
import * as esbuild from 'esbuild';
import { createHash } from 'node:crypto';
import { cp, mkdir, readFile, rm } from 'node:fs/promises';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { finishPage } from './finish.mjs';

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

async function buildPage(page) {
  const from = path.join(here, page);
  const to = path.join(out, page);
  await rm(to, { recursive: true, force: true });
  await mkdir(to, { recursive: true });
  const result = await esbuild.build({
    absWorkingDir: here,
    entryPoints: [path.join(from, 'app.js'), path.join(from, 'app.css')],
    alias: { 'wkim-client': path.join(adapter, 'index.ts'), 'wkim-client/cache': path.join(adapter, 'cache/index.ts'),
      'wkim-client/indexeddb': path.join(adapter, 'cache/indexeddb.ts') },
    plugins: [emojiPicker],
    assetNames: 'emoji-[hash]',
    bundle: true,
    minify: true,
    // The SDK writes message contents to the console.
    drop: ['console', 'debugger'],
    format: 'iife',
    target: ['es2020', 'safari15'],
    charset: 'utf8',
    legalComments: 'none',
    metafile: true,
    logLevel: 'warning',
    outdir: to,
  });
  await cp(path.join(from, 'favicon.svg'), path.join(to, 'favicon.svg'));
  await finishPage(path.join(from, 'index.html'), to, here, Object.keys(result.metafile.inputs));
  await buildWorker(from, to);
  for (const [file, about] of Object.entries(result.metafile.outputs))
    process.stdout.write(`${page}/${path.basename(file)} ${(about.bytes / 1024).toFixed(1)} KiB\n`);
}

await buildPage('chatdemo');
