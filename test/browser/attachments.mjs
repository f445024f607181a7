// Pictures, videos and files in <wkim-chat>; part of element.mjs, and so run in each browser.
import assert from 'node:assert/strict';
import fs from 'node:fs/promises';
import path from 'node:path';
import { TEXTS } from '../../server/web/chatdemo/texts.js';
import { FILM, POSITIONS, WEBP, mp4, png, tagged } from '../app/samples.mjs';
import { eventually, say, sendFiles, states } from './chatdemo.mjs';
import { chatIn, occupyDisk, row, set, visit } from './visit.mjs';

const fileOf = (name, mimeType, buffer) => ({ name, mimeType, buffer });
const REPORT = fileOf('report.pdf', 'application/pdf', Buffer.from('The report'));
const stripes = (width, left, right) => Buffer.concat([left, right].map((colour) => Buffer.alloc(3 * width / 2, Buffer.from(colour))));

// It runs in the page. The upper half is red and green, and the lower half is blue.
function paint([type, width, height]) {
  const canvas = Object.assign(document.createElement('canvas'), { width, height });
  const painter = canvas.getContext('2d');
  for (const [fillStyle, ...area] of [['#00f', 0, 0, width, height], ['#f00', 0, 0, width / 2, height / 2], ['#0f0', width / 2, 0, width / 2, height / 2]]) {
    Object.assign(painter, { fillStyle }).fillRect(...area);
  }
  return canvas.toDataURL(`image/${type}`).split(',')[1];
}

// It runs in the page, and gives a picture's size and the colour of each quarter.
async function looks(base64) {
  const bitmap = await createImageBitmap(new Blob([Uint8Array.from(atob(base64), (c) => c.charCodeAt(0))]));
  const painter = Object.assign(document.createElement('canvas'), { width: 10, height: 10 }).getContext('2d');
  painter.drawImage(bitmap, 0, 0, 10, 10);
  const colours = [[2, 2], [7, 2], [2, 7], [7, 7]].map(([x, y]) => 'rgb'[painter.getImageData(x, y, 1, 1).data.findIndex((value) => value > 200)]);
  return [bitmap.width, bitmap.height, colours.join('')];
}

// It runs in the frame, and gives the address that a click on the button downloads.
const downloadOf = (button) => new Promise((done) => {
  HTMLAnchorElement.prototype.click = function note() { done(this.href); };
  button.click();
});

const asksBeforeLeaving = (chat) => chat.evaluate(() => !dispatchEvent(new Event('beforeunload', { cancelable: true })));
const toasts = (chat) => chat.locator('.toast').allTextContents();

function toolsOf(scene) {
  const { host } = scene;
  return {
    open: (uid, use, origin = host.other, more = '') => visit(scene, host.page(origin, `<wkim-chat token-url="/token/${uid}" user="seller" ${more}></wkim-chat>`),
      async (page) => {
        const chat = await chatIn(page);
        await chat.waitForSelector('#compose');
        await use(chat, page);
      }),
    names: async (uid) => (await host.stored('seller', uid)).map(({ name, content }) => name ?? content),
    async bytes(uid, { url }) {
      const { links } = await host.node.post('/file/links', { login_uid: 'seller', channel_id: uid, channel_type: 1, file_ids: [url] });
      return Buffer.from(await (await fetch(links[0].url)).arrayBuffer());
    },
  };
}

