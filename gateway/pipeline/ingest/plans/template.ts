import type { Converter } from '../../../../core/protocol/index.ts';

/** The kinds of slot, which is a variable value between two constant parts of a payload. `bare`: the whole payload is a number. */
export const SLOTS = { number: 0, bare: 1, boolean: 2, text: 3 } as const;
export const SLOTS_MAX = 128;

/** A field of the reading: a slot's value, converted if it has a unit, or else a constant. */
export interface FieldSource {
  /** The index of the slot that holds the field's value, or NONE for a constant. */
  slot: number;
  convert: Converter | undefined;
  constant: number | string;
  /** The valid range. A value outside it is left to the general decoder, which reports it. */
  min: number;
  max: number;
}

/** Describes how to decode payloads that differ only in their values. Devices with the same firmware share one template. */
export interface Template {
  constants: DataView;
  /** Where each constant part ends in `constants`. A slot follows every part but the last. */
  partEnds: Uint16Array;
  slots: Uint8Array;
  fields: readonly FieldSource[];
  /** The indexes of the slots that hold the timestamp, sequence number, boot id and time string; NONE if absent. */
  tsSlot: number;
  seqSlot: number;
  bootSlot: number;
  timeSlot: number;
  /** Slots whose text determines field names, such as a sensor's id. Each plan stores the texts that it expects there. */
  boundSlots: readonly number[];
  /** Parses the time string in `timeSlot`; see PayloadRules. */
  timeOf: ((text: string, receivedMs: number) => unknown) | undefined;
  /** The readings' time quality, as an index into TIME_QUALITIES. Used only if there is no `timeSlot`. */
  timeQuality: number;
  hasTieBreak: boolean;
  /** FLAGS.decoded or 0. */
  flags: number;
}

const QUOTE = 0x22;
const PLUS = 0x2b;
const MINUS = 0x2d;
const DOT = 0x2e;
const ZERO = 0x30;
const NINE = 0x39;
const COLON = 0x3a;
const BACKSLASH = 0x5c;
const LOWER_E = 0x65;
const LOWER_CASE = 0x20;
const TRUE = Buffer.from('true').readInt32LE();
const FALS = Buffer.from('fals').readInt32LE();
/**
 * With at most this many digits, a number's digits and its power of ten are exact doubles, so one division rounds correctly
 * (Clinger 1990).
 */
const EXACT_DIGITS_MAX = 15;
const POWERS = Float64Array.from({ length: EXACT_DIGITS_MAX + 1 }, (_, power) => Number(`1e${power}`));
const JSON_NUMBER = /^-?(?:0|[1-9]\d*)(?:\.\d+)?(?:e[+-]?\d+)?$/i;
const MISMATCH = -1;

/** Matches payloads against templates, without allocating. */
export class Scanner {
  /** After a match, each payload slot's content: a number's value, 0 or 1 for a boolean, or a string's start offset in `bytes`. */
  readonly values = new Float64Array(SLOTS_MAX);
  /** After a match, the end offset in `bytes` of each slot that holds a string. */
  readonly textEnds = new Uint32Array(SLOTS_MAX);
  readonly bytes: Buffer;
  readonly #view: DataView;

  constructor(bytes: Buffer) {
    this.bytes = bytes;
    this.#view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  }

  matches({ constants, partEnds, slots }: Template, start: number, end: number): boolean {
    const view = this.#view;
    let at = start;
    let from = 0;
    for (let slot = 0; ; slot++) {
      const to = partEnds[slot] as number;
      if (at + to - from > end) return false;
      for (; from + 4 <= to; from += 4, at += 4) {
        if (view.getInt32(at, true) !== constants.getInt32(from, true)) return false;
      }
      for (; from < to; from++, at++) if (view.getUint8(at) !== constants.getUint8(from)) return false;
      if (slot === slots.length) return at === end;
      const kind = slots[slot];
      if (kind === SLOTS.text) at = this.#text(slot, at, end);
      else if (kind === SLOTS.boolean) at = this.#boolean(slot, at, end);
      else at = this.#number(slot, at, end, kind === SLOTS.bare);
      if (at === MISMATCH) return false;
    }
  }

  text(slot: number): string {
    return this.bytes.toString('latin1', this.values[slot], this.textEnds[slot]);
  }

  hasText(slot: number, text: string): boolean {
    return this.equals(text, this.values[slot] as number, this.textEnds[slot] as number);
  }

  equals(text: string, start: number, end: number): boolean {
    if (end - start !== text.length) return false;
    const { bytes } = this;
    for (let at = start; at < end; at++) if (bytes[at] !== text.charCodeAt(at - start)) return false;
    return true;
  }

  /** Scans a JSON number below 2^53 into the slot, with the value that JSON.parse would give. Returns its end offset or MISMATCH. */
  #number(slot: number, start: number, end: number, isBare: boolean): number {
    const { bytes } = this;
    const first = bytes[start] === MINUS ? start + 1 : start;
    let digits = 0;
    let dot = MISMATCH;
    let isDecimal = true;
    let at = first;
    for (; at < end; at++) {
      const byte = bytes[at] as number;
      if (byte >= ZERO && byte <= NINE) digits = digits * 10 + (byte - ZERO);
      else if (byte === DOT && dot === MISMATCH) dot = at;
      else if ((byte | LOWER_CASE) === LOWER_E || byte === PLUS || byte === MINUS) isDecimal = false;
      else break;
    }
    const whole = (dot === MISMATCH ? at : dot) - first;
    const decimals = dot === MISMATCH ? 0 : at - dot - 1;
    if (isDecimal && whole + decimals <= EXACT_DIGITS_MAX) {
      if (whole <= 0 || (whole > 1 && bytes[first] === ZERO) || dot === at - 1) return MISMATCH;
      const size = digits / (POWERS[decimals] as number);
      this.values[slot] = first === start ? size : -size;
      return at;
    }
    // Leaves a bare 1234E5 or long run of digits to the general decoder, since it may be an identifier.
    const text = isBare ? '' : bytes.toString('latin1', start, at);
    this.values[slot] = Number(text);
    return JSON_NUMBER.test(text) && Math.abs(Number(text)) <= Number.MAX_SAFE_INTEGER ? at : MISMATCH;
  }

  #boolean(slot: number, at: number, end: number): number {
    const word = at + 4 <= end ? this.#view.getInt32(at, true) : 0;
    this.values[slot] = word === TRUE ? 1 : 0;
    if (word === TRUE) return at + 4;
    return word === FALS && at + 4 < end && this.bytes[at + 4] === LOWER_E ? at + 5 : MISMATCH;
  }

  /** Scans a string of printable ASCII without escapes. Refuses a leading colon, which `parsePayload` takes for a repeated key. */
  #text(slot: number, start: number, end: number): number {
    const { bytes } = this;
    if (bytes[start] === COLON) return MISMATCH;
    let at = start;
    for (; at < end && bytes[at] !== QUOTE; at++) {
      const byte = bytes[at] as number;
      if (byte < 0x20 || byte > 0x7e || byte === BACKSLASH) return MISMATCH;
    }
    this.values[slot] = start;
    this.textEnds[slot] = at;
    return at;
  }
}
