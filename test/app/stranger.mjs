// A stranger follows a link, joins, reads a pin and replies in a thread, in the demo; part of reading.mjs.
import assert from 'node:assert/strict';
import { TEXTS } from '../../server/web/chatdemo/texts.js';
import { eventually, say, texts } from '../browser/chatdemo.mjs';
import { act, search } from '../browser/updates.mjs';
import { test } from '../sdk/suite.mjs';

const { en, zh } = TEXTS;
const NAME = 'Alpine <b>club</b>';
const RULES = 'House rules: be kind, and keep <img src=x onerror=alert(1)> out of the huts.';
const QUESTION = 'Who comes along on Saturday?';
const DEVICES = { desktop: { width: 1180, height: 760 }, phone: { width: 390, height: 780 } };

const all = (page, selector) => page.locator(selector).allTextContents();
const click = async (page, ...targets) => { for (const target of targets) await page.click(target); };

export async function stranger({ server, newPage, signIn, accessible, shot }) {
  const { channel_id: id } = await server.post('/group/create', { login_uid: 'olga', name: NAME, uids: [], request_id: 'club' });
  const owner = await newPage(server.demo);
  const replies = [];
  let link;

  await test('an owner pins a message, hides the history and copies a link', async () => {
    await server.post('/profile/set', { uid: 'olga', name: 'Olga' });
    await signIn(owner, 'olga');
    await owner.goto(`${owner.url()}&channel=${id}&type=2`);
    for (const text of [RULES, 'An early remark']) await say(owner, text);
    await act(owner, 'House rules', en.pinMessage);
    await owner.waitForSelector('#pinned-bar');
    await server.post('/group/settings', { channel_id: id, channel_type: 2, history: 'all' });
    await click(owner, '#members', '#history[aria-checked="true"]');
    await owner.waitForSelector('#history[aria-checked="false"]');
    await owner.context().grantPermissions(['clipboard-read', 'clipboard-write']);
    await click(owner, '#invite-link', '#new-link', '#make-link', '#copy-link');
    await owner.getByText(en.copied).waitFor();
    link = await owner.evaluate(() => navigator.clipboard.readText());
    await accessible(owner, 'community-link');
    await owner.keyboard.press('Escape');
    await owner.click('#close-panel');
  });
  for (const [device, size] of Object.entries(DEVICES)) {
    await test(`${device}: a stranger follows the link, joins, reads the pin and replies in a thread`, async () => {
      const page = await newPage(link, size);
      const look = device === 'phone' ? accessible : shot; // axe-core is slow, and the markup is the same.
      const press = async (...keys) => { for (const key of keys) await page.keyboard.press(key); };
      await page.getByText(en.taglineInvited).waitFor();
      await signIn(page, `guest-${device}`, '#join');
      assert.deepEqual(await all(page, '#invite-name, #invite-about'), [NAME, en.historyJoined]);
      await look(page, `community-${device}-preview`);
      await press('Enter');
      await page.press('#pinned-bar:visible', 'Enter');
      await eventually(() => all(page, '.pin-list .text'), [RULES]);
      assert.deepEqual([await texts(page), page.url().includes('code='), await page.isVisible(`text=${en.unpinMessage}`)], [[], false, false]);
      await look(page, `community-${device}-pins`);
      await press('Escape');

      await say(owner, `${QUESTION} (${device})`);
      await page.press('.message[tabindex]', 'Enter');
      await page.press('#replyInThread', 'Enter');
      replies.push(`I do, <i>gladly</i>, says the ${device}`);
      await page.fill('#thread-compose', replies.at(-1));
      await press('Enter');
      await owner.click('.thread-line:last-child button');
      await eventually(() => all(owner, '.replies .text'), [`${QUESTION} (${device})`, replies.at(-1)]);
      await owner.fill('#thread-compose', 'We meet at eight.');
      await owner.press('#thread-compose', 'Enter');
      await eventually(() => all(page, '.replies .message .text'), [replies.at(-1), 'We meet at eight.']);
      await accessible(page, `community-${device}-thread`);
      await press('Escape');
      await eventually(() => all(page, '.message .text, .reply-count, .thread-line strong'), [`${QUESTION} (${device})`, '2 replies', 'Olga replied to']);
      assert.ok(await page.$eval('.message', (row) => row === document.activeElement));
      await eventually(async () => (await server.post('/conversations/unread', { uid: `guest-${device}` })).total, 0);
      await look(page, `community-${device}-chat`);
      await Promise.all([page.close(), owner.click('#close-thread')]);
    });
  }
  await test('a search hit opens its thread, and the list of pins unpins', async () => {
    await eventually(() => search(owner, 'desktop gladly'), [`guest-desktop: ${replies[0]}`]);
    await owner.click('.hit');
    await eventually(() => all(owner, '.replies .found .text'), [replies[0]]);
    await click(owner, '#close-thread', '#pinned-bar', `text=${en.unpinMessage}`);
    await owner.getByText(en.noPins).waitFor();
    await owner.keyboard.press('Escape');
    assert.equal(await owner.isVisible('#pinned-bar'), false);
  });
  await test('a mention in a thread has its own line, and the thread is marked until it is opened', async () => {
    const write = async (content, topic, mention) =>
      (await server.send('guest-desktop', id, 2, { type: 1, content, mention }, { wait: 1, topic })).data.message_seq;
    const topic = `re:${await write('The hut is booked out')}`;
    await write('@Olga may I book the other one?', topic, { uids: ['olga'] });
    await write('It is an hour further', topic);
    await eventually(() => all(owner, '.mention-line .said'), ['@Olga may I book the other one?']);
    await owner.waitForSelector('.thread-line:last-child:not(.mention-line)');
    await eventually(() => all(owner, '.new-replies:visible'), [en.newReplies]);
    await accessible(owner, 'community-mention');
    await owner.click('.mention-line button');
    await eventually(() => all(owner, '.new-replies:visible'), []);
    await owner.click('#close-thread');
  });
  await test('a replaced link says so, and one with approval leads to the owner', async () => {
    await click(owner, '#members', '#invite-link', '#new-link', '#approval', '#make-link');
    await owner.getByText(en.inviteAboutApproval).waitFor();
    const page = await newPage(link);
    await signIn(page, 'late');
    await eventually(() => page.textContent('#invite-error'), en.badInvite);
    await page.goto(await owner.inputValue('#invite-url'));
    await page.click('#language');
    await page.getByText(zh.askOwner).waitFor();
    await shot(page, 'community-approval');
    await click(page, '#language', '#ask-owner');
    assert.deepEqual([await page.textContent('#thread-name'), await page.inputValue('#compose')], ['Olga', en.askOwnerDraft.replace('{name}', NAME)]);
    await owner.click('#end-link');
    await owner.getByText(en.noLink).waitFor();
    await Promise.all([page.close(), owner.close()]);
  });
}
