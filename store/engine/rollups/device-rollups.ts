import { bucketStart, type Span } from '../../../core/base/time/index.ts';
import { escapeName } from '../../../core/clients/store-client/index.ts';
import { compareBytes } from '../../../core/inputs/line-protocol/index.ts';
import {
  MEASUREMENTS,
  ROLLUP_BUCKET_MS,
  ROLLUP_LEVELS,
  ROLLUP_PARTS,
  type RollupLevel,
  rollupField,
} from '../../../core/protocol/index.ts';
import type { Database, Measurement, Progress, Series } from '../types.ts';
import {
  addRun,
  type Buckets,
  bucketOf,
  coarser,
  finite,
  hasFields,
  inStoredOrder,
  isMetric,
  isSameSummary,
  type MetricSource,
  rolledUpMetrics,
  runsIn,
  type Summary,
} from './summaries.ts';

const { '1m': MINUTE_MS, '1h': HOUR_MS } = ROLLUP_BUCKET_MS;
/** Limits the hours times metrics that are rolled up in one write request. */
const PIECE_SIZE = 480;
/** The tags that rollups keep; series that differ only in other tags are merged. */
const GROUPED_BY = ['device', 'site'];
/** Matches a series key with only the device and site tags, as gateways write it. */
const GATEWAY_KEY = /^reading,device=[\w.-]+,site=[\w.-]+$/;

/** What to read: the readings, a level's stored rollups, or (`view`) the minute rollups including those computed on demand. */
type Source = 'raw' | 'view' | RollupLevel;

/** One device's rollups to write, as line protocol with ms timestamps. */
export interface Update {
  span: Span;
  lines: Record<RollupLevel, string[]>;
  /** The number of buckets whose stored rollup was kept although the readings differ. */
  kept: number;
  oldestMs: number;
  /** The buckets whose rollups cannot stand in for the readings in a query. */
  unmatched: Record<RollupLevel, Span[]>;
}

export interface RollupRules {
  /** Hourly rollups are skipped for hours that end after this time. */
  untilMs: number;
  /** Minute rollups before this time must be stored instead of computed on demand, because their raw readings are about to expire. */
  writtenBeforeMs: number;
  /** Per level, the time before which its source points may have expired. */
  partialBeforeMs: Record<RollupLevel, number>;
}

/**
 * Computes rollups device by device.
 *
 * Writes never remove values, and deletes remove the affected rollups. So if there are fewer values than a rollup counts, some
 * are expired, damaged or still on another store, and the rollup is kept. Where values may have expired, an equal count keeps it
 * too: a repeated import is indistinguishable from new readings.
 */
export class DeviceRollups {
  /** Maps a device's rollup series key to its raw series keys. */
  readonly #devices = new Map<string, string[]>();
  /** The metrics whose rollup fields are known to exist in the `1m` measurement. Computing minutes on demand needs those fields. */
  readonly #declared = new WeakMap<Measurement['fields'], Set<string>>();
  readonly #labels = new Map<string, string[]>();
  readonly #database: Database;
  readonly #rules: RollupRules;
  readonly #pieceMs: number;
  readonly #metrics = new WeakMap<Measurement['fields'], { fields: number; metrics: MetricSource[] }>();

