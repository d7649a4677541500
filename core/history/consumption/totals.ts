import { LatticeError, phrase } from '../../base/errors/index.ts';
import { DAY_MS } from '../../base/time/units.ts';
import type { MetricSetting } from '../../protocol/index.ts';
import type { Summary } from '../aggregate.ts';
import type { Periods } from '../periods.ts';
import type { TimeRange } from '../selection.ts';
import { Counter } from './counter.ts';
import { appendTo, type CounterOptions, type Tail } from './tail.ts';
import type { Sample, Usage } from './window.ts';

/**
 * If two readings are further apart than this, `onShare` gets each period's consumption with a time range of zero length. Otherwise a
 * caller that splits the range into short intervals would create millions of them for two readings that are years apart.
 */
const SPREAD_MS_MAX = 100 * DAY_MS;
/** A query fails if more periods than this lie between two readings. Otherwise just two readings could cause almost unlimited work. */
const STEP_PERIODS_MAX = 1_000_000;

export interface Consumption extends TimeRange {
  /** Null if the metric's name suggested a running total, but its readings contradict that. For a net meter, import minus export. */
  amount: number | null;
  /** Only for a net meter. */
  exported?: number | undefined;
  notes: Set<string>;
}

/** A metric's scale, offset and formula from a time on. `inputsMs` is when an input of the formula was last calibrated. */
export type Calibration = MetricSetting & { fromMs: number; inputsMs?: number | undefined };

/**
 * Receives an amount that was consumed evenly from `fromMs` to `endMs`. `toMs` equals `endMs`, except between readings that are more than
 * SPREAD_MS_MAX apart, where it equals `fromMs`.
 */
export type OnShare = (fromMs: number, toMs: number, amount: number, endMs: number) => void;

export interface TotalOptions extends Omit<CounterOptions, 'scale'> {
  /** Oldest first. */
  calibrations?: readonly Calibration[] | undefined;
  /** Whether the metric was only guessed to be a total, from its name. */
  isGuess?: boolean | undefined;
  /** Whether a step with the note `gap` has no figure, so that the periods within it are omitted. */
  omitsGaps?: boolean | undefined;
  /** Called with each amount that is added to a period, after the previous period was yielded. */
  onShare?: OnShare | undefined;
  /** Awaited during long computations, to keep the event loop responsive. */
  pause?: () => Promise<void>;
}

/** `raw` is a single reading's value before calibration, if that is stored. */
export type TotalPages = AsyncIterable<(Summary & { raw?: number | undefined })[]>;

export type Usages<T = Usage> = AsyncIterable<T[]> | Iterable<T[]>;

/** Consumption in each period of the range that lies between two readings. `pages` should extend beyond the range on both sides. */
export async function* countTotals(
  pages: Usages,
  periods: Periods,
  range: TimeRange,
  options: TotalOptions = {},
): AsyncGenerator<Consumption> {
  let open: Consumption | undefined;
  let untilMs = Number.NEGATIVE_INFINITY;
  let lateStartNote = 'partial';
  const finished = (period: Consumption): Consumption =>
    period.amount === null ? { ...period, notes: new Set(['unknown-kind']) } : period;
  for await (const usages of pages) {
    for (const { fromMs, toMs, amount, factor = 1, note, verdict, isLate, isMerged } of usages) {
      // A day is marked as `estimated` if a gap between readings across midnight exceeds 1/gapsPerDay of it: 2 hours, or 30 minutes if a
      // net meter's reading is late. Its import and export may nearly cancel out, so a small error matters more.
      const gapsPerDay = isLate ? 48 : 12;
      untilMs = Math.max(untilMs, toMs);
      if (options.omitsGaps && note === 'gap') {
        if (open !== undefined && fromMs < open.toMs) open.notes.add(note);
        lateStartNote = note;
        continue;
      }
      if (toMs < range.fromMs || (toMs === fromMs && amount === 0 && note === undefined)) continue;
      const endMs = Math.min(Math.max(toMs, fromMs + 1), range.toMs);
      if (endMs - Math.max(fromMs, range.fromMs) > STEP_PERIODS_MAX * periods.widthMs)
        throw new LatticeError(
          'QUERY_LIMIT',
          phrase`Over a million periods lie between two readings; use a longer --every.`,
        );
      for (let atMs = Math.max(fromMs, range.fromMs); atMs < endMs; atMs = open.toMs) {
        if (open === undefined || atMs >= open.toMs) {
          if (open !== undefined) yield finished(open);
          const period = periods.at(atMs);
          open = { ...period, amount: 0, notes: new Set(atMs > period.fromMs ? [lateStartNote] : []) };
        }
        const share = toMs === fromMs ? 1 : (Math.min(toMs, open.toMs) - atMs) / (toMs - fromMs);
        if (verdict !== undefined && verdict !== 'unproven' && options.isGuess) open.amount = null;
        if (open.amount !== null) open.amount += amount * share * factor;
        const spreadToMs = toMs - fromMs > SPREAD_MS_MAX ? atMs : Math.min(toMs, open.toMs);
        options.onShare?.(atMs, spreadToMs, amount * share * factor, Math.min(toMs, open.toMs));
        if (options.isNet) open.exported = (open.exported ?? 0) + Math.max(0, -amount * share * factor);
        if (verdict === 'falling') open.notes.add('doubtful');
        if (verdict === 'unproven' && amount === 0 && (options.isGuess || options.isNet)) open.notes.add('doubtful');
        if (factor !== 1 && amount !== 0) open.notes.add('old-scale');
        if (note !== undefined) open.notes.add(note);
        // A net meter may have changed direction between two distant readings, so its import and export are uncertain even in one period.
        const gapMsMax = (open.toMs - open.fromMs) / (periods.widthMs >= DAY_MS && share < 1 ? gapsPerDay : 4);
        if ((share < 1 || options.isNet) && !isMerged && amount !== 0 && toMs - fromMs > gapMsMax)
          open.notes.add('estimated');
      }
    }
    if (untilMs > range.toMs) break;
  }
  if (open !== undefined && untilMs < open.toMs) open.notes.add('partial');
  if (open !== undefined) yield finished(open);
}

