// Pictures, players, pasted files and Back, on a server with a client API and a folder for files. The tests build on each other.
import assert from 'node:assert/strict';
import { TEXTS } from '../../server/web/chatdemo/texts.js';
import { POSITIONS, recording, tagged } from '../app/samples.mjs';
import { freePorts } from '../sdk/server.mjs';
import { eventually, online, picture, say, sendFiles, states, texts } from './chatdemo.mjs';
import { demoServer } from './server.mjs';

const ROW = '.chat-row[data-key="2:trip"]';
const [DESKTOP, PHONE] = [{ width: 1180, height: 760 }, { width: 390, height: 780 }];
const scene = { problems: [] };

const payloads = async () => (await scene.server.history('ben', 'trip', 2)).messages.map((row) => JSON.parse(Buffer.from(row.payload, 'base64')));
const count = (page, selector) => page.locator(selector).count();
const paste = (page, name, type, buffer) => page.$eval('#compose', (field, file) => {
  const clipboardData = new DataTransfer();
  clipboardData.items.add(new File([Uint8Array.from(atob(file.data), (c) => c.charCodeAt(0))], file.name, { type: file.type }));
  field.dispatchEvent(new ClipboardEvent('paste', { clipboardData, bubbles: true, cancelable: true }));
}, { name, type, data: buffer.toString('base64') });

// It runs in the page. The grain makes the file large enough to get a preview.
function landscape() {
  const canvas = Object.assign(document.createElement('canvas'), { width: 1200, height: 900 });
  const painter = canvas.getContext('2d');
  for (let i = 0; i < 50000; i++) {
    const [x, y] = [1200 * Math.random(), 900 * Math.random()];
    painter.fillStyle = `hsl(${y < 450 + 120 * Math.sin(x / 150) ? 205 : 110} 50% ${45 + 25 * Math.random()}%)`;
    painter.fillRect(x - 20, y - 20, ...i < 10000 ? [40, 40] : [5, 5]);
  }
  return canvas.toDataURL('image/jpeg', 0.98).split(',')[1];
}

// It runs in the page, and records until the encoder has given some frames.
async function film() {
  const canvas = document.createElement('canvas');
  const painter = canvas.getContext('2d');
  const recorder = new MediaRecorder(canvas.captureStream(), { mimeType: 'video/webm;codecs=vp8' });
  const parts = [];
  const timer = setInterval(() => Object.assign(painter, { fillStyle: `hsl(${performance.now() / 9} 60% 50%)` }).fillRect(0, 0, 300, 150), 40);
  recorder.ondataavailable = ({ data }) => data.size && parts.push(data) === 5 && recorder.stop();
  recorder.start(100);
  await new Promise((done) => { recorder.onstop = done; });
  clearInterval(timer);
  return [...new Uint8Array(await new Blob(parts).arrayBuffer())];
}

async function signIn(world, uid) {
  const page = world.pages[uid] = await world.context.newPage();
  page.on('pageerror', (error) => scene.problems.push(error.stack));
  page.on('console', (line) => line.text().includes('Content Security Policy') && scene.problems.push(line.text()));
  await page.routeWebSocket(/./, (socket) => (page.offline ? socket.close() : (page.socket = socket).connectToServer()));
  await page.goto(`${scene.server.demo}/chatdemo/`);
  await page.fill('#uid', uid);
  await page.fill('#password', await scene.server.token(uid, 1));
  await page.click('form.login .primary');
  await online(page);
  await page.click(ROW);
  return page;
}

async function atBothWidths(world, who, name) {
  const page = world.pages[who];
  for (const [width, size] of Object.entries({ phone: PHONE, desktop: DESKTOP })) {
    await page.setViewportSize(size);
    await picture(world, who, `media-${name}-${width}`);
    assert.ok(await page.evaluate(() => document.documentElement.scrollWidth <= innerWidth), `${name} fits the ${width}`);
  }
}

