import { median, rounded } from '../figures.ts';
import { figureOf, type OwnFigure } from '../tell.ts';
import type { Cost } from './measure.ts';
import type { Recovery } from './restart.ts';
import type { WakeCost, WakeRun } from './wake.ts';

/** Measured costs, keyed by load name and then by the system under test. */
export type Results = Record<string, Record<string, Cost>>;

const MEASURES = {
  cpuPercent: ['CPU', '% of a core'],
  memoryMb: ['memory', 'MB'],
  diskBytesEach: ['written for a reading', 'bytes'],
  diskGbPerDay: ['written in a day', 'GB'],
  connectS: ['opening the connections', 's'],
} as const;
type Limits = Partial<Record<keyof typeof MEASURES, number>>;

/** The most memory, CPU and disk that `lattice serve` may use, by the name of the benchmark's workload. */
const LIMITS: Record<string, Limits> = {
  slow: { memoryMb: 320, diskBytesEach: 1_024 },
  home: { memoryMb: 140, diskBytesEach: 4_096 },
  'home-used': { diskBytesEach: 4_000 },
  'hub-used': { diskBytesEach: 4_000 },
  'busy-used': { diskBytesEach: 1_000 },
  'home-3': { cpuPercent: 18, diskBytesEach: 12_000 },
  quiet: { cpuPercent: 1.5, diskGbPerDay: 2.5 },
  'quiet-3': { cpuPercent: 8, diskGbPerDay: 8 },
};
/** Upper limits for `serve`, by load, as multiples of the result of the `lean` system (Mosquitto, a short script and InfluxDB). */
const RATIOS: Record<string, Limits> = {
  busy: { connectS: 2.5 },
  slow: { cpuPercent: 2, connectS: 2.5 },
  home: { cpuPercent: 2 },
  'home-used': { cpuPercent: 2 },
  'busy-used': { cpuPercent: 1.2 },
  'many-30k': { cpuPercent: 1 },
  'many-100k': { cpuPercent: 1, memoryMb: 1 },
};
/** Upper limits for the CPU of a wake, as multiples of the `lean` system's. */
const WAKE_CPU_RATIOS: Record<string, number> = { wake: 2.5, 'wake-tls': 2 };
const KEEPS_UP_SHARE = 0.97;

const atMost = (name: string, value: number, unit: string, max: number): OwnFigure =>
  figureOf(name, rounded(value, 2), unit, `<= ${max}`, value <= max);
const atLeast = (name: string, value: number, unit: string, min: number): OwnFigure =>
  figureOf(name, rounded(value, 2), unit, `>= ${min}`, value >= min);

/** Checks each goal for which `results` has the necessary runs. `busyPerS` is the rate offered in the `busy` and `many` loads. */
export function goalsOf(results: Results, busyPerS: number): OwnFigure[] {
  const figures: OwnFigure[] = [];
  const peaks = Object.entries(results).filter(([load]) => load.startsWith('peak') || load === 'overload');
  const peakOf = (system: string): number => Math.max(0, ...peaks.map(([, costs]) => costs[system]?.storedPerS ?? 0));
  if (peakOf('serve') > 0 && peakOf('lean') > 0) {
    figures.push(atLeast("peak, against the lean peer's", peakOf('serve') / peakOf('lean'), 'times', 2));
    const overload = results['overload']?.['serve']?.storedPerS;
    if (overload !== undefined)
      figures.push(atLeast("overload, against the lean peer's peak", overload / peakOf('lean'), 'times', 2));
  }
  for (const [load, { serve, lean, ...others }] of Object.entries(results)) {
    if (serve === undefined) continue;
    const missing = [serve, others['tls'], others['tasmota'], others['metrics'], others['codec']].reduce(
      (sum, cost) => sum + (cost?.missing ?? 0),
      0,
    );
    figures.push(atMost(`${load}: acknowledged and not stored`, missing, 'readings', 0));
    if (serve.undelivered !== undefined)
      figures.push(atMost(`${load}: acknowledged and not delivered`, serve.undelivered, 'readings', 0));
    if (load === 'busy' || load.startsWith('many'))
      figures.push(atLeast(`${load}: stored`, serve.storedPerS, 'readings/s', KEEPS_UP_SHARE * busyPerS));
    if (load === 'busy') figures.push(atMost('busy: p99 latency', serve.p99Ms as number, 'ms', 1_000));
    for (const key of Object.keys(MEASURES) as (keyof Limits)[]) {
      const [[name, unit], limit, ratio] = [MEASURES[key], LIMITS[load]?.[key], RATIOS[load]?.[key]];
      if (limit) figures.push(atMost(`${load}: ${name}`, serve[key], unit, limit));
      if (ratio && lean)
        figures.push(atMost(`${load}: ${name}, against the lean peer's`, serve[key] / lean[key], 'times', ratio));
    }
    if (others['metrics']) {
      const ratio = others['metrics'].cpuUsEach / serve.cpuUsEach;
      figures.push(atMost(`${load}: CPU for a reading, with metric settings`, ratio, 'times', 1.1));
    }
    for (const variant of ['tls', 'tasmota']) {
      const cost = others[variant];
      if (cost)
        figures.push(atMost(`${load}: CPU for a reading, ${variant}`, cost.cpuUsEach / serve.cpuUsEach, 'times', 2));
    }
  }
  return figures;
}

