import * as fc from 'fast-check';
import { describe, expect, it } from 'vitest';
import { decode, encode } from '../../../../core/inputs/modbus/codec.ts';
import { ORDERS, type Point, pointsOf, registerMapSchema } from '../../../../core/inputs/modbus/index.ts';
import { cases } from '../../../support/tier.ts';

const point = (entry: object): Point =>
  pointsOf(registerMapSchema.parse({ registers: [{ name: 'x', holding: 0, ...entry }] }))[0] as Point;
const decoded = (entry: object, hex: string): unknown => decode(point(entry), Buffer.from(hex, 'hex'), 0);
const order = fc.constantFrom(...ORDERS);

describe('decoding', () => {
  it.each([
    [{ type: 'uint32', order: 'ABCD' }, '01020304', 0x01020304],
    [{ type: 'uint32', order: 'CDAB' }, '03040102', 0x01020304],
    [{ type: 'uint32', order: 'BADC' }, '02010403', 0x01020304],
    [{ type: 'uint32', order: 'DCBA' }, '04030201', 0x01020304],
    [{ type: 'uint64', order: 'CDAB' }, '0607040502030001', 0x01020304050607],
    [{ type: 'int64' }, 'ffffffffffffffff', -1],
    [{ type: 'float32' }, '4366199a', 230.1],
    [{ type: 'float32', scale: 0.001 }, '4366199a', 0.2301],
    [{ scale: 0.1 }, '0003', 0.3],
    [{ scale: -0.1 }, '0000', 0],
    [{ scale: 0.1, offset: -273.15 }, '0aac', 0.05],
    [{ type: 'uint32', scale: 0.01 }, 'fffffffe', 42_949_672.94],
    [{ type: 'uint32', scale: 0.01, noValue: [] }, 'ffffffff', 42_949_672.95],
    [{ scaleRegister: 1, noValue: [] }, 'fffffffe', 655.35],
    [{ type: 'int16', scaleRegister: 1 }, 'ffffffff', -0.1],
    [{ scaleRegister: 1 }, '80000000', 32_768],
    [{ scaleRegister: 1 }, '00000000', 0],
    [{ bit: 0 }, 'ffff', true],
    [{ scaleRegister: 2 }, '08fd1234ffff', 230.1],
    [{ scaleRegister: 1, scale: 0.001 }, '00070002', 0.7],
    [{ bit: 15 }, '8000', true],
    [{ bit: 0 }, 'fffe', false],
    [{ type: 'uint32', order: 'CDAB', bit: 16 }, '00000001', true],
    [{ type: 'bool' }, '0002', true],
    [{ type: 'string', length: 3, order: 'CDAB' }, '303037200041', '007'],
    [{ type: 'string', length: 2, order: 'BADC' }, '44530000', 'SD'],
  ])('reads %j from %s', (entry, hex, value) => expect(decoded(entry, hex)).toBe(value));

  it.each([
    [{ type: 'int16', noValue: 0x8000, scale: 0.1 }, '8000'],
    [{ type: 'int16', noValue: [32_767, -32_768] }, '8000'],
    [{ noValue: -1 }, 'ffff'],
    [{ noValue: 0xffff, bit: 1 }, 'ffff'],
    [{ type: 'int32', order: 'CDAB', noValue: 0x8000_0000 }, '00008000'],
    [{ type: 'uint64', noValue: 2 ** 64 }, 'ffffffffffffffff'],
    [{ type: 'float32', noValue: -999.9 }, 'c479f99a'],
    [{ type: 'float32' }, '7fc00000'],
    [{ type: 'float32', noValue: Number.NaN }, '7f800000'],
    [{ scaleRegister: 1, noValue: 0xffff }, 'ffff0000'],
    [{ type: 'string', length: 1 }, '0000'],
  ])('finds no value for %j in %s', (entry, hex) => expect(decoded(entry, hex)).toBeNull());

  it.each([
    [{ scaleRegister: 1 }, 'fffffffe'],
    [{ scaleRegister: 1, noValue: 7 }, 'fffffffe'],
    [{ scaleRegister: 1 }, '00058000'],
    [{ type: 'int16', scaleRegister: 1 }, '8000fffe'],
    [{ type: 'uint32', scaleRegister: 2 }, 'ffffffff0000'],
    [{ type: 'uint32', scaleRegister: 2, unit: 'Wh' }, '000000000000'],
    [{ type: 'int32', order: 'CDAB', scaleRegister: 2 }, '000080000000'],
    [{ type: 'uint64', scaleRegister: 4 }, 'ffffffffffffffff0000'],
    [{ type: 'int64', scaleRegister: 4 }, '80000000000000000000'],
  ])("finds SunSpec's marker for %j in %s", (entry, hex) =>
    expect(decoded(entry, hex)).toEqual({ value: null, reason: expect.stringContaining('not implemented') }),
  );

  it.each([
    [{ scale: 0.01 }, 'FFFF', 655.35],
    [{ type: 'int16' }, '8000', -32_768],
    [{ type: 'int16' }, '7FFF', 32_767],
    [{ type: 'uint32' }, 'FFFFFFFF', 2 ** 32 - 1],
    [{ type: 'int32' }, '80000000', -(2 ** 31)],
  ])('keeps a likely marker for %j in %s, with a hint that works', (entry, hex, value) => {
    expect(decoded(entry, hex)).toEqual({ value, reason: expect.stringContaining(`noValue: 0x${hex} `) });
    expect(decoded({ ...entry, noValue: Number(`0x${hex}`) }, hex)).toBeNull();
  });

  it('reports a value that it cannot represent', () => {
    expect(decoded({ type: 'uint64' }, '001fffffffffffff')).toBe(Number.MAX_SAFE_INTEGER);
    expect(`${decoded({ type: 'uint64' }, '0020000000000001')}`).toContain('9007199254740993 is beyond 2^53');
    expect(`${decoded({ scaleRegister: 1 }, '000500ff')}`).toContain('scale register holds 255');
  });

  it('scales to the exact decimal', async () => {
    const factor = fc.tuple(fc.constantFrom(1, 2, 5, 25, 625), fc.integer({ min: -8, max: 2 }));
    await fc.assert(
      fc.property(fc.integer(), factor, (raw, [digits, exponent]) => {
        const bytes = Buffer.alloc(4);
        bytes.writeInt32BE(raw);
        const scale = Number(`${digits}e${exponent}`);
        expect(decode(point({ type: 'int32', scale, noValue: [] }), bytes, 0)).toBe(
          Number(`${raw * digits}e${exponent}`),
        );
      }),
    );
  });
});

