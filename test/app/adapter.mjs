// wkim-client with the published SDKs, against a real node.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { Server } from '../sdk/server.mjs';
import { eventually, summary, test } from '../sdk/suite.mjs';
import { behindProxy } from './bucket.mjs';
import { App, BARE, RUNS, same } from './client.mjs';
import { communities } from './communities.mjs';
import { moderation } from './moderation.mjs';
import { rooms } from './rooms.mjs';
import { Site } from './site.mjs';
import { social } from './social.mjs';

const site = await Site.make();
const server = await Server.one({ clientApi: { addr: '127.0.0.1:5400' }, storage: { sync: false },
  files: { s3: site.bucket, maxSize: 1000 } });

function open(run, uid, deviceFlag = 1) {
  const c = new App(run, server).install(uid,
    { deviceFlag, commands: true, profile: (channel) => ({ title: channel.channelID.toUpperCase() }) });
  c.room = c.channel(`room-${run.name}`, 2);
  c.conversation = () => c.sdk.conversationManager.findConversation(c.room);
  c.history = () => c.sdk.chatManager.syncMessages(c.room, new c.names.SyncOptions());
  return c.synced();
}

async function suite(run) {
  const [room, a, b] = ['room', 'ann', '安'].map((name) => `${name}-${run.name}`);
  const say = (content) => server.send(a, room, 2, { type: 1, content });
  const numbers = (n) => Array.from({ length: n }, (_, i) => String(i));
  const check = (name, body) => test(`${run.name}: ${name}`, body);
  await server.group(room, [a, b]);
  await say('old');
  await server.send(a, room, 2, null, { payload: '/w==' });
  const [ann, bob, phone] = [await open(run, a), await open(run, b), await open(run, b, 0)];

  await check('the providers return SDK objects', async () => {
    same((await bob.sdk.conversationManager.sync()).map((c) => [c.channel, c.unread]), [[bob.room, 2]]);
    same((await bob.history()).map((m) => m.content.constructor), [bob.names.MessageText, bob.names.UnknownContent]);
    await bob.sdk.channelManager.syncSubscribes(bob.room);
    same(bob.sdk.channelManager.getSubscribes(bob.room).map((s) => s.uid), [a, b]);
    same(bob.messages, []);
  });
  await check('what was missed arrives once, with a renewed token', async () => {
    await bob.away(async () => {
      await ann.sdk.chatManager.updateMessage((await ann.history())[0], new ann.names.MessageText('edited'));
      for (const n of numbers(230)) await say(n);
      await server.send('cleo', b, 1, { type: 1, content: 'a new chat' });
      await server.send(a, room, 2, { type: 99, cmd: 'ping' }, { header: { sync_once: 1 } });
      await server.post('/user/token', { uid: b, token: 'replaced', device_flag: 1 });
    });
    await bob.away(() => {});
    same([bob.texts(a), bob.texts('cleo')], [numbers(230), ['a new chat']]);
    same(bob.updates.flatMap((u) => u.messages).map((m) => m.content.text), ['edited']);
    same([bob.conversation().unread, bob.tokens, bob.commands.map((m) => m.content.cmd)], [232, 2, ['ping']]);
  });
  await check('messages written offline keep their order, and can be recalled', async () => {
    let sent;
    await bob.away(async () => { sent = await Promise.all(numbers(12).map((n) => bob.send(room, 2, n))); });
    await eventually('all arrive', () => ann.texts(b).length === 12 && sent[0].messageID);
    same(ann.texts(b), numbers(12));
    await bob.chat.recall(sent[0]);
    await eventually('the hint', () => ann.updates.some((u) => u.messages[0]?.remoteExtra.revoke), 30000);
  });
  await check('devices stay in step', async () => {
    await phone.sdk.channelManager.fetchChannelInfo(phone.room);
    await say('unread');
    await eventually('it counts', () => phone.conversation().lastMessage.content.text === 'unread' && phone.conversation().unread);
    bob.sdk.receiptManager.addReceiptMessages(bob.room, await bob.history());
    await bob.chat.settings(bob.room, { mute_until: -1, pinned: true });
    await eventually('read and muted', () => !phone.conversation().unread && phone.conversation().channelInfo.mute, 30000);
    assert.equal(phone.conversation().channelInfo.title, room.toUpperCase());
    await phone.chat.clear(phone.room, 245);
    await eventually('cleared', () => bob.updates.some((u) => u.deletedToSeq === 245) && !bob.conversation().lastMessage, 30000);
  });
  await check('a reply leaves the unread count, and reading clears it on both devices', async () => {
    await say('a question');
    await eventually('it counts', () => bob.conversation().unread && phone.conversation().unread);
    const answer = await bob.send(room, 2, 'an answer');
    await eventually('the other device has it', () => phone.conversation().lastMessage.content.text === 'an answer' && answer.messageSeq);
    assert.ok(bob.conversation().unread && phone.conversation().unread);
    await bob.chat.read(bob.room, answer.messageSeq);
    await eventually('it is read', () => !bob.conversation().unread && !phone.conversation().unread, 15000);
  });
  await check('a picture is uploaded before it is sent', async () => {
    const send = (text) => ann.sdk.chatManager.send(new ann.names.MessageImage(ann.file(text), 1, 1), ann.room);
    const large = await send('x'.repeat(1001));
    await ann.away(() => send('pixels'));
    const picture = await eventually('the picture', () => bob.messages.find((m) => m.contentType === 2));
    assert.equal(await (await fetch(await bob.chat.fileUrl(bob.room, picture.content.url))).text(), 'pixels');
    same([large.status, ann.errors.splice(0)], [ann.names.MessageStatus.Fail, ['too_large']]);
    large.content.file = ann.file('smaller');
    assert.ok(ann.chat.resend(large));
    const resent = await eventually('it is sent again', () => bob.messages.find((m) => m.clientMsgNo === large.clientMsgNo));
    assert.equal(await (await fetch(await bob.chat.fileUrl(bob.room, resent.content.url))).text(), 'smaller');
  });
  await check('a long gap and a removal reset the channel', async () => {
    for (const change of [() => Promise.all(numbers(11).map(async () => { for (const n of numbers(92)) await say(n); })),
      () => server.post('/channel/subscriber_remove', { channel_id: room, channel_type: 2, subscribers: [b] })]) {
      [ann, phone].forEach((c) => c.chat.close());
      Object.assign(bob, { updates: [], messages: [] });
      await bob.away(change);
      same([bob.updates.some((u) => u.reset), bob.messages], [true, []]);
    }
    same([bob.conversation(), ann.errors, bob.errors, phone.errors], [undefined, [], [], []]);
  });
  bob.chat.close();
}

