// The chats that share a hub's connection. Each believes that it has a socket of its own (socket.ts), and gets what such a socket would.
// A page with only a badge does not load this file.
import type { Hub } from './hub.js';
import type { Wire } from './messages.js';
import { concat, CONNACK, DUP, EVENT, event, field, NO_PERSIST, number, packet, PING, PONG, Reader, readMessage, RECV, RED_DOT, ROOM, SEND, SENDACK,
  SUB, SUBACK, SUCCESS, typeOf } from './packets.js';

interface Shown {
  channel_id: string;
  channel_type: number;
  reads?: boolean;
}

interface Guest {
  /** It has had the CONNACK. */
  isIn: boolean;
  heardAt: number;
  rooms: Set<string>;
  /** As in the event message_updates.show. */
  shown: Shown[] | null;
}

const [JOIN, LEAVE] = [0, 1];
const KEY_CHARS = 44; // A CONNECT ends with the public key, in base64.
const SHOW = 'message_updates.show';
const SHOWN_MAX = 128;
const JOIN_MS = 5000;
const LIVELY_MS = 25_000; // A chat sends a PING after 15 seconds of silence, and acknowledges each message.
const GONE_MS = 150_000; // A hidden tab runs its timers once a minute.

export class Guests {
  private readonly all = new Map<string, Guest>();
  /** The SENDs without an answer, by client_seq. Each chat begins its numbers at a random one. */
  private readonly sends = new Map<string, { from: string; data: Uint8Array }>();
  private clockOffset = 0;

  constructor(private readonly hub: Hub) {}

  get size(): number {
    return this.all.size;
  }

  /** False if their tabs may have been suspended. */
  get isLively(): boolean {
    return [...this.all.values()].some(({ heardAt }) => Date.now() - heardAt < LIVELY_MS);
  }

  /** Takes what a chat has written to its socket. */
  up(id: string, { address, secret, data }: Wire): void {
    const guest = this.all.get(id);
    if (!data) return this.remove(id);
    if (address) return this.join(id, address, new TextDecoder().decode(data.subarray(-KEY_CHARS)), secret);
    if (!guest?.isIn) return this.close(id);
    const { hub } = this;
    const [type, reader] = [typeOf(data), new Reader(data)];
    guest.heardAt = Date.now();
    if (type === PING) {
      hub.ping(() => hub.down([id], { data: concat([PONG << 4]) }));
    } else if (type === SEND) {
      this.sends.set(String(reader.bytes(5).subarray(1)), { from: id, data });
      hub.send(data);
    } else if (type === SUB) {
      this.subscribe(id, guest, reader);
    } else if (type === EVENT && reader.field() && reader.text() === SHOW) {
      guest.shown = JSON.parse(new TextDecoder().decode(reader.bytes().subarray(8))).channels;
      this.show();
    } // The hub acknowledges messages and enables hints for all.
    return undefined;
  }

  /** Takes a packet from the server. */
  take(data: Uint8Array): void {
    const { hub } = this;
    const [type, reader] = [typeOf(data), new Reader(data)];
    if (type === CONNACK) {
      this.clockOffset = Number(new DataView(concat(reader.bytes().subarray(data[0] & 1)).buffer).getBigInt64(0));
      for (const id of this.all.keys()) this.admit(id, data);
    } else if (type === SENDACK) {
      this.acknowledged(data, reader);
    } else if (type === SUBACK) {
      const [, id, own] = /^(\S*) (.*)$/s.exec(reader.text()) ?? [];
      if (id) hub.down([id], { data: packet(SUBACK, 0, field(own), reader.bytes()) });
    } else {
      hub.down(this.readers(data), { data });
    }
  }

  expire(): void {
    for (const [id, { heardAt }] of this.all) if (Date.now() - heardAt > GONE_MS) this.close(id);
  }

  /** The socket has ended. */
  closeAll(): void {
    this.hub.down([...this.all.keys()], {});
    this.all.clear();
    this.sends.clear();
  }

