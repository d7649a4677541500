import { parseDuration } from '../../base/time/duration.ts';
import { HOUR_MS } from '../../base/time/units.ts';
import { type Amount, amountAs } from '../amounts.ts';
import { parseExpression } from '../expression/parse.ts';
import { COMPARISONS, type ExpressionNode, type Reference } from '../expression/tree.ts';
import { type Conversion, type DisplayUnit, displayUnit, MARKS } from './display.ts';

/*
 * Finds what each constant of a condition measures. In `temperature > @max + 2`, `@max` is a temperature and 2 a difference of
 * temperatures, which convert differently. As in differences.ts, a term's weight is how far it moves when every metric rises by one.
 */

export interface Role {
  /** The metric in whose unit the constant is. */
  subject: Reference;
  /** 1 for a value of the metric, 0 for a difference, and anything else if that is unclear. */
  weight: number;
}

/** A number or an attribute in a condition. It has no role where it has no unit, as a factor has none. */
export interface Limit extends Amount {
  role: Role | undefined;
  attribute?: string;
}

const KEEPS_UNIT = ['min', 'max', 'avg', 'clamp', 'floor', 'ceil', 'round', 'abs'];
const isSum = (node: ExpressionNode): node is ExpressionNode & { type: 'binary'; operator: '+' | '-' } =>
  node.type === 'binary' && (node.operator === '+' || node.operator === '-');

function childrenOf(node: ExpressionNode): readonly ExpressionNode[] {
  if (node.type === 'unary') return [node.operand];
  if (node.type === 'binary') return [node.left, node.right];
  if (node.type === 'conditional') return [node.test, node.consequent, node.alternate];
  if (node.type === 'reference') return node.argument ? [node.argument] : [];
  return node.type === 'call' ? node.args : [];
}

const nodesIn = (node: ExpressionNode): ExpressionNode[] => [node, ...childrenOf(node).flatMap(nodesIn)];

/** The role of each literal and attribute in the comparisons of a tree. */
export function rolesIn(root: ExpressionNode, references: readonly Reference[]): Map<ExpressionNode, Role> {
  const roles = new Map<ExpressionNode, Role>();
  const isAttribute = (node: ExpressionNode): boolean =>
    node.type === 'reference' && references[node.index]!.attribute !== undefined;
  const termsOf = (node: ExpressionNode, sign: number): [ExpressionNode, number][] =>
    isSum(node)
      ? [...termsOf(node.left, sign), ...termsOf(node.right, node.operator === '+' ? sign : -sign)]
      : [[node, sign]];
  /** The operands that have the unit of the result. */
  const partsOf = (node: ExpressionNode): readonly ExpressionNode[] => {
    if (node.type === 'call')
      return KEEPS_UNIT.includes(node.name) ? node.args.slice(0, node.name === 'round' ? 1 : undefined) : [];
    if (node.type === 'conditional') return [node.consequent, node.alternate];
    if (node.type === 'reference') return [];
    if (node.type !== 'binary' || isSum(node)) return childrenOf(node);
    if (node.right.type === 'literal' && /^[*/]$/.test(node.operator)) return [node.left];
    return node.left.type === 'literal' && node.operator === '*' ? [node.right] : [];
  };
  const factorOf = (node: ExpressionNode): number => {
    if (node.type !== 'binary') return node.type === 'unary' ? -1 : node.type === 'call' && node.name === 'abs' ? 0 : 1;
    const factor = [node.right, node.left].find((side) => side.type === 'literal');
    return Number(factor?.value) ** (node.operator === '/' ? -1 : 1);
  };
  /** Undefined for a constant. */
  const measure = (node: ExpressionNode): Role | undefined => {
    if (node.type === 'reference') {
      const subject = references[node.index]!;
      const { fn, test } = subject.window ?? {};
      // A count, and the share of time in which a comparison held, have no unit.
      if (isAttribute(node) || fn === 'count' || test) return undefined;
      return { subject, weight: fn === 'change' || fn === 'rate' ? 0 : 1 };
    }
    if (node.type === 'call' && node.name === 'dew_point') return { subject: { metric: 'dew_point' }, weight: 1 };
    const terms = isSum(node) ? termsOf(node, 1) : partsOf(node).map((part) => [part, factorOf(node)] as const);
    const found = terms.flatMap(([term, by]) => {
      const role = measure(term);
      return role ? { ...role, weight: by * role.weight } : [];
    });
    if (isSum(node) && found[0]) return { ...found[0], weight: found.reduce((sum, { weight }) => sum + weight, 0) };
    return found[0];
  };
  const assign = (node: ExpressionNode, role: Role): void => {
    if (node.type === 'literal' || isAttribute(node)) return void roles.set(node, role);
    if (!isSum(node)) {
      // The argument of abs() is a difference, as in `abs(temperature - 20)`.
      const weight = factorOf(node) && role.weight / factorOf(node);
      for (const part of partsOf(node)) assign(part, { ...role, weight });
      return;
    }
    // One constant makes up for the metrics' weight, and the others are differences.
    const terms = termsOf(node, 1);
    const lacking = role.weight - (measure(node)?.weight ?? 0);
    const constants = terms.filter(([term, sign]) => !measure(term) && sign === lacking).map(([term]) => term);
    const level = constants.find((term) => nodesIn(term).some(isAttribute)) ?? constants[0];
    const others = level !== undefined || lacking === 0 ? 0 : Number.NaN;
    for (const [term] of terms) assign(term, measure(term) ?? { ...role, weight: term === level ? 1 : others });
  };
  for (const node of nodesIn(root)) {
    if (node.type !== 'binary' || !COMPARISONS.some((operator) => operator === node.operator)) continue;
    const difference = { ...node, operator: '-' } as const;
    const subject = measure(difference)?.subject;
    if (subject) assign(difference, { subject, weight: 0 });
  }
  return roles;
}

