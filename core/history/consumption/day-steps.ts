/*
 * The stored form of a meter's steps. A step is the consumption between two successive readings, after glitches are removed, and is stored
 * under every day that it overlaps. Short steps are merged, but only within a quarter hour, so a query by multiples of a quarter hour gets
 * the same result as from the raw readings.
 */
import { bucketStart } from '../../base/time/index.ts';
import { QUARTER_MS } from '../periods.ts';
import type { TimeRange } from '../selection.ts';
import type { Amount } from './amounts.ts';
import type { ConsumptionQuery } from './index.ts';
import type { Usages } from './totals.ts';

/**
 * The longest step that may be merged with others. A longer one must keep its duration, since `countTotals` marks a period as `estimated`
 * if a step that crosses its boundary lasts over a quarter of the period.
 */
const SHORT_MS = QUARTER_MS / 4;

/** A meter's steps (the consumption between successive readings), grouped by day. The key is the time at which the day starts. */
export type Days = Map<number, Amount[]>;

/**
 * Adds each step (the consumption between two readings) in the query's range to `days`, under every day that it overlaps. `query.periods`
 * must be calendar days.
 */
export async function packDays(pages: Usages<Amount>, query: ConsumptionQuery, days: Days = new Map()): Promise<Days> {
  const isAmount = query.kind === 'amount';
  let day: TimeRange = { fromMs: 0, toMs: 0 };
  let steps: Amount[] = [];
  const stepsAt = (atMs: number): Amount[] => {
    if (atMs >= day.fromMs && atMs < day.toMs) return steps;
    day = query.periods.at(atMs);
    steps = days.getOrInsert(day.fromMs, []);
    return steps;
  };
  for await (const page of pages) {
    for (const step of page) {
      const { fromMs, toMs } = step;
      if (fromMs >= query.toMs) return days;
      if (!isAmount && toMs === fromMs && step.amount === 0 && step.note === undefined) continue;
      const isShort = !isAmount && toMs - fromMs <= SHORT_MS;
      const endMs = Math.min(query.toMs, isAmount || toMs === fromMs ? toMs + 1 : toMs);
      for (let atMs = Math.max(fromMs, query.fromMs); atMs < endMs;) {
        const own = stepsAt(atMs);
        const nextMs = isShort ? bucketStart(atMs, QUARTER_MS) + QUARTER_MS : day.toMs;
        if (isShort) mergeShort(own, cut(step, atMs, nextMs));
        else if (!isAmount || !mergeAmount(own.at(-1), step)) own.push(step);
        atMs = nextMs;
      }
    }
  }
  return days;
}

function cut(step: Amount, fromMs: number, toMs: number): Amount {
  if (step.fromMs >= fromMs && step.toMs <= toMs) return step;
  const part = { ...step, fromMs: Math.max(fromMs, step.fromMs), toMs: Math.min(toMs, step.toMs) };
  return { ...part, amount: step.amount * ((part.toMs - part.fromMs) / (step.toMs - step.fromMs)) };
}

function mergeShort(steps: Amount[], { fromMs, toMs, amount, factor = 1, note, verdict }: Amount): void {
  const quarterMs = bucketStart(fromMs, QUARTER_MS);
  for (let at = steps.length - 1; at >= 0 && (steps[at] as Amount).fromMs >= quarterMs; at--) {
    const other = steps[at] as Amount;
    if (!other.isMerged || other.note !== note || other.verdict !== verdict || (other.factor ?? 1) !== factor) continue;
    // Never merge an import (positive) with an export (negative). If `verdict` or `factor` is set, also keep zero and nonzero amounts
    // apart, since `countTotals` then adds the notes `doubtful` and `old-scale` depending on whether the amount is zero.
    const isPlain = verdict === undefined && factor === 1;
    if (isPlain ? other.amount * amount < 0 : Math.sign(other.amount) !== Math.sign(amount)) continue;
    other.toMs = toMs;
    other.amount += amount;
    return;
  }
  steps.push({ fromMs, toMs, amount, factor, note, verdict, isMerged: true });
}

/**
 * For a metric that reports consumption per interval: adds a reading to `last`, and returns whether it did. Both must lie in the same
 * quarter hour, and the reading must have no warning (`note`, `missingMs`, `isThin`) that `last` lacks.
 */
function mergeAmount(
  last: Amount | undefined,
  { toMs, amount, widthMs = 0, intervalMs = 0, ...step }: Amount,
): boolean {
  if (last === undefined || last.isFirst || (last.widthMs ?? 0) !== widthMs) return false;
  if (toMs + (widthMs || 1) > bucketStart(last.fromMs, QUARTER_MS) + QUARTER_MS) return false;
  if ((step.note && !last.note) || (step.missingMs && !last.missingMs) || (step.isThin && !last.isThin)) return false;
  Object.assign(last, { toMs, amount: last.amount + amount, intervalMs });
  return true;
}

/** Joins the days' consumption into one list, oldest first. An entry that spans midnight is stored under both days, but counted once. */
export function joinDays(days: Days, { kind }: Pick<ConsumptionQuery, 'kind'>): Amount[] {
  const all: Amount[] = [];
  for (const [dayMs, steps] of [...days].sort(([one], [other]) => one - other)) {
    const [last, first] = [all.at(-1), steps[0]];
    if (first === undefined) continue;
    const isSame = last?.fromMs === first.fromMs && last.toMs === first.toMs && last.amount === first.amount;
    if (last === undefined || kind === 'amount' || isSame) {
      if (last !== undefined && last.toMs >= dayMs) all.pop();
      all.push(...steps);
    } else {
      // Both days store the step across midnight. The copies differ if only one day came from rollups, so take each day's own part.
      all.splice(-1, 1, cut(last, last.fromMs, dayMs), cut(first, dayMs, first.toMs), ...steps.slice(1));
    }
  }
  return all;
}

/**
 * The stored form of a step: an amount consumed over `spanMs`, starting `afterMs` after the previous step ends (or the day starts). A
 * merged step of exactly a quarter hour, with no gap before it and no other properties, is stored as just its amount.
 */
type Encoded = number | [afterMs: number, spanMs: number, amount: number | string, rest?: Partial<Amount>];

export function encodeSteps(dayMs: number, steps: readonly Amount[]): string {
  const encoded = steps.map(({ fromMs, toMs, amount, ...step }, at): Encoded => {
    const [afterMs, spanMs] = [fromMs - (steps[at - 1]?.toMs ?? dayMs), toMs - fromMs];
    const rest = Object.entries(step).filter(([key, value]) => (key === 'factor' ? (value ?? 1) !== 1 : value));
    const value = Number.isFinite(amount) ? amount : String(amount);
    if (step.isMerged && rest.length === 1 && afterMs === 0 && spanMs === QUARTER_MS && value === amount) return amount;
    return rest.length > 0 ? [afterMs, spanMs, value, Object.fromEntries(rest)] : [afterMs, spanMs, value];
  });
  return JSON.stringify(encoded);
}

export function decodeSteps(dayMs: number, text: string): Amount[] {
  let toMs = dayMs;
  return (JSON.parse(text) as Encoded[]).map((step) => {
    const isWhole = typeof step === 'number';
    const fromMs = toMs + (isWhole ? 0 : step[0]);
    toMs = fromMs + (isWhole ? QUARTER_MS : step[1]);
    return isWhole
      ? { fromMs, toMs, amount: step, isMerged: true }
      : { fromMs, toMs, amount: Number(step[2]), ...step[3] };
  });
}
