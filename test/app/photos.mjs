// Preparing and showing pictures in Chromium. The page, the client API and the files share one host over HTTP/1.1.
// ONLY selects by name.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import http from 'node:http';
import { createRequire } from 'node:module';
import path from 'node:path';
import { json } from 'node:stream/consumers';
import { withBrowser } from '../browser/browser.mjs';
import { Server, repository } from '../sdk/server.mjs';
import { eventually, summary, test } from '../sdk/suite.mjs';
import { leaving } from './leaving.mjs';
import { FILM, POSITIONS, animations, mp4, recording, restartedJpeg, tagged } from './samples.mjs';

const SITE = 'http://127.0.0.1:8000';
const server = await Server.one({ storage: { sync: false }, files: { dir: 'files', publicUrl: `${SITE}/im` },
  limits: { sendPerSecond: 1000 }, clientApi: { addr: '127.0.0.1:5400', requestsPerSecond: 1000, selfService: true } });
const folder = path.join(repository, 'examples/react/');
const script = createRequire(folder)('esbuild').buildSync({ bundle: true, write: false, preserveSymlinks: true, globalName: 'app',
  stdin: { resolveDir: folder, contents: `export * as sdk from 'wukongimjssdk'; export { install } from 'wkim-client';
    export { cache } from 'wkim-client/cache'; export { indexedDb } from 'wkim-client/indexeddb';` } }).outputFiles[0].text;
const PAGE = `<!doctype html><meta charset="utf-8"><style>img { display: block; max-width: 260px; height: auto }</style>
  <div id="list" style="height: 500px; overflow: auto"></div><script src="/app.js"></script>`;

// The proxy notes the requests, can hold transfers or cut them short, and lets all links expire when `era` changes.
const proxy = { requests: [], held: new Set(), holds: false, era: 0, aheadS: 0, mostBytes: Infinity };
const site = http.createServer(async (request, response) => {
  const { method, headers } = request;
  if (request.url === '/worker.js') return response.writeHead(200, { 'Content-Type': 'text/javascript' }).end();
  if (!request.url.startsWith('/im/')) return response.end(request.url === '/app.js' ? script : PAGE);
  const [url, era = proxy.era] = request.url.slice(3).split('&era=');
  proxy.requests.push(`${method} ${url.split('?')[0]}`);
  if (Number(era) !== proxy.era) return response.writeHead(403).end();
  if (proxy.holds && url.startsWith('/files/')) {
    await new Promise((go) => {
      proxy.held.add(go);
      response.on('close', () => proxy.held.delete(go));
    });
  }
  request.pipe(http.request(`http://127.0.0.1:5400${url}`, { method, headers }, async (answer) => {
    if (url === '/file/links' && answer.statusCode === 200) {
      const links = (await json(answer)).links.map((link) => ({ ...link, url: `${link.url}&era=${proxy.era}`, expires_at: link.expires_at + proxy.aheadS }));
      return response.end(JSON.stringify({ links }));
    }
    response.writeHead(answer.statusCode, { ...answer.headers, 'cache-control': 'no-store' });
    let left = proxy.mostBytes;
    for await (const data of answer) {
      response.write(data.subarray(0, left));
      if ((left -= data.length) < 0) return;
    }
    response.end();
  }).on('error', () => response.destroy()));
}).listen(8000, '127.0.0.1');
const count = (start) => proxy.requests.filter((one) => one.startsWith(start)).length;

function release() {
  proxy.holds = false;
  proxy.held.forEach((go) => go());
}

