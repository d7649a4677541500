import { LatticeError } from '../../../core/base/errors/index.ts';
import type { Span } from '../../../core/base/time/index.ts';
import {
  isRawField,
  type MetricValue,
  type Point,
  ROLLUP_PARTS,
  type RollupPart,
  rollupField,
} from '../../../core/protocol/index.ts';
import { type QuerySeries, quoteIdentifier } from '../../outputs/index.ts';
import { type Level, MEASUREMENT } from './levels.ts';

/*
 * The rollup queries, and the conversion of their results to points. The aggregates are chosen so that hours can be computed
 * exactly from minutes.
 */
const NS_PER_MS = 1_000_000n;
const NO_METRICS = new Set(['seq']);
const COUNT_SUFFIX = rollupField('', 'count');

const sourceOf = ({ source }: Level): string =>
  source === undefined ? quoteIdentifier(MEASUREMENT) : `${quoteIdentifier(source)}.${quoteIdentifier(MEASUREMENT)}`;

export const fieldsStatement = (level: Level): string => `SHOW FIELD KEYS FROM ${sourceOf(level)}`;

/** Extracts the metrics to roll up from the result of `fieldsStatement`. */
export function metricsIn(answer: readonly QuerySeries[], { source }: Level): string[] {
  const fields = answer.flatMap(({ values }) => values.map(([name, type]) => ({ name: String(name), type })));
  if (source !== undefined) {
    const counts = fields.filter(({ name }) => name.endsWith(COUNT_SUFFIX));
    return counts.map(({ name }) => name.slice(0, -COUNT_SUFFIX.length));
  }
  const numbers = fields.filter(({ name, type }) => (type === 'float' || type === 'integer') && !NO_METRICS.has(name));
  return [...new Set(numbers.map(({ name }) => name))].filter((name) => !isRawField(name));
}

/** Builds the rollup query. Each result row has the bucket's time and, per metric, its sum, count, min, max and last value. */
export function bucketsStatement(level: Level, metrics: readonly string[], [fromMs, toMs]: Span): string {
  const isRaw = level.source === undefined;
  const of = (metric: string, part: RollupPart): string => quoteIdentifier(isRaw ? metric : rollupField(metric, part));
  const calls = metrics.flatMap((metric) => [
    `sum(${of(metric, 'sum')})`,
    `${isRaw ? 'count' : 'sum'}(${of(metric, 'count')})`,
    `min(${of(metric, 'min')})`,
    `max(${of(metric, 'max')})`,
    `last(${of(metric, 'last')})`,
  ]);
  return (
    `SELECT ${calls.join(', ')} FROM ${sourceOf(level)} WHERE time >= ${fromMs}ms AND time < ${toMs}ms ` +
    `GROUP BY time(${level.bucket}), "site", "device" fill(none)`
  );
}

/** Converts the result of `bucketsStatement` to rollup points. */
export function pointsOf(answer: readonly QuerySeries[], metrics: readonly string[]): Point[] {
  return answer.flatMap(({ tags = {}, values }) =>
    values.flatMap(([timeMs, ...cells]): Point[] => {
      const fields: Record<string, MetricValue | bigint> = {};
      for (const [index, metric] of metrics.entries()) {
        const cellOf = (part: RollupPart) => cells[index * ROLLUP_PARTS.length + ROLLUP_PARTS.indexOf(part)] as number;
        // Skip a metric for which the device has no readings in this bucket.
        if (!cellOf('count')) continue;
        for (const part of ROLLUP_PARTS) {
          fields[rollupField(metric, part)] = part === 'count' ? BigInt(cellOf(part)) : cellOf(part);
        }
      }
      if (Object.keys(fields).length === 0) return [];
      return [{ measurement: MEASUREMENT, tags, fields, timeNs: BigInt(timeMs as number) * NS_PER_MS }];
    }),
  );
}

const EDGE = `SELECT * FROM ${quoteIdentifier(MEASUREMENT)} ORDER BY time`;
export const oldestStatement = `${EDGE} ASC LIMIT 1`;
export const newestStatement = `${EDGE} DESC LIMIT 1`;

/** The time, in ms, in the result of oldestStatement or newestStatement; undefined if there are no readings. */
export function timeIn(answer: readonly QuerySeries[]): number | undefined {
  const timeMs = answer[0]?.values[0]?.[0];
  if (timeMs === undefined || typeof timeMs === 'number') return timeMs;
  throw new LatticeError('STORE_UNREACHABLE', 'The store did not return a timestamp.');
}
