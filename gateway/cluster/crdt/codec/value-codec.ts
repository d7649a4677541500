import type { ByteReader, ByteWriter } from '../../../../core/base/bytes/index.ts';
import type { StateValue } from '../core/path.ts';

export const VALUE_BYTES_MAX = 64 * 1024;

const TAGS = {
  removed: 0,
  null: 1,
  false: 2,
  true: 3,
  /** Zigzag varint. */
  whole: 4,
  /** A number with 1 to 4 decimals (tags 5 to 8), scaled to an integer and written as a zigzag varint. */
  decimal: 5,
  double: 9,
  text: 10,
  bytes: 11,
  json: 12,
} as const;
const DECIMALS_MAX = 4;
const WHOLE_MAX = 2 ** 50;

/** Writes a value and returns its tag. Tags are stored in their own column, which compresses to almost nothing. */
export function writeValue(writer: ByteWriter, value: StateValue | undefined): number {
  switch (typeof value) {
    case 'undefined':
      return TAGS.removed;
    case 'boolean':
      return value ? TAGS.true : TAGS.false;
    case 'number':
      return writeNumber(writer, value);
    case 'string':
      writer.text(value);
      return TAGS.text;
    default:
      if (value === null) return TAGS.null;
      if (value instanceof Uint8Array) {
        writer.sized(value);
        return TAGS.bytes;
      }
      writer.text(JSON.stringify(value));
      return TAGS.json;
  }
}

/** Prefix of the error message for an unknown tag. */
export const UNKNOWN_VALUE_KIND = 'A value of the kind';

export function readValue(reader: ByteReader, tag: number, fault: (detail: string) => Error): StateValue | undefined {
  switch (tag) {
    case TAGS.removed:
      return undefined;
    case TAGS.null:
      return null;
    case TAGS.false:
      return false;
    case TAGS.true:
      return true;
    case TAGS.whole:
      return unzigzag(reader.varint());
    case TAGS.double:
      return reader.finite();
    case TAGS.text:
      return reader.text(VALUE_BYTES_MAX);
    case TAGS.bytes:
      // Copy, so that the value does not keep the whole message in memory.
      return Uint8Array.from(reader.sized(VALUE_BYTES_MAX));
    case TAGS.json:
      return readJson(reader, fault);
    default:
      if (tag >= TAGS.decimal && tag < TAGS.decimal + DECIMALS_MAX) {
        return unzigzag(reader.varint()) / 10 ** (tag - TAGS.decimal + 1);
      }
      throw fault(`${UNKNOWN_VALUE_KIND} ${tag} is not supported.`);
  }
}

/** Whether the value can be stored in a CRDT: false for non-finite numbers and oversized values. */
export function isStorable(value: StateValue): boolean {
  if (typeof value === 'number') return Number.isFinite(value);
  if (typeof value === 'string') return Buffer.byteLength(value) <= VALUE_BYTES_MAX;
  if (value instanceof Uint8Array) return value.length <= VALUE_BYTES_MAX;
  if (value === null || typeof value !== 'object') return true;
  return Buffer.byteLength(JSON.stringify(value)) <= VALUE_BYTES_MAX;
}

/** Zigzag encoding: maps 0, -1, 1, -2, … to 0, 1, 2, 3, …, so that small negative numbers make short varints. */
export function zigzag(value: number): number {
  return value < 0 ? -2 * value - 1 : 2 * value;
}

export function unzigzag(value: number): number {
  return value % 2 === 0 ? value / 2 : -(value + 1) / 2;
}

/**
 * Writes a number and returns its tag. Sensor values have few decimals, so a scaled varint takes two or three bytes instead of
 * eight.
 */
function writeNumber(writer: ByteWriter, value: number): number {
  if (Number.isInteger(value) && Math.abs(value) < WHOLE_MAX && !Object.is(value, -0)) {
    writer.varint(zigzag(value));
    return TAGS.whole;
  }
  for (let decimals = 1, power = 10; decimals <= DECIMALS_MAX; decimals++, power *= 10) {
    const scaled = Math.round(value * power);
    if (Math.abs(scaled) < WHOLE_MAX && scaled !== 0 && scaled / power === value) {
      writer.varint(zigzag(scaled));
      return TAGS.decimal + decimals - 1;
    }
  }
  writer.finite(value);
  return TAGS.double;
}

function readJson(reader: ByteReader, fault: (detail: string) => Error): StateValue {
  const text = reader.text(VALUE_BYTES_MAX);
  try {
    return JSON.parse(text);
  } catch {
    throw fault('A value is not valid JSON.');
  }
}
