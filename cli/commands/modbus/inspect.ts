import { EXIT, LatticeError } from '../../../core/base/errors/index.ts';
import { type Bus, Failure } from '../../../core/inputs/modbus/bus/index.ts';
import {
  ADDRESS_MAX,
  holdsBits,
  type Location,
  locationOfNumber,
  type ModbusTarget,
  type NumberType,
  numberOf,
  numberOfLocation,
  ORDERS,
  TABLES,
  WIDTHS,
} from '../../../core/inputs/modbus/index.ts';

/** Every way to read the registers that begin at one address. */
export interface Inspection extends Location {
  /** The distance from the address that was asked for. */
  shift: number;
  /** As a manual would number it. */
  register: string;
  error?: string;
  /** For a coil or discrete input. */
  value?: boolean;
  words?: number[];
  /** By type, then order. A number that JSON cannot hold exactly is a string. */
  values?: Record<string, Record<string, number | string>>;
}

const TEXT_REGISTERS = 4;

/** A plain address is looked up in both register tables, since manuals often do not say which they mean. */
export function parseAddress(text: string): Location[] {
  const [, name, digits = ''] = /^(?:([a-z]+)[:= ])?(\d+|0x[\da-f]+)$/.exec(text.toLowerCase()) ?? [];
  const numbered = name === undefined || name === 'register' ? locationOfNumber(digits) : undefined;
  if (numbered !== undefined) return [numbered];
  const tables = name === undefined ? TABLES.slice(0, 2) : TABLES.filter((table) => table === name);
  if (digits !== '' && Number(digits) <= ADDRESS_MAX && tables.length > 0)
    return tables.map((table) => ({ table, address: Number(digits) }));
  throw new LatticeError('USAGE', `${JSON.stringify(text)} is not a Modbus address.`, {
    remedy: `Write input:N, holding:N, coil:N or discrete:N with N from 0 to ${ADDRESS_MAX}, or a manual's number such as 30001.`,
  });
}

export function failed({ kind, message }: Failure): LatticeError {
  return new LatticeError('MODBUS_FAILED', `${message[0]?.toUpperCase()}${message.slice(1)}.`, {
    exitCode: EXIT.unreachable,
    remedy:
      kind === 'connection' || message.includes('transactionId')
        ? 'See docs/modbus.md.'
        : 'Check the unit id. Over a network, try both tcp:// and rtu+tcp://; on a serial line, check the baud rate, the parity and the A and B wires.',
  });
}

/** Reads each location and its two neighbors. Throws MODBUS_FAILED if the unit responds to nothing. */
export async function inspect(
  bus: Bus,
  target: ModbusTarget,
  locations: Location[],
  length = TEXT_REGISTERS,
): Promise<Inspection[]> {
  const results: Inspection[] = [];
  let silence: Failure | undefined;
  let hasResponded = false;
  for (const shift of [0, -1, 1]) {
    for (const { table, address: asked } of locations) {
      const location = { table, address: asked + shift };
      if (location.address < 0 || location.address > ADDRESS_MAX) continue;
      // Widening step by step stops at the end of a device's range. Some meters refuse a single register, so 2 comes first.
      let data: Buffer | Failure | undefined;
      for (const count of holdsBits(table) ? [1] : new Set([2, 1, 4, length])) {
        const isWider = data instanceof Buffer ? 2 * count > data.length : count <= 2;
        if (!isWider || location.address + count - 1 > ADDRESS_MAX) continue;
        const outcome = await bus.readRaw(target, location, count);
        if (outcome instanceof Failure && outcome.kind === 'connection') throw failed(outcome);
        if (outcome instanceof Failure && outcome.kind === 'silence') silence ??= outcome;
        else hasResponded = true;
        if (!(data instanceof Buffer && outcome instanceof Failure)) data = outcome;
      }
      const found = data instanceof Failure ? { error: data.message } : interpret(location, data as Buffer, length);
      results.push({ table, address: location.address, shift, register: numberOfLocation(location), ...found });
    }
  }
  if (!hasResponded && silence !== undefined) throw failed(silence);
  return results.sort((a, b) => TABLES.indexOf(a.table) - TABLES.indexOf(b.table) || a.shift - b.shift);
}

function interpret({ table }: Location, data: Buffer, length: number): Partial<Inspection> {
  if (holdsBits(table)) return { value: (data[0]! & 1) === 1 };
  const values: NonNullable<Inspection['values']> = {};
  for (const [type, width] of Object.entries(WIDTHS) as [NumberType, number][]) {
    if (2 * width > data.length) continue;
    const inOrders = (width === 1 ? (['ABCD', 'BADC'] as const) : ORDERS).map((order) => {
      const exact = numberOf(data.subarray(0, 2 * width), type, order);
      const fitsJson = typeof exact === 'bigint' ? Number.isSafeInteger(Number(exact)) : Number.isFinite(exact);
      return [order, fitsJson ? Number(exact) : `${exact}`];
    });
    values[type] = Object.fromEntries(inOrders);
  }
  const text = data.subarray(0, 2 * length);
  const printable = (bytes: Buffer): string => bytes.toString('latin1').replace(/[^ -~]/g, '.');
  values['string'] = { ABCD: printable(text), BADC: printable(Buffer.from(text).swap16()) };
  return { words: Array.from({ length: data.length / 2 }, (_, at) => data.readUInt16BE(2 * at)), values };
}
