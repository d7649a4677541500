// jsep reads operators, by precedence, and literals. The operands are read here, in a hook, because metric and device names are not
// JavaScript identifiers. That also keeps jsep from reading member access, arrays and sequences.
import jsep from 'jsep';
import { type ErrorFacts, LatticeError } from '../../base/errors/index.ts';
import { FUNCTIONS } from './functions.ts';
import { type BinaryOperator, COMPARISONS, type Expression, type ExpressionNode, type Reference } from './tree.ts';

export const EXPRESSION_LENGTH_MAX = 1_000;
const DEPTH_MAX = 32;

/** A hyphen is a minus, except in `DS18B20-1.temperature`, where it cannot be. */
const METRIC = /[\p{L}_][\p{L}\d_]*(?:(?:-\d\w*(?=\.\p{L}))?\.[\p{L}\d_]+)*/uy;
const DEVICE = /\w+(?:[.-]+\w+)*/y;
const QUOTED = /`[^`\p{Cc}]+`/uy;
const NOT = /not(?=[\s(`])|NOT(?=[\s(`])|!(?!=)/y;
const KEYWORD = /^(?:and|or|not|true|false)$/i;
const PRECEDENCE = ['or || OR', 'and && AND', 'not ! NOT', COMPARISONS.join(' '), '+ -', '* / %'].map((level) =>
  level.split(' '),
);
const ALIASES: Record<string, string> = { '||': 'or', '&&': 'and', '!': 'not' };
const NAMES_HINT = 'Write a name with other characters in backquotes, as in `probe-a.temperature`.';

type Scope = jsep.HookScope;
type Parsed =
  | { type: 'Operand'; node: ExpressionNode | undefined; from: number }
  | { type: 'BinaryExpression'; operator: string; left: Parsed; right: Parsed }
  | { type: 'ConditionalExpression'; test: Parsed; consequent: Parsed; alternate: Parsed };

/** The state of the one parse in progress. `metrics` and `devices` have the position of each name. */
let state: {
  references: Reference[];
  metrics: (Reference & { from: number; to: number })[];
  devices: { name: string; from: number; to: number }[];
  depth: number;
};
let isConfigured = false;

/** Throws USAGE, with a caret under the fault. */
export function parseExpression(text: string): Expression {
  if (text.length > EXPRESSION_LENGTH_MAX) {
    throw invalid(`The expression is longer than ${EXPRESSION_LENGTH_MAX} characters.`);
  }
  if (!isConfigured) configure();
  state = { references: [], metrics: [], devices: [], depth: 0 };
  const scope = new (jsep as unknown as { Jsep: new (text: string) => Scope }).Jsep(text);
  try {
    const root = expression(scope);
    if (scope.index < text.length) unexpected(scope, 'an operator');
    return { text, root, references: state.references };
  } catch (error) {
    const { description, index } = error as { description?: string; index: number };
    if (description === undefined) throw error;
    const shown = (part: string): string => part.replace(/\p{Cc}/gu, ' ');
    const fault = description.startsWith('Variable names')
      ? `A number takes no unit, and a name starts with a letter. ${NAMES_HINT}`
      : description;
    const start = Math.max(0, index - 60);
    const excerpt = `  ${shown(text.slice(start, index + 40))}\n  ${' '.repeat(index - start)}^\n`;
    throw invalid(`${shown(fault).replace(/\.?$/, '.')}\n${excerpt}`, { fields: ['formula'] });
  }
}

function invalid(detail: string, facts?: ErrorFacts): LatticeError {
  return new LatticeError('USAGE', detail, { remedy: 'See docs/metrics.md for the syntax.', facts });
}

/** The reference as it is written in an expression. */
export function referenceText({ metric, device }: Reference): string {
  return quoted(metric, METRIC) + (device === undefined ? '' : `@${quoted(device, DEVICE)}`);
}

/** The expression with `@from` replaced by `@to`. */
export function renameDevice(text: string, from: string, to: string): string {
  parseExpression(text);
  const places = state.devices.filter(({ name }) => name === from);
  return places.reduceRight((result, at) => result.slice(0, at.from) + quoted(to, DEVICE) + result.slice(at.to), text);
}

/** The expression with each metric's name replaced by `nameOf`. */
export function respell(text: string, nameOf: (reference: Reference) => string): string {
  parseExpression(text);
  const places = state.metrics.filter((at) => nameOf(at) !== at.metric);
  return places.reduceRight((all, at) => all.slice(0, at.from) + quoted(nameOf(at), METRIC) + all.slice(at.to), text);
}

function quoted(name: string, pattern: RegExp): string {
  return take({ expr: name, index: 0 }, pattern) === name && !KEYWORD.test(name) ? name : `\`${name}\``;
}

function configure(): void {
  isConfigured = true;
  jsep.removeAllBinaryOps();
  for (const [level, names] of PRECEDENCE.entries()) {
    for (const name of names) jsep.addBinaryOp(name, level + 1, names.includes('not'));
  }
  jsep.hooks.add('gobble-token', function (env) {
    const from = this.index;
    // jsep's unary operators bind tightest, so `not` is a binary operator after an empty operand: `not a > 5` is `not (a > 5)`.
    const node = take({ expr: this.expr, index: from }, NOT) ? undefined : operand(this);
    env.node = { type: 'Operand', node, from };
  });
}

function take(scope: { expr: string; index: number }, pattern: RegExp): string | undefined {
  pattern.lastIndex = scope.index;
  const match = pattern.exec(scope.expr)?.[0];
  scope.index += match?.length ?? 0;
  return match;
}

function fail(scope: Scope, index: number, message: string): never {
  scope.index = index;
  return scope.throwError(message);
}

function unexpected(scope: Scope, expected: string): never {
  const hints: Record<string, string> = {
    '=': 'Compare with ==, <= or >=.',
    ',': 'Write decimals with a point.',
    '@': 'Put spaces around a minus that follows a device name.',
  };
  return scope.throwError(
    `Expected ${expected}. ${hints[scope.char] ?? (/[.#:/[\p{M}]/u.test(scope.char) ? NAMES_HINT : '')}`.trim(),
  );
}

/** Reads a signed power, so that `-2 ^ 2` is -4. */
function operand(scope: Scope): ExpressionNode {
  if (++state.depth > DEPTH_MAX) scope.throwError(`The expression has more than ${DEPTH_MAX} levels`);
  scope.gobbleSpaces();
  const sign = take(scope, /[+-]/y);
  let node = sign === undefined ? primary(scope) : operand(scope);
  if (sign === '-') {
    const value = node.type === 'literal' ? node.value : undefined;
    node =
      typeof value === 'number'
        ? { type: 'literal', value: 0 - value }
        : { type: 'unary', operator: '-', operand: node };
  } else if (take(scope, /\s*(?:\^|\*\*)/y))
    node = { type: 'binary', operator: '^', left: node, right: operand(scope) };
  state.depth--;
  return node;
}

function primary(scope: Scope): ExpressionNode {
  const from = scope.index;
  if (/[\d.'"]/.test(scope.char)) {
    const { value } = (
      /['"]/.test(scope.char) ? scope.gobbleStringLiteral() : scope.gobbleNumericLiteral()
    ) as jsep.Literal;
    if (typeof value === 'number' && !Number.isFinite(value)) fail(scope, from, 'The number is not finite');
    return { type: 'literal', value: value as number | string };
  }
  if (take(scope, /\(/y)) {
    const inner = expression(scope);
    return take(scope, /\)/y) ? inner : unexpected(scope, 'an operator or )');
  }
  const word = take(scope, METRIC);
  if (word !== undefined && KEYWORD.test(word)) {
    if (!/^(?:true|false)$/i.test(word)) fail(scope, from, 'Expected a number or a metric');
    return { type: 'literal', value: Number(word.toLowerCase() === 'true') };
  }
  if (word !== undefined && take(scope, /\s*\(/y)) return call(scope, word, from);
  const metric = word ?? take(scope, QUOTED)?.slice(1, -1) ?? unexpected(scope, 'a number or a metric');
  const to = scope.index;
  const device = take(scope, /@/y) ? deviceName(scope) : undefined;
  state.metrics.push({ metric, ...(device && { device }), from, to });
  const known = state.references.findIndex((other) => other.metric === metric && other.device === device);
  const index = known >= 0 ? known : state.references.push(device === undefined ? { metric } : { metric, device }) - 1;
  return { type: 'reference', index };
}

function deviceName(scope: Scope): string {
  const from = scope.index;
  const name = take(scope, DEVICE) ?? take(scope, QUOTED)?.slice(1, -1) ?? unexpected(scope, 'a device name');
  state.devices.push({ name, from, to: scope.index });
  return name;
}

function call(scope: Scope, name: string, from: number): ExpressionNode {
  const builtIn =
    FUNCTIONS.get(name) ?? fail(scope, from, `Unknown function. There are ${[...FUNCTIONS.keys()].join(', ')}`);
  const args = [expression(scope)];
  while (take(scope, /,/y)) args.push(expression(scope));
  if (!take(scope, /\)/y)) unexpected(scope, 'a comma or )');
  if (args.length < builtIn.argumentsMin || args.length > builtIn.argumentsMax) {
    fail(scope, from, `Expected ${name}(${builtIn.parameters})`);
  }
  return { type: 'call', name, builtIn, args };
}

function expression(scope: Scope): ExpressionNode {
  const startOf = (node: Parsed): number =>
    node.type === 'Operand' ? node.from : startOf(node.type === 'BinaryExpression' ? node.left : node.test);
  const isComparison = (node: Parsed): boolean =>
    'operator' in node && COMPARISONS.some((name) => name === node.operator);
  const convert = (node: Parsed): ExpressionNode => {
    if (node.type === 'Operand') return node.node ?? fail(scope, node.from, 'Put parentheses around this negation');
    if (node.type === 'ConditionalExpression') {
      return {
        type: 'conditional',
        test: convert(node.test),
        consequent: convert(node.consequent),
        alternate: convert(node.alternate),
      };
    }
    const operator = ALIASES[node.operator] ?? node.operator.toLowerCase();
    if (operator === 'not') {
      if (node.left.type === 'Operand' && node.left.node === undefined)
        return { type: 'unary', operator, operand: convert(node.right) };
      convert(node.left);
      fail(scope, startOf(node.right), 'Expected `and` or `or` before this negation');
    }
    if (isComparison(node) && isComparison(node.left)) {
      fail(scope, startOf(node.right), 'Comparisons do not chain. Write `x > 2 and x < 8`');
    }
    return {
      type: 'binary',
      operator: operator as BinaryOperator,
      left: convert(node.left),
      right: convert(node.right),
    };
  };
  return convert(scope.gobbleExpression() as unknown as Parsed);
}

export function referencesOf(formula: string): readonly Reference[] {
  try {
    return parseExpression(formula).references;
  } catch {
    // A formula that cannot be parsed may read any device. Return a placeholder device, so that a user who is
    // limited to some devices sees the formula's results only if their device pattern is `*`.
    return [{ device: '?', metric: '?' }];
  }
}
