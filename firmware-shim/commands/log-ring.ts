import { randomUUID } from 'node:crypto';
import { LOG_LINES, type RecentLines, shortened } from '../../core/device/calls/index.ts';

const LINE_LENGTH_MAX = 1_000;

/** A second logger destination that keeps recent lines for the remote `logs` method. */
export class LogRing {
  readonly #lines: string[] = [];
  #written = 0;
  #boot: string | undefined;

  write(text: string): void {
    this.#lines.push(shortened(text.trimEnd(), LINE_LENGTH_MAX));
    this.#written++;
    if (this.#lines.length > LOG_LINES.max) this.#lines.shift();
  }

  last(linesMax: number): RecentLines {
    this.#boot ??= randomUUID();
    return Object.assign(this.#lines.slice(-linesMax), { position: { boot: this.#boot, end: this.#written } });
  }
}