  constructor(database: Database, rules: RollupRules) {
    this.#database = database;
    this.#rules = rules;
    this.#pieceMs = HOUR_MS * Math.min(24, Math.ceil(PIECE_SIZE / (this.#measurement('raw')?.fields.size ?? 1)));
    for (const series of inStoredOrder(this.#measurement('raw')?.series())) {
      const [device, { key }] = [rollupKey(series), series];
      if (!this.#devices.get(device)?.push(key)) this.#devices.set(device, [key]);
    }
    // Sort a device's series by key, so that the last key wins when several have a value with the same timestamp.
    for (const keys of this.#devices.values()) if (keys.length > 1) keys.sort(compareBytes);
    for (const level of ROLLUP_LEVELS)
      for (const { key } of this.#measurement(level)?.series() ?? []) this.#devices.getOrInsert(key, []);
  }

  /** Yields the rollup updates lazily, for the spans of each device's raw series. Each must be written before anything else changes the store. */
  *updates(spansOf: (series: number[]) => readonly Span[], progress?: Progress): Generator<Update> {
    let done = 0;
    for (const device of this.#devices.keys()) {
      progress?.(done++, this.#devices.size, 'devices');
      // Joins spans that touch the same hour, since an hourly rollup is computed at once from its stored and new minutes.
      const joined: Span[] = [];
      for (const [fromMs, toMs] of spansOf(this.#series('raw', device).map(([, { id }]) => id))) {
        const last = joined.at(-1);
        if (last !== undefined && last[1] > bucketStart(fromMs, HOUR_MS)) last[1] = toMs;
        else joined.push([fromMs, toMs]);
      }
      for (const [fromMs, toMs] of joined) {
        let piece = this.#nextPiece(device, [fromMs, toMs]);
        for (; piece !== undefined; piece = this.#nextPiece(device, [piece[1], toMs]))
          yield this.#compute(device, piece);
      }
    }
  }

  /** The next piece of a span to compute: at most a day long, skipping leading time without points. */
  #nextPiece(device: string, [fromMs, toMs]: Span): Span | undefined {
    if (toMs - fromMs <= this.#pieceMs) return fromMs < toMs ? [fromMs, toMs] : undefined;
    let firstMs = toMs;
    for (const source of ['raw', ...ROLLUP_LEVELS] as const) {
      for (const [measurement, series] of this.#series(source, device)) {
        const [run] = runsIn(measurement, series, [bucketStart(fromMs, HOUR_MS), toMs]);
        if (run !== undefined) firstMs = Math.min(firstMs, bucketOf(run, run.from, HOUR_MS));
      }
    }
    return firstMs < toMs ? [Math.max(fromMs, firstMs), Math.min(toMs, firstMs + this.#pieceMs)] : undefined;
  }

  #compute(device: string, span: Span): Update {
    const [fromMs, toMs] = span;
    const [lines, unmatched] = [
      { '1m': [], '1h': [] },
      { '1m': [], '1h': [] },
    ];
    const update: Update = { span, lines, unmatched, kept: 0, oldestMs: Number.POSITIVE_INFINITY };
    const lastEndMs = bucketStart(this.#rules.untilMs, HOUR_MS);
    const hours: Span = [bucketStart(fromMs, HOUR_MS), Math.min(-bucketStart(-toMs, HOUR_MS), lastEndMs)];
    const hasHours = hours[0] < hours[1];
    let computed = hasHours ? this.#hoursAlone(device, [hours[0], Math.max(hours[1], toMs)]) : undefined;
    if (computed !== undefined) update.oldestMs = Math.max(fromMs, Math.min(...computed.keys()));
    else {
      const readings = this.#read('raw', device, span, MINUTE_MS);
      const minutes = this.#read('1m', device, span, MINUTE_MS);
      update.oldestMs = Math.min(...readings.keys());
      this.#apply('1m', device, readings, minutes, update);
      if (!hasHours) return update;
      this.#read('view', device, [hours[0], fromMs], MINUTE_MS, minutes);
      this.#read('view', device, [toMs, hours[1]], MINUTE_MS, minutes);
      computed = coarser(minutes, HOUR_MS);
    }
    computed.delete(lastEndMs);
    this.#apply('1h', device, computed, this.#read('1h', device, hours, HOUR_MS), update);
    return update;
  }

  /** Fast path: computes hourly rollups straight from the readings, if no minute rollup in the span is stored or has to be. */
  #hoursAlone(device: string, span: Span): Buckets | undefined {
    const [home] = this.#series('1m', device);
    if (home === undefined || span[0] < this.#rules.writtenBeforeMs || this.#isMerged(device)) return undefined;
    const [stored] = runsIn(...home, span);
    if (stored !== undefined) return undefined;
    const hours = this.#read('raw', device, span, HOUR_MS);
    for (const metrics of hours.values())
      for (const [name, summary] of metrics)
        if (isWorthWriting(summary) || !this.#isDeclared(home[0], name)) return undefined;
    return hours;
  }

  /**
   * Whether the device's rollups include a raw series whose key differs from the rollup's, because it has extra tags. Such minute rollups
   * must be stored, since computing them on demand reads only the raw series with the same key.
   */
  #isMerged(device: string): boolean {
    return this.#devices.get(device)?.some((key) => key !== device) ?? false;
  }

  #isDeclared({ fields }: Measurement, metric: string): boolean {
    const declared = this.#declared.getOrInsertComputed(fields, () => new Set<string>());
    if (!declared.has(metric) && hasFields(fields, metric)) declared.add(metric);
    return declared.has(metric);
  }

  /** Adds line protocol for the changed rollups that must be written to `update`, and applies all changes to `stored`. */
  #apply(level: RollupLevel, device: string, computed: Buckets, stored: Buckets, update: Update): void {
    const unmatch = (startMs: number) => update.unmatched[level].push([startMs, startMs + ROLLUP_BUCKET_MS[level]]);
    for (const startMs of stored.keys()) if (!computed.has(startMs)) unmatch(startMs);
    const home = level === '1m' ? this.#series(level, device)[0]?.[0] : undefined;
    const isMerged = this.#isMerged(device);
    // The first minute rollup of a device or metric is always written with all its fields, which creates the series and the fields.
    const written = new Set<string>();
    const isKnown = (name: string) => written.has(name) || (home !== undefined && this.#isDeclared(home, name));
    for (const [startMs, metrics] of computed) {
      const known = stored.get(startMs);
      if (known === undefined) stored.set(startMs, metrics);
      let isDue = level === '1h' || isMerged || known !== undefined || startMs < this.#rules.writtenBeforeMs;
      for (const [name, summary] of metrics) isDue ||= isWorthWriting(summary) || !isKnown(name);
      if (!isDue) continue;
      const mayBePartial = startMs < this.#rules.partialBeforeMs[level];
      const fields: string[] = [];
      let isKept = false;
      for (const [name, summary] of metrics) {
        const before = known?.get(name);
        if (!Number.isFinite(summary.sum)) unmatch(startMs);
        if (isSameSummary(summary, before)) continue;
        if (before !== undefined && (mayBePartial ? summary.count <= before.count : summary.count < before.count)) {
          isKept = true;
          continue;
        }
        known?.set(name, summary);
        const labels = this.#labels.getOrInsertComputed(name, () => labelsOf(name));
        fields.push(fieldsOf(labels, summary, level === '1m' && known === undefined && isKnown(name)));
        written.add(name);
      }
      if (isKept) update.kept++;
      if (isKept || isMerged || (known?.size ?? 0) > metrics.size) unmatch(startMs);
      if (fields.length > 0) update.lines[level].push(`${device} ${fields.join(',')} ${startMs}`);
    }
  }

  #read(source: Source, device: string, span: Span, bucketMs: number, buckets: Buckets = new Map()): Buckets {
    if (span[0] >= span[1]) return buckets;
    for (const [measurement, series] of this.#series(source, device)) {
      for (const run of runsIn(measurement, series, span)) {
        addRun(buckets, run, this.#metricsOf(source, measurement), bucketMs);
      }
    }
    return buckets;
  }

  /** A device's series in one source. Looked up each time, since a series may be dropped and recreated between writes. */
  #series(source: Source, device: string): [Measurement, Series][] {
    const measurement = this.#measurement(source);
    const found: [Measurement, Series][] = [];
    for (const key of source === 'raw' ? (this.#devices.get(device) ?? []) : [device]) {
      const series = measurement?.find(key);
      if (measurement !== undefined && series !== undefined) found.push([measurement, series]);
    }
    return found;
  }

  #measurement(source: Source): Measurement | undefined {
    const policy =
      source === 'raw' ? this.#database.defaultPolicy : this.#database.policy(source === 'view' ? '1m' : source);
    const measurement = policy?.measurement(MEASUREMENTS.reading);
    return (source === '1m' && measurement?.stored) || measurement;
  }

  #metricsOf(source: Source, { fields }: Measurement): MetricSource[] {
    const known = this.#metrics.get(fields);
    if (known?.fields === fields.size) return known.metrics;
    const metrics = source === 'raw' ? rawMetrics(fields) : rolledUpMetrics({ fields });
    this.#metrics.set(fields, { fields: fields.size, metrics });
    return metrics;
  }
}

function rawMetrics(fields: Measurement['fields']): MetricSource[] {
  return [...fields.values()].filter(isMetric).map(({ name, id }) => ({ name, places: [id] }));
}

export function rollupKey(series: Series): string {
  // Returns a key that needs no change as it is, to avoid parsing and caching the series' tags.
  if (GATEWAY_KEY.test(series.key)) return series.key;
  const { tags } = series;
  const kept = GROUPED_BY.flatMap((tag) => (tags.has(tag) ? `,${tag}=${escapeName(tags.get(tag) as string)}` : []));
  return MEASUREMENTS.reading + kept.join('');
}

/**
 * Whether to store a minute rollup at once rather than when its readings expire. A rollup of several readings can be larger than those
 * readings. If it were written only as they expire, shortening the retention to free disk space could use more space instead.
 */
const isWorthWriting = ({ sum, count, minutes }: Summary): boolean => count > minutes || !Number.isFinite(sum);

function fieldsOf(labels: readonly string[], { sum, count, min, max, last }: Summary, mayBeShort: boolean): string {
  const short = `${labels[0]}${finite(sum)}${labels[1]}${finite(count)}i`;
  if (mayBeShort && count === 1) return short;
  return `${short}${labels[2]}${finite(min)}${labels[3]}${finite(max)}${labels[4]}${finite(last)}`;
}

/** The line protocol prefix `FIELD=` for each of a metric's rollup fields, with a leading comma on all but the first. */
const labelsOf = (metric: string): string[] =>
  ROLLUP_PARTS.map((part, at) => [at > 0 ? ',' : '', escapeName(rollupField(metric, part)), '='].join(''));
