import { bucketStart, systemClock as clock, delay } from '../../core/base/time/index.ts';
import { raceGateways } from '../../core/clients/gateway-client/index.ts';
import { applyEdits, msOf, ofRollup } from '../../core/history/index.ts';
import { lineEditor, parseEditLog } from '../../core/imports/edited.ts';
import type { Select } from '../../core/imports/stored-times.ts';
import { printWarning } from '../../core/inputs/data-files/index.ts';
import { DEVICES } from '../../core/operations/devices.ts';
import { EDITS } from '../../core/operations/edits.ts';
import { MEASUREMENTS, type Point, ROLLUP_BUCKET_MS, ROLLUP_LEVELS } from '../../core/protocol/index.ts';
import type { Endpoints } from '../../core/site/local-mesh/index.ts';

/**
 * How often to reload the site's edits (deletions and renames) while copying points. It must be shorter than the gateways' delay before
 * they apply a new edit, or unedited points could be copied in after the edit has run.
 */
const REFRESH_MS = 250;

/** Fetches the site's log of data deletions and device renames, oldest first. Undefined if no gateway responds. */
async function editLog(endpoints: Endpoints) {
  const log = await raceGateways(endpoints, EDITS.log);
  return log && parseEditLog(log);
}

/**
 * Returns a function that applies the site's deletions and renames, even those made during the copy, to points from a source store. It maps
 * each point to a list of one point, or none if dropped. A point's timestamp stands in for its arrival time.
 * `isFormer`: the source is the site's former embedded store, so edits that were completed on that store are skipped.
 * `newestMs`: the time of the site's newest reading in the source. Earlier renames are assumed to be applied there already.
 */
export async function copyEditor(endpoints: Endpoints, isFormer = false, newestMs = 0) {
  let log = await editLog(endpoints);
  let readMs = clock.monotonicMs();
  /** The rollups that count a value which was dropped from the readings. Readings are copied first. */
  const stale = new Set<string>();
  if (log === undefined) printWarning('no gateway listed the deletions and renames, so they are not applied');
  return async (points: readonly Point[], policy: string): Promise<Point[][]> => {
    if (log !== undefined && clock.monotonicMs() - readMs >= REFRESH_MS) {
      log = (await editLog(endpoints)) ?? log;
      readMs = clock.monotonicMs();
    }
    const due = (log ?? []).filter(({ isDone, driver = 'embedded' }) => !(isFormer && isDone && driver === 'embedded'));
    return points.map((point) => edited(point, policy, due));
  };

  function edited(point: Point, policy: string, due: NonNullable<typeof log>): Point[] {
    if (point.measurement !== MEASUREMENTS.reading || point.tags['site'] !== endpoints.site) return [point];
    const level = ROLLUP_LEVELS.find((each) => each === policy);
    const endMs = msOf(point) + (level ? ROLLUP_BUCKET_MS[level] : 1);
    // If the point got its device name from a rename, earlier edits of that name were about another device, and are skipped.
    const moved = due.findLastIndex(
      ({ edit, firstMs }) =>
        edit.kind !== 'delete' && edit.to === point.tags['device'] && edit.atMs < newestMs && firstMs < endMs,
    );
    const later = due
      .slice(moved + 1)
      .flatMap(({ edit }) => (edit.kind === 'delete' || msOf(point) <= edit.atMs ? edit : []));
    const keyOf = (bucketMs: number, metric: string): string =>
      `${point.tags['device']} ${bucketMs} ${bucketStart(msOf(point), bucketMs)} ${metric}`;
    const bucketMs = level && ROLLUP_BUCKET_MS[level];
    const edits = bucketMs
      ? later.map((one) => ofRollup(one, point, bucketMs, (name) => stale.has(keyOf(bucketMs, name))))
      : later;
    const left = applyEdits(point, edits);
    // A rollup's extremes reveal every kind of deleted value but a single one that lies between them.
    for (const [name, value] of level || left.fields === point.fields ? [] : Object.entries(point.fields))
      if (!(name in left.fields) && later.some((one) => one.kind === 'delete' && one.value === Number(value)))
        for (const ms of Object.values(ROLLUP_BUCKET_MS)) stale.add(keyOf(ms, name));
    // `applyEdits` turns a deleted reading into a tombstone in another measurement, so that `status` counts it as deleted, not lost. Only
    // raw readings of the site's former embedded store were counted as stored, so only they need the tombstone.
    return left.measurement === point.measurement || (isFormer && !level) ? [left] : [];
  }
}

/** Waits until the site has no data edit, such as a deletion or a device rename, in progress. */
export async function awaitEdits(endpoints: Endpoints): Promise<void> {
  for (let isFirst = true; ; isFirst = false) {
    const running = (await raceGateways(endpoints, EDITS.list))?.edits.find(({ state }) => state === 'running');
    if (running === undefined) return;
    if (isFirst) printWarning(`waiting for an edit to finish: ${running.summary}`);
    await delay(clock, REFRESH_MS);
  }
}

export async function importEditor(endpoints: Endpoints, moved = new Map<string, Set<string>>(), select?: Select) {
  const { edits = [], renamed = [] } = (await raceGateways(endpoints, EDITS.list)) ?? {};
  const log = (edits[0] ?? renamed[0]) && (await editLog(endpoints));
  const named = raceGateways(endpoints, DEVICES.matching, { query: {} });
  const stored = select?.(`SHOW TAG VALUES FROM "reading" WITH KEY = "device" WHERE "site" = '${endpoints.site}'`);
  const [live, all] = await Promise.all([named, stored?.catch(() => undefined)]);
  const devices = [...(live?.devices ?? []), ...(all?.values.map(([, name]) => String(name)) ?? [])];
  return lineEditor({ site: endpoints.site, edits, renamed, log, devices }, moved, printWarning);
}
