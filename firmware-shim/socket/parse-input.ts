import { LatticeError } from '../../core/errors/index.ts';
import {
  encodeReading,
  isMetricName,
  type MetricValue,
  parseReading,
  type Values,
  valuesOf,
} from '../../core/protocol/index.ts';
import { type Line, parseLine } from './line-protocol.ts';

/**
 * The socket's input, one reading per line, in either form:
 *
 *     {"temperature":21.5,"humidity":40}                    JSON, as on a state topic; ts is allowed, null means unavailable
 *     temperature value=21.5                                line protocol: field `value` is the measurement itself
 *     reading temperature=21.5,humidity=40                  measurement `reading`: fields are the metrics
 *     bme280 temperature=21.5 1763800000000000000           otherwise measurement and field: bme280_temperature
 *     temperature,room=kitchen value=21.5                   tag values follow the measurement: temperature_kitchen
 *
 * Tags are in key order, without `host`. Invalid characters become underscores. Readings always belong to the shim's device, so a
 * JSON line's seq and boot are ignored.
 */
export interface LocalReading {
  values: Values;
  tsMs: number | undefined;
}

const NS_PER_MS = 1_000_000n;
const PLAIN_MEASUREMENT = 'reading';
const PLAIN_FIELD = 'value';

/** Throws LINE_PROTOCOL, SOCKET_INPUT or one of the READING_ codes. */
export function parseInput(line: string, nowWallMs: number): LocalReading {
  if (line.startsWith('{')) return check(Buffer.from(line), nowWallMs);
  const parsed = parseLine(line);
  const metrics = metricsOf(parsed);
  const tsMs = parsed.timeNs === undefined ? undefined : Number(parsed.timeNs / NS_PER_MS);
  // Re-encoded, so that both forms pass the same limit checks.
  const payload = encodeReading({ tsMs, seq: undefined, boot: undefined, timeQuality: 'est', metrics });
  return check(Buffer.from(payload), nowWallMs);
}

function check(payload: Uint8Array, nowWallMs: number): LocalReading {
  const reading = parseReading(payload, nowWallMs);
  return { values: valuesOf(reading), tsMs: reading.tsMs };
}

function metricsOf({ measurement, tags, fields }: Line): Record<string, MetricValue> {
  const prefix = [
    ...(measurement === PLAIN_MEASUREMENT ? [] : [measurement]),
    ...[...tags.keys()]
      .filter((key) => key !== 'host')
      .sort()
      .map((key) => tags.get(key) as string),
  ];
  const metrics: Record<string, MetricValue> = {};
  for (const [field, value] of fields) {
    const isWhole = field === PLAIN_FIELD && prefix.length > 0;
    const name = [...prefix, ...(isWhole ? [] : [field])].join('_').replace(/[^A-Za-z0-9_]/g, '_');
    if (!isMetricName(name))
      throw new LatticeError('SOCKET_INPUT', `"${name.slice(0, 80)}" is not a valid metric name.`);
    metrics[name] = value;
  }
  return metrics;
}
