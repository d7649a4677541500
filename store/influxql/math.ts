import type { Kind } from './operators.ts';
import type { ResultValue } from './result.ts';

type Compute = (...args: number[]) => number;

const FUNCTIONS: Readonly<Record<string, Compute>> = {
  abs: Math.abs,
  acos: Math.acos,
  asin: Math.asin,
  atan: Math.atan,
  atan2: Math.atan2,
  ceil: Math.ceil,
  cos: Math.cos,
  exp: Math.exp,
  floor: Math.floor,
  ln: Math.log,
  log: (value = Number.NaN, base = Number.NaN) => Math.log(value) / Math.log(base),
  log10: Math.log10,
  log2: Math.log2,
  pow: Math.pow,
  // Rounds half away from zero.
  round: (value = Number.NaN) => Math.sign(value) * Math.round(Math.abs(value)),
  sin: Math.sin,
  sqrt: Math.sqrt,
  tan: Math.tan,
};

const KEEP_WHOLE: ReadonlySet<string> = new Set(['abs', 'ceil', 'floor', 'round']);
const TWO_ARGUMENTS: ReadonlySet<string> = new Set(['atan2', 'log', 'pow']);

export function isMath(name: string): boolean {
  return Object.hasOwn(FUNCTIONS, name);
}

export function mathArity(name: string): number {
  return TWO_ARGUMENTS.has(name) ? 2 : 1;
}

export function mathKind(name: string, first: Kind): Kind {
  return KEEP_WHOLE.has(name) ? first : 'float';
}

/** Null if an argument is not a number. As in influxd 1.6, integers pass through abs and the rounding functions unchanged. */
export function computeMath(name: string, kind: Kind, args: readonly ResultValue[]): ResultValue {
  if (KEEP_WHOLE.has(name) && kind === 'integer') return args[0] ?? null;
  const numbers: number[] = [];
  for (const arg of args) {
    if (typeof arg !== 'number' && typeof arg !== 'bigint') return null;
    numbers.push(Number(arg));
  }
  return (FUNCTIONS[name] as Compute)(...numbers);
}
