// Files that end with their messages: what the adapter declares, uploads again, copies and lists; part of offline.mjs.
// No test can wait a week, so the back-end deletes the file instead, and the device's clock moves on.
import assert from 'node:assert/strict';
import { eventually } from '../sdk/suite.mjs';
import { RUNS, same } from './client.mjs';
import { sendFile, show, storeOf, wordsOf } from './device.mjs';

const WEEK_MS = 7 * 86_400_000;
const group = (id) => ({ channel_id: id, channel_type: 2 });
const idIn = (url) => /\w{32}\/\w{32}\/\w{32}/.exec(url)[0];
const statesOf = (tab) => Array.from(tab.chat.unsent(), (m) => tab.names.MessageStatus[m.status]);
const fileKeys = (device) => [...device.items.keys()].filter((key) => /:(file|piece):/.test(key));
const rowsIn = ({ items }) => JSON.parse([...items].find(([key]) => key.includes('unsent'))?.[1] ?? '[]');

async function aWeekLater(body) {
  const { now } = Date;
  Date.now = () => now() + WEEK_MS;
  await body().finally(() => { Date.now = now; });
}

function toolsOf({ server, history }) {
  const put = async (id, bytes, type = 'image/png') => {
    const { file_id: fileId, url } = await server.post('/file/upload', { ...group(id), login_uid: 'eve', size: bytes.length, content_type: type, for_message: true });
    await fetch(url, { method: 'PUT', body: bytes });
    return fileId;
  };
  return { put,
    post: (id, payload, from = 'eve') => server.send(from, id, 2, payload, { wait: 1, enforce: true }),
    stateOf: async (fileId) => (await server.post('/file/get', { file_id: fileId })).state,
    payloads: async (uid, id = uid) => (await history(id)).filter((row) => row.from_uid === uid).map((row) => JSON.parse(atob(row.payload))),
    recall: async (id, seq) => server.post('/message/revoke', { ...group(id), login_uid: 'eve', enforce: false, message_id: (await history(id))[seq - 1].message_idstr }) };
}

async function declaring({ check, deviceOf, becomes, history }, { stateOf }) {
  for (const [name, limits] of Object.entries({ with: {}, without: null })) {
    await check(`${name} the cache, an upload is declared only if a stored message will show its id`, async () => {
      const device = await deviceOf(`declared-${name}`);
      const [tab, states, ids] = [await (await device.open({ limits })).synced(), [], []];
      const [{ chatManager }, channel] = [tab.sdk, tab.channel(device.uid, 2)];
      class Secret extends tab.chat.MessageFile {
        encodeJSON() { return { sealed: btoa(JSON.stringify(super.encodeJSON())) }; }
      }
      device.put = async ({ url }) => void states.push(await stateOf(ids[ids.push(idIn(url)) - 1]));
      await tab.acked(await sendFile(tab, device.uid, 'plain'));
      await tab.acked(await chatManager.send(new Secret(tab.file('secret'), 'secret'), channel));
      await tab.acked(await chatManager.sendWithOptions(new tab.chat.MessageFile(tab.file('brief')), channel, Object.assign(new tab.names.SendOptions(), { noPersist: true })));
      await tab.chat.upload(channel, tab.file('own use'));
      same(states, ['declared', 'uploaded', 'uploaded', 'uploaded']);
      await becomes(() => stateOf(ids[0]), 'carried');
      same(JSON.parse(atob(JSON.parse(atob((await history(device.uid))[2].payload)).sealed)).url, ids[1]);
    });
  }
}

