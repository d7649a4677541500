import { LatticeError } from '../core/base/errors/index.ts';
import { isMetricName, isObject, parseReading, type Values, valuesOf } from '../core/protocol/index.ts';
import type { Reading } from './types.ts';

const HEADER = ['ts', 'seq', 'boot', 'tq'];

/** Refuses here what the site would refuse later, when the caller could no longer be told. Throws a READING_ code. */
export function checkReading(
  values: unknown,
  time: unknown,
  nowMs: number,
): { values: Values; tsMs: number | undefined } {
  const refuse = (reason: string): LatticeError => new LatticeError('READING_SCHEMA', reason);
  if (!isObject(values)) throw refuse('A reading is an object, such as { temperature: 21.5 }.');
  for (const [name, value] of Object.entries(values)) {
    if (HEADER.includes(name)) throw refuse(`"${name}" is reserved. A reading's time is the second argument.`);
    if (!isMetricName(name)) throw refuse(`"${name.slice(0, 80)}" is not a metric name: use letters, digits and _.`);
    if (value !== null && !['number', 'boolean', 'string', 'undefined'].includes(typeof value))
      throw refuse(`${name} must be a number, a boolean, a string or null.`);
  }
  const ts = time instanceof Date || typeof time === 'number' ? Math.round(Number(time)) : undefined;
  if (time !== undefined && !Number.isFinite(ts)) throw refuse('The time must be a valid Date or Unix milliseconds.');
  const reading = parseReading(Buffer.from(JSON.stringify({ ts, ...values })), nowMs);
  return { values: valuesOf(reading), tsMs: ts };
}

/** Reads a message of the readings stream; see core/protocol/mqtt/stream.ts. */
export function streamedReading(topic: string, payload: Uint8Array | string): Reading {
  const [, site = '', device = ''] = topic.split('/');
  const json = JSON.parse(String(payload)) as Values;
  const values = Object.entries(json).filter(([name]) => !HEADER.includes(name) && !name.startsWith('_'));
  return { site, device, time: new Date(json['ts'] as number), values: Object.fromEntries(values) };
}
