// Streamed answers and search in the adapter.
import { Server } from '../sdk/server.mjs';
import { eventually, summary, test } from '../sdk/suite.mjs';
import { App, BARE, RUNS, same } from './client.mjs';

const server = await Server.one({ search: { on: true }, cluster: { slotCount: 4 },
  clientApi: { addr: '127.0.0.1:5400', streams: true, requestsPerSecond: 0 } });
let ids = 0;

async function answer(id, type = 1) {
  const about = { from_uid: 'bot', channel_id: id, channel_type: type, client_msg_no: `n${++ids}` };
  const post = (kind, payload, more) =>
    server.post('/message/event', { ...about, event_id: `e${++ids}`, event_type: `stream.${kind}`, payload, ...more });
  await server.post('/message/send', { ...about, is_stream: 1, payload: btoa('{"type":1,"content":""}') });
  return { post, number: about.client_msg_no, write: (delta, more) => post('delta', { kind: 'text', delta }, more) };
}

async function streams(run) {
  const check = (name, body) => test(`${run.name}: ${name}`, body);
  const until = (what, condition) => eventually(what, condition, 60000);
  const shows = (m, text, status = 'open') => until(text, () => m.streamText === text && m.streamStatus === status);
  const uid = `ann-${run.name}`;
  const first = await answer(uid);
  await first.write('你好🙂');
  const ann = await new App(run, server).install(uid).synced();
  const history = () => ann.sdk.chatManager.syncMessages(ann.channel('bot', 1), new ann.names.SyncOptions());
  const live = ({ number }) => until('the message', () => ann.messages.find((m) => m.clientMsgNo === number));
  let heard = 0;
  ann.sdk.eventManager.addEventListener(({ type }) => { heard += type === 'stream.delta'; });

  await check('a page that loads during an answer has all of it, in history, the preview and search', async () => {
    const [message] = await history();
    same(message.streamText, '你好🙂');
    await first.write(' it');
    await shows(message, '你好🙂 it');
    await ann.away(() => first.write(' is'));
    await shows(message, '你好🙂 it is');
    await first.post('finish', { snapshot: { kind: 'text', text: 'It is Paris.' } });
    await shows(message, 'It is Paris.', 'closed');
    await ann.install(uid).synced();
    const hit = await until('the hit', async () => (await ann.chat.search('paris')).messages[0]);
    const { lastMessage } = ann.sdk.conversationManager.findConversation(message.channel);
    for (const m of [hit, lastMessage, ...await history()]) same([m.streamText, m.streamStatus], ['It is Paris.', 'closed']);
  });
  await check('a search finds the name of a file as it finds a text', async () => {
    for (const payload of [{ type: 1, content: 'Your invoice' }, { type: 8, name: 'invoice.pdf', url: 'https://example.com/1', size: 1 }]) {
      await server.post('/message/send', { from_uid: 'shop', channel_id: uid, channel_type: 1, payload: btoa(JSON.stringify(payload)) });
    }
    const types = async (filters) => (await until('a whole result', async () => {
      const result = await ann.chat.search('invoice', filters);
      return !result.partial && result;
    })).messages.map((m) => m.content.contentObj.type);
    same(await types(), [8, 1]);
    same(await types({ payload_types: [1] }), [1]);
  });
  await check('a withdrawn answer disappears', async () => {
    const bot = await answer(uid);
    const message = await live(bot);
    await bot.write('4711');
    await shows(message, '4711');
    await bot.post('cancel', { snapshot: { kind: 'text', text: '' } });
    await shows(message, '', 'cancelled');
  });
  await check('a lost delta is read, and one that overtakes the response is kept', async () => {
    const [bot, texts] = [await answer(uid), []];
    const message = await live(bot);
    const { api, im: { chatManager } } = ann.chat;
    const { onPacket } = chatManager;
    ann.chat.on('stream', ({ text }) => texts.push(text));
    chatManager.onPacket = (packet) => (packet.type === 'stream.delta' ? Object.assign(chatManager, { onPacket }) : onPacket(packet));
    api.post = async (path, body) => {
      const page = await Object.getPrototypeOf(api).post.call(api, path, body);
      if (path === '/channel/messagesync' && body.limit === 1) {
        const before = heard;
        delete api.post;
        await bot.write('pay');
        await until('the delta', () => heard > before);
      }
      return page;
    };
    await bot.write('Do ');
    await bot.write('not ');
    await shows(message, 'Do not pay');
    same(texts.filter((text) => !'Do not pay'.startsWith(text)), []);
    await ann.chat.stopStream(message);
    await shows(message, 'Do not pay', 'cancelled');
  });
  await check('every lane is live, also after a reconnect, and a quote has the answer', async () => {
    const [bot, heard] = [await answer(uid), { stream: [], answer: [] }];
    const message = await live(bot);
    const think = (text) => bot.write(text, { event_key: 'reasoning' });
    const thinks = (text) => until(text, () => message.streamLanes.reasoning === text);
    const removers = [ann.chat.on('stream', ({ text }) => heard.stream.push(text)),
      ann.chat.on('answer', ({ lanes, state }) => heard.answer.push(`${state} ${lanes.reasoning}`))];
    await think('嗯, ');
    await thinks('嗯, ');
    await ann.away(() => think('the '));
    await bot.write('a secret', { event_key: 'notes', visibility: 'private' });
    await bot.write(null, { event_key: 'reasoning' });
    await bot.post('delta', { kind: 'tool', name: 'timetable' }, { event_key: 'reasoning' });
    await think('train');
    await thinks('嗯, the train');
    same([heard.stream, heard.answer[0], Object.keys(message.streamLanes)], [[], 'open 嗯, ', ['reasoning']]);
    await bot.write('Take the 8:15.');
    await bot.post('finish');
    await shows(message, 'Take the 8:15.', 'closed');
    same([heard.answer.at(-1), ann.chat.quote(message).content.text], ['finished 嗯, the train', 'Take the 8:15.']);
    removers.forEach((remove) => remove());
    await ann.install(uid).synced();
    const stored = (await history()).pop();
    same([stored.streamLanes.reasoning, stored.streamState], ['嗯, the train', 'finished']);
  });
  await check('a recall cancels an open answer, and leaves a finished one finished', async () => {
    for (const [finishes, state] of [[false, 'cancelled'], [true, 'finished']]) {
      const bot = await answer(uid);
      const message = await live(bot);
      await bot.write('Take the');
      if (finishes) await bot.post('finish');
      await shows(message, 'Take the', finishes ? 'closed' : 'open');
      await server.post('/message/revoke', { login_uid: 'bot', enforce: false, channel_id: uid, channel_type: 1, message_id: message.messageID });
      await history();
      await shows(message, '', 'closed');
      same(message.streamState, state);
    }
  });
  await check('a failed answer has its reason, live and in history, until it is recalled', async () => {
    for (const snapshot of [undefined, { kind: 'text', text: 'Take the' }]) {
      const [bot, errors] = [await answer(uid), []];
      const message = await live(bot);
      const remove = ann.chat.on('answer', ({ error }) => errors.push(error));
      await bot.post('error', { error: 'no map' }, { event_key: 'tool' });
      await bot.post('error', { error: '额度已用完', snapshot });
      await until('the end', () => message.streamState === 'failed');
      remove();
      same([message.streamError, errors.filter(Boolean)], ['额度已用完', ['额度已用完']]);
      same((await history()).pop().streamError, '额度已用完');
      await server.post('/message/revoke', { login_uid: 'bot', enforce: false, channel_id: uid, channel_type: 1, message_id: message.messageID });
      same((await history()).pop().streamError, undefined);
    }
  });
  await check('a silent answer counts as abandoned until it goes on', async () => {
    await ann.install(uid, { streamTimeoutMs: 300 }).synced();
    const [bot, states] = [await answer(uid), []];
    const message = await live(bot);
    await until('the timeout', () => message.streamState === 'abandoned');
    same(message.streamStatus, 'open');
    ann.chat.on('answer', ({ messageID, state }) => messageID === message.messageID && states.push(state));
    await bot.write('late');
    await bot.post('error');
    await until('the end', () => message.streamState === 'failed');
    same(states[0], 'open');
    await ann.install(uid).synced();
  });
  await check('an app that appends deltas itself gets none twice', async () => {
    const bot = await answer(uid);
    const message = await live(bot);
    ann.sdk.eventManager.addEventListener(({ type, dataJson }) => {
      if (type === 'stream.delta') message.streamText = (message.streamText ?? '') + dataJson.payload.delta;
    });
    for (const piece of 'ab') await bot.write(piece);
    await bot.post('close');
    await shows(message, 'ab', 'closed');
    same(ann.errors, []);
  });
  ann.chat.close();
}

