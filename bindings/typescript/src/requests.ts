// Watches the requests to the client API, and cancels one that has gone silent.
//
// A response may take any time while its bytes arrive. A request can also wait behind earlier ones, in the browser's queue
// or in a buffer of the link, so their bytes count for it too. Those of later ones do not, or a busy app would keep a
// lost request alive for good.
import { transferMs } from './packets.js';
import { Canceller, type HttpRequest, type HttpResponse, type Platform } from './platform.js';
import { Patience, SILENCE_MS, Silence } from './silence.js';

/** A request that got no complete response. */
export class Unanswered {
  /** `silentMs` is set if it was given up here, and otherwise `error` is that of the platform. */
  constructor(readonly begun: boolean, readonly silentMs?: number, readonly error?: unknown) {}
}

interface Watched {
  /** Told of the bytes of each earlier request. */
  earlierMoved(): void;
}

export class Requests {
  /** Whether the server is known to be there. Only then can silence mean that a response is large. */
  reachable = (): boolean => true;
  /** Oldest first. */
  private readonly open: Watched[] = [];
  /** By route, while its last response has been slow to begin. */
  private readonly slowRoutes = new Map<string, Patience>();

  constructor(public platform: Platform) {}

  /** Resolves with a response of any status, or rejects with an `Unanswered`. */
  async make(request: HttpRequest): Promise<HttpResponse> {
    const route = request.url.split('?')[0];
    const patience = this.slowRoutes.get(route) ?? new Patience();
    const [canceller, startedAt] = [new Canceller(), Date.now()];
    let [begun, queued, rounds, silentMs] = [false, false, 0, 0];
    const silence = new Silence((ms) => {
      [rounds, silentMs] = queued ? [0, 0] : [rounds + 1, silentMs + ms];
      const mayBeLarge = !begun && this.reachable();
      const goesOn = queued || (mayBeLarge && rounds < patience.rounds);
      queued = false;
      if (goesOn) return void silence.allow(SILENCE_MS);
      if (mayBeLarge) this.slowRoutes.set(route, patience.ranOut(rounds));
      canceller.cancel(new Error('it is silent'));
    });
    const watched: Watched = { earlierMoved: () => { queued = !begun; } };
    const received = (): void => {
      const place = this.open.indexOf(watched);
      if (place < 0) return;
      if (!begun) patience.heard(Math.max(silentMs, Date.now() - startedAt));
      if (patience.rounds === 1) this.slowRoutes.delete(route);
      [begun, queued, silentMs] = [true, false, 0];
      this.open.slice(place + 1).forEach((later) => later.earlierMoved());
      silence.allow(SILENCE_MS);
    };
    this.open.push(watched);
    silence.allow(SILENCE_MS + transferMs(typeof request.body === 'string' ? request.body.length : 0));
    try {
      const response = await canceller.request(this.platform, request, undefined, received);
      received();
      return response;
    } catch (error) {
      throw canceller.reason ? new Unanswered(begun, silentMs) : new Unanswered(begun, undefined, error);
    } finally {
      silence.stop();
      this.open.splice(this.open.indexOf(watched), 1);
    }
  }
}
