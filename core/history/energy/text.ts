/* The words for an energy balance, on the Energy page and on the command line. This file must run in a browser. */
import { DAY_MS } from '../../base/time/units.ts';
import type { Charge } from '../costs/prices.ts';
import type { MeterKey } from '../meters.ts';

export const LINE_LABELS = {
  used: 'Used',
  metered: 'Total of the meters',
  grid: 'From the grid',
  solar: 'Solar',
  export: 'Exported',
  charge: 'Into the battery',
  discharge: 'From the battery',
  rest: 'Unmetered rest',
};

/** The text that the user sees for each quality flag of a period's consumption. */
export const NOTES: Record<string, string> = {
  partial: 'not complete',
  estimated: 'partly estimated',
  gap: 'readings are missing',
  reset: 'the meter restarted from 0',
  rollover: 'the meter rolled over',
  outage: 'a meter outage was bridged',
  glitch: 'wrong readings were skipped',
  jitter: 'small falls were ignored',
  jump: 'a jump was not counted',
  steep: 'includes an unusually large step',
  doubtful: 'doubtful, as this may not be a meter reading',
  'old-scale': 'counted with an earlier scale',
  'cost-estimated': 'the split between rates is estimated',
  'no-price': 'a price is missing for some or all of this time',
  'no-credit': 'some or all export is not credited',
  'no-main-meter': 'the standing charge needs a main meter',
  'other-meter': 'the price names a meter that is not a main or export meter here',
  'unknown-kind':
    "the readings do not rise like a meter's; if each is the use in an interval, set that as the metric's kind",
  'wrong-unit': "a meter's unit is unknown or does not fit",
  'includes-export': "wrong, as the meter's total includes its export: give the role to its import instead",
  'unmetered-source': 'what generates the export has no meter',
  'no-export-meter': 'too high if any solar power is exported',
  'runs-backwards': 'an export meter also ran backwards, which is not counted',
  'two-way-export':
    'the export meter runs both ways: if it measures the import too, make it the only grid meter, with a scale of -1',
  negative: 'a power is negative: if its clamp is reversed, set its scale to -1',
  'counted-twice': "a device's power and its energy both have a role, so it may be counted twice",
  retired: 'a meter was taken out',
  'not-retired': 'a meter that is marked as taken out has later readings, which still count',
  'late-start': 'a meter counts only from its first reading',
  'one-way-battery': 'the battery is metered in only one direction',
};

export const inWords = (notes: string[]): string => notes.map((note) => NOTES[note] ?? note).join('; ');

/** Explains a negative rest. */
export const excessText = (amount: string): string =>
  `The submeters count ${amount} more than their supply. Is one of them behind another?`;

export const retiredText = (date?: string): string => (date ? `, taken out on ${date}` : '');

/** A time between two local midnights, such as "31 days". */
export const daysText = (ms: number): string => (ms < 1.5 * DAY_MS ? '1 day' : `${Math.round(ms / DAY_MS)} days`);

export const moneyText = (amount: number, currency: string, maximumFractionDigits?: number): string =>
  amount.toLocaleString('en', { style: 'currency', currency, maximumFractionDigits });

/** A line of a bill, such as "Main meter", "180 kWh at €0.30" and "€54.00". */
export function chargeCells(line: Charge & MeterKey, nameOf: (meter: MeterKey) => string): [string, string, string] {
  const { kind, amount, per, price, cost, currency } = line;
  const [count, total] = [amount.toLocaleString('en'), moneyText(cost, currency)];
  const rate = price === null ? 'market prices' : moneyText(price, currency, 6);
  if (kind === 'standing') return ['Standing charge', `${daysText(amount * DAY_MS)} at ${rate} a ${per}`, total];
  return [`${kind === 'credit' ? 'Credit for ' : ''}${nameOf(line)}`, `${count} ${per} at ${rate}`, total];
}
