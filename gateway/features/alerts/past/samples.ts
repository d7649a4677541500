import type { Source } from '../../../../core/history/index.ts';
import type { MetricValue } from '../../../../core/protocol/index.ts';
import type { DeviceEntry } from '../../../devices/registry/index.ts';
import { type Input, readsField } from '../core/index.ts';

const REPLAY_MAX = { devices: 20, samples: 200_000 };

export interface SampleOptions {
  directory: { names(): string[]; entry(device: string): DeviceEntry | undefined };
  source: Pick<Source, 'fields' | 'rows'>;
  toMs: number;
  devicesMax?: number;
  isCancelled?: () => boolean;
}

type Sample = { device: string; metric: string; atMs: number; value: MetricValue | null };

/** Loads the history for a replay: the devices that report any of the rule's inputs, and their samples, newest first. */
export async function storedSamples(
  inputsOf: (device: string) => Input[],
  fromMs: number,
  { directory, source, toMs, devicesMax = REPLAY_MAX.devices, isCancelled }: SampleOptions,
  refuse: (reason: string) => never,
) {
  const [entries, samples] = [new Map<string, DeviceEntry>(), [] as Sample[]];
  for (const device of directory.names()) {
    const inputs = inputsOf(device);
    const entry = inputs.length > 0 && directory.entry(device);
    if (!entry || isCancelled?.()) continue;
    const metrics = Object.keys(entry.metrics).filter((name) => inputs.some((input) => readsField(input, name, entry)));
    if (metrics.length === 0) continue;
    // Availability is not stored. A device that reports it is assumed to have been online.
    entries.set(device, { ...entry, availability: entry.availability && 'online' });
    if (entries.size > devicesMax) refuse(`It reads over ${devicesMax} sensors.`);
    for (const field of (await source.fields(device)).keys()) {
      const metric = metrics.find((name) => field === name || field === `${name}_text`);
      if (metric === undefined) continue;
      const isBoolean = typeof entry.metrics[metric] === 'boolean';
      for await (const page of source.rows({ device, fields: [field], fromMs, toMs })) {
        for (const [atMs, value = null] of page)
          samples.push({ device, metric, atMs, value: isBoolean && typeof value === 'number' ? value !== 0 : value });
        if (samples.length > REPLAY_MAX.samples) refuse('Its sensors have too many readings.');
      }
    }
  }
  return { entries, samples: samples.sort((a, b) => a.atMs - b.atMs).reverse() };
}
