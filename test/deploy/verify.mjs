// Verifies a deployment through its nginx: two users chat, and the guest opens the console.
// usage: node verify.mjs NODES_ONLINE
import { withBrowser } from '../browser/browser.mjs';
import { startChat } from '../browser/chatdemo.mjs';

const online = Number(process.argv[2]);

async function guestSeesCluster(page) {
  await page.goto('http://127.0.0.1:15300/web');
  await page.fill('input[name=username]', 'guest');
  await page.fill('input[name=password]', 'guest');
  await page.press('input[name=password]', 'Enter');
  // The reloads take the session to the other nodes.
  for (let i = 0; i < 3; i++) {
    await page.waitForSelector(`.verdict:has-text("${online} of 3 nodes online · 64 of 64 slots served")`);
    await page.reload();
  }
}

async function signIn(context, uid) {
  const page = await context.newPage();
  await page.goto('http://127.0.0.1:15172/login');
  await page.fill('#uid', uid);
  await page.click('form.login .primary');
  await page.waitForSelector('.link-line[data-state="online"]');
  return page;
}

async function say(page, text) {
  await page.fill('#compose', text);
  await page.press('#compose', 'Enter');
}

const sees = (page, text) => page.waitForSelector(`.message .text:text-is("${text}")`);

async function usersChat(context) {
  const anna = await signIn(context, `anna${online}`);
  const ben = await signIn(context, `ben${online}`);
  await startChat(anna, 'person', `ben${online}`);
  await say(anna, 'Hello Ben');
  await ben.click(`.chat-row[data-key="1:anna${online}"]`);
  await sees(ben, 'Hello Ben');
  await say(ben, 'Hello Anna');
  await sees(anna, 'Hello Anna');
}

await withBrowser(async (context) => {
  try {
    await Promise.all([usersChat(context), guestSeesCluster(await context.newPage())]);
  } catch (error) {
    for (const page of context.pages()) console.error(page.url(), await page.innerText('body'));
    throw error;
  }
});
