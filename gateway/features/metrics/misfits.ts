import { HOUR_MS } from '../../../core/time/index.ts';
import { Column, DeviceRow, FLAGS, Layout, type ReadingBatch, type Shape } from '../../series/index.ts';

/*
 * Compares each rise of a device's `energy` with the integral of its `power`. One of the two is in another unit if they differ by about a
 * factor of 1,000, twice in a row. A single difference may be a load that ran between two readings.
 */

const RATIO = { min: 300, max: 3_000 };
const MISFITS_MIN = 2;
/** A smaller power may be the one that is wrong, by being in kW. */
const KILOWATTS_MAX = 100;

type Meter = Record<'tsMs' | 'power' | 'energy' | 'expectedKwh' | 'misfits', number>;
const FIELDS = new Column<Layout, { power: number; energy: number }>(Layout);
const METER = new Column<DeviceRow, Meter>(DeviceRow);

/** Adds a reading, and returns the metrics whose guessed unit it has just contradicted, if any. */
export function checkEnergy(batch: ReadingBatch, index: number): string[] | undefined {
  const { layout, device } = batch.shapes[index] as Shape;
  const at = FIELDS.get(layout) ?? FIELDS.set(layout, { power: find(layout, 'power'), energy: find(layout, 'energy') });
  if ((at.power < 0 && at.energy < 0) || batch.has(index, FLAGS.known | FLAGS.removed)) return undefined;
  const tsMs = batch.tsMs[index] as number;
  const meter = METER.get(device) ?? METER.set(device, { tsMs, power: NaN, energy: NaN, expectedKwh: 0, misfits: 0 });
  const power = at.power < 0 ? meter.power : Math.abs(batch.value(index, at.power) as number);
  const energy = at.energy < 0 ? meter.energy : (batch.value(index, at.energy) as number);
  meter.expectedKwh += (((meter.power + power) / 2_000) * (tsMs - meter.tsMs)) / HOUR_MS;
  meter.tsMs = tsMs;
  meter.power = power;
  if (energy === meter.energy) return undefined;
  const ratio = (energy - meter.energy) / meter.expectedKwh;
  meter.misfits = ratio > RATIO.min && ratio < RATIO.max ? meter.misfits + 1 : 0;
  meter.energy = energy;
  meter.expectedKwh = 0;
  if (meter.misfits !== MISFITS_MIN) return undefined;
  return power < KILOWATTS_MAX ? ['energy', 'power'] : ['energy'];
}

function find({ series, kinds }: Layout, metric: string): number {
  return series.findIndex(({ name }, at) => name === metric && kinds[at] === 'number');
}
