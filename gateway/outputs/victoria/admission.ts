import { MEASUREMENTS, type Point, ReadingPoint, TIME_QUALITIES } from '../../../core/protocol/index.ts';
import type { Limits } from './limits.ts';

export interface Admitted {
  /** The point to send, with only its numeric and boolean fields. */
  point: Point;
  /** The number of text values omitted. */
  texts: number;
}

/** A series' latest deduplication interval and, for each field, the timestamp of the sample already sent in it. */
interface Slot {
  interval: number;
  holders: Map<string, bigint>;
}

const NS_PER_MS = 1_000_000n;
/** A safety margin on the retention and future limits, since a sample may cross a limit while it is in transit. */
const MARGIN_MS = 60_000;
const OWN_LABELS = ['__name__', 'db'];
/** Metadata fields of every reading. */
const READING_FIELDS = new Set(['boot', 'seq', 'tq']);
/** At this limit the cache is cleared, which can hide one collision per series. */
const SLOTS_MAX = 200_000;

/** Detects, before sending, the points that VictoriaMetrics would silently drop or alter. */
export class Admission {
  readonly #slots = new Map<string, Slot>();

  /** Returns the point as it should be sent to VictoriaMetrics, or the reason to reject it. */
  admit(point: Point, limits: Limits, nowMs: number): Admitted | string {
    const { measurement, tags, fields: given, timeNs } = point;
    const timeMs = Number(timeNs / NS_PER_MS);
    const fault = timeFault(timeMs, limits, nowMs) ?? labelFault(tags, limits);
    if (fault !== undefined) return fault;
    const quality = (TIME_QUALITIES as readonly unknown[]).indexOf(given['tq']) + 1;
    const isReading = point instanceof ReadingPoint || (measurement === MEASUREMENTS.reading && quality > 0);
    const fields: Point['fields'] = {};
    const values: string[] = [];
    let texts = 0;
    for (const [name, value] of Object.entries(given)) {
      const isValue = !(isReading && READING_FIELDS.has(name));
      if (typeof value === 'string') {
        if (isReading && isValue) texts++;
        continue;
      }
      if (typeof value === 'bigint' && BigInt(Number(value)) !== value) {
        return `VictoriaMetrics stores 64-bit floats, which cannot hold the integer ${value}`;
      }
      if (isTooLong(`${measurement}_${name}`, limits.labelValueBytesMax)) {
        return `a metric name is longer than VictoriaMetrics' -maxLabelValueLen of ${limits.labelValueBytesMax} bytes`;
      }
      fields[name] = value;
      if (isValue) values.push(name);
    }
    if (values.length === 0 && (texts > 0 || !isReading))
      return 'VictoriaMetrics stores no text, and the point has no number';
    // Sends `tq` as a nonzero number instead of dropping it as text, since readings are counted by this field.
    if (isReading) fields['tq'] = quality;
    const admitted = { measurement, tags, fields, timeNs };
    const { dedupMs = 0 } = limits;
    if (dedupMs > 0 && !this.#claim(admitted, measuredFields(admitted), Math.ceil(timeMs / dedupMs))) {
      return collision(dedupMs);
    }
    return { point: admitted, texts };
  }

  /** Reserves the deduplication interval for the point's fields. False if another point has it; a resent point succeeds again. */
  #claim({ measurement, tags, timeNs }: Point, fields: readonly string[], interval: number): boolean {
    const series = measurement + JSON.stringify(tags);
    let slot = this.#slots.get(series);
    if (slot?.interval !== interval) {
      if (slot === undefined && this.#slots.size >= SLOTS_MAX) this.#slots.clear();
      slot = { interval, holders: new Map() };
      this.#slots.set(series, slot);
    }
    const { holders } = slot;
    if (fields.some((name) => (holders.get(name) ?? timeNs) !== timeNs)) return false;
    for (const name of fields) holders.set(name, timeNs);
    return true;
  }
}

/**
 * The names of a point's numeric fields, without a reading's metadata unless it has no others. They identify the point, since
 * readings with different metrics may share a millisecond.
 */
export function measuredFields({ measurement, fields }: Point): string[] {
  const numeric = Object.keys(fields).filter((name) => typeof fields[name] !== 'string');
  const measured = measurement === MEASUREMENTS.reading ? numeric.filter((name) => !READING_FIELDS.has(name)) : numeric;
  return measured.length > 0 ? measured : numeric;
}

/**
 * The rejection reason for a point whose deduplication interval already has another sample. A dead letter with exactly this text
 * stays rejected on replay.
 */
export function collision(dedupMs: number): string {
  return `VictoriaMetrics keeps one sample of a series per ${dedupMs} ms (-dedup.minScrapeInterval), and has another for this time`;
}

function timeFault(timeMs: number, { retentionMs, futureMs }: Limits, nowMs: number): string | undefined {
  if (timeMs < 0) return 'VictoriaMetrics stores no timestamps before 1970';
  if (retentionMs !== undefined && timeMs < nowMs - retentionMs + MARGIN_MS) {
    return `the timestamp is beyond VictoriaMetrics' retention of ${inDays(retentionMs)} (-retentionPeriod)`;
  }
  return timeMs > nowMs + futureMs - MARGIN_MS
    ? `the timestamp is more than ${inDays(futureMs)} ahead of VictoriaMetrics' clock`
    : undefined;
}

function labelFault(tags: Point['tags'], limits: Limits): string | undefined {
  const labels = Object.entries(tags).filter(([, value]) => value);
  if (labels.length + OWN_LABELS.length > limits.labelsMax) {
    return `the point has more labels than VictoriaMetrics' -maxLabelsPerTimeseries of ${limits.labelsMax}`;
  }
  for (const [name, value] of labels) {
    if (OWN_LABELS.includes(name)) return `VictoriaMetrics sets the label ${name} itself`;
    if (isTooLong(name, limits.labelNameBytesMax)) {
      return `a tag name is longer than VictoriaMetrics' limit of ${limits.labelNameBytesMax} bytes`;
    }
    if (isTooLong(value, limits.labelValueBytesMax)) {
      return `the tag ${name} is longer than VictoriaMetrics' -maxLabelValueLen of ${limits.labelValueBytesMax} bytes`;
    }
  }
  return undefined;
}

/** Whether the text exceeds `bytesMax` in UTF-8. Short texts skip the count, since a UTF-16 unit takes at most three bytes. */
function isTooLong(text: string, bytesMax: number): boolean {
  return text.length * 3 > bytesMax && Buffer.byteLength(text) > bytesMax;
}

function inDays(ms: number): string {
  const days = Number((ms / 86_400_000).toFixed(1));
  return days === 1 ? '1 day' : `${days} days`;
}
