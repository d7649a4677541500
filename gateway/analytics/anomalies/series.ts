import { type Forecast, isWarm, learn } from './forecast.ts';

/**
 * Distances from the forecast, in standard deviations, that open an alert and that count as normal again. They are high because
 * real sensor noise has heavy tails.
 */
const OPEN_DEVIATIONS = 12;
const USUAL_DEVIATIONS = 6;
/** Consecutive normal values that end an alert. */
const USUAL_VALUES = 12;
/** After an alert has lasted this many values, the anomaly is accepted as the new normal. */
const ALERT_VALUES_MAX = 240;

export interface Series extends Forecast {
  readonly metric: string;
  /** The noise floor, in the metric's unit. */
  readonly scaleMin: number;
  alert: OpenAlert | undefined;
}

interface OpenAlert {
  fromMs: number;
  /** The last anomalous value. */
  last: Anomaly;
  values: number;
  usualValues: number;
}

interface Anomaly {
  tsMs: number;
  value: number;
  expected: number;
  deviations: number;
}

export interface SeriesEvent extends Anomaly {
  state: 'open' | 'over';
  fromMs: number;
}

export function startSeries(metric: string, value: number, scaleMin: number): Series {
  return { level: value, scale: 0, count: 1, metric, scaleMin, alert: undefined };
}

/**
 * Processes a value, and returns an event when an alert opens or ends. Learning pauses during an alert, so that the anomaly does
 * not skew the forecast.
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
