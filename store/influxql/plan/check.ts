import { LatticeError } from '../../../core/base/errors/index.ts';
import type { CallExpr, Expr, SelectStatement } from '../ast.ts';
import { literalOf } from '../expression.ts';
import { isMath, mathArity } from '../math.ts';
import { type Arguments, type FunctionRule, ruleOf } from './function-rules.ts';
import { print } from './print.ts';
import { splitTime } from './time-range.ts';

export interface CheckOptions {
  nowNs: bigint;
  /** The enclosing statement, when checking a subquery. */
  outer?: { hasInterval: boolean; isDescending: boolean };
}

/** Validates a SELECT and its subqueries. Throws QUERY_SYNTAX with influxd's messages, or QUERY_UNSUPPORTED. */
export function checkSelect(statement: SelectStatement, options: CheckOptions): void {
  const { rest } = splitTime(statement.where, options.nowNs, statement.timeZone);
  if (rest !== undefined) checkCondition(rest);
  for (const dimension of statement.groupBy) if (dimension.type === 'invalid') throw fault(dimension.reason);
  const intervals = statement.groupBy.filter((dimension) => dimension.type === 'time').length;
  if (intervals > 1) throw fault('multiple time dimensions not allowed');
  const { outer } = options;
  if (outer !== undefined && statement.isOrdered && statement.isDescending !== outer.isDescending) {
    throw fault('subqueries must be ordered in the same direction as the query itself');
  }
  const isInherited = intervals === 0 && outer?.hasInterval === true;
  const hasInterval = intervals > 0 || isInherited;
  new FieldChecker(statement, hasInterval, isInherited).run();
  const isDescending = outer?.isDescending ?? statement.isDescending;
  for (const source of statement.sources) {
    if (source.type === 'subquery') checkSelect(source.statement, { ...options, outer: { hasInterval, isDescending } });
  }
}

function checkCondition(expr: Expr): void {
  if (expr.type === 'binary') {
    checkCondition(expr.left);
    checkCondition(expr.right);
  } else if (expr.type === 'call') {
    if (!isMath(expr.name)) throw fault(`invalid function call in condition: ${print(expr)}`);
    checkMathArguments(expr);
    expr.args.forEach(checkCondition);
  }
}

function checkMathArguments({ name, args }: CallExpr): void {
  if (args.length === mathArity(name)) return;
  throw fault(`invalid number of arguments for ${name}, expected ${mathArity(name)}, got ${args.length}`);
}

class FieldChecker {
  readonly #statement: SelectStatement;
  readonly #hasInterval: boolean;
  readonly #inheritsInterval: boolean;
  #calls = 0;
  #hasPlain = false;
  #hasDistinct = false;
  #onlySelectors = true;
  /** `top` or `bottom`, if the statement calls either. */
  #extreme: string | undefined;
  #allowsWildcard = true;

  constructor(statement: SelectStatement, hasInterval: boolean, inheritsInterval: boolean) {
    this.#statement = statement;
    this.#hasInterval = hasInterval;
    this.#inheritsInterval = inheritsInterval;
  }

