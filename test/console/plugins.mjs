import assert from 'node:assert/strict';
import { once } from 'node:events';
import { connect } from 'node:net';
import { eventually } from '../sdk/suite.mjs';

const NAME = 'wk.plugin.assistant';
const [CONNECT, REQUEST, RESPONSE, HEARTBEAT] = [1, 3, 4, 5];
const HEADER_BYTES = 11;

const join = (...parts) => Buffer.concat(parts.map((part) => Buffer.from(part)));
// A protobuf field of fewer than 128 bytes.
const field = (number, ...parts) => join([(number << 3) | 2, join(...parts).length], ...parts);

function sized(width, data, order = 'LE') {
  const length = Buffer.alloc(width);
  length[`writeUInt${order}`](data.length, 0, width);
  return join(length, data);
}

// The smallest plugin with settings. It accepts every request and keeps its latest configuration.
async function startPlugin(socketPath) {
  const socket = connect(socketPath);
  await once(socket, 'connect');
  const plugin = { socket };
  const send = (type, ...body) => socket.write(join('WUKONG', [type], sized(4, join(...body), 'BE')));
  let input = join();
  socket.on('data', (data) => {
    input = join(input, data);
    while (input.length >= HEADER_BYTES) {
      const end = input[6] === HEARTBEAT ? 7 : HEADER_BYTES + input.readUInt32BE(7);
      if (input.length < end) return;
      const body = input.subarray(HEADER_BYTES, end);
      if (input[6] === REQUEST) {
        const pathEnd = 10 + body.readUInt16LE(8);
        if (body.toString('utf8', 10, pathEnd) === '/plugin/config_update')
          plugin.config = JSON.parse(body.subarray(pathEnd + 4));
        send(RESPONSE, body.subarray(0, 8), Buffer.alloc(13));
      }
      input = input.subarray(end);
    }
  });
  const settings = [
    ['key', 'secret', 'API key'],
    ['limit', 'number', 'Daily limit'],
  ].map((texts) => field(1, ...texts.map((text, i) => field(i + 1, text))));
  const info = join(
    field(1, NAME),
    field(2, 'assistant.wkp'),
    field(3, 'Receive'),
    field(4, '1.0.0'),
    field(8, ...settings),
  );
  send(CONNECT, [1], Buffer.alloc(7), sized(2, NAME), sized(2, ''), sized(4, ''));
  send(REQUEST, [2], Buffer.alloc(7), sized(2, '/plugin/start'), sized(4, info));
  return plugin;
}

export const plugins = {
  async a_plugin_is_configured_bound_and_uninstalled({ site, ui, page }) {
    const plugin = await startPlugin(site.cluster.nodes[1].options.plugin.socketPath);
    await ui.go('/plugins');
    await ui.button('Node 1002').click();
    await ui.sees('Running', ui.row(NAME));
    await ui.screenshot('plugin-list');
    await ui.link(NAME).click();
    await ui.act('Configure', page, { key: 'top-secret', limit: '5' });
    await ui.sees('******');
    await ui.act('Configure', page, { limit: '7' });
    await eventually('the new configuration', () => plugin.config?.limit === 7);
    assert.deepEqual(plugin.config, { key: 'top-secret', limit: 7 });
    assert.doesNotMatch(await page.content(), /top-secret/);
    await ui.act('Bind user', page, { uid: 'robot' });
    await ui.row('robot').waitFor();
    await ui.screenshots('plugin');
    plugin.socket.end();
    await ui.act('Unbind');
    await ui.sees('No bindings.');
    await ui.sees('Offline');
    await ui.act('Uninstall', page, { confirmation: NAME });
    await ui.sees('not installed');
  },
};
