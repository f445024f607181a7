// A list and a timeline cost what they show: previewBytes, pageBytes, and the list beside the connect.
import assert from 'node:assert/strict';
import { Server } from '../sdk/server.mjs';
import { eventually, summary, test } from '../sdk/suite.mjs';
import { App, RUNS, same } from './client.mjs';

const LONG = '好 word '.repeat(6000);
const server = await Server.one({ storage: { sync: false },
  clientApi: { addr: '127.0.0.1:5400', requestsPerSecond: 1000 } });
const say = (from, to, content, more) => server.send(from, to, 1, { content, type: 1 }, { wait: 1, ...more });
const apps = [];

function check(name, body) {
  return test(name, () => body().finally(() => apps.splice(0).forEach((c) => c.chat.close())));
}

// Begins a streamed answer of the bot, and returns a function that posts further events.
async function answer(to, name, text, more) {
  let id = 0;
  const post = (type, delta) => server.post('/message/event', { channel_id: to, channel_type: 1, from_uid: 'bot', client_msg_no: name,
    event_id: String(++id), event_type: `stream.${type}`, payload: delta && { kind: 'text', delta } });
  await say('bot', to, '', { is_stream: 1, client_msg_no: name, ...more });
  await post('delta', text);
  return post;
}

// `c.bytes` counts the responses. Requests whose path matches `c.blocked` wait until `c.release()`.
function open(uid, options, blocked) {
  const c = Object.assign(new App(RUNS.find(({ bare }) => !bare), server), { bytes: 0, blocked });
  const released = new Promise((go) => { c.release = go; });
  apps.push(c);
  c.install(uid, { ...options, async around({ url }, make) {
    if (c.blocked?.test(url)) await released;
    const response = await make();
    c.bytes += response.body.length;
    return response;
  } });
  c.list = c.chat.observe.conversations();
  c.preview = (id) => c.list.getSnapshot().find(({ channel }) => channel.channelID === id)?.lastMessage;
  return c;
}

async function shown(c, options) {
  const timeline = c.chat.timeline(c.channel('bot', 1), options);
  timeline.subscribe(() => {});
  await eventually('it opens', () => !timeline.getSnapshot().loading);
  return timeline;
}

