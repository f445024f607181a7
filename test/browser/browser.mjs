// A headless browser that talks to nobody on its own. WKIM_BROWSER chooses it: chromium, which is the default, firefox or webkit.
import { mkdir, mkdtemp, rm, writeFile } from 'node:fs/promises';
import os from 'node:os';
import path from 'node:path';
import { chromium, firefox } from 'playwright-core';
import { test } from '../sdk/suite.mjs';
import { withWebKit } from './webdriver.mjs';

const WAIT_MS = 45000;
const VIEWPORT = { width: 1180, height: 760 };
// The address bar's pop-ups are web pages that each window loads, which takes about two seconds of CPU time.
// Another --disable-features flag would replace Playwright's, so the profile turns them off. "@2" means "disabled".
const LOCAL_STATE = { browser: { enabled_labs_experiments: ['webui-omnibox-popup@2', 'webui-omnibox-aim-popup@2'] } };
export const BROWSER = process.env.WKIM_BROWSER ?? 'chromium';

export async function withChromium(use, preferences) {
  const profile = await mkdtemp(path.join(os.tmpdir(), 'wkim-chromium-'));
  let context;
  try {
    await writeFile(path.join(profile, 'Local State'), JSON.stringify(LOCAL_STATE));
    if (preferences) {
      await mkdir(path.join(profile, 'Default'));
      await writeFile(path.join(profile, 'Default/Preferences'), JSON.stringify(preferences));
    }
    context = await chromium.launchPersistentContext(profile, {
      executablePath: process.env.CHROMIUM ?? '/usr/bin/chromium',
      headless: true,
      viewport: VIEWPORT,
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

// Playwright sends each context a command for emulated media that Firefox ESR lacks, and has no option to leave it out.
// The tests emulate only reduced motion, which a preference gives.
function omitEmulatedMedia(browser) {
  const sessions = Object.getPrototypeOf(browser._connection.toImpl(browser)._browserSession);
  const { send } = sessions;
  sessions.send = function sendKnown(method, ...rest) {
    return method === 'emulation.setMediaFeaturesOverride' ? Promise.resolve({}) : send.call(this, method, ...rest);
  };
}

// An installed Firefox, which is driven through WebDriver BiDi. A frame's storage is partitioned, as users have it.
// The frame shares its page's process, because WebDriver's clicks reach no other.
export async function withFirefox(use, preferences) {
  const browser = await firefox.launch({ channel: 'moz-firefox', executablePath: process.env.FIREFOX ?? '/usr/bin/firefox-esr',
    firefoxUserPrefs: { 'network.cookie.cookieBehavior': 5, 'fission.webContentIsolationStrategy': 0, 'ui.prefersReducedMotion': 1, ...preferences } });
  try {
    omitEmulatedMedia(browser);
    const context = await browser.newContext({ viewport: VIEWPORT });
    context.setDefaultTimeout(WAIT_MS);
    return await use(context);
  } finally {
    await browser.close();
  }
}

// Runs `use` with a fresh browser context; its profile goes away with it.
export const withBrowser = { chromium: withChromium, firefox: withFirefox, webkit: withWebKit }[BROWSER];
if (!withBrowser) throw new Error(`WKIM_BROWSER must be chromium, firefox or webkit, not ${BROWSER}`);

/** Marks a case that these browsers' drivers cannot run, because they lack `what`. */
export const notIn = (browsers, what, body) => Object.assign(body, browsers.includes(BROWSER) && { lacks: what });

/** ONLY=word runs the cases with that word in their name. */
export async function runCases(cases) {
  for (const [name, body] of Object.entries(cases)) {
    if (!new RegExp(process.env.ONLY ?? '').test(name)) continue;
    if (body.lacks) console.log(`       not for ${BROWSER}, whose driver lacks ${body.lacks}: ${name}`);
    else await test(name, body);
  }
}