// It runs in the page.
async function start({ token, cached }) {
  const { sdk, install, cache, indexedDb } = window.app;
  const chat = install(sdk, { url: '/im', uid: 'ann', token, cache: cached ? cache(indexedDb()) : undefined });
  const group = (id) => new sdk.Channel(id, 2);
  Object.assign(window, { chat, group, errors: [],
    blobOf: (base64) => new Blob([Uint8Array.from(atob(base64), (c) => c.charCodeAt(0))]),
    base64Of: (blob) => new Promise((done) => Object.assign(new FileReader(), { onload: ({ target }) => done(target.result.split(',')[1]) }).readAsDataURL(blob)),
    // Its top left quarter is red, and its top right one is green. The lower half is noise, lines of one pixel, or transparent.
    paint(type, [width, height], lower) {
      const canvas = new OffscreenCanvas(width, height);
      const painter = canvas.getContext('2d');
      const pixels = new ImageData(width, Math.ceil(height / 2));
      new Uint32Array(pixels.data.buffer).forEach((_, i, all) => { all[i] = { noise: Math.random() * 2 ** 24 | 0xff000000, lines: i % 2 ? -1 : 0xff000000 }[lower] ?? 0; });
      painter.putImageData(pixels, 0, height >> 1);
      ['#f00', '#0f0'].forEach((fillStyle, i) => Object.assign(painter, { fillStyle }).fillRect(i * width / 2, 0, width / 2, height / 2));
      return canvas.convertToBlob({ type: `image/${type}`, quality: 0.9 });
    },
    async open(id) {
      const timeline = chat.timeline(group(id), { at: 'newest' });
      await new Promise((done) => timeline.subscribe(() => timeline.getSnapshot().messages.length && done()));
      return timeline.getSnapshot().messages;
    },
    draw(messages, tag = 'img', options = {}) {
      window.stops?.forEach((stop) => stop());
      window.elements = messages.map(() => Object.assign(document.createElement(tag), { controls: true, muted: true }));
      window.stops = messages.map((message, i) => chat.showMedia(window.elements[i], message, { onError: ({ code }) => window.errors.push(code), ...options }));
      document.querySelector('#list').replaceChildren(...window.elements);
    } });
  await new Promise((done) => chat.on('synced', done));
}

// It runs in the page, and describes the prepared file as a reader's browser sees it.
async function prepare(base64) {
  const { file, width, height, contentObj } = await window.chat.preparePicture(window.blobOf(base64));
  const decoder = new ImageDecoder({ type: file.type, data: await file.arrayBuffer() });
  const [bitmap] = await Promise.all([createImageBitmap(file), decoder.completed, decoder.tracks.ready]);
  const painter = new OffscreenCanvas(bitmap.width, bitmap.height).getContext('2d');
  painter.drawImage(bitmap, 0, 0);
  const at = (x, y, n = 1) => [...painter.getImageData(Math.floor(x * width), Math.floor(y * height), n, 1).data];
  const colours = [[0.25, 0.25], [0.75, 0.25], [0.25, 0.75], [0.75, 0.75]].map(([x, y]) => at(x, y))
    .map(([r, g, , a]) => (a === 0 && ' ') || (r > 230 && g < 25 && 'r') || (g > 230 && r < 25 && 'g') || '-').join('');
  return { type: file.type, size: [width, height], decoded: [bitmap.width, bitmap.height], colours, lines: at(0.5, 0.75, 2), frames: decoder.tracks.selectedTrack.frameCount,
    bytes: await window.base64Of(file), contentObj };
}