async function timelineOf(app, channel) {
  const timeline = app.chat.timeline(channel, { at: 'newest' });
  timeline.subscribe(() => {});
  await eventually('the timeline', () => !timeline.getSnapshot().loading);
  return (text, state) => eventually(`${app.uid} shows "${text}", ${state}`, () => {
    const last = timeline.getSnapshot().messages.slice(-1)[0];
    return last?.streamText === text && last.streamState === state && last;
  }, 20000);
}

async function ownStreams(run) {
  const uid = `writer-${run.name}`;
  const app = await new App(run, server).install(uid).synced();
  for (const [kind, type] of [['direct chat', 1], ['group', 2], ['room', 9]]) {
    await test(`${run.name}: a page shows the stream that it has sent to a ${kind}`, async () => {
      const id = `own-${type}-${run.name}`;
      if (type !== 1) await server.post('/channel', { channel_id: id, channel_type: type, ...type === 9 ? { open: 1 } : { subscribers: [uid] } });
      const channel = type === 9 ? await app.chat.rooms.join(id) : app.channel(id, type);
      const shows = await timelineOf(app, channel);
      const message = await app.sdk.chatManager.send(new app.names.MessageText(''), channel, app.names.Setting.fromUint8(2));
      const post = (name, payload) => app.chat.api.post('/message/event', { channel_id: id, channel_type: type, from_uid: uid,
        client_msg_no: message.clientMsgNo, event_id: `e${++ids}`, event_type: `stream.${name}`, payload });
      same((await app.acked(message)).reasonCode, 1);
      await post('delta', { kind: 'text', delta: 'My ' });
      await shows('My ', 'open');
      await post('delta', { kind: 'text', delta: 'words' });
      await post('finish');
      await shows('My words', 'finished');
      same([message.streamText, app.errors], ['My words', []]);
    });
  }
  app.chat.close();
}

