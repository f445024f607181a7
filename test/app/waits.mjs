// The adapter's waits: slow and lost responses, callbacks that never answer, and refused logins; part of offline.mjs.
import assert from 'node:assert/strict';
import { createHmac, randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import path from 'node:path';
import { Server } from '../sdk/server.mjs';
import { eventually } from '../sdk/suite.mjs';
import { App, RUNS, same } from './client.mjs';
import { Device, Wait, hang, never, show, watchTimers } from './device.mjs';

const OK = { status: 200, body: '{}', header() {} };

function messagesOf(tab) {
  const messages = [];
  tab.chat.on('error', ({ code, message }) => messages.push(`${code}: ${message}`));
  return messages;
}

async function responses({ check, deviceOf, becomes, listOf, server }) {
  const { ClientApi } = new App(RUNS.find(({ bare }) => !bare), server).adapter;
  await check('a request that needs a higher feature level fails at once, although its status is 503', async () => {
    const body = JSON.stringify({ status: 503, code: 'unavailable', msg: 'run wkim-server upgrade' });
    let requests = 0;
    const request = async () => ++requests && { status: 503, body, header: (name) => (name === 'X-WK-Upgrade-Needed' ? '1' : undefined) };
    const api = new ClientApi({ url: '/im', uid: 'u', token: 't', platform: { request } });
    await assert.rejects(api.post('/feature'), { status: 503, message: 'run wkim-server upgrade' });
    same(requests, 1);
  });
  await check('each part of a response renews its limit, and an error says how far the response came', async () => {
    const open = [];
    const origin = createServer((_, response) => open.push(response)).listen(0, '127.0.0.1');
    await once(origin, 'listening');
    const api = new ClientApi({ url: `http://127.0.0.1:${origin.address().port}`, uid: 'u', token: 't' });
    const ask = async (route, parts) => {
      const result = api.get(route, { secret: 1 }, 1).catch(({ code, message }) => `${code}: ${message}`);
      const response = await eventually('the request', () => open.pop());
      for (const part of parts) {
        const wait = new Wait();
        response.write(part);
        await eventually('the limit starts again', () => wait.limit.cleared);
      }
      return { result, response };
    };
    try {
      const bytes = Buffer.from('{"text":"长"}');
      const whole = await ask('/whole', [bytes.subarray(0, 10), bytes.subarray(10, 11), bytes.subarray(11)]);
      whole.response.end();
      assert.deepEqual(await whole.result, { text: '长' });
      for (const [parts, end, expected] of [[[], 'wait', /^network: \S+\/route has not answered for 20 s$/],
        [['{'], 'wait', /^network: the response of \S+\/route has stalled for 20 s$/], [['{'], 'break', /^network: the response of \S+\/route broke off/]]) {
        const { result, response } = await ask('/route', parts);
        if (end === 'wait') new Wait().pass(20_000);
        else response.destroy();
        assert.match(await result, expected);
      }
    } finally {
      origin.close().closeAllConnections();
    }
  });
  await check('a request may wait behind earlier ones, but later ones do not keep it alive', async () => {
    const open = [];
    const request = (_, __, ___, received) => new Promise((done) => { open.push({ wait: new Wait(), received, done }); });
    const api = new ClientApi({ url: 'http://127.0.0.1', uid: 'u', token: 't', platform: { request } });
    const results = ['/first', '/second', '/third'].map((route) => api.get(route, {}, 1).then(() => 'done', ({ code }) => code));
    const [first, second, third] = await eventually('the requests', () => open.length === 3 && open);
    second.received();
    same([first.wait.pass(20_000), third.wait.pass(20_000), third.wait.pass(20_000)], [false, true, false]);
    second.done(OK);
    same(await Promise.all(results), ['network', 'done', 'network']);
  });
  await check('without signs of progress, a route earns time, but only while the socket works', async () => {
    const device = await deviceOf('signless');
    const tab = await (await device.open({ limits: null })).synced();
    const waited = [];
    const lose = () => tab.chat.api.post('/conversations/unread', {}, 1).catch(({ message }) => waited.push(Number(/for (\d+) s$/.exec(message)[1])));
    device.link = () => 'lost';
    for (let i = 0; i < 5; i++) await lose();
    tab.end();
    await lose();
    same(waited, [20, 40, 80, 160, 160, 20]);
  });
  for (const link of ['slow', 'mute']) {
    await check(`on a ${link} link, the list and a chat load`, async () => {
      const device = await deviceOf(`link-${link}`);
      device.link = (route) => (link === 'slow' || /list|messagesync/.test(route)) && link;
      const tab = await device.open({ limits: null });
      const chat = show(tab, device.uid);
      await becomes(() => [listOf(tab).length, chat(), tab.errors], [1, [`${device.uid} 1`], []]);
    });
  }
}

async function callbacks({ check, deviceOf, becomes, storedBy, server }) {
  for (const run of RUNS) {
    await check(`${run.name}: a token function that hangs is named and called again`, async () => {
      const device = await deviceOf(`hanging${Number(run.bare)}`);
      let calls = 0;
      device.token = (token) => (calls++ ? token : hang());
      const tab = await device.open({ run, limits: null });
      const errors = messagesOf(tab);
      await tab.send(device.uid, 2, 'hello');
      await becomes(async () => [await storedBy(device.uid, device.uid), calls, errors],
        [['hello'], 2, ["no_answer: the app's function `token` has not answered for 20 s"]]);
    });
  }
  await check('a token that comes late is used, as when the function asks the user', async () => {
    const device = await deviceOf('prompted');
    const answers = [];
    device.token = (token) => new Promise((done) => {
      if (answers.push(() => done(token)) === 1) hang();
    });
    const tab = await device.open({ limits: null });
    await eventually('the second call', () => answers.length === 2);
    answers[0]();
    await tab.synced();
    same(answers.length, 2);
  });
  await check("the server's name is shown until the app's profile function answers", async () => {
    const device = await deviceOf('named');
    await server.post('/profile/set', { channel_id: 'named', channel_type: 2, name: 'Stored' });
    let answer;
    const tab = await (await device.open({ limits: null, profile: () => new Promise((done) => { answer = done; }) })).synced();
    const [errors, { channelManager }, channel] = [messagesOf(tab), tab.sdk, tab.channel('named', 2)];
    const fetched = channelManager.fetchChannelInfo(channel);
    new Wait().pass(20_000);
    await fetched;
    same([channelManager.getChannelInfo(channel).title, errors], ['Stored', ["no_answer: the app's function `profile` has not answered for 20 s"]]);
    answer({ title: 'Own' });
    await becomes(() => channelManager.getChannelInfo(channel).title, 'Own');
  });
  for (const method of ['getItem', 'setItem']) {
    await check(`a store whose ${method} hangs is named, and holds up neither sending nor signing out`, async () => {
      const device = await deviceOf(method);
      let hangs = true;
      const store = { getItem() {}, setItem() {}, removeItem() {}, [method]() {
        if (!hangs) return undefined;
        hangs = false;
        return never();
      } };
      const tab = await device.open({ limits: null, store });
      const errors = messagesOf(tab);
      await tab.acked(await tab.send(method, 2, 'hello'));
      await becomes(() => errors[0], `no_answer: the store's \`${method}\` has not answered for 5 s`);
      // The lost write may still land, so the sign-out cannot promise an empty store.
      same(await tab.chat.signOut().then(() => 'empty', ({ code }) => code), method === 'getItem' ? 'empty' : 'no_answer');
    });
  }
}

async function logins({ check, becomes, server }) {
  await check('a refused login shows its reason, and a dead socket does not count against its own device', async () => {
    const limited = await Server.one({ limits: { maxConnectionsPerUser: 1 }, clientApi: { addr: '127.0.0.1:5401' } });
    const device = new Device(limited, 'many');
    try {
      await limited.start();
      await limited.post('/user/token', { uid: 'many', token: 'shared', device_flag: 1, device_level: 0 });
      limited.token = async () => 'shared';
      const first = await (await device.open({ limits: null })).synced();
      const second = await device.open({ limits: null });
      const link = second.chat.observe.connection();
      await becomes(() => [link.getSnapshot().state, link.getSnapshot().reason], ['waiting', 22]);
      device.close(second);
      const { socket } = first;
      socket.close = () => {}; // The server never hears of its end.
      first.sdk.connectManager.reConnect();
      await eventually('it is back', () => first.syncs === 2);
      same(first.links, ['connecting', 'online', 'waiting', 'connecting', 'online']);
      socket.terminate();
    } finally {
      device.end();
      await limited.end();
    }
  });
  await check('a JWT is renewed when it expires, while its connection is still open', async () => {
    const signing = await Server.one({ clientApi: { addr: '127.0.0.1:5401' } });
    const [device, secret, tokens] = [new Device(signing, 'renewing'), randomUUID(), []];
    const part = (value) => Buffer.from(JSON.stringify(value)).toString('base64url');
    device.token = () => {
      const text = `${part({ alg: 'HS256' })}.${part({ sub: 'renewing', exp: Date.now() / 1000 + (tokens.length ? 3600 : 1) })}`;
      tokens.push(`${text}.${createHmac('sha256', secret).update(text).digest('base64url')}`);
      return tokens.at(-1);
    };
    try {
      const keyFile = path.join(signing.folder, 'app.key');
      writeFileSync(keyFile, secret);
      signing.options.clientJwt = { keys: [`app:HS256:${keyFile}`] };
      await signing.configure();
      await signing.start();
      const tab = await (await device.open({ limits: null })).synced();
      await eventually('the next token', () => tokens.length === 2);
      same(tab.links, ['connecting', 'online']);
      tab.sdk.connectManager.reConnect();
      await eventually('it is back', () => tab.syncs === 2);
      same([tab.sdk.config.token, tokens.length], [tokens[1], 2]);
    } finally {
      device.end();
      await signing.end();
    }
  });
  await check('a socket that never opens is named, and tried again', async () => {
    const origin = createServer().on('upgrade', () => new Wait().pass(25_000)).listen(0, '127.0.0.1');
    await once(origin, 'listening');
    const device = new Device(server, 'unopened');
    const tab = await device.open({ limits: null, wsUrl: `ws://127.0.0.1:${origin.address().port}` });
    const errors = messagesOf(tab);
    await becomes(() => tab.links.slice(0, 3), ['connecting', 'waiting', 'connecting']).finally(() => device.end());
    origin.close().unref();
    assert.match(errors[0], /^network: the WebSocket at ws:\S+ has not answered for 25 s$/);
  });
}

export async function waits(world) {
  watchTimers();
  for (const part of [responses, callbacks, logins]) await part(world);
}
