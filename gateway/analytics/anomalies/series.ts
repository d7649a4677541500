import { interned } from '../../../core/base/structures/index.ts';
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

interface Series extends Forecast {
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

const SERIES_PER_DEVICE_MAX = 256;
const unpacked: Series = { level: Number.NaN, scale: Number.NaN, count: Number.NaN, alert: undefined };

/** The anomaly detection state of a device's metrics. One packed array takes a third of the memory of an object per metric. */
export class DeviceSeries {
  #metrics: readonly string[] = [];
  /** Three numbers per metric, as in `Forecast`: the predicted value, the standard deviation of its errors, and the warm-up count. */
  #forecasts: number[] = [];
  #alerts: (OpenAlert | undefined)[] | undefined;

  /**
   * Adds a value to the metric's forecast, and returns an event if an anomaly starts or ends. `scaleMin` is the noise floor: the smallest
   * standard deviation to assume, in the metric's unit.
   */
  note(metric: string, scaleMin: number, value: number, tsMs: number): SeriesEvent | undefined {
    const slot = this.#metrics.indexOf(metric);
    if (slot < 0) {
      if (this.#metrics.length >= SERIES_PER_DEVICE_MAX) return undefined;
      this.#metrics = interned(this.#metrics.concat([metric]));
      this.#forecasts = this.#forecasts.concat([value, 0, 1]);
      return undefined;
    }
    const series = this.#unpack(slot);
    const event = step(series, scaleMin, value, tsMs);
    this.#forecasts[3 * slot] = series.level;
    this.#forecasts[3 * slot + 1] = series.scale;
    this.#forecasts[3 * slot + 2] = series.count;
    if (event === undefined) return undefined;
    this.#alerts ??= [];
    this.#alerts[slot] = series.alert;
    return event;
  }

  anomalyOf(wanted?: string): { metric: string; value: number } | 'normal' | undefined {
    let verdict: 'normal' | undefined;
    for (const [slot, metric] of this.#metrics.entries()) {
      if (wanted !== undefined && metric !== wanted) continue;
      const series = this.#unpack(slot);
      if (series.alert !== undefined) return { metric, value: series.alert.last.value };
      if (isWarm(series)) verdict = 'normal';
    }
    return verdict;
  }

  /** Unpacks a series into a shared object, which the next call overwrites. */
  #unpack(slot: number): Series {
    unpacked.level = this.#forecasts[3 * slot] as number;
    unpacked.scale = this.#forecasts[3 * slot + 1] as number;
    unpacked.count = this.#forecasts[3 * slot + 2] as number;
    unpacked.alert = this.#alerts?.[slot];
    return unpacked;
  }
}

/**
 * Processes a value, and returns an event when an alert opens or ends. Learning pauses during an alert, so that the anomaly does
 * not skew the forecast.
 */
function step(series: Series, scaleMin: number, value: number, tsMs: number): SeriesEvent | undefined {
  const { level: expected, alert } = series;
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