async function preparing(page, check) {
  const paint = async (...args) => Buffer.from(await page.evaluate(async (all) => window.base64Of(await window.paint(...all)), args), 'base64');
  async function prepared(file) {
    assert.ok(POSITIONS.some((position) => file.includes(position)));
    const result = await page.evaluate(prepare, file.toString('base64'));
    const { thumbnail, preview = '', size } = result.contentObj;
    const sent = [result.bytes, thumbnail.split(',')[1], preview.split(',')[1] ?? ''].map((base64) => Buffer.from(base64, 'base64'));
    for (const trace of [...POSITIONS, 'Exif\0', 'eXIf', 'EXIF', 'xmpmeta']) assert.ok(!Buffer.concat(sent).includes(trace), `${result.type} has ${trace}`);
    assert.deepEqual([result.decoded, size, thumbnail.length < 3000], [result.size, sent[0].length, true]);
    return result;
  }
  for (const type of ['jpeg', 'png', 'webp']) {
    await check(`no position survives from EXIF or XMP in a ${type}, whether it is kept, turned or shrunk`, async () => {
      const small = await paint(type, [80, 40], 'lines');
      const upright = ['rg--', 'gr--', '--gr', '--rg', 'r-g-', '-r-g', '-g-r', 'g-r-'];
      for (const [i, colours] of upright.entries()) {
        const result = await prepared(tagged[type](small, i + 1, [80, 40]));
        assert.deepEqual([result.size, result.colours], [i < 4 ? [80, 40] : [40, 80], colours], `orientation ${i + 1}`);
      }
      const large = await prepared(tagged[type](await paint(type, [2600, 1300], 'lines'), 6, [2600, 1300]));
      assert.deepEqual(large.size, [1280, 2560]);
    });
  }
  await check("fill bytes, or a picture that is cut off, do not let the next picture's position through", async () => {
    const next = tagged.jpeg(restartedJpeg([]), 1);
    for (const first of [restartedJpeg([0xff]), restartedJpeg([0xff, 0xff, 0xff]), restartedJpeg([]).subarray(0, -2)]) {
      assert.deepEqual((await prepared(Buffer.concat([first, next]))).size, [16, 8]);
    }
  });
  await check('a long picture is not made narrower than 1,280 pixels, and one that no canvas can hold keeps its pixels', async () => {
    for (const [size, orientation, sent] of [[[3000, 1400], 1, [2743, 1280]], [[200, 3200], 6, [3200, 200]], [[17000, 10], 6, [10, 17000]]]) {
      const file = tagged.png(await paint('png', size, 'lines'), orientation).toString('base64');
      const [width, height, bytes] = await page.evaluate((base64) => window.chat.preparePicture(window.blobOf(base64))
        .then(async (picture) => [picture.width, picture.height, await window.base64Of(picture.file)]), file);
      assert.deepEqual([[width, height], (await page.evaluate(looks, bytes)).slice(0, 2), POSITIONS.filter((one) => Buffer.from(bytes, 'base64').includes(one))], [sent, sent, []]);
    }
  });
  await check('a file may have a location if it is a picture, or a video that has one or that we cannot read', async () => {
    const text = (latin1) => Buffer.from(latin1, 'latin1');
    const yes = [restartedJpeg([]), text('\0\0\0\x18ftypheic'), mp4(['\xa9xyz', '+48.85+002.29/']), mp4(['loci', '\0\0\0\0']), mp4(['name', 'cut off']).subarray(0, -1),
      Buffer.concat([FILM, Buffer.alloc(3 << 19), text('LOCATION')]), text('RIFF\0\0\0\0AVI '), text('....G'.padEnd(192).repeat(4))];
    const no = [mp4(['name', 'A walk']), FILM, recording(1), text('Go to the location'), text('')];
    const answers = [];
    for (const file of [...yes, ...no]) answers.push(await page.evaluate((base64) => window.chat.mayHaveLocation(window.blobOf(base64)), file.toString('base64')));
    assert.deepEqual(answers, [...yes.map(() => true), ...no.map(() => false)]);
  });
  await check('a screenshot stays sharp, and transparency and animation survive', async () => {
    const screenshot = await prepared(tagged.png(await paint('png', [1200, 800], 'lines'), 1));
    assert.deepEqual([screenshot.type, screenshot.lines], ['image/png', [0, 0, 0, 255, 255, 255, 255, 255]]);
    for (const type of ['png', 'webp']) {
      for (const size of [[80, 40], [3000, 40]]) assert.equal((await prepared(tagged[type](await paint(type, size), 1, size))).colours, 'rg  ');
    }
    for (const [type, file] of Object.entries(animations(await paint('webp', [1, 1], 'lines')))) {
      const { type: result, frames } = await prepared(file);
      assert.deepEqual([result, frames], [`image/${type}`, 2]);
    }
  });
  await check('a file that cannot be decoded is refused, and a damaged one loses its position too', async () => {
    const jpeg = tagged.jpeg(await paint('jpeg', [80, 40], 'lines'), 1);
    for (const file of [Buffer.from('\0\0\0\x18ftypheic'), Buffer.alloc(0), jpeg.subarray(0, 300), Buffer.from('<svg xmlns="http://www.w3.org/2000/svg"/>')]) {
      assert.equal(await page.evaluate((base64) => window.chat.preparePicture(window.blobOf(base64)).catch(({ code }) => code), file.toString('base64')), 'cannot_decode');
    }
    const at = 4 + jpeg.readUInt16BE(4);
    assert.equal((await prepared(Buffer.concat([jpeg.subarray(0, at), Buffer.from('junk'), jpeg.subarray(at)]))).colours, 'rg--');
  });
}

