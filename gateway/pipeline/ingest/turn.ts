/** What was appended to the buffer in one turn of the event loop, so that one promise tells of all of it. */
export class Turn {
  /** Resolves when all is in the buffer; rejects when something is not. */
  readonly isDurable: Promise<void>;
  #resolve: () => void = () => {};
  #reject: (error: unknown) => void = () => {};
  #pending = 0;
  #isOver = false;

  constructor() {
    this.isDurable = new Promise((resolve, reject) => {
      this.#resolve = resolve;
      this.#reject = reject;
    });
  }

  begin(): void {
    this.#pending++;
  }

  done(): void {
    this.#pending--;
    this.#settle();
  }

  fail(error: unknown): void {
    this.#reject(error);
    this.done();
  }

  /** Nothing more is appended. */
  end(): void {
    this.#isOver = true;
    this.#settle();
  }

  #settle(): void {
    if (this.#isOver && this.#pending === 0) this.#resolve();
  }
}
