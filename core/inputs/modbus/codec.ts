import { shortestFloat } from '../../base/bytes/index.ts';
import { LatticeError } from '../../base/errors/index.ts';
import { likelyMarker, Marker, sunSpecMarker } from './markers.ts';
import { holdsBits, type NumberType, type Order, type Point, type Value } from './point.ts';

/** SunSpec's scale factors range from -10 to 10, and this one means "not implemented". */
const NO_EXPONENT = -32_768;
const EXPONENT_MAX = 10;
const SWITCH_WORDS = new Map<Value, boolean>([
  ...[true, 1, '1', 'on', 'true'].map((word) => [word, true] as const),
  ...[false, 0, '0', 'off', 'false'].map((word) => [word, false] as const),
]);

/** Converts between an order and ABCD, in either direction. */
function reordered(bytes: Buffer, order: Order): Buffer {
  if (order === 'ABCD') return bytes;
  const copy = Buffer.from(bytes);
  if (order !== 'BADC') copy.reverse();
  return order === 'DCBA' ? copy : copy.swap16();
}

/** Text runs from the first register in every order. */
const textOrder = (order: Order): Order => (order === 'BADC' || order === 'DCBA' ? 'BADC' : 'ABCD');

function unsignedOf(bytes: Buffer): bigint {
  return bytes.length === 8 ? bytes.readBigUInt64BE() : BigInt(bytes.readUIntBE(0, bytes.length));
}

/** The exact number in some registers. A float32 becomes the shortest decimal that identifies it: 230.1, not 230.10000610351562. */
export function numberOf(registers: Buffer, type: NumberType, order: Order): number | bigint {
  const bytes = reordered(registers, order);
  if (type === 'int64') return bytes.readBigInt64BE();
  if (type === 'uint64') return bytes.readBigUInt64BE();
  if (type === 'float64') return bytes.readDoubleBE();
  if (type !== 'float32') return type[0] === 'u' ? bytes.readUIntBE(0, bytes.length) : bytes.readIntBE(0, bytes.length);
  return shortestFloat(bytes.readFloatBE());
}

function decimalsOf(value: number): number {
  if (Number.isInteger(value)) return 0;
  const [digits = '', exponent] = Math.abs(value).toExponential().split('e');
  return Math.max(0, digits.length - 2) - Number(exponent);
}

/** Rounds to the decimals of the exact result, so that 3 × 0.1 is 0.3. */
function scaled(raw: number, { scale, offset }: Point, exponent: number): number {
  if (scale === 1 && offset === 0 && exponent === 0) return raw;
  const decimals = Math.max(decimalsOf(raw) + decimalsOf(scale) - exponent, decimalsOf(offset));
  const value = raw * scale * 10 ** exponent + offset;
  return decimals > 100 ? value : Number(value.toFixed(decimals)) + 0;
}

const registersOf = (point: Point, data: Buffer, start: number): Buffer =>
  data.subarray(2 * (point.address - start), 2 * (point.address - start + point.count));

const exponentOf = ({ scaleAddress }: Point, data: Buffer, start: number): number =>
  scaleAddress === undefined ? 0 : data.readInt16BE(2 * (scaleAddress - start));

/**
 * A point's value in the data of a response that begins at address `start`. Null if the device says that it has no value, a
 * Marker for a marker that the map does not list, and an Error if the value cannot be represented.
 */