const payloadsIn = async (id) => (await server.history('ben', id, 2, { start_message_seq: 1, limit: 100 })).messages.map((row) => JSON.parse(atob(row.payload)));
const widths = (page) => page.evaluate(() => window.elements.map((image) => (image.dataset.state === 'shown' && image.complete ? image.naturalWidth : 0)));

async function put(id, bytes, type) {
  const { file_id: fileId, url, headers } = await server.post('/file/upload', { login_uid: 'ben', channel_id: id, channel_type: 2, size: bytes.length, content_type: type });
  assert.ok((await fetch(url, { method: 'PUT', headers, body: bytes })).ok);
  return fileId;
}

async function sending(page, check, load) {
  await check("an edit uploads a new picture, copies another chat's, and changes nothing if that fails", async () => {
    const ids = ['edited', 'edited-too'];
    for (const id of ids) await server.group(id, ['ann', 'ben']);
    await page.evaluate((all) => Promise.all(all.map((id) => window.chat.im.chatManager.send(new window.app.sdk.MessageText('soon'), window.group(id)))), ids);
    for (const id of ids) await eventually('it is stored', async () => (await payloadsIn(id)).length);
    const stateOf = async (fileId) => (await server.post('/file/get', { file_id: fileId })).state;
    const edit = (id, how) => page.evaluate(async ([to, kind]) => {
      const content = await {
        new: async () => window.chat.preparePicture(await window.paint('jpeg', [1000, 750], 'noise')),
        received: async () => (await window.chat.message(window.group('edited'), 1)).content,
        empty: async () => new window.chat.MessageFile(new Blob([]), 'empty'),
      }[kind]();
      return window.chat.edit(await window.chat.message(window.group(to), 1), content).then(() => 'edited', () => 'refused');
    }, [id, how]);
    for (const [id, how] of [['edited', 'new'], ['edited-too', 'received']]) {
      assert.equal(await edit(id, how), 'edited');
      const [{ url, preview }] = await payloadsIn(id);
      await server.post('/file/links', { login_uid: 'ben', channel_id: id, channel_type: 2, file_ids: [url, preview] });
      assert.deepEqual([await stateOf(url), await stateOf(preview)], ['carried', 'carried']);
    }
    const [before, uploads] = [await payloadsIn('edited'), count('PUT')];
    assert.deepEqual([await edit('edited', 'received'), await edit('edited', 'empty')], ['edited', 'refused']);
    assert.deepEqual([await payloadsIn('edited'), count('PUT')], [before, uploads]);
  });
  for (const cached of [false, true]) {
    await check(`${cached ? 'with' : 'without'} the cache, photos show while they are sent, and their uploads hold up no request`, async () => {
      const ids = Array.from({ length: 7 }, (_, i) => `sent-${cached}-${i}`);
      for (const id of ids) await server.group(id, ['ann', 'ben']);
      await load(cached);
      proxy.holds = true;
      await page.evaluate(async (all) => {
        const content = await window.chat.preparePicture(await window.paint('jpeg', [1000, 750], 'noise'));
        window.draw(await Promise.all(all.map((id) => window.chat.im.chatManager.send(content, window.group(id)))));
      }, ids);
      await eventually('the local copy', async () => (await widths(page))[0] === 1000 && proxy.held.size === 2 && count('POST /file/upload') === 7);
      await page.evaluate(() => window.chat.unread());
      assert.deepEqual([proxy.held.size, count('GET /files/')], [2, 0]);
      if (cached) await saved(page, 7).then(() => load(cached));
      release();
      for (const id of ids) {
        const [{ type, url, preview, thumbnail, width, height }] = await eventually('it is stored', async () => (await payloadsIn(id)).length && payloadsIn(id));
        assert.deepEqual([type, width, height, thumbnail.slice(0, 11)], [2, 1000, 750, 'data:image/']);
        await server.post('/file/links', { login_uid: 'ben', channel_id: id, channel_type: 2, file_ids: [url, preview] });
      }
      await load(cached);
      await page.evaluate(async (id) => window.draw(await window.open(id)), ids[6]);
      await eventually('the preview', async () => (await widths(page))[0] > 32);
      assert.ok((await widths(page))[0] <= 640);
      await page.evaluate(async (id) => window.draw(await window.open(id), 'img', { full: true }), ids[6]);
      await eventually('the picture', async () => (await widths(page))[0] === 1000);
    });
  }
}

