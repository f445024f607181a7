// An app without a cache: it chats, edits, uploads, reads and founds a group, and checks what it sees after each step.
// Run by test_adapter.py in examples/app, whose packages it uses.
import assert from 'node:assert/strict';
import { createRequire } from 'node:module';
import { setTimeout as sleep } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';

const [adapter, api, url, wsUrl] = process.argv.slice(2);
const require = createRequire(`${process.cwd()}/`);
const sdk = require('wukongimjssdk');
const { install } = await import(adapter);
console.log = () => {}; // The SDK logs every packet.

const TEAM = { channel_id: 'team', channel_type: 2 };
const team = new sdk.Channel('team', 2);

async function backend(route, body) {
  const answer = await fetch(api + route, { method: 'POST', headers: { token: 'manager' }, body: JSON.stringify(body) });
  assert.ok(answer.ok, `${route}: ${answer.ok || await answer.text()}`);
  return answer.json();
}

async function say(payload, more) {
  const { data } = await backend('/message/send', { ...TEAM, from_uid: 'eve', header: { red_dot: 1 }, wait: 1,
    payload: btoa(JSON.stringify({ type: 1, ...payload })), ...more });
  return data.message_idstr;
}

async function becomes(step, read, expected) {
  const limit = Date.now() + 60_000;
  while (!isDeepStrictEqual(await read(), expected) && Date.now() < limit) await sleep(20);
  assert.deepEqual({ [step]: await read() }, { [step]: expected });
}

function follow(observable) {
  observable.subscribe(() => {});
  return observable.getSnapshot;
}

await backend('/user/token', { uid: 'ann', token: 'secret', device_flag: 1 });
await backend('/channel', { ...TEAM, subscribers: ['ann', 'eve'] });
const first = await say({ content: 'first' });

const chat = install(sdk, { url, wsUrl, uid: 'ann', token: 'secret', deviceId: 'desk' }); // The previous release ignores that option.
const errors = [];
chat.on('error', (error) => errors.push(error));
await new Promise((done) => chat.on('synced', done));

const timeline = chat.timeline(team, { at: 'newest' });
const [shown, list] = [timeline, chat.observe.conversations()].map(follow);
const words = () => shown().messages.map((m) => (m.remoteExtra.revoke ? 'recalled' : m.content.name ?? m.content.text));
const row = () => list().filter(({ channel }) => channel.isEqual(team)).map(({ unread, mentionSeq }) => ({ unread, mentionSeq }))[0];
const last = () => shown().messages.at(-1);
const send = (content) => chat.im.chatManager.send(content, team);
await becomes('the start', () => [words(), row()], [['first'], { unread: 1, mentionSeq: 0 }]);

await send(new sdk.MessageText('own'));
await becomes('a send', () => [words(), last().messageSeq, last().status], [['first', 'own'], 2, sdk.MessageStatus.Normal]);
await chat.edit(last(), new sdk.MessageText('edited'));
await backend('/message/reaction', { ...TEAM, login_uid: 'eve', message_id: last().messageID, emoji: 'x', on: true });
await backend('/message/revoke', { ...TEAM, login_uid: 'eve', enforce: false, message_id: first });
await becomes('changes', () => [words(), last().reactions?.map(({ emoji, count }) => [emoji, count])], [['recalled', 'edited'], [['x', 1]]]);
await chat.read(team, 2);

await say({ content: 'quiet', mention: { uids: ['ann'] } }, { header: { red_dot: 0 } });
await say({ content: 'look', mention: { uids: ['ann'] } });
await becomes('a mention', () => [last().messageSeq, row()], [4, { unread: 1, mentionSeq: 4 }]);

timeline.seen(4, 1);
await becomes('reading', async () => [row(), (await chat.unread()).total], [{ unread: 0, mentionSeq: 0 }, 0]);

await say({ type: 8, name: 'by the back-end', url: 'https://example.com/a', size: 1 });
await becomes('a file', () => [last().messageSeq, last().content instanceof chat.MessageFile], [5, true]);
await send(new chat.MessageFile(new Blob(['the bytes'], { type: 'text/plain' }), 'notes'));
await becomes('an upload', () => [words().slice(4), last().status], [['by the back-end', 'notes'], sdk.MessageStatus.Normal]);
assert.equal(await (await fetch(new URL(await chat.fileUrl(team, last().content.url), url))).text(), 'the bytes');

await backend('/group/member', { ...TEAM, member: 'ann', mute_until: -1 });
await send(new sdk.MessageText('refused'));
await becomes('a refusal', () => [last().status, last().reason, chat.unsent().length], [sdk.MessageStatus.Fail, 25, 1]);
chat.discard(chat.unsent()[0]);

await backend('/user/privacy', { login_uid: 'shy', who_may_write: 'known' });
const created = await chat.groups.create('Club', ['eve', 'shy']);
assert.deepEqual(created.skipped, ['shy']);

assert.deepEqual(errors, []);
chat.close();
console.info('the app has ended');
process.exit(); // The SDK's timers would keep it running.
