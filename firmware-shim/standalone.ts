import './require-node.ts';
import { parseArgs } from 'node:util';
import { errorLine, exitCodeOf } from '../core/base/errors/index.ts';
import { systemClock } from '../core/base/time/index.ts';
import { runShim } from './main.ts';

const GC_DELAY_MS = 10_000;
/** The number of garbage collections to run: V8 flushes bytecode that has not run for this many. */
const GC_RUNS = 12;

/* The shim's standalone entry point, which `lattice flash` bundles into one file. */
// Frees startup memory. The service runs with --expose-gc.
systemClock.setTimer(GC_DELAY_MS, () => {
  for (let time = 0; time < GC_RUNS; time++) globalThis.gc?.();
});
async function main(): Promise<void> {
  const { values } = parseArgs({
    options: {
      config: { type: 'string' },
      'sysfs-root': { type: 'string' },
      once: { type: 'boolean' },
      app: { type: 'string' },
      'write-sensors': { type: 'string' },
    },
  });
  if (values.app !== undefined && (values.config === undefined || values.once)) {
    process.exitCode = await (await import('./app/try-app.ts')).tryApp(values.app, values);
    return;
  }
  process.exitCode = await runShim({
    configFile: values.config,
    sysfsRoot: values['sysfs-root'],
    once: values.once,
    app: values.app,
    writeSensors: values['write-sensors'],
  });
}

// The shim runs the user's program in a second process of this file.
if (process.argv[2] === '--host-app') await import('./app/host.ts');
else {
  await main().catch((error: unknown) => {
    process.stderr.write(`${errorLine(error)}\n`);
    process.exitCode = exitCodeOf(error);
  });
  // Exits explicitly, so that sockets that are still closing do not delay it.
  process.exit();
}
