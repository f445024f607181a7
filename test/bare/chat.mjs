// Anna and Ben, whose web token is "any", chat with the published JavaScript SDK.
// usage: node chat.mjs ws://HOST:PORT
import assert from 'node:assert/strict';
import { JsClient } from '../sdk/js_client.mjs';
import { eventually } from '../sdk/suite.mjs';

const PERSON = 1;
const server = { ws: process.argv[2], sdk: '1.3.5' };
const [anna, ben] = ['anna', 'ben'].map((uid) => new JsClient(server, uid, 'any'));
await Promise.all([anna.connect(), ben.connect()]);
for (const [from, to] of [[anna, ben], [ben, anna]]) {
  const text = `Hello ${to.uid}`;
  assert.equal((await from.acked(await from.send(to.uid, PERSON, text))).reasonCode, 1);
  await eventually(`${to.uid} gets it`, () => to.texts(from.uid).includes(text));
}
process.exit(0); // the SDK's timers never end