  run(): void {
    const { fields, fill } = this.#statement;
    const shown = fields.filter(({ expr }) => expr.type !== 'ref' || expr.name !== 'time');
    for (const { expr } of shown) {
      this.#allowsWildcard = true;
      this.#field(expr);
    }
    if (shown.length === 0) throw fault('at least 1 non-time field must be queried');
    if (this.#calls > 1 && this.#extreme !== undefined) throw this.#extremeFault();
    if (this.#calls === 0) {
      if (fill === 'none' || fill === 'linear') throw fault(`fill(${fill}) must be used with a function`);
      if (this.#hasInterval && !this.#inheritsInterval)
        throw fault('GROUP BY requires at least one aggregate function');
    }
    if (this.#hasDistinct && (this.#calls !== 1 || this.#hasPlain)) {
      throw fault('aggregate function distinct() cannot be combined with other functions or fields');
    }
    if (!this.#hasPlain) return;
    if (!this.#onlySelectors) throw fault('mixing aggregate and non-aggregate queries is not supported');
    if (this.#calls > 1) throw fault('mixing multiple selector functions with tags or fields is not supported');
  }

  #field(expr: Expr): void {
    switch (expr.type) {
      case 'ref':
        this.#hasPlain = true;
        return;
      case 'wildcard':
      case 'regex':
        this.#hasPlain = true;
        if (!this.#allowsWildcard) throw fault(`unable to use ${expr.type} in a binary expression`);
        return;
      case 'call':
        this.#call(expr);
        return;
      case 'binary': {
        this.#allowsWildcard = false;
        const sides = [expr.left, expr.right].filter((side) => !isLiteral(side));
        if (sides.length === 0) throw fault('cannot perform a binary expression on two literals');
        for (const side of sides) this.#field(side);
        return;
      }
      default:
        throw fault('field must contain at least one variable');
    }
  }

  #call(call: CallExpr): void {
    const { name, args } = call;
    if (isMath(name)) {
      checkMathArguments(call);
      for (const arg of args) if (!isLiteral(arg)) this.#field(arg);
      return;
    }
    this.#calls++;
    if (name === 'distinct') {
      this.#distinct(args, false);
      return;
    }
    if (name === 'top' || name === 'bottom') {
      this.#topOrBottom(call);
      return;
    }
    const rule = ruleOf(name);
    rule.check(args);
    if (!rule.isSelector) this.#onlySelectors = false;
    this.#firstArgument(call, rule);
  }

  #firstArgument({ name, args }: CallExpr, rule: FunctionRule): void {
    const [first] = args as [Expr];
    if (first.type === 'call' && rule.over !== 'field') {
      if (rule.over === 'windows' && !this.#hasInterval) throw fault(`${name} aggregate requires a GROUP BY interval`);
      if (first.name === 'distinct') this.#distinct(first.args, true);
      else if (rule.over === 'distinct') throw fault(`expected field argument in ${name}()`);
      else this.#call(first);
      return;
    }
    if (rule.over === 'windows' && this.#hasInterval && !this.#inheritsInterval) {
      throw fault(`aggregate function required inside the call to ${name}`);
    }
    if (first.type === 'ref') return;
    if (first.type !== 'wildcard' && first.type !== 'regex') throw fault(`expected field argument in ${name}()`);
    if (!this.#allowsWildcard) {
      throw fault(`unsupported expression with ${first.type === 'regex' ? 'regex field' : 'wildcard'}: ${name}()`);
    }
    this.#onlySelectors = false;
  }

  #distinct(args: Arguments, isNested: boolean): void {
    if (args.length === 0) throw fault('distinct function requires at least one argument');
    if (args.length > 1) throw fault('distinct function can only have one argument');
    if (args[0]?.type !== 'ref') throw fault('expected field argument in distinct()');
    if (!isNested) this.#hasDistinct = true;
    this.#onlySelectors = false;
  }

  #topOrBottom({ name, args }: CallExpr): void {
    if (this.#extreme !== undefined) throw this.#extremeFault();
    if (args.length < 2)
      throw fault(`invalid number of arguments for ${name}, expected at least 2, got ${args.length}`);
    const last = args.at(-1) as Expr;
    const { limit: rowsMax } = this.#statement.rows;
    if (last.type !== 'integer') throw fault(`expected integer as last argument in ${name}(), found ${print(last)}`);
    if (last.value <= 0n) throw fault(`limit (${last.value}) in ${name} function must be at least 1`);
    if (rowsMax > 0 && last.value > rowsMax) {
      throw fault(
        `limit (${last.value}) in ${name} function can not be larger than the LIMIT (${rowsMax}) in the select statement`,
      );
    }
    const [first, ...tags] = args.slice(0, -1) as [Expr, ...Expr[]];
    if (first.type !== 'ref') throw fault(`expected first argument to be a field in ${name}(), found ${print(first)}`);
    for (const tag of tags) {
      if (tag.type !== 'ref') throw fault(`only fields or tags are allowed in ${name}(), found ${print(tag)}`);
      if (this.#statement.target === undefined) this.#hasPlain = true;
    }
    this.#extreme = name;
  }

  #extremeFault(): LatticeError {
    return fault(`selector function ${this.#extreme}() cannot be combined with other functions`);
  }
}

function isLiteral(expr: Expr): boolean {
  return expr.type === 'duration' || (expr.type !== 'regex' && literalOf(expr) !== undefined);
}

function fault(message: string): LatticeError {
  return new LatticeError('QUERY_SYNTAX', message);
}
