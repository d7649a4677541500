import { HOUR_MS } from '../../../core/base/time/index.ts';
import { isCurrentDoubtful } from '../../../core/protocol/units/assumed.ts';
import { Column, DeviceRow, FLAGS, Layout, type ReadingBatch, type Shape } from '../../series/index.ts';

/*
 * Finds the readings that contradict a guessed unit, so that the doubt outlasts them.
 *
 * Each rise of a device's `energy` is compared with the integral of its `power`. One of the two is in another unit if they differ by about a
 * factor of 1,000. A small rise must do so twice in a row, since it may be a load that ran between two readings, or one step of a coarse counter.
 */

const RATIO = { min: 300, max: 3_000 };
/** A rise that should have been this large is 15 or more if it misfits, which needs no second one. */
const DECISIVE_KWH = 0.05;
/** A smaller power may be the one that is wrong, by being in kW. */
const KILOWATTS_MAX = 100;

type Meter = Record<'tsMs' | 'power' | 'energy' | 'expectedKwh' | 'misfits', number>;
/** The positions of the metrics in a reading; -1 for an absent one. */
type Fields = Record<'power' | 'energy' | 'current' | 'voltage', number>;
const FIELDS = new Column<Layout, Fields>(Layout);
const METER = new Column<DeviceRow, Meter>(DeviceRow);
const IS_CURRENT_REPORTED = new Column<DeviceRow, true>(DeviceRow);

/** Adds a reading, and returns the metrics whose guessed unit it has just contradicted, if any. */
export function misfitsOf(batch: ReadingBatch, index: number): string[] | undefined {
  const { layout, device } = batch.shapes[index] as Shape;
  const at = FIELDS.get(layout) ?? FIELDS.set(layout, fieldsOf(layout));
  if (batch.has(index, FLAGS.known | FLAGS.removed)) return undefined;
  const misfits = at.power < 0 && at.energy < 0 ? undefined : checkEnergy(batch, index, at, device);
  if (at.current < 0 || IS_CURRENT_REPORTED.get(device)) return misfits;
  const read = (field: number): number => (field < 0 ? NaN : (batch.value(index, field) as number));
  if (!isCurrentDoubtful(read(at.current), read(at.voltage), read(at.power))) return misfits;
  IS_CURRENT_REPORTED.set(device, true);
  return [...(misfits ?? []), 'current'];
}

function checkEnergy(batch: ReadingBatch, index: number, at: Fields, device: DeviceRow): string[] | undefined {
  const tsMs = batch.tsMs[index] as number;
  const meter = METER.get(device) ?? METER.set(device, { tsMs, power: NaN, energy: NaN, expectedKwh: 0, misfits: 0 });
  const power = at.power < 0 ? meter.power : Math.abs(batch.value(index, at.power) as number);
  const energy = at.energy < 0 ? meter.energy : (batch.value(index, at.energy) as number);
  meter.expectedKwh += (((meter.power + power) / 2_000) * (tsMs - meter.tsMs)) / HOUR_MS;
  meter.tsMs = tsMs;
  meter.power = power;
  if (energy === meter.energy) return undefined;
  const ratio = (energy - meter.energy) / meter.expectedKwh;
  const needed = meter.expectedKwh >= DECISIVE_KWH ? 1 : 2;
  meter.misfits = ratio > RATIO.min && ratio < RATIO.max ? meter.misfits + 1 : 0;
  meter.energy = energy;
  meter.expectedKwh = 0;
  if (meter.misfits < needed || meter.misfits > 2) return undefined;
  return power < KILOWATTS_MAX ? ['energy', 'power'] : ['energy'];
}

function fieldsOf({ series, kinds }: Layout): Fields {
  const find = (metric: string): number =>
    series.findIndex(({ name }, at) => name === metric && kinds[at] === 'number');
  return { power: find('power'), energy: find('energy'), current: find('current'), voltage: find('voltage') };
}
