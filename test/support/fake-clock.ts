import { mkdtempSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';

export const HOUR_MS = 3_600_000;
export const YEAR_MS = 365 * 24 * HOUR_MS;

/** The offset of a machine that boots without a real-time clock: an hour into 1970. */
export function offsetTo1970Ms(): number {
  return HOUR_MS - Date.now();
}

/**
 * The system clock of one simulated machine, by libfaketime (Debian's `faketime`). Processes that run with `env` see the real time
 * plus an offset, and a new offset within 2 s. Their monotonic clock stays real.
 *
 *     const clock = new FakeClock(-3 * HOUR_MS);
 *     mesh.env = clock.env;
 *     await mesh.up();
 *     clock.set(0);
 */
export class FakeClock {
  readonly env: Record<string, string>;
  readonly #folder = mkdtempSync(join(tmpdir(), 'lattice-clock-'));
  readonly #file = join(this.#folder, 'offset');

  constructor(offsetMs = 0) {
    this.env = {
      LD_PRELOAD: '/usr/$LIB/faketime/libfaketimeMT.so.1',
      FAKETIME_TIMESTAMP_FILE: this.#file,
      FAKETIME_CACHE_DURATION: '1',
      FAKETIME_DONT_FAKE_MONOTONIC: '1',
      NO_FAKE_STAT: '1',
    };
    this.set(offsetMs);
  }

  /** Steps the clock to the real time plus offsetMs, in whole seconds. */
  set(offsetMs: number): void {
    const seconds = Math.round(offsetMs / 1_000);
    // Renamed into place, so that no process reads an empty file.
    writeFileSync(`${this.#file}.new`, `${seconds < 0 ? '' : '+'}${seconds}\n`);
    renameSync(`${this.#file}.new`, this.#file);
  }

  /** Removes the clock's offset file. Call it after the processes that use it have ended. */
  destroy(): void {
    rmSync(this.#folder, { recursive: true, force: true });
  }
}