try {
  await server.start();
  await say('ben', 'ann', 'Hello');
  await say('stranger', 'ann', LONG);
  await (await answer('ann', 'a1', LONG))('finish');

  await check('with previewBytes the list has the beginning of a long message, and chat.message the whole', async () => {
    const c = await open('ann', { previewBytes: 1024 }).synced();
    same(['ben', 'stranger', 'bot'].map((id) => c.preview(id).truncated), [undefined, true, true]);
    for (const text of [c.preview('stranger').content.conversationDigest, c.preview('bot').streamText]) assert.ok(text.length > 50 && LONG.startsWith(text), text);
    assert.equal(c.preview('bot').streamState, 'finished');
    await c.chat.read(c.channel('stranger', 1), 1);
    await eventually('the row is read again', () => c.list.getSnapshot().some(({ extra }) => extra.read_seq === 1));
    assert.ok(c.bytes < 10_000, `${c.bytes} bytes`);
    const whole = await Promise.all(['stranger', 'bot'].map((id) => c.chat.message(c.preview(id).channel, c.preview(id).messageSeq)));
    same([whole[0].content.text, whole[1].streamText, whole[0].truncated], [LONG, LONG, undefined]);
  });

  await check('without it the app never sees a shortened message, and long ones do not hold up the other chats', async () => {
    const c = open('ann', {}, /conversation\/retry/);
    const seen = [];
    c.sdk.conversationManager.addConversationListener(({ lastMessage, extra }) => seen.push(lastMessage.truncated, extra.last_message.truncated));
    await eventually('the short chat is listed', () => c.preview('ben'));
    same([c.list.getSnapshot().length, c.syncs], [1, 0]);
    c.release();
    await c.synced();
    same([c.preview('stranger').content.text, c.preview('bot').streamText, seen.some(Boolean)], [LONG, LONG, false]);
  });

  await check('a preview of an open answer neither stays short nor shortens the timeline', async () => {
    const post = await answer('cleo', 'open', LONG);
    const c = await open('cleo', { previewBytes: 1024 }).synced();
    const timeline = await shown(c);
    const text = () => timeline.getSnapshot().messages[0].streamText;
    await post('delta', 'more');
    await eventually('the text is whole', () => text() === `${LONG}more`);
    const lengths = [];
    c.chat.on('answer', (change) => lengths.push(change.text.length));
    const receive = c.chat.context.streams.receive;
    c.chat.context.streams.receive = () => {}; // The end is lost, so the list is the first to know of it.
    await post('finish');
    await c.sdk.conversationManager.sync();
    c.chat.context.streams.receive = receive;
    await eventually('it has ended', () => timeline.getSnapshot().messages[0].streamState === 'finished');
    same([text(), lengths.every((length) => length === text().length)], [`${LONG}more`, true]);
  });

  await check('with pageBytes a chat of long answers opens with few of them, and all can be reached', async () => {
    const texts = Array.from({ length: 20 }, (_, i) => `${i} ${'word '.repeat(1000)}`);
    for (const [i, text] of texts.entries()) await (await answer('dan', `d${i}`, text))('finish');
    const c = await open('dan', { previewBytes: 1024 }).synced();
    for (const options of [{ at: 'newest' }, { at: 'unread' }, { at: 10 }, { at: 'newest', view: 'main' }, { at: 10, view: 'main' }]) {
      c.bytes = 0;
      const timeline = await shown(c, { ...options, pageBytes: 30_000 });
      const all = () => timeline.getSnapshot().messages.map(({ streamText }) => streamText);
      assert.ok(c.bytes < 70_000 && all().includes(texts[{ newest: 19, unread: 0, 10: 9 }[options.at]]), `${JSON.stringify(options)}: ${c.bytes} bytes`);
      while (timeline.getSnapshot().hasOlder) await timeline.older();
      while (timeline.getSnapshot().hasNewer) await timeline.newer();
      same(all(), texts);
    }
    assert.equal((await shown(c)).getSnapshot().messages.length, texts.length);
  });

  await check('with pageBytes an open chat stays at its end when it has missed long messages', async () => {
    await say('bot', 'fay', 'first');
    const c = await open('fay').synced();
    const timeline = await shown(c, { pageBytes: 4096 });
    const detached = [];
    timeline.subscribe(() => detached.push(timeline.getSnapshot().hasNewer));
    timeline.seen(1);
    await c.away(async () => {
      for (const text of [LONG, LONG, 'last']) await say('bot', 'fay', text);
    });
    await c.sdk.chatManager.send(new c.names.MessageText('mine'), timeline.channel);
    await eventually('it has caught up', () => detached.includes(true) || timeline.getSnapshot().messages[4]?.messageSeq);
    same(timeline.getSnapshot().messages.map(({ content }) => content.text.slice(0, 5)), ['first', '好 wor', '好 wor', 'last', 'mine']);
    assert.ok(!detached.includes(true));
  });

  await check('a subscriber gets the list before the connect, and misses nothing that comes in between', async () => {
    await say('ben', 'eve', 'early');
    const c = open('eve', {}, /route/);
    const received = [];
    c.sdk.chatManager.addMessageListener(({ content }) => received.push(content.text));
    c.list.subscribe(() => {});
    await eventually('the list is there', () => c.preview('ben'));
    await say('ben', 'eve', 'between');
    c.release();
    await c.synced();
    same([c.preview('ben').content.text, c.list.getSnapshot()[0].unread, received, c.errors], ['between', 2, ['between'], []]);
  });

  await check('a limit that the server would not apply is refused', async () => {
    const c = open('ann');
    for (const bytes of [0, 1023, 1500.5, '2000', 2 ** 32]) {
      assert.throws(() => c.adapter.install(c.names, { url: '/im', uid: 'ann', token: 't', previewBytes: bytes }), /previewBytes must be an integer from 1024/);
      assert.throws(() => c.chat.timeline(c.channel('bot', 1), { pageBytes: bytes }), /pageBytes must be an integer from 4096/);
    }
    await c.synced();
  });
} finally {
  await server.end();
}
process.exit(summary());
