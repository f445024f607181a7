// Every kind of client in one group: the EasySDKs for JavaScript and Rust, the frames of those for Android, iOS and
// Flutter, and binary clients. `version3` names the phones that get the frames of WuKongIM 3 from this server.
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { createRequire } from 'node:module';
import { createInterface } from 'node:readline';
import { connect as connectEasyJs } from './easyjs_tests.mjs';
import { JsClient } from './js_client.mjs';
import { Rpc } from './rpc_tests.mjs';
import { eventually, test } from './suite.mjs';

const PERSON = 1;
const GROUP = 2;
const NOT_SUBSCRIBER = 3;
const SYSTEM = '____system';

const base64 = (bytes) => Buffer.from(bytes).toString('base64');
const snakeCase = (object) => Object.fromEntries(Object.entries(object).map(
  ([name, value]) => [name.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`), value]));
const same = (value) => value;

const SHAPES = {
  android: { names: snakeCase, payload: same, binary: false },
  ios: { names: same, payload: same, binary: true },
  flutter: { names: same, payload: (value) => base64(JSON.stringify(value)), binary: false },
};

// Writes the frames of a mobile EasySDK, and acknowledges every message.
class Phone extends Rpc {
  static async connect(server, kind, uid = kind) {
    const phone = Object.assign(new Phone(server, uid), { shape: SHAPES[kind] });
    await phone.open();
    phone.socket.on('message', (data) => phone.arrived(JSON.parse(data)));
    phone.login = (await phone.call('connect', phone.connectParams())).result;
    return phone;
  }

  write(method, params, id) {
    this.socket.send(JSON.stringify({ jsonrpc: '2.0', method, params: this.shape.names(params), id }),
      { binary: this.shape.binary });
  }

  call(method, params) {
    const id = `${method}-${++this.next}`;
    this.write(method, params, id);
    return this.answer(id);
  }

  arrived({ method, params }) {
    if (method !== 'recv' || this.silent) return;
    this.write('recvack', { header: this.shape.names(params.header), messageId: params.messageId, messageSeq: params.messageSeq });
  }

  send(channelId, channelType, value, more = {}) {
    return this.call('send', { clientMsgNo: `${this.uid}-${this.next}`, channelId, channelType,
      payload: this.shape.payload(value), header: this.shape.names({ redDot: true, noPersist: false }), ...more });
  }

  get messages() {
    return this.got.filter((frame) => frame.method === 'recv').map((frame) => frame.params);
  }

  message(messageId) {
    return eventually(`${this.uid}: message ${messageId}`, () => this.messages.find((m) => m.messageId === messageId));
  }
}

// The program in rust/.
class Rust {
  static async connect(server) {
    const rust = new Rust();
    rust.lines = [];
    rust.process = spawn(process.env.SDK_RUST, [server.ws, 'rust', await server.token('rust', 2)], { stdio: ['pipe', 'pipe', 'inherit'] });
    createInterface({ input: rust.process.stdout }).on('line', (line) => rust.lines.push(JSON.parse(line)));
    await eventually('rust: login', () => rust.lines[0]?.ready);
    return rust;
  }

  send(group, payload) {
    const from = this.lines.length;
    this.process.stdin.write(`${JSON.stringify({ group, payload })}\n`);
    return eventually('rust: result', () => this.lines.slice(from).find((line) => !line.message));
  }

  get messages() {
    return this.lines.filter((line) => line.message).map((line) => line.message);
  }
}

const text = (content) => ({ type: 1, content });
const contents = (messages) => messages.map(
  ({ payload }) => (typeof payload === 'string' ? JSON.parse(Buffer.from(payload, 'base64')) : payload).content);
const unacknowledged = async (server) => (await (await fetch(`${server.api}/varz`)).json()).retry_queue;

async function sendBytes(server, from, to, type, bytes) {
  const sent = await server.send(from, to, type, null, { payload: base64(bytes), header: { red_dot: 0 }, wait: 1 });
  return sent.message_idstr;
}

async function everybodyChats(server, phones, rust, easyjs) {
  const binary = [];
  for (const sdk of ['1.0.4', '1.3.5']) {
    binary.push(new JsClient(Object.assign(server, { sdk }), `js-${sdk}`, await server.token(`js-${sdk}`, 1)));
    await binary.at(-1).connect();
  }
  const uids = [...phones.map((p) => p.uid), 'rust', 'easyjs', ...binary.map((c) => c.uid)];
  const says = (uid) => `${uid}: "你好" 😀`;
  await server.group('all', uids);
  for (const phone of phones) assert.equal((await phone.send('all', GROUP, text(says(phone.uid)))).result.reasonCode, 1);
  assert.deepEqual(await rust.send('all', text(says('rust'))), { reason: 1 });
  assert.equal((await easyjs.im.send('all', GROUP, text(says('easyjs')))).reasonCode, 1);
  for (const client of binary) assert.equal((await client.acked(await client.send('all', GROUP, says(client.uid)))).reasonCode, 1);

  const lists = [...[...phones, rust, easyjs].map((c) => () => contents(c.messages)), ...binary.map((c) => () => c.texts())];
  const heard = lists.map((list) => () => [...new Set(list())]); // a late acknowledgement causes a repeat
  for (const [i, uid] of uids.entries()) {
    await eventually(`${uid} has all`, () => heard[i]().length >= uids.length - 1);
    assert.deepEqual(heard[i](), uids.filter((other) => other !== uid).map(says), uid);
  }
  await eventually('all are acknowledged', async () => await unacknowledged(server) === 0);
  for (const client of binary) client.end();
}

async function payloadsHaveTheirForm(server, phones, isVersion3) {
  const nested = (levels) => `${'{"a":'.repeat(levels)}1${'}'.repeat(levels)}`;
  const objects = ['{}', ' \n{"a": [1, {"b": null}],\n"c": "}"}\t', nested(30), JSON.stringify(text('x'.repeat(200000)))];
  const others = ['[1]', '"text"', '{"a":1},"fromUid":"boss"', '{"a":1}}}{"method":"disconnect"}', '{"a":tru}', '{"a":"\\ud800"}',
    nested(31), Buffer.from([0x7b, 0x22, 0xff, 0x22, 0x3a, 0x31, 0x7d])];
  await server.group('phones', phones.map((p) => p.uid));
  for (const bytes of [...objects, ...others]) {
    const id = await sendBytes(server, 'ann', 'phones', GROUP, bytes);
    for (const phone of phones) {
      const { payload, fromUid } = await phone.message(id);
      const asObject = isVersion3(phone) && objects.includes(bytes);
      assert.deepEqual([payload, fromUid], [asObject ? JSON.parse(bytes) : base64(bytes), 'ann'], phone.uid);
    }
  }
}

async function aRepeatHasTheSameForm(server, android) {
  android.silent = true;
  const id = await sendBytes(server, 'ann', android.uid, PERSON, '{"n":1}');
  const repeat = await eventually('repeat', () => android.messages.find((m) => m.messageId === id && m.header.dup));
  android.silent = false;
  assert.deepEqual([repeat.payload, repeat.header], [{ n: 1 }, { redDot: false, dup: true }]);
}

async function androidIsUnderstood(server, android) {
  const { login } = android;
  assert.deepEqual([login.reason_code, login.server_key, login.salt, login.time_diff, login.node_id, login.server_version],
    [1, '', '', login.timeDiff, login.nodeId, login.serverVersion]);
  const { connections } = await (await fetch(`${server.api}/connz?uid=android`)).json();
  assert.deepEqual(connections.map((c) => c.device_id), ['web_android']);
  const long = JSON.stringify(text('长'.repeat(5000)));
  for (const [payload, stored] of [['{ "a": "\\u597d" }'], [long], ['[1]'], ['1234', Buffer.from('1234', 'base64')]]) {
    const { result } = await android.send('strings', PERSON, payload);
    assert.deepEqual([result.message_id, result.message_seq], [result.messageId, result.messageSeq]);
    const message = (await server.history('android', 'strings', PERSON)).messages.at(-1);
    assert.deepEqual([message.payload, message.header.red_dot], [base64(stored ?? payload), 1]);
  }
  assert.equal((await android.send('strings', PERSON, '{"a":')).error.code, -32602);
}

export async function groupTests(server, tag, version3) {
  const phones = [];
  for (const kind of Object.keys(SHAPES)) phones.push(await Phone.connect(server, kind));
  const [android, ios, flutter] = phones;
  const isVersion3 = (phone) => version3.includes(phone.uid);
  const rust = await Rust.connect(server);
  const easyjs = await connectEasyJs(server, createRequire(import.meta.url)('easyjssdk'), 'easyjs');
  const check = (name, body) => test(`group, ${tag}: ${name}`, body);

  await check('everybody sends, receives and acknowledges', () => everybodyChats(server, phones, rust, easyjs));
  await check('only a valid object is a payload as it is', () => payloadsHaveTheirForm(server, phones, isVersion3));
  await check('a repeated message has the same form', () => aRepeatHasTheSameForm(server, android));
  await check('snake_case names and JSON text are read', () => androidIsUnderstood(server, android));

  await check('refusals', async () => {
    await server.group('closed', ['ann']);
    for (const phone of phones) {
      const { error, result } = await phone.send('closed', GROUP, text('no'));
      if (isVersion3(phone)) assert.deepEqual(error, { code: NOT_SUBSCRIBER, message: 'ReasonSubscriberNotExist' });
      else assert.equal(result.reasonCode, NOT_SUBSCRIBER);
    }
    assert.match((await rust.send('closed', text('no'))).error, /\b3\b/);
    const sending = easyjs.im.send('closed', GROUP, text('no'));
    if (isVersion3(flutter)) await assert.rejects(sending);
    else assert.equal((await sending).reasonCode, NOT_SUBSCRIBER);
  });

  await check('the system account, and settings', async () => {
    for (const phone of phones) {
      const notice = await phone.message(await sendBytes(server, SYSTEM, phone.uid, PERSON, '{}'));
      assert.deepEqual([notice.channelId, notice.fromUid], [isVersion3(phone) ? SYSTEM : '', '']);
      const sender = phone === flutter ? ios : flutter;
      const { result } = await sender.send(phone.uid, PERSON, text('read?'), { setting: { receipt: true } });
      const stream = phone === ios && isVersion3(ios) ? { stream: false } : {};
      assert.deepEqual((await phone.message(result.messageId)).setting, { receipt: true, ...stream });
    }
    if (!isVersion3(flutter)) return;
    await sendBytes(server, '', 'rust', PERSON, '{}');
    await eventually('rust: notice', () => rust.messages.some((m) => m.channelId === SYSTEM));
  });

  if (!isVersion3(flutter)) {
    await check('other clients get only the members of WuKongIM 2', () => {
      assert.deepEqual(Object.keys(flutter.login), ['serverVersion', 'timeDiff', 'reasonCode', 'nodeId']);
      assert.deepEqual(Object.keys(flutter.messages[0]),
        ['header', 'messageId', 'messageSeq', 'clientMsgNo', 'timestamp', 'channelId', 'channelType', 'fromUid', 'payload']);
    });
  }
  for (const phone of phones) phone.socket.close();
  rust.process.stdin.end();
  easyjs.im.destroy();
}
