import {
  isCorrecting,
  isHumidity,
  isRescaled,
  limitHumidity,
  type MetricSetting,
  rescalesMarker,
} from '../../core/protocol/index.ts';
import { Column, FLAGS, interned, NONE, type ReadingBatch, Reshape, Shape, type Stage } from '../series/index.ts';
import type { Period } from './period.ts';

interface Periods {
  at(key: string, atMs: number, last?: Period): Period | undefined;
}

/** Results are rounded to this many significant digits of the larger operand, so that 21.7 - 0.7 is 21. */
const DIGITS = 12;
/** The powers of ten that a double holds exactly. */
const POWERS = Array.from({ length: 23 }, (_, power) => Number(`1e${power}`));
/** Large totals keep this many decimals. */
const DECIMALS_MIN = 3;
/** Limit on the cached combinations of out-of-range metrics per shape. */
const VARIANTS_MAX = 16;

export function calibrated(raw: number, scale: number, offset: number): number {
  const scaled = raw * scale;
  const size = Math.max(Math.abs(scaled), Math.abs(offset));
  const power = POWERS[Math.max(DECIMALS_MIN, DIGITS - 1 - Math.floor(Math.log10(size)))];
  if (power === undefined) return Number((scaled + offset).toPrecision(DIGITS));
  // Adding 0 turns -0 into 0.
  return size * power < Number.MAX_SAFE_INTEGER ? Math.round((scaled + offset) * power) / power + 0 : scaled + offset;
}

interface Step {
  metric: string;
  field: number;
  isRescaled: boolean;
  isHumidity: boolean;
  scale: number;
  offset: number;
  min: number;
  max: number;
  /** The result for the current reading; NaN if it is out of range. */
  value: number;
}

interface Variant {
  /** Undefined if the reading stays as it is. */
  reshape: Reshape | undefined;
  /** Each step's field in the new shape, or NONE. */
  fields: readonly number[];
}

/** What a period's settings do to the readings of one shape. Its own variant is for values that are in range. */
interface Program extends Variant {
  period: Period;
  steps: readonly Step[];
  /** By the fields that are out of range. */
  variants: Map<string, Variant> | undefined;
}
const PROGRAM = new Column<Shape, Program>(Shape);

/** Applies each metric's scale, offset and valid range, and keeps the raw value of each metric that it changes. */
export class Calibration implements Stage {
  readonly #settings: () => Periods | undefined;

  constructor(settings: () => Periods | undefined) {
    this.#settings = settings;
  }

  keepsMarker(key: string, metric: string, atMs: number): boolean {
    const { min, scale, verbatim } = this.#settings()?.at(key, atMs)?.settings.get(metric) ?? {};
    return min !== undefined || verbatim === true || rescalesMarker(scale);
  }

  apply(batch: ReadingBatch, index: number, atMs: number, formerKey?: string): void {
    const shape = batch.shapes[index] as Shape;
    let program = PROGRAM.get(shape);
    const period = this.#settings()?.at(formerKey ?? shape.device.key, atMs, formerKey ? undefined : program?.period);
    if (period === undefined) return;
    batch.flags[index] = (batch.flags[index] as number) | FLAGS.decoded | FLAGS.adjusted;
    if (program?.period !== period) {
      program = programOf(shape, period);
      if (formerKey === undefined) PROGRAM.set(shape, program);
    }
    const { steps } = program;
    const first = batch.valueAt[index] as number;
    let outside = '';
    for (let at = 0; at < steps.length; at++) {
      const step = steps[at] as Step;
      const raw = batch.values[first + step.field] as number;
      step.value = step.isRescaled ? calibrated(raw, step.scale, step.offset) : raw;
      if (step.isRescaled && step.isHumidity) step.value = limitHumidity(raw, step.value);
      if (step.value >= step.min && step.value <= step.max) continue;
      step.value = Number.NaN;
      outside += `${at} `;
    }
    const { reshape, fields } = outside === '' ? program : cachedVariant(shape, program, outside);
    if (reshape === undefined) return;
    reshape.apply(batch, index);
    for (let at = 0; at < steps.length; at++) {
      const field = fields[at] as number;
      if (field !== NONE) batch.values[first + field] = (steps[at] as Step).value;
    }
  }
}

function programOf(shape: Shape, period: Period): Program {
  const steps = shape.series.slice(0, shape.metricCount).flatMap(({ name }, field) => {
    const setting = period.settings.get(name) ?? {};
    return shape.kinds[field] === 'number' && isCorrecting(setting) ? [stepOf(name, field, setting)] : [];
  });
  const { reshape, fields } = variantOf(shape, steps);
  return { period, steps, reshape, fields, variants: undefined };
}

function stepOf(metric: string, field: number, setting: MetricSetting): Step {
  // The default range excludes a result that has overflowed, which no store accepts.
  const { scale = 1, offset = 0, min = -Number.MAX_VALUE, max = Number.MAX_VALUE } = setting;
  return {
    metric,
    field,
    isRescaled: isRescaled(setting),
    isHumidity: isHumidity(metric),
    scale,
    offset,
    min,
    max,
    value: 0,
  };
}

function cachedVariant(shape: Shape, program: Program, outside: string): Variant {
  if (program.variants === undefined || program.variants.size > VARIANTS_MAX) program.variants = new Map();
  return program.variants.getOrInsertComputed(outside, () => variantOf(shape, program.steps));
}

/** The variant for the steps' current values. */
function variantOf(shape: Shape, steps: readonly Step[]): Variant {
  const unavailable = steps.filter(({ value }) => Number.isNaN(value)).map(({ metric }) => metric);
  const raw = steps.filter((step) => step.isRescaled || Number.isNaN(step.value)).map(({ metric }) => metric);
  const reshape = raw.length === 0 ? undefined : new Reshape(shape, { unavailable, raw });
  return { reshape, fields: interned(steps.map(({ metric }) => reshape?.fieldOf(metric) ?? NONE)) };
}

/** Visits the invalid and out-of-range values of buffered readings, except those that were counted before. */
export function forEachOutOfRange(
  batch: ReadingBatch,
  from: number,
  to: number,
  visit: (key: string, metric: string, raw: number, receivedMs: number, reason?: string) => void,
): void {
  for (let index = from; index < to; index++) {
    const { device, unavailable, rawOf, reasons, metricCount } = batch.shapes[index] as Shape;
    if (rawOf === undefined || unavailable === undefined || batch.has(index, FLAGS.known | FLAGS.removed)) continue;
    for (const [at, metric] of rawOf.entries()) {
      const reason = reasons?.get(metric);
      if (!unavailable.includes(metric) || reason === '') continue;
      const raw = batch.value(index, metricCount + at) as number;
      visit(device.key, metric, raw, batch.receivedMs[index] as number, reason);
    }
  }
}
