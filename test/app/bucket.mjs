// Attachments through SeaweedFS behind a path prefix of nginx. adapter.mjs runs this, since it has the bucket.
import assert from 'node:assert/strict';
import { Server } from '../sdk/server.mjs';
import { eventually, test } from '../sdk/suite.mjs';

const FRONT = 'http://127.0.0.1:8334';
const NAME = '季度 "报告"; 100%.xlsx';

// The first two locations are those of docs/features/attachments.md.
const NGINX = `pid bucket.pid; error_log stderr; master_process off; events {}
http {
  access_log off; client_body_temp_path bucket; proxy_temp_path bucket;
  server {
    listen 127.0.0.1:8334;
    location /stripped/ {
      proxy_pass http://127.0.0.1:8333/;
      proxy_set_header Host $http_host;
    }
    location /told/s3/ {
      proxy_pass http://127.0.0.1:8333/;
      proxy_set_header Host $http_host;
      proxy_set_header X-Forwarded-Prefix /told/s3;
    }
    location /ready { return 204; }
  }
}`;

async function roundTrip(s3, repeated) {
  const node = await Server.one({ files: { s3 }, storage: { sync: false }, cluster: { slotCount: 1 } });
  await node.start();
  try {
    const { file_id, url, headers } = await node.post('/file/upload',
      { login_uid: 'a', channel_id: 'b', channel_type: 1, size: 2, content_type: 'text/html' });
    const put = async (body) => (await fetch(url, { method: 'PUT', body, headers })).status;
    assert.deepEqual([await put('abc'), await put('ab'), await put('ab')], [403, 200, repeated]);
    const { links: [link] } = await node.post('/file/links',
      { login_uid: 'b', channel_id: 'a', channel_type: 1, file_ids: [file_id], names: [NAME] });
    const got = await fetch(link.url);
    assert.deepEqual([await got.text(), got.headers.get('Cache-Control')], ['ab', 'private,max-age=1350']);
    const [, name] = /^attachment; filename="[^"]+"; filename\*=UTF-8''(.*)$/.exec(got.headers.get('Content-Disposition'));
    assert.equal(decodeURIComponent(name), NAME);
    assert.equal((await fetch(link.url.replace('=attachment', '=inline'))).status, 403);
  } finally {
    await node.end();
  }
}

export async function behindProxy(site) {
  await site.write('bucket.conf', NGINX);
  site.run('nginx', ['-p', '.', '-c', 'bucket.conf', '-g', 'daemon off;']);
  await eventually('nginx', () => fetch(`${FRONT}/ready`).then((r) => r.ok, () => false));
  await test('a proxy strips the path before the bucket', () =>
    roundTrip({ ...site.bucket, publicUrl: `${FRONT}/stripped/`, proxyStripsPath: true }, 412));
  await test('the path is signed and names the bucket; writes are not conditional', () =>
    roundTrip({ ...site.bucket, publicUrl: `${FRONT}/told/s3/chat`, conditionalWrites: false }, 200));
}
