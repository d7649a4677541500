import type { ByteWriter } from '../../../core/bytes/index.ts';
import { type MetricValue, type ReadingPoint, textField } from '../../../core/protocol/index.ts';

const DIGITS_BELOW_MS = 6;
const PLAIN_TEXT = /^[\w .:+-]{0,256}$/;

/**
 * Writes the line of a reading, in a fraction of the time that a point takes that could be anything. False, and nothing is written, for a reading that
 * has something in it to be escaped or looked at.
 */
export function writeReading(writer: ByteWriter, point: ReadingPoint): boolean {
  const start = writer.at;
  const isWritten = writeParts(writer, point);
  if (!isWritten) writer.reset(start);
  return isWritten;
}

function writeField(writer: ByteWriter, name: string, value: MetricValue): boolean {
  if (typeof value === 'string') {
    if (!PLAIN_TEXT.test(value) || !writer.name(textField(name))) return false;
    writer.ascii(`="${value}"`);
    return true;
  }
  if (!Number.isFinite(Number(value)) || !writer.name(name)) return false;
  writer.ascii('=');
  writer.ascii(String(Number(value)));
  return true;
}

function writeParts(writer: ByteWriter, point: ReadingPoint): boolean {
  const { site, device, boot, seq, tsMs, timeQuality, metrics } = point.reading;
  if (!(tsMs > 0)) return false;
  writer.ascii(point.measurement);
  writer.ascii(',device=');
  if (!writer.name(device)) return false;
  writer.ascii(',site=');
  if (!writer.name(site)) return false;
  writer.ascii(' ');
  for (const name in metrics) {
    if (!writeField(writer, name, metrics[name] as MetricValue)) return false;
    writer.ascii(',');
  }
  if (seq !== undefined) {
    writer.ascii('seq=');
    writer.ascii(String(seq));
    writer.ascii('i,');
  }
  if (boot !== undefined) {
    writer.ascii('boot="');
    if (!writer.name(boot)) return false;
    writer.ascii('",');
  }
  writer.ascii('tq="');
  writer.ascii(timeQuality);
  writer.ascii('" ');
  writer.ascii(String(tsMs));
  const { tieBreak } = point;
  for (let digits = 1, limit = 10; digits < DIGITS_BELOW_MS; digits++, limit *= 10)
    if (tieBreak < limit) writer.ascii('0');
  writer.ascii(String(tieBreak));
  return true;
}
