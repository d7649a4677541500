import { type MeasurementRecord, noteWrite, type PolicyRecord, type SeriesRecord } from '../catalogue/index.ts';
import { ERA_S } from '../era.ts';
import type { HeadTable } from '../head/index.ts';

const NEWLINE = 0x0a;
const SPACE = 0x20;
const QUOTE = 0x22;
const COMMA = 0x2c;
const MINUS = 0x2d;
const DOT = 0x2e;
const ZERO = 0x30;
const NINE = 0x39;
const BACKSLASH = 0x5c;
const LOWER_F = 0x66;
const LOWER_I = 0x69;
const LOWER_T = 0x74;
const REST_OF_TRUE = Buffer.from('rue');
const REST_OF_FALSE = Buffer.from('alse');

/** Decimal digits that a double always holds exactly. */
const SAFE_DIGITS = 15;
/** Enough for any double that is printed without an exponent, such as the sum of a rollup. */
const FLOAT_DIGITS_MAX = 24;
const POWERS_OF_TEN = Array.from({ length: SAFE_DIGITS + 1 }, (_, exponent) => 10 ** exponent);

const NS_PER_S = 1_000_000_000;
const DIGITS_OF_S = 10;
const DIGITS_OF_NS_STAMP = 19;
const FIELDS_MAX = 1_024;
/** Scratch buffer for the current line's values. */
const VALUES = new Float64Array(FIELDS_MAX);

export interface QuickContext {
  policy: PolicyRecord;
  /** Nanoseconds per timestamp unit. Units over a second take the slow path. */
  stampUnitNs: number;
  /** Timestamps at or outside these limits take the slow path, which may reject them. */
  oldestS: number;
  latestS: number;
  tableOf(measurement: MeasurementRecord, era: number): HeadTable;
}

/**
 * Fast path for typical lines: a known series, the same fields as last time, plain numbers and a timestamp. It reads each byte
 * once and allocates nothing. All other lines go to line-protocol/parse.ts, whose semantics it must match.
 */
export class QuickLines {
  readonly #bytes: Buffer;
  readonly #words: DataView;
  readonly #context: QuickContext;
  readonly #values = VALUES;
  readonly #texts: string[] = [];
  /** The index of the previous line's series key in the KeyIndex, or -1. */
  #before = -1;
  #era = 0;
  #eraStartS = 0;
  #eraEndS = 0;
  /** Where the current line's timestamp ends. */
  #end = 0;
  #offsetNs = 0;

  constructor(bytes: Buffer, context: QuickContext) {
    this.#bytes = bytes;
    this.#words = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
    this.#context = context;
  }

  /** Stores the line at `start` and returns the next line's offset, or -1 if it needs the slow path. */
  take(start: number): number {
    const { keys } = this.#context.policy;
    const key = keys.findNext(this.#bytes, this.#words, start, this.#before);
    if (key < 0) return -1;
    const series = keys.owners[key] as SeriesRecord;
    const stampStart = this.#readFields(start + keys.lengthOf(key) + 1, series);
    if (stampStart < 0 || !this.#readStamp(stampStart)) return -1;
    this.#before = key;
    this.#store(series);
    return this.#end + 1;
  }

  #count = 0;

  #readFields(start: number, series: SeriesRecord): number {
    const { layout } = series;
    if (layout === undefined || layout.names.length > FIELDS_MAX) return -1;
    const bytes = this.#bytes;
    const { names, types } = layout;
    let at = start;
    for (let index = 0; index < names.length; index++) {
      const name = names[index] as Uint8Array;
      for (let letter = 0; letter < name.length; letter++) if (bytes[at + letter] !== name[letter]) return -1;
      at += name.length;
      const type = types[index];
      if (type === 'float' || type === 'integer') at = this.#readNumber(at, index, type === 'integer');
      else if (type === 'string') at = this.#readText(at, index);
      else at = this.#readBoolean(at, index);
      if (at < 0) return -1;
      const byte = bytes[at++];
      if (byte === SPACE) {
        this.#count = index + 1;
        return at;
      }
      if (byte !== COMMA) return -1;
    }
    return -1;
  }

  /** Up to 15 digits, mantissa and power of ten are exact, so one division rounds correctly (Clinger 1990). */
  #readNumber(start: number, index: number, isInteger: boolean): number {
    const bytes = this.#bytes;
    let at = start;
    const isNegative = bytes[at] === MINUS;
    if (isNegative) at++;
    const first = at;
    let mantissa = 0;
    let byte = bytes[at] as number;
    while (byte >= ZERO && byte <= NINE) {
      mantissa = mantissa * 10 + (byte - ZERO);
      byte = bytes[++at] as number;
    }
    let digits = at - first;
    let fraction = 0;
    if (byte === DOT && !isInteger) {
      const point = at;
      byte = bytes[++at] as number;
      while (byte >= ZERO && byte <= NINE) {
        mantissa = mantissa * 10 + (byte - ZERO);
        byte = bytes[++at] as number;
      }
      fraction = at - point - 1;
      digits += fraction;
    }
    if (digits === 0 || digits > (isInteger ? SAFE_DIGITS : FLOAT_DIGITS_MAX)) return -1;
    if (isInteger && bytes[at++] !== LOWER_I) return -1;
    const value =
      digits > SAFE_DIGITS
        ? Number(bytes.toString('latin1', first, at))
        : mantissa / (POWERS_OF_TEN[fraction] as number);
    this.#values[index] = isNegative ? 0 - value : value;
    return at;
  }

