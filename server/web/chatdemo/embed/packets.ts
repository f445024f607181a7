// The little of the binary protocol, version 5, that sharing a connection needs. Payloads stay encrypted here.

export const [CONNECT, CONNACK, SEND, SENDACK, RECV, RECVACK, PING, PONG, DISCONNECT, SUB, SUBACK, EVENT] = [1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12];
export const [NO_PERSIST, RED_DOT, DUP] = [1, 2, 8];
export const [SUCCESS, ROOM] = [1, 9];

export const typeOf = (data: Uint8Array): number => data[0] >> 4;

/** Reads a packet's fields in their order. */
export class Reader {
  /** Where the packet ends, which may lie beyond the data. */
  readonly end: number;
  readonly #data: Uint8Array;
  #at = 1;

  constructor(data: Uint8Array) {
    let length = 0;
    for (let more = typeOf(data) !== PING && typeOf(data) !== PONG; more; more = data[this.#at++] > 127) {
      length += (data[this.#at] & 127) * 128 ** (this.#at - 1);
    }
    this.end = this.#at + length;
    this.#data = data;
  }

  bytes(n = this.end - this.#at): Uint8Array {
    return this.#data.subarray(this.#at, this.#at += n);
  }

  byte(): number {
    return this.bytes(1)[0];
  }

  /** A text with its length before it. */
  field(): Uint8Array {
    return this.bytes(2 + this.#data[this.#at] * 256 + this.#data[this.#at + 1]);
  }

  text(): string {
    return new TextDecoder().decode(this.field().subarray(2));
  }
}

export function concat(...parts: ArrayLike<number>[]): Uint8Array<ArrayBuffer> {
  const all = new Uint8Array(parts.reduce((sum, { length }) => sum + length, 0));
  parts.reduce((at, part) => {
    all.set(part, at);
    return at + part.length;
  }, 0);
  return all;
}

export function field(text: string): Uint8Array {
  const bytes = new TextEncoder().encode(text);
  return concat([bytes.length >> 8, bytes.length], bytes);
}

/** The last `n` bytes of a number, the highest first. */
export const number = (value: number, n: number): number[] => Array.from({ length: n }, (_, i) => Math.floor(value / 256 ** (n - 1 - i)) % 256);

export function packet(type: number, flags: number, ...fields: ArrayLike<number>[]): Uint8Array {
  const [head, body] = [[type << 4 | flags], concat(...fields)];
  for (let rest = body.length; rest; rest >>= 7) head.push(rest > 127 ? rest & 127 | 128 : rest);
  return concat(head, body);
}

export const event = (name: string, data: object): Uint8Array =>
  packet(EVENT, 0, field(''), field(name), number(0, 8), new TextEncoder().encode(JSON.stringify(data)));

/** A RECV's channel, and the id and number of its message. */
export function readMessage(data: Uint8Array): { channel: string; channelType: number; numbers: Uint8Array } {
  const reader = new Reader(data);
  const [, , , channel, channelType, , , numbers] = [reader.byte(), reader.field(), reader.field(), reader.text(), reader.byte(), reader.bytes(4),
    reader.field(), reader.bytes(12)];
  return { channel, channelType, numbers };
}