// It runs in the page, and gives the size and the corners' colours of a picture as it is shown.
async function looks(base64) {
  const bitmap = await createImageBitmap(window.blobOf(base64));
  const painter = new OffscreenCanvas(2, 2).getContext('2d');
  Object.assign(painter, { imageSmoothingEnabled: false }).drawImage(bitmap, 0, 0, 2, 2);
  return [bitmap.width, bitmap.height, ...painter.getImageData(0, 0, 2, 2).data];
}

async function uploading(page, check, load) {
  const paint = async (type) => Buffer.from(await page.evaluate(async (as) => window.base64Of(await window.paint(as, [80, 40], 'lines')), type), 'base64');
  const hasPosition = (file) => POSITIONS.some((position) => file.includes(position));
  const looksOf = (file) => page.evaluate(looks, file.toString('base64'));
  // Gives the stored file, or the code of the failure.
  async function uploaded(file, how) {
    const result = await page.evaluate(async ([base64, way]) => {
      const { chat, app: { sdk } } = window;
      const [blob, to] = [new Blob([window.blobOf(base64)], { type: 'image/jpeg' }), window.group('plain')];
      const send = (content) => new Promise((done, fail) => {
        chat.on('error', fail);
        chat.im.chatManager.addMessageStatusListener(done);
        chat.im.chatManager.send(content, to);
      });
      const last = async () => (await chat.im.chatManager.syncMessages(to, new sdk.SyncOptions())).at(-1);
      const linkAfter = (action) => action.then(last).then(({ content }) => chat.fileUrl(to, content.url));
      return {
        image: () => linkAfter(send(new sdk.MessageImage(blob, 80, 40))),
        file: () => linkAfter(send(new chat.MessageFile(blob, 'a.jpg'))),
        edit: () => linkAfter(last().then((message) => chat.edit(message, new sdk.MessageImage(blob, 80, 40)))),
        avatar: () => chat.setProfile({ avatar: blob }).then(() => chat.profile(new sdk.Channel('ann', 1), 0)).then(({ logo }) => logo),
      }[way]().catch((error) => error.code ?? String(error));
    }, [file.toString('base64'), how]);
    return result.startsWith(SITE) ? Buffer.from(await (await fetch(result)).arrayBuffer()) : result;
  }
  await server.group('plain', ['ann', 'ben']);
  for (const cached of [false, true]) {
    await check(`${cached ? 'with' : 'without'} the cache, a MessageImage, an edit and an avatar lose the position and keep the orientation`, async () => {
      await load(cached);
      for (const type of ['jpeg', 'png', 'webp']) {
        for (const [how, orientation] of [['image', 1], ['image', 6], ['edit', 3], ['avatar', 5]]) {
          const photo = tagged[type](await paint(type), orientation, [80, 40]);
          const stored = await uploaded(photo, how);
          assert.ok(Buffer.isBuffer(stored) && hasPosition(photo) && !hasPosition(stored), `${type} as ${how}`);
          assert.deepEqual(await looksOf(stored), await looksOf(photo), `${type} as ${how}`);
        }
      }
      const photo = tagged.jpeg(await paint('jpeg'), 6);
      assert.deepEqual(await uploaded(photo, 'file'), photo);
    });
  }
  await check('a picture that only the browser can read loses its position, and one that nothing can read is not uploaded', async () => {
    await load();
    const jpeg = tagged.jpeg(await paint('jpeg'), 6);
    const at = 4 + jpeg.readUInt16BE(4);
    const stored = await uploaded(Buffer.concat([jpeg.subarray(0, at), Buffer.from('junk'), jpeg.subarray(at)]), 'image');
    assert.deepEqual([hasPosition(stored), (await looksOf(stored)).slice(0, 2)], [false, [40, 80]]);
    const heic = Buffer.concat([Buffer.from('\0\0\0\x18ftypheic'), ...POSITIONS]);
    assert.deepEqual([await uploaded(heic, 'image'), await uploaded(heic, 'avatar'), count('PUT')], ['cannot_decode', 'cannot_decode', 1]);
  });
}

