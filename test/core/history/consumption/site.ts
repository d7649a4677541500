import { type ExportRequest, type ExportSite, exportEvents, type Source } from '../../../../core/history/index.ts';
import type { FieldRow, Scan } from '../../../../core/history/source.ts';
import type { NumberKind } from '../../../../core/protocol/index.ts';
import { collect } from '../collect.ts';

export const HOUR_MS = 3_600_000;
export const DAY_MS = 24 * HOUR_MS;
export const START_MS = Date.parse('2026-03-02T00:00Z');
export type Reading = [timeMs: number, value: number, raw?: number];

export interface Options
  extends Partial<Pick<ExportSite, 'calibrations' | 'describe' | 'prices' | 'timeZone' | 'nowMs' | 'sees'>> {
  metric?: string | undefined;
  kind?: NumberKind | undefined;
  /** Only hour rollups are left. */
  isExpired?: boolean | undefined;
  request?: ExportRequest;
}

function sourceOf(readings: Reading[], metric: string, isExpired: boolean): Source {
  const hours = Map.groupBy(isExpired ? readings : [], ([timeMs]) => timeMs - (timeMs % HOUR_MS));
  const rollups = [...hours].map(([timeMs, group]): FieldRow => {
    const values = group.map(([, value]) => value);
    return [
      timeMs,
      Math.min(...values),
      Math.max(...values),
      values.reduce((sum, each) => sum + each),
      values.length,
      values.at(-1)!,
    ];
  });
  const plain = isExpired ? [] : readings.map(([timeMs, value]): FieldRow => [timeMs, value]);
  const raws = isExpired
    ? []
    : readings.filter((each) => each.length > 2).map(([timeMs, , raw]): FieldRow => [timeMs, raw!]);
  const select = ({ level, fields, fromMs, toMs }: Scan): FieldRow[] =>
    (level === '1h' ? rollups : level ? [] : fields[0] === metric ? plain : raws).filter(
      ([timeMs]) => timeMs >= fromMs && timeMs < toMs,
    );
  return {
    hasRollups: isExpired,
    devices: async () => ['meter'],
    fields: async () => new Map([[metric, true]]),
    firstMs: async (scan) => select(scan)[0]?.[0],
    lastPositiveMs: async (scan) => select(scan).findLast((row) => Number(row[2] ?? row[1]) > 0)?.[0],
    async *rows(scan) {
      for (const rows = select(scan); rows.length > 0;) yield rows.splice(0, 50);
    },
  };
}

/** What `lattice data consumption` gets for one device of a site, by default in UTC. */
export async function consumption(
  readings: Reading[],
  { metric = 'energy', kind, isExpired = false, request, ...rest }: Options = {},
) {
  const site = {
    source: sourceOf(readings, metric, isExpired),
    timeZone: 'UTC',
    nowMs: 0,
    ...rest,
    describe: rest.describe ?? (() => ({ kind })),
  };
  const events = await collect(exportEvents({ every: '1d', onlyCounters: true, ...request }, site));
  const days = events
    .flatMap((event) => (event.type === 'rows' ? event.rows : []))
    .map(([fromMs, , , , , , , amount, , note, imported, exported]) => ({
      day: (fromMs - START_MS) / DAY_MS,
      amount: amount as number | null,
      note: String(note),
      imported,
      exported,
    }));
  return {
    events,
    days,
    amounts: days.map(({ amount }) => amount),
    warning: events.flatMap((event) => (event.type === 'end' ? event.warnings : [])).join(),
  };
}
