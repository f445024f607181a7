import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { buffer } from 'node:stream/consumers';
import { freePorts } from '../sdk/server.mjs';
import { eventually } from '../sdk/suite.mjs';
import { withSingleNode } from './access.mjs';
import { Driver } from './driver.mjs';

const SCRIPT = '<script>fetch("/script-ran")</script>';
export const PICTURE = `<svg xmlns="http://www.w3.org/2000/svg" width="160" height="100">${SCRIPT}<circle cx="80" cy="50" r="45" fill="teal"/></svg>`;
const ACCOUNTS = ['mod:moderator-password:*', 'viewer:viewer-password:[message:r,payload:w]'];

async function upload(node, from, to, content_type, body) {
  const chat = { login_uid: from, channel_id: to, channel_type: 1 };
  const { file_id, url, headers } = await node.post('/file/upload', { ...chat, content_type, size: body.length });
  assert.ok((await fetch(node.uploadTo?.(url) ?? url, { method: 'PUT', headers, body })).ok);
  return file_id;
}

// Sends a file from Quin to Pete, who reports it with this reason.
export async function reportFile(node, reason, content_type, body, preview) {
  const chat = { login_uid: 'quin', channel_id: 'pete', channel_type: 1 };
  const file_id = await upload(node, 'quin', 'pete', content_type, body);
  const payload = btoa(JSON.stringify({ type: 2, url: file_id, preview }));
  await node.post('/message/send', { from_uid: 'quin', channel_id: 'pete', channel_type: 1, payload });
  const { messages } = await node.post('/channel/messagesync', { ...chat, limit: 1 });
  const { message_idstr: message_id, message_seq } = messages[0];
  await node.post('/message/report', { login_uid: 'pete', channel_id: 'quin', channel_type: 1, message_id, reason });
  return { file_id, message_seq, recall: () => node.post('/message/revoke', { ...chat, message_id }) };
}

async function reveal(ui, username, password) {
  await ui.signIn(username, password);
  await ui.go('/reports');
  await ui.button('Reveal text (audited)').click();
}

async function moderate(context, name, options, filesOrigin) {
  await withSingleNode({ ...options, auth: { users: ACCOUNTS } }, undefined, async (origin, node) => {
    const preview = await upload(node, 'quin', 'pete', 'image/svg+xml', PICTURE);
    const petes = await upload(node, 'pete', 'quin', 'image/svg+xml', PICTURE);
    const picture = await reportFile(node, 'a picture', 'image/svg+xml', PICTURE, preview);
    const page = await reportFile(node, 'a page', 'text/html', SCRIPT, petes);
    const stateOf = async (file_id) => (await node.post('/file/get', { file_id })).state;
    await picture.recall();
    const ui = await Driver.open(context, origin);
    const row = ui.row('a picture');
    try {
      await ui.load('/');
      await reveal(ui, 'viewer', 'viewer-password');
      await ui.page.waitForFunction(() => document.querySelector('main img')?.naturalWidth === 160);
      assert.equal(await ui.button('Delete file', row).getAttribute('aria-disabled'), 'true');

      await reveal(ui, 'mod', 'moderator-password');
      await ui.sees('Users can no longer open it', row);
      await ui.sees('[Picture]', row);
      assert.doesNotMatch(await row.innerText(), /"type"/);
      // Opening either file saves it, so its script cannot run.
      for (const link of [ui.link('Reported picture', row), ui.link('Open the attachment', ui.row('a page'))])
        await Promise.all([ui.page.waitForEvent('download'), link.click()]);
      await ui.screenshots(`reported-file-in-a-${name}`);
      const href = await row.locator('img').getAttribute('src');
      assert.match(await ui.act('Delete file', row, { confirmation: `#${picture.message_seq}` }), /cannot be undone/);
      await ui.sees('File deleted', row);
      assert.equal(await row.locator('img').count(), 0);
      await eventually('the bytes to go', async () => (await fetch(href)).status === 404);
      assert.match(await stateOf(preview), /^delet/);
      // A sender cannot have somebody else's file deleted by naming it as the preview.
      await ui.act('Delete file', ui.row('a page'), { confirmation: `#${page.message_seq}` });
      await ui.sees('File deleted', ui.row('a page'));
      assert.equal(await stateOf(petes), 'carried');
      await ui.go('/backups');
      await ui.act('Back up now', ui.page, { name: 'after' });
      await ui.row(/^after\d+Not verified/).waitFor();
      await ui.act('Verify');
      await ui.row(/^after\d+Verified/).waitFor();
      await ui.go('/audit');
      await ui.sees('file/delete', ui.row(picture.file_id).filter({ hasText: 'file/delete' }));
      assert.deepEqual(ui.problems.filter((url) => !url.startsWith(filesOrigin) || url.includes('script-ran')), []);
    } catch (error) {
      await ui.screenshot(`failed-reported-file-in-a-${name}`);
      throw error;
    } finally {
      await ui.page.close();
    }
  });
}

// It checks no signature, and sets the Content-Disposition that a URL asks for.
function listing(objects, prefix) {
  const keys = [...objects.keys()].map((path) => path.slice('/chat/'.length)).filter((key) => key.startsWith(prefix)).sort();
  const contents = keys.map((key) => `<Contents><Key>${key}</Key></Contents>`).join('');
  return `<ListBucketResult><IsTruncated>false</IsTruncated>${contents}</ListBucketResult>`;
}

function bucket() {
  const objects = new Map();
  return createServer(async (request, response) => {
    const { pathname, searchParams } = new URL(request.url, 'http://bucket');
    const body = await buffer(request);
    if (request.method === 'PUT') objects.set(pathname, { body, type: request.headers['content-type'] });
    if (request.method === 'DELETE') objects.delete(pathname);
    if (request.method !== 'GET') return response.writeHead(request.method === 'PUT' ? 200 : 204).end();
    if (/^\/chat\/?$/.test(pathname)) return response.end(listing(objects, searchParams.get('prefix') ?? ''));
    const object = objects.get(pathname);
    if (!object) return response.writeHead(404).end('<Error><Code>NoSuchKey</Code></Error>');
    const disposition = searchParams.get('response-content-disposition') ?? 'inline';
    return response.writeHead(200, { 'Content-Type': object.type, 'Content-Disposition': disposition }).end(object.body);
  });
}

export const files = {
  async a_recalled_picture_in_a_folder_is_shown_and_deleted({ page }) {
    const addr = `127.0.0.1:${await freePorts(1)}`;
    await moderate(page.context(), 'folder', { clientApi: { addr }, files: { dir: 'files' } }, `http://${addr}/`);
  },

  async a_recalled_picture_in_a_bucket_is_shown_and_deleted({ page }) {
    const server = bucket().listen(0, '127.0.0.1');
    await once(server, 'listening');
    const publicUrl = `http://127.0.0.1:${server.address().port}`;
    try {
      const s3 = { publicUrl, bucket: 'chat', pathStyle: true, accessKey: 'test', secretKey: 'test' };
      await moderate(page.context(), 'bucket', { files: { s3 } }, `${publicUrl}/`);
    } finally {
      server.close();
      server.closeAllConnections();
    }
  },
};
