// The adapter's profiles, groups, typing, mentions and replies; part of adapter.mjs.
import assert from 'node:assert/strict';
import { eventually, test } from '../sdk/suite.mjs';
import { App, same } from './client.mjs';
import { POSITIONS, animations } from './samples.mjs';

const download = async (url) => (await fetch(url)).text();

export async function social(run, server) {
  const check = (name, body) => test(`${run.name}: ${name}`, body);
  const [ida, joe] = await Promise.all(['ida', 'joe'].map((name) => new App(run, server).install(`${name}-${run.name}`).synced()));
  const { channelManager, conversationManager, reminderManager } = joe.sdk;
  const roles = () => String(channelManager.getSubscribes(joe.room).map((s) => `${s.name} ${s.role}`));
  const say = async (c, text, more) => {
    const sent = await c.sdk.chatManager.send(Object.assign(new c.names.MessageText(text), more), c.room);
    return eventually(`${text} is stored`, () => sent.messageSeq && sent);
  };
  const arrived = (c, text) => eventually(text, () => c.messages.find((m) => m.content.text === text));

  await check('names, pictures and roles fill the SDK, and follow changes', async () => {
    await ida.chat.setProfile({ name: 'Ida', avatar: { size: 2, type: 'image/png', arrayBuffer: () => ida.file('me').arrayBuffer() } });
    ida.room = (await ida.chat.groups.create('Club', [joe.uid])).channel;
    joe.room = joe.channel(ida.room.channelID, 2);
    await Promise.all([channelManager.fetchChannelInfo(joe.room), channelManager.syncSubscribes(joe.room)]);
    same([channelManager.getChannelInfo(joe.room).title, roles()], ['Club', `Ida 1,${joe.uid} 0`]);
    assert.equal(await download(channelManager.getSubscribes(joe.room)[0].avatar), 'me');
    await assert.rejects(joe.chat.groups.remove(joe.room, [ida.uid]), { code: 'forbidden' });
    await ida.chat.setProfile({ name: 'Choir' }, ida.room);
    await eventually('the hint', () => channelManager.getChannelInfo(joe.room).title === 'Choir', 30000);
    await joe.away(() => ida.chat.groups.setRole(ida.room, joe.uid, 'admin'));
    await joe.chat.setProfile({ name: 'Joe' });
    await eventually('what was missed', () => roles() === 'Ida 1,Joe 2', 30000);
  });
  await check('a picture loses its position without a browser, and a user cannot link one', async () => {
    const bytes = new Uint8Array(animations(Buffer.alloc(0)).gif);
    await ida.chat.setProfile({ avatar: { size: bytes.length, type: 'image/gif', arrayBuffer: async () => bytes.buffer } });
    const stored = await download((await joe.chat.profile(joe.channel(ida.uid, 1), 0)).logo);
    same([stored.slice(0, 6), stored.includes(POSITIONS[1]), Buffer.from(bytes).includes(POSITIONS[1])], ['GIF89a', false, true]);
    await assert.rejects(ida.chat.setProfile({ avatar: 'https://example.com/a.png' }), { status: 400 });
  });
  await check("a phone's push registration outlasts a new token, and a sign-out removes it and no other device's", async () => {
    const phone = await new App(run, server).install(`kim-${run.name}`).synced();
    const devices = async () => (await server.post('/push/devices', { uid: phone.uid })).devices.map((device) => device.device_id);
    await phone.chat.api.post('/push/register', { device_id: 'phone', provider: 'fcm', token: `phone-${run.name}` });
    await server.post('/user/token', { uid: phone.uid, token: 'replaced', device_flag: 1 });
    await eventually('it is registered again', async () => await phone.chat.api.get('/route') && phone.tokens > 1 && (await devices()).length);
    await server.post('/push/register', { uid: phone.uid, device_id: 'other', device_flag: 1, provider: 'fcm', token: `other-${run.name}` });
    await phone.chat.signOut();
    same(await devices(), ['other']);
  });
  await check('two tabs are one device with a token of its own, which another device lists and signs out', async () => {
    const uid = `lea-${run.name}`;
    const open = async (deviceId) => {
      await server.post('/user/token', { uid, token: `of-${deviceId.length}`, device_flag: 1, device_id: deviceId });
      return new App(run, server).install(uid, { deviceId, token: `of-${deviceId.length}` }).synced();
    };
    const [desk, ...tabs] = [await open('desk'), await open('平板 1'), await open('平板 1')];
    await tabs[0].chat.api.post('/push/register', { device_id: 'web', provider: 'fcm', token: `tablet-${run.name}` });
    const listed = await desk.chat.devices.list();
    same(listed.map(({ device_id: id, connections, current }) => [id, connections, current]), [['平板 1', 2, false], ['desk', 1, true]]);
    await desk.chat.devices.signOut(listed[0]);
    await eventually('both tabs are out', () => tabs.every(({ links }) => links.at(-1) === 'kicked'));
    await assert.rejects(tabs[1].chat.devices.list(), { status: 401 });
    same([(await server.post('/push/devices', { uid })).devices, desk.links.at(-1)], [[], 'online']);
    for (const deviceId of ['', ' a', 'a\tb', 'é'.repeat(65), 7]) assert.throws(() => new desk.adapter.ClientApi({ url: '', uid, token: '', deviceId }), /deviceId must/);
    for (const { chat } of [desk, ...tabs]) chat.close();
  });
  await check('typing stays out of the queue, the listeners and the preview', async () => {
    const [typists, own] = [[], []];
    joe.chat.on('typing', ({ uids }) => typists.push(uids));
    ida.sdk.chatManager.addMessageListener((m) => own.push(m));
    for (let i = 0; i < 5; i++) ida.chat.typing(ida.room);
    same([ida.sdk.chatManager.sendingQueues.size, own], [0, []]);
    await eventually('the signal', () => typists.length);
    same([conversationManager.findConversation(joe.room).lastMessage, joe.messages], [undefined, []]);
    const sent = await say(ida, 'hello');
    await arrived(joe, 'hello');
    same([typists, ida.acks.map((ack) => ack.clientSeq)], [[[ida.uid], []], [sent.clientSeq]]);
  });
  await check('the first unread mention is a reminder', async () => {
    const reminder = () => conversationManager.findConversation(joe.room).simpleReminders[0];
    await joe.away(async () => {
      await say(ida, 'you', { mention: { uids: [joe.uid] } });
      await say(ida, 'all', { mention: { all: true } });
    });
    for (const seq of [2, 3]) {
      await eventually(`mention ${seq}`, () => reminder()?.messageSeq === seq, 30000);
      await reminderManager.done([reminder().reminderID]);
    }
    await eventually('all are read', () => !reminder() && !conversationManager.findConversation(joe.room).isMentionMe, 30000);
  });
  await check('a reply leads to its original as it is now', async () => {
    await say(joe, 'hi', { reply: joe.chat.quote(await arrived(joe, 'hello')) });
    const reply = await arrived(ida, 'hi');
    await say(joe, 'me too', { reply: joe.chat.reference(await arrived(joe, 'hello')) });
    const pointer = await arrived(ida, 'me too');
    assert.equal((await ida.chat.original(pointer)).content.text, 'hello');
    assert.doesNotMatch(JSON.stringify(pointer.content.contentObj), new RegExp(`hello|${ida.uid}`));
    await ida.chat.recall(await ida.chat.original(reply));
    same([reply.content.reply.content.text, (await ida.chat.original(reply)).remoteExtra.revoke], ['hello', true]);
    reply.content.reply.messageSeq = 99;
    assert.equal(await ida.chat.original(reply), undefined);
  });
  await check('a block hides presence and prevents adding', async () => {
    let online;
    await joe.send(ida.uid, 1, 'direct');
    await arrived(ida, 'direct');
    ida.chat.people.watch([joe.uid, 'nobody'], (uids) => { online = String(uids); });
    await eventually('online', () => online === joe.uid);
    await ida.away(() => joe.chat.people.block([ida.uid]));
    await eventually('hidden', () => online === '');
    for (let i = 0; i < 2; i++) await joe.chat.groups.leave(joe.room);
    same([await joe.chat.people.blocked(), (await ida.chat.groups.add(ida.room, [joe.uid])).skipped], [[ida.uid], [joe.uid]]);
    await eventually('the group is gone', () => !roles() && !conversationManager.findConversation(joe.room));
    same([ida.errors, joe.errors], [[], []]);
  });
  [ida, joe].forEach((c) => c.chat.close());
}
