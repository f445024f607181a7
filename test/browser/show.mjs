// A live room on three nodes: a moderator, a viewer and an anonymous viewer go through a show while the room's leader
// is killed. Meanwhile a fourth page sits on a socket that has gone silent.
import assert from 'node:assert/strict';
import path from 'node:path';
import { TEXTS } from '../../server/web/chatdemo/texts.js';
import { Cluster, Front, freePorts } from '../sdk/server.mjs';
import { eventually, say, signIn, startChat, texts } from './chatdemo.mjs';

const ROOM = { channel_id: 'launch', channel_type: 9 };
const ROOM_CRC32 = 0x79b757f5; // which gives its slot
const NOTICE = 'Questions at 8. Be kind, <b>no spam</b>.';
const LATER_NOTICE = 'Questions are open.';
const TRANSCRIPT = ['Welcome', 'When does it ship?', 'Today.', 'We are back.'];
const PHONE = { width: 390, height: 780 };
const { en } = TEXTS;

// The pages know one address for the socket and one for the client API, as behind a load balancer.
async function publicCluster() {
  const cluster = await Cluster.of(3, { storage: { sync: false }, customerService: { visitorsOn: true } });
  const [front, ...ports] = await freePorts(7);
  cluster.demo = `http://127.0.0.1:${ports[3]}`;
  for (const [i, node] of cluster.nodes.entries()) {
    node.options.cluster.slotCount = 4;
    Object.assign(node.options, { external: { wsAddr: cluster.ws },
      clientApi: { addr: `127.0.0.1:${ports[i]}`, selfService: true, origins: [cluster.demo] },
      demo: { on: true, addr: `127.0.0.1:${ports[3 + i]}`, robot: false, clientApiUrl: `http://127.0.0.1:${front}` } });
    await node.configure();
  }
  cluster.fronts.push(new Front(cluster.nodes.map(({ options }) => options.clientApi.addr)));
  await cluster.fronts.at(-1).listen(front);
  return cluster;
}

// `page.sockets` are those that it has opened. One that is set `silent` stays open and carries nothing.
async function relay(page) {
  page.sockets = [];
  await page.routeWebSocket(/./, (near) => {
    if (page.offline) return near.close();
    const [far, socket] = [near.connectToServer(), { close: () => near.close() }];
    page.sockets.push(socket);
    near.onMessage((data) => socket.silent || far.send(data));
    far.onMessage((data) => socket.silent || near.send(data));
    far.onClose(() => socket.silent || near.close());
    near.onClose(() => { socket.closedAt = Date.now(); return far.close(); });
  });
}

// Without a uid, the page watches anonymously.
async function enter(world, cluster, name, uid) {
  const page = world.pages[name] = await world.context.newPage();
  page.on('pageerror', (error) => world.problems.push(`${name}: ${error.stack}`));
  await relay(page);
  await page.goto(`${cluster.demo}/chatdemo/#/?room=launch`);
  if (uid) {
    await cluster.post('/user/token', { uid, token: 'ticket', device_flag: 1 });
    await page.fill('#uid', uid);
    await page.fill('#password', 'ticket');
  }
  await page.click(uid ? 'form.login .primary' : '#watch');
  await eventually(() => texts(page), ['Welcome']);
  return page;
}

const all = (pages, read, expected) => Promise.all(pages.map((page) => eventually(() => read(page), expected)));
const lock = (page) => page.textContent('#locked');
const confirm = (page) => page.click('dialog .primary').then(() => page.waitForSelector('dialog', { state: 'detached' }));

// A page behind the others draws one frame a second, so each click there would take two.
async function act(page, text, choice) {
  await page.bringToFront();
  await page.locator('.message', { hasText: text }).locator('.actions').click();
  await page.click(`#${choice}`);
  await confirm(page);
}

async function lift(mod, list) {
  await mod.click(list);
  await mod.click('dialog [data-uid="vera"] button');
  await mod.waitForSelector('dialog [data-uid]', { state: 'detached' });
  await mod.keyboard.press('Escape');
}

