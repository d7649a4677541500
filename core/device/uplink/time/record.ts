import { encodeReading, READING_LIMITS, type StatedValues, type TimeQuality } from '../../../protocol/index.ts';
import type { LastRecord } from './time-lines.ts';

/*
 * A log record is a reading's payload without seq and boot. One taken before the time was known starts with the machine's boot id
 * and monotonic time:
 *
 *     {"@":["a1b2c3d4e5f6",8123.5],"ts":1763800000000,"tq":"est","temperature":21.5}
 *
 * Its `ts` is then the wall clock's, used only if sync never succeeds. `@` is not a valid metric name, and is removed before
 * publishing.
 *
 * If a local program gave that `ts`, the wall clock's time follows it as decimals too small to change its value. After a rollback, a
 * shim that does not read them thus publishes the record as given, whereas a new member would become a metric.
 */

export interface Moment {
  osBoot: string;
  monotonicMs: number;
}

export interface Stamp {
  tsMs: number | undefined;
  timeQuality: TimeQuality;
  /** Set if the timestamp is provisional, from the unsynchronized wall clock. */
  moment?: Moment;
  /** The system clock's time at `moment`. Set if the reading's producer supplied `tsMs`, so that it can be corrected after clock sync. */
  wallMs?: number;
}

const US_PER_MS = 1_000;
const UNSTAMPED = /^\{"@":\["([0-9a-z-]{1,36})",(\d{1,13}(?:\.\d{1,3})?)\],/;
const STAMP = /^\{(?:"ts":(\d{1,15}),)?"tq":"(sync|est|none)"/;
const GIVEN = /^\{"@":[^\]]+\],"ts":(\d+)\.000000(\d+),/;

export function encodeRecord(metrics: StatedValues, { moment, wallMs, ...stamp }: Stamp): Buffer {
  const payload = encodeReading({ ...stamp, seq: undefined, boot: undefined, metrics });
  if (moment === undefined) return Buffer.from(payload);
  // Round down to whole microseconds. A reading is timestamped from the first clock sync at or after its monotonic time, so
  // rounding up could make it miss a clock sync made at the same instant.
  const monotonicMs = Math.floor(Math.max(0, moment.monotonicMs) * US_PER_MS) / US_PER_MS;
  const marked = wallMs === undefined ? payload : payload.replace(',', `.000000${wallMs},`);
  return Buffer.from(`{"@":${JSON.stringify([moment.osBoot, monotonicMs])},${marked.slice(1)}`);
}

/** The OS boot and monotonic time at which the reading was taken; undefined if the record's timestamp is already final. */
export function momentOf(record: string): Moment | undefined {
  const match = UNSTAMPED.exec(record);
  return match === null ? undefined : { osBoot: match[1] as string, monotonicMs: Number(match[2]) };
}

/**
 * For a reading recorded before clock sync with a timestamp that its producer supplied: that timestamp, and the system clock's time when it
 * was recorded. Undefined for any other record.
 */
export function givenOf(record: string): { tsMs: number; wallMs: number } | undefined {
  const match = GIVEN.exec(record);
  return match === null ? undefined : { tsMs: Number(match[1]), wallMs: Number(match[2]) };
}

/** Removes the `@` member, leaving the provisional wall-clock timestamp. This form is published if clock sync fails. */
export function withProvisionalTime(record: string): string {
  return record.replace(GIVEN, '{"ts":$1,').replace(UNSTAMPED, '{');
}

export function restamped(record: string, tsMs: number, timeQuality: 'sync' | 'est'): string {
  return withProvisionalTime(record).replace(STAMP, `{"ts":${tsMs},"tq":"${timeQuality}"`);
}

export function meshStampOf(record: string): number | undefined {
  const match = STAMP.exec(record);
  return match?.[1] !== undefined && match[2] === 'sync' ? Number(match[1]) : undefined;
}

/**
 * Extracts when a buffered reading was taken, so that startup can recover the previous run's clock state. Undefined if `record` has neither
 * a synchronized timestamp nor a boot id with a monotonic time.
 */
export function lastRecordOf(record: string): LastRecord | undefined {
  const moment = momentOf(record);
  if (moment === undefined) {
    const stampMs = meshStampOf(record);
    return stampMs === undefined ? undefined : { kind: 'stamped', stampMs };
  }
  const wallMs = givenOf(record)?.wallMs ?? Number(STAMP.exec(withProvisionalTime(record))?.[1]);
  const isPlausible = wallMs >= READING_LIMITS.pastWallMs;
  return { kind: 'unstamped', ...moment, wallMs: isPlausible ? wallMs : undefined };
}
