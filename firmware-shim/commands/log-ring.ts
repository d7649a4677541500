import { randomUUID } from 'node:crypto';
import { LOG_LINES, type RecentLines } from '../../core/device/calls/index.ts';

const LINE_LENGTH_MAX = 1_000;

/** A second logger destination that keeps recent lines for the remote `logs` method. */
export class LogRing {
  readonly #lines: string[] = [];
  #written = 0;
  #boot: string | undefined;

  write(text: string): void {
    this.#lines.push(shortened(text.trimEnd()));
    this.#written++;
    if (this.#lines.length > LOG_LINES.max) this.#lines.shift();
  }

  last(linesMax: number): RecentLines {
    this.#boot ??= randomUUID();
    return Object.assign(this.#lines.slice(-linesMax), { position: { boot: this.#boot, end: this.#written } });
  }
}

/** Shortens a log line's longest values, so that it stays valid JSON. Other text is cut. */
function shortened(line: string): string {
  if (line.length <= LINE_LENGTH_MAX) return line;
  try {
    const entries = Object.entries(JSON.parse(line) as object);
    for (let keep = LINE_LENGTH_MAX; keep > 8; keep = Math.floor(keep * 0.9)) {
      const cut = entries.map(([name, value]) => {
        const text = typeof value === 'string' ? value : JSON.stringify(value);
        return [name, text.length > keep ? `${text.slice(0, keep)}…` : value];
      });
      const text = JSON.stringify(Object.fromEntries(cut));
      if (text.length <= LINE_LENGTH_MAX) return text;
    }
  } catch {}
  return line.slice(0, LINE_LENGTH_MAX);
}
