// The marketplace guide's reminder route against a mail server that misbehaves. drive.mjs runs it beside the guide's chat.mjs.
import assert from 'node:assert/strict';
import { createHmac } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { createInterface } from 'node:readline';
import { DatabaseSync } from 'node:sqlite';
import { pathToFileURL } from 'node:url';
import { eventually } from '../sdk/suite.mjs';

const users = new Map(['stuck', 'bad', 'busy', 'good', 'last'].map((uid) => [uid, { email: `${uid}@example.com` }]));
const [tried, delivered] = [[], []];
let isTroubled = true;

// While it is troubled, it never answers for one address, and puts another off. It always refuses a third.
const smtp = createServer(async (socket) => {
  const say = (line) => line && socket.write(`${line}\r\n`);
  let [uid, isInText] = ['', false];
  say('220 ready');
  for await (const line of createInterface(socket)) {
    if (isInText) {
      isInText = line !== '.';
      if (!isInText) say(delivered.push(uid) && '250 ok');
    } else if (line.startsWith('RCPT')) {
      tried.push(uid = /<(\w+)@/.exec(line)[1]);
      say({ bad: '550 no such mailbox', ...isTroubled && { stuck: '', busy: '451 later' } }[uid] ?? '250 ok');
    } else {
      isInText = line === 'DATA';
      say(isInText ? '354 go on' : '250 ok');
    }
  }
}).listen(0, '127.0.0.1');
await once(smtp, 'listening');

/** Each start of the shop loads its code anew, and finds the same database. */
async function startShop(name) {
  writeFileSync(name, readFileSync('chat.mjs', 'utf8').replace(':8025', `:${smtp.address().port}`).replace('mails.db', 'trial.db'));
  const route = (await import(pathToFileURL(name))).remind(users);
  return (...uids) => new Promise((end) => {
    const body = JSON.stringify(uids.map((uid) => ({ id: `for-${uid}`, uid, channel_id: 'order-1', unread: 1, messages: [] })));
    const signature = createHmac('sha256', readFileSync('hook.key', 'utf8').trim()).update(body).digest('hex');
    route({ body, headers: { 'x-wk-signature': `sha256=${signature}` } }, { end });
  });
}

const batch = ['stuck', 'bad', 'unknown', 'busy', 'good'];
const remind = await startShop('first.mjs');
await remind(...batch);
await remind(...batch);
await eventually('all addresses are tried, and the good one has its e-mail', () => tried.length >= 4 && delivered.includes('good'));
await remind(...batch, 'last');
await eventually('a later e-mail arrives', () => delivered.includes('last'));
assert.deepEqual(tried.toSorted(), ['bad', 'busy', 'good', 'last', 'stuck']);

const waiting = new DatabaseSync('trial.db').prepare('SELECT id FROM mails WHERE mail NOT NULL ORDER BY id');
await eventually('only the unsent e-mails wait', () => `${waiting.all().map(({ id }) => id)}` === 'for-busy,for-stuck');
isTroubled = false;
await startShop('second.mjs');
await eventually('a restart sends them', () => !waiting.all().length);
assert.deepEqual(delivered.toSorted(), ['busy', 'good', 'last', 'stuck']);
process.exit(0);
