import { deflateRawSync } from 'node:zlib';
import { describe, expect, it } from 'vitest';
import { codeOf } from '../../../core/base/errors/index.ts';
import { seededRandom } from '../../../core/base/random/index.ts';
import { BATCH_LIMITS, decodePoints, encodePoints } from '../../../core/hub/points.ts';
import { encodeReceipt, ReadingsEncoder } from '../../../core/hub/readings.ts';
import { isMeshName, type Point } from '../../../core/protocol/index.ts';
import { deviceAtHub } from '../../../gateway/features/uplink/device-name.ts';
import { SEED } from '../../support/seed.ts';

const random = seededRandom(SEED);
const pick = <T>(values: T[]): T => values[random.below(values.length)] as T;
const point = (device: string, fields: Point['fields'], timeNs: bigint): Point => ({
  measurement: 'reading',
  tags: { device, site: 'shop' },
  fields,
  timeNs,
});
const VALUES = [
  0,
  -0,
  21.5,
  -0.001,
  0.1 + 0.2,
  1e308,
  5e-324,
  2 ** 50 - 1,
  1 - 2 ** 50,
  7n,
  -(2n ** 63n),
  2n ** 63n - 1n,
  true,
  false,
  '',
  'é"\n🌡',
];

function randomPoints(): Point[] {
  const values = [pick(VALUES), pick(VALUES), pick([random.gaussian(), 3.25])];
  return Array.from({ length: random.below(60) }, (_, at) => {
    const names = ['a', 'seq', 'boot', 'tq'].filter(() => random.below(8) > 0);
    const timeNs = pick([-(2n ** 62n), 0n, 1_800_000_000_123_999_990n, 2n ** 62n]) + BigInt(at);
    return point(pick(['x', 'y']), Object.fromEntries(names.map((name) => [name, pick(values)])), timeNs);
  });
}

describe(`the codec of readings (seed ${SEED})`, () => {
  it('returns every time, type and value exactly', () => {
    const sorted = (points: Point[]) => points.toSorted((a, b) => Number(a.timeNs - b.timeNs));
    for (let run = 0; run < 300; run++) {
      const points = randomPoints();
      expect(sorted(decodePoints(encodePoints(points), 'shop'))).toEqual(sorted(points));
    }
  });

  it('fails on damaged bytes only with its own error', () => {
    for (let run = 0; run < 500; run++) {
      const bytes = encodePoints(randomPoints());
      bytes[random.below(bytes.length)] = random.below(256);
      try {
        decodePoints(bytes);
      } catch (error) {
        expect(codeOf(error)).toBe('READING_SCHEMA');
      }
    }
  });

  it('refuses too many readings', () => {
    const points = Array(BATCH_LIMITS.pointsMax + 1).fill(point('x', { a: 1 }, 0n));
    expect(() => decodePoints(encodePoints(points))).toThrow(/declares 20001/);
  });

  it('sends a minute of 25 sensors in under 260 bytes once the hub has their names', () => {
    const points = Array.from({ length: 25 }, (_, at) => {
      const fields = {
        temperature: random.below(300) / 10,
        humidity: random.below(999) / 10,
        seq: 900n,
        boot: `b${at}`,
        tq: 'sync',
      };
      return point(`sensor-${at}`, fields, BigInt(1.8e12 + at * 2_400 + random.below(2_000)) * 1_000_000n + 900n);
    });
    const encoder = new ReadingsEncoder();
    encoder.encode(points);
    encoder.acknowledge(encodeReceipt({ rejected: 0 }));
    expect(deflateRawSync(encoder.encode(points)).length).toBeLessThan(260);
  });
});

it('gives each local device its own valid name at the hub', () => {
  const parts = [
    'home',
    'a',
    'b',
    'a.',
    '.b',
    'a..b',
    '.',
    'x'.repeat(64),
    'x'.repeat(63),
    deviceAtHub('home', 'a.', 'b'),
  ];
  const names = parts.flatMap((site) => parts.map((device) => deviceAtHub('home', site, device)));
  expect(new Set(names.filter(isMeshName)).size).toBe(parts.length ** 2);
  expect([deviceAtHub('home', 'home', 'pump'), deviceAtHub('home', 'barn', 'pump')]).toEqual(['pump', 'barn..pump']);
});
