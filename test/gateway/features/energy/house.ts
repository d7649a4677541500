/* A house whose meters' readings are derived from hourly flows, and the balance that the Energy page would show for it. */

import { exportEvents, type Price, type Source } from '../../../../core/history/index.ts';
import type { Meter } from '../../../../core/history/meters.ts';
import { meterKeyOf } from '../../../../core/history/meters.ts';
import type { FieldRow, Scan } from '../../../../core/history/source.ts';
import { balanceOf } from '../../../../gateway/features/energy/balance.ts';
import { windowsBetween } from '../../../../gateway/features/energy/windows.ts';
import { withRoles } from '../../../../gateway/features/prices/supply.ts';

export const HOUR_MS = 3_600_000;
export const START_MS = Date.parse('2026-03-01');
const POWER_TIMES_MS = [0, 1, 2, 3, 4, 5].map((at) => at * 600_000);

export interface Spec extends Omit<Meter, 'device' | 'metric'> {
  /** The mean power in kW during an hour, counted from START_MS. */
  flow(hour: number): number;
  kind?: 'total' | 'net' | 'amount' | 'power';
  /** Whether the meter reports during an hour. */
  isOn?(hour: number): boolean;
  /** Whether a power reports 0 W once before each silence. */
  reportsOff?: boolean;
  /** Whether only hourly rollups of the readings are left. */
  isExpired?: boolean;
}

export const priceOf = (target: string, amount: number, more?: Partial<Price>): Price => ({
  ...(target === 'electricity' ? { quantity: target } : meterKeyOf(target)),
  from: '2026-01-01',
  amount,
  currency: 'EUR',
  per: 'kWh',
  rates: [],
  ...more,
});

function readingsOf({ flow, kind, isOn = () => true, reportsOff }: Spec, hours: number): [number, number][] {
  const readings = new Map<number, number>();
  for (let [hour, total] = [0, 5_000]; hour < hours; total += flow(hour++)) {
    const ms = START_MS + hour * HOUR_MS;
    if (!isOn(hour)) continue;
    if (kind === 'amount') readings.set(ms, flow(hour));
    else if (kind === 'power') for (const afterMs of POWER_TIMES_MS) readings.set(ms + afterMs, 1_000 * flow(hour));
    else readings.set(ms, total).set(ms + HOUR_MS, total + flow(hour));
    if (reportsOff) readings.set(ms + HOUR_MS, 0);
  }
  // A power reading counts only until the next one.
  if (kind === 'power' && readings.size > 0) readings.set(Math.max(...readings.keys()) + 600_000, 0);
  return [...readings];
}

function rollupsOf(readings: [number, number][], fields: readonly string[]): FieldRow[] {
  const hours = Map.groupBy(readings, ([ms]) => ms - (ms % HOUR_MS));
  return Array.from(hours, ([ms, own]) => {
    const values = own.map(([, value]) => value);
    const [min, max, sum] = [Math.min(...values), Math.max(...values), values.reduce((a, b) => a + b)];
    const parts = Object.entries({ min, max, sum, count: values.length, last: Number(values.at(-1)) });
    return [ms, ...fields.map((field) => parts.find(([part]) => field.endsWith(part))?.[1] ?? null)];
  });
}

/** The house after `hours`. `specs` is keyed by DEVICE:METRIC. */
export function houseOf(specs: Record<string, Spec>, hours: number, saved = [priceOf('electricity', 0.3)]) {
  const readings = new Map(Object.entries(specs).map(([id, spec]) => [id, readingsOf(spec, hours)]));
  const select = ({ device, fields, level, fromMs, toMs }: Scan): FieldRow[] => {
    const id = `${device}:${level ? fields[0]?.replace(/_[a-z]+$/, '') : fields[0]}`;
    if (level !== (specs[id]?.isExpired ? '1h' : undefined)) return [];
    const all = readings.get(id) ?? [];
    return (level ? rollupsOf(all, fields) : all).filter(([ms]) => ms >= fromMs && ms < toMs);
  };
  const meters = Object.entries(specs).map(([id, spec]) => ({ ...meterKeyOf(id), ...spec }));
  const source: Source = {
    hasRollups: meters.some(({ isExpired }) => isExpired),
    devices: async () => [...new Set(meters.map(({ device }) => device))],
    fields: async (name) => new Map(meters.filter(({ device }) => device === name).map(({ metric }) => [metric, true])),
    firstMs: async (scan) => select(scan)[0]?.[0],
    lastPositiveMs: async () => undefined,
    async *rows(scan) {
      yield select(scan);
    },
  };
  const site = {
    source,
    timeZone: 'UTC',
    nowMs: START_MS + hours * HOUR_MS,
    prices: withRoles(saved, meters),
    describe(device: string, metric: string) {
      const { kind = 'total' } = specs[`${device}:${metric}`] ?? {};
      return kind === 'power' ? { unit: 'W' } : { unit: 'kWh', kind };
    },
  };
  const msOf = (day: number): number => START_MS + day * 24 * HOUR_MS;
  return {
    async days(from: number, to = from + 1, sees?: (device: string) => boolean) {
      const [window] = windowsBetween({ fromMs: msOf(from), toMs: msOf(to) }, 'UTC', site.nowMs);
      const seen = meters.filter(({ device }) => sees?.(device) ?? true);
      const section = (await balanceOf({ ...site, sees }, seen, window)).sections[0]!;
      return { ...section, lines: Object.fromEntries(section.lines.map((line) => [line.kind, line])) };
    },
    /** The sum of all meters' costs in a download, which charts and monthly records read too. */
    async downloadedCost(from: number, to: number): Promise<number> {
      const request = {
        from: `${msOf(from)}`,
        to: `${msOf(to)}`,
        every: '1d',
        cost: true,
        counter: true,
        metric: meters.map(({ metric }) => metric),
      };
      const events = await Array.fromAsync(exportEvents(request, site));
      return events
        .flatMap((each) => (each.type === 'rows' ? each.rows : []))
        .reduce((sum, row) => sum + Number(row.at(-3)), 0);
    },
  };
}
