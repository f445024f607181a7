// Builds one page with esbuild, into build/web/<page>/ of the repository (WEB_OUT overrides). The demo and the console share it.
import * as esbuild from 'esbuild';
import { createHash } from 'node:crypto';
import { cp, mkdir, readFile, readdir, rm, writeFile } from 'node:fs/promises';
import path from 'node:path';
import { fileURLToPath } from 'node:url';

const here = path.dirname(fileURLToPath(import.meta.url));
const out = process.env.WEB_OUT ?? path.join(here, '..', '..', 'build', 'web');

export const BUNDLE_OPTIONS = {
  bundle: true,
  minify: true,
  target: ['es2020', 'safari15'],
  charset: 'utf8',
  legalComments: 'none',
  metafile: true,
  logLevel: 'warning',
};

// The licence text a package ships, or what its package.json declares when it ships none.
async function licenceOf(root, name) {
  const folder = path.join(root, 'node_modules', name);
  const about = JSON.parse(await readFile(path.join(folder, 'package.json'), 'utf8'));
  const file = (await readdir(folder)).find((f) => /^licen[cs]e/i.test(f));
  const author = typeof about.author === 'object' ? about.author?.name : about.author;
  const text = file
    ? await readFile(path.join(folder, file), 'utf8')
    : `Licence declared by the package: ${about.license}. Author: ${author || 'not named'}.`;
  return `${about.name} ${about.version} (${about.license})\n\n${text.trim()}\n`;
}

function packagesOf(inputs) {
  const names = new Set();
  for (const input of inputs) {
    const found = /(?:^|\/)node_modules\/((?:@[^/]+\/)?[^/]+)\//.exec(input);
    if (found) names.add(found[1]);
  }
  return [...names].sort();
}

// The page names its files with their hash, so that caches may keep them and still notice an upgrade.
async function stamped(page, folder) {
  let text = await readFile(page, 'utf8');
  for (const file of ['app.js', 'app.css']) {
    const hash = createHash('sha256').update(await readFile(path.join(folder, file))).digest('hex');
    text = text.replace(`${file}"`, `${file}?v=${hash.slice(0, 12)}"`);
  }
  return text;
}

// `inputs` are the bundled modules of the package in `root`.
export async function writeLicences(to, root, inputs) {
  const licences = await Promise.all(packagesOf(inputs).map((name) => licenceOf(root, name)));
  await writeFile(path.join(to, 'licences.txt'), licences.join(`\n${'-'.repeat(78)}\n\n`));
}

// Replaces the page's output folder, and returns its path. The options for esbuild must yield app.js and app.css, and their
// absWorkingDir is the folder of the page's package.
export async function buildPage(page, options) {
  const from = path.join(here, page);
  const to = path.resolve(out, page);
  await rm(to, { recursive: true, force: true });
  await mkdir(to, { recursive: true });
  const { metafile } = await esbuild.build({ ...BUNDLE_OPTIONS, ...options, outdir: to });
  await cp(path.join(from, 'favicon.svg'), path.join(to, 'favicon.svg'));
  await writeFile(path.join(to, 'index.html'), await stamped(path.join(from, 'index.html'), to));
  await writeLicences(to, options.absWorkingDir, Object.keys(metafile.inputs));
  for (const [file, about] of Object.entries(metafile.outputs))
    process.stdout.write(`${page}/${path.basename(file)} ${(about.bytes / 1024).toFixed(1)} KiB\n`);
  return to;
}
