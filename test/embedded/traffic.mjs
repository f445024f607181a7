// Users who keep chatting during a fault, and the check that no message went missing.
import assert from 'node:assert/strict';
import { sleep } from '../sdk/server.mjs';
import { eventually } from '../sdk/suite.mjs';

export const PERSON = 1;
export const GROUP = 2;
const SUCCESS = 1;
const PAUSE_MS = 20;

export class Traffic {
  // All clients and `absent`, a uid that never connects, are members of all groups.
  constructor(clients, absent, groups, pushes) {
    Object.assign(this, { clients, absent, groups, pushes, sent: [], running: true });
    this.statesBefore = new Map(clients.map((client) => [client, client.states.length]));
    this.done = this.run();
  }

  async run() {
    for (let i = 0; this.running; i++, await sleep(PAUSE_MS)) {
      const from = this.clients[i % this.clients.length];
      if (!from.connected) continue;
      const others = [...this.clients.filter((c) => c !== from).map((c) => c.uid), this.absent];
      const peer = others[Math.floor(i / 5) % others.length];
      const [id, type, to] = i % 5 < 3 ? [this.groups[i % this.groups.length], GROUP, others] : [peer, PERSON, [peer]];
      this.sent.push({ from, to, message: await from.send(id, type, `message ${i}`) });
    }
  }

  acknowledged(first = 0) {
    return this.sent.slice(first).filter(({ from, message }) =>
      from.acks.some((ack) => ack.clientSeq === message.clientSeq && ack.reasonCode === SUCCESS));
  }

  more(count) {
    const first = this.sent.length;
    return eventually(`${count} more messages`, () => this.acknowledged(first).length >= count);
  }

  async stop() {
    this.running = false;
    await this.done;
  }

  // `stayed`: the clients whose node kept running.
  async verify(stayed) {
    const missing = () => {
      const live = new Set(this.clients.flatMap((c) => c.messages.map((m) => `${c.uid} ${m.clientMsgNo}`)));
      return this.acknowledged().flatMap(({ to, message }) => to.map((uid) => `${uid} ${message.clientMsgNo}`))
        .filter((key) => !live.has(key) && !this.pushes.has(key));
    };
    await eventually('delivery', async () => missing().length === 0 || await sleep(200)).catch(() => {
      assert.fail(`${missing().length} neither delivered nor pushed: ${missing().slice(0, 8)}`);
    });
    this.assertNoPushes(stayed);
    return `${this.acknowledged().length} of ${this.sent.length} messages acknowledged`;
  }

  assertNoPushes(stayed) {
    for (const client of stayed) {
      assert.equal(client.states.length, this.statesBefore.get(client), `${client.uid} stays connected`);
      const pushed = this.sent.filter(({ message }) => this.pushes.has(`${client.uid} ${message.clientMsgNo}`));
      assert.equal(pushed.length, 0, `${client.uid} stayed connected, but got ${pushed.length} pushes`);
    }
  }
}
