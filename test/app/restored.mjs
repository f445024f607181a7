// The adapter's part in test/cluster/restore_large.py, which answers each printed line when it has done that.
// usage: node restored.mjs API_URL CLIENT_API_ADDR
import { once } from 'node:events';
import { Server } from '../sdk/server.mjs';
import { eventually } from '../sdk/suite.mjs';
import { App, RUNS, same } from './client.mjs';

const server = Object.assign(new Server(), { api: process.argv[2], options: { clientApi: { addr: process.argv[3] } } });
const say = (content) => server.send('eve', 'dan', 1, { type: 1, content }, { wait: 1 });

function ask(step) {
  process.stdout.write(`${step}\n`);
  return once(process.stdin, 'data');
}

const dan = await new App(RUNS[1], server).install('dan').synced();
await say('kept');
await ask('back up');
await dan.away(() => say('lost'));
await dan.away(async () => {
  await ask('restore');
  await say('missed');
});
await say('live');
await eventually('the live message', () => dan.texts('eve').length >= 4);
await dan.away(() => {});
same(dan.texts('eve'), ['kept', 'lost', 'missed', 'live']);
same(dan.sdk.conversationManager.conversations.map((c) => [c.channel.channelID, c.unread]), [['eve', 3]]);
let startMessageSeq = 0;
for (const text of ['live', 'missed', 'kept']) {
  const options = Object.assign(new dan.names.SyncOptions(), { startMessageSeq, limit: 1, pullMode: 0 });
  const [message] = await dan.sdk.chatManager.syncMessages(dan.channel('eve', 1), options);
  same(message.content.text, text);
  startMessageSeq = message.messageSeq - 1;
}
process.exit(0);
