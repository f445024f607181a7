// The main path of <wkim-chat>, and a change of its user, in an installed Firefox (FIREFOX, default /usr/bin/firefox-esr), which is driven through WebDriver BiDi.
import { firefox } from 'playwright-core';
import { summary, test } from '../sdk/suite.mjs';
import { Host } from './host.mjs';
import { changeOfUser, mainPath } from './visit.mjs';

const host = await Host.start();
let browser;
try {
  // A frame's storage is partitioned, as users have it. The frame shares its page's process, because WebDriver's clicks reach no other.
  browser = await firefox.launch({ channel: 'moz-firefox', executablePath: process.env.FIREFOX ?? '/usr/bin/firefox-esr',
    firefoxUserPrefs: { 'network.cookie.cookieBehavior': 5, 'fission.webContentIsolationStrategy': 0 } });
  const context = await browser.newContext({ viewport: { width: 1180, height: 760 } });
  context.setDefaultTimeout(45000);
  for (const site of ['same', 'other']) {
    await test(`Firefox ${browser.version()}: the main path on the ${site} site`, () => mainPath({ context, host }, host[site], site));
  }
  for (const how of ['another cookie at the next visit', 'signOut()']) {
    await test(`nothing of the previous user remains in partitioned storage after ${how}`, () => changeOfUser({ context, host }, host.other, how));
  }
} finally {
  await browser?.close();
  await host.end();
}
process.exit(summary());
