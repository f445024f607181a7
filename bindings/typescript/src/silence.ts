// The limits of the adapter's waits. A limit on the whole duration fails on a slow link, and a wait without one hangs on a
// dead link. So a limit measures silence: it starts again with each sign of progress.
//
// Some work gives no sign until it is done, such as a call of the app, or a response where the platform has no streams.
// There, each attempt that ends in silence doubles the time of the next, so work that is only slow succeeds in the end.

/** For a response of the client API, and for a function of the app. */
export const SILENCE_MS = 20_000;
const LATE_MS = 500;
const GRACE_MS = 1000;
const ROUNDS_MAX = 8;

export class Silence {
  private timer?: ReturnType<typeof setTimeout>;

  /** `onSilent` gets the time that was allowed. */
  constructor(private readonly onSilent: (ms: number) => void) {}

  /** Starts the limit, or starts it again. */
  allow(ms: number): this {
    const due = Date.now() + ms;
    this.stop();
    this.timer = setTimeout(() => {
      // A page that was suspended gets what has arrived meanwhile before it judges.
      const wasSuspended = Date.now() - due > LATE_MS;
      if (wasSuspended) this.timer = setTimeout(() => this.onSilent(ms), GRACE_MS);
      else this.onSilent(ms);
    }, ms);
    return this;
  }

  stop(): void {
    clearTimeout(this.timer);
  }
}

/** How many rounds of SILENCE_MS the attempts at one kind of work may take before their first sign. */
export class Patience {
  rounds = 1;

  /** An attempt was given up after so many rounds. */
  ranOut(rounds: number): this {
    this.rounds = Math.min(ROUNDS_MAX, 2 * rounds);
    return this;
  }

  /** An attempt gave its first sign after so many ms. */
  heard(ms: number): void {
    if (ms < SILENCE_MS) this.rounds = 1;
  }
}

export function seconds(ms: number): string {
  return `${Math.round(ms / 1000)} s`;
}

/** Settles as `promise` does, or rejects with the result of `silent` if that takes too long. */
export function answered<T>(promise: T | PromiseLike<T>, ms: number, silent: (ms: number) => Error): Promise<T> {
  return new Promise((resolve, reject) => {
    const silence = new Silence(() => reject(silent(ms))).allow(ms);
    void Promise.resolve(promise).finally(() => silence.stop()).then(resolve, reject);
  });
}
