import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFile, writeFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import path from 'node:path';
import { text } from 'node:stream/consumers';
import { Rpc } from '../sdk/rpc_tests.mjs';
import { Server } from '../sdk/server.mjs';
import { eventually } from '../sdk/suite.mjs';

const FRONT = '127.0.0.1:8080';
const RECEIVER_PORT = 8081;
export const GROUP = 2;
export const MARKUP = '<img src=x onerror=alert(1)>';
export const ODD_UIDS = [MARKUP, '=SUM(1,"2")', '-2+3', '007', '../a%20b?c=d+e', '孙悟空'];

export async function startNginx(folder, servers) {
  const config = path.join(folder, 'nginx.conf');
  await writeFile(
    config,
    `daemon off; master_process off; pid nginx.pid; events {}
    http {
      access_log off;
      ${['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map((kind) => `${kind}_temp_path ${kind};`).join(' ')}
      ${servers}
    }`,
  );
  const env = { PATH: `${process.env.PATH}:/usr/sbin` };
  const nginx = spawn('nginx', ['-p', folder, '-c', config, '-e', 'nginx.log'], { env, stdio: 'inherit' });
  await once(nginx, 'spawn');
  return nginx;
}

// Alice and Bob are online on different nodes, Carol is offline, and Eve is not in the group.
async function populate(site) {
  const { cluster, clients } = site;
  const crowd = Array.from({ length: 60 }, (_, i) => `customer-${i}`);
  await Promise.all(crowd.map((uid) => cluster.token(uid, 0)));
  await Promise.all(['carol', ...ODD_UIDS].map((uid) => cluster.token(uid, 0)));
  await cluster.group('support', ['alice', 'bob', 'carol']);
  await cluster.group(MARKUP, ODD_UIDS);
  for (const [i, uid] of ['alice', 'bob', 'eve'].entries()) {
    clients[uid] = new Rpc(cluster.nodes[i], uid);
    await clients[uid].connect();
  }
  await clients.alice.send('support', GROUP, 'Where is my parcel?');
  const received = await clients.bob.recv('Where is my parcel?');
  clients.bob.acknowledge(received);
  site.messageId = received.messageId;
  await clients.bob.send('support', GROUP, 'On its way.');
  await clients.eve.call('send', {
    clientMsgNo: 'uninvited',
    channelId: 'support',
    channelType: GROUP,
    payload: btoa('hi'),
  });
  await cluster.send(MARKUP, MARKUP, GROUP, { content: MARKUP });
}

export async function withSite(use) {
  process.env.WKIM_NODES = '3';
  const cluster = await Server.make({
    connIdleTime: '1h',
    httpOpen: false,
    webhook: {
      httpAddr: `http://127.0.0.1:${RECEIVER_PORT}/hook`,
      secret: 'signing-secret',
      focusEvents: ['msg.notify'],
      msgNotifyEventRetryMaxCount: 1,
    },
  });
  // The receiver fails at first, so the sample messages become dead letters.
  const site = { cluster, url: `http://${FRONT}`, clients: {}, receiver: { status: 500, accepted: [] } };
  site.password = () => readFile(path.join(cluster.nodes[0].options.rootDir, 'admin.password'), 'utf8');
  const receiver = createServer(async (request, response) => {
    const body = await text(request).catch(() => '[]');
    if (site.receiver.status === 200) site.receiver.accepted.push(...JSON.parse(body));
    response.writeHead(site.receiver.status).end();
  }).listen(RECEIVER_PORT, '127.0.0.1');
  let nginx;
  try {
    cluster.nodes[2].options.connIdleTime = '2h';
    for (const node of cluster.nodes) {
      node.options.cluster.slotCount = 16;
      node.options.cluster.joinToken = 'token-of-the-console-test';
      node.options.plugin = { socketPath: path.join(node.folder, 'plugin.sock') };
      await node.configure();
    }
    await cluster.start();
    nginx = await startNginx(
      cluster.nodes[0].folder,
      `upstream nodes { ${cluster.nodes.map((node) => `server ${node.options.manager.addr};`).join(' ')} }
      server { listen ${FRONT}; location / { proxy_pass http://nodes; add_header X-Node $upstream_addr; } }`,
    );
    await eventually('nginx', () =>
      fetch(`${site.url}/health`).then(
        (r) => r.ok,
        () => false,
      ),
    );
    await populate(site);
    await use(site);
  } finally {
    nginx?.kill();
    await cluster.end();
    receiver.close();
  }
}