  #readText(start: number, index: number): number {
    const bytes = this.#bytes;
    if (bytes[start] !== QUOTE) return -1;
    let at = start + 1;
    for (; bytes[at] !== QUOTE; at++) {
      const byte = bytes[at];
      if (byte === undefined || byte === BACKSLASH || byte === NEWLINE) return -1;
    }
    this.#texts[index] = bytes.toString('utf8', start + 1, at);
    return at + 1;
  }

  #readBoolean(start: number, index: number): number {
    const bytes = this.#bytes;
    const letter = bytes[start];
    if (letter !== LOWER_T && letter !== LOWER_F) return -1;
    this.#values[index] = letter === LOWER_T ? 1 : 0;
    const next = bytes[start + 1];
    if (next === COMMA || next === SPACE) return start + 1;
    const rest = letter === LOWER_T ? REST_OF_TRUE : REST_OF_FALSE;
    for (let at = 0; at < rest.length; at++) if (bytes[start + 1 + at] !== rest[at]) return -1;
    return start + 1 + rest.length;
  }

  #readStamp(start: number): boolean {
    const bytes = this.#bytes;
    const { stampUnitNs, oldestS, latestS } = this.#context;
    let at = start;
    let high = 0;
    let low = 0;
    if (bytes[start + DIGITS_OF_NS_STAMP] === NEWLINE) {
      const words = this.#words;
      const first = fourDigits(words.getInt32(start, true));
      const second = fourDigits(words.getInt32(start + 4, true));
      const third = fourDigits(words.getInt32(start + 8, true));
      const fourth = fourDigits(words.getInt32(start + 12, true));
      if ((first | second | third | fourth) >= 0) {
        // The ten digits of seconds end in the middle of the third word.
        const lastOfSeconds = (third / 100) | 0;
        high = first * 1_000_000 + second * 100 + lastOfSeconds;
        low = (third - lastOfSeconds * 100) * 10_000 + fourth;
        at += 16;
      }
    }
    let byte = bytes[at] as number;
    while (byte >= ZERO && byte <= NINE) {
      if (at - start < DIGITS_OF_S) high = high * 10 + (byte - ZERO);
      else low = low * 10 + (byte - ZERO);
      byte = bytes[++at] as number;
    }
    if (at === start || (byte !== NEWLINE && at !== bytes.length)) return false;
    const digits = at - start;
    let seconds = high;
    let restNs = low;
    if (digits !== DIGITS_OF_NS_STAMP || stampUnitNs !== 1) {
      if (digits > SAFE_DIGITS + 1 || stampUnitNs > NS_PER_S) return false;
      const stamp = digits <= DIGITS_OF_S ? high : high * (POWERS_OF_TEN[digits - DIGITS_OF_S] as number) + low;
      if (stamp > Number.MAX_SAFE_INTEGER) return false;
      const unitsPerS = NS_PER_S / stampUnitNs;
      seconds = Math.floor(stamp / unitsPerS);
      let rest = stamp - seconds * unitsPerS;
      if (rest < 0) {
        // The quotient was rounded up to the next second.
        seconds--;
        rest += unitsPerS;
      }
      restNs = rest * stampUnitNs;
    }
    if (seconds <= oldestS || seconds >= latestS) return false;
    if (seconds < this.#eraStartS || seconds >= this.#eraEndS) {
      this.#era = Math.floor(seconds / ERA_S);
      this.#eraStartS = this.#era * ERA_S;
      this.#eraEndS = this.#eraStartS + ERA_S;
    }
    this.#offsetNs = (seconds - this.#eraStartS) * NS_PER_S + restNs;
    this.#end = at;
    return true;
  }

  #store(series: SeriesRecord): void {
    const { measurement, layout } = series;
    noteWrite(series, this.#era, this.#offsetNs);
    let { table } = measurement;
    if (table === undefined || table.era !== this.#era) table = this.#context.tableOf(measurement, this.#era);
    const row = table.append(series.id, this.#offsetNs);
    const { places, types } = layout as NonNullable<typeof layout>;
    for (let index = 0; index < this.#count; index++) {
      const place = places[index] as number;
      const column = table.columns[place] ?? table.column(place, types[index] as (typeof types)[number]);
      if (types[index] === 'string') column.values[row] = column.placeOf(this.#texts[index] as string);
      else column.values[row] = this.#values[index] as number;
    }
  }
}

/** Parses four little-endian ASCII digits; -1 if any is not a digit. */
function fourDigits(word: number): number {
  const digits = word ^ 0x3030_3030;
  if (((digits | (digits + 0x0606_0606)) & 0xf0f0_f0f0) !== 0) return -1;
  const pairs = (Math.imul(digits, 10) + (digits >> 8)) & 0x00ff_00ff;
  return (pairs & 0xff) * 100 + (pairs >> 16);
}
