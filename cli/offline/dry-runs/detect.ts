import { io } from '../../../core/base/command/io.ts';
import { EXIT, LatticeError } from '../../../core/base/errors/index.ts';
import type { HistoryOptions } from '../../../core/imports/csv-history.ts';
import { openTextFile, printWarning } from '../../../core/inputs/data-files/index.ts';
import { deviceKey, meshTopic } from '../../../core/protocol/index.ts';
import { anomaliesConfigSchema, Detector } from '../../../gateway/analytics/anomalies/index.ts';
import { recordedReadings } from './recording.ts';

/** Synthetic times, one second apart, for recorded messages that have no receive time. */
const UNTIMED = { startMs: Date.UTC(2000, 0, 1), stepMs: 1_000 };

/**
 * Runs the gateways' detector over recorded readings, and prints its alerts as `lattice sub --json` would.
 * Throws CONFIG_UNREADABLE, FILE_INVALID, and CONFIG_INVALID if no line is usable.
 */
export async function detect(path: string | undefined, options: HistoryOptions): Promise<number> {
  const config = anomaliesConfigSchema.parse({});
  const detector = new Detector({
    by: 'lattice-detect',
    ...config,
    onAlert: (site, device, alert) => {
      const line = { topic: meshTopic(site, device, 'alert'), payload: JSON.stringify(alert) };
      io().stdout.write(`${JSON.stringify(line)}\n`);
    },
  });
  const file = openTextFile(path ?? '-', { encoding: options.encoding, unreadable: 'CONFIG_UNREADABLE' });
  const { report } = file;
  const monitored = Object.keys(config.metrics);
  const latestMs = new Map<string, number>();
  let isMonitored = false;
  try {
    for await (const { line, ...reading } of recordedReadings(file, options, monitored)) {
      const key = deviceKey(reading.site, reading.device);
      const lastMs = latestMs.get(key);
      const tsMs = reading.tsMs ?? (lastMs ?? UNTIMED.startMs) + UNTIMED.stepMs;
      if (reading.tsMs === undefined)
        report.warn("no timestamp; assumed 1 s after the device's previous reading", line);
      if (lastMs !== undefined && tsMs < lastMs) report.skip('a reading that is out of order, as a gateway does', line);
      else if (lastMs === undefined && latestMs.size >= config.devicesMax)
        report.skip(`a device beyond the limit of ${config.devicesMax}`, line);
      else {
        latestMs.set(key, tsMs);
        isMonitored ||= monitored.some((metric) => typeof reading.metrics[metric] === 'number');
        detector.note({ ...reading, tsMs, boot: undefined, seq: undefined, timeQuality: 'est' });
      }
    }
    if (latestMs.size === 0 && report.skipped > 0) {
      throw new LatticeError(
        'CONFIG_INVALID',
        `${report.name}: no line has a topic and a valid payload, as \`lattice sub --json\` prints them.`,
      );
    }
    if (!isMonitored) report.warn(`no reading has a monitored metric: ${monitored.join(', ')}`);
  } finally {
    report.warnings.forEach(printWarning);
  }
  return EXIT.ok;
}
