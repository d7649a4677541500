import { describe, expect, it } from 'vitest';
import {
  encodeRecord,
  lastRecordOf,
  meshStampOf,
  momentOf,
  restamped,
  withProvisionalTime,
} from '../../../../../core/device/uplink/time/record.ts';
import { parseReading } from '../../../../../core/protocol/index.ts';

const T = 1_763_800_000_000;
const moment = { osBoot: 'a1b2c3d4e5f6', monotonicMs: 8_123.45678 };
const parsed = (text: string) => parseReading(Buffer.from(text), T);

describe('a record with a provisional timestamp', () => {
  const record = encodeRecord({ temperature: 21.5 }, { tsMs: T - 5, timeQuality: 'est', moment }).toString();

  it('holds its monotonic time, truncated to microseconds, and the wall time', () => {
    expect(momentOf(record)).toEqual({ ...moment, monotonicMs: 8_123.456 });
    expect(parsed(withProvisionalTime(record))).toMatchObject({
      tsMs: T - 5,
      timeQuality: 'est',
      metrics: { temperature: 21.5 },
    });
    expect(lastRecordOf(record)).toEqual({
      kind: 'unstamped',
      osBoot: moment.osBoot,
      monotonicMs: 8_123.456,
      wallMs: T - 5,
    });
  });

  it('gets a new timestamp and keeps its values', () => {
    const stamped = restamped(record, T, 'sync');
    expect(parsed(stamped)).toMatchObject({ tsMs: T, timeQuality: 'sync', metrics: { temperature: 21.5 } });
    expect(stamped).not.toContain('@');
    expect(meshStampOf(stamped)).toBe(T);
  });

  it('may have no wall time at all', () => {
    const timeless = encodeRecord({ x: 1 }, { tsMs: undefined, timeQuality: 'none', moment }).toString();
    expect(parsed(withProvisionalTime(timeless))).toMatchObject({ tsMs: undefined, timeQuality: 'none' });
    expect(parsed(restamped(timeless, T, 'est'))).toMatchObject({ tsMs: T, timeQuality: 'est', metrics: { x: 1 } });
    expect(lastRecordOf(timeless)).toMatchObject({ wallMs: undefined });
  });
});

it('leaves a record of an earlier shim version unchanged', () => {
  const record = encodeRecord({ x: 1 }, { tsMs: T, timeQuality: 'est' }).toString();
  expect(record).toBe(`{"ts":${T},"tq":"est","x":1}`);
  expect(momentOf(record)).toBeUndefined();
  expect(withProvisionalTime(record)).toBe(record);
  expect(lastRecordOf(record)).toBeUndefined();
});

it('does not mistake a string value for a moment', () => {
  const record = encodeRecord({ note: '{"@":["a",1],' }, { tsMs: T, timeQuality: 'sync' }).toString();
  expect(momentOf(record)).toBeUndefined();
  expect(lastRecordOf(record)).toEqual({ kind: 'stamped', stampMs: T });
});
