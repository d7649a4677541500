import {
  escapeName,
  quoteString,
  ROW_HEAD,
  type RowField,
  type RowWrite,
} from '../../core/clients/store-client/index.ts';
import type { BodyRows, RowLayout, RowShape } from '../engine/index.ts';

const NEWLINE = 0x0a;
const SPACE = 0x20;
const MINUS = 0x2d;
const DOT = 0x2e;
const ZERO = 0x30;
const LOWER_I = 0x69;
const MILLION = 1_000_000;
/** The longest printed number, such as -0.0000012345678901234567, with room for the `i` of an integer. */
const NUMBER_BYTES_MAX = 26;
/** The longest printed timestamp, including the leading space and the line break. */
const TIMESTAMP_BYTES_MAX = 21;
const LAYOUTS_MAX = 1_024;
/** Strings that need no escaping or encoding. */
const PLAIN_TEXT = /^[ !#-[\]-~]*$/;

interface PrintedLayout extends RowLayout {
  /** The bytes before each value: a separator, the name and `=`. */
  readonly prefixes: readonly Uint8Array[];
  /** Maximum line length, excluding the key and strings. */
  readonly bytesMax: number;
}

type PrintedShape = RowShape & { layout: PrintedLayout };

/** Prints one sender's rows as line protocol, for the log and for other stores. */
export class RowPrinter {
  readonly #shapes: PrintedShape[] = [];
  readonly #layouts = new Map<string, PrintedLayout>();

  /** Call in the order in which writes were sent, since a write may use series that an earlier one declared. */
  print({ declarations, numbers, strings }: RowWrite): { body: Buffer; rows: BodyRows } {
    for (const { id, key, fields } of declarations) {
      if (this.#layouts.size >= LAYOUTS_MAX) this.#layouts.clear();
      this.#shapes[id] = { key, layout: this.#layouts.getOrInsertComputed(fields, () => layoutOf(fields)), keyAt: 0 };
    }
    const texts = strings.map((text) => (PLAIN_TEXT.test(text) ? `"${text}"` : Buffer.from(quoteString(text))));
    const shapes: (PrintedShape | undefined)[] = [];
    const rowAt: number[] = [];
    let bytesMax = 0;
    for (let at = 0; at < numbers.length;) {
      const shape = this.#shapes[numbers[at] as number] as PrintedShape;
      shapes.push(shape);
      rowAt.push(at);
      at += ROW_HEAD;
      bytesMax += shape.key.length + shape.layout.bytesMax;
      for (const field of shape.layout.fields) {
        if (field[1] === 'string') bytesMax += (texts[numbers[at] as number] as string | Buffer).length;
        at++;
      }
    }
    const body = Buffer.allocUnsafeSlow(bytesMax);
    const starts = [0];
    let end = 0;
    for (let line = 0; line < rowAt.length; line++) {
      const { key, layout } = shapes[line] as PrintedShape;
      const at = rowAt[line] as number;
      end = printAscii(body, end, key);
      for (let index = 0; index < layout.prefixes.length; index++) {
        end = printBytes(body, end, layout.prefixes[index] as Uint8Array);
        const type = (layout.fields[index] as RowField)[1];
        const value = numbers[at + ROW_HEAD + index] as number;
        const text = type === 'string' ? texts[value] : undefined;
        if (text === undefined) end = printNumber(body, end, value);
        else if (typeof text === 'string') end = printAscii(body, end, text);
        else {
          end = printBytes(body, end, text);
          // Marks the line as not pre-parsed, so that the parser handles its escapes and lone surrogates.
          shapes[line] = undefined;
        }
        if (type === 'integer') body[end++] = LOWER_I;
      }
      end = printTimestamp(body, end, numbers[at + 1] as number, numbers[at + 2] as number);
      starts.push(end);
    }
    return { body: body.subarray(0, end), rows: { shapes, starts, rowAt, numbers, strings } };
  }
}

function layoutOf(json: string): PrintedLayout {
  const fields: RowField[] = JSON.parse(json);
  const prefixes = fields.map(([name], at) => Buffer.from(`${at === 0 ? ' ' : ','}${escapeName(name)}=`));
  const bytesMax = prefixes.reduce((sum, { length }) => sum + length + NUMBER_BYTES_MAX, TIMESTAMP_BYTES_MAX);
  return { fields, prefixes, bytesMax, measurement: -1, places: [] };
}

// The print functions return the end offset. For so few bytes, a loop beats a Buffer call.

function printAscii(body: Buffer, start: number, text: string): number {
  for (let at = 0; at < text.length; at++) body[start + at] = text.charCodeAt(at);
  return start + text.length;
}

function printBytes(body: Buffer, start: number, bytes: Uint8Array): number {
  for (let at = 0; at < bytes.length; at++) body[start + at] = bytes[at] as number;
  return start + bytes.length;
}

/** Prints an integer below 2^31, zero-padded to `width`. */
function printDigits(body: Buffer, start: number, value: number, width = 1): number {
  let digits = 1;
  for (let limit = 10; limit <= value; limit *= 10) digits++;
  const end = start + Math.max(digits, width);
  for (let at = end - 1, rest = value | 0; at >= start; at--) {
    const tens = (rest / 10) | 0;
    body[at] = ZERO + rest - tens * 10;
    rest = tens;
  }
  return end;
}

/** Matches `String(value)`, without allocating for the usual three decimals or fewer. */
function printNumber(body: Buffer, start: number, value: number): number {
  const size = Math.abs(value);
  const thousandths = Math.round(size * 1_000);
  if (size >= MILLION || thousandths / 1_000 !== size) return printAscii(body, start, String(value));
  let end = start;
  if (value < 0) body[end++] = MINUS;
  const whole = Math.floor(size);
  end = printDigits(body, end, whole);
  if (whole === size) return end;
  body[end++] = DOT;
  end = printDigits(body, end, thousandths - whole * 1_000, 3);
  while (body[end - 1] === ZERO) end--;
  return end;
}

function printTimestamp(body: Buffer, start: number, ms: number, restNs: number): number {
  const millions = Math.floor(ms / MILLION);
  let end = start;
  body[end++] = SPACE;
  if (millions > 0) end = printDigits(body, end, millions);
  end = printDigits(body, end, ms - millions * MILLION, millions > 0 ? 6 : 1);
  end = printDigits(body, end, restNs, 6);
  body[end] = NEWLINE;
  return end + 1;
}
