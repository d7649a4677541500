import { renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

/** Preloaded into each process: adds the offset that the file lists for it to `Date.now()`. Monotonic time is unaffected. */
const PRELOAD = `
import fs, { readFileSync } from 'node:fs';
import { flushCompileCache, syncBuiltinESMExports } from 'node:module';
// Hides the machine's NTP service, which would vouch for the wrong clock.
const exists = fs.existsSync;
fs.existsSync = (path) => !['/run/systemd/timesync/synchronized', '/run/chrony'].includes(path) && exists(path);
syncBuiltinESMExports();
// Speeds up restarts: a process that is killed would never save its compile cache.
setInterval(flushCompileCache, 10_000).unref();
const name = /([^/]+)\\.yaml$/.exec(process.argv.at(-1))?.[1] ?? process.env.LATTICE_CHAOS_PROCESS;
process.env.LATTICE_CHAOS_PROCESS = name;
const now = Date.now;
let offsetMs = 0;
const read = () => {
  try {
    offsetMs = JSON.parse(readFileSync(process.env.LATTICE_CHAOS_CLOCKS, 'utf8'))[name] ?? 0;
  } catch {}
};
read();
setInterval(read, 100).unref();
Date.now = () => now() + offsetMs;`;

/** Gives each process of a throwaway mesh a system clock of its own. The machine's clock is never changed. */
export class SteppedClocks {
  readonly env: Record<string, string>;
  readonly #file: string;

  constructor(dataDir: string) {
    this.#file = join(dataDir, 'clock-offsets.json');
    const preload = `--import=data:text/javascript;base64,${btoa(PRELOAD)}`;
    this.env = { NODE_OPTIONS: `${process.env['NODE_OPTIONS'] ?? ''} ${preload}`, LATTICE_CHAOS_CLOCKS: this.#file };
  }

  /** Makes the clocks of these processes wrong by `offsetMs`, and all others right. */
  set(names: readonly string[], offsetMs: number): void {
    this.setEach(Object.fromEntries(names.map((name) => [name, offsetMs])));
  }

  setEach(offsetsMs: Record<string, number>): void {
    writeFileSync(`${this.#file}.tmp`, JSON.stringify(offsetsMs));
    renameSync(`${this.#file}.tmp`, this.#file);
  }
}
