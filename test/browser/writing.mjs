// Markdown, emoji, dates and kept sign-ins, on a server without a client API. The tests build on each other.
import assert from 'node:assert/strict';
import { TEXTS } from '../../server/web/chatdemo/texts.js';
import { eventually, online, picture, say, signIn, startChat, states, storedItems, texts } from './chatdemo.mjs';
import { demoServer } from './server.mjs';
import { act } from './updates.mjs';

const GROUP = 'Launch team';
const ROW = `.chat-row[data-key="2:${GROUP}"]`;
const last = (page, selector, read) => page.locator('.message').last().locator(selector).evaluateAll(read);
const words = (all) => all.map((el) => el.textContent);
const keptUsers = (page) => page.evaluate(() => Object.keys(localStorage).filter((key) => key.startsWith('wkim.kept') && JSON.parse(localStorage[key]).token)
  .map((key) => key.split(':').pop()).sort());

async function markdown({ server, ann, world }) {
  const write = async (content, more, fields) => {
    const before = (await texts(ann)).length;
    await server.send('ben', GROUP, 2, { type: 1, content, ...more }, fields);
    await eventually(async () => (await texts(ann)).length, before + 1);
  };
  await write('**Ready**, @ann? Not `@ann`.\n- one\n- ~~two~~', { mention: { uids: ['ann'] } });
  assert.deepEqual(await last(ann, '.text :is(strong, .mention, code, li, s)', words), ['Ready', '@ann', '@ann', 'two']);
  await eventually(() => ann.textContent(`${ROW} .digest`), 'ben: Ready, @ann? Not @ann. - one - two');
  await write('*See* <img src=x onerror=alert(1)> [run](javascript:alert(1)) ![pixel](/pixel.png) README.md https://example.org/a '
    + '[https://example.org](https://example.org.example.net/)');
  assert.match((await texts(ann)).at(-1), /^See <img src=x onerror=alert\(1\)> \[run\]\(javascript:alert\(1\)\) !\[pixel\]/);
  assert.deepEqual(await last(ann, '.text :is(a, img)', (all) => all.map((el) => [el.href, getComputedStyle(el, '::after').content])),
    [['https://example.org/a', 'none'], ['https://example.org.example.net/', '" (example.org.example.net)"']]);
  await picture(world, 'ann', 'markdown');
  for (const typed of ['¯\\_(ツ)_/¯', 'a  b\n\n\n    c &amp; snake_case_name', '[note]: https://example.org', 'Title\n---', '#', '>', '>5 kg', '2*3*4, 2**3**4',
    'in __init__.py', '**/*.pyc and **/*.log', 'k7*tree*42', `**${'long '.repeat(2001)}text**`]) {
    await write(typed);
    assert.equal((await texts(ann)).at(-1), typed);
  }
  await write('**Done.** In \\\\nas\\share\\_new, \\*not\\* here');
  assert.equal((await texts(ann)).at(-1), 'Done. In \\\\nas\\share\\_new, *not* here');
  const code = '# from Slack: obj.__init__(a*b*c)';
  await write(code, {}, { client_msg_no: 'import-1-2' });
  assert.equal((await texts(ann)).at(-1), code);
  await eventually(() => ann.textContent(`${ROW} .digest`), `ben: ${code}`);
}

async function emoji({ ann, world }) {
  const pick = async (query, character) => {
    await ann.waitForSelector('emoji-picker #search:focus');
    await ann.keyboard.type(query);
    await ann.locator('emoji-picker #search-results').getByText(character, { exact: true }).click();
    await ann.waitForSelector('emoji-picker', { state: 'hidden' }); // It reads its database before it reports the choice.
  };
  await ann.fill('#compose', 'Go !');
  await ann.press('#compose', 'ArrowLeft');
  await ann.click('#emoji');
  await pick('rocket', '🚀');
  await ann.keyboard.type(' now');
  await ann.keyboard.press('Enter');
  await eventually(async () => (await texts(ann)).at(-1), 'Go 🚀 now!');
  await act(ann, 'Go 🚀 now!', TEXTS.en.moreEmoji);
  await ann.locator('emoji-picker .favorites').getByText('🚀').waitFor();
  await picture(world, 'ann', 'emoji');
  await pick('unicorn', '🦄');
  await eventually(() => last(ann, '.reaction', words), ['🦄 1']);
}

