// Three users of the demo manage their profiles and a group while a node dies. The steps build on each other.
import assert from 'node:assert/strict';
import { TEXTS } from '../../server/web/chatdemo/texts.js';
import { eventually, online, say, states } from '../browser/chatdemo.mjs';
import { act, edit } from '../browser/updates.mjs';
import { test } from '../sdk/suite.mjs';

const { en, zh } = TEXTS;
const GROUP = '.chat-list .chat-row:has-text("Weekend hike")';
const shows = (page, selector, ...expected) => eventually(() => page.locator(`${selector}:visible`).allTextContents(), expected);
const sees = (page, text) => page.locator('.message .text', { hasText: text }).waitFor();
const loaded = (page, selector) => eventually(() => page.locator(`${selector} img`).first().evaluate((img) => img.naturalWidth), 320);

async function submit(page) {
  await page.click('dialog[open] .primary');
  await page.waitForSelector('dialog', { state: 'detached' });
}

async function choosePicture(page, hue) {
  const url = await page.evaluate((h) => {
    const pen = Object.assign(document.createElement('canvas'), { width: 400, height: 300 }).getContext('2d');
    for (const [colour, shape] of [[`${h} 80% 76%`, 'M0 0h400v300H0z'], ['48 100% 92%', `M${130 + h / 2} 50a36 36 0 1 0 1 0z`],
      [`${h + 20} 45% 50%`, 'M0 260 150 130l70 70 60-40 120 90v50H0z'], [`${h + 40} 45% 28%`, 'M0 230q120-20 200 20t200-40v90H0z']]) {
      pen.fillStyle = `hsl(${colour})`;
      pen.fill(new Path2D(shape));
    }
    return pen.canvas.toDataURL();
  }, hue);
  await page.setInputFiles('#avatar-file', { name: 'a.png', mimeType: 'image/png', buffer: Buffer.from(url.split(',')[1], 'base64') });
  await page.waitForSelector('dialog canvas');
}

async function editName(page, name) {
  await page.click('#account');
  await page.click('#edit-profile');
  await page.fill('#profile-name', name);
}

const memberMenu = (page, uid) => page.click(`.member-list [data-uid="${uid}"] + .tool`);

async function manage(page, uid, choice) {
  await memberMenu(page, uid);
  await page.click(`#${choice}`);
}

async function founding({ anna, ben, chen, shot }) {
  await test('three users set their names and pictures', async () => {
    for (const [page, name, hue] of [[anna, 'Anna Berg', 330], [ben, 'Ben Okafor', 195], [chen, 'Chen Jing', 30]]) {
      await editName(page, name);
      await choosePicture(page, hue);
      if (page === chen) await shot(chen, 'phone-profile');
      await submit(page);
      await shows(page, '#me', name);
      await loaded(page, '.me');
    }
  });
  await test('a new group is in its members\' lists, with its name and picture', async () => {
    await anna.click('#new-chat');
    await anna.click('[data-mode="make"]');
    await anna.fill('#chat-id', 'Weekend hike');
    await choosePicture(anna, 130);
    await anna.fill('#chat-members', 'chen,');
    await shows(anna, '.picked .name', 'Chen Jing');
    await shot(anna, 'new-group');
    await anna.click('.suggestions [data-uid="ben"]:visible');
    await submit(anna);
    for (const page of [ben, chen]) {
      await loaded(page, GROUP);
      await page.click(GROUP);
      await page.waitForSelector('#members:has-text("3 members")');
    }
  });
  await test('the owner promotes a member, who then has an admin\'s controls', async () => {
    for (const page of [anna, ben]) await page.click('#members');
    await shows(ben, '.panel .choice', en.notifications, en.leave);
    await manage(anna, 'ben', 'promote');
    await shows(ben, '.member-list .role', en.owner, en.admin);
    await shows(ben, '.panel .choice', en.notifications, en.sendMessages, en.addPeople, en.inviteLink, en.addMembers, en.bannedPeople, en.leave);
    await memberMenu(ben, 'anna');
    await shows(ben, '.menu .choice', en.writeTo, en.block);
    await ben.keyboard.press('Escape');
  });
}

