// Browser tests of the web pages: `npm ci && node run.mjs`.  Needs build/wkim-server, the built pages
// and a Chromium (CHROMIUM, /usr/bin/chromium).  Ends with "N passed, N failed".
import { mkdir } from 'node:fs/promises';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { backend } from './backend.mjs';
import { withBrowser } from './browser.mjs';
import { chatdemo } from './chatdemo.mjs';
import { compression } from './compression.mjs';
import { operator } from './console.mjs';
import { docs } from './docs.mjs';
import { doors } from './doors.mjs';
import { media } from './media.mjs';
import { demoServer } from './server.mjs';
import { show } from './show.mjs';
import { updates } from './updates.mjs';
import { writing } from './writing.mjs';

const pictures = path.join(path.dirname(fileURLToPath(import.meta.url)), '..', '..', 'build', 'test', 'browser');
const TEST_MS = 180000;
const FAILURES_MAX = 4;

function limited(promise) {
  let timer;
  const late = new Promise((_, fail) => {
    timer = setTimeout(() => fail(new Error(`not done after ${TEST_MS / 1000} s`)), TEST_MS);
  });
  return Promise.race([promise, late]).finally(() => clearTimeout(timer));
}

async function story(server, context, counts) {
  const world = { server, context, pictures, pages: {} };
  const files = { chatdemo, backend, doors, docs, console: operator, updates, writing, media, show, compression };
  for (const [name, test] of (process.env.ONLY?.split(' ') ?? Object.keys(files)).flatMap((file) => Object.entries(files[file]))) {
    // They build on each other: after some failures the rest would only wait for nothing.
    if (counts.failed >= FAILURES_MAX) {
      counts.failed++;
      console.log(`FAILED  ${name} (not run)`);
      continue;
    }
    const from = Date.now();
    try {
      await limited(test(world));
      counts.passed++;
      console.log(`ok      ${name} (${((Date.now() - from) / 1000).toFixed(1)} s)`);
    } catch (error) {
      counts.failed++;
      console.log(`FAILED  ${name}\n        ${String(error.stack ?? error).split('\n').slice(0, 12).join('\n        ')}`);
      for (const [who, page] of Object.entries(world.pages))
        await page.screenshot({ path: path.join(pictures, `failed-${name}-${who}.png`) }).catch(() => {});
    }
  }
}

async function main() {
  const counts = { passed: 0, failed: 0 };
  const server = await demoServer({ customerService: { visitorsOn: true } });
  try {
    await mkdir(pictures, { recursive: true });
    await server.start();
    await withBrowser((context) => story(server, context, counts));
  } catch (error) {
    counts.failed++;
    console.log(`FAILED  ${error.message}`);
  } finally {
    const how = await server.stop();
    if (how !== null && how !== 0) {
      counts.failed++;
      console.log(`FAILED  the server ended with ${how}:\n${await server.tail()}`);
    }
    await server.end();
  }
  console.log(`${counts.passed} passed, ${counts.failed} failed`);
  process.exitCode = counts.failed || counts.passed === 0 ? 1 : 0;
}

await main();
