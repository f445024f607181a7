// The adapter's path for files: uploads that stall or expire, the saved copy, a phone's storage, and kept links; part of offline.mjs.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { eventually } from '../sdk/suite.mjs';
import { App, RUNS, same } from './client.mjs';
import { EXPIRED, never, sendFile, show, watchTimers, wordsOf } from './device.mjs';

const ANDROID = { itemMax: 2 << 20, totalMax: 6 << 20 };
const unsentOf = (tab) => Array.from(tab.chat.unsent(), wordsOf);
const codesOf = (tab) => tab.errors.filter((code) => code !== 'network');
const statesOf = (tab) => Array.from(tab.chat.unsent(), (m) => [wordsOf(m), tab.names.MessageStatus[m.status]]);
const fileKeys = (device) => [...device.items.keys()].filter((key) => /:(file|piece):/.test(key));
const bytesOf = (size) => Buffer.from(Array.from({ length: size }, (_, i) => (i * 7 + (i >> 11)) & 255));
const fileOf = (bytes) => ({ size: bytes.length, type: '', arrayBuffer: async () => new Uint8Array(bytes).buffer });
const attach = (tab, id, name, file) => tab.sdk.chatManager.send(new tab.chat.MessageFile(file, name), tab.channel(id, 2));

function errorsOf(tab) {
  const errors = [];
  tab.chat.on('error', ({ message }) => errors.push(message));
  return errors;
}

