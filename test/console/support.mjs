import assert from 'node:assert/strict';
import { Rpc } from '../sdk/rpc_tests.mjs';
import { DESKTOP } from './driver.mjs';
import { GROUP, MARKUP } from './site.mjs';

const PERSON = 1;

async function onPhoneToo(ui, name) {
  await ui.screenshots(name);
  await ui.page.setViewportSize({ width: 360, height: 760 });
  await ui.screenshot(`phone-${name}`);
  await ui.page.setViewportSize(DESKTOP);
}

export const support = {
  async a_refused_send_leads_from_its_sender_to_the_block({ site: { cluster }, ui, page }) {
    await cluster.post('/user/privacy', { login_uid: 'rita', who_may_write: 'known' });
    await cluster.post('/user/block', { login_uid: 'rita', uids: ['sam'] });
    const sam = new Rpc(cluster.nodes[2], 'sam');
    await sam.connect();
    await sam.send(MARKUP, GROUP, 'Anybody?');
    await sam.send('rita', PERSON, 'Hello');
    await ui.go('/messages');
    await ui.filter('Sender', 'sam');
    const refused = ui.card('Refused sends');
    await ui.sees('not among the subscribers', ui.row(MARKUP, refused));
    assert.equal(await page.locator('main img').count(), 0);
    await onPhoneToo(ui, 'refused');
    await ui.link('rita', ui.row('deny list', refused)).click();
    await ui.sees('This chat has no stored messages.');
    await ui.row(/^ritasam/, ui.card('Blocks')).waitFor();
    await ui.sees('Only known people', ui.card('Who may write to each user'));
    await onPhoneToo(ui, 'blocks');
    await ui.link('rita', ui.card('Blocks')).click();
    await ui.sees('Only known people', ui.card('Privacy'));
    await ui.go('/user?uid=sam');
    await ui.sees('Everyone', ui.card('Privacy'));
    await ui.row('deny list', refused).waitFor();
    await ui.screenshots('refused-user');
    sam.socket.close();
  },

  async a_trace_calls_no_newcomer_and_no_sender_offline({ site: { cluster }, ui, page }) {
    const channel = { channel_id: 'late', channel_type: GROUP };
    await cluster.token('ugo', 0);
    await cluster.group('late', ['tina', 'ugo']);
    const { data } = await cluster.send('tina', 'late', GROUP, { content: 'Hi' });
    await cluster.post('/channel/subscriber_add', { ...channel, subscribers: ['vera'] });
    await cluster.post('/message/delete', { ...channel, message_seqs: [1] });
    await ui.go(`/message?client_msg_no=${data.client_msg_no}`);
    const people = (hasText) => page.locator('.timeline li', { hasText }).getByRole('link').allInnerTexts();
    await ui.sees('Stored, then deleted');
    assert.deepEqual(await people('Joined later'), ['vera']);
    assert.deepEqual(await people('Not delivered: offline'), ['ugo']);
    await ui.screenshots('trace');
  },

  async an_unknown_uid_is_pointed_out_before_a_ban_or_an_erasure({ ui, page }) {
    for (const [uid, warned] of [['Carol', true], ['carol', false]]) {
      await ui.go(`/user?uid=${uid}`);
      await page.getByRole('heading', { name: uid, exact: true }).waitFor();
      for (const action of ['Ban', 'Erase']) {
        await ui.button(action).click();
        const said = await page.getByRole('dialog').innerText();
        assert.equal(said.includes('This uid is unknown'), warned, said);
        assert.equal(said.includes('Reports keep their copies'), action === 'Erase', said);
        await ui.screenshot(`${action}-${warned ? 'unknown' : 'known'}`);
        await page.keyboard.press('Escape');
        await page.getByRole('dialog').waitFor({ state: 'hidden' });
      }
    }
  },

  async one_device_is_signed_out_and_the_other_stays({ site: { cluster }, ui }) {
    const phones = {};
    for (const [i, device_id] of [MARKUP, 'phone-2', 'spare'].entries()) {
      const token = `token-${i}`;
      await cluster.post('/user/token', { uid: 'dina', token, device_id, device_flag: 1, device_level: 0 });
      phones[device_id] = new Rpc({ ws: cluster.nodes[i].ws, token: () => token }, 'dina');
      phones[device_id].connectParams = () => ({ uid: 'dina', token, deviceId: device_id, deviceFlag: 1 });
    }
    await phones[MARKUP].connect();
    await phones['phone-2'].connect();
    await ui.go('/users?q=dina');
    await ui.link('dina').click();
    const devices = ui.card('Devices');
    await ui.row(/^phone-2WebOnline\d{4}-/, devices).waitFor();
    await ui.row(/^spareWebOffline/, devices).waitFor();
    assert.equal(await ui.card('Shared tokens').count(), 0);
    await devices.scrollIntoViewIfNeeded();
    await onPhoneToo(ui, 'devices');
    await ui.act('Sign out device', ui.row(MARKUP, devices));
    await phones[MARKUP].closed;
    await ui.row(MARKUP, devices).waitFor({ state: 'detached' });
    await assert.rejects(phones[MARKUP].connect());
    assert.equal((await phones['phone-2'].send('bob', PERSON, 'Still here')).result.reasonCode, 1);
    phones['phone-2'].socket.close();
    await phones['phone-2'].closed;
    await ui.go('/user?uid=dina');
    await ui.row(/^phone-2WebOffline/, devices).waitFor();
    assert.doesNotMatch(await ui.page.innerText('.page-head'), /Unknown uid|Not signed up/);
    const belowLevel = { status: 503, headers: { 'X-WK-Upgrade-Needed': '1' }, json: {} };
    await ui.page.route('**/user/devices?uid=sam', (route) => route.fulfill(belowLevel));
    await ui.go('/user?uid=sam');
    await ui.sees('once the cluster has been upgraded', devices);
    await ui.page.unrouteAll();
    await ui.go('/audit');
    await ui.sees(/device_id=.*<img/, ui.row('user/kick'));
  },

  async a_group_is_found_by_name_and_shows_its_url({ site, ui, page }) {
    const { channel_id } = site.club;
    const url = 'https://shop.example.com/orders/17?from=chat&tab=1';
    await site.cluster.post('/group/settings', { channel_id, url });
    await ui.go('/channels');
    await ui.filter('ID or name', 'HIKING');
    await ui.sees('1 shown');
    await ui.go('/search?q=hiking');
    await ui.link(channel_id, ui.card('Channels')).click();
    assert.equal(await ui.link(url).getAttribute('href'), url);
    assert.equal(await ui.link(url).getAttribute('rel'), 'noopener noreferrer');
    await onPhoneToo(ui, 'group-url');
    await site.cluster.post('/group/settings', { channel_id, url: 'tel:+15550100' });
    await page.reload();
    await ui.sees('tel:+15550100');
    assert.equal(await ui.link('tel:+15550100').count(), 0);
  },

  async a_long_list_draws_the_rows_near_the_window({ site, ui, page }) {
    const uids = Array.from({ length: 250 }, (_, i) => `member-${1000 + i}`);
    await site.cluster.group('crowd', uids);
    await ui.go('/channel?channel_id=crowd&channel_type=2');
    for (let shown = 100; shown <= uids.length; shown += 50) {
      await ui.button('Load more').click();
      await ui.sees(`${shown} shown`);
    }
    const scrollTo = async (hasText, part) => {
      await page.locator('tbody').nth(part).scrollIntoViewIfNeeded();
      await ui.row(hasText).waitFor();
    };
    await scrollTo(uids.at(-1), -1);
    await ui.row(uids[0]).waitFor({ state: 'detached' });
    await scrollTo(uids[0], 0);
    await ui.row(uids.at(-1)).waitFor({ state: 'detached' });
    // A dialog belongs to its row, and must outlive scrolling.
    await ui.button('Remove', ui.row(uids[0])).click();
    await scrollTo(uids.at(-1), -1);
    await ui.button('Cancel').click();
    assert.equal((await ui.exported()).trimEnd().split('\r\n').length, 1 + uids.length);
  },
};