// Waits until the cache has so many files.
const saved = (page, files) => eventually('the files are saved', async () => files === await page.evaluate(() => new Promise((done) => {
  indexedDB.open('wkim:files').onsuccess = ({ target: { result: database } }) => {
    database.transaction('items').objectStore('items').count().onsuccess = ({ target }) => done(target.result);
    database.close();
  };
})));

async function showing(page, check, load) {
  const picture = Buffer.from(await page.evaluate(async () => window.base64Of(await window.paint('png', [400, 300], 'lines'))), 'base64');
  async function fill(id, payloads) {
    await server.group(id, ['ann', 'ben']);
    for (const payload of payloads) await server.send('ben', id, 2, { type: 2, width: 400, height: 300, ...await payload() }, { wait: 1 });
    await load();
  }
  const plain = (id) => async () => ({ url: await put(id, picture, 'image/png') });
  await check('only pictures near the screen load, with one request for links, and they hold up no other request', async () => {
    await fill('album', Array(30).fill(plain('album')));
    proxy.holds = true;
    await page.evaluate(async () => window.draw(await window.open('album')));
    await eventually('two are on their way', () => proxy.held.size === 2);
    await page.evaluate(() => window.chat.unread());
    assert.deepEqual([count('GET /files/'), count('POST /file/links')], [2, 1]);
    await page.evaluate(() => window.draw([]));
    await eventually('they are given up', () => proxy.held.size === 0);
    release();
    proxy.requests = [];
    await page.evaluate(async () => window.draw(await window.open('album')));
    await eventually('the screen is shown', async () => (await widths(page)).slice(0, 3).every(Boolean));
    await page.evaluate(() => window.elements.at(-1).scrollIntoView());
    await eventually('the end is shown', async () => (await widths(page)).slice(-3).every(Boolean));
    assert.ok(count('GET /files/') <= 10 && (await widths(page)).slice(5, -5).every((width) => !width), String(proxy.requests));
    proxy.era++;
    await page.evaluate(async () => window.draw((await window.open('album')).slice(0, 1)));
    await eventually('an expired link is renewed', async () => (await widths(page))[0]);
    assert.deepEqual(await page.evaluate(() => window.errors), []);
  });
  await check('a picture that is refused or gone says so, and costs no other', async () => {
    const missing = async () => (await server.post('/file/upload', { login_uid: 'ben', channel_id: 'odd', channel_type: 2, size: 1, content_type: 'image/png' })).file_id;
    const elsewhere = `${SITE}/im/elsewhere`;
    await fill('odd', [async () => ({ ...await plain('odd')(), preview: await missing() }), async () => ({ url: await missing(), height: 1 }),
      () => ({ url: elsewhere, thumbnail: elsewhere, preview: elsewhere, height: 1 }), async () => ({ url: (await missing()).replace(/\/\w+\//, `/${'a'.repeat(32)}/`), height: 1 })]);
    await page.evaluate(async () => window.draw(await window.open('odd')));
    await page.waitForFunction(() => String(window.elements.map(({ dataset }) => dataset.state)) === 'shown,failed,failed,failed');
    assert.deepEqual([(await page.evaluate(() => window.errors)).sort(), count('GET /elsewhere')], [['channel_not_accessible', 'download_failed', 'invalid_request'], 0]);
  });
  await check('a listed file is shown, and after its recall it fails for good, although its link still works', async () => {
    await fill('listed', [async () => ({ ...await plain('listed')(), preview: await put('listed', picture, 'image/png') })]);
    const messageID = await page.evaluate(async () => {
      await window.open('listed');
      window.chat.show(window.group('listed'), ({ messages }) => { window.recalled ||= messages[0]?.remoteExtra.revoke; });
      window.files = (await window.chat.files(window.group('listed'), { kind: 'image' })).files;
      window.draw(window.files);
      return window.files[0].message.messageID;
    });
    await eventually('it is shown once', async () => String(await widths(page)) === '400');
    await server.post('/message/revoke', { login_uid: 'ben', enforce: false, channel_id: 'listed', channel_type: 2, message_id: messageID });
    await page.waitForFunction(() => window.recalled);
    await page.evaluate(() => window.draw(window.files));
    await page.waitForFunction(() => window.elements[0].dataset.state === 'failed');
    const state = await page.evaluate(() => new Promise((done) => {
      window.chat.on('synced', () => done(window.elements[0].dataset.state));
      window.chat.im.connectManager.reConnect();
    }));
    assert.deepEqual([state, await page.evaluate(() => window.errors)], ['failed', ['file_ended']]);
  });
  for (const [cause, aheadS] of [['by the clock', 3600], ['early', 0]]) {
    await check(`a player whose link has expired ${cause} goes on from its position`, async () => {
      await fill(`heard${aheadS}`, [async () => ({ type: 8, url: await put(`heard${aheadS}`, recording(600), 'audio/wav') })]);
      await page.evaluate(async (id) => window.draw(await window.open(id), 'audio'), `heard${aheadS}`);
      await page.waitForFunction(() => window.elements[0].dataset.state === 'shown');
      assert.equal(count('GET /files/'), 0);
      proxy.mostBytes = 600_000;
      await page.evaluate(() => window.elements[0].play());
      await page.waitForFunction(() => window.elements[0].currentTime > 0);
      Object.assign(proxy, { era: proxy.era + 1, aheadS });
      await page.evaluate((ms) => {
        const [{ now }, [player]] = [Date, window.elements];
        player.addEventListener('seeking', () => { Date.now = () => now() + ms; }, { capture: true, once: true });
        player.currentTime = 500;
      }, aheadS * 1000);
      await page.waitForFunction(() => window.elements[0].currentTime > 500.2 && !window.elements[0].paused);
      assert.deepEqual([await page.evaluate(() => window.errors), count('POST /file/links')], [[], 2]);
    });
  }
}

try {
  await Promise.all([server.start(), once(site, 'listening')]);
  const token = await server.token('ann', 1);
  await withBrowser(async (context) => {
    const page = await context.newPage();
    const load = async (cached) => {
      await page.goto(SITE);
      proxy.requests = [];
      await page.evaluate(start, { token, cached });
    };
    const check = (name, body) => name.includes(process.env.ONLY ?? '') && test(name, () => body().finally(() => {
      release();
      Object.assign(proxy, { aheadS: 0, mostBytes: Infinity });
    }));
    await load();
    for (const part of [preparing, sending, showing, uploading, leaving]) await part(page, check, load, server);
  });
} finally {
  site.close().closeAllConnections();
  await server.end();
}
process.exit(summary());