async function silence({ check, deviceOf, becomes, storedBy }) {
  for (const [name, limits] of Object.entries({ with: {}, without: null })) {
    await check(`${name} the cache, an upload that stalls is repeated, and an expired URL is replaced`, async () => {
      const device = await deviceOf(`stall${name}`);
      const [tab, urls] = [await (await device.open({ limits })).synced(), []];
      let aborted = false;
      device.put = ({ url, onAbort, waitOut }) => {
        if (urls.push(url) > 1) return url === urls[0] ? EXPIRED : undefined;
        onAbort(() => { aborted = true; });
        waitOut();
        return never();
      };
      await sendFile(tab, device.uid, 'photo');
      await tab.send(device.uid, 2, 'caption');
      await becomes(() => storedBy(device.uid, device.uid), ['photo', 'caption']);
      same([aborted, urls.map((url) => urls.indexOf(url)), tab.errors], [true, [0, 0, 2], []]);
    });
  }
  await check('an upload that moves has no limit, and its progress is in the timeline and in an event, but not in the task', async () => {
    const device = await deviceOf('slow');
    const tab = await (await device.open()).synced();
    const [chat, events, tasks, shown] = [show(tab, 'slow'), [], [], []];
    tab.chat.on('upload', ({ message, progress }) => events.push([wordsOf(message), progress]));
    tab.sdk.taskManager.addListener((task) => tasks.push([task.status, task.progress()]));
    device.put = async ({ onProgress, limit }) => {
      for (const sent of [1, 1, 3]) {
        onProgress(sent);
        await eventually('it is shown', () => chat.snapshot().messages.at(-1).uploadProgress === sent / 4);
        shown.push(limit.cleared);
      }
    };
    await sendFile(tab, 'slow', 'four');
    await becomes(() => [chat(), chat.snapshot().messages.some((m) => 'uploadProgress' in m), unsentOf(tab)], [['slow 1', 'four'], false, []]);
    same([events, tasks, shown], [[0, 0.25, 0.75, 1].map((part) => ['four', part]), [[tab.names.TaskStatus.success, 1]], [true, true, true]]);
  });
  await check('without progress, a large file gets its time, until the socket goes silent too', async () => {
    const device = await deviceOf('unmeasured');
    const tab = await (await device.open({ run: RUNS.find(({ bare }) => bare) })).synced();
    const limits = [];
    device.put = ({ limit }) => (limits.push(limit.ms) === 1 ? never() : undefined);
    await attach(tab, 'unmeasured', 'large', fileOf(Buffer.alloc(1e6, 'x')));
    await eventually('the upload has begun', () => limits.length);
    const { now } = tab.clock;
    tab.socket.send = () => {};
    for (let minutes = 1; tab.links.at(-1) === 'online'; minutes++) {
      tab.clock.now = () => now() + minutes * 60_000;
      tab.intervals.filter(({ ms }) => ms === 5000).forEach(({ fire }) => fire());
    }
    tab.clock.now = now;
    await becomes(async () => [(await storedBy('unmeasured', 'unmeasured')).map(({ length }) => length), limits], [[1e6], [130_000, 130_000]]);
  });
  await check("an upload is repeated after the bucket's time-out, but not when the server has no space", async () => {
    const device = await deviceOf('refusals');
    const [tab, statuses] = [await (await device.open()).synced(), [408]];
    const upload = () => tab.chat.upload(tab.channel('refusals', 2), tab.file('photo'));
    device.put = () => statuses.length && { ...EXPIRED, status: statuses.pop(), body: '' };
    assert.match(await upload(), /^[0-9a-f/]+$/);
    let asked = 0;
    device.answer = (route) => route === '/file/upload' && ++asked && { ...EXPIRED, status: 507, body: '{"code":"storage_full"}' };
    await assert.rejects(upload(), { status: 507, code: 'storage_full', temporary: false });
    same([statuses, asked], [[], 1]);
  });
  await check("a URL from before the folder's key changed is replaced, and the folder's refusal is given in its own words", async () => {
    const device = await deviceOf('folder');
    const [tab, urls] = [await (await device.open()).synced(), []];
    const upload = () => tab.chat.upload(tab.channel('folder', 2), tab.file('photo'));
    const refusal = (status, code, msg) => ({ ...EXPIRED, status, body: JSON.stringify({ status, code, msg }) });
    device.put = ({ url }) => urls.push(url) === 1 && refusal(403, 'bad_signature', 'not signed');
    assert.match(await upload(), /^[0-9a-f/]+$/);
    same(new Set(urls).size, 2);
    device.put = () => refusal(507, 'storage_full', 'files.dir has too little free space');
    await assert.rejects(upload(), { status: 507, code: 'upload_failed', message: 'files.dir has too little free space (storage_full)' });
  });
  await check('an upload ends with its true cause, and the chat goes on', async () => {
    const gone = { size: 1, type: '', arrayBuffer: () => Promise.reject(new Error('deleted')) };
    const cases = [[({ waitOut }) => { waitOut(); return never(); }, /no progress/, 3], [() => EXPIRED, /expired/, 3],
      [() => ({ ...EXPIRED, body: 'SignatureDoesNotMatch' }), /refused.*Signature/, 1], [() => ({ ...EXPIRED, status: 507, body: 'storage_full' }), /storage_full/, 1],
      [() => undefined, /cannot be read.*deleted/, 1, gone]];
    await Promise.all(cases.map(async ([put, cause, tries, file], i) => {
      const device = await deviceOf(`cause${i}`);
      const tab = await (await device.open()).synced();
      const errors = errorsOf(tab);
      let puts = 0;
      device.put = (request) => ++puts && put(request);
      await attach(tab, device.uid, 'photo', file ?? tab.file('photo'));
      await tab.send(device.uid, 2, 'caption');
      await becomes(async () => [await storedBy(device.uid, device.uid), statesOf(tab), puts, tab.errors.at(-1)], [['caption'], [['photo', 'Fail']], tries, 'upload_failed']);
      assert.match(errors.at(-1), cause);
    }));
  });
}

async function inNode({ check, server }) {
  await check("Node.js's fetch reports progress as the bucket reads, and sends the length", async () => {
    const { chat } = await new App(RUNS.find(({ bare }) => !bare), server).install('counted').synced();
    const [size, parts, real] = [24 << 20, [], fetch];
    const bucket = createServer().listen(0, '127.0.0.1');
    await once(bucket, 'listening');
    globalThis.fetch = (url, init) => real(init?.method === 'PUT' ? `http://127.0.0.1:${bucket.address().port}` : url, init);
    try {
      const done = chat.upload(new chat.context.sdk.Channel('eve', 1), new Blob([Buffer.alloc(size)]), (part) => parts.push(part));
      const [request, response] = await once(bucket, 'request');
      let [bytes, atHalf] = [0];
      for await (const chunk of request) if ((bytes += chunk.length) > size / 8) atHalf ??= parts.at(-1);
      response.end();
      await done;
      same([request.headers['content-length'], bytes, parts.length, atHalf > 0 && atHalf < 1], [String(size), size, 101, true]);
    } finally {
      globalThis.fetch = real;
      chat.close();
      bucket.close().closeAllConnections();
    }
  });
}

