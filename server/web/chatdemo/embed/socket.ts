// Stands in for WebSocket in a chat's frame. What the SDK writes goes through the element to the user's one connection (guests.ts).
import type { ToElement, Wire } from './messages.js';

/** The SDK's private key for this connection. A guest takes that of the chat which has opened it. */
export interface Keys {
  secret: Uint8Array;
}

const open = new Map<string, SharedSocket>();
let post: (message: ToElement) => void;
let keys: () => Keys;

class SharedSocket {
  static readonly OPEN = 1;
  readyState = SharedSocket.OPEN;
  onopen?: () => void;
  onmessage?: (event: { data: ArrayBufferLike }) => void;
  onclose?: (event: object) => void;
  private readonly id = crypto.getRandomValues(new Uint32Array(2)).join('-');

  constructor(private address?: string) {
    open.set(this.id, this);
    queueMicrotask(() => this.readyState && this.onopen?.());
  }

  /** The first packet is the CONNECT. */
  send(data: Uint8Array): void {
    const { id, address } = this;
    post({ type: 'wire', id, wire: address ? { address, secret: keys().secret, data } : { data } });
    this.address = undefined;
  }

  close(): void {
    this.readyState = 0;
    if (open.delete(this.id)) post({ type: 'wire', id: this.id, wire: {} });
  }

  take({ data, secret }: Wire): void {
    if (secret) keys().secret = secret;
    if (data) {
      this.onmessage?.({ data: data.buffer });
    } else {
      this.close();
      this.onclose?.({});
    }
  }
}

export function shareSockets(toElement: typeof post, ofSdk: typeof keys): void {
  [post, keys] = [toElement, ofSdk];
  Object.assign(window, { WebSocket: SharedSocket });
}

export const takeWire = (id: string, wire: Wire): void => open.get(id)?.take(wire);
