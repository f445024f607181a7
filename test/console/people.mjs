import assert from 'node:assert/strict';
import { DESKTOP } from './driver.mjs';
import { GROUP, MARKUP } from './site.mjs';

export const people = {
  async a_group_shows_names_roles_and_mutes_as_text({ site, ui, page }) {
    const { cluster } = site;
    for (const [uid, name] of Object.entries({ olga: '孙悟空', pete: '=1+2', quin: MARKUP }))
      await cluster.post('/profile/set', { uid, name, avatar: `${site.url}/avatar.png` });
    const { channel_id } = await cluster.post('/group/create', { login_uid: 'olga', name: 'Hiking club', uids: ['pete', 'quin'] });
    site.club = { channel_id, channel_type: GROUP };
    await cluster.send('quin', channel_id, GROUP, { type: 1, content: 'Cheap watches, today only' });
    await cluster.post('/group/member', { channel_id, member: 'pete', role: 'admin' });
    await cluster.post('/group/member', { channel_id, member: 'quin', mute_until: -1 });
    await ui.go('/channels');
    await ui.link(channel_id, ui.row('Hiking club')).click();
    await ui.sees('Who adds members');
    for (const [name, text] of [['孙悟空', 'Owner'], ['=1+2', 'Admin'], [MARKUP, 'Always']]) await ui.sees(text, ui.row(name));
    assert.equal(await page.locator('main img').count(), 0);
    assert.match(await ui.exported(), /"pete",[^,]*,"Admin",,"'=1\+2"\r\n/);
    await ui.screenshots('group');
  },

  async a_report_is_revealed_and_dismissed({ site, ui, page }) {
    const [message] = (await site.cluster.history('pete', site.club.channel_id, GROUP)).messages;
    for (const [login_uid, reason] of [['olga', MARKUP], ['pete', '@spam']])
      await site.cluster.post('/message/report', { ...site.club, login_uid, reason, message_id: message.message_idstr });
    await ui.link('Reports').click();
    await ui.sees('Hiking club', ui.row('@spam'));
    assert.doesNotMatch(await page.content(), /watches/);
    await ui.button('Reveal text (audited)').click();
    await ui.sees('Cheap watches');
    assert.equal(await page.locator('main img').count(), 0);
    const exported = await ui.exported();
    assert.ok(exported.includes(`"'@spam","${MARKUP}","Hiking club","'=1+2"`) && !exported.includes('watches'), exported);
    await page.setViewportSize({ width: 360, height: 760 });
    await ui.screenshot('phone-reported');
    await page.setViewportSize(DESKTOP);
    await ui.screenshots('reported');
    await ui.act('Dismiss', ui.row('@spam'));
    await ui.sees('1 shown');
  },

  async a_name_is_replaced_and_locked({ site, ui, page }) {
    await ui.go('/user?uid=quin');
    await ui.act('Edit profile', page, { name: 'Quin', name_locked: true });
    await ui.sees('Quin', ui.card('Profile'));
    await assert.rejects(site.cluster.post('/profile/set', { uid: 'quin', name: 'x', enforce: true }), /name_locked/);
    await ui.go('/audit');
    await ui.row('profile/set').waitFor();
    assert.equal(await ui.row('/profiles').count(), 0);
  },
};
