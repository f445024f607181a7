import assert from 'node:assert/strict';
import { DESKTOP } from './driver.mjs';

async function visitAll({ site, ui, page }, variant) {
  const menu = await page.locator('nav a').evaluateAll((links) => links.map((a) => a.pathname.slice('/web'.length)));
  assert.equal(menu.length, 15);
  const channel = 'channel_id=support&channel_type=2';
  const details = [
    '/node?id=1001',
    '/slot?id=3',
    '/user?uid=alice',
    `/channel?${channel}`,
    `/message?message_id=${site.messageId}&${channel}`,
    `/transcript?${channel}`,
    '/search?q=support',
  ];
  const faults = [];
  for (const route of [...menu, ...details]) {
    await ui.go(route);
    await ui.screenshot(`${variant}-${/[\w-]+/.exec(route) ?? 'overview'}`);
    const found = await page.evaluate(() => [
      ...[...document.querySelectorAll('.notice')].map((notice) => notice.innerText),
      ...(document.body.innerText.match(/undefined|NaN|\[object/g) ?? []),
      ...(document.documentElement.scrollWidth > innerWidth ? ['wider than the window'] : []),
    ]);
    if (variant !== 'zh') found.push(...(await ui.barriers()));
    faults.push(...found.map((fault) => `${route}: ${fault}`));
  }
  assert.equal(faults.length, 0, faults.join('; '));
}

export const tour = {
  every_page_in_english: (world) => visitAll(world, 'en'),

  async every_page_in_chinese(world) {
    const { ui, page } = world;
    await ui.button('中文').click();
    try {
      await page.reload();
      await ui.link('概览').waitFor();
      await visitAll(world, 'zh');
    } finally {
      await ui.button('English').click();
    }
  },

  async every_page_in_the_dark_theme_on_a_phone(world) {
    const { ui, page } = world;
    await ui.button('Dark theme').click();
    try {
      await ui.go('/charts?range=300');
      await ui.screenshot('dark');
      await page.setViewportSize({ width: 360, height: 760 });
      await ui.button('Menu').click();
      await ui.link('Slots').click();
      await ui.sees('Slots by leader');
      await visitAll(world, 'phone');
    } finally {
      await page.setViewportSize(DESKTOP);
      await ui.button('Light theme').click();
    }
  },
};
