import { z } from 'zod';
import { isHeaderKey, PAYLOAD_LIMITS } from '../../protocol/index.ts';
import {
  ADDRESS_MAX,
  holdsBits,
  type Location,
  locationOfNumber,
  type NumberType,
  ORDERS,
  type Order,
  type Point,
  READ_MAX,
  spanOf,
  TABLES,
  WIDTHS,
} from './point.ts';

const ADDRESS = `must be an address from 0 to ${ADDRESS_MAX}, in decimal or as 0x0156`;
const NUMBER =
  'must be 30001 and up (input), 40001 and up (holding), 10001 and up (discrete) or "00001" and up in quotes (coil), in 5 or 6 digits';
const NUMBER_KEYS = ['scale', 'offset', 'scaleRegister', 'unit', 'counter'] as const;
const ENERGY_UNIT = /^[kMG]?(?:W|VA|var)\.?h$/i;

const address = z.int(ADDRESS).min(0, ADDRESS).max(ADDRESS_MAX, ADDRESS).optional();
const order = z.enum(ORDERS).optional();
/** NaN has no JSON form, and never is a value anyway. */
const marker = z.preprocess((value) => (Number.isNaN(value) ? 'NaN' : value), z.union([z.number(), z.literal('NaN')]));

const entrySchema = z.strictObject({
  name: z
    .string()
    // Normalizes a name with combining marks to Unicode NFC, since the pattern below rejects such marks. Other names stay as they are,
    // since readings may already be stored under them.
    .overwrite((name) => (/\p{M}/u.test(name) ? name.normalize() : name))
    .regex(/^\p{L}[\p{L}\p{N}_.-]{0,63}$/u, 'must start with a letter, and have up to 64 letters, digits, _, . or -')
    .refine((name) => !isHeaderKey(name) && !(name in { site: 0, device: 0 }), 'is reserved; choose another name'),
  input: address,
  holding: address,
  coil: address,
  discrete: address,
  register: z.union([z.int(), z.string()], NUMBER).optional(),
  type: z.enum([...(Object.keys(WIDTHS) as NumberType[]), 'string', 'bool']).optional(),
  order,
  length: z.int().min(1).max(READ_MAX.holding).optional(),
  bit: z.int().min(0).optional(),
  scale: z
    .number()
    .refine((scale) => scale !== 0, 'cannot be 0')
    .optional(),
  offset: z.number().optional(),
  scaleRegister: z.int().min(0).optional(),
  noValue: z.union([marker, z.array(marker).max(16)], 'must be a number, or a list of up to 16').optional(),
  unit: z
    .string()
    .regex(/^\P{C}{1,32}$/u, 'must be 1 to 32 printable characters')
    .optional(),
  counter: z.boolean().optional(),
  writable: z.boolean().optional(),
});

type Entry = z.infer<typeof entrySchema>;
type Refuse = (key: keyof Entry, message: string) => void;

/** A map as the user wrote it. It is plain JSON, so it can be stored and validated again. */
export const registerMapSchema = z
  .strictObject({
    description: z.string().max(500).optional(),
    order,
    registers: z
      .array(entrySchema, 'must be a list of points')
      .min(1, 'needs at least one point')
      .max(PAYLOAD_LIMITS.fieldsMax, {
        error: ({ input }) =>
          `has ${(input as unknown[]).length} points, but a map takes at most ${PAYLOAD_LIMITS.fieldsMax}; split it between two devices with the same URL`,
      }),
  })
  .superRefine((map, context) => {
    const names = new Set<string>();
    for (const [at, entry] of map.registers.entries()) {
      const refuse: Refuse = (key, message) =>
        context.addIssue({ code: 'custom', path: ['registers', at, key], message });
      if (names.has(entry.name)) refuse('name', `${JSON.stringify(entry.name)} is used twice`);
      names.add(entry.name);
      const location = locationOf(entry, refuse);
      if (location !== undefined) check(entry, pointOf(entry, location, map.order), refuse);
    }
  });

export type RegisterMap = z.infer<typeof registerMapSchema>;