/**
 * Passes each number and attribute of a condition to `use`, and replaces the number by the result, if there is one. The subject of a limit on
 * `any temperature` has that name. A condition that cannot be parsed is returned as it is.
 */
export function mapLimits(text: string, use: (limit: Limit) => number | string | undefined): string {
  let parsed: ReturnType<typeof parseExpression>;
  try {
    parsed = parseExpression(text, 'typed');
  } catch {
    return text;
  }
  if (/^\s*disk\s*[<>=!]+[\s\d.]+%\s*$/i.test(text)) return text;
  const references = parsed.references.map(({ isQuantity, ...each }) =>
    isQuantity ? { ...each, metric: `any ${each.metric}` } : each,
  );
  const roles = rolesIn(parsed.root, references);
  for (const [node, role] of roles)
    if (node.type === 'reference') use({ value: Number.NaN, role, attribute: references[node.index]!.attribute! });
  const stored = parsed.numbers.map(({ node, symbol }) => {
    const role = roles.get(node);
    return use({ ...hourly({ value: node.value, symbol }, role), role });
  });
  return parsed.numbers.reduceRight(
    (all, { from, to }, at) => (stored[at] === undefined ? all : all.slice(0, from) + stored[at] + all.slice(to)),
    text,
  );
}

/** A rate is per hour, so its limit `2 °F/min` is `120 °F`. */
export function hourly(amount: Amount, role: Role | undefined): Amount {
  const [, symbol, time] = /^(.+)\/(\p{L}+)$/u.exec(amount.symbol ?? '') ?? [];
  const perMs = role?.subject.window?.fn === 'rate' ? parseDuration(`1${time}`) : Number.NaN;
  return perMs > 0 ? { value: Number(((amount.value * HOUR_MS) / perMs).toPrecision(12)), symbol } : amount;
}

export function limitsIn(condition: string | null | undefined): Limit[] {
  const limits: Limit[] = [];
  mapLimits(condition ?? '', (limit) => void limits.push(limit));
  return limits;
}

/** How a limit is shown. Undefined if it is shown as it is stored, or if it may be a temperature or a difference. */
export function conversionFor(shown: DisplayUnit, role: Role | undefined): Conversion | undefined {
  if (shown.show(1) === 1) return undefined;
  return role?.weight === 0 ? shown.difference : role?.weight === 1 || shown.show(0) === 0 ? shown : undefined;
}

/**
 * An amount in a metric's stored unit, which is `unit` as `markedUnit` gives it. Undefined if the amount measures something else, or if it
 * is unclear whether a temperature or a difference is meant.
 */
export function storedAmount(amount: Amount, unit: string, weight: number): number | undefined {
  const [stored, shown] = [displayUnit('metric', '', unit), displayUnit('us', '', unit)];
  const as = (isDifference: boolean): number | undefined =>
    amount.symbol === shown.symbol && shown.symbol !== stored.symbol
      ? (isDifference ? shown.difference : shown).store(amount.value)
      : amountAs(amount, stored.symbol, isDifference);
  if (weight === 0 || unit.startsWith(MARKS.difference) || unit === 'K') return as(true);
  return (weight === 1 && !unit.startsWith(MARKS.unclear)) || as(true) === as(false) ? as(false) : undefined;
}
