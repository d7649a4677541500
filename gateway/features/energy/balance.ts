/*
 * The energy balance: used = grid + solar + discharge - export - charge. Each submeter is subtracted once, from its parent meter or from
 * the total used. The remainders are the consumption that no submeter measures.
 */

import { DAY_MS } from '../../../core/base/time/index.ts';
import {
  ancestorsOf,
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
import { type Figure, minus, SLACK_MS, sum, total } from './figures.ts';
import { type Reading, readMeter } from './read.ts';
import type { Window } from './windows.ts';

/** Limits on concurrent meter reads. They share store requests, but reading a year by quarter hours takes much memory. */
const READS_MAX = { quarters: 4, other: 16 };
/** How far the export may exceed its metered sources, since meters lag and round. */
const EXCESS = { factor: 1.1, kwh: 2 };
const FLOWS = ['grid', 'solar', 'export', 'charge', 'discharge'] as const;
type Flows = Record<(typeof FLOWS)[number], Figure[]>;

const isFlow = ({ role }: Meter): boolean => FLOWS.some((flow) => flow === role);

/** Whether two meters of one device are added up, although their names do not give different channels, as `power_1` and `energy_2` do. */
function mayOverlap(one: Meter, other: Meter): boolean {
  if (one.device !== other.device || one.role !== other.role) return false;
  const [first, second] = [one, other].map(({ metric }) => /\d+/.exec(metric)?.[0]);
  const isNested = [one, other].some(({ parent, device }) => parent?.device === device);
  return !isNested && (!first || !second || first === second);
}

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
      const own = { ...site, prices: prices[0] && isPriced(meter) ? site.prices : undefined };
      readings.set(meter, await readMeter(own, meter, window, unitOf(meter), stored));
    };
    while (left.length > 0) await Promise.all(left.splice(0, readsMax).map(read));
  };
  await Promise.all([
    readAll(quarters, READS_MAX.quarters),
    readAll(other, READS_MAX.other, isYear ? site.storedDays : undefined),
  ]);
  const { powers = [], counters = [] } = Object.groupBy(readings.values(), ({ isPower }) =>
    isPower ? 'powers' : 'counters',
  );
  for (const power of powers)
    if (counters.some((other) => mayOverlap(power, other))) power.figure.notes.push('counted-twice');
  const sections = QUANTITIES.flatMap((quantity): Section | [] => {
    const own = meters.filter(({ role }) => (role === 'water' || role === 'gas' ? role : 'electricity') === quantity);
    if (own[0] === undefined) return [];
    const all = whileFitted(
      own.map((meter) => readings.get(meter) as Reading),
      window,
    );
    const ofSite = prices.filter((price) => price.quantity === quantity && !site.sees);
    const costs = costsOf(all.filter(isPriced), ofSite, exportersOf(all));
    const isUncredited = all.some(
      (meter) => meter.role === 'export' && isPriced(meter) && meter.startMs >= window.untilMs,
    );
    if (isUncredited && all.some(({ role, figure }) => role === 'solar' && figure.amount))
      costs.costNotes = [...new Set([...costs.costNotes, 'no-credit'])];
    if (!costs.costs[0] && all.some(({ figure }) => figure.notes.includes('runs-backwards')))
      costs.costNotes = ['two-way-export'];
    const missing = all
      .filter((each) => isFlow(each) && each.figure.notes.includes('partial'))
      .map(({ device, metric }) => ({ device, metric }));
    return { quantity, unit: unitOf(own[0]), lines: linesOf(all, site.sees !== undefined, window), missing, ...costs };
  });
  return { startsMs: window.startsMs, untilMs: window.untilMs, sections };
}

/**
 * A meter is zero before its first reading and after it was retired. That holds only while a main meter is fitted and none of its own
 * submeters is; otherwise its readings are missing.
 */
function whileFitted(all: Reading[], { startsMs, fromMs, untilMs }: Window): Reading[] {
  const grid = all.filter(({ role }) => role === 'grid');
  const mains = grid[0] ? grid : all.filter((meter) => !meter.parent && !isFlow(meter));
  const wholeFromMs = Math.min(...mains.map(({ startMs }) => startMs));
  return all.map((meter) => {
    const { role, startMs, endMs, figure, exported } = meter;
    const below = all.filter((each) => ancestorsOf(each, all).includes(meter));
    const outlasts = (other: Reading): boolean => other.endMs > Math.max(endMs, fromMs - 1);
    if (endMs < untilMs && (below.some(outlasts) || (mains[0] && !mains.some(outlasts)))) {
      const bars = startsMs.map((ms, at) => (ms < endMs || figure.bars[at] ? (figure.bars[at] ?? null) : null));
      const notes = [...new Set([...figure.notes, 'partial'])];
      return {
        ...meter,
        figure: { ...figure, amount: total(bars), bars, notes, wholeFromMs: Number.POSITIVE_INFINITY },
      };
    }
    const precedes = (other: Reading): boolean => other.startMs < Math.min(untilMs, startMs - SLACK_MS);
    const isLate =
      Number.isFinite(startMs) &&
      mains.some((main) => precedes(main) && main.endMs + DAY_MS + SLACK_MS >= Math.min(startMs, untilMs));
    if (!isLate || below.some(precedes) || (startMs < untilMs && !Number.isFinite(figure.wholeFromMs))) return meter;
    const padded = (own: Figure): Figure => {
      const bars = startsMs.map((ms, at) => own.bars[at] ?? (ms < Math.min(startMs, untilMs) ? 0 : null));
      const notes = own.notes.filter((note) => note !== 'partial');
      if (startMs < untilMs || role === 'grid' || !isFlow(meter)) notes.push('late-start');
      return { amount: total(bars), bars, notes, firstMs: Math.min(startMs, untilMs), wholeFromMs };
    };
    return { ...meter, figure: padded(figure), exported: exported && padded(exported) };
  });
}