function pictures(scene) {
  const [{ host }, { open, names, bytes }] = [scene, toolsOf(scene)];
  return {
    'a JPEG, a PNG and a WebP arrive upright, without their position and before their caption': () => open('pia', async (chat, page) => {
      const files = [];
      for (const [type, orientation, size] of [['jpeg', 6, [2800, 1400]], ['jpeg', 1, [80, 40]], ['png', 1, [80, 40]], ['webp', 1, [80, 40]]]) {
        const painted = type === 'webp' ? WEBP : Buffer.from(await page.evaluate(paint, [type, ...size]), 'base64');
        files.push(fileOf(`photo ${files.length}.${type}`, `image/${type}`, tagged[type](painted, orientation, size)));
      }
      await chat.setInputFiles('#file', files);
      await eventually(() => chat.getAttribute('#compose', 'placeholder'), TEXTS.en.caption);
      await say(chat, 'All four');
      await say(chat, 'Later');
      await eventually(() => names('pia'), ['photo 0.jpg', 'photo 1.jpg', 'photo 2.png', 'photo 3.webp', 'All four', 'Later']);
      for (const [i, payload] of (await host.stored('seller', 'pia')).slice(0, 4).entries()) {
        const stored = await bytes('pia', payload);
        assert.deepEqual([payload.type, await page.evaluate(looks, stored.toString('base64')), POSITIONS.filter((one) => stored.includes(one))],
          [2, i ? [80, 40, 'rgbb'] : [1280, 2560, 'brbg'], []], payload.name);
      }
    }),

    'a long screenshot keeps its width, is scrolled when it is enlarged, and is downloaded by its name': () => open('lotte', async (chat, page) => {
      await sendFiles(chat, fileOf('page.png', 'image/png', png(1080, 12000, (y) => stripes(1080, [y % 256, 0, 0], [255, 255, 255]))));
      await eventually(async () => (await host.stored('seller', 'lotte')).map(({ width, height }) => [width, height]), [[1080, 12000]]);
      await eventually(() => states(chat), ['sent']);
      await page.reload();
      const again = await chatIn(page);
      await again.click('.frame');
      await again.waitForSelector('.viewer img[data-state="shown"]');
      await eventually(() => again.$eval('.viewer', (viewer) => {
        const { width, top } = viewer.querySelector('img').getBoundingClientRect();
        return [width >= Math.min(1080, viewer.clientWidth), top >= 0, viewer.scrollHeight > viewer.clientHeight];
      }), [true, true, true]);
      assert.match((await fetch(await again.$eval('#save-picture', downloadOf))).headers.get('content-disposition'), /page\.png/);
    }),
  };
}

function others(scene) {
  const [{ host }, { open, names }] = [scene, toolsOf(scene)];
  return {
    'a video arrives and plays': () => open('vince', async (chat, page) => {
      await sendFiles(chat, fileOf('red.webm', 'video/webm', FILM));
      await eventually(() => states(chat), ['sent']);
      await page.reload();
      const again = await chatIn(page);
      const player = await again.waitForSelector('video[data-state="shown"]');
      await player.evaluate((video) => void Object.assign(video, { muted: true, loop: true }).play());
      await eventually(() => player.evaluate((video) => [video.currentTime > 0, video.videoWidth]), [true, 16]);
      assert.match((await fetch(await player.evaluate((video) => video.src))).headers.get('content-disposition'), /red\.webm/);
    }),

    'a file with a position leaves only if its sender agrees': () => open('olga', async (chat) => {
      const android = fileOf('android.mp4', 'video/mp4', mp4(['\xa9xyz', '+48.85+002.29/']));
      const raw = fileOf('raw.dat', 'application/octet-stream', Buffer.concat([Buffer.from('II*\0'), ...POSITIONS]));
      for (const file of [android, raw, fileOf('iphone.mov', 'video/quicktime', mp4(['keys', 'com.apple.quicktime.location.ISO6709']))]) {
        await chat.setInputFiles('#file', file);
        await eventually(async () => (await chat.locator('dialog p').allTextContents())[0], TEXTS.en.sendLocationAbout.replace('{name}', file.name));
        await chat.click('dialog .quiet');
        await eventually(() => chat.locator('dialog, #pasted li').count(), 0);
      }
      await sendFiles(chat, fileOf('nowhere.mp4', 'video/mp4', mp4(['name', 'A walk'])));
      await eventually(() => names('olga'), ['nowhere.mp4']);
      await chat.setInputFiles('#file', android);
      for (const target of ['#send-original', '#send']) await chat.click(target);
      await eventually(() => names('olga'), ['nowhere.mp4', 'android.mp4']);
    }),

    'a file that is too large names the limit, and its caption stays in the field': () => open('leo', async (chat) => {
      const file = path.join(host.node.folder, 'huge.zip');
      await fs.writeFile(file, '');
      await fs.truncate(file, (100 << 20) + 1);
      await chat.fill('#compose', 'The archive');
      await chat.setInputFiles('#file', file);
      await eventually(() => toasts(chat), ['huge.zip is too large. A file may have at most 104.9 MB.']);
      await eventually(async () => [await chat.locator('#pasted li').count(), await chat.inputValue('#compose'), await names('leo')], [0, 'The archive', []]);
    }),
  };
}