async function copies({ check, deviceOf, becomes, storedBy }) {
  await check('the saved copy is sent, and a file that the app puts into a failed message replaces it', async () => {
    const device = await deviceOf('copied');
    device.disconnect();
    const [tab, bytes] = [await device.open(), Buffer.from('first')];
    await attach(tab, 'copied', 'minutes', fileOf(bytes));
    await eventually('it is saved', () => fileKeys(device).length);
    bytes.write('later');
    await device.connect();
    await becomes(() => storedBy('copied', 'copied'), ['first']);
    device.put = () => ({ ...EXPIRED, status: 413 });
    const refused = await sendFile(tab, 'copied', 'too large');
    await becomes(() => statesOf(tab), [['too large', 'Fail']]);
    device.disconnect();
    device.put = undefined;
    refused.content.file = tab.file('small');
    tab.chat.resend(refused);
    await becomes(() => fileKeys(device).map((key) => atob(device.items.get(key).slice(10))), ['small']);
    device.close(tab);
    device.online = true;
    await device.open();
    await becomes(async () => [await storedBy('copied', 'copied'), fileKeys(device)], [['first', 'small'], []]);
  });
  await check('texts are saved and sent while a file is being saved, and another tab sends none past it', async () => {
    const device = await deviceOf('saving', 'beside');
    device.disconnect();
    const [author, other] = [await device.open(), await device.open()];
    let release;
    const file = fileOf(Buffer.from('video'));
    const read = new Promise((done) => { release = done; }).then(file.arrayBuffer);
    await attach(author, 'saving', 'video', { ...file, arrayBuffer: () => read });
    await Promise.all([author.send('saving', 2, 'caption'), author.send('beside', 2, 'hello')]);
    await becomes(() => [device.holds('caption'), unsentOf(other)], [true, ['caption', 'hello']]);
    device.online = true;
    other.sdk.connect();
    await becomes(async () => [await storedBy('saving', 'beside'), await storedBy('saving', 'saving')], [['hello'], []]);
    device.close(author);
    release();
    await becomes(async () => [await storedBy('saving', 'saving'), codesOf(author), codesOf(other), fileKeys(device)], [['video', 'caption'], [], [], []]);
  });
  await check('a restored outbox is announced in order, and a discard ends its upload and removes its file', async () => {
    const device = await deviceOf('announced');
    device.disconnect();
    const first = await device.open();
    await sendFile(first, 'announced', 'photo');
    await first.send('announced', 2, 'caption');
    await eventually('it is saved', () => fileKeys(device).length && device.holds('caption') && !device.text.includes('"saving"'));
    device.close(first);
    let state;
    device.put = ({ onAbort }) => {
      state = 'begun';
      onAbort(() => { state = 'aborted'; });
      return never();
    };
    device.online = true;
    const tab = await device.open();
    const announced = [];
    tab.sdk.chatManager.addMessageListener((m) => announced.push([wordsOf(m), m.content.file?.size]));
    await becomes(() => [state, announced], ['begun', [['photo', 5], ['caption', null]]]);
    tab.chat.discard(tab.chat.unsent()[0]);
    await becomes(async () => [state, await storedBy('announced', 'announced'), fileKeys(device), tab.errors], ['aborted', ['caption'], [], []]);
  });
}