  // A socket that is open may have died unnoticed, so a guest gets in only after a PONG.
  private join(id: string, address: string, key: string, secret?: Uint8Array): void {
    const { hub, hub: { socket } } = this;
    const guest: Guest = { isIn: false, heardAt: Date.now(), rooms: new Set(), shown: [] };
    const open = (): void => {
      for (const [other, { isIn }] of this.all) if (isIn) this.close(other);
      hub.connect(address, key, secret);
    };
    this.all.set(id, guest);
    if (!hub.secret) return open();
    if (hub.connack) hub.ping(() => this.admit(id, hub.connack));
    setTimeout(() => this.all.has(id) && !guest.isIn && hub.socket === socket && open(), JOIN_MS);
    return undefined;
  }

  private admit(id: string, connack?: Uint8Array): void {
    const guest = this.all.get(id);
    if (!guest || guest.isIn) return;
    guest.isIn = true;
    this.hub.down([id], { data: connack, secret: this.hub.secret });
  }

  private close(id: string): void {
    this.hub.down([id], {});
    this.remove(id);
  }

  private remove(id: string): void {
    const guest = this.all.get(id);
    if (!guest) return;
    this.all.delete(id);
    for (const room of guest.rooms) this.leave(room);
    if (guest.isIn) this.show();
    this.hub.decide(true);
  }

  /** A viewer's copy of a room's message is only for those who have joined the room. */
  private readers(data: Uint8Array): string[] {
    const message = typeOf(data) === RECV ? readMessage(data) : undefined;
    const isCopy = message?.channelType === ROOM && (!(data[0] & RED_DOT) || this.watches(message.channel));
    return [...this.all].filter(([, { isIn, rooms }]) => isIn && (!isCopy || rooms.has(message.channel))).map(([id]) => id);
  }

  private watches(room: string): boolean {
    return [...this.all.values()].some(({ rooms }) => rooms.has(room));
  }

  // The SUB's number gets the guest's id before it, by which the SUBACK finds its way back.
  private subscribe(id: string, { rooms }: Guest, reader: Reader): void {
    const [setting, own, room, type, action] = [reader.byte(), reader.text(), reader.text(), reader.byte(), reader.byte()];
    if (action === JOIN) {
      rooms.add(room);
      this.hub.send(packet(SUB, 0, [setting], field(`${id} ${own}`), field(room), [type, action], reader.bytes()));
    } else {
      rooms.delete(room);
      this.leave(room);
    }
  }

  private leave(room: string): void {
    if (!this.watches(room)) this.hub.send(packet(SUB, 0, [0], field('-'), field(room), [ROOM, LEAVE], field('')));
  }

  private show(): void {
    const lists = [...this.all.values()].map(({ shown }) => shown);
    const chats = new Map<string, Shown>();
    for (const chat of lists.flatMap((list) => list ?? [])) {
      const key = `${chat.channel_type} ${chat.channel_id}`;
      if (!chats.get(key)?.reads) chats.set(key, chat);
    }
    this.hub.send(event(SHOW, { channels: lists.includes(null) || chats.size > SHOWN_MAX ? null : [...chats.values()] }));
  }

  // The server gives a user's message to their other connections, but not to the one that has sent it. So the other guests get it here.
  private acknowledged(data: Uint8Array, ack: Reader): void {
    const { hub } = this;
    const [messageId, clientSeq, messageSeq, reason] = [ack.bytes(8), String(ack.bytes(4)), ack.bytes(4), ack.byte()];
    const sent = this.sends.get(clientSeq);
    if (!sent) return;
    this.sends.delete(clientSeq);
    hub.down([sent.from], { data });
    if (reason !== SUCCESS || sent.data[0] & NO_PERSIST || !messageSeq.some(Boolean)) return;
    const send = new Reader(sent.data);
    const [setting, , clientMsgNo, channel, typeAndExpire, key] = [send.byte(), send.bytes(4), send.field(), send.field(), send.bytes(5), send.field()];
    const copy = packet(RECV, sent.data[0] & 15 & ~DUP, [setting], key, field(hub.uid), channel, typeAndExpire, clientMsgNo, messageId, messageSeq,
      number((Date.now() + this.clockOffset) / 1000, 4), send.bytes());
    hub.down(this.readers(copy).filter((id) => id !== sent.from), { data: copy });
  }
}
