import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { getOrCreate } from '../../../core/collections/index.ts';
import { readSiteName } from '../../../core/local-mesh/index.ts';
import { MEASUREMENTS } from '../../../core/protocol/index.ts';
import { DedupIndex, IntervalSet } from '../../../gateway/pipeline/accounting/index.ts';
import { seedProgress } from '../../../gateway/pipeline/checkpoint/index.ts';
import { storeLimitsSchema } from '../../../store/config.ts';
import { type Measurement, openEngine, type RetentionPolicy, valueAt } from '../../../store/engine/index.ts';
import { DEPS } from '../../clients/site.ts';

/** Only a device's newest rows are read, so that the cost does not grow with its history. */
const ROWS_MAX = 10_000;
const NEWEST_FIRST = { fromNs: -(2n ** 63n), toNs: 2n ** 63n - 1n, descending: true };
/** A flush or a merge would drop expired readings before the owner could raise the retention. */
const NO_JOBS = { run: () => Promise.reject(new Error('read only')), async close() {}, async abandon() {} };

/** Gives the gateways the sequence numbers of the restored readings, so that they count only the others as missing. */
export async function restoreSequences(dataDir: string, gateways: readonly { id: string }[]): Promise<void> {
  const store = join(dataDir, 'store');
  if (!existsSync(store)) return;
  const index = new DedupIndex();
  const limits = storeLimitsSchema.parse({});
  const engine = await openEngine({ dataDir: store, clock: DEPS.clock, limits, helper: () => NO_JOBS });
  try {
    const policy = engine.database('lattice')?.defaultPolicy;
    if (policy !== undefined) noteStored(index, policy, readSiteName(dataDir));
  } finally {
    await engine.close();
  }
  if (index.usage.used > 0)
    for (const { id } of gateways) await seedProgress(join(dataDir, id, 'progress.json'), index);
}

function noteStored(index: DedupIndex, policy: RetentionPolicy, site: string): void {
  const readings = policy.measurement(MEASUREMENTS.reading);
  const deletions = policy.measurement(MEASUREMENTS.deletion)?.series() ?? [];
  const edited = new Set(deletions.map(({ tags }) => tags.get('device')));
  for (const { key, tags } of readings?.series() ?? []) {
    const device = tags.get('device');
    if (device === undefined || tags.get('site') !== site) continue;
    const boots = new Map<string, IntervalSet>();
    for (const [boot, seq] of newestRanges(readings, key, 'seq', 'seq').reverse())
      getOrCreate(boots, boot, () => new IntervalSet()).add(seq);
    const gapKey = key.replace(MEASUREMENTS.reading, MEASUREMENTS.gap);
    for (const [boot, from, to] of newestRanges(policy.measurement(MEASUREMENTS.gap), gapKey, 'fromSeq', 'toSeq'))
      boots.get(boot)?.addRange(from, to);
    // A hole stays open, since the device may have been sending its backlog, unless a deletion may have made it.
    for (const [boot, { ranges }] of boots)
      index.bootOf({ site, device, boot })?.noteRestored(edited.has(device) ? ranges.slice(-1) : ranges);
  }
}

function newestRanges(measurement: Measurement | undefined, key: string, fromField: string, toField: string) {
  const found: [boot: string, from: number, to: number][] = [];
  const series = measurement?.find(key);
  const fields = ['boot', fromField, toField].flatMap((name) => measurement?.fields.get(name) ?? []);
  if (!measurement || !series || fields.map(({ type }) => type).join() !== 'string,integer,integer') return found;
  let rows = 0;
  for (const run of measurement.runs(series, NEWEST_FIRST)) {
    const [boots, froms, tos] = fields.map(({ id }) => run.column(id));
    for (let row = run.to - 1; row >= run.from; row--) {
      if (++rows > ROWS_MAX) return found;
      const [boot, from, to] = [valueAt(boots, row, 'string'), froms?.values[row] ?? 0, tos?.values[row] ?? 0];
      if (boot !== null && from > 0 && from <= to && Number.isSafeInteger(to)) found.push([String(boot), from, to]);
    }
  }
  return found;
}
