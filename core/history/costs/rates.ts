/* Decides when a time-of-use rate applies. The web console imports this file too, so it must run in a browser. */
import { WEEKDAYS } from '../../protocol/alerts/alert-selection.ts';

export const RATES_MAX = 24;
export type Weekday = (typeof WEEKDAYS)[number];

/** Applies from `from` up to `to`, which are HH:MM on the site's clock and may span midnight. Equal times mean all day. */
export interface Rate {
  from: string;
  to: string;
  amount: number;
  days?: Weekday[] | undefined;
  /** The first and last day on which the rate applies, as MM-DD. A season may span the new year. */
  season?: { from: string; to: string } | undefined;
}

export const isDuring = <Time>(time: Time, { from, to }: { from: Time; to: Time }): boolean =>
  from < to ? from <= time && time < to : from <= time || time < to;

/** Returns a string that sorts after `date` but before the next date, for use as an exclusive end. */
const after = (date: string): string => `${date}+`;

/** Whether a rate applies on this weekday and date. `date` is MM-DD. */
export const isOn = ({ days, season }: Pick<Rate, 'days' | 'season'>, day: Weekday, date: string): boolean =>
  days?.includes(day) !== false && (!season || isDuring(date, { from: season.from, to: after(season.to) }));

/** Returns an error message if rates overlap, or if a rate would never apply because an earlier one always matches first. */
export function faultOf(rates: readonly Rate[]): string | undefined {
  if (rates.length > RATES_MAX) return undefined;
  const clash = (a: Rate, b: Rate) => a !== b && daysText(a) === daysText(b) && a.from !== a.to && b.from !== b.to;
  if (rates.some((a) => rates.some((b) => clash(a, b) && isDuring(a.from, b)))) return 'must not overlap';
  const times = new Set(rates.flatMap(({ from, to }) => [from, to]));
  const dates = new Set(rates.flatMap(({ season }) => (season ? [season.from, after(season.to)] : '01-01')));
  const unused = new Set<Rate | undefined>(rates);
  for (const date of dates) {
    for (const own of WEEKDAYS.map((day) => rates.filter((rate) => isOn(rate, day, date))))
      for (const time of times) unused.delete(own.find((rate) => isDuring(time, rate)));
  }
  const [hidden] = unused;
  return hidden && `must have the exceptions first: ${rateText(hidden)} would never apply`;
}

function daysText({ days, season }: Rate): string {
  const names = WEEKDAYS.flatMap((day) => (days?.includes(day) ? day.replace(/./, (one) => one.toUpperCase()) : []));
  const week = days ? ` on ${names.join(', ').replace('Mon, Tue, Wed, Thu, Fri', 'Mon to Fri')}` : '';
  return week + (season ? `, ${dateText(season.from)} to ${dateText(season.to)}` : '');
}

export const MONTHS = 'Jan Feb Mar Apr May Jun Jul Aug Sep Oct Nov Dec'.split(' ');
const dateText = (date: string): string => `${Number(date.slice(3))} ${MONTHS[Number(date.slice(0, 2)) - 1]}`;

export const rateText = (rate: Rate): string =>
  `${rate.amount} ${rate.from === rate.to ? 'all day' : `from ${rate.from} to ${rate.to}`}${daysText(rate)}`;
