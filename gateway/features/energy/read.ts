import {
  AGGREGATE_COLUMNS,
  ALL_TIME,
  clipped,
  type ExportSite,
  exportEvents,
  historyStartMs,
  lastCountedMs,
  type Meter,
  meterMeaningOf,
  unitFactor,
} from '../../../core/history/index.ts';
import { DAY_MS } from '../../../core/time/index.ts';
import { type Figure, SLACK_MS, total } from './figures.ts';
import type { Window } from './windows.ts';

/** A meter is up to date if it has reported within this share of the period so far. */
const LAG_SHARE = 0.02;

type Row = Record<'consumption' | 'import' | 'export' | 'cost' | 'standing' | 'credit', number | null> &
  Record<'note' | 'currency', string>;

export interface Reading extends Meter {
  figure: Figure;
  /** The exported energy. Set only for a grid meter that counts in both directions (a net meter). */
  exported?: Figure | undefined;
  rows: Row[];
}

/**
 * Reads one meter's consumption in `unit`. It uses the data export code, as the meter's chart does, so that the two agree. Rejects with the
 * store's error.
 */
export async function readMeter(site: ExportSite, meter: Meter, window: Window, unit: string): Promise<Reading> {
  const [{ device, metric, role }, { fromMs, untilMs, startsMs, bars }] = [meter, window];
  const own = meterMeaningOf(metric, site.describe(device, metric));
  const factor = unitFactor(own.unit, unit);
  let countedMs: number | undefined;
  const stored: ExportSite['stored'] = async (...asked) => {
    const found = await site.stored?.(...asked);
    countedMs = found && lastCountedMs(found);
    return found;
  };
  const byStart = await rowsOf({ ...site, stored }, meter, window);
  const rows = [...byStart.values()];
  const isWhole = (row?: Row): boolean => row?.note.includes('partial') === false;
  const firstAfter = (fromMs: number) => historyStartMs(site.source, { device, field: metric, ...ALL_TIME, fromMs });
  const firstMs = isWhole(byStart.get(fromMs))
    ? fromMs
    : Math.max(fromMs, (rows[0] && (await firstAfter(ALL_TIME.fromMs))) ?? Number.POSITIVE_INFINITY);
  const lagMs = Math.min(DAY_MS, Math.max(SLACK_MS, LAG_SHARE * (untilMs - fromMs)));
  const late = { ...ALL_TIME, device, fields: [metric], fromMs: Math.floor(Math.min(untilMs, site.nowMs - lagMs)) };
  const isRecent = async (): Promise<boolean> =>
    Number(countedMs) >= late.fromMs ||
    ((await site.source.firstMs(late)) ?? (await firstAfter(late.fromMs))) !== undefined;
  const reachesEnd = isWhole(byStart.get(bars.at(untilMs - 1).fromMs)) || (rows.length > 0 && (await isRecent()));
  const notes = new Set(
    rows.flatMap(({ note }) => note.split(' ')).filter((note) => !/^$|partial|price|cost/.test(note)),
  );
  if (!factor) notes.add('wrong-unit');
  const isUsable = factor > 0 && rows.every(({ consumption }) => consumption !== null);
  const wholeFromMs = isUsable && reachesEnd && !notes.has('gap') ? firstMs : Number.POSITIVE_INFINITY;
  if (wholeFromMs > fromMs + SLACK_MS) notes.add('partial');
  const figureOf = (column: 'consumption' | 'import' | 'export'): Figure => {
    const bars = startsMs.map((ms) => {
      const row = byStart.get(ms);
      // A row alone does not prove that there were readings, since a standing charge also creates rows for times without any.
      return isUsable && row && ((reachesEnd && ms >= firstMs) || isWhole(row) || row.consumption)
        ? Number(row[column]) * factor
        : null;
    });
    return { amount: total(bars), bars, notes: [...notes], firstMs, wholeFromMs };
  };
  if (own.kind !== 'net' || !['grid', 'export'].includes(role))
    return { ...meter, rows, figure: figureOf('consumption') };
  return { ...meter, rows, figure: figureOf('import'), exported: role === 'grid' ? figureOf('export') : undefined };
}

async function rowsOf(site: ExportSite, { device, metric }: Meter, { fromMs, untilMs, every, bars }: Window) {
  const rows = new Map<number, Row>();
  const cost = site.prices !== undefined;
  const request = { device: [device], metric: [metric], from: `${fromMs}`, to: `${untilMs}`, every, counter: true };
  const cut = {
    ...bars,
    at: (ms: number) => clipped(bars.at(ms), { ...ALL_TIME, toMs: ms < untilMs ? untilMs : ALL_TIME.toMs }),
  };
  const events = exportEvents(
    { ...request, cost, itemize: cost, approximate: every === '1mo' },
    // Overrides `fields` with the known metric, so that the export does not search the device's history for it.
    {
      ...site,
      source: { ...site.source, fields: async () => new Map([[metric, true]]) },
      periods: untilMs < site.nowMs ? cut : bars,
    },
  );
  let columns: string[] = [];
  for await (const event of fromMs < untilMs ? events : []) {
    if (event.type === 'start') columns = [...AGGREGATE_COLUMNS, ...(event.extra ?? [])];
    for (const [timeMs, ...cells] of event.type === 'rows' ? event.rows : [])
      rows.set(timeMs, Object.fromEntries(columns.map((name, at) => [name, cells[at]])) as Row);
  }
  return rows;
}