async function phones({ check, deviceOf, becomes, storedBy, bucket }) {
  const photo = bytesOf(2_500_000);
  const phone = async (uid) => {
    const device = Object.assign(await deviceOf(uid, `${uid}-b`), ANDROID);
    device.disconnect();
    return device;
  };
  const restart = async (device, options) => {
    device.end();
    device.online = true;
    return device.open(options);
  };
  const hasPhoto = () => [...bucket.objects].some(([key, bytes]) => bytes.equals(photo) && bucket.objects.delete(key));
  await check("on a phone whose storage lacks remove, a photo is saved in pieces, and one that does not fit leaves only its failed message", async () => {
    const device = await phone('phone');
    const tab = await device.open({ run: RUNS.find(({ bare }) => bare) });
    await attach(tab, 'phone', 'photo', fileOf(photo));
    await eventually('it is saved', () => fileKeys(device).some((key) => key.endsWith(':0')));
    const pieces = fileKeys(device);
    await attach(tab, 'phone', 'video', fileOf(bytesOf(3e6)));
    await tab.send('phone-b', 2, 'text');
    await becomes(() => [tab.errors.includes('cache_failed'), fileKeys(device), device.holds('video'), device.holds('text')], [true, pieces, true, true]);
    const next = await restart(device);
    await eventually('the photo has arrived whole', hasPhoto);
    await becomes(async () => [await storedBy('phone', 'phone-b'), statesOf(next), fileKeys(device), next.errors, tab.errors.at(-1)],
      [['text'], [['video', 'Fail']], [], ['file_lost'], 'not_sent']);
  });
  await check("React Native's Blob, which only a FileReader can read, is saved and sent at the next start", async () => {
    const device = await phone('native');
    const [tab, contents] = [await device.open({ run: RUNS.find(({ bare }) => bare) }), new WeakMap()];
    tab.scope.FileReader = class {
      readAsArrayBuffer(blob) {
        setImmediate(() => Object.assign(this, contents.has(blob) ? { result: new Uint8Array(contents.get(blob)).buffer } : { error: new Error('released') })[this.error ? 'onerror' : 'onload']());
      }
    };
    const [errors, blob] = [errorsOf(tab), { size: photo.length, type: 'image/jpeg' }];
    contents.set(blob, photo);
    await attach(tab, 'native', 'photo', blob);
    await attach(tab, 'native-b', 'gone', { size: 1, type: '' });
    await eventually('one is saved, and the other is reported', () => fileKeys(device).some((key) => key.endsWith(':0')) && /could not be saved.*released/.test(errors));
    await restart(device);
    await eventually('the photo has arrived whole', hasPhoto);
  });
  for (const [version, removes] of [['0.7.0', false], ['0.7.0', true], ['0.8.0', true]]) {
    await check(`${version}'s outbox is sent, and its unreadable photo costs only itself, ${removes ? 'with' : 'without'} the storage's remove`, async () => {
      const device = Object.assign(await deviceOf(`upgraded-${version}-${removes}`, 'album', 'trip'), { removes });
      const { uid } = device;
      device.restore(`outbox-${version}`);
      device.unreadable.add(fileKeys(device).find((key) => device.items.get(key).endsWith(btoa('the photo'))));
      const tab = await device.open({ limits: { maxItemBytes: 4096 } }); // The scan's item is larger than a piece.
      const errors = errorsOf(tab);
      await becomes(async () => [await storedBy(uid, 'album'), await storedBy(uid, 'trip'), statesOf(tab)],
        [['caption'], ['x'.repeat(3300), 'text'], [['photo', 'Fail']]]);
      assert.match(String(errors), /saved file .* cannot be read.*too big/);
      const outcome = await tab.chat.signOut().then(() => 'done', () => 'rejected');
      same([outcome, device.items.size, fileKeys(device).length], removes ? ['done', 0, 0] : ['rejected', 1, 1]);
    });
  }
  await check('a damaged piece fails its message only, and is removed with it', async () => {
    const device = await phone('torn');
    const first = await device.open({ limits: { maxItemBytes: 4096 } });
    await Promise.all([attach(first, 'torn', 'photo', fileOf(bytesOf(9000))), attach(first, 'torn', 'scan', fileOf(Buffer.alloc(9000, 'x')))]);
    await first.send('torn', 2, 'y'.repeat(3000));
    await becomes(() => [fileKeys(device).length, codesOf(first), [...device.items.values()].every(({ length }) => length <= 4096)], [6, ['cache_failed'], true]);
    const key = fileKeys(device).find((one) => one.endsWith(`${first.chat.unsent()[0].clientMsgNo}:1`));
    device.items.set(key, device.items.get(key).slice(0, -4));
    const tab = await restart(device);
    await becomes(async () => [await storedBy('torn', 'torn'), statesOf(tab)], [['x'.repeat(9000)], [['photo', 'Fail']]]);
    tab.chat.discard(tab.chat.unsent()[0]);
    await becomes(() => fileKeys(device), []);
  });
  await check('while the outbox is unreadable, new messages are saved beside it, and its own go out when it can be read', async () => {
    const device = await phone('spare');
    const first = await device.open();
    await sendFile(first, 'spare', 'before');
    await eventually('it is saved', () => fileKeys(device).length && device.holds('before') && !device.text.includes('"saving"'));
    device.kill(first);
    device.unreadable.add([...device.items.keys()].find((key) => key.endsWith(':outbox')));
    const second = await device.open();
    await second.send('spare', 2, 'during');
    await becomes(() => [device.holds('during'), codesOf(second)], [true, ['cache_failed']]);
    const third = await restart(device);
    await becomes(async () => [await storedBy('spare', 'spare'), unsentOf(third)], [['during'], []]);
    device.unreadable.clear();
    await restart(device);
    await becomes(async () => [await storedBy('spare', 'spare'), [...device.items.keys()].filter((key) => /spare$|:file:/.test(key))], [['during', 'before'], []]);
  });
}

