import assert from 'node:assert/strict';
import { copyFile } from 'node:fs/promises';
import path from 'node:path';
import { Server } from '../sdk/server.mjs';
import { eventually } from '../sdk/suite.mjs';
import { Driver } from './driver.mjs';

export async function withSingleNode(options, prepare, use) {
  const node = await Server.one({ httpOpen: false, ...options });
  try {
    await prepare?.(node);
    await node.start();
    await use(`http://${node.options.manager.addr}`, node);
  } finally {
    await node.end();
  }
}

// A node of its own, and a page on which its administrator has signed in.
export function withConsole(context, name, options, use, prepare) {
  return withSingleNode({ auth: { users: ['boss:boss-password:*'] }, ...options }, prepare, async (address, node) => {
    const ui = await Driver.open(context, node.consoleUrl ?? address);
    try {
      await ui.load('/');
      await ui.signIn('boss', 'boss-password');
      await use(ui, node);
    } catch (error) {
      await ui.screenshot(`failed-${name}`);
      throw error;
    } finally {
      await ui.page.close();
    }
  });
}

export const access = {
  async files_have_a_strict_policy_and_stay_in_their_folder({ site }) {
    const index = await fetch(`${site.url}/web/`);
    assert.match(index.headers.get('content-security-policy'), /default-src 'none'.*frame-ancestors 'none'/);
    assert.doesNotMatch(index.headers.get('content-security-policy'), /unsafe|\*/);
    const html = await index.text();
    assert.match(html, /app\.js\?v=\w+/);
    for (const name of ['users', '..%2fchatdemo%2fapp.js', 'app.js%00']) {
      assert.equal(
        await (await fetch(`http://${site.cluster.nodes[0].options.manager.addr}/web/${name}`)).text(),
        html,
      );
    }
    assert.match(await (await fetch(`${site.url}/web/licences.txt`)).text(), /chart\.js.*react-dom/s);
  },

  async without_the_files_the_status_page_is_served() {
    async function moveAway(node) {
      const copy = path.join(node.folder, 'wkim-server');
      await copyFile(node.binary, copy);
      node.binary = copy;
    }
    await withSingleNode({}, moveAway, async (origin) =>
      assert.match(await (await fetch(`${origin}/web/`)).text(), /id="verdict"/),
    );
  },

  async a_read_only_account_opens_every_page_of_a_single_node({ page }) {
    await withSingleNode(
      { auth: { users: ['viewer:secret:[*:r]'] } },
      null,
      async (origin, node) => {
        await node.token('alice', 0);
        const ui = await Driver.open(page.context(), origin);
        try {
          await ui.load('/user?uid=alice');
          await ui.signIn('viewer', 'secret');
          for (const name of ['Kick', 'Ban', 'Erase', 'Reveal']) assert.ok(await ui.button(name).isDisabled(), name);
          for (const link of await ui.page.locator('nav a').all()) {
            await link.click();
            await ui.settled();
            assert.deepEqual(await ui.page.locator('.notice').allInnerTexts(), [], ui.page.url());
          }
          assert.deepEqual(ui.problems, []);
        } finally {
          await ui.page.close();
        }
      },
    );
  },

  async a_moderator_finds_a_name_sees_a_reported_picture_and_signs_out({ page }) {
    const s3 = { publicUrl: 'http://127.0.0.1:8082', bucket: 'chat', accessKey: 'a', secretKey: 's' };
    async function listAll(node) {
      node.options.manager.allUsers = true;
      await node.configure();
    }
    await withSingleNode({ auth: { users: ['boss:secret:*'] }, files: { s3 } }, listAll, async (origin, node) => {
      const room = { channel_id: 'room', channel_type: 2, login_uid: 'ann' };
      await node.group('room', ['ann', 'u17']);
      await node.post('/profile/set', { uid: 'u17', name: 'Zoë Miller' });
      const { file_id } = await node.post('/file/upload', { ...room, size: 1, content_type: 'image/png' });
      await node.send('u17', 'room', 2, { type: 2, url: file_id });
      const [message] = (await node.history('ann', 'room', 2)).messages;
      await node.post('/message/report', { ...room, message_id: message.message_idstr, reason: 'a;=1;"+2\n@3; b' });
      const ui = await Driver.open(page.context(), origin);
      try {
        await ui.load('/search?q=zoe');
        await ui.signIn('boss', 'secret');
        await ui.link('u17').waitFor();
        const body = await ui.page.screenshot({ caret: 'initial' });
        await ui.page.route(`${s3.publicUrl}/chat/${file_id}*`, (route) => route.fulfill({ body }));
        await ui.link('Reports').click();
        await ui.button('Reveal text (audited)').click();
        await ui.page.waitForFunction(() => document.querySelector('main img')?.naturalWidth);
        await ui.screenshot('picture');
        assert.ok((await ui.exported()).includes(`"a;'=1;'""+2\n'@3; b"`));
        assert.deepEqual(await ui.barriers(), []);
        await ui.button('Dismiss').click();
        assert.deepEqual(await ui.barriers(), []);
        await ui.page.keyboard.press('Escape');
        const { token } = JSON.parse(await ui.page.evaluate(() => localStorage.getItem('wkim-console-session')));
        await ui.button('Sign out').click();
        const headers = { Authorization: `Bearer ${token}` };
        await eventually('401', async () => (await fetch(`${origin}/manager/v1/users`, { headers })).status === 401);
      } finally {
        await ui.page.close();
      }
    });
  },

  async a_wrong_password_is_reported({ ui, page }) {
    await ui.load('/');
    await ui.signIn('admin', 'wrong');
    assert.match(await page.getByRole('alert').innerText(), /password/);
    assert.deepEqual(await ui.barriers(), []);
    await ui.screenshots('sign-in');
  },

  async guest_sees_health_and_no_request_is_refused({ ui, page }) {
    await ui.load('/');
    ui.failedRequests = [];
    await ui.signIn('guest', 'guest');
    await ui.sees('3 of 3 nodes online');
    assert.deepEqual(await page.locator('nav a').allInnerTexts(), ['Overview', 'Charts', 'Nodes', 'Slots']);
    await ui.screenshot('guest');
    for (const route of ['/charts', '/nodes', '/node?id=1001', '/slot?id=0', '/slots']) await ui.go(route);
    assert.equal(await page.locator('.slot-map a:not(.bad)').count(), 16);
    assert.ok(await ui.button('Change leader').first().isDisabled());
    await ui.go('/users');
    await ui.sees('Requires the permission user:r');
    assert.deepEqual(ui.failedRequests, []);
  },

  async an_invalid_session_signs_in_again_and_keeps_the_link({ site, ui, page }) {
    await page.evaluate(() =>
      localStorage.setItem(
        'wkim-console-session',
        JSON.stringify({ username: 'admin', token: 'old', permissions: '*:*' }),
      ),
    );
    await ui.load('/cluster/nodes');
    await ui.button('Sign in').waitFor();
    await ui.signIn('admin', await site.password());
    await ui.sees('Controller');
    assert.equal(page.url(), `${site.url}/web/nodes`);
    assert.equal(ui.upstreams.size, 3);
  },
};
