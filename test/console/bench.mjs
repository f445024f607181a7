// What the console's lists cost the page, at a usual size and at ten times that: `make console-bench`.
// The figures are the CPU time of the page's main thread, so the server's speed does not count.
import { withBrowser } from '../browser/browser.mjs';
import { withSingleNode } from './access.mjs';
import { Driver } from './driver.mjs';
import { GROUP } from './site.mjs';

const ROUNDS = 3;
const painted = (page) => page.evaluate(() => new Promise((done) => requestAnimationFrame(() => setTimeout(done, 100))));

async function meter(context, page) {
  const session = await context.newCDPSession(page);
  await session.send('Performance.enable', { timeDomain: 'threadTicks' });
  const cpuMs = async () =>
    (await session.send('Performance.getMetrics')).metrics.find(({ name }) => name === 'TaskDuration').value * 1000;
  // The median of a few rounds. It waits for responses, because a search of the page would count as its work.
  return async (route, act, look) => {
    const costs = [];
    for (let i = 0; i < ROUNDS; i++) {
      await painted(page);
      const before = await cpuMs();
      await Promise.all([page.waitForResponse(new RegExp(`/v1/${route}`)).then((r) => r.finished()), act()]);
      await painted(page);
      await look?.();
      for (let last = -Infinity, now = await cpuMs(); now - last > 3; last = now, now = await cpuMs()) await painted(page);
      costs.push((await cpuMs()) - before);
    }
    return costs.sort((a, b) => a - b)[ROUNDS >> 1];
  };
}

const press = (page, label) =>
  page.evaluate((text) => [...document.querySelectorAll('main button')].findLast((b) => b.textContent === text).click(), label);

async function measure(context, scale) {
  const options = { auth: { users: ['admin:password-of-the-benchmark:*'] }, cluster: { slotCount: 64 * scale } };
  const costs = {};
  await withSingleNode(options, undefined, async (origin, node) => {
    const uids = Array.from({ length: 50 * (scale + ROUNDS) + 1 }, (_, i) => `user-${i}`);
    await node.group('busy', uids);
    for (const uid of uids) await Promise.all([node.token(uid, 0), node.send(uid, 'busy', GROUP, { content: uid })]);
    const ui = await Driver.open(context, origin);
    const { page } = ui;
    const cost = await meter(context, page);
    await ui.load('/');
    await ui.signIn('admin', 'password-of-the-benchmark');
    for (const [name, to, route, button] of [
      ['users, 50 shown', '/users', 'users', 'Load more'],
      ['messages, 50 shown', '/messages', 'messages', 'Load more'],
      ['transcript, 30 shown', '/transcript?channel_id=busy&channel_type=2', 'messages', 'Load earlier'],
    ]) {
      await ui.go(to);
      for (let i = 1; i < scale; i++) {
        await Promise.all([page.waitForResponse(new RegExp(`/v1/${route}`)), ui.button(button).click()]);
        await ui.settled();
      }
      const toNewRows = () => page.evaluate((end) => scrollTo(0, end * document.body.scrollHeight), Number(button === 'Load more'));
      costs[`${name}: one page more`] = await cost(route, () => press(page, button), toNewRows);
    }
    const open = (to) => page.evaluate((path) => history.pushState(null, '', path), `/web${to}`);
    costs['64 slots: open the page'] = await cost('cluster', () => open('/search').then(() => open('/slots')));
    costs['64 slots: refresh after a message'] = await cost('cluster', () => node.send(uids[0], 'busy', GROUP, {}));
    await page.close();
  });
  return costs;
}

await withBrowser(async (context) => {
  const [usual, tenfold] = [await measure(context, 1), await measure(context, 10)];
  const row = (name) => ({ 'usual, ms': Math.round(usual[name]), 'tenfold, ms': Math.round(tenfold[name]) });
  console.table(Object.fromEntries(Object.keys(usual).map((name) => [name, row(name)])));
});