try {
  await Promise.all([site.startS3(), server.start()]);
  for (const run of RUNS) await suite(run);
  await test('the bucket takes the signed upload once, and no other', async () => {
    const { url, headers } = await server.post('/file/upload',
      { login_uid: 'a', channel_id: 'b', channel_type: 1, size: 2, content_type: 'image/png' });
    const put = async (body, more) => (await fetch(url, { method: 'PUT', body, headers: { ...headers, ...more } })).status;
    same([await put('abc'), await put('ab', { 'Content-Type': 'text/html' }), await put('ab'), await put('cd'),
      (await fetch(url.split('?')[0])).status], [403, 403, 200, 412, 403]);
  });
  await behindProxy(site);
  await test('an upload is repeated after 409, and a download has its name', async () => {
    const gil = await open(RUNS.find((run) => !run.bare), 'gil');
    const [chat, channel, real, statuses] = [gil.chat, gil.channel('hal', 1), fetch, [409]];
    globalThis.fetch = async (url, init) =>
      (init?.method === 'PUT' && statuses.length ? new Response('', { status: statuses.pop() }) : real(url, init));
    const file = await chat.upload(channel, new Blob(['text'])).finally(() => { globalThis.fetch = real; });
    const got = await fetch(await chat.fileUrl(channel, file, 'é.txt'));
    assert.deepEqual([statuses, await got.text(), got.headers.get('Content-Disposition').split("''")[1]], [[], 'text', '%C3%A9.txt']);
    chat.close();
  });
  await test('without self-service, a change is refused with the name of the key', async () => {
    const { chat } = await open(RUNS[0], 'kim');
    await assert.rejects(chat.setProfile({ name: 'Kim' }), { code: 'not_configured', message: /clientApi.selfService/ });
    chat.close();
  });
  await test('after a restore, lost conversations go and their numbers are used again', async () => {
    const say = (content) => server.send('eve', 'dan', 1, { type: 1, content });
    const dan = await open(RUNS[0], 'dan');
    await say('kept');
    const { dir } = await server.post('/cluster/backup', { name: 'adapter' });
    await dan.away(() => Promise.all([say('lost'), server.send('fay', 'dan', 1, { type: 1, content: 'lost' })]));
    await dan.away(async () => {
      await server.stop();
      server.options.rootDir += '-restored';
      await server.configure();
      execFileSync(server.binary, ['restore', dir, '--config', server.config, '--skip-seq', '0'], { stdio: 'pipe' });
      await server.start();
    });
    same(dan.sdk.conversationManager.conversations.map((c) => [c.channel.channelID, c.unread]), [['eve', 1]]);
    await dan.away(() => say('new'));
    same(dan.texts('eve'), ['kept', 'lost', 'new']);
    dan.chat.close();
  });
  await server.stop();
  Object.assign(server.options, { customerService: { visitorsOn: true } }).clientApi.selfService = true;
  await server.configure();
  await server.start();
  for (const run of RUNS) await social(run, server);
  await Promise.all(RUNS.map((run) => rooms(run, server)));
  await moderation(BARE, server);
  await Promise.all(RUNS.map((run) => communities(run, server)));
} finally {
  await Promise.all([server.end(), site.end()]);
}
process.exit(summary());
