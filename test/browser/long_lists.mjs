// Lists that are longer than the screen have rows only for what is near it, and behave as if they were whole; part of shaping.mjs.
import assert from 'node:assert/strict';
import { eventually, sendFiles } from './chatdemo.mjs';
import { badge, indexed, row, set } from './visit.mjs';

const LONG = 80;
const DRAWN_MAX = 30;
const numbers = (length) => Array.from({ length }, (_, i) => i);
const element = (uid, more = '') => `<wkim-chat token-url="/token/${uid}" ${more}></wkim-chat>`;
const scroll = (chat, scroller, share) => chat.$eval(scroller, (node, part) => { node.scrollTop = part * node.scrollHeight; }, share);
const focusedPlace = (chat) => chat.evaluate(() => Number(document.activeElement.closest('li')?.getAttribute('aria-posinset')));
const sizeOf = (chat, list) => chat.$$eval(`${list} > li:first-child`, (first) => first.map((li) => Number(li.getAttribute('aria-setsize')))[0]);

/** The places of the rows that can be seen, from 1. An empty item that stands for rows counts as 0. */
const placesInView = (chat, scroller) => chat.$eval(scroller, (node) => {
  const { top, bottom } = node.getBoundingClientRect();
  return [...node.querySelectorAll('li')].filter((li) => li.getBoundingClientRect().bottom > top + 1 && li.getBoundingClientRect().top < bottom - 1)
    .map((li) => Number(li.getAttribute('aria-posinset')));
});

/** In the middle and at the end, the screen has neighbouring rows, and few others exist. */
async function scrollsThrough(chat, scroller, list, length) {
  await eventually(() => sizeOf(chat, list), length);
  for (const share of [0.5, 1]) {
    await eventually(async () => {
      await scroll(chat, scroller, share); // The list's height changes while rows are measured.
      const places = await placesInView(chat, scroller);
      const isThere = share === 1 ? places.at(-1) === length : places[0] > length / 4;
      return isThere && places.every((place, i) => place === places[0] + i) || places;
    }, true);
    assert.ok(await chat.locator(`${list} > li`).count() < DRAWN_MAX);
  }
}

export function longLists(host, open) {
  const chatsOf = (uid) => Promise.all(numbers(LONG).map((i) => host.write(`${uid}-peer${i}`, uid, 'Hello')));
  return {
    async 'a long list of chats can be scrolled, searched and selected from, in both directions of writing'() {
      await host.node.post('/profile/set', { uid: 'lola-peer40', name: 'Zelda' });
      await chatsOf('lola');
      for (const lang of ['en', 'ar']) {
        await open(`${element('lola', `lang="${lang}"`)}<p class="far">The end</p>`, async (page, chat) => {
          await scrollsThrough(chat, '.chat-nav', '.chat-list', LONG);
          await scroll(chat, '.chat-nav', 0.5);
          await eventually(() => chat.locator('.chat-list > [aria-posinset="45"]').count(), 1);
          const key = await chat.getAttribute('[aria-posinset="45"] .chat-row', 'data-key');
          await scroll(chat, '.chat-nav', 0);
          await chat.waitForSelector(`[data-key="${key}"]`, { state: 'detached' });
          await page.evaluate(() => scrollTo(0, 400));
          await set(page, { selected: key.replace('1:', 'user:') });
          await eventually(async () => (await placesInView(chat, '.chat-nav')).at(-1), 45);
          assert.deepEqual([await chat.getAttribute('.chat-row.open', 'data-key'), await page.evaluate(() => scrollY)], [key, 400]);
          await chat.fill('#search', 'zeld');
          await eventually(() => chat.locator('.chat-list .name').allTextContents(), ['Zelda']);
        });
      }
    },

    async 'in a long list of chats, Tab reaches each row, the focus stays, and a message changes one row, also without frames'() {
      await chatsOf('tabea');
      await open(element('tabea'), async (page, chat) => {
        await badge(page, LONG);
        await eventually(() => sizeOf(chat, '.chat-list'), LONG);
        await chat.evaluate(() => { window.requestAnimationFrame = () => 0; });
        await chat.click('#search');
        await chat.focus('.chat-row');
        for (const i of numbers(39)) {
          await page.keyboard.press('Tab');
          assert.equal(await focusedPlace(chat), i + 2);
        }
        await eventually(async () => {
          await scroll(chat, '.chat-nav', 0); // The browser may still be scrolling to the focus.
          return (await placesInView(chat, '.chat-nav')).slice(0, 3);
        }, [1, 2, 3]);
        assert.equal(await focusedPlace(chat), 40);
        const peer = await chat.evaluate(() => document.activeElement.dataset.key.slice(2));
        await chat.$eval('.chat-list', (list) => {
          window.changed = new Set();
          new MutationObserver((records) => {
            for (const { target } of records) if (target.closest?.('.chat-row') && target.localName !== 'time') window.changed.add(target.closest('.chat-row').dataset.key);
          }).observe(list, { subtree: true, childList: true, attributes: true });
        });
        await host.node.post('/conversations/settings', { uid: 'tabea', channel_id: peer, channel_type: 1, pinned: true });
        await eventually(() => focusedPlace(chat), 1);
        await host.write(peer, 'tabea', 'News');
        await eventually(() => chat.textContent(`${row(peer)} .digest`), 'News');
        assert.deepEqual(await chat.evaluate(() => [...window.changed]), [`1:${peer}`]);
      });
    },

    async 'long lists of members, files and search results can be scrolled'() {
      await host.node.group('crowd', ['mia', ...numbers(LONG - 1).map((i) => `member${i}`)]);
      await Promise.all(numbers(40).map((i) => host.write('member0', 'crowd', `needle ${'and hay '.repeat(i % 4 * 6)}`, 2)));
      await open(element('mia', 'selected="group:crowd"'), async (page, chat) => {
        await chat.click('#members');
        await scrollsThrough(chat, '.panel-body', '.member-list', LONG);
        await chat.click('#close-panel');
        for (const batch of numbers(4)) {
          await sendFiles(chat, numbers(10).map((i) => ({ name: `file${batch}${i}.pdf`, mimeType: 'application/pdf', buffer: Buffer.from(`${batch} ${i}`) })));
          await eventually(() => chat.locator('.message.mine:is([data-state="sent"], [data-state="read"])').count(), 10 * batch + 10);
        }
        for (const target of ['#chat-settings', '#chat-files', '#more-files']) await chat.click(target);
        await scrollsThrough(chat, '.file-pages', '.file-list', 40);
        await page.keyboard.press('Escape');
        await chat.fill('#search', 'needle');
        await indexed(host, 'mia', 'needle', 40);
        await chat.press('#search', 'Enter');
        await eventually(() => sizeOf(chat, 'dialog ul'), 20);
        await chat.locator('dialog .quiet').first().click();
        await scrollsThrough(chat, 'dialog .member-list', 'dialog ul', 40);
      });
    },
  };
}
