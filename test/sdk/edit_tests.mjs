// Message editing in wukongimjssdk 1.4.0-beta.2, through the SDK's own HTTP adapter.
import assert from 'node:assert/strict';
import { eventually, test } from './suite.mjs';
import { JsClient } from './js_client.mjs';

// Connects, opens the conversation and loads its history.  The transport stands for the app's back-end.
async function open(server, uid, channelId, channelType) {
  const client = new JsClient({ ws: server.ws, sdk: '1.4.0-beta.2' }, uid, await server.token(uid, 1));
  const { sdk, names } = client;
  Object.assign(client, { updates: [], errors: [] });
  client.uninstall = names.installMessageEditing(sdk, {
    onError: (error) => client.errors.push(error.code),
    async transport(route, body, signal) {
      const response = await fetch(server.api + route,
        { method: 'POST', body: JSON.stringify({ ...body, uid, login_uid: uid }), signal });
      const result = await response.json();
      // History names a person message's recipient as its channel, which this SDK rejects.
      const rows = Array.isArray(result) ? result.flatMap((c) => c.recents) : result.messages ?? [];
      for (const row of rows) if (row.channel_type === 1) delete row.channel_id;
      return { status: response.status, body: result,
        contentEpoch: response.headers.get('X-WK-Content-Epoch') ?? undefined };
    },
  });
  sdk.chatManager.addMessageUpdateListener((messages) => client.updates.push(...messages));
  await client.connect();
  await eventually('hints are enabled', () => sdk.messageUpdateManager.hintsReady);
  const channel = client.channel(channelId, channelType);
  sdk.conversationManager.openConversation = Object.assign(new names.Conversation(), { channel });
  client.history = await sdk.chatManager.syncMessages(channel, new names.SyncOptions());
  return client;
}

export async function editTests(server) {
  await server.group('room', ['ann', 'bob']);
  for (const [kind, type, annSees, bobSees] of [['group', 2, 'room', 'room'], ['person', 1, 'bob', 'ann']]) {
    // The edited message is not the last one, so conversation previews cannot carry the edit.
    for (const content of ['original', 'last']) await server.send('ann', annSees, type, { type: 1, content });
    const ann = await open(server, 'ann', annSees, type);
    const bob = await open(server, 'bob', bobSees, type);
    let [message] = ann.history;
    const edit = async (text) => {
      message = await ann.sdk.chatManager.updateMessage(message, new ann.names.MessageText(text));
    };
    const seen = (version) => eventually(`bob sees version ${version}`,
      () => bob.updates.find((m) => m.contentVersion === version), 20000);

    await test(`${kind}: an edit arrives live`, async () => {
      for (const version of ['1', '2']) {
        await edit(`live ${version}`);
        assert.equal((await seen(version)).content.text, `live ${version}`);
      }
    });
    await test(`${kind}: an edit arrives after being offline`, async () => {
      bob.end();
      await eventually('bob is offline', async () => (await server.post('/user/onlinestatus', ['bob'])).length === 0);
      await edit('while away');
      await bob.connect();
      assert.equal((await seen('3')).content.text, 'while away');
    });
    await test(`${kind}: a recall arrives as readable text`, async () => {
      await server.post('/message/revoke',
        { login_uid: 'ann', channel_id: annSees, channel_type: type, message_id: message.messageID });
      const { content } = await seen('4');
      assert.equal(content.contentType, 1006);
      assert.match(content.displayText, /recalled/);
      assert.deepEqual([...ann.errors, ...bob.errors], []);
    });
    for (const client of [ann, bob]) {
      client.uninstall();
      client.end();
    }
  }
}
