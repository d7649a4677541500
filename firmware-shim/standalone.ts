import { parseArgs } from 'node:util';
import { errorLine, exitCodeOf } from '../core/errors/index.ts';
import { systemClock } from '../core/time/index.ts';
import { runShim } from './main.ts';

const GC_DELAY_MS = 10_000;
/** Code that has not run in so many collections is let go of. */
const GC_RUNS = 12;

/* The shim as a program of its own: `lattice flash` makes one file of it for devices that have nothing else of Lattice. */
// Much that the start needed is not needed any more. The service runs it with --expose-gc.
systemClock.setTimer(GC_DELAY_MS, () => {
  for (let time = 0; time < GC_RUNS; time++) globalThis.gc?.();
});
try {
  const { values } = parseArgs({
    options: { config: { type: 'string' }, 'sysfs-root': { type: 'string' }, once: { type: 'boolean' } },
  });
  process.exitCode = await runShim({
    configFile: values.config,
    sysfsRoot: values['sysfs-root'],
    once: values.once,
  });
} catch (error) {
  process.stderr.write(`${errorLine(error)}\n`);
  process.exitCode = exitCodeOf(error);
}
// What still closes its sockets must not keep the process.
process.exit();
