// jsep reads operators, by precedence, and literals. The operands are read here, in a hook, because metric and device names are not
// JavaScript identifiers. That also keeps jsep from reading member access, arrays and sequences.
import jsep from 'jsep';
import { type ErrorFacts, LatticeError } from '../../base/errors/index.ts';
import { parseDuration } from '../../base/time/duration.ts';
import { DAY_MS } from '../../base/time/units.ts';
import { SYMBOL } from '../amounts.ts';
import { FUNCTIONS } from './functions.ts';
import {
  type BinaryOperator,
  COMPARISONS,
  type Expression,
  type ExpressionNode,
  isSameReference,
  type Reference,
  WINDOW_FUNCTIONS,
  type Window,
} from './tree.ts';

/** A rule's `condition` may also have `any`, `battery low` and attributes. One that was just `typed` may have units too. */
export type Dialect = 'formula' | 'condition' | 'typed';

export const EXPRESSION_LENGTH_MAX = 1_000;
const DEPTH_MAX = 32;
const WINDOW_MS = { min: 1_000, max: 31 * DAY_MS };

/** A hyphen is a minus, except in `DS18B20-1.temperature`, where it cannot be. */
const METRIC = /[\p{L}_][\p{L}\d_]*(?:(?:-\d\w*(?=\.\p{L}))?\.[\p{L}\d_]+)*/uy;
const DEVICE = /\w+(?:[.-]+\w+)*/y;
const QUOTED = /`[^`\p{Cc}]+`/uy;
const NOT = /not(?=[\s(`])|NOT(?=[\s(`])|!(?!=)/y;
const KEYWORD = /^(?:and|or|not|true|false)$/i;
const ATTRIBUTE = /@\p{L}[\p{L}\p{N}_]*/uy;
const NUMBER = /(?:\d+\.?\d*|\.\d+)(?:e[+-]?\d+)?/iy;
/** A `%` before an operand is the remainder. */
const UNIT = new RegExp(`\\s*(?!%\\s*(?!and\\b|or\\b)[\\w(.@])(?:${SYMBOL.source})(?:/\\p{L}+)?`, 'iuy');
const SPAN = /\s*(?:today|[\d.]+\s*[a-z][\w. ]*?)\s*(?=\))/iy;
/** A name or a text in quotes, or one without spaces and without the signs that only an expression has. */
const WORD = /"[^"]*"|'[^']*'|[^\s<>=!"'`()@+*^&|?]+/y;
const TEXT = `(?![-+−]?[\\d.])(?:${WORD.source})`;
/** One comparison with a constant. Its words need no backquotes, as in `probe-1 > 5`, `"air temp" > 5` or `mode == eco-2`. */
const LONE = new RegExp(
  `^\\s*(?!-)(?:${WORD.source})\\s*(?:[=!]?=\\s*(?<text>${TEXT})|(?:[<>=!]=|[<>=])\\s*(?:[-+−]?${NUMBER.source}(?:${UNIT.source})?|${ATTRIBUTE.source}))\\s*$`,
  'diu',
);
const PRECEDENCE = ['or || OR', 'and && AND', 'not ! NOT', `${COMPARISONS.join(' ')} =`, '+ - −', '* / %'].map(
  (level) => level.split(' '),
);
const ALIASES: Record<string, string> = { '||': 'or', '&&': 'and', '!': 'not', '=': '==', '−': '-' };
const NAMES_HINT = 'Write a name with other characters in backquotes, as in `probe-a.temperature`.';

type Scope = jsep.HookScope;
type Parsed =
  | { type: 'Operand'; node: ExpressionNode | undefined; from: number }
  | { type: 'BinaryExpression'; operator: string; left: Parsed; right: Parsed }
  | { type: 'ConditionalExpression'; test: Parsed; consequent: Parsed; alternate: Parsed };

/** The state of the one parse in progress. `metrics` and `devices` have the position of each name. */
let state: {
  dialect: Dialect;
  /** Where the name and the text of a LONE comparison start. */
  words: (number | undefined)[];
  references: Reference[];
  numbers: Expression['numbers'];
  metrics: (Reference & { from: number; to: number })[];
  devices: { name: string; from: number; to: number }[];
  depth: number;
};
let isConfigured = false;

/** Throws USAGE, with a caret under the fault. */
export function parseExpression(text: string, dialect: Dialect = 'formula'): Expression {
  if (text.length > EXPRESSION_LENGTH_MAX) {
    throw invalid(`The expression is longer than ${EXPRESSION_LENGTH_MAX} characters.`);
  }
  if (!isConfigured) configure();
  const lone = dialect === 'formula' ? null : LONE.exec(text);
  const words = lone ? [text.search(/\S/), lone.indices?.groups?.['text']?.[0]] : [];
  state = { dialect, words, references: [], numbers: [], metrics: [], devices: [], depth: 0 };
  // jsep knows only ASCII's spaces, and pasted text often has a no-break space.
  const spaced = text.replace(/("[^"]*"|'[^']*'|`[^`]*`)|[^\S ]/g, (_, inQuotes?: string) => inQuotes ?? ' ');
  const scope = new (jsep as unknown as { Jsep: new (text: string) => Scope }).Jsep(spaced);
  try {
    const root = expression(scope);
    if (scope.index < text.length) unexpected(scope, 'an operator');
    return { text, root, references: state.references, numbers: state.numbers };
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
export function renameDevice(text: string, from: string, to: string, dialect?: Dialect): string {
  parseExpression(text, dialect);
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
    const isNot = !state.words.includes(from) && take({ expr: this.expr, index: from }, NOT);
    const node = isNot ? undefined : operand(this);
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
    '>': `Compare with ${COMPARISONS.join(' ')}.`,
    ',': 'Write decimals with a point.',
    '@': 'Put spaces around a minus that follows a device name.',
  };
  return scope.throwError(
    `Expected ${expected}. ${hints[scope.char] ?? (/[.#:/[\p{M}\p{L}]/u.test(scope.char) ? NAMES_HINT : '')}`.trim(),
  );
}

/** Reads a signed power, so that `-2 ^ 2` is -4. */
function operand(scope: Scope): ExpressionNode {
  if (++state.depth > DEPTH_MAX) scope.throwError(`The expression has more than ${DEPTH_MAX} levels`);
  scope.gobbleSpaces();
  const from = scope.index;
  const sign = state.words.includes(from) ? undefined : take(scope, /[-+−]/y);
  let node = sign === undefined ? primary(scope) : operand(scope);
  if (sign !== undefined) {
    const last = state.numbers.at(-1);
    if (last?.node === node && last.to === scope.index) last.from = from;
    if (sign !== '+' && node.type === 'literal' && typeof node.value === 'number') node.value = 0 - node.value;
    else if (sign !== '+') node = { type: 'unary', operator: '-', operand: node };
  } else if (take(scope, /\s*(?:\^|\*\*)/y))
    node = { type: 'binary', operator: '^', left: node, right: operand(scope) };
  state.depth--;
  return node;
}

function primary(scope: Scope): ExpressionNode {
  const from = scope.index;
  if (state.words.includes(from)) {
    const word = (take(scope, WORD) as string).replace(/^["']|["']$/g, '');
    if (from !== state.words[0]) return { type: 'literal', value: word };
    return word === '' ? fail(scope, from, 'Expected a metric') : referenceTo({ metric: word });
  }
  if (/['"]/.test(scope.char))
    return { type: 'literal', value: (scope.gobbleStringLiteral() as jsep.Literal).value as string };
  if (/[\d.]/.test(scope.char)) return number(scope);
  if (take(scope, /\(/y)) {
    const inner = expression(scope);
    return take(scope, /\)/y) ? inner : unexpected(scope, 'an operator or )');
  }
  const special = take(scope, ATTRIBUTE) ?? take(scope, /any +(?!(?:and|or)\b)(?=\p{L})|battery +(?=low\b)/iuy);
  if (special && state.dialect === 'formula')
    fail(scope, from, 'Only a rule can read attributes, `any` and `battery low`');
  if (special?.startsWith('@')) return referenceTo({ metric: special, attribute: special.slice(1) });
  const word = take(scope, METRIC);
  if (word !== undefined && KEYWORD.test(word)) {
    if (!/^(?:true|false)$/i.test(word)) fail(scope, from, 'Expected a number or a metric');
    return { type: 'literal', value: Number(word.toLowerCase() === 'true') };
  }
  if (word !== undefined && take(scope, /\s*\(/y)) return call(scope, word, from);
  const metric = word ?? take(scope, QUOTED)?.slice(1, -1) ?? unexpected(scope, 'a number or a metric');
  const to = scope.index;
  const named = take(scope, /@/y) ? { device: deviceName(scope) } : {};
  state.metrics.push({ metric, ...named, from, to });
  if (special === undefined) return referenceTo({ metric, ...named });
  return referenceTo({
    metric: /^b/i.test(special) ? 'battery low' : metric.toLowerCase(),
    ...named,
    isQuantity: true,
  });
}

function referenceTo(reference: Reference): ExpressionNode & { type: 'reference' } {
  const known = state.references.findIndex((other) => isSameReference(other, reference));
  return { type: 'reference', index: known >= 0 ? known : state.references.push(reference) - 1 };
}

function number(scope: Scope): ExpressionNode {
  const from = scope.index;
  const isTyped = state.dialect === 'typed';
  const value = Number(isTyped ? take(scope, NUMBER) : (scope.gobbleNumericLiteral() as jsep.Literal).value);
  if (!Number.isFinite(value)) fail(scope, from, 'The number is not finite');
  const symbol = isTyped ? take(scope, UNIT)?.trim() : undefined;
  const node = { type: 'literal' as const, value };
  state.numbers.push({ node, from, to: from + scope.expr.slice(from, scope.index).trimEnd().length, symbol });
  return node;
}

function deviceName(scope: Scope): string {
  const from = scope.index;
  const name = take(scope, DEVICE) ?? take(scope, QUOTED)?.slice(1, -1) ?? unexpected(scope, 'a device name');
  state.devices.push({ name, from, to: scope.index });
  return name;
}

function call(scope: Scope, name: string, from: number): ExpressionNode {
  const [builtIn, fn] = [FUNCTIONS.get(name), WINDOW_FUNCTIONS.find((each) => each === name)];
  if (!builtIn && !fn)
    fail(
      scope,
      from,
      `Unknown function. There are ${[...new Set([...FUNCTIONS.keys(), ...WINDOW_FUNCTIONS])].join(', ')}`,
    );
  const args = [expression(scope)];
  while (take(scope, /,/y)) {
    const at = scope.index;
    const span = fn && args.length === 1 && take(scope, SPAN)?.trim();
    // `min(t, 32F)` is the smaller of two values.
    if (fn && span && (!builtIn || /today/i.test(span) || parseDuration(span) >= 0))
      return windowed(scope, fn, args[0] as ExpressionNode, span, from);
    scope.index = at;
    args.push(expression(scope));
  }
  if (builtIn === undefined) return fail(scope, from, `Expected a metric and a duration, as in ${name}(weight, 1h)`);
  if (!take(scope, /\)/y)) unexpected(scope, 'a comma or )');
  if (args.length < builtIn.argumentsMin || args.length > builtIn.argumentsMax) {
    fail(scope, from, `Expected ${name}(${builtIn.parameters})`);
  }
  return { type: 'call', name, builtIn, args };
}

function windowed(
  scope: Scope,
  fn: Window['fn'],
  argument: ExpressionNode,
  written: string,
  from: number,
): ExpressionNode {
  const span = /^today$/i.test(written) ? 'today' : parseDuration(written);
  if (span !== 'today' && !(span >= WINDOW_MS.min && span <= WINDOW_MS.max))
    fail(
      scope,
      scope.expr.lastIndexOf(written, scope.index),
      'Expected a duration from 1s to 31d, such as 10m, or today',
    );
  take(scope, /\)/y);
  const referenceIn = (node: ExpressionNode): Reference | undefined => {
    const found = node.type === 'reference' ? state.references[node.index] : undefined;
    return found?.attribute || found?.window || found?.metric === 'battery low' ? undefined : found;
  };
  let [subject, test] = [referenceIn(argument), undefined as Window['test']];
  const operator = COMPARISONS.find((each) => argument.type === 'binary' && argument.operator === each);
  if (operator && argument.type === 'binary') {
    const { left, right } = argument;
    const word = /[=!]=/.test(operator) ? referenceIn(right) : undefined;
    const isText = word && !word.device && !word.isQuantity;
    const limit = right.type === 'literal' ? right.value : isText ? word.metric : undefined;
    if (limit !== undefined && (typeof limit === 'number' || /[=!]=/.test(operator)))
      [subject, test] = [referenceIn(left), { operator, limit }];
    // The word is text, as in `count(action == single, 1h)`, and no metric that the expression reads.
    if (
      isText &&
      word === state.references.at(-1) &&
      state.metrics.filter((each) => each.metric === word.metric).length === 1
    )
      state.references.pop();
    if (isText) argument.right = { type: 'literal', value: word.metric };
  }
  if (subject === undefined)
    fail(scope, from, `Expected one metric, or its comparison with a constant, as in ${fn}(power > 100, 1h)`);
  const window: Window = {
    fn,
    span,
    ...(test && { test }),
    key: [span, subject.isQuantity && 'any', test?.operator, test?.limit].join(' ').trim(),
  };
  return { ...referenceTo({ ...subject, window }), argument };
}

function expression(scope: Scope): ExpressionNode {
  const startOf = (node: Parsed): number =>
    node.type === 'Operand' ? node.from : startOf(node.type === 'BinaryExpression' ? node.left : node.test);
  const isComparison = (node: Parsed): boolean => 'operator' in node && /^[<>=]|!=/.test(node.operator);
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
    if (node.operator === '=' && state.dialect === 'formula')
      fail(scope, scope.expr.lastIndexOf('=', startOf(node.right)), 'Expected an operator. Compare with ==, <= or >=');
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
