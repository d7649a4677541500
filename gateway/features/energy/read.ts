import { DAY_MS, HOUR_MS } from '../../../core/base/time/index.ts';
import { STANDBY_KW } from '../../../core/history/consumption/power.ts';
import type { Charge } from '../../../core/history/costs/prices.ts';
import {
  AGGREGATE_COLUMNS,
  ALL_TIME,
  type ExportSite,
  exportEvents,
  historyStartMs,
  lastCountedMs,
  type Meter,
  meterMeaningOf,
  periodsOf,
  timeMsOf,
  unitFactor,
} from '../../../core/history/index.ts';
import { rollupField } from '../../../core/protocol/index.ts';
import { type Figure, SLACK_MS, total } from './figures.ts';
import { type Hour, isOnlyAtNight, NEAR_DAYS } from './night.ts';
import { splitAt, type Window } from './windows.ts';

/** A meter is up to date if it has reported within this share of the period so far. */
const LAG_SHARE = 0.02;
/** The most that an idle inverter draws, or that an idle clamp is off by. */
const IDLE_KW = 0.05;

type Row = Record<'consumption' | 'import' | 'export' | 'cost' | 'standing' | 'credit', number | null> &
  Record<'note' | 'currency', string>;

export interface Reading extends Meter {
  figure: Figure;
  /** What a net meter of the grid or of a battery counts backwards. */
  exported?: Figure | undefined;
  isPower: boolean;
  rows: Row[];
  charges: Charge[];
  /** The time of the meter's first reading ever, but at least the window's start. Infinity if it has none. */
  startMs: number;
  /** The start of the day on which it was retired. Infinity if it was not, or if it reported on a later day. */
  endMs: number;
}

/**
 * Reads one meter's consumption in `unit`. It uses the data export code, as the meter's chart does, so that the two agree. Rejects with the
 * store's error. `read` may be a faster `site.stored` that is exact only for the window's bars.
 */
export async function readMeter(
  site: ExportSite,
  meter: Meter,
  window: Window,
  unit: string,
  read = site.stored,
): Promise<Reading> {
  const [{ device, metric, role }, { fromMs, untilMs, startsMs, bars }] = [meter, window];
  const own = meterMeaningOf(metric, site.describe(device, metric));
  const [factor, isPower] = [unitFactor(own.unit, unit), Boolean(own.kwPerUnit)];
  let countedMs: number | undefined;
  const stored: ExportSite['stored'] = async (...asked) => {
    const found = await read?.(...asked);
    countedMs = found && lastCountedMs(found);
    return found;
  };
  const charges = new Map<string, Charge>();
  const onCharge = (charge: Charge): void => {
    const key = `${charge.kind} ${charge.price} ${charge.currency} ${charge.per}`;
    const { amount = 0, cost = 0 } = charges.get(key) ?? {};
    charges.set(key, { ...charge, amount: amount + charge.amount, cost: cost + charge.cost });
  };
  const billing = { ...site, stored, onCharge };
  const byStart = await rowsOf(billing, meter, window);
  const rows = [...byStart.values()];
  const isWhole = (row?: Row): boolean => row?.note.includes('partial') === false;
  const firstAfter = (fromMs: number) => historyStartMs(site.source, { device, field: metric, ...ALL_TIME, fromMs });
  const firstMs = isWhole(byStart.get(fromMs))
    ? fromMs
    : Math.max(fromMs, (await firstAfter(ALL_TIME.fromMs)) ?? Number.POSITIVE_INFINITY);
  const lastDay =
    meter.retired && periodsOf('1d', site.timeZone).at(timeMsOf('date', meter.retired, site.timeZone, site.nowMs));
  const endMs =
    lastDay && (await firstAfter(lastDay.toMs + 1)) === undefined ? lastDay.fromMs : Number.POSITIVE_INFINITY;
  const [dueMs, isGone] = [Math.min(untilMs, endMs), endMs <= fromMs];
  const lagMs = Math.min(DAY_MS, Math.max(SLACK_MS, LAG_SHARE * (untilMs - fromMs)));
  const late = { ...ALL_TIME, device, fields: [metric], fromMs: Math.floor(Math.min(dueMs, site.nowMs - lagMs)) };
  const isRecent = async (): Promise<boolean> =>
    Number(countedMs) >= late.fromMs ||
    ((await site.source.firstMs(late)) ?? (await firstAfter(late.fromMs))) !== undefined;
  let reachesEnd =
    isGone || isWhole(byStart.get(bars.at(untilMs - 1).fromMs)) || (rows.length > 0 && (await isRecent()));
  const notes = new Set(
    rows.flatMap(({ note }) => note.split(' ')).filter((note) => !/^$|partial|price|cost/.test(note)),
  );
  // Power has no consumption row for a period that lies wholly in a gap.
  const isSkipped = (ms: number): boolean =>
    isPower && ms >= firstMs && bars.at(ms).toMs <= late.fromMs && !isWhole(byStart.get(ms));
  if (reachesEnd && startsMs.some(isSkipped)) notes.add('gap');
  const isReversed = rows.some((row) => row.export);
  if (role === 'export' && isReversed) notes.add('runs-backwards');
  const meanKw = (Number(total(rows.map((row) => row.consumption))) * factor * HOUR_MS) / (untilMs - firstMs);
  const shouldRise = role === 'consumer' || role === 'solar' || (role === 'grid' && !rows.some((row) => row.import));
  if (isPower && shouldRise && meanKw < -IDLE_KW) notes.add('negative');
  const isBridged = notes.has('estimated') && (window.every !== '1mo' || isPower);
  const isBroken = isBridged || notes.has('gap');
  const doubtMs = Math.max(firstMs, isBroken ? fromMs : ([...byStart.keys()].at(-1) ?? fromMs));
  const mayBeNight = role === 'solar' && (isBroken || !reachesEnd);
  const mayBeHeld = isPower && isBridged && (role === 'solar' || role === 'grid');
  const hours = (mayBeNight || mayBeHeld) && doubtMs < dueMs ? await hoursOf(site, meter, doubtMs, dueMs, isPower) : [];
  const isAsleep = mayBeNight && hours.length > 0 && isOnlyAtNight(hours, 'gap');
  if (mayBeHeld && !isAsleep && hours.slice(24 * NEAR_DAYS).some(({ note }) => note.includes('held'))) {
    notes.add('gap');
    for (const [ms, row] of byStart) if (isHeld(row, bars.widthMs)) byStart.delete(ms);
  }
  if (isAsleep || isGone) notes.delete('gap');
  if (endMs >= fromMs && endMs < untilMs) notes.add('retired');
  if (lastDay && lastDay.toMs < Math.min(untilMs, endMs)) notes.add('not-retired');
  if (isAsleep && isBridged && isOnlyAtNight(hours, 'estimated')) notes.delete('estimated');
  reachesEnd ||= isAsleep;
  if (!factor) notes.add('wrong-unit');
  const isUsable = factor > 0 && rows.every(({ consumption }) => consumption !== null);
  const wholeFromMs = isUsable && reachesEnd && !notes.has('gap') ? firstMs : Number.POSITIVE_INFINITY;
  if (wholeFromMs > fromMs + SLACK_MS) notes.add('partial');
  const figureOf = (column: 'consumption' | 'import' | 'export'): Figure => {
    const bars = startsMs.map((ms) => {
      const row = byStart.get(ms);
      if (isUsable && (isAsleep || ms >= endMs) && !row && ms >= firstMs && ms < untilMs) return 0;
      // A row alone does not prove that there were readings, since a standing charge also creates rows for times without any.
      return isUsable && row && ((reachesEnd && ms >= firstMs && !isSkipped(ms)) || isWhole(row) || row.consumption)
        ? Number(row[column]) * factor
        : null;
    });
    return {
      amount: total(bars),
      bars,
      notes: [...notes],
      firstMs: rows[0] || isAsleep ? firstMs : Number.POSITIVE_INFINITY,
      wholeFromMs,
    };
  };
  const reading = {
    ...meter,
    isPower,
    rows,
    charges: [...charges.values()],
    startMs: firstMs,
    endMs,
  };
  if (own.kind !== 'net' || !['grid', 'export', 'charge', 'discharge'].includes(role))
    return { ...reading, figure: figureOf('consumption') };
  // A clamp that was never negative may be unable to detect export.
  const isOneWay = role === 'export' || (role === 'grid' && isPower && !isReversed);
  return { ...reading, figure: figureOf('import'), exported: isOneWay ? undefined : figureOf('export') };
}