async function setNotice(mod, text) {
  await mod.click('#edit-notice');
  await mod.fill('#notice-text', text);
  await confirm(mod);
}

async function slowMode(mod, seconds) {
  await mod.bringToFront();
  await mod.click('#slow-mode');
  await mod.check(`dialog [value="${seconds}"]`);
  await confirm(mod);
}

async function opening({ mod, vera, anon, shot }) {
  await mod.bringToFront();
  await mod.click('#room-info');
  await mod.click('#edit-group');
  await mod.fill('#profile-name', 'Launch night');
  await confirm(mod);
  await setNotice(mod, NOTICE);
  await slowMode(mod, 300);
  await all([mod, vera, anon], (page) => page.locator('#thread-name, #presence, #notice').allTextContents(),
    ['Launch night', 'Live room · slow mode 300 s', NOTICE]);
  await say(vera, 'When does it ship?');
  await vera.waitForSelector('#wait:has-text("you can write again in")');
  await say(mod, 'Today.');
  await all([mod, vera, anon], texts, ['Welcome', 'When does it ship?', 'Today.']);
  await vera.reload(); // The server knows the time left.
  await vera.waitForSelector('#wait:has-text("you can write again in")');
  await eventually(() => anon.locator('.sender').allTextContents(), ['host', 'Vera Lind', 'mod']);
  assert.deepEqual([await lock(anon), await vera.locator('#slow-mode').count()], [en.anonymous, 0]);
  await Promise.all([shot(mod, 'room-moderator'), shot(vera, 'room-viewer-phone'), shot(anon, 'room-anonymous')]);
  await slowMode(mod, 0);
  await eventually(() => vera.textContent('#wait'), '');
}

async function failover({ mod, vera, anon }, cluster) {
  const { slots } = await cluster.get('/cluster/info');
  await cluster.nodes[cluster.ids.indexOf(slots[ROOM_CRC32 % slots.length].leader)].stop('SIGKILL');
  await say(vera, 'Buy coins');
  await vera.waitForSelector('.message[data-state="sent"]:has-text("Buy coins")');
  // A failover may drop a message. A page that has the new notice is served by the new leader, and the next message reveals a gap.
  await setNotice(mod, LATER_NOTICE);
  await all([mod, vera, anon], (page) => page.textContent('#notice'), LATER_NOTICE);
  await say(mod, 'We are back.');
  await all([mod, vera, anon], async (page) => (await texts(page)).slice(-2), ['Buy coins', 'We are back.']);
}

async function moderating({ mod, vera, anon, shot }, cluster) {
  await act(mod, 'Buy coins', 'recall');
  await all([vera, anon], texts, TRANSCRIPT);
  for (const text of ['Cheap boots', 'Cheaper boots']) await cluster.send('spammer', ROOM.channel_id, ROOM.channel_type, { type: 1, content: text });
  await act(mod, 'Cheaper boots', 'recallAll');
  await all([mod, vera, anon], texts, TRANSCRIPT);
  await act(mod, 'When does it ship?', 'mute-member');
  await vera.waitForSelector('#locked:has-text("muted you until")');
  await lift(mod, '#mutes');
  await eventually(() => lock(vera), '');
  await mod.click('#who_sends');
  await eventually(() => lock(vera), en.adminsOnlyRoom);
  await mod.click('#who_sends[aria-checked="false"]');
  await act(mod, 'When does it ship?', 'ban-viewer');
  await eventually(async () => [await lock(vera), await texts(vera)], [en.youBanned, []]);
  await shot(vera, 'room-banned-phone');
  await mod.bringToFront();
  await lift(mod, '#banned');
  await vera.bringToFront();
  await vera.click('#rejoin');
  await act(vera, 'Welcome', 'block');
  await eventually(async () => [await lock(vera), await texts(vera)], ['', TRANSCRIPT.slice(1)]);
}