/**
 * The meters whose export is added up. If every grid meter is a net meter, separate export meters would count the same energy twice, so
 * only one set is used: the net meters if one of them earns a credit, and otherwise the export meters.
 */
function exportersOf(all: Reading[]): Reading[] {
  const [grid, separate] = [all.filter(({ role }) => role === 'grid'), all.filter(({ role }) => role === 'export')];
  const net = grid.filter(({ exported }) => exported);
  // A clamp's phase that was never negative is a net meter too, if another phase was.
  const isNet = (meter: Reading): boolean =>
    net.some((one) => one === meter || (meter.isPower && one.device === meter.device));
  if (!grid.every(isNet) || separate.length === 0) return [...separate, ...net];
  return net.some(isCredited) ? net : separate;
}

const lineOf = (kind: Line['kind'], { amount, notes, bars }: Figure): Line => ({ kind, amount, notes, bars });

/**
 * Builds the rows of the balance for electricity, water or gas. A user who is limited to some devices (`isScoped`) gets no rows computed by
 * subtraction, since hidden meters would make them wrong.
 */
function linesOf(all: Reading[], isScoped: boolean, window: Window): Line[] {
  const ofRole = (role: string): Figure[] => all.flatMap((each) => (each.role === role ? each.figure : []));
  const [grid, solar] = [ofRole('grid'), ofRole('solar')];
  const exports = exportersOf(all).map(({ exported, figure }) => exported ?? figure);
  /** A battery's net meter gives both directions, unless its device has a meter for the other one. */
  const battery = (role: string, opposite: string): Figure[] => {
    const isAlone = ({ device }: Meter): boolean => !all.some((each) => each.role === role && each.device === device);
    return [
      ...ofRole(role),
      ...all.flatMap((each) => (each.role === opposite && isAlone(each) && each.exported) || []),
    ];
  };
  const flows = {
    grid,
    solar,
    export: exports,
    charge: battery('charge', 'discharge'),
    discharge: battery('discharge', 'charge'),
  };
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
  const sources = all.filter(({ role }) => ['solar', 'charge', 'discharge'].includes(role));
  const sourceEndMs = Math.max(...sources.map(({ endMs }) => endMs + DAY_MS));
  const used = grid.length > 0 && !isScoped ? usedOf(flows, window, sourceEndMs) : undefined;
  return [
    ...(used ? [lineOf('used', used)] : []),
    ...(grid.length === 0 && below()[0] ? [lineOf('metered', sum(below().map(counted)))] : []),
    ...FLOWS.flatMap((kind) => (flows[kind][0] ? lineOf(kind, sum(flows[kind])) : [])),
    ...listed(below(), used, 0),
  ];
}

function usedOf(flows: Flows, { startsMs, untilMs }: Window, sourceEndMs: number): Figure {
  const [{ grid, solar, charge, discharge }, terms] = [flows, Object.values(flows).flat()];
  const [inflow, outflow] = [sum([...grid, ...solar, ...discharge]), sum([...flows.export, ...charge])];
  const used = { ...sum(terms), bars: [], amount: total([inflow.amount, -Number(outflow.amount)]) };
  if (terms.some(({ amount }) => amount === null)) return { ...used, amount: null };
  const [sources, exported] = [sum([...solar, ...discharge]), sum(flows.export)];
  const isExcess = Number(exported.amount) > EXCESS.factor * Number(sources.amount) + EXCESS.kwh;
  const isUnexplained = (amount: number | null, at: number): boolean =>
    Number(amount) > 0 &&
    (Math.min(startsMs[at + 1] ?? untilMs, untilMs) <= sources.firstMs || Number(startsMs[at]) >= sourceEndMs);
  if (Number(used.amount) < 0 || isExcess || exported.bars.some(isUnexplained))
    return {
      ...used,
      amount: null,
      notes: used.notes.includes('partial') && solar[0] ? used.notes : ['unmetered-source'],
    };
  const hasBegun = (figures: Figure[]): boolean => sum(figures).firstMs < untilMs;
  if (hasBegun(solar) && !hasBegun(flows.export)) used.notes.push('no-export-meter');
  if (hasBegun(charge) !== hasBegun(discharge)) used.notes.push('one-way-battery');
  return used;
}
