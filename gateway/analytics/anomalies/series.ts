import { type Forecast, isWarm, learn } from './forecast.ts';

/**
 * Deviations from the forecast, in scales, at which an alert begins, and below which a value is usual again. Far apart from what
 * chance does (a normal value is beyond 12 never): values of real sensors have heavy tails.
 */
const OPEN_DEVIATIONS = 12;
const USUAL_DEVIATIONS = 6;
/** So many usual values in a row end an alert. */
const USUAL_VALUES = 12;
/** After so many values what was unusual is how things are now. */
const ALERT_VALUES_MAX = 240;

/** One metric of one device. */
export interface Series extends Forecast {
  readonly metric: string;
  /** The noise floor, in the metric's unit. */
  readonly scaleMin: number;
  alert: OpenAlert | undefined;
}

interface OpenAlert {
  fromMs: number;
  /** The last unusual value, and its stamp. */
  last: Unusual;
  values: number;
  usualValues: number;
}

interface Unusual {
  tsMs: number;
  value: number;
  expected: number;
  deviations: number;
}

export interface SeriesEvent extends Unusual {
  state: 'open' | 'over';
  fromMs: number;
}

export function startSeries(metric: string, value: number, scaleMin: number): Series {
  return { level: value, scale: 0, count: 1, metric, scaleMin, alert: undefined };
}

/**
 * Takes the next value of a series. Says when an alert begins, and when it is over. While one holds nothing is learnt, so that
 * what is unusual does not become usual by lasting.
 */
export function step(series: Series, value: number, tsMs: number): SeriesEvent | undefined {
  const { level: expected, scaleMin, alert } = series;
  const deviations = Math.abs(value - expected) / Math.max(series.scale, scaleMin);
  if (alert === undefined) {
    if (!isWarm(series) || deviations < OPEN_DEVIATIONS) {
      learn(series, value, scaleMin);
      return undefined;
    }
    const last = { tsMs, value, expected, deviations };
    series.alert = { fromMs: tsMs, last, values: 1, usualValues: 0 };
    return { state: 'open', fromMs: tsMs, ...last };
  }
  alert.values++;
  if (deviations < USUAL_DEVIATIONS) {
    alert.usualValues++;
  } else {
    alert.usualValues = 0;
    alert.last = { tsMs, value, expected, deviations };
  }
  if (alert.usualValues < USUAL_VALUES && alert.values < ALERT_VALUES_MAX) return undefined;
  series.alert = undefined;
  series.level = value;
  return { state: 'over', fromMs: alert.fromMs, ...alert.last };
}
