import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { messageOf } from '../../../core/base/errors/index.ts';
import { systemClock } from '../../../core/base/time/index.ts';
import { printWarning } from '../../../core/inputs/data-files/index.ts';
import { MEASUREMENTS } from '../../../core/protocol/index.ts';
import { loadSettings, readSiteName, siteEngines } from '../../../core/site/local-mesh/index.ts';
import { DedupIndex, IntervalSet } from '../../../gateway/pipeline/accounting/index.ts';
import { seedProgress } from '../../../gateway/pipeline/checkpoint/index.ts';
import { storeLimitsSchema } from '../../../store/config.ts';
import { type Measurement, openEngine, valueAt } from '../../../store/engine/index.ts';
import { externalSequences, type Range, ROWS_MAX, type Sequences } from './external-sequences.ts';

const NEWEST_FIRST = { fromNs: -(2n ** 63n), toNs: 2n ** 63n - 1n, descending: true };
/** Disables the store's background jobs. A flush or a merge would drop expired readings before the owner could raise the retention. */
const NO_JOBS = { run: () => Promise.reject(new Error('read only')), async close() {}, async abandon() {} };

/** Gives the gateways the sequence numbers of the stored readings, so that they count only the others as missing. */
export async function restoreSequences(
  dataDir: string,
  gateways: readonly { id: string }[],
  isExternal: boolean,
): Promise<void> {
  const [index, site] = [new DedupIndex(), readSiteName(dataDir)];
  try {
    const store = isExternal && siteEngines(loadSettings(dataDir)).store;
    const devices = store ? externalSequences(store, site) : embeddedSequences(join(dataDir, 'store'), site);
    for await (const sequences of devices) noteStored(index, site, sequences);
  } catch (error) {
    if (!isExternal) throw error;
    printWarning(
      `the store was not read, so \`lattice status\` may count stored readings as missing (${messageOf(error)})`,
    );
  }
  if (index.usage.used > 0)
    for (const { id } of gateways) await seedProgress(join(dataDir, id, 'progress.json'), index);
}

function noteStored(index: DedupIndex, site: string, { device, readings, gaps, hasDeletions, timing }: Sequences) {
  const isValid = ([, from, to]: Range): boolean => from > 0 && from <= to && [from, to].every(Number.isSafeInteger);
  const boots = new Map<string, IntervalSet>();
  for (const [boot, seq] of readings.filter(isValid).reverse())
    boots.getOrInsertComputed(boot, () => new IntervalSet()).add(seq);
  for (const [boot, from, to] of gaps.filter(isValid)) boots.get(boot)?.addRange(from, to);
  // Numbers between the stored ranges stay marked as missing, since the device may still send them. If some of the device's readings were
  // deleted, that may explain the gaps, so pass only the last range: noteRestored() marks all earlier numbers as received.
  for (const [boot, { ranges }] of boots)
    index.bootOf({ site, device, boot })?.noteRestored(hasDeletions ? ranges.slice(-1) : ranges, timing);
}

async function* embeddedSequences(dataDir: string, site: string): AsyncGenerator<Sequences> {
  if (!existsSync(dataDir)) return;
  const engine = await openEngine({
    dataDir,
    clock: systemClock,
    limits: storeLimitsSchema.parse({}),
    helper: () => NO_JOBS,
  });
  try {
    const policy = engine.database('lattice')?.defaultPolicy;
    const readings = policy?.measurement(MEASUREMENTS.reading);
    const deletions = policy?.measurement(MEASUREMENTS.deletion)?.series() ?? [];
    const edited = new Set(deletions.map(({ tags }) => tags.get('device')));
    for (const { key, tags } of readings?.series() ?? []) {
      const device = tags.get('device');
      if (device === undefined || tags.get('site') !== site) continue;
      const gapKey = key.replace(MEASUREMENTS.reading, MEASUREMENTS.gap);
      const gaps = newestRanges(policy?.measurement(MEASUREMENTS.gap), gapKey, 'fromSeq', 'toSeq');
      yield { device, readings: newestRanges(readings, key, 'seq', 'seq'), gaps, hasDeletions: edited.has(device) };
    }
  } finally {
    await engine.close();
  }
}

function newestRanges(measurement: Measurement | undefined, key: string, fromField: string, toField: string) {
  const found: Range[] = [];
  const series = measurement?.find(key);
  const fields = ['boot', fromField, toField].flatMap((name) => measurement?.fields.get(name) ?? []);
  if (!measurement || !series || fields.map(({ type }) => type).join() !== 'string,integer,integer') return found;
  let rows = 0;
  for (const run of measurement.runs(series, NEWEST_FIRST)) {
    const [boots, froms, tos] = fields.map(({ id }) => run.column(id));
    for (let row = run.to - 1; row >= run.from; row--) {
      if (++rows > ROWS_MAX) return found;
      const [boot, from, to] = [valueAt(boots, row, 'string'), froms?.values[row] ?? 0, tos?.values[row] ?? 0];
      if (boot !== null) found.push([String(boot), from, to]);
    }
  }
  return found;
}
