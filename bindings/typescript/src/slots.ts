// Limits how many transfers run at once. Over HTTP/1.1, a browser opens six connections to a host, and with `files.dir` the
// files share them with the client API. Two uploads and two downloads leave room for a player and for every other request.

export const TRANSFERS_EACH_WAY = 2;

export class Slots {
  private readonly waiting: (() => void)[] = [];

  constructor(private free: number) {}

  /** Starts the work when a slot is free, in the order of the calls. */
  async run<T>(work: () => Promise<T>): Promise<T> {
    if (this.free > 0) this.free--;
    else await new Promise<void>((start) => this.waiting.push(start));
    try {
      return await work();
    } finally {
      const next = this.waiting.shift();
      if (next) next();
      else this.free++;
    }
  }
}