// The page's own timer would take a second or more, and so cannot fire within this one call.
async function comingOnline(page) {
  page.offline = true;
  await page.sockets.at(-1).close();
  await eventually(() => page.evaluate(async () => {
    const line = document.querySelector('.link-line[data-state="waiting"]');
    if (!line) return 'not waiting';
    dispatchEvent(new Event('online'));
    for (let turns = 0; turns < 10; turns++) await Promise.resolve(); // Subscribers are told in a microtask, before any timer.
    return line.dataset.state;
  }), 'connecting');
}

async function story(world, cluster) {
  await cluster.post('/channel', { ...ROOM, open: 1 });
  await cluster.post('/group/member', { ...ROOM, member: 'mod', role: 'admin' });
  await cluster.post('/profile/set', { uid: 'vera', name: 'Vera Lind' });
  await cluster.send('host', ROOM.channel_id, ROOM.channel_type, { type: 1, content: 'Welcome' });
  const commuter = await enter(world, cluster, 'commuter');
  const silenced = Object.assign(commuter.sockets[0], { silent: Date.now() });
  // The front gives each of these three another node.
  const [mod, vera, anon] = [await enter(world, cluster, 'mod', 'mod'), await enter(world, cluster, 'vera', 'vera'), await enter(world, cluster, 'anon')];
  const cast = { mod, vera, anon, shot: (page, name) => page.screenshot({ path: path.join(world.pictures, `${name}.png`), animations: 'disabled' }) };
  await vera.setViewportSize(PHONE);
  await opening(cast);
  await failover(cast, cluster);
  await moderating(cast, cluster);
  await eventually(async () => [await texts(commuter), await commuter.textContent('#notice')], [TRANSCRIPT, LATER_NOTICE]);
  console.log(`        the silent socket was given up after ${((silenced.closedAt - silenced.silent) / 1000).toFixed(1)} s`);
  await comingOnline(commuter);

  await mod.bringToFront();
  await mod.click('#clear-room');
  await confirm(mod);
  await all([mod, vera, anon], (page) => page.locator('.message, .system').count(), 0);
  await say(mod, 'Good night');
  await all([mod, vera, anon], texts, ['Good night']);
  await cluster.post('/channel', { ...ROOM, open: 0 });
  await all([mod, vera, anon], lock, en.roomClosed);
  await anon.setViewportSize(PHONE);
  await cast.shot(anon, 'room-closed-phone');
  await all([mod, vera, anon], texts, ['Good night']);
  assert.deepEqual([world.problems, await cluster.report()], [[], '']);
}

export const show = {
  async without_the_client_api_a_user_opens_a_room_and_moderates_it({ context, server }) {
    const [host, anon] = [await context.newPage(), await context.newPage()];
    await host.bringToFront();
    await host.goto(server.demo);
    await signIn(host, 'hana');
    await startChat(host, 'room', 'studio');
    await say(host, 'On air');
    await host.click('#room-info');
    await setNotice(host, NOTICE);
    await anon.goto(await host.$eval('.panel .other-tab', (link) => link.href));
    await anon.bringToFront();
    await anon.click('#watch');
    await eventually(async () => [await texts(anon), await anon.textContent('#notice')], [['On air'], NOTICE]);
    await host.bringToFront();
    await host.click('#clear-room');
    await confirm(host);
    await all([host, anon], texts, []);
    await anon.bringToFront();
    await anon.click('#sign-in');
    await signIn(anon, 'ivo');
    await say(anon, 'Hello');
    await eventually(() => texts(host), ['Hello']);
    await Promise.all([host.close(), anon.close()]);
  },

  async a_show_goes_on_while_a_node_is_killed({ context, pictures, pages }) {
    const cluster = await publicCluster();
    try {
      await cluster.start();
      await story({ context, pictures, pages, problems: [] }, cluster);
      for (const name of ['commuter', 'mod', 'vera', 'anon']) await pages[name].close();
    } finally {
      await cluster.end();
    }
  },
};
