/* Used = grid + solar - export. Each meter is subtracted once, from its parent or from what was used, and that leaves the rests. */

import {
  type ExportSite,
  type Meter,
  meaningOf,
  meterId,
  QUANTITIES,
  ROLE_UNITS,
  unitFactor,
} from '../../../core/history/index.ts';
import type { Balance, Line, Section } from '../../../core/operations/energy.ts';
import { costsOf, isBilled, pricesIn } from './costs.ts';
import { type Figure, minus, sum, total } from './figures.ts';
import { type Reading, readMeter } from './read.ts';
import type { Window } from './windows.ts';

/** Each read may hold a year of quarter hours. */
const READS_MAX = 4;

export interface EnergySite extends ExportSite {
  /** Like `stored`, but exact only for whole days, and for the last one. */
  storedDays?: ExportSite['stored'];
}

/** `meters` is a result of `treeOf`. */
export async function balanceOf(site: EnergySite, meters: Meter[], window: Window): Promise<Balance> {
  const sections: Section[] = [];
  const prices = pricesIn(site.prices ?? [], window, site.timeZone);
  const unpriced = { ...site, prices: undefined, stored: (window.every === '1mo' && site.storedDays) || site.stored };
  for (const quantity of QUANTITIES) {
    const own = meters.filter(({ role }) => (role === 'water' || role === 'gas' ? role : 'electricity') === quantity);
    const main = own.find(({ parent }) => !parent);
    if (main === undefined) continue;
    const [units, mainUnit] = [
      ROLE_UNITS[main.role],
      meaningOf(main.metric, site.describe(main.device, main.metric)).unit,
    ];
    const unit = units.find((each) => unitFactor(mainUnit, each)) ?? units[0];
    const isPriced = (meter: Meter): boolean => isBilled(meter, meters, prices);
    const read = (meter: Meter) => readMeter(prices[0] && isPriced(meter) ? site : unpriced, meter, window, unit);
    const all: Reading[] = [];
    while (own.length > 0) all.push(...(await Promise.all(own.splice(0, READS_MAX).map(read))));
    const lines = linesOf(all, site.sees !== undefined);
    const hasExport = lines.some(({ kind, amount }) => kind === 'export' && amount);
    const ofSite = prices.filter((price) => price.quantity === quantity && !site.sees);
    sections.push({ quantity, unit, lines, ...costsOf(all.filter(isPriced), ofSite, hasExport) });
  }
  return { startsMs: window.startsMs, untilMs: window.untilMs, sections };
}

const lineOf = (kind: Line['kind'], { amount, notes, bars }: Figure): Line => ({ kind, amount, notes, bars });

/** A user with a scope may not see every term of a difference, and so gets none. */
function linesOf(all: Reading[], isScoped: boolean): Line[] {
  const ofRole = (role: string): Figure[] => all.flatMap((each) => (each.role === role ? each.figure : []));
  const [grid, solar, separate] = [ofRole('grid'), ofRole('solar'), ofRole('export')];
  const falls = all.flatMap(({ exported }) => exported ?? []);
  // If every connection has a net meter, an export meter counts the same energy again.
  const exports = falls.length === grid.length && separate.length > 0 ? separate : [...separate, ...falls];
  const flows = { grid, solar, export: exports };
  const below = (above?: Meter): Reading[] =>
    all.filter(({ role, parent }) => !(role in flows) && (parent && meterId(parent)) === (above && meterId(above)));
  /** Submeters stand in for a meter that has missed more than they have. */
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
