import { LatticeError } from '../../../core/base/errors/index.ts';
import type { Expr } from '../ast.ts';
import { printDuration } from './print.ts';

export type Arguments = readonly Expr[];

export interface FunctionRule {
  /** Selects an existing point, so other fields and tags may be selected with it. */
  isSelector: boolean;
  /** The allowed first argument: a field; also distinct(); or, with GROUP BY time, an aggregate. */
  over: 'field' | 'distinct' | 'windows';
  check(args: Arguments): void;
}

/** Throws QUERY_SYNTAX for an unknown function, or QUERY_UNSUPPORTED. */
export function ruleOf(name: string): FunctionRule {
  if (UNSUPPORTED.has(name)) {
    throw new LatticeError('QUERY_UNSUPPORTED', `${name}() is not supported by the embedded store`);
  }
  const rule = Object.hasOwn(RULES, name) ? RULES[name] : undefined;
  if (rule === undefined) throw fault(`undefined function ${name}()`);
  return rule;
}

const UNSUPPORTED: ReadonlySet<string> = new Set([
  ...['sample', 'holt_winters', 'holt_winters_with_fit', 'chande_momentum_oscillator', 'relative_strength_index'],
  ...['exponential_moving_average', 'double_exponential_moving_average', 'triple_exponential_moving_average'],
  ...['kaufmans_efficiency_ratio', 'kaufmans_adaptive_moving_average', 'triple_exponential_derivative'],
]);

const plain = (name: string, isSelector: boolean, over: FunctionRule['over'] = 'field'): [string, FunctionRule] => [
  name,
  { isSelector, over, check: (args) => count(name, args, 1) },
];

const perUnit = (name: string): [string, FunctionRule] => [
  name,
  {
    isSelector: false,
    over: 'windows',
    check(args) {
      if (args.length < 1 || args.length > 2) {
        throw fault(
          `invalid number of arguments for ${name}, expected at least 1 but no more than 2, got ${args.length}`,
        );
      }
      checkUnit(args[1], (type) => `second argument to ${name} must be a duration, got ${type}`);
    },
  },
];

const RULES: Readonly<Record<string, FunctionRule>> = {
  ...Object.fromEntries(['max', 'min', 'first', 'last'].map((name) => plain(name, true))),
  ...Object.fromEntries(['sum', 'mean', 'median', 'mode', 'stddev', 'spread'].map((name) => plain(name, false))),
  ...Object.fromEntries([
    plain('count', false, 'distinct'),
    ...['difference', 'non_negative_difference', 'cumulative_sum'].map((name) => plain(name, false, 'windows')),
    ...['derivative', 'non_negative_derivative', 'elapsed'].map(perUnit),
  ]),
  percentile: {
    isSelector: true,
    over: 'field',
    check(args) {
      count('percentile', args, 2);
      if (args[1]?.type !== 'integer' && args[1]?.type !== 'number') {
        throw fault('expected float argument in percentile()');
      }
    },
  },
  moving_average: {
    isSelector: false,
    over: 'windows',
    check(args) {
      count('moving_average', args, 2);
      const size = args[1] as Expr;
      if (size.type !== 'integer') {
        throw fault(`second argument for moving_average must be an integer, got ${goType(size)}`);
      }
      if (size.value <= 1n) throw fault(`moving_average window must be greater than 1, got ${size.value}`);
    },
  },
  integral: {
    isSelector: false,
    over: 'field',
    check(args) {
      perUnit('integral')[1].check(args.slice(0, 1));
      if (args.length > 2) perUnit('integral')[1].check(args);
      checkUnit(args[1], () => 'second argument must be a duration');
    },
  },
};

function count(name: string, args: Arguments, expected: number): void {
  if (args.length === expected) return;
  throw fault(`invalid number of arguments for ${name}, expected ${expected}, got ${args.length}`);
}

function checkUnit(unit: Expr | undefined, message: (type: string) => string): void {
  if (unit === undefined) return;
  if (unit.type !== 'duration') throw fault(message(goType(unit)));
  if (unit.ns <= 0n) throw fault(`duration argument must be positive, got ${printDuration(unit.ns)}`);
}

/** influxd's error messages use its Go AST type names. */
function goType(expr: Expr): string {
  const names: Partial<Record<Expr['type'], string>> = {
    ref: 'VarRef',
    call: 'Call',
    binary: 'BinaryExpr',
    number: 'NumberLiteral',
    integer: 'IntegerLiteral',
    string: 'StringLiteral',
    boolean: 'BooleanLiteral',
    regex: 'RegexLiteral',
    wildcard: 'Wildcard',
  };
  return `*influxql.${names[expr.type]}`;
}

function fault(message: string): LatticeError {
  return new LatticeError('QUERY_SYNTAX', message);
}
