// An app that was written for the last release, on that release's adapter and on this one, and the caches of all releases; part of offline.mjs.
// Two users take the same steps in groups of their own, and after each step their apps must have seen the same.
import assert from 'node:assert/strict';
import { isDeepStrictEqual } from 'node:util';
import { eventually } from '../sdk/suite.mjs';
import { RUNS } from './client.mjs';
import { RELEASE, RELEASE_0_9, releasedScript, sendFile, show, wordsOf } from './device.mjs';

// It has every field of the object, so that an added one shows, and the values of those that do not name a time or an id.
const formOf = (m) => m && [Object.keys(m).sort(), wordsOf(m), m.messageSeq, m.status, m.reason, m.send, m.rootSeq, m.thread, m.threadLine,
  m.remoteExtra.isEdit, m.reactions?.map(({ emoji, count, mine }) => [emoji, count, mine])];

async function start(device, options) {
  const tab = await device.open(options);
  const { chat, sdk: { chatManager }, uid } = tab;
  const events = { connection: [], message: [], status: [], task: [], upload: [], update: new Set() };
  chat.on('connection', (link) => events.connection.push([link.state, Object.keys(link)]));
  // How changes are gathered into events depends on their timing.
  chat.on('update', ({ messages, deletedSeqs }) => [...messages.map(wordsOf), ...deletedSeqs].forEach((one) => events.update.add(String(one))));
  chatManager.addMessageListener((message) => events.message.push(wordsOf(message)));
  chatManager.addMessageStatusListener(({ reasonCode }) => events.status.push(reasonCode));
  tab.sdk.taskManager.addListener((task) => events.task.push([task.status, task.progress()]));
  chat.on('upload', ({ message, progress }) => events.upload.push([wordsOf(message), progress]));
  await tab.synced();
  const views = [show(tab, uid), show(tab, uid, { view: 'main' })];
  const list = chat.observe.conversations();
  list.subscribe(() => {});
  await eventually('it is loaded', () => views.every((view) => view().length));
  const seen = () => JSON.parse(JSON.stringify({ ...events, update: [...events.update].sort(), errors: tab.errors, syncs: tab.syncs, unsent: chat.unsent().map(wordsOf),
    views: views.map(({ snapshot }) => ({ ...snapshot(), messages: snapshot().messages.map(formOf) })),
    list: list.getSnapshot().map((c) => [Object.keys(c), c.unread, c.mute, c.mentionSeq, c.lastMessage && wordsOf(c.lastMessage)]) }).replaceAll(uid, 'UID'));
  return { device, tab, chat, uid, views, seen, channel: tab.channel(uid, 2), group: { channel_id: uid, channel_type: 2 } };
}

