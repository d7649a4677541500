import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { shardOf, TIME_QUALITIES } from '../../../../core/protocol/index.ts';
import { decodeRecord, encodeRecord, type Readable, recordText } from '../../../../gateway/pipeline/buffer/index.ts';
import { brokerHealth } from '../../../dashboards/support/mesh.ts';

const text = fc.string({ minLength: 1, maxLength: 20 });
const value = fc.oneof(
  fc.double({ noNaN: true, noDefaultInfinity: true }).map((number) => number + 0),
  fc.integer({ min: -100_000, max: 100_000 }).map((digits) => digits / 100),
  fc.boolean(),
  fc.string({ maxLength: 50 }),
);
const reading = fc.record({
  site: text,
  device: text,
  boot: fc.option(text, { nil: undefined }),
  seq: fc.option(fc.integer({ min: 1, max: 1e12 }), { nil: undefined }),
  tsMs: fc.integer({ min: -5, max: 4e12 }),
  timeQuality: fc.constantFrom(...TIME_QUALITIES),
  tieBreak: fc.option(fc.integer({ min: 0, max: 999_999 }), { nil: undefined }),
  metrics: fc.dictionary(
    fc.oneof(fc.constantFrom('temperature', 'level'), fc.stringMatching(/^[a-z]\w{0,9}$/)),
    value,
    {
      noNullPrototype: true,
    },
  ),
});

const GAP: Readable = {
  type: 'gap',
  site: 'home',
  device: 'd',
  atMs: 1_800_000_000_000,
  gap: { boot: 'b', fromSeq: 7, toSeq: 900, count: 12, cause: 'BUFFER_BOUND' },
};

describe('records of the buffer', () => {
  it("keep the shard of a decoded device's message", async () => {
    await fc.assert(
      fc.property(reading, fc.nat(63), (of, shard) => {
        // Skip the device's own shard: a record holds a shard number only if it differs from that one.
        fc.pre(shard !== shardOf(of.site, of.device));
        const record: Readable = { type: 'reading', reading: { ...of, tsMs: 1, isPlain: true, shard } };
        expect(decodeRecord(encodeRecord(record))).toEqual(record);
      }),
    );
  });

  it('round-trip, also in the format of earlier versions', async () => {
    await fc.assert(
      fc.property(reading, (of) => {
        const record: Readable = { type: 'reading', reading: of };
        expect(decodeRecord(encodeRecord(record))).toEqual(record);
        expect(decodeRecord(Buffer.from(recordText(record)))).toEqual(record);
      }),
    );
    expect(decodeRecord(encodeRecord(GAP))).toEqual(GAP);
    expect(decodeRecord(Buffer.from(recordText(GAP)))).toEqual(GAP);
  });

  it("include a broker's report from 0.3.0 to 0.5.0, whose problems have no subject", () => {
    const problems = [{ code: 'JOURNAL_OLDER', reason: 'The journal was rolled back.' }];
    const stored = JSON.stringify({ h: 'home', health: { ...brokerHealth('broker-1', []), problems } });
    expect(decodeRecord(Buffer.from(stored))).toMatchObject({ type: 'health', health: { problems } });
  });

  it('take less than half the bytes of JSON', () => {
    const metrics = { temperature: 21.53, humidity: 45.2, pressure: 1013.2 };
    const of = { site: 'home', device: 'sensor-0001', boot: 'b1x7f3k2', seq: 100_000, tsMs: 1_800_000_000_000 };
    const record: Readable = { type: 'reading', reading: { ...of, timeQuality: 'sync', metrics } };
    expect(encodeRecord(record).length).toBeLessThan(recordText(record).length / 2);
  });

  it('are reported as unreadable when truncated', () => {
    const bytes = encodeRecord(GAP);
    for (let length = 0; length < bytes.length; length++) {
      expect(decodeRecord(bytes.subarray(0, length)).type).toBe('unreadable');
    }
  });
});
