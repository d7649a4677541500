import { setImmediate } from 'node:timers/promises';
import type { StoreDays } from '../../core/clients/store-client/index.ts';
import { MEASUREMENTS } from '../../core/protocol/index.ts';
import { type Listing, type Measurement, toTimeNs } from '../engine/index.ts';
import type { GroupSources } from '../group/store-group.ts';
import type { StoreAppDeps } from './deps.ts';

const TURN_ROWS = 65_536;
/** Looking up a series costs about as much as reading this many rows. */
const SERIES_ROWS = 64;
const LATEST_NS = 2n ** 63n - 1n;

export interface StoreListing extends Listing {
  /** This store's number of readings divided by the replica count, so that the sum over a group counts each reading once. */
  readings: number;
  retentionDays?: number | undefined;
  group?: GroupSources | undefined;
}

/** Builds the response to POST /store/snapshot. Rejects with STORE_PARTS_AWAY if some of a group's data has no reachable replica. */
export async function listForSnapshot({
  engine,
  shared,
  days,
}: Pick<StoreAppDeps, 'engine' | 'shared' | 'days'>): Promise<StoreListing> {
  let readings = 0;
  let retentionDays: number | undefined;
  for (const { name, defaultPolicy } of engine.databases()) {
    const measurement = defaultPolicy?.measurement(MEASUREMENTS.reading);
    if (!measurement?.indexedRows?.()) continue;
    readings += await countRows(measurement, await days?.({ database: name }));
    retentionDays ??= Number(defaultPolicy?.durationNs) / 86_400e9 || undefined;
  }
  const group = await shared?.group.sources();
  return { ...(await engine.snapshot.list()), readings: readings / (group?.copies ?? 1), retentionDays, group };
}

/** Adds up the summarized days, and scans the rest. The files' indexes would also count deleted, overwritten and expired rows. */
async function countRows(measurement: Measurement, days: StoreDays | undefined): Promise<number> {
  const nsOf = (ms: number): bigint => BigInt(ms) * 1_000_000n;
  const ranges = [{ fromNs: days ? nsOf(days.toMs) : -LATEST_NS, toNs: LATEST_NS }];
  if (days?.fromMs) ranges.push({ fromNs: -LATEST_NS, toNs: nsOf(Math.min(days.fromMs, days.toMs)) - 1n });
  let [rows, work] = [days?.summaries.reduce((sum, day) => sum + day.rows, 0) ?? 0, 0];
  // Each turn of the event loop starts a new read, since the files may have changed.
  for (const series of measurement.series())
    for (let { fromNs, toNs } of ranges)
      for (work += SERIES_ROWS; fromNs <= toNs; work = await setImmediate(0)) {
        for (const { era, timesNs, from, to } of measurement.runs(series, { fromNs, toNs, descending: false })) {
          [rows, work] = [rows + to - from, work + to - from];
          fromNs = toTimeNs(era, timesNs[to - 1] as number) + 1n;
          if (work >= TURN_ROWS) break;
        }
        if (work < TURN_ROWS) break;
      }
  return rows;
}
