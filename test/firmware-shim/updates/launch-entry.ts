import { systemClock } from '../../../core/base/time/index.ts';
import { launchRelease } from '../../../firmware-shim/updates/launch.ts';
import { ReleaseFolder } from '../../../firmware-shim/updates/release-folder.ts';

/* The launcher part of a device's factory program. It prints a marker when it would run itself instead of a release. */
const directory = process.argv[2] as string;
const exitCode = await launchRelease({
  folder: new ReleaseFolder({ directory, onDamaged: (reason) => process.stdout.write(`${reason}\n`) }),
  args: [directory],
  bufferDirectory: `${directory}/a`,
  trialMsMax: 1_000,
  silentMsMax: Number(process.env['SILENT_MS'] ?? 600_000),
  // Timers run ten times faster.
  clock: {
    ...systemClock,
    monotonicMs: () => systemClock.monotonicMs() * 10,
    setTimer: (delayMs, callback) => systemClock.setTimer(delayMs / 10, callback),
  },
  onFault: (error) => process.stderr.write(`${error}\n`),
});
if (exitCode === undefined) process.stdout.write('as it came\n');
process.exit(exitCode ?? 0);
