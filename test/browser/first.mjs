// The first minutes of a newcomer: opens the link that the server printed, signs in two people, they
// chat.  usage: node first.mjs URL          Ends with "N passed, N failed".
import { mkdir } from 'node:fs/promises';
import path from 'node:path';
import { fileURLToPath } from 'node:url';
import { withBrowser } from './browser.mjs';

const pictures = path.join(path.dirname(fileURLToPath(import.meta.url)), '..', '..', 'build', 'test', 'browser');
const PAGE_MS = 600000; // the page may still be under construction and then comes by itself

async function signIn(context, link, who) {
  const page = await context.newPage();
  await page.goto(link);
  await page.waitForSelector('#uid', { timeout: PAGE_MS });
  await page.fill('#uid', who);
  await page.click('form.login .primary');
  await page.waitForSelector('.link-line[data-state="online"]');
  return page;
}

async function say(page, text) {
  await page.fill('#compose', text);
  await page.press('#compose', 'Enter');
}

const sees = (page, text) => page.waitForSelector(`.message .text:text-is("${text}")`);

async function chat(context, link) {
  const [anna, ben] = [await signIn(context, link, 'anna'), await signIn(context, link, 'ben')];
  try {
    await anna.click('#new-chat');
    await anna.click('.tabs [data-mode="person"]');
    await anna.fill('#chat-id', 'ben');
    await anna.click('dialog .primary');
    await anna.waitForSelector('#thread-name:text-is("ben")');
    await say(anna, 'Hello Ben');
    await ben.click('.chat-row[data-key="1:anna"]');
    await sees(ben, 'Hello Ben');
    await say(ben, 'Hello Anna');
    await sees(anna, 'Hello Anna');
  } finally {
    await mkdir(pictures, { recursive: true });
    await anna.screenshot({ path: path.join(pictures, 'first-anna.png') });
    await ben.screenshot({ path: path.join(pictures, 'first-ben.png') });
  }
}

try {
  await withBrowser((context) => chat(context, process.argv[2]));
  console.log('ok      two people chat by the link that was printed\n1 passed, 0 failed');
} catch (error) {
  console.log(`FAILED  ${process.argv[2]}: ${error.stack ?? error}\n0 passed, 1 failed`);
  process.exitCode = 1;
}
