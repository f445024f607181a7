import assert from 'node:assert/strict';
import { eventually } from '../sdk/suite.mjs';
import { GROUP, MARKUP, ODD_UIDS } from './site.mjs';

const disconnected = ({ socket }) => eventually('the connection closes', () => socket.readyState === socket.CLOSED);

export const data = {
  async a_message_is_found_by_sender_with_why_it_did_not_arrive({ site, ui, page }) {
    await ui.link('Messages').click();
    await ui.filter('Sender', 'alice');
    await ui.sees('1 shown', ui.card('Stored messages'));
    await ui.link(site.messageId).click();
    await ui.sees('carol', page.locator('.timeline li', { hasText: 'Not delivered: offline' }));
    await ui.sees('bob', page.locator('.timeline li', { hasText: /^Delivered/ }));
    await ui.button('Reveal').waitFor();
    assert.doesNotMatch(await page.content(), /parcel/);
    await ui.button('Reveal').click();
    await ui.sees('Where is my parcel?');
    await ui.go('/audit');
    await ui.sees('admin', ui.row('message/reveal'));
  },

  async a_refused_message_shows_its_cause({ ui }) {
    await ui.go('/messages');
    await ui.filter('Client message number', 'uninvited');
    await ui.link('See whether it was refused').click();
    await ui.sees('not among the subscribers');
  },

  async search_works_from_the_keyboard({ site, ui, page }) {
    for (const [text, kind] of [
      ['bob', 'Users'],
      ['support', 'Channels'],
      [site.messageId, 'Messages'],
    ]) {
      await ui.go('/nodes');
      await page.keyboard.type(`/${text}\n`);
      await ui.link(text, ui.card(kind)).waitFor();
    }
  },

  async users_text_stays_text_in_pages({ ui, page }) {
    for (const uid of ODD_UIDS) {
      await ui.go('/users');
      await ui.link(uid).click();
      await ui.button('Reveal').click();
      assert.equal(await page.innerText('pre'), `t-${uid}-0`);
      assert.equal(await page.innerText('h1'), uid);
    }
    await ui.go('/channels');
    await ui.link(MARKUP).click();
    await ui.link('View messages').click();
    await ui.button('Reveal').click();
    assert.equal(await page.innerText('pre'), JSON.stringify({ content: MARKUP }));
    assert.equal(await page.locator('main img').count(), 0);
  },

  async users_text_stays_text_in_csv({ site, ui }) {
    await ui.go('/users');
    await ui.sees('50 shown');
    const lines = (await ui.exported()).trimEnd().split('\r\n');
    assert.equal(lines.length, 1 + 70);
    for (const cell of ['\uFEFF"UID"', `"'=SUM(1,""2"")"`, `"'-2+3"`, `"'007"`, `"${MARKUP}"`, '"孙悟空"']) {
      assert.ok(
        lines.some((line) => line.startsWith(`${cell},`)),
        cell,
      );
    }
    await ui.button('Load more').click();
    await ui.sees('70 shown');
    await ui.go('/messages');
    assert.ok((await ui.exported()).includes(`"'${site.messageId}"`));
  },

  async channel_lists_and_status_take_effect({ site, ui, page }) {
    const accepted = async () => (await site.clients.bob.send('support', GROUP, 'Hello?')).result?.reasonCode === 1;
    await ui.go('/channel?channel_id=support&channel_type=2');
    await ui.button('Deny list').click();
    await ui.act('Add users', page, { uids: 'bob\ncarol\n' });
    assert.ok(!(await accepted()));
    await ui.act('Remove', ui.row('bob'));
    await ui.act('Change status', page, { ban: true });
    await ui.sees('Banned');
    assert.ok(!(await accepted()));
    await ui.act('Change status', page, { ban: false });
    assert.ok(await accepted());
  },
};

export const removal = {
  async a_transcript_marks_edits_and_can_recall_and_delete({ site, ui, page }) {
    const channel = { channel_id: 'review', channel_type: GROUP };
    const entry = (hasText) => page.locator('.transcript li', { hasText });
    await site.cluster.group('review', ['dora']);
    for (const content of ['at 5', 'rude', 'spam', MARKUP])
      await site.cluster.send('dora', 'review', GROUP, { content });
    await site.cluster.post('/message/update', {
      ...channel,
      login_uid: 'dora',
      message_id: (await site.cluster.history('dora', 'review', GROUP)).messages[0].message_idstr,
      expected_version: '0',
      expected_content_epoch: '0',
      request_id: 'edit',
      payload: btoa('at 6'),
    });
    await ui.go(`/channel?${new URLSearchParams(channel)}`);
    await ui.link('Transcript').click();
    await ui.sees('Edited', entry('#1'));
    assert.doesNotMatch(await page.content(), /rude/);
    await ui.button('Reveal text (audited)').click();
    await ui.act('Recall', entry('rude'), { confirmation: '2' });
    await ui.sees('Recalled by', entry('#2'));
    await ui.act('Delete', entry('spam'), { confirmation: '3' });
    await entry('spam').waitFor({ state: 'detached' });
    const texts = await page.locator('.transcript p').allInnerTexts();
    assert.deepEqual(texts, ['at 6', 'This message was recalled', MARKUP]);
    await ui.screenshots('transcript-revealed');
  },

  async a_connection_is_closed_and_a_user_is_banned({ site, ui }) {
    await ui.go('/connections');
    await ui.act('Disconnect', ui.row('eve'));
    await disconnected(site.clients.eve);
    await ui.go('/user?uid=bob');
    await ui.act('Ban');
    await disconnected(site.clients.bob);
    await ui.act('Unban');
    await site.clients.bob.connect();
  },

  async a_user_is_kicked_and_erased({ site, ui, page }) {
    await ui.go('/user?uid=alice');
    assert.match(await ui.act('Kick'), /revokes/);
    await disconnected(site.clients.alice);
    await ui.button('Erase').click();
    assert.ok(await ui.button('Erase', page.getByRole('dialog')).isDisabled());
    await ui.screenshot('erase-dialog');
    await page.keyboard.press('Escape');
    assert.equal(await page.innerText(':focus'), 'Erase');
    await ui.act('Erase', page, { confirmation: 'alice' });
    await ui.sees('Erased');
    await ui.sees('No devices.');
    await ui.act('Scrub storage');
    await ui.row('Finished').nth(2).waitFor();
    await ui.screenshot('erased');
    await ui.link('Sent messages').click();
    await ui.sees('No stored message matches.');
    const { messages } = await site.cluster.history('bob', 'support', GROUP);
    assert.deepEqual(
      messages.map((message) => message.from_uid),
      ['bob', 'bob'],
    );
    await site.cluster.token('alice', 0);
    await ui.go('/user?uid=alice');
    await ui.sees('In use again', ui.card('Erasure'));
    assert.equal(await page.getByText('Erased', { exact: true }).count(), 0);
  },
};
