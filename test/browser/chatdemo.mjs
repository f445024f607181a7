// The chat demo as two people use it. The tests run in this order and build on each other.
import assert from 'node:assert/strict';
import path from 'node:path';
import { TEXTS } from '../../server/web/chatdemo/texts.js';
import { sleep } from './server.mjs';

const problems = []; // console errors, page errors, requests to other hosts
let restarting = false;

// Polls until `read` gives what is expected.
async function eventually(read, expected, what) {
  const limit = Date.now() + 45000;
  let last;
  do {
    last = await read();
    if (JSON.stringify(last) === JSON.stringify(expected)) return;
    await sleep(50);
  } while (Date.now() < limit);
  assert.deepEqual(last, expected, ...what ? [what] : []); // Node.js takes no undefined for a message.
}

function watch(page, who, server) {
  const known = [new URL(server.api).host, new URL(server.demo).host];
  page.on('console', (m) => {
    // dave opens a group before he joins it, and is refused its history.
    if (page.url().includes('uid=dave') && m.text().includes('403')) return;
    if (m.type() === 'error' && !restarting) problems.push(`${who}: console: ${m.text()}`);
  });
  page.on('pageerror', (e) => problems.push(`${who}: ${e.stack ?? e}`));
  page.on('request', (r) => {
    const url = new URL(r.url());
    if (/^https?:$/.test(url.protocol) && !known.includes(url.host))
      problems.push(`${who}: request to ${url.host}`);
  });
}

async function tab(world, who) {
  const page = await world.context.newPage();
  world.pages[who] = page;
  watch(page, who, world.server);
  await page.goto(world.server.demo);
  await page.waitForSelector('#uid');
  return page;
}

async function signIn(page, who, password = `secret of ${who}`) {
  await page.fill('#uid', who);
  await page.click('.more summary');
  await page.fill('#password', password);
  await page.click('form.login .primary');
  await online(page);
}

const online = (page) => page.waitForSelector('.link-line[data-state="online"]');
const texts = (page) => page.$$eval('.message .text', (all) => all.map((e) => e.textContent));
const lastText = async (page) => (await texts(page)).at(-1) ?? null;
const row = (id, type = 1) => `.chat-row[data-key="${type}:${id}"]`;
const badge = (page, id, type = 1) => page.$eval(`${row(id, type)} .badge`, (e) => e.textContent)
  .catch(() => null);
const accepted = async (page) => (await states(page)).map((s) => s === 'sent' || s === 'read');
const states = (page) => page.$$eval('.message.mine', (all) => all.map((e) => e.dataset.state));

async function sendFiles(page, files) {
  await page.setInputFiles('#file', files);
  await page.click('#send');
}

async function say(page, text) {
  await page.fill('#compose', text);
  await page.press('#compose', 'Enter');
}

async function startChat(page, mode, id, members) {
  await page.click('#new-chat');
  await page.click(`.tabs [data-mode="${mode}"]`);
  await page.fill('#chat-id', id);
  if (members) await page.fill('#chat-members', members);
  await page.click('dialog .primary');
  await page.waitForFunction(() => !document.querySelector('dialog') || document.querySelector('#confirm-unknown').checkVisibility());
  if (await page.isVisible('#confirm-unknown')) for (const target of ['#confirm-unknown', 'dialog .primary']) await page.click(target);
  await page.waitForSelector('#thread-name');
  await eventually(() => page.textContent('#thread-name'), id);
}

// Where things are that must not move when something else changes.
const places = (page) => page.$$eval('.thread-head, .log, .composer, .tools, .chat-nav', (all) =>
  all.map((e) => [e.className, e.getBoundingClientRect().top, e.getBoundingClientRect().height]));

const picture = (world, who, name) =>
  world.pages[who].screenshot({ path: path.join(world.pictures, `${name}.png`) });
const payload = (text) => Buffer.from(JSON.stringify({ type: 1, content: text })).toString('base64');

// The keys and values of the cache in a page's IndexedDB, as one text.
export const storedItems = (page, name = 'wkim') => page.evaluate(async (databaseName) => {
  const result = (request) => new Promise((done) => { request.onsuccess = () => done(request.result); });
  const database = await result(indexedDB.open(databaseName));
  const items = database.transaction('items').objectStore('items');
  return String(await Promise.all([result(items.getAllKeys()), result(items.getAll())]).finally(() => database.close()));
}, name);

