// Live rooms in the adapter.
import assert from 'node:assert/strict';
import { sleep } from '../sdk/server.mjs';
import { eventually, test } from '../sdk/suite.mjs';
import { App, same } from './client.mjs';

const [RECV, RECVACK, SUB, SUBACK, EVENT] = [5, 6, 10, 11, 12];
const DUP = 8;

// Passes the packets of one type through `change`, which may return nothing. Returns a function that ends this.
function intercept({ sdk: { connectManager } }, method, type, change) {
  const original = connectManager[method];
  connectManager[method] = (data) => {
    const changed = data[0] >> 4 === type ? change(data) : data;
    if (changed) original.call(connectManager, changed);
  };
  return () => { connectManager[method] = original; };
}

export async function rooms(run, server) {
  const id = `直播 ${run.name}?a+b`;
  const check = (name, body) => test(`${run.name}: ${name}`, body);
  const set = (fields, route = '/channel') => server.post(route, { channel_id: id, channel_type: 9, ...fields });
  const said = [];
  const say = async (...texts) => {
    for (const content of texts) await server.send('host', id, 9, { type: 1, content });
    said.push(...texts);
  };
  const c = await new App(run, server).install(`viewer-${run.name}`).synced();
  const { chat } = c;
  const states = [];
  const channel = c.channel(id, 9);
  const timeline = chat.timeline(channel, { pageSize: 4, maxMessages: 8 });
  const shown = () => [...timeline.getSnapshot().messages];
  const shows = (n) => eventually(`the last ${n}`, () => String(shown().map((m) => m.content.text)) === String(said.slice(-n)));
  const viewers = (n) => eventually(`${n} viewers`, async () => (await chat.rooms.info(id)).viewers === n || sleep(200));
  chat.on('room', (event) => channel.isEqual(event.channel) && states.push(event.reason ?? event.state));

  if (c.bare) {
    await check('a join fails if SUB gets no answer, although the connection works', async () => {
      const restore = intercept(c, 'send', SUB, () => undefined);
      const joining = chat.rooms.join(id);
      c.timers.at(-1).fire();
      restore();
      await assert.rejects(joining, { code: 'no_answer', message: /although the connection works/ });
    });
    await check('a join survives a socket that falls silent before the first SUBACK', async () => {
      await server.post('/channel', { channel_id: `silent-${run.name}`, channel_type: 9, open: 1 });
      const other = await new App(run, server).install(`silent-${run.name}`).synced();
      other.socket.send = () => {};
      const joining = other.chat.rooms.join(`silent-${run.name}`);
      other.timers.at(-1).fire();
      other.socket.terminate(); // as the liveness check would
      await joining.finally(() => other.chat.close());
    });
  }
  await check('only what the server tracks is acknowledged', async () => {
    const other = await new App(run, server).install(`acks-${run.name}`).synced();
    const room = { channel_id: `acks-${run.name}`, channel_type: 9 };
    const payload = Buffer.from(JSON.stringify({ type: 1, content: 'text' })).toString('base64');
    let acks = 0;
    const acksFor = async (header) => {
      const [before, received] = [acks, other.texts().length];
      await server.post('/message/send', { ...room, from_uid: 'host', payload, header });
      await eventually('it arrives', () => other.texts().length > received);
      return acks - before;
    };
    intercept(other, 'send', RECVACK, (data) => ++acks && data);
    await server.post('/channel', { ...room, subscribers: [other.uid, 'host'] });
    same(await acksFor({ red_dot: 0 }), 1);
    await server.post('/channel/info', { ...room, open: 1 });
    await other.chat.rooms.join(room.channel_id);
    same([await acksFor({ red_dot: 0 }), await acksFor({ red_dot: 1 })], [0, 0]);

    // The room closes, and the client does not know yet. Its subscriber gets ordinary messages.
    intercept(other, 'onPacket', EVENT, () => undefined);
    await server.post('/channel/info', { ...room, open: 0 });
    same(await acksFor({ red_dot: 1 }), 1);
    const restore = intercept(other, 'onPacket', RECV, (data) => Uint8Array.of(data[0] | DUP, ...data.slice(1)));
    same(await acksFor({ red_dot: 0 }), 1);
    restore();

    // It reconnects, and its SUB is lost.
    intercept(other, 'send', SUB, () => undefined);
    await other.away(() => {});
    same(await acksFor({ red_dot: 0 }), 1);
    other.chat.close();
  });
  await check('a room shows recent history, then live messages, and fills a gap', async () => {
    await assert.rejects(chat.rooms.join(id), { code: 'join_refused', reason: 3 });
    await set({ open: 1, slow_mode: 3600 });
    await say(...'abcde');
    same(await Promise.all([chat.rooms.join(id), chat.rooms.join(id)]), [channel, channel]);
    timeline.subscribe(() => {});
    await shows(4);
    let lost = 0;
    const restore = intercept(c, 'onPacket', RECV, (data) => lost++ > 0 && data);
    await say('lost', 'live');
    await shows(6);
    await eventually('it also comes live', () => c.texts().length);
    restore();
    same(c.texts(), ['live']);
    await viewers(1);
  });
  await check('it rejoins despite reasons 15 and 22, and skips a long gap', async () => {
    const reasons = [15, 22];
    const restore = intercept(c, 'onPacket', SUBACK, (data) => Uint8Array.of(...data.slice(0, -1), reasons.pop() ?? data.at(-1)));
    await c.away(() => say(...'0123456789'));
    await eventually('joined again', () => states.length === 2);
    restore();
    await shows(4);
    await say(...'uvwxyz');
    await shows(8);
    same(reasons, []);
  });
  await check('the slow mode reaches the sender, a recall arrives, and there is no conversation', async () => {
    const sent = [await c.send(id, 9, 'first'), await c.send(id, 9, 'too soon'), await c.send('friend', 1, 'direct')];
    same((await Promise.all(sent.map((m) => c.acked(m)))).map((ack) => ack.reasonCode), [1, 22, 1]);
    await eventually('the reason is shown', () => shown().at(-1).reason === 22);
    chat.discard(sent[1]);
    await set({ login_uid: 'host', enforce: false, message_id: sent[0].messageID }, '/message/revoke');
    await eventually('recalled', () => shown().at(-1).remoteExtra.revoke);
    await chat.read(channel, sent[0].messageSeq);
    same((await c.sdk.conversationManager.sync()).map((v) => v.channel.channelID), ['friend']);
    assert.equal((await chat.unread()).total, 0);
  });
  if (!c.bare) {
    await check('a removal without a hint shows at the next poll', async () => {
      const { messageSeq } = shown()[0];
      let hints = 0;
      const restore = intercept(c, 'onPacket', EVENT, () => void hints++);
      await set({ message_seqs: [messageSeq] }, '/message/delete');
      await eventually('the hint is lost', () => hints);
      restore();
      chat.sync.listedAt = Date.now() - 60_000;
      chat.sync.schedule(0);
      await eventually('removed', () => shown().every((m) => m.messageSeq !== messageSeq));
    });
    await check('a lost message that no other follows shows at the next poll', async () => {
      let lost = 0;
      const restore = intercept(c, 'onPacket', RECV, () => void lost++);
      await say('last');
      await eventually('the message is lost', () => lost);
      restore();
      timeline.arrivedAt = chat.sync.listedAt = Date.now() - 60_000;
      chat.sync.schedule(0);
      await eventually('it is shown', () => shown().at(-1).content.text === 'last', 30_000);
    });
  }
  await check('leaving, a removal and a refused rejoin end it', async () => {
    chat.rooms.leave(id);
    const joining = chat.rooms.join(id);
    chat.rooms.leave(id);
    await assert.rejects(joining, { code: 'cancelled' });
    await viewers(0);
    await chat.rooms.join(id);
    await set({ uids: [c.uid] }, '/channel/blacklist_add');
    await eventually('removed', () => states.includes(4) && !shown().length);
    await set({ uids: [c.uid] }, '/channel/blacklist_remove');
    await chat.rooms.join(id);
    await eventually('the timeline is back', () => shown().length);
    await c.away(() => set({ open: 0 }));
    await eventually('refused', () => states.includes(3));
    same([states, c.errors], [['joined', 'joined', 'joined', 4, 'joined', 3], []]);
  });
  chat.close();
}
