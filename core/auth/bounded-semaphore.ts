export class BoundedSemaphore {
  readonly #atOnceMax: number;
  readonly #waitingMax: number;
  readonly #waiting: (() => void)[] = [];
  #running = 0;

  constructor(options: { atOnceMax: number; waitingMax: number }) {
    this.#atOnceMax = options.atOnceMax;
    this.#waitingMax = options.waitingMax;
  }

  /** Returns undefined without running the task if the queue is full. */
  enter<Result>(task: () => Promise<Result>): Promise<Result> | undefined {
    const isFull = this.#running >= this.#atOnceMax && this.#waiting.length >= this.#waitingMax;
    return isFull ? undefined : this.#run(task);
  }

  async #run<Result>(task: () => Promise<Result>): Promise<Result> {
    if (this.#running < this.#atOnceMax) this.#running += 1;
    // A finishing task passes its slot directly to the next waiter, so a newcomer cannot take it.
    else await new Promise<void>((resolve) => this.#waiting.push(resolve));
    try {
      return await task();
    } finally {
      const next = this.#waiting.shift();
      if (next === undefined) this.#running -= 1;
      else next();
    }
  }
}
