// The adapter's cache after `wkim-server recover` has lost messages that a device had seen. offline.mjs runs this.
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { Cluster } from '../sdk/server.mjs';
import { eventually } from '../sdk/suite.mjs';
import { same } from './client.mjs';
import { Device, show } from './device.mjs';

export async function recovered({ check, becomes, visit, listOf }) {
  await check('after a recovery that lost messages, the cache shows the true history', async () => {
    const cluster = await Cluster.of(3, { storage: { sync: false } });
    const [survivor, ...lost] = cluster.nodes;
    const device = new Device(lost[0], 'ann');
    const say = (node, content) => node.send('eve', 'team', 2, { type: 1, content }, { wait: 1, client_msg_no: content });
    const succeeds = (what, call) => eventually(what, () => call().then(() => true, () => false), 60000);
    const run = (...words) => promisify(execFile)(survivor.binary, [...words, '--config', survivor.config]);
    const useClientPort = async (node) => {
      node.options.clientApi = { addr: '127.0.0.1:5401', selfService: true };
      await node.configure();
    };
    try {
      cluster.nodes.forEach((node) => Object.assign(node.options.cluster, { slotCount: 2, joinToken: 'the-join-token-of-this-test' }));
      await Promise.all([survivor.configure(), useClientPort(lost[0]), lost[1].configure()]);
      await cluster.start();
      await survivor.group('team', ['ann', 'eve']);
      await survivor.token('ann', 1);
      await say(survivor, 'kept');
      await run('backup', 'barrier'); // waits until this node has applied all writes
      await survivor.stop();
      await succeeds('two nodes serve', () => say(lost[0], 'lost'));
      await visit(device, [['team']]);
      const open = await (await device.open()).synced();
      const onScreen = show(open, 'team');
      await becomes(() => [onScreen(), device.holds('lost')], [['kept', 'lost'], true]);

      // The survivor takes over the addresses that the device knows, as behind a proxy.
      await Promise.all(lost.map((node) => node.stop('SIGKILL')));
      survivor.options.wsAddr = lost[0].ws;
      await useClientPort(survivor);
      const ready = survivor.start();
      await succeeds('the recovery', () => run('recover', '1002', '1003', '--yes'));
      await ready;
      await say(survivor, 'new');
      await device.connect();
      await becomes(() => [onScreen(), listOf(open)], [['kept', 'new'], [['team', 2, 'new']]]);
      device.close(open);
      await visit(device, [['team']]);
      await becomes(() => [device.holds('lost'), device.holds('new')], [false, true]);
      device.disconnect();
      const offline = show(await device.open(), 'team');
      await becomes(offline, ['kept', 'new']);
      same(await cluster.report(), '');
    } finally {
      device.end();
      await cluster.end();
    }
  });
}
