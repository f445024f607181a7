// The demo on the client API without self-service, where a back-end makes the groups.
import assert from 'node:assert/strict';
import { TEXTS } from '../../server/web/chatdemo/texts.js';
import { freePorts } from '../sdk/server.mjs';
import { eventually, online, say, startChat, states } from './chatdemo.mjs';
import { demoServer } from './server.mjs';

export const backend = {
  async without_self_service_the_back_end_makes_groups_and_names(world) {
    const server = await demoServer({ clientApi: { addr: `127.0.0.1:${(await freePorts(1))[0]}` } });
    const page = await world.context.newPage();
    const problems = [];
    try {
      server.options.demo.backendUrl = '/app';
      await server.configure();
      await server.start();
      await server.post('/user/token', { uid: 'ann', token: 'signed', device_flag: 1 });
      await server.post('/profile/set', { uid: 'ben', name: 'Benjamin' });
      page.on('pageerror', (error) => problems.push(error.stack));
      page.on('response', (response) => response.status() >= 400 && problems.push(response.url()));
      await page.route('**/app/login', (route) => route.fulfill({ json: { token: 'signed' } }));
      await page.route('**/app/groups', async (route) => {
        const { name, members } = route.request().postDataJSON();
        await server.group(name, members);
        await route.fulfill({ json: { channel_id: name } });
      });
      await page.goto(server.demo);
      await page.fill('#uid', 'ann');
      await page.click('form.login .primary');
      await online(page);
      await startChat(page, 'make', 'team', 'ben');
      await say(page, 'Welcome');
      await eventually(() => states(page), ['sent']);
      await page.click('#members');
      await eventually(() => page.locator('.member-list .name').allTextContents(), ['ann', 'Benjamin']);
      await eventually(() => page.locator('.panel .choice:visible').allTextContents(), [TEXTS.en.notifications]);
      await page.click('#account');
      await page.waitForSelector('.device');
      assert.deepEqual(await page.locator('dialog h3, dialog .choice').allTextContents(), [TEXTS.en.yourDevices]);
      assert.deepEqual(problems, []);
    } finally {
      await page.close();
      await server.stop();
      await server.end();
    }
  },
};
