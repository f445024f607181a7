// A file that an app sends on to another chat arrives there, or its message fails; part of offline.mjs.
import assert from 'node:assert/strict';
import { eventually } from '../sdk/suite.mjs';
import { RUNS, same } from './client.mjs';
import { sendFile, show } from './device.mjs';

const THUMBNAIL = 'data:image/png;base64,AAAA';

export async function forwards({ check, deviceOf, becomes, server, bucket }) {
  const where = (id, type = 2) => ({ login_uid: 'eve', channel_id: id, channel_type: type });
  async function put(chat, bytes) {
    const { file_id: id, url } = await server.post('/file/upload', { ...chat, size: bytes.length, content_type: 'image/png' });
    await fetch(url, { method: 'PUT', body: bytes });
    return id;
  }
  // Eve sends a picture with a preview, and this gives its content as the tab has it.
  async function received(tab, id, type = 2) {
    const chat = where(type === 1 ? tab.uid : id, type);
    await server.send('eve', chat.channel_id, type, { type: 2, url: await put(chat, 'pixels'), width: 4, height: 3, thumbnail: THUMBNAIL, preview: await put(chat, 'few') }, { wait: 1 });
    const timeline = tab.chat.timeline(tab.channel(id, type), { at: 'newest' });
    timeline.subscribe(() => {});
    return (await eventually('the picture', () => timeline.getSnapshot().messages.find((m) => m.contentType === 2))).content;
  }
  // What Eve gets of the user's messages in a chat.
  async function opened(uid, id, type = 2) {
    const open = async (fileId) => fileId && (await fetch((await server.post('/file/links', { ...where(id, type), file_ids: [fileId] })).links[0].url)).text();
    const payloads = (await server.history('eve', id, type, { start_message_seq: 1 })).messages.filter((row) => row.from_uid === uid).map((row) => JSON.parse(atob(row.payload)));
    return Promise.all(payloads.map(async ({ content, url, preview, thumbnail }) => content ?? [await open(url), await open(preview), thumbnail].filter(Boolean)));
  }
  const PICTURE = ['pixels', 'few', THUMBNAIL];

  for (const [name, limits] of Object.entries({ with: {}, without: null })) {
    await check(`${name} the cache, a forwarded picture arrives in its place, and the original keeps its id`, async () => {
      const [uid, other] = [`forward-${name}`, `forward-${name}-${'é'.repeat(40)}`];
      const tab = await (await (await deviceOf(uid, other)).open({ limits })).synced();
      const [ofGroup, direct] = [await received(tab, uid), await received(tab, 'eve', 1)];
      const { url } = ofGroup;
      await Promise.all([tab.sdk.chatManager.send(ofGroup, tab.channel('eve', 1)), tab.sdk.chatManager.send(direct, tab.channel(other, 2)), tab.send(other, 2, 'look')]);
      await becomes(async () => [await opened(uid, uid, 1), await opened(uid, other)], [[PICTURE], [PICTURE, 'look']]);
      same([ofGroup.url, tab.errors], [url, []]);
      const own = await sendFile(tab, uid, 'own');
      await tab.acked(own);
      const ownId = own.content.url;
      await tab.sdk.chatManager.send(own.content, tab.channel(other, 2));
      await becomes(async () => [(await opened(uid, other)).at(-1), own.content.url], [['own'], ownId]);
    });
  }
  await check('a picture that is forwarded offline outlasts a reload, and two tabs store it once', async () => {
    const device = await deviceOf('later', 'later-b');
    const first = await (await device.open()).synced();
    const content = await received(first, 'later');
    device.disconnect();
    const { clientMsgNo } = await first.sdk.chatManager.send(content, first.channel('later-b', 2));
    await eventually('it is saved', () => device.text.includes(clientMsgNo) && device.text.includes('"channel_id":"later"'));
    device.close(first);
    device.online = true;
    const tabs = [await device.open(), await device.open()];
    const views = tabs.map((tab) => show(tab, 'later-b'));
    await becomes(async () => [await opened('later', 'later-b'), ...views.map(({ snapshot }) => Array.from(snapshot().messages, (m) => m.messageSeq))], [[PICTURE], [1, 2], [1, 2]]);
  });
  await check('a file that cannot be forwarded fails with its cause, and the chat goes on', async () => {
    const cases = [[/no fetch/, RUNS.find(({ bare }) => bare), () => {}],
      [/download with 404/, undefined, ({ url }) => bucket.objects.delete(`/chat/${url}`)],
      [/no access/, undefined, (_, uid) => server.post('/channel/subscriber_remove', { channel_id: uid, channel_type: 2, subscribers: [uid] })],
      [/no access.*another channel/, undefined, (content) => { content.url = content.url.replace(/\/\w+\//, `/${'a'.repeat(32)}/`); }]];
    for (const [i, [cause, run, spoil]] of cases.entries()) {
      const [uid, errors] = [`unsent${i}`, []];
      const tab = await (await (await deviceOf(uid, `${uid}-b`)).open({ run, limits: i % 2 ? {} : null })).synced();
      const content = await received(tab, uid);
      tab.chat.on('error', ({ code, message }) => errors.push(`${code} ${message}`));
      await spoil(content, uid);
      const message = await tab.sdk.chatManager.send(content, tab.channel(`${uid}-b`, 2));
      await tab.send(`${uid}-b`, 2, 'next');
      await becomes(async () => [await opened(uid, `${uid}-b`), message.status], [['next'], tab.names.MessageStatus.Fail]);
      assert.match(errors.find((text) => text.startsWith('upload_failed')), cause);
    }
  });
  await check('links that are asked for together share a request, and a refused one costs no other', async () => {
    const tab = await (await (await deviceOf('batched', 'batched-b')).open({ limits: null })).synced();
    const ids = await Promise.all([...'abc'].map((bytes) => put(where('batched'), bytes)));
    const read = (all) => Promise.all(all.map((id) => tab.chat.fileUrl(tab.channel('batched', 2), id).then(async (url) => (await fetch(url)).text(), ({ status }) => status)));
    same([await read(ids), tab.paths.filter((route) => route === '/file/links').length], [[...'abc'], 1]);
    same(await read([ids[0], await put(where('batched-b'), 'd'), ids[1]]), ['a', 403, 'b']);
  });
}
