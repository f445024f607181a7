// The app that app_user.py imitates, on the real adapter. test_app_user.py drives it.
// Each line of input is a call, as [name, ...arguments]. Each answer lists what was sent and heard since the last one.
import { createRequire } from 'node:module';
import { createInterface } from 'node:readline';
import { install } from '../../examples/app/node_modules/wkim-client/dist/index.js';

const require = createRequire(new URL('../../examples/app/', import.meta.url));
const sdk = require('wukongimjssdk');
const [url, uid, token] = process.argv.slice(2);
const [RECVACK, EVENT] = [6, 12];
const SHORT_MS = 5000; // Longer timers are the poll and the connection's checks.
const [sent, heard] = [[], []];
const timers = new Set();
const { setTimeout: realSet, clearTimeout: realClear } = globalThis;
const pause = () => new Promise((done) => realSet(done, 20));
let [requests, chat, timeline, close] = [0];

console.log = () => {};
globalThis.WebSocket = class extends WebSocket {
  send(data) {
    const bytes = Buffer.from(data);
    const event = bytes[0] >> 4 === EVENT && bytes.toString().match(/(message_updates\.[a-z]+)\0{8}(.*)$/s);
    if (event) sent.push([event[1], JSON.parse(event[2])]);
    else if (bytes[0] >> 4 === RECVACK) sent.push(['RECVACK', null]);
    super.send(data);
  }
};
globalThis.setTimeout = (call, ms = 0, ...values) => {
  const timer = realSet(() => {
    timers.delete(timer);
    call(...values);
  }, ms);
  if (ms < SHORT_MS && new Error().stack.includes('/dist/')) timers.add(timer);
  return timer;
};
globalThis.clearTimeout = (timer) => {
  timers.delete(timer);
  realClear(timer);
};

// Whether they go through the socket or by HTTP.
function recordRequests(carrier) {
  const make = carrier.request.bind(carrier);
  carrier.request = (request, ...callbacks) => {
    sent.push([new URL(request.url).pathname, JSON.parse(request.body ?? null)]);
    requests++;
    return make(request, ...callbacks).finally(() => requests--);
  };
}

const once = (subscribe) => new Promise((done) => { const stop = subscribe(() => done(stop())); });

const calls = {
  async sign_in() {
    if (chat) {
      chat.im.connect();
    } else {
      chat = install(sdk, { url, uid, token, deviceFlag: 0 });
      recordRequests(chat.context.socketRequests);
      chat.im.eventManager.addEventListener(({ type }) => heard.push(type));
      chat.im.chatManager.addMessageListener(({ send }) => send || heard.push('message'));
    }
    await once((listener) => chat.on('synced', listener));
    await chat.unread();
  },
  async open([id, type]) {
    const channel = new sdk.Channel(id, type);
    close?.();
    timeline = chat.timeline(channel);
    const stops = [chat.show(channel, () => {}, { reads: true }),
      timeline.subscribe(() => timeline.seen(timeline.getSnapshot().messages.at(-1)?.messageSeq ?? 0))];
    close = () => stops.forEach((stop) => stop());
    await chat.reads(channel);
    while (timeline.getSnapshot().loading) await pause();
  },
  leave() {
    close();
    close = undefined;
  },
  async write() {
    const message = await chat.im.chatManager.send(new sdk.MessageText('text'), timeline.channel);
    while (!message.messageSeq) await pause();
  },
  poll() {
    chat.sync.listedAt = 0;
    chat.sync.schedule(0);
  },
  disconnect: () => chat.im.disconnect(),
  async rest() {
    for (let quiet = 0; quiet < 2; quiet = requests || timers.size ? 0 : quiet + 1) await pause();
  },
};

for await (const line of createInterface(process.stdin)) {
  const [name, ...values] = JSON.parse(line);
  await calls[name](...values);
  process.stdout.write(`${JSON.stringify({ sent: sent.splice(0), heard: heard.splice(0) })}\n`);
}
process.exit(0);
