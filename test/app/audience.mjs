// The published SDK, without the adapter, watches a room through nginx while the room's leader is killed.
import assert from 'node:assert/strict';
import { JsClient } from '../sdk/js_client.mjs';
import { sleep } from '../sdk/server.mjs';
import { eventually, test } from '../sdk/suite.mjs';

const ROOM = { channel_id: 'launch', channel_type: 9 };
const ROOM_CRC32 = 0x79b757f5; // which gives its slot
const idOf = (node) => node.options.cluster.nodeId;

async function call(node, route, body) {
  const response = await fetch(node.api + route,
    { method: body ? 'POST' : 'GET', headers: { token: node.options.managerToken }, body: JSON.stringify(body) });
  return response.ok && response.json();
}

const persist = (node, route, body) => eventually(route, () => call(node, route, body));

async function leaderAt(node) {
  const { slots } = await persist(node, '/cluster/info');
  return slots[ROOM_CRC32 % slots.length].leader;
}

async function watch(site, node) {
  const uid = `viewer-${idOf(node)}`;
  await persist(node, '/user/token', { uid, token: 'ticket', device_flag: 1 });
  const viewer = Object.assign(new JsClient({ sdk: '1.3.5', ws: `${site.url.replace('http', 'ws')}/ws` }, uid, 'ticket'), { got: [] });
  viewer.sdk.connectManager.addConnectStatusListener((status, reason, info) => { viewer.nodeId = info.nodeId; });
  await eventually(`nginx chooses node ${idOf(node)}`, async () => {
    await viewer.connect();
    if (viewer.nodeId === idOf(node)) return true;
    viewer.end();
    return sleep(100);
  });
  assert.equal(await new Promise((answered) => {
    viewer.sdk.onSubscribe(viewer.channel(ROOM.channel_id, ROOM.channel_type),
      (message, reason) => (message ? viewer.got.push({ n: Number(message.content.text), at: Date.now() }) : answered(reason)));
  }), 1);
  return viewer;
}

export function audience(site, { nodes }) {
  return test("the published SDK goes on watching a room after its leader's death", async () => {
    const viewers = [];
    let sent = 0;
    const sendUntil = (node, what, holds) => eventually(what, async () => {
      await persist(node, '/message/send', { ...ROOM, from_uid: 'host', client_msg_no: `n${++sent}`,
        payload: btoa(JSON.stringify({ type: 1, content: String(sent) })) });
      await sleep(50);
      return viewers.every(holds);
    });
    await persist(nodes[0], '/channel', { ...ROOM, open: 1 });
    for (const node of nodes) viewers.push(await watch(site, node));
    await sendUntil(nodes[0], 'all watch', ({ got }) => got.length >= 5);

    const leader = await eventually('a leader', () => leaderAt(nodes[0]));
    const survivor = nodes.find((node) => idOf(node) !== leader);
    const [before, killedAt] = [sent, Date.now()];
    const later = ({ got }) => got.filter(({ n }) => n > before);
    await nodes.find((node) => idOf(node) === leader).stop('SIGKILL');
    const [electedAt] = await Promise.all([
      eventually('the election', async () => (await leaderAt(survivor) ?? leader) !== leader && Date.now()),
      sendUntil(survivor, 'delivery continues', (viewer) => later(viewer).length >= 5),
    ]);
    viewers.forEach((viewer) => viewer.end());
    for (const { got } of viewers) assert.deepEqual(got.filter(({ n }, i) => n <= got[i - 1]?.n), [], 'repeated or out of order');
    return `election after ${electedAt - killedAt} ms; from there to the next message: ${viewers.map((viewer, i) =>
      `${later(viewer)[0].at - electedAt} ms${idOf(nodes[i]) === leader ? ' (reconnected)' : ''}`).join(', ')}`;
  });
}
