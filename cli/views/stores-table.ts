import { count, table } from '../../core/base/command/output.ts';
import { fullRemedyOf } from '../../core/base/errors/codes.ts';
import { ERROR_CODES, type ErrorCode } from '../../core/base/errors/index.ts';
import type { GatewayStatus } from '../../core/protocol/index.ts';

type StoreStatus = NonNullable<GatewayStatus['stores']>[number];

const REWRITES = { overwrites: 'overwritten', 'keeps-both': 'COUNTED TWICE', unknown: 'unknown' };

/** The output stores, aggregated over all gateways; undefined if none is reported. */
export function storesTable(gateways: readonly Pick<GatewayStatus, 'stores'>[]): string | undefined {
  const byName = Map.groupBy(
    gateways.flatMap(({ stores }) => stores ?? []),
    ({ name }) => name,
  );
  if (byName.size === 0) return undefined;
  const rows = [...byName].map(([name, seen]) => {
    const sum = (of: (store: StoreStatus) => number): string =>
      count(seen.reduce((total, store) => total + of(store), 0));
    const rewrites = seen.find((store) => (store.rewrites ?? 'unknown') !== 'unknown')?.rewrites ?? 'unknown';
    const up = seen.filter(({ isUp }) => isUp).length;
    const state = up === seen.length ? 'up' : up === 0 ? 'down' : `up for ${up} of ${seen.length}`;
    return [
      ...[name, state, sum(({ behind }) => behind), sum(({ rejected }) => rejected), sum(({ missed }) => missed)],
      REWRITES[rewrites],
    ];
  });
  const faults = new Set([...byName.values()].flat().flatMap(faultLine));
  const notes = [...byName].flatMap(([name, seen]) => replayLines(name, seen));
  return [
    table(['STORE', 'STATE', 'BACKLOG', 'REJECTED', 'MISSED', 'DUPLICATE POINTS'], rows),
    ...faults,
    ...notes,
  ].join('\n');
}

/** Status lines on unflushed and resent records, for a store that acknowledges writes before they are durable. */
function replayLines(name: string, seen: readonly StoreStatus[]): string[] {
  const windows = seen.flatMap(({ replay }) => replay ?? []);
  if (windows.length === 0) return [];
  const sum = (counts: (number | undefined)[]): number => counts.reduce<number>((total, one = 0) => total + one, 0);
  const [held, limit] = [sum(windows.map(({ records }) => records)), sum(windows.map(({ recordsMax }) => recordsMax))];
  const resent = sum(windows.map((window) => window.resent));
  const texts = sum(seen.map(({ textsOmitted }) => textsOmitted));
  const isFull = windows.some(({ records, recordsMax }) => recordsMax !== undefined && records >= recordsMax);
  const lines = [
    `${count(held)} records in the replay window (limit ${count(limit)}), queued until it has flushed them; ${count(resent)} resent after restarts.`,
    ...(isFull ? ['The replay window is full, which slows writes. Raise `replication.replayRecordsMax`.'] : []),
    ...(texts > 0 ? [`${count(texts)} text values omitted, because it stores only numbers.`] : []),
    ...(seen.some(({ rewrites }) => rewrites === 'keeps-both')
      ? ['It counts resent readings twice. Start it with -dedup.minScrapeInterval=1ms.']
      : []),
    ...new Set(seen.flatMap(({ warnings }) => warnings ?? [])),
  ];
  return [`${name}:`, ...lines.map((line) => `  ${line}`)];
}

function faultLine({ name, fault }: StoreStatus): string[] {
  if (fault === undefined) return [];
  // The status schema allows any text as a code.
  const remedy = Object.hasOwn(ERROR_CODES, fault.code) ? fullRemedyOf(fault.code as ErrorCode) : '';
  return [`${name} is down (${fault.code}): ${fault.reason} ${remedy}`.trimEnd()];
}

export function repairLines(gateways: readonly Pick<GatewayStatus, 'repairs'>[]): string[] {
  return gateways
    .flatMap(({ repairs }) => repairs ?? [])
    .filter(({ state, copied }) => state !== 'done' || copied > 0)
    .map(({ from, to, state, compared, differed, copied, atMs, reason }) => {
      const found = `${count(differed)} of ${count(compared)} windows differed, ${count(copied)} points copied`;
      const now =
        state === 'compares' && atMs !== undefined
          ? `; comparing, back to ${new Date(atMs).toISOString().slice(0, 10)}`
          : state === 'failed'
            ? `; stopped: ${reason}`
            : '';
      return `Repair   ${from} → ${to}: ${found}${now}`;
    });
}