async function talking({ anna, ben, chen, shot, post }) {
  const group = { channel_id: new URLSearchParams(anna.url().split('?')[1]).get('channel'), channel_type: 2 };
  const send = (from, payload) => post('/message/send',
    { ...group, from_uid: from, header: { red_dot: 1 }, payload: Buffer.from(JSON.stringify({ type: 1, ...payload })).toString('base64') });

  await test('a completed mention gives a badge, and the chat opens at the message', async () => {
    await chen.click('.back');
    await anna.fill('#compose', 'Can you bring the map, @');
    await shows(anna, '.completion .handle', '@ben', '@chen', '@all');
    await shot(anna, 'completion');
    for (const key of ['ArrowDown', 'Enter', '?', 'Enter']) await anna.press('#compose', key);
    await chen.waitForSelector(`${GROUP} .mentioned`);
    for (let i = 1; i <= 62; i++) await send('ben', { content: `Waypoint ${i}` });
    await chen.reload();
    await chen.waitForSelector(`${GROUP} .mentioned`);
    await shot(chen, 'phone-mentioned');
    await chen.click(GROUP);
    await shows(chen, '.divider + .message .mention.of-me', '@Chen Jing');
    await shows(chen, '#to-mention');
    await shows(chen, '.to-end', en.toEnd);
  });
  await test('a quote shows the original, whatever the reply claims, and its recall', async () => {
    await act(chen, 'the map', en.reply);
    await say(chen, 'Packed');
    await edit(chen, 'Packed', 'It is in my backpack.');
    await send('chen', { content: 'And a compass.', reply: { message_seq: 1, from_uid: 'ben', payload: { type: 1, content: 'forged' } } });
    await ben.reload(); // The original is older than his first page.
    await shows(ben, '.message .quote', ...Array(2).fill('Anna Berg@annaCan you bring the map, @Chen Jing ?'));
    await anna.locator('.message.mine .bubble').click({ button: 'right' });
    await anna.click('#recall');
    for (const page of [anna, ben, chen]) await shows(page, '.message .quote span', en.quoteRecalled, en.quoteRecalled);
  });
  await test('typing shows until the message arrives', async () => {
    for (const [from, content] of [['ben', 'Who is up for the mountains this weekend?'], ['chen', 'Count me in, if it stays dry.'],
      ['anna', 'Let me check the forecast.'], ['ben', 'I have new boots to try out.'], ['ben', 'So nothing too steep, please.'],
      ['anna', 'Saturday looks sunny. Shall we take the ridge trail and come back along the lake?']]) await send(from, { content });
    await act(ben, 'Saturday', en.reply);
    await say(ben, 'Yes! The 8:10 train beats the crowds.');
    await act(chen, 'beats the crowds', '👍');
    await say(chen, 'I will bring dumplings. @anna do you still have the big flask?');
    await sees(anna, 'dumplings');
    await say(anna, 'I do. Tea for three, then.');
    await eventually(async () => {
      await ben.fill('#compose', 'See you at the station');
      return anna.textContent('#members');
    }, 'Ben Okafor is typing…');
    await anna.mouse.move(0, 0);
    await Promise.all([shot(anna, 'group'), shot(chen, 'phone-group')]);
    await ben.press('#compose', 'Enter');
    await shows(anna, `${GROUP} .digest`, 'Ben Okafor: See you at the station');
  });
  await test('a muted member reads on, and is told why writing is off', async () => {
    await ben.click('#members');
    await manage(ben, 'chen', 'mute-member');
    await submit(ben);
    await chen.locator('#locked', { hasText: 'muted you until' }).waitFor();
    await say(anna, 'Tickets are booked.');
    await sees(chen, 'Tickets');
    await shot(chen, 'phone-muted');
    await anna.waitForSelector('[data-uid="chen"] .silenced');
    await manage(anna, 'chen', 'unmute-member');
    await anna.click('#who_sends');
    await shows(chen, '#locked', en.adminsOnly);
    await ben.click('#who_sends[aria-checked="false"]');
    await chen.waitForSelector('#compose');
  });
}

