import { msOf } from '../../../core/history/index.ts';
import type { Retiming } from '../../../core/operations/readings-back.ts';
import type { Point } from '../../../core/protocol/index.ts';

const BATCH_READINGS = 100_000;
const SAME_ID_MAX = 8;
const MATCHES_MIN = 3;
/** The nanoseconds repeat every million messages, so a steady sensor also matches its other readings, but at several similar offsets. */
const SIMILAR = { ms: 1_000, offsetsMax: 2 };

/** What identifies a reading besides its values: the nanoseconds of its timestamp, which a clock correction keeps, and its boot id. */
const idOf = ({ timeNs, fields }: Point): string => `${timeNs % 1_000_000n} ${fields['boot']}`;

/**
 * Finds the clock corrections of which the site has no record. `missing` are a device's readings that the site no longer has
 * at their time, in order, and `present` scans those that it has. A correction is a run of missing readings that are present at one offset.
 * Calls `onDoubt` for matches that are too few to tell from chance.
 */
export async function inferRetimings(
  missing: AsyncIterable<Point[]>,
  present: () => AsyncIterable<Point[]>,
  onDoubt: () => void = () => {},
): Promise<Retiming[]> {
  const [found, batch]: [Retiming[], Point[]] = [[], []];
  for await (const page of missing) {
    if (batch.length >= BATCH_READINGS) found.push(...(await offsetsOf(batch.splice(0), present(), onDoubt)));
    // Without a boot id, a device's own timestamps can be regular enough to match by chance.
    batch.push(...page.filter(({ fields }) => 'boot' in fields || fields['tq'] === 'none'));
  }
  return batch.length > 0 ? [...found, ...(await offsetsOf(batch, present(), onDoubt))] : found;
}

async function offsetsOf(missing: Point[], present: AsyncIterable<Point[]>, onDoubt: () => void): Promise<Retiming[]> {
  const byId = Map.groupBy(missing.entries(), ([, point]) => idOf(point));
  const runs = new Map<number, { first: number; last: number; matches: number }>();
  for await (const page of present)
    for (const point of page) {
      const candidates = byId.get(idOf(point)) ?? [];
      for (const [at, old] of candidates.length <= SAME_ID_MAX ? candidates : []) {
        if (Object.entries(point.fields).some(([name, value]) => `${value}` !== `${old.fields[name]}`)) continue;
        const run = runs.getOrInsertComputed(msOf(point) - msOf(old), () => ({ first: at, last: at, matches: 0 }));
        [run.first, run.last] = [Math.min(run.first, at), Math.max(run.last, at)];
        // Whole milliseconds identify nothing.
        if (point.timeNs % 1_000_000n !== 0n || 'boot' in point.fields) run.matches++;
      }
    }
  const sorted = [...runs].sort(([a], [b]) => a - b);
  return sorted.flatMap(([offsetMs, { first, last, matches }], at) => {
    const nearest = sorted.slice(Math.max(0, at - SIMILAR.offsetsMax), at + SIMILAR.offsetsMax + 1);
    if (nearest.filter(([ms]) => Math.abs(ms - offsetMs) < SIMILAR.ms).length > SIMILAR.offsetsMax) return [];
    const [fromMs, toMs] = [msOf(missing[first] as Point) + offsetMs, msOf(missing[last] as Point) + offsetMs + 1];
    const isRun = matches >= Math.min(MATCHES_MIN, missing.length) && 2 * matches > last - first;
    if (!isRun && matches > 0) onDoubt();
    return isRun ? { offsetMs, fromMs, toMs } : [];
  });
}
