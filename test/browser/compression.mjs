// Two people chat through the demo on a server with wsCompression.
import assert from 'node:assert/strict';
import { demoServer } from './server.mjs';

async function signIn(page, server, uid) {
  const extensions = [];
  const devtools = await page.context().newCDPSession(page);
  devtools.on('Network.webSocketHandshakeResponseReceived',
    ({ response }) => extensions.push(response.headers['Sec-WebSocket-Extensions']));
  await devtools.send('Network.enable');
  await page.goto(server.demo);
  await page.fill('#uid', uid);
  await page.click('form.login .primary');
  await page.waitForSelector('.link-line[data-state="online"]');
  return extensions;
}

async function say(page, text) {
  await page.fill('#compose', text);
  await page.press('#compose', 'Enter');
}

const sees = (page, text) => page.waitForSelector(`.message.theirs .text:text-is("${text}")`);

export const compression = {
  async people_chat_with_compression_negotiated({ context }) {
    const server = await demoServer({ wsCompression: true });
    const [anna, ben] = [await context.newPage(), await context.newPage()];
    try {
      await server.start();
      const handshakes = [await signIn(anna, server, 'anna'), await signIn(ben, server, 'ben')];
      await anna.click('#new-chat');
      await anna.click('.tabs [data-mode="person"]');
      await anna.fill('#chat-id', 'ben');
      await anna.click('dialog .primary');
      await anna.waitForSelector('#thread-name:text-is("ben")');
      await say(anna, 'Hello Ben');
      await ben.click('.chat-row[data-key="1:anna"]');
      await sees(ben, 'Hello Ben');
      const long = '你好'.repeat(900); // arrives in several fragments
      await say(ben, long);
      await sees(anna, long);
      // One handshake each: a frame that Chromium rejects would cause a reconnect.
      for (const extensions of handshakes)
        assert.deepEqual(extensions, ['permessage-deflate; client_no_context_takeover']);
      assert.equal(await server.stop(), 0);
    } finally {
      await Promise.all([anna.close(), ben.close()]);
      await server.stop();
      await server.end();
    }
  },
};
