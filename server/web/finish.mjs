// The last step of building a page, shared by the demo and the console.
import { createHash } from 'node:crypto';
import { readFile, readdir, writeFile } from 'node:fs/promises';
import path from 'node:path';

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

// Writes index.html and licences.txt into `to`. `inputs` are the bundled modules of the package in `root`.
export async function finishPage(page, to, root, inputs) {
  await writeFile(path.join(to, 'index.html'), await stamped(page, to));
  await writeLicences(to, root, inputs);
}

export async function writeLicences(to, root, inputs) {
  const licences = await Promise.all(packagesOf(inputs).map((name) => licenceOf(root, name)));
  await writeFile(path.join(to, 'licences.txt'), licences.join(`\n${'-'.repeat(78)}\n\n`));
}
