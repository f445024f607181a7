// A job written for wkim-client 0.3.0: it sends one notice to each of many people, and closes.
// Run by test_programs.py in examples/app, whose packages it uses.
import { createRequire } from 'node:module';
import { setTimeout as sleep } from 'node:timers/promises';

const [url, wsUrl, token, people] = process.argv.slice(2);
const require = createRequire(`${process.cwd()}/`);
const sdk = require('wukongimjssdk');
const { install } = await import(require.resolve('wkim-client'));

const chat = install(sdk, { url, wsUrl, uid: 'shop', token });
await new Promise((done) => chat.on('synced', done));
for (let i = 0; i < Number(people); i++) {
  await chat.im.chatManager.send(new sdk.MessageText('shipped'), new sdk.Channel(`customer${i}`, 1));
}
await sleep(2000);
chat.close();
