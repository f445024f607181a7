import assert from 'node:assert/strict';
import { Server } from '../sdk/server.mjs';
import { eventually } from '../sdk/suite.mjs';
import { GROUP } from './site.mjs';

export const operations = {
  async dead_letters_are_replayed({ site, ui, page }) {
    await ui.go('/webhooks');
    await ui.sees('HTTP status 500');
    await ui
      .link(/^#\d+$/)
      .first()
      .click();
    await ui.button('Reveal').click();
    const [, id] = /"message_id": "(\d+)"/.exec(await page.innerText('pre'));
    await ui.screenshots('dead-letter');
    site.receiver.status = 200;
    await ui.act('Replay');
    await eventually('the replay', () => site.receiver.accepted.some((message) => message.message_idstr === id));
    await ui.go('/webhooks');
    await ui.act('Replay all');
    await ui.sees('No dead letters.');
    await ui.go('/');
    await ui.sees('Healthy');
    assert.equal(await page.locator('.bad').count(), 0);
    await ui.screenshot('healthy');
  },

  async configuration_shows_differences_and_no_secrets({ ui, page }) {
    await ui.go('/configuration');
    await ui.sees('Differs', ui.row('connIdleTime'));
    await ui.sees('webhook.secret');
    assert.doesNotMatch(await page.content(), /signing-secret/);
  },

  async the_cluster_is_backed_up({ ui, page }) {
    await ui.go('/backups');
    await ui.act('Back up now', page, { name: 'monday' });
    await ui.row(/monday.*Not verified/).waitFor();
    await ui.act('Verify', ui.row('monday'));
    await ui.row(/monday.*Verified/).waitFor();
    await ui.screenshot('backed-up');
  },

  async another_webhook_address_pauses_the_webhooks_until_a_restart({ site, ui, page }) {
    const node = site.cluster.nodes[2];
    const { webhook } = node.options;
    async function restartWith(httpAddr) {
      await node.stop();
      node.options.webhook = { ...webhook, httpAddr };
      await node.configure();
      await node.start();
    }
    const paused = 'Webhooks are paused until the addresses agree';
    await restartWith(`${webhook.httpAddr}-other`);
    try {
      await ui.go('/');
      const reason = page.locator('.reasons li', { hasText: 'webhook.httpAddr differs' });
      assert.match(await reason.innerText(), /paused until the addresses agree.*restart/);
      assert.doesNotMatch(await reason.innerText(), /reload/);
      await ui.screenshots('webhooks-paused');
      await ui.go('/webhooks');
      await ui.sees(paused);
    } finally {
      await restartWith(webhook.httpAddr);
    }
    await page.getByText(paused).waitFor({ state: 'detached' });
    // The restart has closed Eve's connection.
    await site.clients.eve.connect();
  },
};

export const membership = {
  async a_slot_gets_another_leader({ ui }) {
    await ui.load('/slot?id=3'); // With `go`, the table would first show the roles that an earlier page has cached.
    const follower = await ui.row('Follower').first().getByRole('link').innerText();
    await ui.act('Change leader');
    await ui.sees(follower, ui.row('Leader'));
  },

  async a_killed_node_is_explained_on_the_overview({ site, ui, page }) {
    await ui.go('/');
    await ui.sees('Days of space left');
    await ui.sees('Not running');
    await site.cluster.send('bob', 'support', GROUP, { content: 'Bye' }, { client_msg_no: 'before-the-kill' });
    await site.cluster.nodes[1].stop('SIGKILL');
    await ui.sees(/Node 1002 .*Check its process.*Since .*\d/, page.locator('.verdict.warn'));
    await ui.sees('2 of 3 nodes online · 16 of 16 slots served');
    assert.doesNotMatch(await page.innerText('.verdict'), /`/);
    assert.match(await page.locator('.verdict code').first().innerText(), /^wkim-/);
    await ui.screenshot('killed');
    await ui.button('中文').click();
    await ui.sees('节点 1002 已离线');
    await ui.button('English').click();
    const traced = 'client_msg_no=before-the-kill&channel_id=support&channel_type=2';
    const headers = await site.cluster.credentials();
    await eventually('the slot has a leader', async () => (await fetch(`${site.cluster.nodes[0].api}/message/trace?${traced}`, { headers })).ok);
    await ui.go(`/message?${traced}`);
    await ui.sees('no response from node 1002');
    await ui.screenshot('trace-incomplete');
    await ui.go('/');
    await site.cluster.start();
    await ui.sees('3 of 3 nodes online');
  },

  async a_replica_moves_after_a_node_joins({ site: { cluster }, ui, page }) {
    const spare = await Server.one({ httpOpen: false });
    const [seed] = cluster.nodes;
    Object.assign(spare.options.cluster, {
      nodeId: 1004,
      slotCount: 16,
      seed: `1001@${seed.cluster}`,
      joinToken: seed.options.cluster.joinToken,
    });
    await spare.configure();
    cluster.nodes.push(spare);
    await spare.start();
    await ui.go('/nodes');
    await ui.sees(/^12$/, ui.row(/^1004/));
    await ui.card('Activity').waitFor({ state: 'hidden' });
    await ui.go('/slots');
    await ui.row('').filter({ hasNotText: '1004' }).first().getByRole('link').first().click();
    await ui.act('Move replica', page);
    await ui.row(/^1004/).waitFor();
  },

  async the_replica_count_goes_down_and_up({ ui }) {
    for (const [count, text] of [['1', /Survives 0 node failures/], ['3', /Survives 1 node failure /]]) {
      await ui.go('/nodes');
      await ui.act('Change replica count', ui.card('Replication'), { count });
      await ui.sees(text, ui.card('Replication'));
      await ui.card('Activity').waitFor({ state: 'hidden' });
      await ui.screenshot(`replicas-${count}`);
      await ui.go('/');
      await ui.sees(text);
    }
  },

  async a_node_is_drained_and_removed({ site, ui }) {
    await ui.go('/nodes');
    const row = ui.row(/^1003/);
    assert.ok(await ui.button('Remove', row).isDisabled());
    assert.match(await ui.act('Drain', row), /Moves the node’s \d+ replicas/);
    await ui.sees('Drained', row);
    await ui.screenshot('drained');
    // The page may have heard it from a node that is ahead of this one.
    await eventually('node 1001 sees no replicas on 1003', async () => {
      const { nodes } = await site.cluster.nodes[0].get('/cluster/status');
      return nodes.find((node) => node.id === 1003).replicas === 0;
    });
    await site.cluster.nodes[2].stop();
    await ui.act('Remove', row, { confirmation: '1003' });
    await row.waitFor({ state: 'detached' });
  },
};