async function links({ check, deviceOf, becomes, server, history }) {
  const urlOf = (tab, id, fileId) => tab.chat.fileUrl(tab.channel(id, 2), fileId);
  // Shows a picture in each chat, and gives their ids and links.
  async function showPictures(device, ids) {
    const tab = await (await device.open()).synced();
    const found = {};
    for (const id of ids) {
      const { file_id: fileId } = await server.post('/file/upload', { login_uid: 'eve', channel_id: id, channel_type: 2, size: 1, content_type: 'image/png' });
      const chat = show(tab, id);
      await server.send('eve', id, 2, { type: 2, url: fileId, width: 1, height: 1 }, { wait: 1 });
      await becomes(() => chat().length, 2);
      found[id] = { fileId, url: await urlOf(tab, id, fileId) };
    }
    await eventually('the links are saved', () => Object.values(found).every(({ url }) => device.text.includes(url)));
    return [tab, found];
  }
  // Without a link, the adapter would try the server for a while. The server refuses at once instead.
  const kept = (device, tab, id, fileId) => {
    device.answer = (route) => (route === '/file/links' ? { status: 418, body: '{}', header() {} } : undefined);
    return urlOf(tab, id, fileId).catch(() => null).finally(() => { device.answer = undefined; });
  };
  await check('a link is given offline, also after a reload, until it expires', async () => {
    const device = await deviceOf('linked');
    const [tab, { linked: { fileId, url } }] = await showPictures(device, ['linked']);
    device.online = false;
    same(await urlOf(tab, 'linked', fileId), url); // The socket has not noticed yet.
    device.close(tab);
    const next = await device.open();
    same(await urlOf(next, 'linked', fileId), url);
    const { now } = Date;
    Date.now = () => now() + 23 * 60_000;
    same(await kept(device, next, 'linked', fileId).finally(() => { Date.now = now; }), null);
  });
  await check('a link goes with its message or its chat, and at a sign-out', async () => {
    const ids = ['stays', 'recall', 'delete', 'clear', 'leave'].map((name) => `link-${name}`);
    const device = await deviceOf(...ids);
    const [tab, found] = await showPictures(device, ids);
    const [uid, chat] = [device.uid, (name) => ({ channel_id: `link-${name}`, channel_type: 2 })];
    await server.post('/message/revoke', { ...chat('recall'), login_uid: 'eve', enforce: false, message_id: (await history('link-recall'))[1].message_idstr });
    await server.post('/message/delete', { ...chat('delete'), message_seqs: [2] });
    await server.post('/conversations/clear', { ...chat('clear'), uid, message_seq: 2 });
    await server.post('/channel/subscriber_remove', { ...chat('leave'), subscribers: [uid] });
    await becomes(() => ids.filter((id) => device.text.includes(found[id].url)), [uid]);
    device.disconnect();
    for (const id of ids) same(await kept(device, tab, id, found[id].fileId), id === uid ? found[id].url : null);
    await tab.chat.signOut();
    same([device.items.size, await kept(device, tab, uid, found[uid].fileId)], [0, null]);
  });
}

export async function files(world) {
  watchTimers();
  for (const part of [silence, inNode, copies, phones, links]) await part(world);
}