export function decode(point: Point, data: Buffer, start: number): Value | null | Marker | Error {
  const { type, order, bit, noValue } = point;
  const at = point.address - start;
  if (holdsBits(point.table)) return ((data[at >> 3]! >> (at & 7)) & 1) === 1;
  const registers = registersOf(point, data, start);
  if (type === 'string') {
    if (registers.every((byte) => byte === 0xff)) return null;
    return reordered(registers, textOrder(order)).toString().split('\0')[0]!.trim() || null;
  }
  const exact = numberOf(registers, type === 'bool' ? 'uint16' : type, order);
  const raw = Number(exact);
  if (!Number.isFinite(raw)) return null;
  if (noValue.length > 0) {
    // Manuals give a marker as a number or as a bit pattern: -32768 or 0x8000.
    const pattern = unsignedOf(reordered(registers, order));
    const signed = BigInt.asIntN(16 * point.count, pattern);
    if ([raw, Number(pattern), Number(signed)].some((each) => noValue.includes(each))) return null;
  }
  if (bit !== undefined) return ((BigInt(exact) >> BigInt(bit)) & 1n) === 1n;
  if (type === 'bool') return raw !== 0;
  const marker = sunSpecMarker(point, exact);
  if (marker !== undefined) return marker;
  if (typeof exact === 'bigint' && !Number.isSafeInteger(raw))
    return new Error(`${exact} is beyond 2^53 and cannot be stored exactly; check the order, or list it in noValue`);
  const exponent = exponentOf(point, data, start);
  if (exponent === NO_EXPONENT) return new Marker(null, `has the scale factor 0x8000, SunSpec's "not implemented"`);
  if (Math.abs(exponent) > EXPONENT_MAX) return new Error(`its scale register holds ${exponent}, not -10 to 10`);
  const value = scaled(raw, point, exponent);
  return Number.isFinite(value)
    ? (likelyMarker(point, exact, value) ?? value)
    : new Error(`${raw} is too large to scale`);
}

/**
 * The registers that make a point read as `value`; for a coil, a register of 0 or 1. A bit, or a point with a scale register, needs
 * the current data of its span, which begins at `start`. Throws DEVICE_ARGUMENTS_INVALID instead of rounding or wrapping an integer.
 */
export function encode(point: Point, value: Value, data: Buffer = Buffer.alloc(0), start = 0): Buffer {
  const { type, order, bit, count } = point;
  const refuse = (expected: string): never => {
    throw new LatticeError(
      'DEVICE_ARGUMENTS_INVALID',
      `${point.name} takes ${expected}, not ${JSON.stringify(value)}.`,
    );
  };
  const bytes = Buffer.alloc(2 * count);
  const ofInteger = (integer: bigint): Buffer =>
    reordered(
      Buffer.from(
        BigInt.asUintN(16 * count, integer)
          .toString(16)
          .padStart(4 * count, '0'),
        'hex',
      ),
      order,
    );
  if (type === 'string') {
    if (Buffer.byteLength(`${value}`) > bytes.length) refuse(`up to ${bytes.length} bytes`);
    bytes.write(`${value}`);
    return reordered(bytes, textOrder(order));
  }
  const isOn = SWITCH_WORDS.get(typeof value === 'string' ? value.toLowerCase() : value);
  if (type === 'bool' || bit !== undefined) {
    const state = BigInt(isOn ?? refuse('on or off'));
    if (bit === undefined) return ofInteger(state);
    const others = unsignedOf(reordered(registersOf(point, data, start), order)) & ~(1n << BigInt(bit));
    return ofInteger(others | (state << BigInt(bit)));
  }
  const wanted = Number(isOn ?? (`${value}`.trim() || Number.NaN));
  if (!Number.isFinite(wanted)) refuse('a number');
  const exponent = exponentOf(point, data, start);
  if (Math.abs(exponent) > EXPONENT_MAX) refuse(`no value while its scale register holds ${exponent}`);
  const raw = (wanted - point.offset) / point.scale / 10 ** exponent;
  if (type === 'float32' || type === 'float64') {
    if (!Number.isFinite(type === 'float32' ? Math.fround(raw) : raw)) refuse(`a ${type}`);
    if (type === 'float32') bytes.writeFloatBE(raw);
    else bytes.writeDoubleBE(raw);
    return reordered(bytes, order);
  }
  const max = Math.min(2 ** (16 * count - (type[0] === 'u' ? 0 : 1)) - 1, Number.MAX_SAFE_INTEGER);
  const [min, integer] = [type[0] === 'u' ? 0 : Math.max(-max - 1, Number.MIN_SAFE_INTEGER), Math.round(raw)];
  const shown = (each: number): number => scaled(each, point, exponent);
  if (!(integer >= min && integer <= max)) refuse(`${shown(min)} to ${shown(max)}`);
  if (Math.abs(raw - integer) > 1e-6 && shown(integer) !== wanted)
    refuse(`${shown(Math.floor(raw))} or ${shown(Math.ceil(raw))}`);
  return ofInteger(BigInt(integer));
}
