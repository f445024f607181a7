// A headless Chromium that talks to nobody on its own.
import { mkdtemp, rm } from 'node:fs/promises';
import os from 'node:os';
import path from 'node:path';
import { chromium } from 'playwright-core';

const WAIT_MS = 45000;

// Runs `use` with a fresh browser context; its profile goes away with it.
export async function withBrowser(use) {
  const profile = await mkdtemp(path.join(os.tmpdir(), 'wkim-chromium-'));
  let context;
  try {
    context = await chromium.launchPersistentContext(profile, {
      executablePath: process.env.CHROMIUM ?? '/usr/bin/chromium',
      headless: true,
      viewport: { width: 1180, height: 760 },
      locale: 'en-US',
      args: ['--no-sandbox', '--disable-gpu', '--disable-quic', '--no-first-run',
        '--disable-background-networking', '--disable-component-update', '--disable-sync',
        '--disable-renderer-backgrounding', '--disable-backgrounding-occluded-windows'],
    });
    context.setDefaultTimeout(WAIT_MS);
    return await use(context);
  } finally {
    await context?.close();
    await rm(profile, { recursive: true, force: true, maxRetries: 10 }); // its helper processes may still write
  }
}