const whole = (text) => ({ kind: 'text', text });
const ASIDE = { event_key: 'aside' };
// After "你好🙂" in main: the next event, the finish, and the texts of main and of the other lane at the end.
const ENDINGS = {
  'a delta': { next: ['delta', { kind: 'text', delta: '!' }], texts: ['你好🙂!', undefined] },
  'a snapshot of the same length': { next: ['snapshot', whole('再见🙂')], texts: ['再见🙂', undefined] },
  'another lane and a final snapshot': {
    next: ['delta', { kind: 'text', delta: 'hm' }, ASIDE], finish: [{ snapshot: whole('Bye') }], texts: ['Bye', 'hm'] },
  "a delta and another lane's final snapshot": {
    next: ['delta', { kind: 'text', delta: '!' }], finish: [{ snapshot: whole('hm') }, ASIDE], texts: ['你好🙂!', 'hm'] },
  'an error': { next: ['error', { snapshot: whole('你好🙂') }], texts: ['你好🙂', undefined], state: 'failed' },
};

async function finishesInRooms(run) {
  const id = `finishes-${run.name}`;
  await server.post('/channel', { channel_id: id, channel_type: 9, open: 1 });
  const app = await new App(run, server).install(`viewer-${run.name}`).synced();
  const shows = await timelineOf(app, await app.chat.rooms.join(id));
  const { api, im: { chatManager } } = app.chat;
  const [{ onPacket }, post] = [chatManager, api.post.bind(api)];
  let [reads, lost, finish, ended] = [0];
  // Five seconds of silence cause a read too, and a stall must not pass for the effect of an event.
  const { streams: followed } = app.chat.context;
  const readLater = followed.readLater.bind(followed);
  followed.readLater = (stream, ms) => readLater(stream, ms < 5000 ? ms : Infinity);
  api.post = (path, body, ...rest) => {
    const isRead = path === '/channel/messagesync' && body.limit === 1;
    reads += isRead;
    // The changes that an earlier answer's hint asks for may include this answer's end, so they must not overtake its events.
    return post(path, body, ...rest).finally(() => isRead || ended);
  };
  chatManager.onPacket = (packet) => (lost && packet.id === lost ? undefined : onPacket(packet));
  app.sdk.eventManager.addEventListener(({ type, dataJson }) => { if (type === 'stream.finish') finish = dataJson; });
  const finished = async (bot, ...rest) => {
    await bot.post('finish', ...rest);
    await eventually('the finish', () => finish?.client_msg_no === bot.number);
  };
  for (const [name, ending] of Object.entries(ENDINGS)) {
    for (const loses of [false, true]) {
      await test(`${run.name}: after ${name}, a room's viewer ${loses ? 'reads what it has missed' : 'reads nothing'}`, async () => {
        const [bot, [kind, payload, more], eventId] = [await answer(id, 9), ending.next, `e${++ids}`];
        await shows('', 'open');
        await bot.write('你好🙂');
        await shows('你好🙂', 'open');
        [reads, lost] = [0, loses && eventId];
        ended = bot.post(kind, payload, { ...more, event_id: eventId }).then(() => finished(bot, ...ending.finish ?? []));
        await ended;
        await eventually('the other lane', async () => (await shows(ending.texts[0], ending.state ?? 'finished')).streamLanes.aside === ending.texts[1]);
        same(reads, Number(loses));
      });
    }
  }
  await test(`${run.name}: a finish says nothing of a private lane`, async () => {
    const bot = await answer(id, 9);
    await bot.write('a secret', { ...ASIDE, visibility: 'private' });
    await finished(bot, { snapshot: whole('Public') });
    same([finish.lanes, (await shows('Public', 'finished')).streamLanes.aside, app.errors], [undefined, undefined, []]);
  });
  app.chat.close();
}

// Encoding is the work that grew with the square of the length, and unlike time it can be counted.
async function encodingIsLinear() {
  const ann = await new App(RUNS.find((run) => !run.bare), server).install('reader').synced();
  const [bot, piece, encode] = [await answer('reader'), '回答'.repeat(10), globalThis.encodeURIComponent];
  const message = await eventually('the message', () => ann.messages[0]);
  let encoded = 0;
  globalThis.encodeURIComponent = (text) => { encoded += text.length; return encode(text); };
  for (let i = 0; i < 200; i++) await bot.write(piece);
  await eventually('the text', () => message.streamText.length === 200 * piece.length);
  globalThis.encodeURIComponent = encode;
  ann.chat.close();
  same(encoded < 10 * message.streamText.length || encoded, true);
}

try {
  await server.start();
  await test('a delta costs the same, however long its answer is', encodingIsLinear);
  for (const run of RUNS) {
    await streams(run);
    await ownStreams(run);
  }
  await finishesInRooms(BARE);
} finally {
  await server.end();
}
process.exit(summary());
