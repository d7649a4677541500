import { quoteLiteral } from '../../../core/clients/store-client/index.ts';
import type { RepairSide } from '../../outputs/index.ts';

export type Deleter = Pick<RepairSide, 'readExact' | 'query' | 'close'>;
export type SeriesTimes = { measurement: string; site: string; device: string; timesNs: bigint[] };

const PAGE_POINTS = 2_000;
const STATEMENTS_PER_REQUEST = 50;
/** A DELETE's time range must stay this far from the present, or it could remove a point written between the query and the delete. */
const PRESENT_NS = 60_000_000_000n;

/**
 * Deletes exactly the given points of a device, which may lie between others. Each unbroken run of them takes one DELETE.
 * Resolves with how many the store had.
 */
export async function removePoints(
  store: Deleter,
  { measurement, site, device, timesNs }: SeriesTimes,
  nowMs: number,
  signal: AbortSignal,
): Promise<number> {
  const series = `FROM "${measurement}" WHERE "site" = ${quoteLiteral(site)} AND "device" = ${quoteLiteral(device)}`;
  const within = (fromNs: bigint, toNs: bigint): string => `${series} AND time >= ${fromNs} AND time <= ${toNs}`;
  const wanted = new Set(timesNs);
  const lastNs = timesNs.reduce((one, other) => (one > other ? one : other));
  const nowNs = BigInt(Math.round(nowMs)) * 1_000_000n;
  let fromNs = timesNs.reduce((one, other) => (one < other ? one : other));
  let removed = 0;
  for (;;) {
    const [page] = await store.readExact(`SELECT * ${within(fromNs, lastNs)} LIMIT ${PAGE_POINTS}`, signal);
    const rows = page?.rows ?? [];
    const runs: [fromNs: bigint, toNs: bigint][] = [];
    let run: [bigint, bigint] | undefined;
    for (const { timeNs } of rows) {
      if (!wanted.has(timeNs)) {
        run = undefined;
        continue;
      }
      removed++;
      if (run === undefined || (timeNs > nowNs - PRESENT_NS && run[1] < nowNs + PRESENT_NS)) {
        run = [timeNs, timeNs];
        runs.push(run);
      } else run[1] = timeNs;
    }
    for (let at = 0; at < runs.length; at += STATEMENTS_PER_REQUEST) {
      const statements = runs.slice(at, at + STATEMENTS_PER_REQUEST).map((each) => `DELETE ${within(...each)}`);
      await store.query(statements.join('; '), signal);
    }
    const last = rows.at(-1);
    if (last === undefined || rows.length < PAGE_POINTS) return removed;
    fromNs = last.timeNs + 1n;
  }
}
