// The console on servers that are set up otherwise than the site. files.mjs has the case with a bucket.
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { createHmac } from 'node:crypto';
import { readFile, writeFile } from 'node:fs/promises';
import path from 'node:path';
import { Rpc } from '../sdk/rpc_tests.mjs';
import { freePorts } from '../sdk/server.mjs';
import { eventually } from '../sdk/suite.mjs';
import { withConsole } from './access.mjs';
import { PICTURE, reportFile } from './files.mjs';
import { startNginx } from './site.mjs';

const KEY = 'the-key-that-signs-the-users-of-this-test';

async function useJwts(node) {
  const keyFile = path.join(node.folder, 'app.key');
  await writeFile(keyFile, KEY);
  node.options.clientJwt = { keys: [`app:HS256:${keyFile}`] };
  await node.configure();
}

async function signInByJwt(node, claims) {
  const encode = (value) => Buffer.from(JSON.stringify(value)).toString('base64url');
  const iat = Math.floor(Date.now() / 1000);
  const body = `${encode({ alg: 'HS256', typ: 'JWT' })}.${encode({ iat, exp: iat + 3600, ...claims })}`;
  const token = `${body}.${createHmac('sha256', KEY).update(body).digest('base64url')}`;
  const client = new Rpc({ ws: node.ws, token: () => token }, claims.sub);
  await client.connect();
  return client;
}

export const setups = {
  async jwt_users_are_found_by_name_and_count_as_signed_up({ page }) {
    const clientApi = { addr: `127.0.0.1:${await freePorts(1)}`, selfService: true };
    await withConsole(page.context(), 'jwt', { clientApi }, async (ui, node) => {
      const nameless = await signInByJwt(node, { sub: 'idp|2' });
      nameless.socket.close();
      await nameless.closed;
      const ines = await signInByJwt(node, { sub: 'idp|1', name: 'Inès Roy' });
      await node.group('team', ['idp|1', 'idp|2', 'idp|3']);
      const { result } = await ines.send('team', 2, 'Hello');
      await ui.go('/messages');
      await ui.filter('Sender', 'ines');
      await ui.page.waitForURL(/from_uid=idp/);
      await ui.link(result.messageId).click();
      const step = (hasText) => ui.page.locator('.timeline li', { hasText });
      await ui.link('idp|2', step('Not delivered: offline')).waitFor();
      await ui.link('idp|3', step('no such user')).waitFor();
      await ui.go('/user?uid=idp|1');
      await ui.act('Erase', ui.page, { confirmation: 'idp|1' });
      await ui.sees(/^Erased$/);
      await ines.closed;
      assert.deepEqual(ui.problems, []);
    }, useJwts);
  },

  async behind_a_tls_proxy_pictures_load_and_the_audit_has_the_caller({ page }) {
    const [clients, secureConsole, secureFiles] = await freePorts(3);
    const publicUrl = `https://localhost:${secureFiles}`;
    const options = { clientApi: { addr: `127.0.0.1:${clients}` }, files: { dir: 'files', publicUrl }, proxyProtocol: { trusted: ['127.0.0.1'] } };
    let nginx;
    async function startProxy(node) {
      execFileSync('openssl', ['req', '-x509', '-newkey', 'ec', '-pkeyopt', 'ec_paramgen_curve:P-256', '-nodes', '-subj', '/CN=localhost',
        '-keyout', 'key.pem', '-out', 'cert.pem'], { cwd: node.folder, stdio: 'ignore' });
      const server = (port, to) => `server { listen 127.0.0.1:${port} ssl; location / { proxy_pass http://${to}; } }`;
      nginx = await startNginx(node.folder, `ssl_certificate cert.pem; ssl_certificate_key key.pem;
        proxy_set_header Host $http_host; proxy_set_header X-Forwarded-For 192.0.2.7;
        ${server(secureConsole, node.options.manager.addr)} ${server(secureFiles, options.clientApi.addr)}`);
      node.consoleUrl = `https://localhost:${secureConsole}`;
    }
    // The certificate is the test's own.
    const context = await page.context().browser().newContext({ ignoreHTTPSErrors: true, locale: 'en-US' });
    try {
      await withConsole(context, 'tls', options, async (ui, node) => {
        node.uploadTo = (url) => url.replace(publicUrl, `http://${options.clientApi.addr}`);
        await reportFile(node, 'a picture', 'image/svg+xml', PICTURE);
        await ui.link('Reports').click();
        await ui.button('Reveal text (audited)').click();
        await ui.page.waitForFunction(() => document.querySelector('main img')?.naturalWidth === 160);
        await ui.link('Audit').click();
        await ui.sees('192.0.2.7', ui.row('reports'));
        assert.deepEqual(ui.problems.filter((url) => !url.startsWith(`${publicUrl}/`)), []);
      }, startProxy);
    } finally {
      nginx?.kill();
      await context.close();
    }
  },

  async the_charts_outlive_the_only_node({ page }) {
    await withConsole(page.context(), 'charts', {}, async (ui, node) => {
      await eventually('a saved point', () => readFile(path.join(node.options.rootDir, 'charts')).then((bytes) => bytes.length, () => 0));
      await node.stop('SIGKILL');
      // A point of the same step would be replaced, so the restart waits for the next.
      const step = Math.floor(Date.now() / 10_000);
      await eventually('the next step', () => Math.floor(Date.now() / 10_000) > step);
      await node.start();
      const [response] = await Promise.all([ui.page.waitForResponse(/series\?.*range_s=3600/), ui.link('Charts').click()]);
      const [{ body }] = (await response.json()).nodes;
      assert.ok(body.time_ms[0] <= step * 10_000 && body.series.memory_bytes[0] > 0, JSON.stringify(body.time_ms));
      await ui.card('Memory').locator('canvas').waitFor();
    });
  },
};
