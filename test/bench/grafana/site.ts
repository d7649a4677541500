import { outputOf } from '../../../core/clients/store-client/index.ts';
import { MEASUREMENTS, ROLLUP_BUCKET_MS, ROLLUP_LEVELS } from '../../../core/protocol/index.ts';
import { sensorPoints } from '../../../gateway/features/sensor-list/points.ts';
import { type Sensor, sensorsOf } from '../../../gateway/features/sensor-list/sensors.ts';
import { lineOf } from '../../dashboards/support/influxd.ts';
import { SITE } from '../../dashboards/support/mesh.ts';
import { brokerPoint, gatewayPoint } from '../../dashboards/support/points.ts';

export const HOUR_MS = 3_600_000;
export const DAY_MS = 24 * HOUR_MS;
const QUARTER_MS = HOUR_MS / 4;
const LIVE_STEP_MS = 10_000;

export interface Site {
  sensors: number;
  meters: number;
  /** The end of the history, on a whole hour. */
  endMs: number;
}

/** Line protocol by retention policy; '' is the default one. */
export type Lines = Record<'' | '1m' | '1h', string[]>;
type Metrics = Record<string, (atMs: number) => number>;

/** Yields a year of readings and health reports, one day at a time. They are an hour apart, and ten seconds apart in the final hour. */
export function* daysOf({ sensors, meters, endMs }: Site): Generator<Lines> {
  for (let dayMs = endMs - 365 * DAY_MS; dayMs < endMs; dayMs += DAY_MS) {
    const lines: Lines = { '': [], '1m': [], '1h': [] };
    const isLast = dayMs + DAY_MS === endMs;
    const listed: Sensor[] = [];
    const times: number[] = [];
    for (let atMs = dayMs; atMs < dayMs + DAY_MS; atMs += atMs < endMs - HOUR_MS ? HOUR_MS : LIVE_STEP_MS)
      times.push(atMs);
    for (let at = 0; at < sensors + meters; at++) {
      const isMeter = at >= sensors;
      const device = `${isMeter ? 'meter' : 'climate'}-${at}`;
      const tags = `device=${device},site=${SITE}`;
      const wave = (atMs: number): number => Math.round(50 * Math.sin(at + atMs / 1e7)) / 10;
      const metrics: Metrics = isMeter
        ? { energy: (atMs) => 8_000 + Math.round((atMs - endMs) / 7_200) / 1_000, power: (atMs) => 500 + wave(atMs) }
        : { temperature: (atMs) => 21 + wave(atMs), humidity: (atMs) => 50 - wave(atMs) };
      if (isLast) listed.push(...sensorsOf(device, undefined, undefined, Object.keys(metrics)));
      addReadings(lines, `${MEASUREMENTS.reading},${tags}`, metrics, times, isLast);
      for (let atMs = dayMs; isMeter && atMs < dayMs + DAY_MS; atMs += QUARTER_MS) {
        lines['1h'].push(`${MEASUREMENTS.consumption},${tags},metric=energy,unit=kWh amount=0.125 ${atMs}000000`);
      }
      lines[''].push(
        `${MEASUREMENTS.label},${tags},label=Room\\ ${at},location=Floor\\ ${at % 5} since=1 ${times.at(-1)}000000`,
      );
    }
    for (const atMs of times) {
      const step = (atMs - endMs + 365 * DAY_MS) / LIVE_STEP_MS;
      lines[''].push(lineOf(brokerPoint('node-1', atMs, step)), lineOf(gatewayPoint('node-1', atMs, step)));
    }
    if (isLast) lines[''].push(...sensorPoints(SITE, listed, endMs / 1_000 - 1, outputOf({})).map(lineOf));
    yield lines;
  }
}

/** A year of hourly readings alone, which is quick enough to write for thousands of devices. */
export function* readingsOf(devices: number, endMs: number): Generator<Partial<Lines>> {
  const fields = Array.from({ length: 101 }, (_, at) => `temperature=${(160 + at) / 10},humidity=${(550 - at) / 10}`);
  for (let dayMs = endMs - 365 * DAY_MS; dayMs < endMs; dayMs += DAY_MS) {
    const times = Array.from({ length: 24 }, (_, hour) => `${dayMs + hour * HOUR_MS}000000`);
    const linesOf = (at: number): string =>
      times
        .map(
          (time, hour) =>
            `${MEASUREMENTS.reading},device=climate-${at},site=${SITE} ${fields[(dayMs / HOUR_MS + hour + at) % fields.length]} ${time}`,
        )
        .join('\n');
    yield { '': Array.from({ length: devices }, (_, at) => linesOf(at)) };
  }
}

function addReadings(lines: Lines, key: string, metrics: Metrics, times: readonly number[], hasMinutes: boolean): void {
  const entries = Object.entries(metrics);
  for (const atMs of times)
    lines[''].push(`${key} ${entries.map(([name, at]) => `${name}=${at(atMs)}`)},tq="sync" ${atMs}000000`);
  for (const level of hasMinutes ? ROLLUP_LEVELS : (['1h'] as const)) {
    for (const [startMs, bucket] of Map.groupBy(times, (atMs) => atMs - (atMs % ROLLUP_BUCKET_MS[level]))) {
      const fields = entries.map(([name, at]) => {
        const values = bucket.map(at);
        const totals = `${name}_sum=${values.reduce((sum, value) => sum + value)},${name}_count=${values.length}i`;
        return `${totals},${name}_min=${Math.min(...values)},${name}_max=${Math.max(...values)},${name}_last=${values.at(-1)}`;
      });
      lines[level].push(`${key} ${fields} ${startMs}000000`);
    }
  }
}