export { eventually, online, picture, say, sendFiles, signIn, startChat, states, texts };

export const chatdemo = {
  async the_root_and_login_lead_to_the_demo(world) {
    for (const from of ['/', '/login']) {
      const answer = await fetch(world.server.demo + from);
      const url = new URL(answer.url);
      assert.equal(answer.status, 200);
      assert.equal(url.pathname, '/chatdemo/');
      assert.equal(url.searchParams.get('apiurl'), world.server.api);
      assert.match(await answer.text(), /<div id="app">/);
    }
  },

  async every_text_exists_in_both_languages() {
    assert.deepEqual(Object.keys(TEXTS.en).sort(), Object.keys(TEXTS.zh).sort());
    for (const key of Object.keys(TEXTS.en))
      assert.deepEqual((TEXTS.en[key].match(/\{\w+\}/g) ?? []).sort(),
        (TEXTS.zh[key].match(/\{\w+\}/g) ?? []).sort(), key);
  },

  async a_wrong_api_address_is_explained(world) {
    const page = await tab(world, 'alice');
    await picture(world, 'alice', 'login');
    await page.fill('#uid', 'alice');
    await page.click('.more summary');
    await page.fill('#server', 'ftp://nowhere');
    await page.click('form.login .primary');
    await eventually(() => page.textContent('#login-error'), TEXTS.en.urlBad);
    await page.fill('#server', world.server.api);
    await page.fill('#uid', 'al#ice');
    await page.click('form.login .primary');
    await eventually(() => page.textContent('#login-error'), TEXTS.en.uidBad);
    await page.click('.more summary');
  },

  // The first minute of a stranger: a name, a word to the robot, a person on a second tab.
  async a_stranger_talks_to_the_robot_at_once(world) {
    const nina = await tab(world, 'nina');
    await nina.fill('#uid', 'nina');
    await nina.press('#uid', 'Enter');
    await eventually(() => nina.textContent('#thread-name').catch(() => null), TEXTS.en.robot);
    await nina.waitForSelector('.chip');
    await picture(world, 'nina', 'first-chat');
    await nina.evaluate(() => { // every text that the answer has on its way
      window.seen = [];
      new MutationObserver(() => {
        const text = document.querySelector('.message.theirs .text')?.textContent;
        if (text && text !== window.seen.at(-1)) window.seen.push(text);
      }).observe(document.querySelector('.messages'), { subtree: true, childList: true, characterData: true });
    });
    const words = 'one two three four '.repeat(6).trim(); // its answer outlasts a stall of the machine
    await say(nina, words);
    await eventually(() => lastText(nina), `echo: ${words}`);
    await nina.waitForSelector('.message.theirs[aria-busy="false"]');
    const seen = await nina.evaluate(() => window.seen);
    assert.ok(seen.length > 2, `word by word, not at once: ${seen}`);
    for (const text of seen) assert.ok(`echo: ${words}`.startsWith(text), text);
    await eventually(() => states(nina), ['read']);
    await nina.reload();
    await online(nina);
    await eventually(() => texts(nina), [words, `echo: ${words}`]);
    await eventually(() => nina.textContent('#thread-name'), TEXTS.en.robot);
    await nina.waitForSelector('#guide .other-tab');
    const before = await places(nina);
    await nina.fill('#compose', 'o');
    assert.deepEqual(await places(nina), before);
    await nina.fill('#compose', '');
    await picture(world, 'nina', 'robot');
  },

  async another_tab_is_somebody_else_who_finds_the_first(world) {
    const { nina } = world.pages;
    const [omar] = await Promise.all([world.context.waitForEvent('page'), nina.click('.invite .other-tab')]);
    world.pages.omar = omar;
    watch(omar, 'omar', world.server);
    await omar.waitForSelector('#uid');
    assert.notEqual(await omar.inputValue('#uid'), '');
    await omar.fill('#uid', 'omar');
    await omar.press('#uid', 'Enter');
    await online(omar);
    await eventually(() => omar.textContent('#thread-name'), 'nina');
    await eventually(() => omar.textContent('#presence'), TEXTS.en.present);
    await say(omar, 'Hello Nina');
    await eventually(() => badge(nina, 'omar'), '1');
    await eventually(() => states(omar), ['sent']);
    await nina.click(row('omar'));
    await eventually(() => states(omar), ['read']);
    await omar.close();
    await eventually(() => nina.textContent('#presence'), TEXTS.en.away);
    delete world.pages.omar;
  },

  async a_name_that_nobody_uses_is_told(world) {
    const { nina } = world.pages;
    await startChat(nina, 'person', 'nobody-yet');
    await eventually(() => nina.textContent('#guide p').catch(() => null),
      TEXTS.en.neverHere.replace('{name}', 'nobody-yet'));
    await say(nina, 'Are you there?');
    await picture(world, 'nina', 'never-here');
    await nina.click(row('omar'));
    await eventually(() => nina.textContent('#thread-name'), 'omar');
    await eventually(() => nina.textContent('#presence'), TEXTS.en.away);
    await eventually(() => nina.locator('#guide p').count(), 0, 'omar was here');
    await nina.close();
    delete world.pages.nina;
  },

  async two_people_sign_in_on_two_tabs(world) {
    await signIn(world.pages.alice, 'alice');
    const bob = await tab(world, 'bob');
    await signIn(bob, 'bob');
    assert.equal(await world.pages.alice.textContent('#me'), 'alice');
    await eventually(() => bob.textContent('#me'), 'bob');
  },

  async the_token_is_never_in_the_address(world) {
    for (const page of [world.pages.alice, world.pages.bob])
      assert.doesNotMatch(page.url(), /token|secret/);
    const old = await world.context.newPage();
    world.pages.old = old;
    await old.goto(`${world.server.demo}/chatdemo/?apiurl=${world.server.api}#/chat?uid=alice&token=abc`);
    await old.waitForSelector('#uid');
    assert.doesNotMatch(old.url(), /token/);
    await old.close();
    delete world.pages.old;
  },

  async a_message_reaches_the_other_person(world) {
    const { alice, bob } = world.pages;
    await startChat(alice, 'person', 'bob');
    await say(alice, 'Hello Bob!');
    await eventually(() => accepted(alice), [true]);
    await bob.waitForSelector(row('alice'));
    await eventually(() => badge(bob, 'alice'), '1');
    await bob.waitForFunction(() => document.title.startsWith('(1) bob'));
    await eventually(() => bob.textContent(`${row('alice')} .digest`), 'Hello Bob!');
  },

  async unread_counts_go_up_and_reading_clears_them(world) {
    const { server, pages: { alice, bob } } = world;
    await say(alice, 'Are you there?');
    await say(alice, 'The build is green.');
    await eventually(() => badge(bob, 'alice'), '3');
    await bob.click(row('alice'));
    await eventually(() => texts(bob), ['Hello Bob!', 'Are you there?', 'The build is green.']);
    await eventually(() => badge(bob, 'alice'), '');
    await bob.waitForFunction(() => !document.title.includes('('));
    await eventually(async () => { // the read position is told to the server after a moment
      const rows = await server.post('/conversation/sync', { uid: 'bob', msg_count: 1 });
      return rows.find((c) => c.channel_id === 'alice').unread;
    }, 0);
    await bob.reload();
    await online(bob);
    await eventually(() => badge(bob, 'alice'), '');
    await eventually(() => lastText(bob), 'The build is green.');
  },

  async an_answer_comes_back_into_the_open_chat(world) {
    const { alice, bob } = world.pages;
    await say(bob, 'Yes! Great news, see https://example.org/notes?id=1. Tea at four?');
    await eventually(() => lastText(alice), 'Yes! Great news, see https://example.org/notes?id=1. Tea at four?');
    assert.equal(await alice.getAttribute('.message.theirs .text a', 'href'), 'https://example.org/notes?id=1');
    await eventually(() => badge(alice, 'bob'), '');
  },

  async markup_in_a_message_stays_text(world) {
    const { alice, bob } = world.pages;
    const evil = '<img src=x onerror="document.title=\'owned\'"><script>document.title="owned"</script>';
    await say(alice, evil);
    await eventually(() => lastText(bob), evil);
    assert.equal(await bob.$('.message .text img, .message .text script'), null);
    assert.doesNotMatch(await bob.title(), /owned/);
    await say(alice, 'two\nlines & 表情 👍');
    await eventually(() => lastText(bob), 'two\nlines & 表情 👍');
  },

  async a_group_reaches_its_members_with_the_names_of_senders(world) {
    const { alice, bob } = world.pages;
    await startChat(alice, 'make', 'team', 'bob, carol');
    await say(alice, 'Welcome to the team');
    await eventually(() => accepted(alice), [true]);
    await eventually(() => badge(bob, 'team', 2), '1');
    await eventually(() => bob.textContent(`${row('team', 2)} .digest`), 'alice: Welcome to the team');
    await bob.click(row('team', 2));
    await eventually(() => lastText(bob), 'Welcome to the team');
    await eventually(() => bob.textContent('.message.theirs .sender'), 'alice');
    await say(bob, 'Thanks, glad to be here.');
    await eventually(() => lastText(alice), 'Thanks, glad to be here.');
  },

  async members_of_a_group_are_listed_with_who_is_there(world) {
    const { alice } = world.pages;
    await alice.click('#members');
    const list = () => alice.$$eval('.member-list [data-uid]', (all) =>
      all.map((e) => [e.dataset.uid, e.querySelector('.presence').hidden]));
    await eventually(list, [['alice', false], ['bob', false], ['carol', true]]);
    await eventually(() => alice.textContent('[data-uid="alice"] .role'), TEXTS.en.owner);
    await picture(world, 'alice', 'members');
    await alice.click('.member-list [data-uid="bob"]');
    await eventually(() => alice.textContent('#thread-name'), 'bob');
    await alice.click(row('team', 2));
  },

  async a_member_who_was_away_finds_the_chat_and_its_unread_count(world) {
    const carol = await tab(world, 'carol');
    await signIn(carol, 'carol');
    await eventually(() => badge(carol, 'team', 2), '2');
    await carol.click(row('team', 2));
    await eventually(() => texts(carol), ['Welcome to the team', 'Thanks, glad to be here.']);
    await eventually(() => badge(carol, 'team', 2), '');
    await say(carol, 'Hi, carol here.');
    await eventually(() => lastText(world.pages.alice), 'Hi, carol here.');
  },

  async a_stranger_is_refused_and_can_join_and_send_again(world) {
    const dave = await tab(world, 'carol');
    await signIn(dave, 'dave');
    await dave.goto(`${dave.url().split('#')[0]}#/chat?uid=dave&channel=team&type=2`);
    await dave.waitForSelector('#compose');
    await say(dave, 'Let me in');
    await eventually(() => states(dave), ['failed']);
    assert.match(await dave.textContent('.message.mine .why'), /not in this group/);
    await picture(world, 'carol', 'refused');
    await startChat(dave, 'join', 'team');
    await dave.click('.why button');
    await eventually(() => accepted(dave), [true]);
    await eventually(() => lastText(world.pages.alice), 'Let me in');
    await dave.close();
    delete world.pages.carol;
  },

  async long_history_loads_page_by_page_in_order(world) {
    const { server, pages: { alice } } = world;
    for (let i = 1; i <= 75; i++)
      await server.post('/message/send', { header: { red_dot: 1 }, from_uid: 'news', channel_id: 'alice',
        channel_type: 1, client_msg_no: `news-${i}`, payload: payload(`News number ${i}`) });
    await eventually(() => badge(alice, 'news'), '75');
    await alice.reload();
    await online(alice);
    await eventually(() => badge(alice, 'news'), '75');
    await alice.click(row('news'));
    await eventually(async () => (await texts(alice))[0], 'News number 1');
    const first = await texts(alice);
    assert.ok(first.length < 75, 'one page is not everything');
    await eventually(async () => {
      await alice.$eval('.scroller', (e) => { e.scrollTop = e.scrollHeight; });
      return texts(alice);
    }, Array.from({ length: 75 }, (_, i) => `News number ${i + 1}`));
    await eventually(() => alice.textContent('.note.top'), TEXTS.en.beginning);
  },

  async scrolled_up_new_messages_do_not_move_the_page(world) {
    const { server, pages: { alice } } = world;
    await alice.$eval('.scroller', (e) => { e.scrollTop = 0; });
    await server.post('/message/send', { header: { red_dot: 1 }, from_uid: 'news', channel_id: 'alice',
      channel_type: 1, client_msg_no: 'news-76', payload: payload('News number 76') });
    await alice.waitForSelector(`.to-end:has-text("${TEXTS.en.toEnd}")`);
    await eventually(() => lastText(alice), 'News number 76');
    assert.ok(await alice.$eval('.scroller', (e) => e.scrollTop < 100));
    await alice.click('.to-end');
    await alice.waitForSelector('.to-end', { state: 'hidden' });
  },

  async what_was_missed_in_a_cut_connection_is_loaded_without_a_hole(world) {
    const { server, pages: { bob } } = world;
    let blocked = false;
    let open;
    await bob.routeWebSocket(/./, (ws) => {
      if (blocked) {
        ws.close({ code: 1001 });
      } else {
        ws.connectToServer();
        open = ws;
      }
    });
    await bob.goto(`${server.demo}/chatdemo/?apiurl=${server.api}#/chat?uid=bob&channel=alice&type=1`);
    await bob.reload();
    await online(bob);
    await eventually(async () => (await texts(bob)).length, 6);
    const before = await texts(bob);
    blocked = true;
    await open.close({ code: 1001 });
    await bob.waitForSelector('.link-line[data-state="waiting"]');
    const missed = Array.from({ length: 45 }, (_, i) => `Missed ${i + 1}`);
    for (const text of missed)
      await server.post('/message/send', { header: { red_dot: 1 }, from_uid: 'alice', channel_id: 'bob',
        channel_type: 1, client_msg_no: text, payload: payload(text) });
    blocked = false;
    await bob.click('.link-line button', { timeout: 1000 }).catch(() => {}); // "Try now", if it waits
    await online(bob);
    await eventually(() => lastText(bob), 'Missed 45');
    await bob.waitForFunction((wanted) => {
      document.querySelector('.scroller').scrollTop = 0;
      return document.querySelectorAll('.message').length === wanted;
    }, before.length + missed.length, { polling: 100 });
    await eventually(() => texts(bob), [...before, ...missed]);
  },

  async a_restarted_server_gets_the_message_written_meanwhile_once(world) {
    const { server, pages: { alice, bob } } = world;
    await alice.click(row('bob'));
    await bob.click(row('alice'));
    await eventually(() => alice.textContent('#thread-name'), 'bob');
    const before = await places(alice);
    restarting = true;
    assert.equal(await server.stop(), 0);
    await alice.waitForSelector('.thread-head .link-line[data-state="waiting"]');
    assert.deepEqual(await places(alice), before);
    await say(alice, 'Written while the server was away');
    await eventually(async () => (await states(alice)).at(-1), 'sending');
    await picture(world, 'alice', 'offline');
    await server.start();
    for (const page of [alice, bob])
      await page.click('.link-line button', { timeout: 1000 }).catch(() => {}); // "Try now", if it still waits
    await online(alice);
    await online(bob);
    restarting = false;
    await eventually(async () => (await accepted(alice)).at(-1), true);
    await eventually(() => lastText(bob), 'Written while the server was away');
    await say(bob, 'And back again.');
    await eventually(() => lastText(alice), 'And back again.');
    for (const page of [alice, bob]) {
      await page.reload();
      await online(page);
      await eventually(() => lastText(page), 'And back again.');
      assert.equal((await texts(page)).filter((x) => x === 'Written while the server was away').length, 1);
    }
  },

  async a_kicked_user_stays_out_until_signing_in_again(world) {
    const { server, pages: { bob } } = world;
    await server.post('/user/device_quit', { uid: 'bob', device_flag: 1 });
    await bob.waitForSelector('.link-line[data-state="kicked"]');
    await sleep(4000); // the SDK alone would be back after 3 s
    assert.equal(await bob.getAttribute('.link-line', 'data-state'), 'kicked');
    await bob.click('.link-line button');
    await bob.waitForSelector('#uid');
    await signIn(bob, 'bob');
  },

  async a_wrong_token_is_named(world) {
    const { server, pages: { bob } } = world;
    await server.post('/user/token', { uid: 'bob', token: 'another', device_flag: 1, device_level: 0 });
    await bob.reload();
    await bob.waitForSelector('.link-line[data-state="failed"]');
    assert.match(await bob.textContent('.link-text'), /sign-in was not accepted/);
    await bob.click('.link-line button');
    await signIn(bob, 'bob');
  },

  async everything_can_be_reached_and_read_out(world) {
    const { alice } = world.pages;
    const nameless = await alice.$$eval('button, a, input, textarea, [role="img"]', (all) => all
      .filter((e) => !e.closest('[hidden]') && !(e.getAttribute('aria-label') || e.labels?.length || e.textContent.trim()))
      .map((e) => e.outerHTML.slice(0, 120)));
    assert.deepEqual(nameless, []);
    await alice.focus('#search');
    await alice.keyboard.press('Tab');
    await alice.keyboard.press('Enter'); // the button for a new chat
    await alice.keyboard.type('bob');
    await alice.keyboard.press('Enter');
    await eventually(() => alice.textContent('#thread-name'), 'bob');
    await alice.keyboard.type('typed blind');
    await alice.keyboard.press('Enter');
    await eventually(() => lastText(alice), 'typed blind');
  },

  async language_and_theme_switch(world) {
    const { alice } = world.pages;
    await alice.click(row('team', 2));
    await eventually(() => lastText(alice), 'Let me in');
    await picture(world, 'alice', 'light');
    await alice.click('#theme');
    assert.equal(await alice.getAttribute('html', 'data-theme'), 'dark');
    await alice.click('#language');
    await online(alice);
    await eventually(() => alice.getAttribute('#search', 'placeholder'), TEXTS.zh.search);
    await eventually(() => lastText(alice), 'Let me in');
    await picture(world, 'alice', 'dark-chinese');
    await alice.click('#new-chat');
    await alice.click('.tabs [data-mode="make"]');
    await picture(world, 'alice', 'dialog');
    await alice.keyboard.press('Escape');
    await alice.click('#language');
    await alice.click('#theme');
  },

  async a_phone_shows_the_list_or_the_chat(world) {
    const { bob } = world.pages;
    await bob.setViewportSize({ width: 390, height: 780 });
    await bob.waitForSelector(row('team', 2));
    const long = 'A line that no phone has room for. '.repeat(5).trim();
    await world.server.post('/message/send', { header: { red_dot: 1 }, from_uid: 'alice', channel_id: 'bob',
      channel_type: 1, payload: payload(long) });
    await eventually(() => bob.textContent(`${row('alice')} .digest`), long);
    const beyond = () => bob.$$eval('#app *', (all) => all.filter((e) =>
      e.getBoundingClientRect().right > innerWidth && !e.closest('.digest')).map((e) => e.className));
    assert.deepEqual(await beyond(), []);
    await picture(world, 'bob', 'phone-list');
    await bob.click(row('team', 2));
    await bob.waitForSelector('#compose', { state: 'visible' });
    assert.equal(await bob.isVisible('.sidebar'), false);
    await eventually(() => lastText(bob), 'Let me in');
    await picture(world, 'bob', 'phone-chat');
    await bob.click('.back');
    await bob.waitForSelector('.sidebar', { state: 'visible' });
    assert.equal(await bob.isVisible('.thread'), false);
  },

  async names_mutes_and_blocks_work_without_the_client_api(world) {
    const { alice, bob } = world.pages;
    const click = async (page, ...targets) => { for (const target of targets) await page.click(target); };
    await click(bob, '#account', '#edit-profile');
    await bob.fill('#profile-name', 'Robert'.padEnd(100, 'W'));
    await click(bob, 'dialog .primary', row('team', 2));
    await click(alice, '#members', '[data-uid="bob"]:has-text("Robert") + .tool', '#mute-member', '[value="forGood"]', 'dialog .primary');
    await eventually(() => bob.textContent('#locked'), TEXTS.en.youMuted);
    await world.server.send('bob', 'alice', 1,
      { type: 1, content: '@ odd', mention: { uids: [' ', {}, 'x'.repeat(3000)] }, reply: { message_seq: 1e15 } });
    await bob.click('#members');
    for (const [who, page] of Object.entries({ alice, bob })) {
      await picture(world, who, `long-name-${who}`);
      assert.deepEqual(await page.$$eval('.handle, .role, .tool', (all) => all.filter((e) =>
        e.getBoundingClientRect().right > innerWidth || e.scrollWidth > e.clientWidth + 1).map((e) => e.outerHTML)), []);
    }
    await alice.click(row('bob'));
    await eventually(() => alice.textContent('.message .quote span'), TEXTS.en.quoteGone);
    await click(alice, '#chat-settings', '#block', 'dialog .primary');
    await eventually(() => alice.textContent('#locked'), TEXTS.en.youBlocked);
    await click(alice, '.locked button', '#compose');
  },

  async signing_out_forgets_the_session(world) {
    const { alice } = world.pages;
    await alice.click('#sign-out');
    await alice.waitForSelector('#uid');
    await alice.reload();
    await alice.waitForSelector('#uid');
    assert.equal(await alice.evaluate(() => sessionStorage.getItem('wkim.session')), null);
    await alice.goBack();
    await alice.waitForSelector('#uid');
  },

  async nothing_was_written_to_the_console_or_asked_of_other_hosts() {
    assert.deepEqual(problems, []);
  },
};
