// The packed adapter beside an app's own packages. Those are empty stand-ins, so no registry is needed.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { repository } from '../sdk/server.mjs';
import { summary, test } from '../sdk/suite.mjs';

const source = path.join(repository, 'bindings/typescript');
const folder = fs.mkdtempSync(path.join(os.tmpdir(), 'wkim-package-'));
const manifest = { ...JSON.parse(fs.readFileSync(path.join(source, 'package.json'))), scripts: undefined };

function makePackage(fields) {
  const place = fs.mkdtempSync(path.join(folder, 'package-'));
  fs.writeFileSync(path.join(place, 'package.json'), JSON.stringify(fields));
  return place;
}

try {
  const adapter = makePackage(manifest);
  fs.cpSync(path.join(source, 'dist'), path.join(adapter, 'dist'), { recursive: true });
  for (const own of [{ idb: '7.1.1', wukongimjssdk: '1.3.5' }, { wukongimjssdk: '1.4.0-beta.2' }]) {
    await test(`it installs and loads beside ${JSON.stringify(own)}`, () => {
      const options = { cwd: makePackage({ name: 'app', version: '1.0.0' }), stdio: 'pipe' };
      const packages = Object.entries(own).map(([name, version]) => makePackage({ name, version }));
      execFileSync('npm', ['install', '--offline', '--install-links', '--no-audit', '--cache', path.join(folder, 'cache'), ...packages, adapter], options);
      execFileSync(process.execPath, ['--input-type=module', '-e', `import 'wkim-client'; import { cache } from 'wkim-client/cache';
        import { indexedDb } from 'wkim-client/indexeddb'; cache(indexedDb());`], options);
    });
  }
  await test('its manifest, code and types name no package but the SDK', () => {
    const texts = fs.readdirSync(path.join(adapter, 'dist'), { recursive: true }).filter((name) => /\.[jt]s$/.test(name))
      .map((name) => fs.readFileSync(path.join(adapter, 'dist', name), 'utf8'));
    const imported = [...texts.join('\n').matchAll(/(?:^(?:import|export) (?:.* from )?|import\()['"]([^.'"][^'"]*)['"]/gm)].map(([, name]) => name);
    assert.deepEqual([...new Set(imported)], ['wukongimjssdk']);
    assert.deepEqual(Object.keys({ ...manifest.dependencies, ...manifest.peerDependencies }), ['wukongimjssdk']);
  });
} finally {
  fs.rmSync(folder, { recursive: true });
}
process.exit(summary());
