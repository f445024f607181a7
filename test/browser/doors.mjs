// The demo of those who move in from WuKongIM. It calls the HTTP API from another origin, even on this machine.
import assert from 'node:assert/strict';
import path from 'node:path';
import { eventually, online, say, signIn, startChat, states, texts } from './chatdemo.mjs';
import { demoServer } from './server.mjs';

/** The server's own words for a request of the demo's page. */
async function refusalOf(server) {
  const answer = await fetch(`${server.api}/route`, { headers: { Origin: server.demo } });
  const { msg } = await answer.json();
  assert.equal(answer.status, 401);
  assert.ok(msg.includes('<rootDir>/manager.token'), msg);
  return msg;
}

async function restart(server, httpOpen) {
  assert.equal(await server.stop(), 0);
  server.options.httpOpen = httpOpen;
  await server.configure();
  await server.start();
}

export const doors = {
  async the_demo_shows_the_refusal_and_works_with_httpOpen(world) {
    const context = await world.context.browser().newContext({ viewport: { width: 1180, height: 760 }, locale: 'en-US' });
    const server = await demoServer({ compat: ['wukongim2'], httpOpen: undefined });
    const problems = [];
    try {
      delete server.options.demo.on; // The dialect turns the demo on.
      await server.configure();
      await server.start();
      const refusal = await refusalOf(server);
      const page = await context.newPage();
      const shows = async (selector, name, hasText = refusal) => {
        await page.locator(selector, { hasText }).waitFor();
        await page.screenshot({ path: path.join(world.pictures, `${name}.png`), animations: 'disabled' });
      };
      page.on('pageerror', (error) => problems.push(error.stack));
      await page.goto(server.demo);
      await page.fill('#uid', 'ann');
      await page.click('form.login .primary');
      await shows('#login-error', 'refused-sign-in', 'wants a manager token');
      assert.deepEqual(await server.get('/user/devices?uid=ann'), []);

      await restart(server, true);
      await signIn(page, 'ann');
      await startChat(page, 'make', 'team', 'ben');
      await say(page, 'Hello');
      await eventually(() => states(page), ['sent']);

      // Somebody who is signed in already, as during an upgrade, reads the server's words, and goes on once the API is open.
      await restart(server, undefined);
      await shows('.me .link-line', 'refused-session');
      await restart(server, true);
      await online(page);
      await server.send('ben', 'team', 2, { type: 1, content: 'Welcome back' });
      await eventually(() => texts(page), ['Hello', 'Welcome back']);
      assert.deepEqual(problems, []);
    } finally {
      await context.close();
      await server.end();
    }
  },
};
