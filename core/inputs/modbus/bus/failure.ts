/**
 * `connection`: the bus cannot be reached. `silence`: the unit did not respond. `refusal`: it rejected these addresses or this
 * function. `response`: it is busy, or its response was malformed.
 */
export type FailureKind = 'connection' | 'silence' | 'refusal' | 'response';

/** A request that failed. It is a result, not an Error, since a stack trace for each poll of a dead unit would be waste. */
export class Failure {
  readonly kind: FailureKind;
  readonly message: string;
  readonly exception: number | undefined;

  constructor(kind: FailureKind, message: string, exception?: number) {
    this.kind = kind;
    this.message = message;
    this.exception = exception;
  }
}

export const ILLEGAL_FUNCTION = 1;

/** Modbus Application Protocol V1.1b3, section 7. */
const EXCEPTIONS: Record<number, [FailureKind, string]> = {
  [ILLEGAL_FUNCTION]: ['refusal', 'illegal function'],
  2: ['refusal', 'illegal data address'],
  3: ['refusal', 'illegal data value'],
  4: ['refusal', 'device failure'],
  5: ['response', 'still processing'],
  6: ['response', 'device busy'],
  10: ['silence', 'the gateway has no path to it'],
  11: ['silence', 'no response behind the gateway'],
};

export function exceptionFailure(unit: number, code: number): Failure {
  const [kind, meaning] = EXCEPTIONS[code] ?? ['refusal', 'unknown meaning'];
  return new Failure(kind, `unit ${unit} returned exception ${code} (${meaning})`, code);
}