async function renewing({ check, deviceOf, becomes, storedBy, server }, { stateOf, payloads }) {
  // The socket closes during the upload, so the message waits with its id.
  async function strand(uid, options) {
    const device = await deviceOf(uid);
    const tab = await (await device.open(options)).synced();
    device.put = () => void tab.end();
    const message = await sendFile(tab, uid, 'photo');
    const fileId = await eventually('it has its id', () => message.content.url);
    await eventually('that is saved', () => options?.limits === null || device.text.includes(`"url":"${fileId}"`));
    device.put = undefined;
    return { device, tab, fileId };
  }
  await check('a file that has ended unsent is uploaded again from its saved copy, once for two tabs', async () => {
    const { device, tab, fileId } = await strand('renewed');
    device.close(tab);
    await server.post('/file/delete', { file_id: fileId });
    await aWeekLater(async () => {
      const tabs = [await device.open(), await device.open()];
      await becomes(async () => [await storedBy('renewed', 'renewed'), tabs.map(statesOf), fileKeys(device)], [['photo'], [[], []], []]);
      same([await stateOf((await payloads('renewed'))[0].url), tabs.map(({ errors }) => errors)], ['carried', [[], []]]);
    });
  });
  await check('a file that has not ended unsent is not uploaded again', async () => {
    const { device, tab, fileId } = await strand('lasting');
    device.close(tab);
    await aWeekLater(async () => {
      const next = await device.open();
      await becomes(async () => [(await payloads('lasting')).map(({ url }) => url), next.paths.includes('PUT')], [[fileId], false]);
    });
  });
  await check('without the cache, a file that has ended unsent is uploaded again by the page that has it', async () => {
    const { device, fileId } = await strand('in-page', { limits: null });
    await server.post('/file/delete', { file_id: fileId });
    await aWeekLater(async () => {
      await device.connect();
      await becomes(async () => Promise.all((await payloads('in-page')).map(({ url }) => stateOf(url))), ['carried']);
    });
  });
  await check('without a saved copy, a message whose file has ended unsent fails, until the app gives it the file', async () => {
    const store = storeOf();
    const { device, tab, fileId } = await strand('copyless', { limits: null, store });
    await tab.send('copyless', 2, 'next');
    await eventually('both are saved', () => rowsIn(store).length === 2);
    device.close(tab);
    await server.post('/file/delete', { file_id: fileId });
    await aWeekLater(async () => {
      const next = await device.open({ limits: null, store });
      await becomes(async () => [await storedBy('copyless', 'copyless'), statesOf(next), next.errors, rowsIn(store).map(({ reason }) => reason)],
        [['next'], ['Fail'], ['file_ended'], [0]]);
      next.chat.unsent()[0].content.file = next.file('found');
      next.chat.resend(next.chat.unsent()[0]);
      await becomes(() => storedBy('copyless', 'copyless'), ['next', 'found']);
    });
  });
  for (const [how, later] of [['deleted', (body) => body()], ['recalled', aWeekLater]]) {
    await check(`a message that was stored without its SENDACK and then ${how} does not come back with a new file`, async () => {
      const device = await deviceOf(`unacked-${how}`);
      const [{ uid }, tab] = [device, await (await device.open()).synced()];
      tab.sdk.chatManager.notifyMessageStatusListeners = () => {};
      await sendFile(tab, uid, 'photo');
      const { message_idstr: id } = await eventually('it is stored', async () => (await server.history('eve', uid, 2, { start_message_seq: 1 })).messages[1]);
      device.close(tab);
      await (how === 'deleted' ? server.post('/message/delete', { ...group(uid), message_seqs: [2] }) : server.post('/message/revoke', { ...group(uid), login_uid: 'eve', enforce: false, message_id: id }));
      await later(async () => {
        const next = await device.open();
        await next.acked(await next.send(uid, 2, 'next'));
        await becomes(async () => [statesOf(next), next.paths.includes('PUT'), (await server.history('eve', uid, 2, { start_message_seq: 1 })).messages.map((row) => row.message_seq).at(-1)], [[], false, 3]);
      });
    });
  }
}

