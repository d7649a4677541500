import { count, oneLine, table } from '../../core/base/command/output.ts';
import { gapText, type MeshDelivery } from '../../core/protocol/index.ts';

const TERMS = ['stored', 'queued', 'duplicates', 'rejected', 'dropped'] as const;
const DEVICE_ROWS_MAX = 10;

/** received = stored + queued + duplicates + rejected + dropped */
export function deliveryLine(delivery: MeshDelivery | undefined): string {
  if (delivery === undefined) return "unknown: no gateway has reported the brokers' counts";
  const { counts, unknown, storedRetries } = delivery;
  return [
    `${count(counts.received)} received = ${TERMS.map((term) => `${count(counts[term])} ${term}`).join(' + ')}`,
    ...(counts.overwritten > 0 ? [`${count(counts.overwritten)} overwritten`] : []),
    ...(storedRetries > 0 ? [`up to ${count(storedRetries)} retries counted as stored`] : []),
    ...(unknown ? ['more unknown'] : []),
  ].join(' · ');
}

/** The brokers whose counts are unknown, and the gaps that await an operator. */
export function lossLines({ origins, gaps }: MeshDelivery): string[] {
  const unknown = origins
    .filter(({ state }) => state !== 'up')
    .flatMap(({ broker, state, recovered, counts }) => {
      const what = `${broker} ${state === 'lost' ? 'lost a journal' : 'is unreachable'}`;
      if (recovered === undefined) return `Unknown  ${what}; the totals have its last known counts`;
      if (!recovered) return `Unknown  ${what}; it may have acknowledged readings that no reachable copy has`;
      return state === 'lost' && counts.queued === 0 ? [] : `Copy     ${what}; a copy has all its readings`;
    });
  return [
    ...new Set(unknown),
    ...gaps.filter(({ acknowledged }) => !acknowledged).map((gap) => `Gap      ${oneLine(gapText(gap), 400)}`),
  ];
}

/** The devices with readings that are not in the store. Harmless retries come last. */
export function deviceLines({ devices }: MeshDelivery): string[] {
  if (devices.length === 0) return [];
  const rows = devices
    .toSorted((one, other) => Number(one.outcome === 'duplicates') - Number(other.outcome === 'duplicates'))
    .slice(0, DEVICE_ROWS_MAX)
    .map((row) => [
      oneLine(`${row.site}/${row.device}`),
      row.outcome,
      count(row.count),
      oneLine(`${row.code}: ${row.reason}`),
    ]);
  const more = devices.length - rows.length;
  return [
    table(['DEVICE', 'OUTCOME', 'READINGS', 'REASON'], rows),
    ...(more > 0 ? [`… and ${count(more)} more; --json lists them.`] : []),
    '',
  ];
}
