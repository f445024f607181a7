// `observe.reads` and `observe.unread` follow the server, and recover by themselves; part of offline.mjs.
import assert from 'node:assert/strict';
import { readersOf } from '../../examples/app/node_modules/wkim-client/dist/index.js';
import { eventually } from '../sdk/suite.mjs';
import { RUNS } from './client.mjs';

const group = (id) => ({ channel_id: id, channel_type: 2 });

// Gives the snapshot of the last notification, so that a missing one shows.
function follow(observable) {
  let told = observable.getSnapshot();
  observable.subscribe(() => { told = observable.getSnapshot(); });
  return () => told;
}

export async function receipts({ check, deviceOf, becomes, server, say, visit, unreadOf }) {
  const read = (uid, id, seq) => server.post('/conversations/read', { ...group(id), uid, message_seq: seq });
  const member = (how, id, uid) => server.post(`/channel/subscriber_${how}`, { ...group(id), subscribers: [uid] });

  await check('a member who joins late is no reader of earlier messages', async () => {
    const [id, device] = ['newcomer', await deviceOf('newcomer')];
    await say(id, 'before', {}, id); // It is the second message.
    const tab = await device.open({ run: RUNS.find(({ bare }) => !bare) });
    const told = follow(tab.chat.observe.reads(tab.channel(id, 2)));
    await member('add', id, 'late');
    await say(id, 'after', {}, id);
    await read('late', id, 3);
    await becomes(() => [2, 3].map((seq) => readersOf(told().value ?? new Map(), seq).filter((uid) => uid === 'late')), [[], ['late']]);
  });

  for (const [i, limits] of [{}, null].entries()) {
    await check(`${limits ? 'with' : 'without'} the cache, receipts arrive after an offline start, and follow reads and members`, async () => {
      const [id, device] = [`seen${i}`, await deviceOf(`seen${i}`)];
      await say(id, 'question', {}, id);
      await say(id, 'again', {}, id);
      await read('mal', id, 2);
      device.disconnect();
      const tab = await device.open({ limits, run: RUNS[i] });
      const observable = tab.chat.observe.reads(tab.channel(id, 2));
      const told = follow(observable);
      const seen = () => ['mal', 'eve'].map((uid) => told().value?.get(uid) ?? told().error?.code ?? 0);
      await device.connect();
      await becomes(seen, [2, 0]);
      const before = told();
      await read('eve', id, 2);
      await becomes(seen, [2, 2]);
      assert.ok(!before.value.has('eve') && tab.chat.observe.reads(tab.channel(id, 2)) === observable);
      await member('remove', id, 'mal');
      await becomes(seen, [0, 2]);
      await tab.away(() => read('eve', id, 3));
      await becomes(seen, [0, 3]);
      await tab.away(() => member('remove', id, 'eve'));
      await becomes(seen, [0, 0]);
      await member('remove', id, id);
      await becomes(seen, ['channel_not_accessible', 'channel_not_accessible']);
      await member('add', id, id);
      await say(id, 'welcome back', {}, id);
      await becomes(seen, [0, 0]);
    });
  }
  await check('the unread total starts from the cache, and follows messages, reads, a mute and its end', async () => {
    const device = await deviceOf('badge', 'badge-b');
    await visit(device, [['badge']]);
    await say('badge-b', 'meanwhile');
    device.disconnect();
    const tab = await device.open();
    const told = follow(tab.chat.observe.unread());
    const is = (total, muted, partial = false) => becomes(told, { total, muted, partial });
    await is(2, 0, true);
    await device.connect();
    await is(3, 0);
    await say('badge', 'live');
    await is(4, 0);
    await read('badge', 'badge', 1);
    await is(3, 0);
    const mute = (until) => server.post('/conversations/settings', { ...group('badge-b'), uid: 'badge', mute_until: until });
    await mute(-1);
    await is(1, 2);
    const end = Math.ceil(Date.now() / 1000) + 2;
    await mute(end);
    await eventually('the mute is over', () => Date.now() > end * 1000);
    await is(await unreadOf('badge'), 0);
    assert.ok(!tab.paths.includes('/conversations/unread'));
  });
  await check('the list shows the end of each mute', async () => {
    const device = await deviceOf('hush', 'hush-b');
    const ids = ['hush', 'hush-b'];
    for (const id of ids) await say(id, 'hello');
    const tab = await (await device.open()).synced();
    const told = follow(tab.chat.observe.conversations());
    const mutes = () => ids.map((id) => told().find(({ channel }) => channel.channelID === id)?.mute);
    const end = Math.ceil(Date.now() / 1000) + 2;
    for (const [i, id] of ids.entries()) await server.post('/conversations/settings', { ...group(id), uid: 'hush', mute_until: end + i });
    await becomes(() => told().map(({ extra }) => extra.mute_until).sort(), [end, end + 1]);
    await becomes(mutes, [false, false]);
  });
  await check('a deleted conversation returns with its settings', async () => {
    const device = await deviceOf('back');
    const tab = await (await device.open()).synced();
    const [list, unread] = [follow(tab.chat.observe.conversations()), follow(tab.chat.observe.unread())];
    const shown = () => [list().map(({ mute, top }) => [mute, top]), unread().total, unread().muted];
    await tab.chat.settings(tab.channel('back', 2), { mute_until: -1, pinned: true });
    await becomes(shown, [[[true, true]], 0, 1]);
    await tab.chat.remove(tab.channel('back', 2));
    await becomes(shown, [[], 0, 0]);
    const before = tab.paths.length;
    await say('back', 'again');
    await becomes(shown, [[[true, true]], 0, 1]);
    assert.ok(tab.paths.slice(before).includes('/conversation/retry'), 'only the poll has brought the settings');
  });
}
