// A chat in a terminal: what you type goes to a friend, what friends write is printed.
// usage: node chat.js YOU FRIEND ADDRESS TOKEN
const { createInterface } = require('node:readline');
const { WKIM, WKIMChannelType, WKIMEvent } = require('easyjssdk');

const [you, friend, address, token] = process.argv.slice(2);
const im = WKIM.init(address, { uid: you, token });
im.on(WKIMEvent.Message, (m) => console.log(`${m.fromUid}: ${m.payload.content}`));
im.on(WKIMEvent.Error, (error) => console.error(`error: ${error.message}`));

async function chat() {
  await im.connect();
  console.log(`you are ${you}, what you type goes to ${friend}`);
  for await (const line of createInterface({ input: process.stdin })) {
    await im.send(friend, WKIMChannelType.Person, { type: 1, content: line });
  }
  im.disconnect();
}

chat();
