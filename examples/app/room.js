// Prints a room's recent and new messages. usage: node room.js UID TOKEN ROOM
import { createRequire } from 'node:module';
import { install } from 'wkim-client';

// With a bundler, `import * as sdk from 'wukongimjssdk'` replaces the next line.
const sdk = createRequire(import.meta.url)('wukongimjssdk');
console.log = () => {}; // The SDK logs every packet.

const [uid, token, id] = process.argv.slice(2);
const chat = install(sdk, { url: 'http://127.0.0.1:5400', uid, token });
chat.on('error', (error) => console.error(error.message));
chat.on('room', ({ state, reason }) => state === 'left' && console.info(`removed with reason ${reason}`));

const timeline = chat.timeline(await chat.rooms.join(id));
let printed = new Set();
timeline.subscribe(() => {
  const { messages } = timeline.getSnapshot();
  for (const { key, fromUID, content } of messages) {
    if (!printed.has(key)) console.info(`${fromUID}: ${content.conversationDigest}`);
  }
  printed = new Set(messages.map(({ key }) => key));
});
console.info(`${(await chat.rooms.info(id)).viewers} watching`);
