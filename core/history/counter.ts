/*
 * Turns a counter's readings into consumption. A reading that rises by an ordinary amount is consumption since the one before.
 * Any other change is a break, and is judged only by the next different reading: if that is back at the old total, the meter was
 * out, and the difference is spread over the outage. Otherwise the break was a rollover, a reset or a new meter. "Ordinary" comes
 * from the counter's own steps before and after, so no unit or limit has to be configured. See docs/design/counters.md.
 */
export interface Sample {
  timeMs: number;
  value: number;
}

/** An amount that was consumed evenly between two times. Each starts where the previous one ended. */
export interface Usage {
  fromMs: number;
  toMs: number;
  amount: number;
  event?: 'outage' | 'reset' | 'rollover' | 'jump' | undefined;
}

export interface CounterOptions {
  /** For a counter that restarts every day: the start of the day that contains a time. */
  dayStartMs?: ((timeMs: number) => number) | undefined;
  /** The factor by which the readings exceed the meter's register. */
  scale?: number | undefined;
}

/** Readings are held back until this many follow, so that the first ones can be judged too. */
const LOOKAHEAD = 32;
const REGISTERS = [2 ** 16, 2 ** 24, 2 ** 32, 1e4, 1e5, 1e6, 1e7, 1e8, 1e9];
const DECIMALS_MAX = 6;
/** Changes up to this fraction of the total are rounding errors, as of a 32-bit float. */
const JITTER = 1e-4;
/** A daily counter that was silent this long across midnight has restarted, even if it is higher than before. */
const OVERNIGHT_MS = 6 * 3_600_000;

export class Counter {
  readonly #emit: (usage: Usage) => void;
  readonly #options: CounterOptions;
  readonly #ahead: Sample[] = [];
  /** The total that consumption is measured from, at the time of the last reading. */
  #level: Sample | undefined;
  /** An undecided break: the readings on both sides of it. */
  #break: { from: Sample; to: Sample } | undefined;
  /** The total before the last break, and the consumption counted since. */
  #old: { value: number; counted: number } | undefined;
  readonly #seen = { stepMax: 0, amount: 0, durationMs: 0 };

  constructor(emit: (usage: Usage) => void, options: CounterOptions = {}) {
    this.#emit = emit;
    this.#options = options;
  }