export const media = {
  async a_photo_arrives_upright_and_without_its_position(world) {
    const server = scene.server = await demoServer({ storage: { sync: false }, files: { dir: 'files' },
      clientApi: { addr: `127.0.0.1:${(await freePorts(1))[0]}` } });
    server.options.demo.robot = false;
    await server.configure();
    await server.start();
    await server.group('trip', ['ann', 'ben']);
    await server.send('ben', 'trip', 2, { type: 1, content: 'How was it?' }, { wait: 1 });
    const [ann, ben] = [await signIn(world, 'ann'), await signIn(world, 'ben')];
    scene.photo = Buffer.from(await ann.evaluate(landscape), 'base64');
    await sendFiles(ann, { name: 'IMG_1.jpg', mimeType: 'image/jpeg', buffer: tagged.jpeg(scene.photo, 6) });
    for (const page of [ann, ben]) await page.waitForSelector('.picture[data-state="shown"]');
    assert.ok(await ben.$eval('.picture', (image) => image.naturalHeight <= 640 && image.height > image.width), 'the list has the preview');
    await ben.focus('.scroller');
    for (const key of ['ArrowUp', 'ArrowRight', 'ArrowRight', 'Enter']) await ben.keyboard.press(key);
    await ben.waitForSelector('.viewer img[data-state="shown"]');
    await eventually(() => ben.$eval('.viewer img', (image) => [image.naturalWidth, image.naturalHeight]), [900, 1200]);
    const received = Buffer.from(await (await fetch(await ben.getAttribute('.viewer img', 'src'))).arrayBuffer());
    assert.deepEqual(POSITIONS.filter((position) => received.includes(position)), []);
    await atBothWidths(world, 'ben', 'enlarged');
    await ben.keyboard.press('Escape');
    await eventually(() => ben.evaluate(() => document.activeElement.className), 'frame');
  },

  async a_recall_closes_the_enlarged_picture({ pages: { ann, ben } }) {
    await ben.click('.frame');
    await ben.waitForSelector('.viewer');
    await ann.hover('.message.mine');
    for (const target of ['.message.mine .actions', '#recall']) await ann.click(target);
    await eventually(() => count(ben, '.viewer, .picture'), 0);
  },

  async a_pasted_picture_waits_for_its_caption(world) {
    const { ann, ben } = world.pages;
    await paste(ann, 'wrong.txt', 'text/plain', Buffer.from('secret'));
    await paste(ann, 'image.jpg', 'image/jpeg', scene.photo);
    await ann.waitForSelector('#pasted canvas');
    assert.equal(await ann.getAttribute('#compose', 'placeholder'), TEXTS.en.caption);
    await ann.fill('#compose', 'From the top');
    await atBothWidths(world, 'ann', 'pasted');
    await ann.click('#pasted li:first-child button');
    await ann.goBack();
    await ann.click(ROW);
    await eventually(() => ann.locator('#pasted strong').allTextContents(), ['image.jpg']);
    await ann.press('#compose', 'Enter');
    await eventually(() => texts(ben), ['How was it?', '', 'From the top']);
    assert.deepEqual([await count(ann, '#pasted li'), await count(ben, '.picture')], [0, 1]);
  },

  async a_picture_that_cannot_be_read_is_sent_only_when_the_user_agrees({ pages: { ann } }) {
    const [before, buffer] = [(await payloads()).length, Buffer.from('ftypheic')];
    await ann.fill('#compose', 'The hut');
    await paste(ann, 'IMG_2.heic', 'image/heic', buffer);
    await ann.waitForSelector('#send-original');
    await ann.keyboard.press('Escape');
    await eventually(async () => [await ann.inputValue('#compose'), await count(ann, '#pasted li')], ['The hut', 0]);
    await ann.fill('#compose', '');
    await ann.setInputFiles('#file', { name: 'IMG_3.HEIC', mimeType: '', buffer });
    for (const target of ['#send-original', '#send']) await ann.click(target);
    await eventually(async () => (await payloads()).slice(before).map(({ type, name }) => [type, name]), [[8, 'IMG_3.HEIC']]);
  },

  async video_and_audio_play_in_place(world) {
    const { ann, ben } = world.pages;
    await sendFiles(ann, [{ name: 'broken.mp3', mimeType: 'audio/mpeg', buffer: Buffer.from('no sound') },
      { name: 'wind.wav', mimeType: 'audio/wav', buffer: recording(60) }, { name: 'ridge.webm', mimeType: 'video/webm', buffer: Buffer.from(await ann.evaluate(film)) }]);
    for (const name of ['ridge.webm', 'wind.wav', 'broken.mp3']) {
      const player = await ben.waitForSelector(`.player[aria-label="${name}"][data-state="shown"]`);
      await player.press('Space');
      await ben.waitForFunction(([one, isBroken]) => (isBroken ? one.dataset.state === 'failed' : one.currentTime > 0), [player, name === 'broken.mp3']);
    }
    assert.deepEqual([await count(ben, '.player:visible'), await count(ben, '.playable .file:visible')], [2, 3]);
    await atBothWidths(world, 'ben', 'players');
    const sound = await ben.$('.player[aria-label="wind.wav"]');
    await ben.goBack();
    await eventually(() => sound.evaluate((one) => [one.paused, one.hasAttribute('src')]), [true, false]);
  },

  async the_title_counts_unread_messages_and_receipts_arrive({ pages: { ann, ben } }) {
    await say(ann, 'Seen them?');
    await eventually(async () => /^\(\d+\) /.test(await ben.title()), true);
    await ben.click(ROW);
    await eventually(async () => [(await states(ann)).at(-1), (await ben.title()).startsWith('(')], ['read', false]);
  },

  async a_chat_lists_its_files(world) {
    const { ann, ben } = world.pages;
    const listed = () => ben.$$eval('.file-list li', (rows) => rows.map((row) => row.querySelector('strong')?.textContent ?? row.querySelector('img').dataset.state));
    for (const target of ['#chat-settings', '#chat-files']) await ben.click(target);
    await eventually(listed, ['ridge.webm', 'wind.wav', 'broken.mp3', 'IMG_3.HEIC', 'shown']);
    await atBothWidths(world, 'ben', 'files');
    await ann.hover('.message:has-text("broken.mp3")');
    for (const target of ['.message:has-text("broken.mp3") .actions', '#recall']) await ann.click(target);
    await eventually(listed, ['ridge.webm', 'wind.wav', 'IMG_3.HEIC', 'shown']);
    await ben.click('[data-kind="audio"]');
    await eventually(listed, ['wind.wav']);
    await ben.press('.file-list .player[data-state="shown"]', 'Space');
    await ben.waitForFunction(() => document.querySelector('.file-list .player').currentTime > 0);
    await ben.click('.file-list .quiet');
    await ben.waitForSelector('.message.found:has-text("wind.wav")');
    assert.equal(await count(ben, 'dialog'), 0);
  },

  async back_keeps_the_session_the_draft_and_an_unsent_message({ pages: { ann } }) {
    ann.offline = true;
    await ann.socket.close();
    await ann.waitForSelector('.link-line[data-state="waiting"]');
    await say(ann, 'On the train');
    await ann.fill('#compose', 'Half a thought');
    await ann.goBack();
    await ann.waitForSelector('.nothing');
    await ann.evaluate(() => new Promise((done) => {
      addEventListener('hashchange', done);
      location.hash = '#/';
    }));
    await ann.click(ROW);
    assert.equal(await ann.inputValue('#compose'), 'Half a thought');
    ann.offline = false;
    await eventually(async () => (await payloads()).at(-1).content, 'On the train');
  },

  async back_does_not_lead_to_the_user_before({ pages: { ann } }) {
    await ann.click('#sign-out');
    await ann.fill('#uid', 'cleo');
    await ann.fill('#password', await scene.server.token('cleo', 1));
    await ann.click('form.login .primary');
    await online(ann);
    await ann.evaluate(() => new Promise((done) => {
      addEventListener('popstate', done);
      history.back();
    }));
    assert.deepEqual([new URL(ann.url()).hash, await count(ann, '#uid')], ['#/chat?uid=cleo', 0]);
  },

  async these_pages_raised_no_error({ pages }) {
    for (const who of ['ann', 'ben']) {
      await pages[who].close();
      delete pages[who];
    }
    await scene.server.end();
    assert.deepEqual(scene.problems, []);
  },
};