/** Whether a silent power was taken to be switched off. That suits a plug, but not the grid, or solar panels in daylight. */
function isHeld(row: Row, widthMs: number): boolean {
  return row.note.includes('estimated') && Number(row.import) + Number(row.export) <= (STANDBY_KW * widthMs) / HOUR_MS;
}

/** A meter's hours from NEAR_DAYS before `sinceMs`. An hour without readings has the note `gap`, and also `held` if `isHeld`. */
async function hoursOf(
  site: ExportSite,
  meter: Meter,
  sinceMs: number,
  untilMs: number,
  isPower: boolean,
): Promise<Hour[]> {
  const bars = periodsOf('1h', 'UTC');
  const fromMs = bars.at(sinceMs).fromMs - NEAR_DAYS * DAY_MS;
  const window = { fromMs, toMs: untilMs, untilMs, every: '1h', bars, startsMs: [] };
  const rows = await rowsOf({ ...site, prices: undefined }, meter, window);
  // Rollups make a row `estimated` too, but they prove that the meter reported in that hour.
  const reported = new Set<number>();
  const counts = { device: meter.device, fields: [rollupField(meter.metric, 'count')], fromMs, toMs: untilMs };
  for await (const page of isPower && site.source.hasRollups ? site.source.rows({ ...counts, level: '1h' }) : [])
    for (const [timeMs, count] of page) if (count) reported.add(timeMs);
  return Array.from({ length: Math.ceil((untilMs - fromMs) / HOUR_MS) }, (_, at) => {
    const ms = fromMs + at * HOUR_MS;
    const row = rows.get(ms);
    const note = row && isPower && !reported.has(ms) && isHeld(row, HOUR_MS) ? 'gap held' : (row?.note ?? 'gap');
    const isDue = ms < site.nowMs - SLACK_MS;
    return { amount: row?.consumption ?? 0, note: isDue ? note : '' };
  });
}

async function rowsOf(site: ExportSite, { device, metric }: Meter, { fromMs, untilMs, every, bars }: Window) {
  const rows = new Map<number, Row>();
  const cost = site.prices !== undefined;
  const request = { device: [device], metric: [metric], from: `${fromMs}`, to: `${untilMs}`, every, counter: true };
  const events = exportEvents(
    { ...request, cost, itemize: cost, approximate: every === '1mo' },
    // Overrides `fields` with the known metric, so that the export does not search the device's history for it.
    {
      ...site,
      source: { ...site.source, fields: async () => new Map([[metric, true]]) },
      hasRole: () => true,
      periods: untilMs < site.nowMs ? splitAt(bars, untilMs) : bars,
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