  /** Readings must come in the order of their timestamps. */
  add(sample: Sample): void {
    this.#ahead.push(sample);
    if (this.#ahead.length > LOOKAHEAD) this.#step();
  }

  end(): void {
    while (this.#ahead.length > 0) this.#step();
    this.#settle();
  }

  #step(): void {
    const sample = this.#ahead.shift() as Sample;
    const level = this.#level ?? sample;
    const rise = sample.value - level.value;
    this.#level = sample;
    if (level === sample || (rise === 0 && this.#break !== undefined)) return;
    if (this.#isReturn(level, sample)) return;
    this.#settle(level);
    const usual = this.#usual(sample.timeMs - level.timeMs, sample);
    const next = this.#ahead[0]?.value ?? Number.NaN;
    const isSpike = level.value > 2 * usual && rise > 2 * usual && next >= level.value && next < level.value + rise / 2;
    const isJitter = rise < 0 && -rise <= Math.min(level.value / 10, Math.max(2 * usual, JITTER * level.value));
    const isNewDay = this.#isNewDay(level, sample) && (rise < 0 || sample.timeMs - level.timeMs > OVERNIGHT_MS);
    if (!isNewDay && (isSpike || isJitter)) {
      // Keep the total, so that the way back up to it is not counted again.
      this.#level = isSpike ? level : { timeMs: sample.timeMs, value: level.value };
      if (isJitter) this.#count(level, sample, 0);
    } else if (isNewDay || rise < 0 || isJump(level.value, rise, usual)) {
      this.#break = { from: level, to: sample };
      if (this.#old?.counted !== 0 || this.#old.value <= 0) this.#old = { value: level.value, counted: 0 };
      if (isNewDay) this.#old = undefined;
    } else {
      this.#seen.stepMax = Math.max(this.#seen.stepMax, rise);
      this.#count(level, sample, rise);
    }
  }

  /** Counts the sample if it is back at the total from before the last break. */
  #isReturn(level: Sample, sample: Sample): boolean {
    if (this.#old === undefined || this.#old.value <= 0) return false;
    const from = this.#break?.from ?? level;
    const { value, counted } = this.#old;
    const [leap, rise] = [Math.abs(sample.value - level.value), sample.value - value];
    const usual = this.#usual(sample.timeMs - level.timeMs, sample);
    // An outage may end a little below the old total, which is then kept.
    if (leap <= Math.max(2 * usual, 10 * counted, rise) || -rise > Math.min(2 * usual, value / 100) + JITTER * value)
      return false;
    if (isJump(value, rise, this.#usual(sample.timeMs - from.timeMs, sample)) || this.#isNewDay(from, sample))
      return false;
    this.#break = this.#old = undefined;
    this.#level = { timeMs: sample.timeMs, value: Math.max(value, sample.value) };
    this.#count(from, sample, Math.max(0, rise - counted), 'outage');
    return true;
  }

  /** Decides that the break is permanent. The counter did not move from there to `level`. */
  #settle(level = this.#level): void {
    if (this.#break === undefined || level === undefined) return;
    const { from, to } = this.#break;
    this.#break = undefined;
    const usual = this.#usual(to.timeMs - from.timeMs, to);
    const wrapped = rolloverOf([from, to, ...this.#ahead], usual, Math.abs(this.#options.scale ?? 1));
    if (this.#isNewDay(from, to)) {
      const midnight = { timeMs: this.#options.dayStartMs?.(to.timeMs) ?? to.timeMs, value: 0 };
      this.#count(from, midnight, 0);
      this.#count(midnight, to, Math.max(0, to.value));
    } else if (wrapped !== undefined) this.#count(from, to, wrapped, 'rollover');
    else if (to.value >= 0 && to.value < from.value && to.value <= (10 * usual || from.value / 100))
      this.#count(from, to, to.value, 'reset');
    else this.#count(from, to, 0, 'jump');
    this.#count(to, level, 0);
  }

  #isNewDay(from: Sample, to: Sample): boolean {
    return (this.#options.dayStartMs?.(to.timeMs) ?? from.timeMs) > from.timeMs;
  }

  /** A generous estimate of the rise in this time: from the steps so far, and those from `sample` up to the next fall. */
  #usual(durationMs: number, sample: Sample): number {
    let { stepMax, amount, durationMs: seenMs } = this.#seen;
    let last = sample;
    for (const next of this.#ahead) {
      const rise = next.value - last.value;
      // A rise to many times the total may be the end of an outage, so it is no evidence.
      if (rise < -JITTER * last.value || rise > 100 * Math.max(stepMax, last.value)) break;
      stepMax = Math.max(stepMax, rise);
      amount += rise;
      seenMs += next.timeMs - last.timeMs;
      last = next;
    }
    return Math.max(stepMax, (amount * durationMs) / Math.max(seenMs, 1));
  }

  #count(from: Sample, to: Sample, amount: number, event?: Usage['event']): void {
    this.#seen.amount += amount;
    this.#seen.durationMs += to.timeMs - from.timeMs;
    if (this.#old !== undefined) this.#old.counted += amount;
    this.#emit({ fromMs: from.timeMs, toMs: to.timeMs, amount, event });
  }
}

/** Whether a rise is another meter's total. The limits are wide, since a load may be a thousand times its standby power. */
function isJump(total: number, rise: number, usual: number): boolean {
  if (usual === 0) return total === 0 && rise > 10_000;
  return rise > 100 && rise > usual * (rise > total / 10 ? 100 : 1_000);
}

/** The consumption, if the fall between the first two samples is an ordinary step past the end of a register with their decimals. */
function rolloverOf(samples: Sample[], usual: number, scale: number): number | undefined {
  const values = samples.map(({ value }) => value);
  const [from = 0, to = 0] = values;
  const decimalsOf = (value: number): number => (value / scale).toFixed(DECIMALS_MAX).replace(/^.*\.|0+$/g, '').length;
  for (let decimals = Math.max(...values.map(decimalsOf)); decimals >= 0; decimals--) {
    const sizes = REGISTERS.map((size) => (size * scale) / 10 ** decimals);
    const fits = (size: number): boolean =>
      size > from && size - from + to > 0 && size - from + to <= Math.min(size / 4, 3 * usual || size / 1_000);
    const size = sizes.find(fits);
    if (size !== undefined) return size - from + to;
  }
  return undefined;
}