/** The points of a valid map. */
export function pointsOf(map: RegisterMap): Point[] {
  return map.registers.map((entry) => pointOf(entry, locationOf(entry) as Location, map.order));
}

function locationOf(entry: Entry, refuse?: Refuse): Location | undefined {
  const [key, second] = [...TABLES, 'register' as const].filter((each) => entry[each] !== undefined);
  if (key === undefined || second !== undefined)
    return void refuse?.(second ?? 'name', 'a point needs exactly one of input, holding, coil, discrete and register');
  if (key !== 'register') return { table: key, address: entry[key] as number };
  return locationOfNumber(entry.register as number | string) ?? void refuse?.(key, NUMBER);
}

function pointOf(entry: Entry, { table, address }: Location, mapOrder: Order = 'ABCD'): Point {
  const { name, bit, scale = 1, offset = 0, scaleRegister, noValue = [], unit, writable = false } = entry;
  const type = entry.type ?? (holdsBits(table) ? 'bool' : 'uint16');
  const isNumbered = entry.register !== undefined && scaleRegister !== undefined;
  const scaleLocation = isNumbered ? locationOfNumber(scaleRegister) : undefined;
  return {
    name,
    table,
    address,
    count: type === 'string' ? (entry.length ?? 1) : type === 'bool' ? 1 : WIDTHS[type],
    type,
    order: entry.order ?? mapOrder,
    bit,
    scale,
    offset,
    scaleAddress: isNumbered ? (scaleLocation?.table === table ? scaleLocation.address : -1) : scaleRegister,
    noValue: [noValue].flat().filter((each) => each !== 'NaN'),
    mayHaveMarker: type.includes('int') && [entry.noValue].flat().length > 0,
    unit,
    role: (entry.counter ?? ENERGY_UNIT.test(unit ?? '')) ? 'counter' : undefined,
    writable,
  };
}

/** Refuses keys that contradict each other or would have no effect, and addresses that cannot be read. */
function check(entry: Entry, point: Point, refuse: Refuse): void {
  const { table, address, count, type, bit, scaleAddress } = point;
  const without = (keys: readonly (keyof Entry)[], what: string): void => {
    for (const key of keys) if (entry[key] !== undefined) refuse(key, `does not apply to ${what}`);
  };
  if (holdsBits(table)) {
    if (type !== 'bool') refuse('type', 'a coil or discrete input is one bit; omit the type');
    without([...NUMBER_KEYS, 'order', 'bit', 'noValue'], 'a coil or discrete input');
  } else if (type === 'string') {
    if (entry.length === undefined) refuse('type', 'a string needs a length, in registers of two characters');
    without([...NUMBER_KEYS, 'bit', 'noValue'], 'a string');
  } else if (type === 'bool' || bit !== undefined) {
    if (type.startsWith('float')) without(['bit'], 'a float');
    else if ((bit ?? 0) >= 16 * count) refuse('bit', `must be from 0 to ${16 * count - 1} for this type`);
    without(NUMBER_KEYS, 'an on/off value');
  }
  if (type !== 'string') without(['length'], 'this type');
  if (point.writable && (table === 'input' || table === 'discrete'))
    refuse('writable', 'only coils and holding registers can be written');
  if (address + count - 1 > ADDRESS_MAX) refuse('type', `ends beyond the last address, ${ADDRESS_MAX}`);
  const bits = 16 * count;
  const fits = (each: number): boolean => Number.isInteger(each) && each >= -(2 ** (bits - 1)) && each <= 2 ** bits - 1;
  if (!type.startsWith('float') && !point.noValue.every(fits))
    refuse('noValue', `must be a raw ${bits}-bit integer, before scaling`);
  if (scaleAddress === undefined) return;
  const { start, end } = spanOf(point);
  if (start < 0 || scaleAddress > ADDRESS_MAX || end - start > READ_MAX[table])
    refuse('scaleRegister', `must be numbered like the point, and fit in one request of ${READ_MAX[table]} with it`);
  else if (scaleAddress >= address && scaleAddress < address + count) refuse('scaleRegister', 'overlaps the value');
}
