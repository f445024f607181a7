// What the user has seen and can see: hidden pages, unsent messages of all chats, and the cache's answers; part of offline.mjs.
import assert from 'node:assert/strict';
import { eventually } from '../sdk/suite.mjs';
import { same } from './client.mjs';
import { never, sendFile, show, wordsOf } from './device.mjs';

const group = (id) => ({ channel_id: id, channel_type: 2 });

// Runs `body` with this process's clock ahead.
async function later(ms, body) {
  const { now } = Date;
  Date.now = () => now() + ms;
  await body().finally(() => { Date.now = now; });
}

async function hidden({ check, deviceOf, becomes, say, visit, listOf, unreadOf }) {
  for (const [name, limits] of Object.entries({ with: {}, without: null })) {
    await check(`${name} the cache, a hidden page reads nothing until it is visible, but chat.read does`, async () => {
      const device = await deviceOf(`hidden-${name}`);
      const { uid } = device;
      const tab = await (await device.open({ limits })).synced();
      const chat = show(tab, uid);
      tab.hide();
      for (const words of ['second', 'third', 'fourth']) await say(uid, words);
      await becomes(() => chat().length, 4);
      chat.timeline.seen(3);
      await device.connect(); // A timeline reports all that it has seen after a connect.
      await tab.chat.read(tab.channel(uid, 2), 1);
      same([await unreadOf(uid), tab.paths.filter((route) => route === '/conversations/read').length], [3, 1]);
      tab.hide(false);
      await becomes(() => unreadOf(uid), 1);
    });
  }
  await check('offline, a hidden page does not read its cached messages, and one that closes never does', async () => {
    const device = await deviceOf('covered', 'closed');
    await visit(device, [['covered'], ['closed']]);
    device.disconnect();
    const tab = await device.open();
    const [chat, closed] = [show(tab, 'covered'), tab.chat.timeline(tab.channel('closed', 2))];
    const stop = closed.subscribe(() => {});
    await becomes(() => [chat().length, closed.getSnapshot().messages.length], [1, 1]);
    tab.hide();
    [chat.timeline, closed].forEach((timeline) => timeline.seen(1));
    stop();
    tab.hide(false);
    await becomes(() => listOf(tab).map(([id, unread]) => [id, unread]).sort(), [['closed', 1], ['covered', 0]]);
  });
}

function followUnsent(tab) {
  const unsent = tab.chat.observe.unsent();
  let told = unsent.getSnapshot();
  unsent.subscribe(() => { told = unsent.getSnapshot(); });
  return () => Array.from(told, (m) => [m.channel.channelID, wordsOf(m), tab.names.MessageStatus[m.status], m.reason]);
}

async function unsent({ check, deviceOf, becomes, history, server, listOf }) {
  await check('what was written to a group that has removed the user can be found, and does not list the group again', async () => {
    const device = await deviceOf('stays', 'removed');
    const tab = await (await device.open()).synced();
    const told = followUnsent(tab);
    device.disconnect();
    await Promise.all([tab.send('removed', 2, 'answer'), sendFile(tab, 'removed', 'photo'), tab.send('stays', 2, 'fine')]);
    await becomes(told, [['removed', 'answer', 'Wait', null], ['removed', 'photo', 'Wait', null], ['stays', 'fine', 'Wait', null]]);
    await server.post('/channel/subscriber_remove', { ...group('removed'), subscribers: ['stays'] });
    await device.connect();
    const failed = [['removed', 'answer', 'Fail', 3], ['removed', 'photo', 'Fail', 0]];
    await becomes(() => [told(), listOf(tab).length, device.text.match(/"reason":/g)?.length], [failed, 1, 2]);
    await tab.acked(await tab.send('removed', 2, 'again')); // It lists the group in this tab, but not in the copy.
    await becomes(() => device.text.match(/"reason":/g)?.length, 3);
    device.close(tab);
    device.disconnect();
    const next = await device.open();
    const toldNext = followUnsent(next);
    await becomes(() => [toldNext().slice(0, 2), listOf(next).map(([id]) => id)], [failed, ['stays']]);
    const { getSnapshot } = next.chat.observe.unsent();
    const before = getSnapshot();
    assert.ok(next.chat.discard(before[0]));
    await becomes(() => toldNext().length, 2);
    assert.ok(getSnapshot()[0] === before[1] && getSnapshot() === getSnapshot() && Object.isFrozen(before[1]));
  });
  await check("a message that has waited takes the server's time, in the timeline and in the list", async () => {
    const device = await deviceOf('dated');
    const tab = await (await device.open()).synced();
    const chat = show(tab, 'dated');
    await becomes(() => chat().length, 1);
    device.disconnect();
    await later(-3_600_000, () => tab.send('dated', 2, 'queued'));
    await device.connect();
    const { timestamp } = await eventually('it is stored', async () => (await history('dated'))[1]);
    const times = () => [chat.snapshot().messages[1].timestamp, ...tab.chat.observe.conversations().getSnapshot().flatMap((c) => [c.timestamp, c.lastMessage.timestamp])];
    await becomes(() => times().map((time) => Math.abs(time - timestamp) <= 1), [true, true, true]);
  });
}

