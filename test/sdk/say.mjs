// Says texts to a robot through the JavaScript SDK, and prints each answer or why it was refused.
// usage: node say.mjs ws://HOST:PORT UID TO TEXT...
import { JsClient } from './js_client.mjs';
import { eventually } from './suite.mjs';

const PERSON = 1;
const SUCCESS = 1;
const [ws, uid, to, ...texts] = process.argv.slice(2);
const client = new JsClient({ ws, sdk: '1.3.5' }, uid);
await client.connect();
for (const text of texts) {
  const { reasonCode } = await client.acked(await client.send(to, PERSON, text));
  if (reasonCode === SUCCESS) console.log((await eventually('an answer', () => client.messages.shift())).content.text);
  else console.log(`refused with reason ${reasonCode}`);
}
process.exit(0);
