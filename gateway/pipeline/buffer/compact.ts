import { ByteReader, ByteWriter } from '../../../core/base/bytes/index.ts';
import { type Gap, type MetricValue, type StampedReading, TIME_QUALITIES } from '../../../core/protocol/index.ts';
import { Column, FLAGS, Layout, NONE, type ReadingBatch, type Shape } from '../../series/index.ts';

/*
 * A binary format for readings and gaps, half the size of JSON and faster. Numbers are varints; text is length-prefixed UTF-8.
 *
 *    reading  1   flags   site   device   [boot]   [seq]   ms   [tie break]   [shard]   number of metrics   (name   value)…
 *             flags: 1 boot, 2 seq, 4 tie break, the time quality times 8, 32 plain, 64 shard
 *             name: its 1-based index in NAMES, or 0 and a text
 *             value: kind, then 0 a text, 1 false, 2 true, 3 a double, or 4 + 2 * decimals + (1 if negative) and the digits
 *    gap      2   site   device   ms   boot   fromSeq   toSeq - fromSeq   count or 0   cause
 *    reading  3   as 1, with its receipt (edit id, device, receive time or 0) before the number of metrics
 *
 * The first byte distinguishes these from JSON records, which begin with a brace.
 */
export const READING_MARK = 1;
export const GAP_MARK = 2;
export const RECEIPT_MARK = 3;

/** Names that take one byte. Append only: stored records refer to them by index. */
const NAMES = [
  ...['temperature', 'humidity', 'pressure', 'illuminance', 'battery', 'voltage', 'current', 'power', 'uptime'],
  ...[
    'light',
    'cpu_temperature',
    'cpu_load',
    'memory_used',
    'disk_used',
    'rssi',
    'co2',
    'pm25',
    'energy',
    'flow',
    'level',
  ],
];
const PLACES = new Map(NAMES.map((name, at) => [name, at + 1]));

const VALUE = { text: 0, false: 1, true: 2, double: 3, decimal: 4 } as const;
const PLAIN = 32;
const HAS_SHARD = 64;
const DECIMALS_MAX = 4;
const POWERS = Array.from({ length: DECIMALS_MAX + 1 }, (_, decimals) => 10 ** decimals);
/** Above this, a varint is no shorter than a double. */
const DIGITS_MAX = 2 ** 49;
const TEXT_BYTES_MAX = 64 * 1024;

const writer = new ByteWriter();

/** The encoded field names, as Latin-1 strings, which take far less memory than buffers. */
const FIELDS = new Column<Layout, string[]>(Layout);

function fieldsOf({ series }: Layout): string[] {
  return series.map(({ name }) => {
    writer.reset();
    const place = PLACES.get(name) ?? 0;
    writer.varint(place);
    if (place === 0) writer.text(name);
    return writer.written().toString('latin1');
  });
}

/** The reading's timestamp must not be before 1970. */
export function writeReadingAt(into: ByteWriter, batch: ReadingBatch, index: number): void {
  const shape = batch.shapes[index] as Shape;
  const fields = FIELDS.get(shape.layout) ?? FIELDS.set(shape.layout, fieldsOf(shape.layout));
  const boot = batch.boot[index] as number;
  const seq = batch.seq[index] as number;
  const tieBreak = batch.tieBreak[index] as number;
  const shard = batch.shard[index] as number;
  const hasShard = shard !== shape.device.shard;
  const has = (boot === NONE ? 0 : 1) + (seq === NONE ? 0 : 2) + (tieBreak === NONE ? 0 : 4);
  const receipt = batch.receipts?.get(index);
  const marks = (batch.has(index, FLAGS.plain) ? PLAIN : 0) + (hasShard ? HAS_SHARD : 0);
  into.byte(receipt ? RECEIPT_MARK : READING_MARK);
  into.byte(has + 8 * (batch.timeQuality[index] as number) + marks);
  into.text(shape.device.site);
  into.text(shape.device.device);
  if (boot !== NONE) into.text(batch.strings[boot] as string);
  if (seq !== NONE) into.varint(seq);
  into.varint(batch.tsMs[index] as number);
  if (tieBreak !== NONE) into.varint(tieBreak);
  if (hasShard) into.byte(shard);
  if (receipt) for (const text of [receipt.after, receipt.device]) into.text(text);
  if (receipt) into.varint(receipt.receivedMs ?? 0);
  const { kinds } = shape;
  const first = batch.valueAt[index] as number;
  into.varint(kinds.length);
  for (let field = 0; field < kinds.length; field++) {
    into.ascii(fields[field] as string);
    if (kinds[field] === 'number') writeNumber(into, batch.values, first + field);
    else if (kinds[field] === 'boolean') into.byte(batch.value(index, field) ? VALUE.true : VALUE.false);
    else {
      into.byte(VALUE.text);
      into.text(batch.value(index, field) as string);
    }
  }
}