async function years({ ann }) {
  const dates = () => ann.locator(`${ROW} time, .day`).allTextContents();
  const year = new Date().getFullYear();
  await ann.addInitScript(() => {
    const [Real, ahead] = [Date, 400 * 86_400_000];
    window.Date = class extends Real {
      constructor(...given) { super(...given.length ? given : [Real.now() + ahead]); }
      static now() { return Real.now() + ahead; }
    };
  });
  await ann.reload();
  await eventually(async () => (await dates()).map((text) => text.endsWith(`, ${year}`)), [true, true]);
}

async function newTabs({ server, context, ann, open }) {
  await ann.click('#sign-out');
  await eventually(async () => (await storedItems(ann)).includes(':ann:'), false);
  await signIn(ann, 'ann');
  const first = await open(server.demo);
  await first.fill('#uid', 'ben');
  await first.press('#uid', 'Enter');
  await first.click(ROW);
  await first.click('#emoji');
  await first.locator('emoji-picker .favorites').getByText('😂').waitFor();
  assert.doesNotMatch(await first.textContent('emoji-picker .favorites'), /🦄/, 'the choices of the user before');
  await first.keyboard.press('Escape');
  await eventually(async () => [(await storedItems(first)).includes(btoa('{"content":"Welcome","type":1}')),
    await first.evaluate(() => Boolean(navigator.serviceWorker.controller))], [true, true]);
  assert.deepEqual(await keptUsers(first), ['ben'], 'ann has a password, and has not asked to stay');
  const address = first.url().split('#')[0];
  await (await open(address)).waitForSelector('#uid'); // With a network, a second tab can be somebody else.
  await context.setOffline(true);
  const second = await open(address);
  await second.click(ROW);
  await eventually(async () => [await second.textContent('#me'), (await texts(second)).at(-1)], ['ben', 'Go 🚀 now!']);
  await second.click('#emoji');
  await second.locator('emoji-picker .favorites').getByText('😂').waitFor();
  await second.keyboard.press('Escape');
  await (await open(`${address}#/chat?uid=ann`)).waitForSelector('#uid');
  await second.click('#sign-out');
  await first.waitForSelector('#uid');
  await (await open(`${address}#/chat?uid=ben`)).waitForSelector('#uid');
  await eventually(async () => [await keptUsers(second), (await storedItems(second)).includes(':ben:')], [[], false]);
  await context.setOffline(false);
}

async function staying({ server, open }) {
  const first = await open(server.demo);
  await first.$eval('#stay', (box) => { box.checked = true; });
  await signIn(first, 'cem');
  const second = await open(server.demo);
  await online(second);
  assert.equal(await second.textContent('#me'), 'cem');
  const third = await open(server.demo);
  await eventually(() => third.textContent('.me .link-text'), TEXTS.en.tooManyConnections);
  await first.close();
  await online(third);
  await Promise.all([second.close(), third.close()]);
  const later = await open('about:blank');
  await later.clock.setFixedTime(Date.now() + 31 * 86_400_000);
  await later.goto(server.demo);
  await later.waitForSelector('#uid');
  assert.deepEqual(await keptUsers(later), []);
}

export const writing = {
  async blanks_markdown_emoji_years_and_new_tabs(world) {
    const context = await world.context.browser().newContext({ viewport: { width: 1180, height: 760 }, locale: 'en-US' });
    const server = await demoServer({ limits: { maxConnectionsPerUser: 2 } });
    const problems = [];
    const open = async (url) => {
      const page = await context.newPage();
      page.on('pageerror', (error) => problems.push(error.stack));
      page.on('console', (line) => /Content Security Policy/.test(line.text()) && problems.push(line.text()));
      page.on('request', (request) => new URL(request.url()).hostname === '127.0.0.1' || problems.push(request.url()));
      await page.goto(url);
      return page;
    };
    try {
      await server.start();
      const ann = world.pages.ann = await open(server.demo);
      await signIn(ann, 'ann');
      await startChat(ann, 'make', GROUP, 'ben');
      await say(ann, 'Welcome');
      // A message that is still being sent stays in the last row, where the checks below expect ben's.
      await eventually(async () => [await texts(ann), await states(ann)], [['Welcome'], ['sent']]);
      for (const part of [markdown, emoji, years, newTabs, staying]) await part({ server, context, ann, open, world });
      assert.deepEqual(problems, []);
    } finally {
      await context.close();
      await server.end();
    }
  },
};