async function sharing({ check, deviceOf, becomes, storedBy }, { put, post, stateOf, payloads, recall }) {
  // Eve's picture is the second message of the user's chat.
  async function received(uid, options) {
    const device = await deviceOf(uid);
    const tab = await (await device.open(options)).synced();
    const [url, preview, chat] = [await put(uid, 'pixels'), await put(uid, 'few'), show(tab, uid)];
    await post(uid, { type: 2, url, preview, width: 4, height: 3 });
    const { content } = await eventually('the picture', () => chat.snapshot().messages[1]);
    return { device, tab, url, content, share: (what = content) => tab.sdk.chatManager.send(what, tab.channel(uid, 2)) };
  }
  await check("somebody else's file that is shared again in its chat outlasts their message, and an ended one fails", async () => {
    const { tab, url, content, share } = await received('shared');
    await tab.acked(await share());
    await recall('shared', 2);
    const [copy] = await payloads('shared');
    same([await Promise.all([url, copy.url, copy.preview].map(stateOf)), await storedBy('shared', 'shared'), content.url], [['ended', 'carried', 'carried'], ['pixels'], url]);
    await share();
    await becomes(() => [statesOf(tab), tab.errors], [['Fail'], ['file_ended']]);
  });
  await check("the user's own file is shared again by its id, unless it has ended", async () => {
    const { tab, share } = await received('own-again', { limits: null });
    await tab.acked(await sendFile(tab, 'own-again', 'own'));
    const [{ url }] = await payloads('own-again');
    const content = Object.assign(new tab.chat.MessageFile(undefined, 'own'), { url });
    await tab.acked(await share(content));
    same((await payloads('own-again')).map((payload) => payload.url), [url, url]);
    for (const seq of [3, 4]) await recall('own-again', seq);
    for (const failed of [['Fail'], ['Fail', 'Fail']]) {
      await share(content);
      await becomes(() => [statesOf(tab), tab.errors], [failed, failed.map(() => 'file_ended')]);
    }
  });
  await check('without fetch, a file is shared again by its id, and the app is told', async () => {
    const { tab, url, share } = await received('uncopied', { run: RUNS.find(({ bare }) => bare) });
    await tab.acked(await share());
    same([(await payloads('uncopied'))[0].url, [...new Set(tab.errors)]], [url, ['not_copied']]);
  });
  await check("after a recall, a file's link is refused for good, and a quote does not keep it in the cache", async () => {
    const { device, tab, url } = await received('quoted');
    const [chat, urlOf] = [show(tab, 'quoted'), (name) => tab.chat.fileUrl(tab.channel('quoted', 2), url, name)];
    await post('quoted', { type: 1, content: 'nice', reply: { message_seq: 2, payload: { type: 2, url } } }, 'mal');
    await becomes(() => chat().length, 3);
    const link = await urlOf();
    await eventually('the link is saved', () => device.text.includes(link));
    await recall('quoted', 2);
    await becomes(() => [wordsOf(chat.snapshot().messages[1]), device.text.includes(link)], ['recalled', false]);
    await assert.rejects(urlOf(), { status: 403, code: 'file_ended', temporary: false });
  });
}

async function listing({ check, deviceOf }, { put, post, recall }) {
  for (const run of RUNS) {
    await check(`${run.name}: a chat's files are listed newest first, in pages and by kind, without previews and quotes`, async () => {
      const device = await deviceOf(`listed${Number(run.bare)}`);
      const [{ uid }, tab] = [device, await (await device.open({ run, limits: null })).synced()];
      const ids = { picture: await put(uid, 'pixels'), report: await put(uid, 'pages', 'application/pdf'), poster: await put(uid, 'poster'), gone: await put(uid, 'gone') };
      await post(uid, { type: 2, url: ids.picture, preview: await put(uid, 'few'), width: 4, height: 3 });
      await post(uid, { type: 8, url: ids.report, name: 'report.pdf', size: 5 });
      await post(uid, { type: 101, poster: ids.poster });
      await post(uid, { type: 1, content: 'mine', reply: { message_seq: 2, payload: { type: 2, url: ids.picture } } });
      await post(uid, { type: 2, url: ids.gone });
      await recall(uid, 6);
      const list = (options) => tab.chat.files(tab.channel(uid, 2), options);
      const namesOf = ({ files }) => Array.from(files, ({ content }) => Object.keys(ids).find((name) => ids[name] === content.url));
      const all = await list();
      same([namesOf(all), all.cursor, namesOf(await list({ kind: 'image' })), namesOf(await list({ kind: 'video' }))], [['poster', 'report', 'picture'], undefined, ['poster', 'picture'], []]);
      const [, { fileId, type, size, name, message }, picture] = all.files;
      same([fileId, type, size, name, message.messageSeq, message.fromUID, picture.content.width], [ids.report, 'application/pdf', 5, 'report.pdf', 3, 'eve', 4]);
      const pages = [await list({ limit: 1 })];
      while (pages.at(-1).cursor) pages.push(await list({ limit: 1, cursor: pages.at(-1).cursor }));
      same(pages.map(namesOf).slice(0, 3).concat(...pages.slice(3).map(namesOf)), [['poster'], ['report'], ['picture']]);
      await assert.rejects(list({ kind: 'pictures' }), { status: 400 });
      await assert.rejects(list({ limit: 101 }), /limit must be/);
    });
  }
}

export async function fileLife(world) {
  const check = (name, body) => world.check(`a file's life: ${name}`, body);
  for (const part of [listing, declaring, renewing, sharing]) await part({ ...world, check }, toolsOf(world));
}
