import { parseDuration } from '../../../core/base/time/duration.ts';

/* Parses what people type. `field` is the label of the field that shows the error. */

export class FieldError extends Error {
  readonly field: string;

  constructor(field: string, message: string) {
    super(message);
    this.field = field;
  }
}

/** Accepts a decimal point or comma, and the field's own `unit` after the number. */
export function numberOf(field: string, input: string, unit = ''): number {
  const typed = input.trim().replace(/^[−–]/, '-');
  const text = typed.endsWith(unit) ? typed.slice(0, typed.length - unit.length).trim() : typed;
  const decimal = text.replace(',', '.');
  if (/^[-+]?[1-9]\d{0,2},\d{3}$/.test(text))
    throw new FieldError(field, `${text} can be read in two ways. Write ${text.replace(',', '')} or ${+decimal}.`);
  if (/^[-+]?[\d.]+(e[-+]?\d+)?$/i.test(decimal) && Number.isFinite(+decimal)) return +decimal;
  throw new FieldError(field, `${field} must be a number, such as -0.7 or 1500.`);
}

export function durationMsOf(field: string, input: string): number {
  const ms = parseDuration(input);
  if (ms >= 0) return ms;
  throw new FieldError(field, `${field} must be a duration such as 10 minutes or 2 h.`);
}

/** Undefined for an empty field. */
export function optional<T>(parse: (field: string, text: string) => T, field: string, text = ''): T | undefined {
  return text.trim() === '' ? undefined : parse(field, text);
}

/** A name for URLs, topics and the command line that is not `taken`: "Cold room" becomes `cold-room`. A valid name is kept. */
export function nameFor(label: string, taken: readonly string[]): string {
  if (/^[a-z\d][\w.-]{0,63}$/i.test(label) && !taken.includes(label)) return label;
  const words = label.normalize('NFKD').replace(/\p{M}/gu, '').toLowerCase();
  const stem = words.match(/[a-z\d]+/g)?.join('-') ?? 'rule';
  let name = stem.slice(0, 56);
  for (let copy = 2; taken.includes(name); copy++) name = `${stem.slice(0, 56)}-${copy}`;
  return name;
}