/** Throws on invalid bytes. */
export function decodeReading(bytes: Buffer): StampedReading {
  const reader = new ByteReader(bytes, fault, 1);
  const flags = reader.byte();
  const timeQuality = TIME_QUALITIES[(flags & ~(PLAIN | HAS_SHARD)) >> 3];
  if (timeQuality === undefined) throw fault('Unknown time quality.');
  const site = reader.text(TEXT_BYTES_MAX);
  const device = reader.text(TEXT_BYTES_MAX);
  const boot = (flags & 1) === 0 ? undefined : reader.text(TEXT_BYTES_MAX);
  const seq = (flags & 2) === 0 ? undefined : reader.varint();
  const tsMs = reader.varint();
  const tieBreak = (flags & 4) === 0 ? undefined : reader.varint();
  const shard = (flags & HAS_SHARD) === 0 ? undefined : reader.byte();
  const receipt =
    bytes[0] === READING_MARK
      ? undefined
      : {
          after: reader.text(TEXT_BYTES_MAX),
          device: reader.text(TEXT_BYTES_MAX),
          receivedMs: reader.varint() || undefined,
        };
  const metrics: StampedReading['metrics'] = {};
  for (let left = reader.varint(); left > 0; left--) {
    const place = reader.varint();
    const name = place === 0 ? reader.text(TEXT_BYTES_MAX) : NAMES[place - 1];
    if (name === undefined) throw fault('Unknown name code from a newer version.');
    metrics[name] = readValue(reader);
  }
  reader.expectEnd();
  return {
    site,
    device,
    boot,
    seq,
    tsMs,
    timeQuality,
    tieBreak,
    metrics,
    isPlain: (flags & PLAIN) === 0 ? undefined : true,
    shard,
    receipt,
  };
}

export interface DeclaredGap {
  site: string;
  device: string;
  atMs: number;
  gap: Gap;
}

export function encodeGap({ site, device, atMs, gap }: DeclaredGap): Uint8Array {
  writer.reset();
  writer.byte(GAP_MARK);
  writer.text(site);
  writer.text(device);
  writer.varint(Math.max(0, atMs));
  writer.text(gap.boot);
  writer.varint(gap.fromSeq);
  writer.varint(gap.toSeq - gap.fromSeq);
  writer.varint(gap.count ?? 0);
  writer.text(gap.cause);
  return writer.copy();
}

/** Throws on invalid bytes. */
export function decodeGap(bytes: Buffer): DeclaredGap {
  const reader = new ByteReader(bytes, fault, 1);
  const [site, device, atMs] = [reader.text(TEXT_BYTES_MAX), reader.text(TEXT_BYTES_MAX), reader.varint()];
  const [boot, fromSeq] = [reader.text(TEXT_BYTES_MAX), reader.varint()];
  const toSeq = fromSeq + reader.varint();
  const count = reader.varint();
  const cause = reader.text(TEXT_BYTES_MAX);
  reader.expectEnd();
  return { site, device, atMs, gap: { boot, fromSeq, toSeq, cause, ...(count > 0 && { count }) } };
}

/** Writes `values[at]`. It takes an index because V8 allocates when a double is passed to a function. */
function writeNumber(into: ByteWriter, values: Float64Array, at: number): void {
  const value = values[at] as number;
  // Sensors send few decimals: 21.5 is stored as 215 tenths, in three bytes instead of nine.
  const size = Math.abs(value);
  for (let decimals = 0; decimals <= DECIMALS_MAX; decimals++) {
    const power = POWERS[decimals] as number;
    const digits = Math.round(size * power);
    if (digits > DIGITS_MAX) break;
    if (digits / power !== size) continue;
    into.byte(VALUE.decimal + 2 * decimals + Number(value < 0));
    into.varint(digits);
    return;
  }
  into.byte(VALUE.double);
  into.finite(value);
}

function readValue(reader: ByteReader): MetricValue {
  const kind = reader.byte();
  if (kind === VALUE.text) return reader.text(TEXT_BYTES_MAX);
  if (kind === VALUE.false || kind === VALUE.true) return kind === VALUE.true;
  if (kind === VALUE.double) return reader.finite();
  const power = POWERS[(kind - VALUE.decimal) >> 1];
  if (power === undefined) throw fault('Unknown value encoding from a newer version.');
  const size = reader.varint() / power;
  return (kind - VALUE.decimal) % 2 === 1 ? -size : size;
}

function fault(detail: string): Error {
  return new RangeError(detail);
}