/** The user leaves while a file and its caption wait. On the app's origin, the upload has begun by then. */
function leaving(scene, site, more) {
  const [{ host }, { open, names }, uid] = [scene, toolsOf(scene), `leaver${site}${more}`];
  return open(uid, async (chat, page) => {
    const [{ forward }, held] = [host, []];
    const isStored = await chat.evaluate(() => Promise.resolve().then(() => !!sessionStorage).catch(() => false));
    if (site === 'same') host.forward = (request, response) => (request.method === 'PUT' ? held.push(request) : forward.call(host, request, response));
    else host.cutSockets();
    try {
      await chat.setInputFiles('#file', REPORT);
      await say(chat, 'Here it is');
      await eventually(async () => [await states(chat), held.length, await asksBeforeLeaving(chat)], [['sending', 'sending'], Number(site === 'same'), !isStored]);
      await page.goto(host.page(host[site], '<p>Elsewhere</p>'));
    } finally {
      Object.assign(host, { forward, refusesSockets: false });
    }
    await page.goto(host.page(host[site], `<wkim-chat token-url="/token/${uid}" user="seller" ${more}></wkim-chat>`));
    const again = await chatIn(page);
    await eventually(async () => [await states(again), await names(uid)], isStored ? [['sent', 'sent'], ['report.pdf', 'Here it is']] : [['failed', 'failed'], []]);
  }, host[site], more);
}

// It runs in the frame. No picture is decoded, and so none is prepared, until `decode` is called.
function holdPictures() {
  const [{ createImageBitmap }, allowed] = [window, new Promise((done) => { window.decode = done; })];
  window.createImageBitmap = (...all) => allowed.then(() => createImageBitmap(...all));
}

function unprepared(scene) {
  const [{ host }, { open, names }] = [scene, toolsOf(scene)];
  const photos = ['hut.png', 'lake.png'].map((name) => fileOf(name, 'image/png', png(2, 2, () => stripes(2, [255, 0, 0], [0, 255, 0]))));
  const draftOf = async (chat) => [await chat.locator('#lost-files:not([hidden]) bdi').allTextContents(), await chat.inputValue('#compose')];
  const sendHeld = async (chat, files) => {
    await chat.evaluate(holdPictures);
    await chat.setInputFiles('#file', files);
    for (const text of ['The trip', 'Later']) await say(chat, text);
  };
  const reload = (page) => page.reload().then(() => chatIn(page));
  async function remount(page, without = '') {
    await page.$eval('wkim-chat', (old, dropped) => {
      const next = old.cloneNode();
      if (dropped) next.removeAttribute(dropped);
      old.replaceWith(next);
    }, without);
    return chatIn(page);
  }
  const interrupted = (uid, site, leave) => open(uid, async (chat, page) => {
    await sendHeld(chat, [REPORT, ...photos]);
    await chat.fill('#compose', 'Half a');
    let again = await leave(page);
    const shown = [['report.pdf', 'hut.png', 'lake.png'], 'The trip\nLater\nHalf a'];
    await eventually(() => draftOf(again), shown);
    again = await remount(page);
    await eventually(async () => [await draftOf(again), await names(uid)], [shown, []]);
    await again.setInputFiles('#file', photos);
    await again.click('#send');
    await eventually(async () => [await states(again), await draftOf(again)], [['sent', 'sent', 'sent'], [['report.pdf'], '']]);
    await again.click('#lost-files button');
    again = await remount(page);
    await eventually(async () => [await draftOf(again), await names(uid)], [[[], ''], ['hut.png', 'lake.png', shown[1]]]);
  }, host[site]);
  return {
    'unprepared files and the texts behind them are shown as not sent after the element was removed': () => interrupted('uma', 'same', remount),
    'unprepared files are shown as not sent after a removal on another site': () => interrupted('udo', 'other', remount),
    'unprepared files are shown as not sent after a reload': () => interrupted('ulf', 'other', (page) => {
      page.on('dialog', (question) => question.accept());
      return reload(page);
    }),

    'messages that the database has not taken yet outlast the removal of the element': () => open('ulla', async (chat, page) => {
      await say(chat, 'First');
      await eventually(() => states(chat), ['sent']);
      host.cutSockets();
      await chat.evaluate(occupyDisk);
      await chat.setInputFiles('#file', photos[0]);
      for (const text of ['The trip', 'Later']) await say(chat, text);
      await eventually(() => states(chat), ['sent', 'sending', 'sending', 'sending']);
      const again = await remount(page);
      host.refusesSockets = false;
      await eventually(async () => [await states(again), await names('ulla')], [['sent', 'sent', 'failed', 'failed'], ['First', 'Later']]);
    }, host.same),

    'the list names a chat whose unprepared files were not sent, also a new one': () => open('ute', async (chat, page) => {
      await sendHeld(chat, photos);
      const again = await remount(page, 'user');
      await eventually(() => again.locator(`${row('seller')} .digest.failed`).allTextContents(), [TEXTS.en.someNotSent]);
      await again.click(row('seller'));
      await again.click('#lost-files button');
      await eventually(() => again.locator('.digest.failed').count(), 0);
    }),

    'unprepared files are sent in order while another chat is open, and do not return to the draft': () => open('uwe', async (chat, page) => {
      await sendHeld(chat, photos);
      await set(page, { user: 'courier' });
      await eventually(async () => (await chat.textContent('#app')).includes('courier'), true);
      await chat.evaluate(() => window.decode());
      await eventually(() => names('uwe'), ['hut.png', 'lake.png', 'The trip', 'Later']);
      await set(page, { user: 'seller' });
      const again = await remount(page);
      await eventually(async () => [await states(again), await draftOf(again)], [['sent', 'sent', 'sent', 'sent'], [[], '']]);
    }),

    'the caption of an unprepared file returns to the field if the user then keeps the file back': () => open('una', async (chat) => {
      await sendHeld(chat, fileOf('hut.heic', 'image/heic', Buffer.from('ftypheic')));
      await chat.evaluate(() => window.decode());
      await chat.click('dialog .quiet');
      await eventually(async () => [await draftOf(chat), await names('una')], [[[], 'The trip'], ['Later']]);
    }),
  };
}

