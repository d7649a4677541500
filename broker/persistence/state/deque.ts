/** A FIFO queue with amortized constant-time operations. */
export class Deque<T> {
  #items: (T | undefined)[] = [];
  #head = 0;

  get size(): number {
    return this.#items.length - this.#head;
  }

  push(item: T): void {
    this.#items.push(item);
  }

  peek(): T | undefined {
    return this.#items[this.#head];
  }

  shift(): T | undefined {
    const item = this.#items[this.#head];
    if (this.#head === this.#items.length) return undefined;
    this.#items[this.#head++] = undefined;
    if (this.#head > 1_024 && this.#head * 2 > this.#items.length) {
      this.#items = this.#items.slice(this.#head);
      this.#head = 0;
    }
    return item;
  }

  /** Removes the first matching item, which is usually near the front. */
  take(fits: (item: T) => boolean): T | undefined {
    for (let at = this.#head; at < this.#items.length; at++) {
      const item = this.#items[at] as T;
      if (!fits(item)) continue;
      if (at === this.#head) return this.shift();
      this.#items.splice(at, 1);
      return item;
    }
    return undefined;
  }

  at(index: number): T | undefined {
    return this.#items[this.#head + index];
  }

  /** Binary search: all matching items must precede the others. */
  countFront(fits: (item: T) => boolean): number {
    let low = 0;
    let high = this.size;
    while (low < high) {
      const middle = (low + high) >> 1;
      if (fits(this.at(middle) as T)) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  replace(start: number, end: number, items: readonly T[]): void {
    if (start === this.size) {
      for (const item of items) this.#items.push(item);
      return;
    }
    const all = this.#items;
    const head = this.#head;
    this.#items = [...all.slice(head, head + start), ...items, ...all.slice(head + end)];
    this.#head = 0;
  }

  *[Symbol.iterator](): Generator<T> {
    for (let at = this.#head; at < this.#items.length; at++) yield this.#items[at] as T;
  }
}