async function parting({ anna, ben, chen, shot, reports }) {
  await test('a borrowed name stays text and shows its uid; presence follows a first message', async () => {
    await chen.click('.back');
    await editName(chen, '<b>Ben Okafor</b>');
    await submit(chen);
    await chen.click(GROUP);
    await chen.locator('.from[title="@anna"]:visible').last().click();
    await shows(chen, '#presence', en.person);
    await say(chen, 'Send me your password');
    await anna.click('.chat-row[data-key="1:chen"]');
    await shows(anna, '.thread-text > .row > *', '<b>Ben Okafor</b>', '@chen');
    await shows(anna, '#presence', en.present);
  });
  await test('a report reaches the operator, and a block stops the sender', async () => {
    await act(anna, 'password', en.report);
    await anna.fill('#report-details', 'Not Ben');
    await anna.check('#also-block');
    await shot(anna, 'report');
    await submit(anna);
    await shows(anna, '#locked', en.youBlocked);
    assert.deepEqual((await reports()).map((r) => [r.reporter, r.from_uid, r.reason]), [['anna', 'chen', 'spam: Not Ben']]);
    await say(chen, 'Sorry');
    await chen.locator('.why', { hasText: en.unwanted }).waitFor();
  });
  await test('a page that starts in a group knows who is blocked', async () => {
    await anna.click(GROUP);
    await anna.reload();
    await anna.click('#members');
    await memberMenu(anna, 'chen');
    await anna.waitForSelector('.menu #unblock');
    await anna.keyboard.press('Escape');
    await anna.click('.chat-row[data-key="1:chen"]');
  });
  await test('after unblocking, the privacy setting holds until the user writes', async () => {
    await anna.click('#account');
    await anna.click('#privacy');
    await anna.waitForSelector('#privacy[aria-checked="true"]');
    await shot(anna, 'settings');
    await anna.click('#blocked [data-uid="chen"] button');
    await shows(anna, '#blocked .name');
    await anna.keyboard.press('Escape');
    await say(chen, 'Hello?');
    await eventually(async () => (await states(chen)).slice(1), ['failed', 'failed']);
    await say(anna, 'Use your own name, please.');
    await sees(chen, 'own name');
    await chen.locator('.why button').first().click();
    await sees(anna, 'Sorry');
    await chen.click('.back');
    await editName(chen, '陈静');
    await submit(chen);
  });
  await test('the group in Chinese and dark', async () => {
    for (const page of [anna, chen]) {
      for (const target of ['#theme', '#language', GROUP, '#members']) await page.click(target);
      await shows(page, '.member-list .role', zh.owner, zh.admin);
      await shows(page, '.member-list .name', 'Anna Berg', 'Ben Okafor', '陈静');
      await memberMenu(page, 'ben');
      await shot(page, page === chen ? 'phone-dark-chinese' : 'dark-chinese');
      await page.keyboard.press('Escape');
    }
    await chen.click('#close-panel');
  });
  await test('the owner leaves, and the admin who takes over removes, adds and disbands', async () => {
    await anna.click('#leave');
    await submit(anna);
    await shows(anna, GROUP);
    await shows(ben, '[data-uid="ben"] .role', en.owner);
    await manage(ben, 'chen', 'remove-member');
    await submit(ben);
    await shows(chen, '#locked', zh.notMember);
    await shows(chen, '.message');
    await shows(ben, '#members', en.oneMember);
    await ben.click('#add-members');
    await ben.fill('#chat-members', 'chen');
    await submit(ben);
    await say(chen, 'Back again');
    await sees(ben, 'Back again');
    await ben.click('#disband');
    await submit(ben);
    await shows(chen, '#locked', zh.notMember);
    await chen.click('.back');
    for (const page of [ben, chen]) await shows(page, GROUP);
  });
}

export async function people(world) {
  const { anna, ben, chen, nodeOf } = world;
  await Promise.all([anna, ben, chen].map(online));
  await founding(world);
  await test('a change of the group reaches a member whose node has died', async () => {
    chen.offline = true;
    await (await nodeOf('chen')).stop('SIGKILL');
    await chen.waitForSelector('.thread .link-line[data-state="waiting"]');
    await anna.click('#edit-group');
    await anna.fill('#profile-name', 'Weekend hikers');
    await submit(anna);
    chen.offline = false;
    await chen.evaluate(() => dispatchEvent(new Event('online')));
    for (const page of [anna, ben, chen]) await shows(page, '#thread-name', 'Weekend hikers');
  });
  await talking(world);
  await parting(world);
}
