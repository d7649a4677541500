import { costText } from '../costs/prices.ts';
import { minuteAt } from './calendar.ts';
import type { MeterDay, MeterSection } from './types.ts';

const money = (days: MeterDay[], part: 'cost' | 'standing' | 'credit'): string =>
  costText(days.map(({ bill }) => [bill?.[part] ?? null, bill?.currency ?? null, null])) ?? 'unknown';
const sum = (days: MeterDay[], part: 'amount' | 'exported'): string =>
  days.some(({ amount }) => amount === null)
    ? 'unknown'
    : String(Number(days.reduce((all, day) => all + (day[part] ?? 0), 0).toFixed(3)));

/** The columns of a meter's table, as pairs of a heading and a function that formats the total of the given days. */
function figuresOf({ days, unit }: MeterSection, isItemized = false) {
  const [isNet, suffix] = [days.some(({ exported }) => exported !== undefined), unit && ` (${unit})`];
  const figures = new Map([[(isNet ? 'Import' : 'Consumption') + suffix, (some: MeterDay[]) => sum(some, 'amount')]]);
  if (isNet) figures.set(`Export${suffix}`, (some) => sum(some, 'exported'));
  if (isItemized && days.some(({ bill }) => bill?.standing))
    figures.set('Standing charge', (some) => money(some, 'standing'));
  if (isItemized && days.some(({ bill }) => bill?.credit)) figures.set('Credit', (some) => money(some, 'credit'));
  if (days.some(({ bill }) => bill)) figures.set('Total cost', (some) => money(some, 'cost'));
  return [...figures];
}

export function meterFindings(meter: MeterSection): string {
  const { days } = meter;
  if (days.length === 0) return 'There are no readings, so the consumption is unknown.';
  const found = figuresOf(meter, true).map(([name, text]) => `${name}: ${text(days)}.`);
  const unpriced = days.filter(({ notes }) => notes.includes('no-price')).length;
  if (unpriced > 0) found.push(`A price is missing on ${unpriced} of ${days.length} days.`);
  if (days.some(({ notes }) => notes.includes('partial'))) found.push('The readings cover only a part of the month.');
  return found.join(' ');
}

export function meterTable(meter: MeterSection, timeZone: string): [headings: string[], rows: string[][]] {
  const figures = figuresOf(meter);
  const rows = meter.days.map((day) => [
    minuteAt(day.fromMs, timeZone).slice(0, 10),
    ...figures.map(([, text]) => text([day])),
    day.notes.join(', ').replaceAll('-', ' '),
  ]);
  return [['Day', ...figures.map(([name]) => name), 'Notes'], rows];
}
