import { count, table } from '../../core/command/output.ts';
import { ERROR_CODES, type ErrorCode } from '../../core/errors/index.ts';
import type { GatewayStatus } from '../../core/protocol/index.ts';

type StoreStatus = NonNullable<GatewayStatus['stores']>[number];

const REWRITES = { overwrites: 'overwritten', 'keeps-both': 'COUNTED TWICE', unknown: 'unknown' };

/** The stores that the gateways copy to, each as all of them see it; undefined when they do not tell. */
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
  return [table(['STORE', 'STATE', 'BACKLOG', 'REJECTED', 'MISSED', 'DUPLICATE POINTS'], rows), ...faults].join('\n');
}

function faultLine({ name, fault }: StoreStatus): string[] {
  if (fault === undefined) return [];
  // A newer gateway may know more codes.
  const remedy = ERROR_CODES[fault.code as ErrorCode]?.remedy ?? '';
  return [`${name} is down (${fault.code}): ${fault.reason} ${remedy}`.trimEnd()];
}

/** What the leader found when it compared stores: a line for each two of which one lacked something, or that are being compared. */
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
