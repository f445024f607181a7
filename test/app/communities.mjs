// The adapter's invitations, pins, threads and notices for some members; part of adapter.mjs.
import assert from 'node:assert/strict';
import { eventually, test } from '../sdk/suite.mjs';
import { App, same } from './client.mjs';
import { shownInThreads } from './watcher.mjs';

function follow(c, channel, options) {
  const timeline = c.chat.timeline(c.channel(channel.channelID, channel.channelType), options);
  const text = () => Array.from(timeline.getSnapshot().messages, shownInThreads).join(' ');
  return {
    ...timeline,
    stop: timeline.subscribe(() => {}),
    find: (wanted) => timeline.getSnapshot().messages.find((m) => m.content.text === wanted),
    shows: (wanted) => eventually(wanted, () => !timeline.getSnapshot().loading && text() === wanted, 30000)
      .catch(() => assert.fail(`expected "${wanted}", not "${text()}" (${timeline.getSnapshot().error})`)),
  };
}

export async function communities(run, server) {
  const check = (name, body) => test(`${run.name}: ${name}`, body);
  const items = new Map();
  const store = { getItem: (key) => items.get(key), setItem: (key, value) => items.set(key, value), removeItem: (key) => items.delete(key) };
  const [uma, vic] = await Promise.all(['uma', 'vic'].map((name) => new App(run, server).install(`${name}-${run.name}`, { store }).synced()));
  const { channel: club } = await uma.chat.groups.create('Club', []);
  const theirs = vic.channel(club.channelID, 2);
  const text = (c, words) => new c.names.MessageText(words);
  const stored = async (sending) => {
    const sent = await sending;
    return eventually('it is stored', () => sent.messageSeq && sent);
  };
  const say = (words, channel = club) => stored(uma.sdk.chatManager.send(text(uma, words), channel));
  const answer = (root, words) => stored(uma.chat.replyInThread(root, text(uma, words)));
  const rules = await say('rules');
  let code;

  await check('a code shows a preview, and stops working when it is ended or replaced', async () => {
    await uma.chat.groups.settings(club, { history: 'joined' });
    const refused = (old) => assert.rejects(vic.chat.groups.join(theirs, old), { code: 'channel_not_accessible' });
    const first = await uma.chat.groups.invite(club, { approval: true });
    same([(await vic.chat.groups.preview(theirs, first)).owner], [uma.uid]);
    await assert.rejects(vic.chat.groups.join(theirs, first), { code: 'approval_required' });
    await uma.chat.groups.endInvite(club);
    await refused(first);
    code = await uma.chat.groups.invite(club, { expires_at: 4e9 });
    await refused(first);
    for (const terms of [{ expiresAt: 4e9 }, { expire_at: 4e9 }, { aproval: true }, { Approval: true }, { expires_at: NaN }, { expires_at: Infinity },
      { expires_at: new Date('soon') }, { expires_at: '4000000000' }, { expires_at: 3600 }, { approval: 'yes' }, 4e9]) {
      await assert.rejects(uma.chat.groups.invite(club, terms), /expire|pproval/);
    }
    const [preview, info] = [await vic.chat.groups.preview(theirs, code), await uma.chat.groups.info(club, { joining: true })];
    same([preview.profile.name, preview.member_count, preview.history, info.invite.code, info.invite.expires_at], ['Club', 1, 'joined', code, 4e9]);
    assert.equal((await uma.chat.groups.info(club)).history, undefined);
  });
  await check('a newcomer reads a pin from before the join, and the timeline follows the history setting', async () => {
    await uma.chat.pin(rules);
    await vic.chat.groups.join(theirs, code);
    await say('welcome');
    await eventually('it is listed', () => vic.sdk.conversationManager.findConversation(theirs));
    const [all, pins] = [follow(vic, club, { at: 'newest' }), follow(vic, club, { view: 'pinned' })];
    await Promise.all([all.shows('welcome'), pins.shows('rules')]);
    await assert.rejects(vic.chat.pin(all.find('welcome')), { code: 'forbidden' });
    await uma.chat.edit(rules, text(uma, 'laws'));
    await pins.shows('laws');
    for (const [history, expected] of [['all', 'laws welcome'], ['joined', 'welcome']]) {
      await uma.chat.groups.settings(club, { history });
      await Promise.all([all.shows(expected), pins.shows('laws')]);
    }
    await vic.chat.groups.info(theirs, { joining: true });
    await vic.away(async () => {
      await uma.chat.groups.settings(club, { history: 'all' });
      await uma.chat.pin(rules, false);
    });
    await Promise.all([all.shows('laws welcome'), pins.shows('')]);
    [all, pins].forEach(({ stop }) => stop());
  });
  await check('each thread with unread replies has one line, and only the main view marks it as read', async () => {
    const unread = () => vic.sdk.conversationManager.findConversation(theirs).unread;
    const plan = await say('plan');
    await vic.chat.read(theirs, (await answer(rules, 'old')).messageSeq);
    for (const [root, words] of [[plan, 'p1'], [rules, 'r1'], [plan, 'p2']]) await answer(root, words);
    const [main, thread] = [follow(vic, club, { view: 'main' }), follow(vic, club, { view: 'thread', rootSeq: plan.messageSeq })];
    await Promise.all([main.shows('laws[2] welcome plan[2] >r1 >p2'), thread.shows('p1 p2')]);
    const last = await answer(rules, 'r2');
    await main.shows('laws[3] welcome plan[2] >p2 >r2');
    same([main.getSnapshot().firstUnread, main.find('r2').rootSeq, last.rootSeq], [main.find('p2').messageSeq, 1, 1]);
    thread.seen(thread.find('p2').messageSeq);
    thread.stop(); // It would report now.
    await vic.away(() => {});
    assert.equal(unread(), 4);
    main.seen(last.messageSeq);
    await eventually('all are read', () => !unread());
    main.stop();
    await assert.rejects(uma.chat.replyInThread({ channel: club, messageSeq: 0 }, text(uma, 'x')), /only a stored message/);
    for (const bad of [{ view: 'pins' }, { view: 'thread' }, { rootSeq: 1 }]) assert.throws(() => vic.chat.timeline(theirs, bad), /view|rootSeq/);
    assert.throws(() => vic.chat.timeline(theirs, { view: 'thread', rootSeq: '1' }), /rootSeq must be an integer .* not the string '1'/);
    await assert.rejects(uma.chat.groups.settings(club, { history: 'al', who_adds: 'admins' }), /history must be/);
  });
  await check('a reply stays in its thread when it is refused, saved, resent, uploaded, edited and recalled', async () => {
    const root = { channel: theirs, messageSeq: (await say('topic')).messageSeq };
    await uma.chat.groups.mute(club, vic.uid, -1);
    await vic.acked(await vic.chat.replyInThread(root, text(vic, 'mine')));
    await vic.install(vic.uid, { store }).synced();
    const [main, thread] = [follow(vic, club, { view: 'main' }), follow(vic, club, { view: 'thread', rootSeq: root.messageSeq })];
    await Promise.all([main.shows('laws[3] welcome plan[2] topic'), thread.shows('mine')]);
    await uma.chat.groups.mute(club, vic.uid, 0);
    assert.ok(vic.chat.resend(thread.find('mine')));
    await main.shows('laws[3] welcome plan[2] topic[1]');
    assert.equal((await vic.chat.edit(thread.find('mine'), text(vic, 'changed'))).rootSeq, root.messageSeq);
    await thread.shows('changed');
    await vic.chat.recall(thread.find('changed'));
    await thread.shows('recalled');
    await vic.chat.replyInThread(root, new vic.names.MessageImage(vic.file('pixels'), 1, 1));
    const picture = await eventually('the picture', () => uma.messages.find((m) => m.contentType === 2));
    same([picture.rootSeq, thread.getSnapshot().messages[0].rootSeq], [root.messageSeq, root.messageSeq]);
    [main, thread].forEach(({ stop }) => stop());
  });
  if (!run.bare) await check('the main view passes over more replies than one page can skip', async () => {
    const id = `long-thread-${run.name}`;
    const [to, write] = [vic.channel(id, 2), (content, topic) => server.send('eve', id, 2, { type: 1, content }, { topic, wait: 1 })];
    await server.group(id, ['eve', vic.uid]);
    await write('root');
    await vic.away(async () => {
      let sent = 0;
      await Promise.all(Array.from({ length: 16 }, async () => { while (sent++ < 1100) await write('x', 're:1'); }));
      await write('end');
      await vic.chat.read(to, 1102);
    });
    for (const [at, turn] of [[1, 'newer'], ['newest', 'older']]) {
      const main = follow(vic, to, { view: 'main', at });
      await eventually('it opens', () => !main.getSnapshot().loading);
      await main[turn]();
      await main.shows('root[100] end');
      main.stop();
    }
  });
  await check('a room has pins and threads', async () => {
    const room = { channel_id: `forum-${run.name}`, channel_type: 9 };
    await server.post('/channel', { ...room, open: 1 });
    await server.post('/group/member', { ...room, member: uma.uid, role: 'admin' });
    const [stage] = await Promise.all([uma, vic].map((c) => c.chat.rooms.join(room.channel_id)));
    const question = await say('question', stage);
    await answer(question, 'early');
    const [main, pins] = [follow(vic, stage, { view: 'main' }), follow(vic, stage, { view: 'pinned' })];
    await Promise.all([main.shows('question[1]'), pins.shows('')]);
    await answer(question, 'late');
    await uma.chat.pin(question);
    await Promise.all([main.shows('question[2] >late'), pins.shows('question')]);
    await uma.chat.recall(question);
    await Promise.all([main.shows('recalled[2] >late'), pins.shows('')]);
    await server.post('/message/delete', { ...room, message_seqs: [question.messageSeq] });
    await main.shows('early late');
  });
  await check("only the visibles of the service's senders hide a message, and only on request", async () => {
    const id = `notices-${run.name}`;
    await server.group(id, [uma.uid, vic.uid, 'desk']);
    const notice = (from, content, visibles) => server.send(from, id, 2, { type: 1, content, visibles }, { wait: 1 });
    await notice('', 'hers', [uma.uid]);
    const views = [undefined, true, ['desk']].map((respectVisibles) => follow(vic, vic.channel(id, 2), { respectVisibles }));
    await Promise.all(['hers', '', ''].map((expected, i) => views[i].shows(expected)));
    for (const sent of [['', 'his', [vic.uid]], ['', 'live', [uma.uid]], [uma.uid, 'user', [uma.uid]], ['desk', 'desk', []], ['desk', 'staff', [uma.uid]]]) await notice(...sent);
    await Promise.all(['hers his live user desk staff', 'his user desk staff', 'his user desk'].map((expected, i) => views[i].shows(expected)));
    same([uma.errors, vic.errors], [[], []]);
  });
  [uma, vic].forEach((c) => c.chat.close());
}
