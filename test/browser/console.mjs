// The built-in status page of the operator port as an operator uses it, on a desk and on a phone.
import assert from 'node:assert/strict';
import path from 'node:path';

async function open(world, options = {}) {
  const page = await world.context.newPage();
  const problems = [];
  page.on('pageerror', (e) => problems.push(String(e)));
  page.on('request', (r) => /^http/.test(r.url()) && !r.url().startsWith(world.server.manager) && problems.push(r.url()));
  if (options.width) await page.setViewportSize({ width: options.width, height: 800 });
  if (options.dark) await page.emulateMedia({ colorScheme: 'dark' });
  world.pages.console = page;
  await page.goto(`${world.server.manager}/web/status`);
  await page.fill('#name', 'operator');
  await page.fill('#password', options.password ?? 'secret');
  await page.click('#login button');
  return { page, problems };
}

export const operator = {
  async an_operator_signs_in_and_sees_nodes_and_slots(world) {
    const { page, problems } = await open(world);
    await page.waitForSelector('#verdict:has-text("1 of 1 nodes answer, 64 of 64 slots are served")');
    assert.match(await page.textContent('#nodes tr'), /1001.*controller.*active.*64/);
    assert.equal((await page.$$('#slots li')).length, 64);
    await page.screenshot({ path: path.join(world.pictures, 'console.png') });
    await page.waitForResponse((r) => r.url().endsWith('/manager/v1/cluster') && r.ok()); // by itself
    await page.reload();
    await page.waitForSelector('#nodes tr');
    await page.click('#leave');
    await page.waitForSelector('#login');
    assert.ok(await page.isVisible('#login') && !await page.isVisible('#cluster'));
    assert.deepEqual(problems, []);
    await page.close();
  },

  async a_refresh_that_ends_after_signing_out_shows_nothing(world) {
    for (const fails of [false, true]) {
      const { page } = await open(world);
      await page.waitForSelector('#nodes tr');
      // The next refresh gets its headers, and its body only when the test says so.
      await page.evaluate(() => new Promise((held) => {
        const json = Response.prototype.json;
        Response.prototype.json = async function () {
          const body = await json.call(this);
          return new Promise((resolve, reject) => {
            window.endRefresh = (failed) => failed ? reject(new Error('cut off')) : resolve(body);
            held();
          });
        };
      }));
      await page.click('#leave');
      await page.waitForSelector('#login');
      await page.evaluate((failed) => window.endRefresh(failed), fails);
      assert.ok(!await page.isVisible('#cluster'), fails ? 'after a failure' : 'after an answer');
      await page.close();
    }
  },

  async a_wrong_password_is_told(world) {
    const { page } = await open(world, { password: 'wrong' });
    await page.waitForSelector('#refused:not(:empty)');
    assert.ok(!await page.isVisible('#cluster'));
    await page.close();
  },

  async what_is_waited_for_is_told_in_both_languages(world) {
    const { page } = await open(world, { width: 360, dark: true });
    await page.waitForSelector('#nodes tr');
    await page.route('**/manager/v1/cluster', async (route) => {
      const answer = await route.fetch();
      const cluster = await answer.json();
      cluster.waits = [
        { key: 'node_silent', node: 1003, text: 'node 1003 does not answer' },
        { key: 'slot_copies', node: 1002, slot: 7, n: 42, text: 'node 1002 copies slot 7, 42 % are there' },
      ];
      await route.fulfill({ response: answer, json: cluster });
    });
    await page.waitForSelector('#waits:has-text("1003")');
    assert.equal(await page.getAttribute('#tasks progress', 'value'), '42');
    if (await page.getAttribute('html', 'lang') === 'en') await page.click('#language');
    assert.ok(await page.isVisible('text=节点 1003 没有响应') && !await page.isVisible('text=does not answer'));
    await page.screenshot({ path: path.join(world.pictures, 'console-phone.png') });
    const wide = await page.evaluate(() => document.documentElement.scrollWidth - innerWidth);
    assert.ok(wide <= 0, `${wide} pixels stand out on a phone`);
    await page.close();
  },
};
