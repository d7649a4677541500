import { io } from '../core/command/io.ts';
import { encodeReading } from '../core/protocol/index.ts';
import { systemClock } from '../core/time/index.ts';
import type { ShimConfig } from './config.ts';
import { nodeSensorFs } from './sensor-fs.ts';
import { Sensors } from './sensors.ts';

export async function printOnce(sysfsRoot: string, config: ShimConfig | undefined): Promise<number> {
  const sensors = new Sensors({
    fs: nodeSensorFs(sysfsRoot),
    clock: systemClock,
    isEnabled: (driver) => config?.drivers[driver] ?? true,
  });
  const metrics = await sensors.read();
  const tsMs = systemClock.wallMs();
  io().stdout.write(`${encodeReading({ tsMs, seq: undefined, boot: undefined, timeQuality: 'est', metrics })}\n`);
  if (Object.keys(metrics).length > 0) return 0;
  io().stderr.write(`No sensor was found under ${sysfsRoot}: it must contain sys/ and proc/.\n`);
  return 1;
}
