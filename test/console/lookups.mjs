import assert from 'node:assert/strict';
import { Rpc } from '../sdk/rpc_tests.mjs';
import { GROUP } from './site.mjs';

const PERSON = 1;

async function signUp(cluster, people) {
  for (const [uid, name] of Object.entries(people)) {
    await cluster.token(uid, 0);
    await cluster.post('/profile/set', { uid, name });
  }
}

// Sets exactly these filters of the messages, as somebody who types them.
async function search(ui, fields) {
  await ui.go('/nodes');
  await ui.go('/messages');
  for (const [label, value] of Object.entries(fields)) await ui.page.getByLabel(label, { exact: true }).fill(value);
  await ui.button('Apply').click();
  await ui.page.waitForURL(/\?/);
  await ui.settled();
}

export const lookups = {
  async a_message_is_found_by_names_recipients_and_its_minute({ site: { cluster }, ui, page }) {
    await signUp(cluster, { u1: 'Nora Quist', u2: 'Omar Quist' });
    await cluster.group('quists', ['u1', 'u2']);
    const send = async (...args) => (await cluster.send(...args, { content: 'Hi' })).data.message_idstr;
    const direct = await send('u1', 'u2', PERSON);
    const reply = await send('u2', 'u1', PERSON);
    const toGroup = await send('u1', 'quists', GROUP);
    const found = () => page.locator('section:last-of-type tbody td:first-child').allInnerTexts();
    const to = 'Recipient or channel';
    for (const [fields, expected] of [
      [{ Sender: 'nora quist' }, [toGroup, direct]],
      [{ Sender: 'u2 ' }, [reply]],
      [{ [to]: 'Omar' }, [direct]],
      [{ Sender: 'u2', [to]: 'u1' }, [reply]],
      [{ [to]: 'quists' }, [toGroup]],
      [{ [to]: 'u2@u1' }, [reply, direct]],
    ]) {
      await search(ui, fields);
      assert.deepEqual(await found(), expected, JSON.stringify(fields));
    }
    await ui.sees(/Nora Quist ↔ Omar Quist|Omar Quist ↔ Nora Quist/, ui.row(direct));
    assert.match(await ui.exported(), /Quist ↔ /);
    const minute = (await ui.row(direct).locator('time').innerText()).slice(0, 16).replace(' ', 'T');
    await search(ui, { [to]: 'u2', From: minute, Until: minute });
    assert.deepEqual(await found(), [direct]);

    await search(ui, { Sender: 'Quist' });
    await ui.sees('Omar Quist', page.getByRole('status'));
    await ui.screenshots('which-sender');
    await ui.link('u2 · User').click();
    await ui.link(reply).click();
    await ui.sees('Nora Quist', page.locator('.timeline li', { hasText: 'offline' }));
    await ui.go('/transcript?channel_id=u1@u2&channel_type=1');
    await ui.sees('Nora Quist ↔ Omar Quist', page.locator('.page-head'));
  },

  async an_old_refusal_is_found_by_a_filter_and_by_paging({ site: { cluster }, ui }) {
    const walt = new Rpc(cluster.nodes[0], 'walt');
    await walt.connect();
    await walt.send('first-try', GROUP, 'Hello?');
    await Promise.all(Array.from({ length: 55 }, () => walt.send('later-try', GROUP, 'Hello?')));
    walt.socket.close();
    const refused = ui.card('Refused sends');
    await search(ui, { Sender: 'walt', 'Recipient or channel': 'first-try' });
    await ui.sees('1 shown', refused);
    await search(ui, { Sender: 'walt' });
    await ui.button('Load more', refused).click();
    await ui.sees('56 shown', refused);
    await ui.row('first-try', refused).waitFor();
  },

  async a_trace_tells_a_ban_a_wrong_uid_and_a_later_reading_from_being_offline({ site: { cluster }, ui, page }) {
    await signUp(cluster, { away: 'Abe Away', barred: 'Bea Barred', reader: 'Rae Reader' });
    await cluster.post('/channel/info', { channel_id: 'barred', channel_type: PERSON, ban: 1 });
    await cluster.group('causes', ['writer', 'away', 'barred', 'reader', 'raeder']);
    const { data } = await cluster.send('writer', 'causes', GROUP, { content: 'Hi' });
    const people = (hasText) => page.locator('.timeline li', { hasText }).getByRole('link').allInnerTexts();
    await cluster.post('/conversations/clearUnread', { uid: 'reader', channel_id: 'causes', channel_type: GROUP });
    await ui.go(`/message?client_msg_no=${data.client_msg_no}`);
    const expected = { 'offline 1 / 4': 'away', 'banned 1 / 4': 'barred', 'no such user 1 / 4': 'raeder', 'Read since 1 / 4': 'reader' };
    for (const [title, uid] of Object.entries(expected)) assert.deepEqual(await people(title), [uid], title);
    await ui.sees('Rae Reader');
    await ui.screenshots('trace-causes');
  },

  async adding_an_unknown_uid_warns_and_removing_the_owner_names_the_next({ site: { cluster }, ui, page }) {
    await signUp(cluster, { m1: 'Mia Owner', m2: 'Max Member', m3: 'Ada Admin', m4: 'Carla Diaz' });
    const { channel_id } = await cluster.post('/group/create', { login_uid: 'm1', name: 'Choir', uids: ['m2', 'm3'] });
    await cluster.post('/group/member', { channel_id, member: 'm3', role: 'admin' });
    await ui.go(`/channel?channel_id=${channel_id}&channel_type=2`);
    const dialog = page.getByRole('dialog');
    await ui.button('Add users').click();
    await dialog.getByRole('textbox').fill('Carla Diaz\nm44\nm2');
    // Its second click must not confirm the warning.
    await ui.button('Add users', dialog).dblclick({ delay: 200 });
    await ui.sees(/signed up as “Carla Diaz”, “m44”\..*Did you mean m4 \(Carla Diaz\)/, dialog);
    await ui.screenshot('unknown-member');
    await dialog.getByRole('textbox').fill('m44');
    await ui.button('Add users', dialog).click();
    await ui.button('Add users anyway', dialog).click();
    await ui.sees('4 shown');
    await ui.row('m44').waitFor();

    assert.doesNotMatch(await ui.act('Remove', ui.row('m44')), /owner/);
    assert.match(await ui.act('Remove', ui.row('Mia Owner')), /m1 owns this group. The admin who joined first becomes the owner/);
    await ui.sees('m3 (Ada Admin) is the owner now.', page.locator('.toast'));
    await ui.sees('Owner', ui.row('Ada Admin'));
    await ui.screenshot('new-owner');
  },

  async a_search_finds_a_uid_and_a_name_together({ site: { cluster }, ui }) {
    await cluster.token('helpdesk', 0);
    const { channel_id } = await cluster.post('/group/create', { login_uid: 'helpdesk', name: 'Helpdesk' });
    await ui.go('/search?q=helpdesk');
    await ui.link('helpdesk', ui.card('Users')).waitFor();
    await ui.link(channel_id, ui.card('Channels')).waitFor();
    await ui.screenshot('search-both');
  },

  async a_long_report_and_one_of_an_own_type_are_shown_as_text({ site: { cluster }, ui }) {
    const chat = { channel_id: 'wordy', channel_type: GROUP };
    await cluster.group('wordy', ['bob', 'carol']);
    const payloads = { long: { type: 1, content: `"孙"\n`.repeat(8000) }, poll: { type: 100, poll: { question: 'Why?' } } };
    for (const [reason, payload] of Object.entries(payloads)) {
      const { data } = await cluster.send('bob', 'wordy', GROUP, payload);
      await cluster.post('/message/report', { ...chat, login_uid: 'carol', reason, message_id: data.message_idstr });
    }
    await ui.go('/reports');
    await ui.button('Reveal text (audited)').click();
    await ui.sees('poll.question: Why?');
    assert.match(await ui.row('孙').locator('.excerpt').first().innerText(), /^"孙"\n"孙"[^{]*…$/);
  },
};
