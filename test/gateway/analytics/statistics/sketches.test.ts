import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { deviceName } from '../../../../core/protocol/index.ts';
import { Devices, DISTINCT_ERROR, Numbers, RELATIVE_ERROR } from '../../../../gateway/analytics/statistics/index.ts';
import { VALUE_BYTES_MAX } from '../../../../gateway/cluster/crdt/codec/value-codec.ts';

/** Typical sensor values (both signs, zeros, many magnitudes) and extremes. */
const values = fc.array(
  fc.oneof(
    fc.double({ min: -100, max: 100, noNaN: true }),
    fc.integer({ min: -5, max: 5 }),
    fc.constant(1e9),
    fc.constant(-1e-5),
  ),
  { minLength: 1, maxLength: 200 },
);

function numbersOf(given: readonly number[]): Numbers {
  const numbers = new Numbers();
  for (const value of given) numbers.add(value);
  return numbers;
}

function devicesOf(names: Iterable<string>): Devices {
  const devices = new Devices();
  for (const name of names) devices.add(deviceName('north', name).hash);
  return devices;
}

function merged<T extends { merge(other: T): void }>(into: T, ...others: T[]): T {
  for (const other of others) into.merge(other);
  return into;
}

describe('a metric summary', () => {
  it('estimates every quantile within the error bound', async () => {
    await fc.assert(
      fc.property(values, fc.double({ min: 0, max: 1, noNaN: true }), (given, part) => {
        const exact = [...given].sort((one, other) => one - other)[Math.floor(part * (given.length - 1))] as number;
        const told = numbersOf(given).quantile(part) as number;
        expect(Math.abs(told - exact)).toBeLessThanOrEqual(RELATIVE_ERROR * Math.abs(exact) * (1 + 1e-9) + 1e-6);
      }),
    );
  });

  it('merges to the same result in any order and grouping', async () => {
    await fc.assert(
      fc.property(values, values, values, (one, other, third) => {
        const whole = numbersOf([...one, ...other, ...third]);
        const left = merged(numbersOf(one), numbersOf(other), numbersOf(third));
        const right = merged(numbersOf(third), merged(numbersOf(other), numbersOf(one)));
        for (const part of [0, 0.5, 0.95, 1]) {
          expect([left.quantile(part), right.quantile(part)]).toEqual([whole.quantile(part), whole.quantile(part)]);
        }
        for (const { count, min, max, sum } of [left, right]) {
          expect([count, min, max]).toEqual([whole.count, whole.min, whole.max]);
          expect(sum).toBeCloseTo(whole.sum, 3);
        }
      }),
    );
  });

  it('round-trips through a compact encoding', async () => {
    await fc.assert(
      fc.property(values, (given) => {
        const bytes = numbersOf(given).encode();
        expect(Numbers.decode(bytes)?.encode()).toEqual(bytes);
      }),
    );
    const aMinute = Array.from({ length: 60_000 }, (_, n) => 18 + 6 * Math.sin(n));
    expect(numbersOf(aMinute).encode().length).toBeLessThan(600);
  });

  it('stays bounded for any device input', () => {
    const magnitudes = Array.from({ length: 40_000 }, (_, n) => 10 ** (n / 1_000 - 20));
    const numbers = numbersOf([...magnitudes.flatMap((value) => [value, -value]), Number.MAX_VALUE, Number.MAX_VALUE]);
    for (let doubled = 0; doubled < 10; doubled++) numbers.merge(Numbers.decode(numbers.encode()) as Numbers);
    expect(numbers.encode().length).toBeLessThan(VALUE_BYTES_MAX);
    expect([numbers.max, numbers.sum]).toEqual([Number.MAX_VALUE, Number.MAX_VALUE]);
  });
});

describe('distinct devices', () => {
  it('are counted within a few times the error bound, at low and high cardinality', () => {
    for (const count of [0, 1, 10, 100, 1_000, 5_000, 12_000, 100_000]) {
      const told = devicesOf(Array.from({ length: count }, (_, n) => `thermo-${n}`)).distinct();
      expect(Math.abs(told - count)).toBeLessThanOrEqual(Math.max(1, 3 * DISTINCT_ERROR * count));
    }
  });

  it('are not recounted when seen again or merged in any order', async () => {
    const names = fc.array(fc.string({ minLength: 1, maxLength: 8 }), { maxLength: 300 });
    await fc.assert(
      fc.property(names, names, (one, other) => {
        const whole = devicesOf(new Set([...one, ...other]));
        const left = merged(devicesOf(one), devicesOf(other), devicesOf(one));
        const right = merged(devicesOf(other), devicesOf(one));
        expect([left.distinct(), right.distinct()]).toEqual([whole.distinct(), whole.distinct()]);
        expect(right.count).toBe(one.length + other.length);
        expect(Devices.decode(left.encode())?.encode()).toEqual(left.encode());
      }),
    );
  });
});

it('rejects an invalid summary', () => {
  const good = [numbersOf([1, 2, 3]).encode(), devicesOf(['a', 'b']).encode()];
  for (const bytes of [...good.map((whole) => whole.subarray(0, -1)), new Uint8Array(), 'text', undefined]) {
    expect([Numbers.decode(bytes), Devices.decode(bytes)]).toEqual([undefined, undefined]);
  }
});

it('gives the same quantiles whether many values are added or merged in one by one', () => {
  const given = Array.from({ length: 1_000 }, (_, n) => (n % 7 === 0 ? -n : 20 * Math.exp(2 * Math.sin(n))));
  const oneByOne = merged(new Numbers(), ...given.map((value) => numbersOf([value])));
  expect(numbersOf(given).encode()).toEqual(oneByOne.encode());
  expect(merged(new Numbers(), numbersOf(given)).encode()).toEqual(oneByOne.encode());
});
