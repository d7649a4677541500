import type { ByteWriter } from '../../../core/base/bytes/index.ts';
import { MEASUREMENTS, TIME_QUALITIES, textField } from '../../../core/protocol/index.ts';
import { Column, NONE, type ReadingBatch, Shape } from '../../series/index.ts';

const NS_PER_MS = 1_000_000;
/** The highest timestamp that the fast paths take: in the year 2255, shortly before the end of a store's time range. */
export const TS_MS_MAX = 9e12;
const PLAIN_NAME = /^[\w.~-]+$/;
const PLAIN_TEXT = /^[\w .:+-]{0,256}$/;
/** The names of a reading's metadata fields. A metric with such a name is left to the slow path, `LineWriter.add`. */
const RESERVED = new Set(['seq', 'boot', 'tq']);
const QUALITIES = TIME_QUALITIES.map((quality) => `tq="${quality}" `);

/**
 * Caches the line prefix (measurement and tags) and field names for each Shape (a device's field list). Empty if a name needs
 * escaping.
 */
const TEMPLATES = new Column<Shape, string[]>(Shape);

function templateOf({ device: { site, device, isProbe }, series, kinds }: Shape): string[] {
  const names = series.map(({ name }, field) => (kinds[field] === 'string' ? textField(name) : name));
  const isPlain = [site, device, ...names].every((name) => PLAIN_NAME.test(name));
  if (!isPlain || names.some((name) => RESERVED.has(name))) return [];
  const measurement = isProbe ? MEASUREMENTS.probe : MEASUREMENTS.reading;
  return [[measurement, ',device=', device, ',site=', site, ' '].join('')].concat(names);
}

/** Fast path for encoding a reading as line protocol. Returns false, perhaps after partial output, if it needs `LineWriter.add`. */
export function writeReading(writer: ByteWriter, batch: ReadingBatch, index: number): boolean {
  const shape = batch.shapes[index] as Shape;
  const template = TEMPLATES.get(shape) ?? TEMPLATES.set(shape, templateOf(shape));
  const tsMs = batch.tsMs[index] as number;
  if (template.length === 0 || !(tsMs > 0 && tsMs < TS_MS_MAX)) return false;
  writer.ascii(template[0] as string);
  const first = batch.valueAt[index] as number;
  for (let field = 0; field < shape.kinds.length; field++) {
    const value = batch.values[first + field] as number;
    writer.ascii(template[field + 1] as string);
    writer.ascii('=');
    if (shape.kinds[field] === 'string') {
      if (!writeText(writer, batch.strings[value] as string)) return false;
    } else if (Number.isFinite(value)) writer.ascii(String(value));
    else return false;
    writer.ascii(',');
  }
  const seq = batch.seq[index] as number;
  if (seq !== NONE) writer.ascii(`seq=${seq}i,`);
  if (batch.boot[index] !== NONE) {
    writer.ascii('boot=');
    if (!writeText(writer, batch.strings[batch.boot[index] as number] as string)) return false;
    writer.ascii(',');
  }
  writer.ascii(QUALITIES[batch.timeQuality[index] as number] as string);
  writer.ascii(String(tsMs));
  const tieBreak = batch.tieBreak[index] as number;
  const belowMs = (tieBreak === NONE ? Math.max(0, seq) : tieBreak) % NS_PER_MS;
  for (let unit = NS_PER_MS / 10; unit >= 1; unit /= 10) writer.byte(0x30 + (Math.floor(belowMs / unit) % 10));
  return true;
}

function writeText(writer: ByteWriter, text: string): boolean {
  if (!PLAIN_TEXT.test(text)) return false;
  writer.ascii('"');
  writer.ascii(text);
  writer.ascii('"');
  return true;
}
