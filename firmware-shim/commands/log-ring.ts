const LINES_MAX = 200;
const LINE_LENGTH_MAX = 500;

/** A second logger destination that keeps recent lines for the remote `logs` method. */
export class LogRing {
  readonly #lines: string[] = [];

  write(text: string): void {
    this.#lines.push(text.trimEnd().slice(0, LINE_LENGTH_MAX));
    if (this.#lines.length > LINES_MAX) this.#lines.shift();
  }

  last(linesMax: number): string[] {
    return this.#lines.slice(-linesMax);
  }
}