export function attachments(scene) {
  return { ...pictures(scene), ...others(scene), ...unprepared(scene),
    'a file and its caption outlast a navigation during the upload': () => leaving(scene, 'same', ''),
    'a file and its caption outlast a navigation during the upload, with offline': () => leaving(scene, 'same', 'offline'),
    'on another site, they outlast a navigation, or the page asks and they are shown as not sent': () => leaving(scene, 'other', '') };
}

/** For a browser that gives noise for what a page reads from a canvas. */
export function withoutCanvas(scene) {
  const [{ host }, { open, bytes }] = [scene, toolsOf(scene)];
  return open('rae', async (chat, page) => {
    const pixels = png(3000, 2000, () => stripes(3000, [255, 0, 0], [0, 255, 0]));
    assert.notDeepEqual(await page.evaluate(looks, pixels.toString('base64')), [3000, 2000, 'rgrg'], 'this browser lets pages read a canvas');
    await sendFiles(chat, fileOf('photo.png', 'image/png', tagged.png(pixels, 1)));
    await eventually(() => states(chat), ['sent']);
    const [payload] = await host.stored('seller', 'rae');
    assert.deepEqual([payload.width, payload.height, payload.thumbnail, payload.preview, pixels.equals(await bytes('rae', payload))], [3000, 2000, undefined, undefined, true]);

    await set(page, { user: null });
    for (const target of ['#account', '#edit-profile']) await chat.click(target);
    await chat.setInputFiles('#avatar-file', fileOf('me.png', 'image/png', tagged.png(pixels, 1)));
    await chat.waitForSelector('dialog canvas');
    await chat.click('dialog:has(canvas) .primary');
    await chat.waitForSelector('#avatar-file', { state: 'detached' });
    if (!await chat.isVisible('#edit-profile')) await chat.click('#account');
    const logo = await chat.waitForSelector('dialog img');
    assert.ok(pixels.equals(Buffer.from(await (await fetch(await logo.getAttribute('src'))).arrayBuffer())), 'the avatar has its pixels');
  });
}
