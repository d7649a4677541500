export const TABLES = ['input', 'holding', 'coil', 'discrete'] as const;
export type Table = (typeof TABLES)[number];

/** The number of registers that each numeric type takes. */
export const WIDTHS = {
  int16: 1,
  uint16: 1,
  int32: 2,
  uint32: 2,
  float32: 2,
  int64: 4,
  uint64: 4,
  float64: 4,
} as const;
export type NumberType = keyof typeof WIDTHS;

/** The bytes of a 32-bit value as they arrive, where A is the most significant. */
export const ORDERS = ['ABCD', 'CDAB', 'BADC', 'DCBA'] as const;
export type Order = (typeof ORDERS)[number];

export type Value = number | string | boolean;

/** An address on the wire, from 0. */
export interface Location {
  table: Table;
  address: number;
}

/** An entry of a map, with its defaults filled in. */
export interface Point extends Location {
  name: string;
  /** The number of registers, or 1 for a coil or discrete input. */
  count: number;
  type: NumberType | 'string' | 'bool';
  order: Order;
  bit?: number | undefined;
  scale: number;
  offset: number;
  /** The address of an int16 in the same table; the value is multiplied by 10 to its power. */
  scaleAddress?: number | undefined;
  noValue: readonly number[];
  /** Whether a value such as 0xFFFF may mean "no value". False for a float, and if the map has `noValue: []`. */
  mayHaveMarker: boolean;
  unit?: string | undefined;
  role?: 'counter' | undefined;
  writable: boolean;
}

export const ADDRESS_MAX = 65_535;
/** The most that one request can read (Modbus Application Protocol V1.1b3, sections 6.1 to 6.4). */
export const READ_MAX: Record<Table, number> = { input: 125, holding: 125, coil: 2_000, discrete: 2_000 };
const TABLE_OF_DIGIT: Record<string, Table> = { 0: 'coil', 1: 'discrete', 3: 'input', 4: 'holding' };

export function holdsBits(table: Table): boolean {
  return table === 'coil' || table === 'discrete';
}

export function isBoolean(point: Point): boolean {
  return point.type === 'bool' || point.bit !== undefined;
}

/** Reads a manual's 5- or 6-digit register number: a digit for the table, then a count from 1. */
export function locationOfNumber(register: number | string): Location | undefined {
  const [, digit = '', ordinal] = /^(\d)(\d{4,5})$/.exec(`${register}`) ?? [];
  const [table, address] = [TABLE_OF_DIGIT[digit], Number(ordinal) - 1];
  return table !== undefined && address >= 0 && address <= ADDRESS_MAX ? { table, address } : undefined;
}

export function numberOfLocation({ table, address }: Location): string {
  const digit = Object.keys(TABLE_OF_DIGIT).find((each) => TABLE_OF_DIGIT[each] === table);
  return `${digit}${`${address + 1}`.padStart(4, '0')}`;
}

/** The addresses that a point needs from one request: its own, its scale register, and those between. `end` is exclusive. */
export function spanOf({ address, count, scaleAddress = address }: Point): { start: number; end: number } {
  return { start: Math.min(address, scaleAddress), end: Math.max(address + count, scaleAddress + 1) };
}