export const calibrationAt = (all: readonly Calibration[], timeMs: number): Calibration | undefined =>
  all.length === 0 ? undefined : all.findLast(({ fromMs }) => fromMs <= timeMs);

/**
 * The scale that readings under the calibration `own` should have had. A confirmed unit tells what the device has always sent, so it also
 * holds for the readings before it. Any other calibration leaves the past unchanged.
 */
export function intendedScale(all: readonly Calibration[], own: Calibration | undefined): number {
  const isOpen = own?.sentIn !== undefined || own?.scale === undefined;
  const confirmed = isOpen && all.findLast(({ sentIn, fromMs }) => sentIn && fromMs >= (own?.fromMs ?? -Infinity));
  return (confirmed || own)?.scale ?? 1;
}

/** Finds the calibration that turned `raw` into `value`. The timestamp cannot tell, since a backfill is calibrated on arrival. */
export function calibrationOf(
  all: readonly Calibration[],
  raw: number | undefined,
  value: number,
): Calibration | undefined {
  if (raw === undefined) return undefined;
  return all.findLast(
    ({ scale = 1, offset = 0 }) =>
      Math.abs(raw * scale + offset - value) <= 1e-10 * (Math.abs(value) + Math.abs(offset)),
  );
}

/**
 * Yields the consumption between successive readings. All readings are first converted to the latest calibration scale, so that a change of
 * calibration does not look like consumption. Resumes from the state in `end.tail`, if any, and saves the new state there; if a reading
 * makes resuming impossible, it stops early and leaves `end.tail` undefined.
 */
export async function* usagesOf(
  pages: TotalPages,
  { calibrations: all = [], days, isNet, pause }: TotalOptions,
  end?: { tail?: Tail | undefined },
): AsyncGenerator<Usage[]> {
  const usages: Usage[] = [];
  const present = all.at(-1)?.scale ?? 1;
  const tail = end?.tail;
  if (end) end.tail = undefined;
  let newest: Usage | undefined;
  const emit = (usage: Usage): void => {
    if (isNet && newest) usage.isLate = usage.toMs - usage.fromMs > 1.5 * (newest.toMs - newest.fromMs);
    newest = usage;
    usages.push(usage);
  };
  const start = (): Counter => new Counter(emit, { days, isNet, scale: present });
  let [counter, lastMs] = [start(), tail?.lastMs ?? Number.NEGATIVE_INFINITY];
  let previous: number | undefined;
  for await (const page of pages) {
    for (const summary of page) {
      const { raw, last, widthMs } = summary;
      const calibration = calibrationAt(all, summary.timeMs);
      // Skip a rollup during which the calibration changed, since it mixes values of both calibrations.
      if (widthMs > 0 && calibration !== calibrationAt(all, summary.timeMs + widthMs - 1)) continue;
      const own = calibrationOf(all, raw, last) ?? calibration;
      const { scale = 1, offset = 0 } = own ?? {};
      const before = calibrationAt(all, lastMs);
      const isOtherTotal = before?.formula !== calibration?.formula || before?.inputsMs !== calibration?.inputsMs;
      if (before?.formula !== undefined && isOtherTotal) {
        if (tail) return;
        for (const _ of counter.end()) await pause?.();
        counter = start();
        emit({ fromMs: lastMs, toMs: summary.timeMs, amount: 0, note: 'jump' });
      }
      // `factor` converts the consumption back to the scale that applied to this reading, so that recalibrating leaves the past unchanged.
      const factor = Math.abs(intendedScale(all, own) / present);
      for (const { timeMs, value, note } of samplesOf(
        summary,
        isNet ? (previous ?? summary.min + summary.max - last) : undefined,
      )) {
        const sample = { timeMs, value: (value - offset) * (present / scale), factor, note };
        const usage = tail && appendTo(tail, sample, isNet === true);
        if (usage) usages.push(usage);
        else if (tail) return;
        else counter.add(sample);
        lastMs = timeMs;
      }
      previous = last;
    }
    yield usages.splice(0);
  }
  for (const _ of counter.end()) await pause?.();
  if (end) end.tail = tail ?? (newest && counter.tail(newest));
  yield usages;
}

/**
 * Approximates a rollup's readings by its minimum, maximum and last value, evenly spaced in time. The maximum comes first if the meter
 * seems to have fallen: for a net meter, if `last` is below its previous value `netBefore`, and otherwise if `last` is nearer to the
 * minimum than to the maximum.
 */
function samplesOf({ timeMs, widthMs, min, max, last, count }: Summary, netBefore: number | undefined): Sample[] {
  if (count <= 1) return [{ timeMs, value: last }];
  const extremes = (netBefore === undefined ? max - last > last - min : last < netBefore) ? [max, min] : [min, max];
  const values = extremes[1] === last ? extremes : [...extremes, last];
  const hasTurned = netBefore !== undefined && (min < Math.min(netBefore, last) || max > Math.max(netBefore, last));
  const stepMs = (widthMs - widthMs / count) / (values.length - 1);
  return values.map((value, at) => ({
    timeMs: timeMs + at * stepMs,
    value,
    note: hasTurned && at > 0 ? 'estimated' : undefined,
  }));
}
