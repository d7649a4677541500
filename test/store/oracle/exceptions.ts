import type { Answer } from './answers.ts';

/** A deliberate difference between the embedded store and influxd 1.6.7. */
export interface Exception {
  reason: string;
  applies(statement: string, influxd: Answer): boolean;
}

function repeatsStamp({ series = [] }: { series?: { values: unknown[][] }[] }): boolean {
  return series.some(({ values }) => new Set(values.map(([stamp]) => stamp)).size < values.length);
}

export const EXCEPTIONS: readonly Exception[] = [
  {
    reason:
      'A function without GROUP BY time over a subquery with it: influxd loses the windows that start before the range of ' +
      'the query around it, and what comes after them.',
    applies: (statement) =>
      /GROUP BY time\([^()]*\)[^()]*\)+ WHERE (?=[^()]*time)(?![^()]*GROUP BY time)/.test(statement),
  },
  {
    reason:
      'A subquery with several functions, by time and tags, where one of them lacks points: influxd mixes up its rows and ' +
      'gives the query around it one window twice.',
    applies: (statement, influxd) =>
      /FROM \(SELECT [^()]*\([^()]*\)[^()]*, .* GROUP BY time\([^()]*\), /.test(statement) && repeatsStamp(influxd),
  },
  {
    reason: 'top() and bottom() with LIMIT: influxd looks only at as many of the first points as LIMIT says.',
    applies: (statement) => /(top|bottom)\(\w+, \d+\).* LIMIT/.test(statement),
  },
  {
    reason: 'A function of a field in WHERE: influxd computes it without the field, and finds no row.',
    applies: (statement) => /WHERE [^()]*(abs|pow)\(/i.test(statement),
  },
  {
    reason:
      'integral() of a field of whole numbers: influxd cuts windows otherwise than for floats, and shows another time.',
    applies: (statement) => /integral\(.* FROM mem\b/.test(statement),
  },
  {
    reason: 'integral() of several series: influxd gives them, and the last window of each, in no order.',
    applies: (statement) => /integral\(.*( GROUP BY|FROM \/|FROM \w+,)/.test(statement),
  },
];
