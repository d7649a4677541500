/*
 * The energy balance: used = grid + solar - export. Each meter is subtracted once, from its parent meter or from the total used. The
 * remainders are the consumption that no submeter measures.
 */

import {
  type ExportSite,
  type Meter,
  meterId,
  meterMeaningOf,
  QUANTITIES,
  ROLE_UNITS,
  unitFactor,
} from '../../../core/history/index.ts';
import type { Balance, Line, Section } from '../../../core/operations/energy.ts';
import { costsOf, isBilled, isCredited, isTimed, pricesIn } from './costs.ts';
import { type Figure, minus, sum, total } from './figures.ts';
import { type Reading, readMeter } from './read.ts';
import type { Window } from './windows.ts';

/** Limits on concurrent meter reads. They share store requests, but reading a year by quarter hours takes much memory. */
const READS_MAX = { quarters: 4, other: 16 };

export interface EnergySite extends ExportSite {
  /**
   * A faster way to read stored consumption than `stored`. It is exact for whole days, but for part of a day only on the range's last day.
   */
  storedDays?: ExportSite['stored'];
}

/** Computes the balance of electricity, water and gas for a time window. `meters` must come from `treeOf`. */
export async function balanceOf(site: EnergySite, meters: Meter[], window: Window): Promise<Balance> {
  const prices = pricesIn(site.prices ?? [], window, site.timeZone);
  const ownUnit = ({ device, metric }: Meter): string => meterMeaningOf(metric, site.describe(device, metric)).unit;
  const unitOf = (meter: Meter): string => {
    const main = meters.find(({ role, parent }) => role === meter.role && !parent) ?? meter;
    return ROLE_UNITS[main.role].find((each) => unitFactor(ownUnit(main), each)) ?? ROLE_UNITS[main.role][0];
  };
  const isPriced = (meter: Meter): boolean => isBilled(meter, meters, prices);
  const isYear = window.every === '1mo';
  const { quarters = [], other = [] } = Object.groupBy(meters, (meter) =>
    isYear && isPriced(meter) && isTimed({ ...meter, unit: ownUnit(meter) }, site.prices ?? []) ? 'quarters' : 'other',
  );
  const readings = new Map<Meter, Reading>();
  const readAll = async (left: Meter[], readsMax: number, stored = site.stored): Promise<void> => {
    const read = async (meter: Meter) => {
      const own = { ...site, stored, prices: prices[0] && isPriced(meter) ? site.prices : undefined };
      readings.set(meter, await readMeter(own, meter, window, unitOf(meter)));
    };
    while (left.length > 0) await Promise.all(left.splice(0, readsMax).map(read));
  };
  await Promise.all([
    readAll(quarters, READS_MAX.quarters),
    readAll(other, READS_MAX.other, isYear ? site.storedDays : undefined),
  ]);
  const sections = QUANTITIES.flatMap((quantity): Section | [] => {
    const own = meters.filter(({ role }) => (role === 'water' || role === 'gas' ? role : 'electricity') === quantity);
    if (own[0] === undefined) return [];
    const all = own.map((meter) => readings.get(meter) as Reading);
    const ofSite = prices.filter((price) => price.quantity === quantity && !site.sees);
    const costs = costsOf(all.filter(isPriced), ofSite, exportersOf(all));
    return { quantity, unit: unitOf(own[0]), lines: linesOf(all, site.sees !== undefined), ...costs };
  });
  return { startsMs: window.startsMs, untilMs: window.untilMs, sections };
}

/**
 * The meters whose export is added up. If every grid meter is a net meter, separate export meters would count the same energy twice, so
 * only one set is used: the net meters if one of them earns a credit, and otherwise the export meters.
 */
function exportersOf(all: Reading[]): Reading[] {
  const [grid, separate] = [all.filter(({ role }) => role === 'grid'), all.filter(({ role }) => role === 'export')];
  const net = grid.filter(({ exported }) => exported);
  if (net.length < grid.length || separate.length === 0) return [...separate, ...net];
  return net.some(isCredited) ? net : separate;
}

const lineOf = (kind: Line['kind'], { amount, notes, bars }: Figure): Line => ({ kind, amount, notes, bars });

/**
 * Builds the rows of the balance for electricity, water or gas. A user who is limited to some devices (`isScoped`) gets no rows computed by
 * subtraction, since hidden meters would make them wrong.
 */
function linesOf(all: Reading[], isScoped: boolean): Line[] {
  const ofRole = (role: string): Figure[] => all.flatMap((each) => (each.role === role ? each.figure : []));
  const [grid, solar] = [ofRole('grid'), ofRole('solar')];
  const exports = exportersOf(all).map(({ exported, figure }) => exported ?? figure);
  const flows = { grid, solar, export: exports };
  const below = (above?: Meter): Reading[] =>
    all.filter(({ role, parent }) => !(role in flows) && (parent && meterId(parent)) === (above && meterId(above)));
  /** A meter's consumption. If it has missing readings and its submeters add up to more, their sum is used instead. */
  const counted = (meter: Reading): Figure => {
    const [{ figure }, parts] = [meter, sum(below(meter).map(counted))];
    const isBehind = figure.notes.includes('partial') && Number(parts.amount) > Number(figure.amount);
    return isBehind ? { ...sum([figure, parts]), amount: parts.amount, bars: parts.bars } : figure;
  };
  const listed = (meters: Reading[], whole: Figure | undefined, depth: number): Line[] => [
    ...meters
      .toSorted((a, b) => Number(counted(b).amount) - Number(counted(a).amount))
      .flatMap((meter) => [
        { ...lineOf('meter', meter.figure), bars: [], device: meter.device, metric: meter.metric, depth },
        ...listed(below(meter), meter.figure, depth + 1),
      ]),
    ...(whole && meters[0] && !isScoped
      ? [{ ...lineOf('rest', minus(whole, meters.map(counted))), ...meters[0].parent, depth }]
      : []),
  ];
  const used = grid.length > 0 && !isScoped ? usedOf(grid, solar, exports) : undefined;
  return [
    ...(used ? [lineOf('used', used)] : []),
    ...(grid.length === 0 && below()[0] ? [lineOf('metered', sum(below().map(counted)))] : []),
    ...(['grid', 'solar', 'export'] as const).flatMap((kind) => (flows[kind][0] ? lineOf(kind, sum(flows[kind])) : [])),
    ...listed(below(), used, 0),
  ];
}

function usedOf(grid: Figure[], solar: Figure[], exports: Figure[]): Figure {
  const [terms, exported] = [[...grid, ...solar, ...exports], Number(sum(exports).amount)];
  const used = { ...sum(terms), bars: [], amount: total([sum([...grid, ...solar]).amount, -exported]) };
  if (terms.some(({ amount }) => amount === null)) return { ...used, amount: null };
  if (exported > 0 && (solar.length === 0 || Number(used.amount) < 0))
    return { ...used, amount: null, notes: ['unmetered-source'] };
  return solar.length > 0 && exports.length === 0 ? { ...used, notes: [...used.notes, 'no-export-meter'] } : used;
}
