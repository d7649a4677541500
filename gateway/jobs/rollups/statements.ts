import { LatticeError } from '../../../core/errors/index.ts';
import {
  type MetricValue,
  type Point,
  ROLLUP_PARTS,
  type RollupPart,
  rollupField,
} from '../../../core/protocol/index.ts';
import type { Span } from '../../../core/time/index.ts';
import { type QuerySeries, quoteIdentifier } from '../../outputs/index.ts';
import { type Level, MEASUREMENT } from './levels.ts';

/*
 * What the store is asked, and the points that its answers become. The functions are those of which the hour's can be had from the
 * minutes' without loss.
 */
const NS_PER_MS = 1_000_000n;
/** Beside the metrics, and none of them. */
const NO_METRICS = new Set(['seq']);
const COUNT_SUFFIX = rollupField('', 'count');

const sourceOf = ({ source }: Level): string =>
  source === undefined ? quoteIdentifier(MEASUREMENT) : `${quoteIdentifier(source)}.${quoteIdentifier(MEASUREMENT)}`;

export const fieldsStatement = (level: Level): string => `SHOW FIELD KEYS FROM ${sourceOf(level)}`;

/** The metrics that a level is computed of, from the answer to `fieldsStatement`. */
export function metricsIn(answer: readonly QuerySeries[], { source }: Level): string[] {
  const fields = answer.flatMap(({ values }) => values.map(([name, type]) => ({ name: String(name), type })));
  if (source !== undefined) {
    const counts = fields.filter(({ name }) => name.endsWith(COUNT_SUFFIX));
    return counts.map(({ name }) => name.slice(0, -COUNT_SUFFIX.length));
  }
  const numbers = fields.filter(({ name, type }) => (type === 'float' || type === 'integer') && !NO_METRICS.has(name));
  return [...new Set(numbers.map(({ name }) => name))];
}

/** Rows with the time and, for each metric, its five fields in the order of `pointsOf`. */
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

/** The points of a level, from the answer to `bucketsStatement`. */
export function pointsOf(answer: readonly QuerySeries[], metrics: readonly string[]): Point[] {
  return answer.flatMap(({ tags = {}, values }) =>
    values.flatMap(([timeMs, ...cells]): Point[] => {
      const fields: Record<string, MetricValue | bigint> = {};
      for (const [index, metric] of metrics.entries()) {
        const cellOf = (part: RollupPart) => cells[index * ROLLUP_PARTS.length + ROLLUP_PARTS.indexOf(part)] as number;
        // A bucket of the device that has other metrics alone.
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

/** Of the one reading that either of them asks for, ms; undefined when there is none. */
export function timeIn(answer: readonly QuerySeries[]): number | undefined {
  const timeMs = answer[0]?.values[0]?.[0];
  if (timeMs === undefined || typeof timeMs === 'number') return timeMs;
  throw new LatticeError('STORE_UNREACHABLE', 'The store did not return a timestamp.');
}
