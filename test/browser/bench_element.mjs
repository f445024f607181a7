// What a browser loads for <wkim-chat> until a chat with 30 texts shows: at a first visit, and at a second one with its HTTP cache.
// It also loads a page with only <wkim-unread>.
// It counts the node's responses with their headers, as the node has compressed them, and what comes over the WebSocket.
import assert from 'node:assert/strict';
import { withBrowser } from './browser.mjs';
import { eventually } from './chatdemo.mjs';
import { Host } from './host.mjs';
import { chatIn, row, shows, visit } from './visit.mjs';

const [FIRST_MAX, SECOND_CODE_MAX, BADGE_CODE_MAX] = [200_000, 10_000, 10_000];
const LINES = Array.from({ length: 30 }, (_, i) => `Line ${i} of an ordinary chat`);
const sum = (responses) => responses.reduce((total, { bytes }) => total + bytes, 0);
const kB = (bytes) => `${(bytes / 1000).toFixed(1)} kB`;

async function openChat(page) {
  const chat = await chatIn(page);
  await chat.click(row('seller'));
  await shows(chat, ...LINES);
}

async function measure(context, host, url, name, use = openChat) {
  Object.assign(host, { forwarded: [], socketBytes: 0 });
  await visit({ context, host }, url, async (page) => {
    await use(page);
    await eventually(() => host.socketBytes > 0, true);
  });
  const files = host.forwarded.filter((response) => response.url.startsWith('/im/chat/'));
  const [code, all] = [sum(files), sum(host.forwarded) + host.socketBytes];
  console.log(`${name}: ${kB(all)} in ${host.forwarded.length} requests, of which ${kB(code)} are code`);
  for (const { url: file, status, bytes } of files) console.log(`  ${status} ${kB(bytes).padStart(9)}  ${file}`);
  return { code, all };
}

const host = await Host.start();
try {
  for (const line of LINES) await host.write('seller', 'anna', line);
  await withBrowser(async (context) => {
    const { code } = await measure(context, host, host.page(host.same, '<wkim-unread token-url="/token/anna"></wkim-unread>', 'unread.js'), 'only a badge',
      (page) => page.waitForSelector(`wkim-unread[count="${LINES.length}"]`));
    assert.ok(code > 0 && code <= BADGE_CODE_MAX, `a badge may load ${kB(BADGE_CODE_MAX)} of code`);
  });
  const url = host.page(host.same, '<wkim-chat token-url="/token/anna"></wkim-chat>');
  await withBrowser(async (context) => {
    const [first, second] = [await measure(context, host, url, 'first visit'), await measure(context, host, url, 'second visit')];
    assert.ok(first.code > 0 && first.all <= FIRST_MAX, `a first visit may load ${kB(FIRST_MAX)}`);
    assert.ok(second.code < SECOND_CODE_MAX, `a second visit must load under ${kB(SECOND_CODE_MAX)} of code`);
  });
} finally {
  await host.end();
}