/** The figures and goals of one load of devices that sleep, from its costs by system. */
export function wakeGoals(
  load: string,
  { syncDelayMs }: WakeRun,
  { serve, lean }: Record<string, WakeCost>,
): OwnFigure[] {
  if (serve === undefined) return [];
  const { min, median: medianMs, p99 } = serve.awakeMs;
  const [ratio, awake] = [WAKE_CPU_RATIOS[load], `${load}: median time awake`];
  const figures = [
    atMost(`${load}: acknowledged and not stored`, serve.missing, 'readings', 0),
    figureOf(`${load}: CPU for a wake`, serve.cpuMsEach, 'ms'),
    figureOf(`${load}: written for a wake`, serve.diskBytesEach, 'bytes'),
    figureOf(`${load}: p99 time awake`, p99, 'ms'),
  ];
  if (syncDelayMs === undefined) figures.push(figureOf(awake, medianMs, 'ms'));
  else {
    // A wake waits for exactly one sync. A shorter one means that the PUBACK did not wait, or that the delay had no effect.
    figures.push(figureOf(awake, medianMs, 'ms', `< ${2 * syncDelayMs}`, medianMs < 2 * syncDelayMs));
    figures.push(atLeast(`${load}: shortest time awake`, min, 'ms', syncDelayMs));
  }
  if (ratio && lean)
    figures.push(
      atMost(`${load}: CPU for a wake, against the lean peer's`, serve.cpuMsEach / lean.cpuMsEach, 'times', ratio),
    );
  return figures;
}

/** The figures and goals of the restart, from its results by system. */
export function restartGoals({ serve }: Record<string, Recovery>): OwnFigure[] {
  if (serve?.alarms === undefined) return [];
  const refused = Object.entries(serve.failures).reduce(
    (sum, [reason, count]) => sum + (reason.startsWith('CONNACK') ? count : 0),
    0,
  );
  return [
    figureOf('restart: until the last device is back', serve.backS, 's'),
    atMost('restart: not back', serve.notBack, 'devices', 0),
    atMost('restart: refused or throttled', refused, 'logins', 0),
    figureOf('restart: refused by the broker, also before a login', serve.brokerRefused as number, 'connections'),
    atMost('restart: false alarms', serve.alarms.false.length, 'notifications', 0),
    atLeast('restart: alarms for the one dead device', serve.alarms.dead.length, 'notifications', 1),
  ];
}

/** Compares the medians of the last and the second quarter of a long run's samples. */
export function memoryGrowth({ memoriesMb }: Cost): OwnFigure {
  const quarter = memoriesMb.length / 4;
  const ratio = median(memoriesMb.slice(-quarter)) / median(memoriesMb.slice(quarter, 2 * quarter));
  return atMost('memory, last quarter against the second', ratio, 'times', 1.1);
}
