// The Easy SDK for JavaScript, in both versions that can be had, against one server.
import assert from 'node:assert/strict';
import { createRequire } from 'node:module';
import WebSocket from 'ws';
import { eventually, test } from './suite.mjs';

const PERSON = 1;
const GROUP = 2;
const WEB = 1;

const require = createRequire(import.meta.url);         // its files for `import` are no modules for Node
const VERSIONS = { '2.0.4': 'easyjssdk-2.0.4', '2.0.5': 'easyjssdk' };

globalThis.WebSocket ??= WebSocket;

export async function connect(server, module, uid, level = 0) {
  const token = (await server.token(uid, WEB, level)) || 'any';
  const im = module.WKIM.init(server.ws, { uid, token, deviceFlag: WEB }, { singleton: false });
  const seen = { im, uid, messages: [], events: [], errors: [], ends: [], connects: 0 };
  im.on(module.Event.Connect, () => { seen.connects++; });
  im.on(module.Event.Message, (m) => seen.messages.push(m));
  im.on(module.Event.CustomEvent, (e) => seen.events.push(e));
  im.on(module.Event.Error, (e) => seen.errors.push(e));
  im.on(module.Event.Disconnect, (e) => seen.ends.push(e));
  await im.connect();
  return seen;
}

async function one(server, version, module) {
  const tag = `easyjs-${version}`;
  const ann = await connect(server, module, `${tag}-ann`);
  const bob = await connect(server, module, `${tag}-bob`);
  const group = `${tag}-group`;
  await server.group(group, [ann.uid, bob.uid]);

  await test(`${tag}: people and groups`, async () => {
    const ack = await ann.im.send(bob.uid, PERSON, { type: 1, content: 'hello 你好 😀' });
    assert.deepEqual([ack.reasonCode, ack.messageSeq, typeof ack.messageId], [1, 1, 'string']);
    const got = await eventually('recv', () => bob.messages[0]);
    assert.deepEqual([got.payload, got.fromUid, got.channelId, got.channelType, got.messageId],
      [{ type: 1, content: 'hello 你好 😀' }, ann.uid, ann.uid, PERSON, ack.messageId]);
    const sent = await Promise.all([...Array(50).keys()].map((i) => bob.im.send(group, GROUP, { type: 1, content: i })));
    assert.deepEqual(sent.map((a) => a.messageSeq), [...Array(50).keys()].map((i) => i + 1));
    await eventually('50 recvs', () => ann.messages.length === 50);
    assert.deepEqual(ann.messages.map((m) => m.payload.content), [...Array(50).keys()]);
  });

  await test(`${tag}: a streamed answer`, async () => {
    await server.send(`${tag}-robot`, bob.uid, PERSON, { type: 1, content: '...' }, { is_stream: 1, client_msg_no: `${tag}-s` });
    for (const word of ['one ', 'two'])
      await server.post('/message/event', { channel_id: bob.uid, channel_type: PERSON, client_msg_no: `${tag}-s`,
        event_id: word, event_type: 'stream.delta', payload: { kind: 'text', delta: word } });
    await eventually('events', () => bob.events.length === 2);
    assert.equal(bob.events.map((e) => e.data.payload.delta).join(''), 'one two');
  });

  await test(`${tag}: a ping has an answer, and a restarted server is found again`, async () => {
    await ann.im.sendRequest('ping', {}, 10000);
    assert.deepEqual([ann.errors, ann.ends], [[], []]);
    await server.stop();
    await server.start();
    await eventually('both are back', () => ann.connects === 2 && bob.connects === 2);
    await ann.im.send(bob.uid, PERSON, { type: 1, content: 'again' });
    await eventually('recv', () => bob.messages.some((m) => m.payload.content === 'again'));
  });

  ann.im.destroy();
  bob.im.destroy();
}

export async function easyJsTests(server) {
  for (const [version, name] of Object.entries(VERSIONS)) await one(server, version, require(name));
}