describe('encoding', () => {
  it('is undone by decoding', async () => {
    const typed = fc.oneof(
      fc.tuple(fc.constant('int16'), fc.integer({ min: -32_768, max: 32_767 })),
      fc.tuple(fc.constant('uint16'), fc.nat(65_535)),
      fc.tuple(fc.constant('int32'), fc.integer()),
      fc.tuple(fc.constant('uint32'), fc.nat(2 ** 32 - 1)),
      fc.tuple(fc.constant('int64'), fc.maxSafeInteger()),
      fc.tuple(fc.constant('uint64'), fc.maxSafeNat()),
      fc.tuple(fc.constant('float32'), fc.float({ noNaN: true, noDefaultInfinity: true })),
      fc.tuple(fc.constant('float64'), fc.double({ noNaN: true, noDefaultInfinity: true })),
    );
    await fc.assert(
      fc.property(typed, order, ([type, value], order) => {
        const each = point({ type, order, noValue: [] });
        const again = decode(each, encode(each, value), 0) as number;
        expect((type === 'float32' ? Math.fround(again) : again) + 0).toBe(value + 0);
      }),
      { numRuns: cases(400) },
    );
  });

  it('changes only the bit of the point', async () => {
    await fc.assert(
      fc.property(fc.uint8Array({ minLength: 4, maxLength: 4 }), fc.nat(31), order, (bytes, bit, order) => {
        const [before, each] = [Buffer.from(bytes), point({ type: 'int32', bit, order })];
        const isOn = decode(each, before, 0) as boolean;
        const after = encode(each, !isOn, before);
        expect(decode(each, after, 0)).toBe(!isOn);
        expect(encode(each, isOn, after)).toEqual(before);
      }),
    );
  });

  it.each([
    [{ type: 'int16', scale: 0.1 }, 3_276.8, '-3276.8 to 3276.7'],
    [{ scale: 0.1 }, 21.55, '21.5 or 21.6'],
    [{}, -1, '0 to 65535'],
    [{}, '', 'a number'],
    [{}, '21,5', 'a number'],
    [{ type: 'uint64' }, '9007199254740993', '0 to 9007199254740991'],
    [{ type: 'float32' }, 1e39, 'a float32'],
    [{ type: 'bool' }, 2, 'on or off'],
    [{ type: 'string', length: 1 }, 'abc', 'up to 2 bytes'],
  ])('refuses for %j the value %j', (entry, value, expected) =>
    expect(() => encode(point(entry), value)).toThrow(`x takes ${expected}, not`),
  );
});