async function answers({ check, deviceOf, becomes, server, say, change, visit, listOf }) {
  await check('offline, the cache gives a message and the unread total, and online the server does', async () => {
    const device = await deviceOf('asked', 'asked-muted');
    await say('asked', 'second');
    await server.post('/conversations/settings', { ...group('asked-muted'), uid: 'asked', mute_until: -1 });
    await visit(device, [['asked']]);
    await change('/message/revoke', 'asked', 'asked 1');
    device.disconnect();
    const tab = await device.open();
    const message = async (id, seq) => wordsOf(await tab.chat.message(tab.channel(id, 2), seq));
    same(await Promise.all([message('asked', 1), message('asked-muted', 1)]), ['asked 1', 'asked-muted 1']);
    assert.deepEqual(await tab.chat.unread(), { total: 2, muted: 1, partial: false });
    await tab.chat.read(tab.channel('asked', 2), 1);
    device.gate = never;
    same((await tab.chat.unread()).total, 1);
    Object.assign(device, { gate: undefined, online: true });
    same(await message('asked', 1), 'recalled');
    device.answer = () => ({ status: 403, body: '{"code":"channel_not_accessible"}', header() {} });
    await assert.rejects(message('asked', 2), { code: 'channel_not_accessible' });
  });
  await check('offline, a total says that the copy had no room for some chats', async () => {
    const device = await deviceOf('small', ...Array.from({ length: 12 }, (_, i) => `small${i}`));
    device.close(await (await device.open({ limits: { maxBytes: 2000 } })).synced());
    await eventually('the copy is written', () => device.text.includes('"rows"'));
    device.disconnect();
    const { total, partial } = await (await device.open()).chat.unread();
    same([total > 0 && total < 13, partial], [true, true]);
  });
  await check("a closed chat's pages grow past replies, commands and hidden messages", async () => {
    const device = await deviceOf('growing');
    const views = [{ view: 'main', hideBlocked: true, respectVisibles: ['eve'] }, { view: 'thread', rootSeq: 1 }];
    await say('growing', 'reply 1', { topic: 're:1' });
    await server.post('/user/block', { uid: 'growing', uids: ['mal'] });
    await visit(device, views.map((view) => ['growing', view]));
    const tab = await (await device.open()).synced();
    await say('growing', 'reply 2', { topic: 're:1' });
    await say('growing', 'blocked', {}, 'mal');
    for (const payload of [{ type: 99, cmd: 'x' }, { type: 1, content: 'for others', visibles: ['mal'] }]) await server.send('eve', 'growing', 2, payload, { wait: 1 });
    await say('growing', 'plain');
    await say('growing', 'reply 3', { topic: 're:1' });
    await becomes(() => listOf(tab)[0][2], 'reply 3');
    device.close(tab);
    await eventually('it is written', () => device.holds('reply 3'));
    device.disconnect();
    const next = await device.open();
    const [main, thread] = views.map((view) => show(next, 'growing', view));
    await becomes(() => [main(), main.snapshot().messages[0]?.thread, main.snapshot().messages.at(-1)?.threadLine, thread()],
      [['growing 1', 'plain', 'reply 3'], { count: 3, lastSeq: 8 }, true, ['reply 1', 'reply 2', 'reply 3']]);
  });
  await check('offline, each expired message leaves the count and the mention once, also in a chat that was never opened', async () => {
    const device = await deviceOf('brief', 'unopened');
    await server.send('eve', 'brief', 2, { type: 1, content: 'code', mention: { uids: ['brief'] } }, { wait: 1, expire: 3600 });
    await say('brief', 'stays');
    await visit(device, [['brief']]);
    const tab = await (await device.open()).synced();
    for (const words of ['one', 'two']) await say('unopened', words, { expire: 3600 });
    const state = (one) => Array.from(one.chat.observe.conversations().getSnapshot(), (c) => [c.channel.channelID, c.unread, c.mentionSeq]).sort();
    await becomes(() => state(tab), [['brief', 3, 2], ['unopened', 3, 0]]);
    device.close(tab);
    await eventually('it is written', () => device.holds('two'));
    device.disconnect();
    await later(3_700_000, async () => {
      for (let starts = 0; starts < 2; starts++) {
        const next = await device.open();
        await becomes(async () => [state(next), (await next.chat.unread()).total, device.holds('code')], [[['brief', 2, 0], ['unopened', 1, 0]], 3, false]);
        device.close(next);
      }
    });
  });
}

export async function sight(world) {
  for (const part of [hidden, unsent, answers]) await part(world);
}
