// usage: node client.js UID PASSWORD [PEER TEXT]
import { createRequire } from 'node:module';
import { install } from 'wkim-client';

// With a bundler, `import * as sdk from 'wukongimjssdk'` replaces the next line.
const sdk = createRequire(import.meta.url)('wukongimjssdk');
console.log = () => {}; // The SDK logs every packet.

const site = 'http://127.0.0.1:8080';
const [uid, password, peer, text] = process.argv.slice(2);

async function token() {
  const response = await fetch(`${site}/app/login`,
    { method: 'POST', headers: { 'Content-Type': 'application/json' }, body: JSON.stringify({ uid, password }) });
  if (!response.ok) throw new Error(`sign-in failed with status ${response.status}`);
  return (await response.json()).token;
}

const chat = install(sdk, { url: `${site}/im`, uid, token });
const { chatManager, conversationManager } = chat.im;
await new Promise((synced, failed) => { chat.on('synced', synced); chat.on('error', failed); });

for (const { channel, unread } of conversationManager.conversations) {
  const messages = await chatManager.syncMessages(channel, new sdk.SyncOptions());
  console.info(`${channel.channelID}: ${unread} unread`);
  for (const message of messages) console.info(`  ${message.fromUID}: ${message.content.conversationDigest}`);
  if (messages.length) await chat.read(channel, messages.at(-1).messageSeq);
}
if (peer) {
  await chatManager.send(new sdk.MessageText(text), new sdk.Channel(peer, sdk.ChannelTypePerson));
  const { reasonCode } = await new Promise((done) => chatManager.addMessageStatusListener(done));
  console.info(reasonCode === sdk.ReasonCode.success ? 'sent' : `refused with reason ${reasonCode}`);
}
process.exit();
