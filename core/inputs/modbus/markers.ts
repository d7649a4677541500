import type { Point } from './point.ts';

/** A register value that probably means "no measurement". `value` is null if that is certain, and otherwise the decoded number. */
export class Marker {
  readonly value: number | null;
  readonly reason: string;

  constructor(value: number | null, reason: string) {
    this.value = value;
    this.reason = reason;
  }
}

const hexOf = ({ count }: Point, raw: number | bigint): string =>
  `0x${BigInt.asUintN(16 * count, BigInt(raw))
    .toString(16)
    .toUpperCase()}`;

/** Whether `raw` is the usual "no value" code: all ones if unsigned, or the minimum if signed, where all ones is an ordinary -1. */
function isExtreme({ type, count }: Point, raw: number | bigint): boolean {
  if (typeof raw === 'bigint') return raw === (type === 'int64' ? -(2n ** 63n) : 2n ** 64n - 1n);
  return raw === (type[0] === 'u' ? 2 ** (16 * count) - 1 : -(2 ** (16 * count - 1)));
}

/** SunSpec's "not implemented" value, which is 0 for an accumulator. A scale register shows that a point follows SunSpec. */
export function sunSpecMarker(point: Point, raw: number | bigint): Marker | undefined {
  if (!point.mayHaveMarker || point.scaleAddress === undefined) return undefined;
  const isEmptyAccumulator = point.role === 'counter' && point.type[0] === 'u' && Number(raw) === 0;
  if (!isEmptyAccumulator && !isExtreme(point, raw)) return undefined;
  return new Marker(null, `holds ${hexOf(point, raw)}, SunSpec's "not implemented"`);
}

/** Flags a probable "no value" code outside SunSpec, such as 0xFFFF, 0x8000 or 0x7FFF. No standard says so, so the value is kept. */
export function likelyMarker(point: Point, raw: number | bigint, value: number): Marker | undefined {
  const isSignedMax = point.type[0] === 'i' && raw === 2 ** (16 * point.count - 1) - 1;
  if (!point.mayHaveMarker || !(isSignedMax || isExtreme(point, raw))) return undefined;
  const hex = hexOf(point, raw);
  return new Marker(value, `holds ${hex}, which often means "no value"; if so, add noValue: ${hex} to its point`);
}
