// Turns the look-ups of one turn into few requests, which keeps a long list within the user's rate limit.

export class Batch<K, V> {
  private open?: { keys: K[]; values: Promise<V[]> };

  /** `load` returns a value for each key, in their order. */
  constructor(private readonly size: number, private readonly load: (keys: K[]) => Promise<V[]>) {}

  async get(key: K): Promise<V> {
    if (!this.open || this.open.keys.length >= this.size) {
      const keys: K[] = [];
      const values = new Promise((resolve) => setTimeout(resolve, 0)).then(() => {
        if (this.open?.keys === keys) this.open = undefined;
        return this.load(keys);
      });
      this.open = { keys, values };
    }
    const { keys, values } = this.open;
    if (!keys.includes(key)) keys.push(key);
    return (await values)[keys.indexOf(key)];
  }
}