// Each step has a sign of its end, and may return a value to compare.
// After an answer to unread messages, an edit or a recall, an adapter reads the chat's row at a time of its own. That read replaces
// the preview of an unsent message, and can overtake a live one. So a step waits for it, or no such message follows.
const stepsOf = ({ server, say, change }) => [
  [({ uid }) => void say(uid, 'second'), /"second"/],
  [async ({ tab, uid, group }) => {
    await server.post('/group/member', { ...group, member: uid, mute_until: -1 });
    await tab.send(uid, 2, 'refused');
  }, /"refused",\w+,2,25/],
  [({ chat }) => chat.resend(chat.unsent()[0]), /"status":\[[\d,]*25,25\]/],
  [({ chat }) => chat.discard(chat.unsent()[0]), /"unsent":\[\]/],
  [async ({ chat, tab, uid, group }) => {
    await server.post('/group/member', { ...group, member: uid, mute_until: 0 });
    const { messageSeq } = await tab.acked(await tab.send(uid, 2, 'own'));
    await eventually('the row is read', () => Number(chat.observe.conversations().getSnapshot()[0].extra.last_message.message_seq) === messageSeq);
    return messageSeq;
  }, /"own",3/],
  [({ uid }) => void say(uid, 'reply', { topic: 're:1' }), /"count":1/],
  [({ uid }) => void server.send('eve', uid, 2, { type: 1, content: 'look', mention: { uids: [uid] } }), /false,5,"look"/],
  [({ chat }) => chat.unread(), /"look"/],
  [({ views }) => views[0].timeline.seen(5), /0,false,0,"look"/],
  [({ tab, uid }) => void sendFile(tab, uid, 'photo'), /"photo",6/],
  [async ({ chat, tab, channel }) => {
    const content = Object.assign(new chat.MessageFile(undefined, 'uploaded'), { url: await chat.upload(channel, tab.file('uploaded')) });
    const message = await tab.sdk.chatManager.send(content, channel);
    return [message.content === content, content.url.length];
  }, /"uploaded",7/],
  [({ uid }) => change('/message/reaction', uid, 'second', { emoji: 'x', on: true }).then(() => {}), /\["x",1,false\]/],
  [async ({ chat, tab, views }) => wordsOf(await chat.edit(views[0].snapshot().messages[2], new tab.names.MessageText('edited'))), /"edited"/],
  [({ uid }) => change('/message/revoke', uid, 'second').then(() => {}), /"recalled",2/],
  [({ chat, channel }) => Promise.all([2, 3, 99].map((seq) => chat.message(channel, seq).then(formOf))), /"edited"/],
  [({ tab, uid }) => tab.away(() => say(uid, 'missed')), /"syncs":2/],
  [({ chat, views }) => chat.recall(views[0].snapshot().messages[0]).catch(({ name, status, code }) => [name, status, code]), /"missed"/],
];

async function compare(world) {
  const { version } = RELEASE;
  const release = new Function(`${releasedScript()}; return released;`)();
  for (const [name, limits] of Object.entries({ with: {}, without: null })) {
    await world.check(`${name} the cache, an app for ${version} sees the same events and values`, async () => {
      const apps = await Promise.all([['old', release], ['new']].map(async ([age, adapter]) =>
        start(await world.deviceOf(`${age}-${name}-${version}`), { limits, release: adapter })));
      for (const [i, [step, sign]] of stepsOf(world).entries()) {
        const [before, now] = await Promise.all(apps.map(step));
        assert.deepEqual(now, before, `the result of step ${i}`);
        await eventually(`step ${i}`, () => sign.test(JSON.stringify(apps[0].seen())) && isDeepStrictEqual(apps[1].seen(), apps[0].seen())).catch((error) => {
          assert.deepEqual(apps[1].seen(), apps[0].seen());
          throw error;
        });
      }
    });
  }
}

async function openCache(world, { version, commit }) {
  await world.check(`the cache that ${version} has stored opens without a network`, async () => {
    const release = new Function(`${releasedScript({ commit })}; return released;`)();
    const device = await world.deviceOf(`stored-${version}`);
    const { uid } = device;
    await world.visit(device, [[uid]], { release });
    device.disconnect();
    const tab = await device.open();
    const chat = show(tab, uid);
    await world.becomes(() => [chat(), world.listOf(tab)], [[`${uid} 1`], [[uid, 1, `${uid} 1`]]]);
  });
}

export async function released(world) {
  await compare(world);
  for (const release of [RELEASE, RELEASE_0_9]) await openCache(world, release);
  for (const version of ['0.7.0', '0.8.0']) {
    await world.check(`the cache that ${version} has stored opens without a network`, async () => {
      const device = await world.deviceOf(`stored-${version}`);
      const { uid } = device;
      const at = device.restore(`copy-${version}`);
      device.disconnect();
      const tab = await device.open({ run: RUNS.find(({ bare }) => bare) });
      tab.clock.now = () => at; // A copy ends after 30 days. The storage has not answered yet.
      const chat = show(tab, uid);
      await world.becomes(() => [chat(), world.listOf(tab)], [[`${uid} 1`], [[uid, 1, `${uid} 1`]]]);
    });
  }
}
