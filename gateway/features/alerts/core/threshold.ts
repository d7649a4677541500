import { LatticeError, messageOf, type Part } from '../../../../core/base/errors/index.ts';
import {
  type Expression,
  type ExpressionNode,
  parseExpression,
  type Reference,
} from '../../../../core/protocol/expression/index.ts';
import { attributeKeySchema, locationKey } from '../../../../core/protocol/index.ts';
import { ATTRIBUTE } from '../../../../core/protocol/units/attributes.ts';
import { isQuantity, quantityOf } from '../../../devices/registry/quantity.ts';
import { BATTERY_LOW } from './battery.ts';
import { comparable, isEquality, OPERATORS, type Operator } from './comparison.ts';

/* A condition on metrics, as a tree of `and` and `or` over comparisons. Each `not` is moved into the comparisons below it. */

/** With `isQuantity`, `metric` names a quantity, and stands for each of the device's fields that measures it. */
export interface Input extends Reference {
  isQuantity?: true;
  /** Set for `@max`, which is no input: it stands for a number that `conditionFor` fills in. */
  attribute?: string;
}

export interface Check {
  operator: Operator;
  left: ExpressionNode;
  right: ExpressionNode;
  inputs: Input[];
  /** Set if the check compares its one input with a constant. */
  limit: number | string | undefined;
  /** The limit comes from the device's attributes. */
  isOwn?: true;
  /** The default hysteresis. */
  hysteresis: number;
  /** Every field of the quantity must pass, as in `not any temperature < 2`. */
  isForAll: boolean;
}

export type Test = Check | { join: 'and' | 'or'; parts: Test[] };

export interface Threshold {
  kind: 'threshold';
  test: Test;
  checks: Check[];
  /** The inputs that the condition reads, including the inputs of `until`. */
  inputs: Input[];
  /** The keys of the attributes that it or its `until` reads, if any. */
  attributes?: string[] | undefined;
  /** A separate condition that must hold for a breach to end. It is an alternative to hysteresis. */
  until?: Threshold;
  /** The input that each reference node in the expression stands for, by the node's index. */
  references: Input[];
  /** True if the condition was parsed as a plain `METRIC OPERATOR LIMIT` rather than as a formula. */
  isSimple: boolean;
  /** The condition is about one quantity only, so that each of its fields can have an alert of its own. */
  isPerField: boolean;
}

/** Default hysteresis by metric, in the metric's unit: a little above the noise of common sensors. */
const HYSTERESIS = new Map(Object.entries({ temperature: 0.5, humidity: 2, pressure: 1, co2: 50 }));
const NEGATED = { '>': '<=', '>=': '<', '<': '>=', '<=': '>', '==': '!=', '!=': '==' } as const;
const MIRRORED = { '>': '<', '>=': '<=', '<': '>', '<=': '>=', '==': '==', '!=': '!=' } as const;
/** A letter that replaces the spaces in `any temperature`, so that the formula parser reads one name at the same position. */
const GLUE = '\u01c0';
const ANY = /"[^"]*"|'[^']*'|`[^`]*`|(?<![\w.@-])(any|battery(?= +low\b)) +(?=\p{L})/giu;

/** A letter that replaces the `@` of an attribute likewise. */
const AT = '\u01c1';

export const literal = (value: number | string): ExpressionNode => ({ type: 'literal', value });

export function simpleThreshold(metric: string, operator: Operator, limit: number | string): Threshold {
  const inputs = [{ metric }];
  const hysteresis = defaultHysteresis(metric, operator);
  const left = { type: 'reference', index: 0 } as const;
  const test = { operator, left, right: literal(limit), inputs, limit, hysteresis, isForAll: false };
  return { kind: 'threshold', test, checks: [test], inputs, references: inputs, isSimple: true, isPerField: false };
}

/** A plain `METRIC OPERATOR @ATTRIBUTE`. */
export function ownThreshold(metric: string, operator: Operator, key: string): Threshold {
  const references = [{ metric }, inputOf({ metric: AT + key })];
  const [left, right] = [0, 1].map((index) => ({ type: 'reference', index })) as [ExpressionNode, ExpressionNode];
  const test = checkOf({ type: 'binary', operator, left, right }, false, references);
  const attributes = attributesIn(references);
  return {
    kind: 'threshold',
    test,
    checks: [test],
    inputs: test.inputs,
    references,
    attributes,
    isSimple: true,
    isPerField: false,
  };
}

function attributesIn(references: Input[]): string[] | undefined {
  const keys = new Set(references.flatMap(({ attribute }) => attribute ?? []));
  return keys.size > 0 ? [...keys] : undefined;
}

/** Parses a condition in the formula syntax. Throws ALERT_RULE_INVALID. */
export function parseThreshold(text: string): Threshold {
  const { root, references: named } = withAny(text, parseExpression);
  const references = named.map(inputOf);
  if (root.type === 'reference' && !references.some(isBatteryLow))
    refuse('Expected a comparison, as in `any temperature < 2`.');
  const checks: Check[] = [];
  let hasAnd = false;
  const testOf = (node: ExpressionNode, isNegated: boolean): Test => {
    if (node.type === 'unary' && node.operator === 'not') return testOf(node.operand, !isNegated);
    if (node.type === 'binary' && (node.operator === 'and' || node.operator === 'or')) {
      const join = (node.operator === 'and') === isNegated ? 'or' : 'and';
      hasAnd ||= join === 'and';
      return { join, parts: [testOf(node.left, isNegated), testOf(node.right, isNegated)] };
    }
    const check = checkOf(node, isNegated, references);
    checks.push(check);
    return check;
  };
  const test = testOf(root, false);
  const inputs = [...new Set(checks.flatMap((check) => check.inputs))];
  const isOwnQuantity = inputs.length === 1 && inputs[0]?.isQuantity === true && inputs[0].device === undefined;
  const isPerField = isOwnQuantity && !hasAnd && !checks.some((each) => each.isForAll);
  return {
    kind: 'threshold',
    test,
    checks,
    inputs,
    references,
    attributes: attributesIn(references),
    isSimple: false,
    isPerField,
  };
}

/** Applies a function of the formula module to a condition, which may contain `any`. Throws ALERT_RULE_INVALID. */
export function withAny<T extends Expression | string>(text: string, apply: (formula: string) => T): T {
  try {
    const formula = text
      .replace(ANY, (match, any?: string) => any?.padEnd(match.length, GLUE) ?? match)
      .replace(ATTRIBUTE, (match, key?: string) => (key ? AT + key : match));
    const result = apply(formula.replaceAll('−', '-'));
    return (typeof result === 'string' ? written(result) : result) as T;
  } catch (error) {
    return refuse(written(messageOf(error)));
  }
}

const written = (formula: string): string => formula.replaceAll(GLUE, ' ').replaceAll(AT, '@');

function inputOf(reference: Reference): Input {
  if (reference.metric.startsWith(AT)) {
    const attribute = locationKey(reference.metric.slice(1));
    if (reference.device !== undefined || !attributeKeySchema.safeParse(attribute).success)
      refuse(`${written(reference.metric)} must name an attribute of the device itself, such as @max.`);
    return { metric: `@${attribute}`, attribute };
  }
  if (/^(?:silent|anomaly)$/i.test(reference.metric)) refuse(`\`${reference.metric}\` needs a rule of its own.`);
  if (!reference.metric.includes(GLUE)) return reference;
  const metric = (reference.metric.split(GLUE).at(-1) as string).toLowerCase();
  if (/^battery/i.test(reference.metric)) return { ...reference, metric: BATTERY_LOW.metric, isQuantity: true };
  if (metric === 'low') refuse('Write `battery low`, which covers every battery of a device.');
  if (!isQuantity(metric)) refuse(`${metric} is not a quantity, such as temperature, humidity, co2 or battery.`);
  return { ...reference, metric, isQuantity: true };
}

function checkOf(node: ExpressionNode, isNegated: boolean, references: Input[]): Check {
  const written = node.type === 'binary' ? OPERATORS.find((each) => each === node.operator) : undefined;
  if (written === undefined && node.type !== 'reference' && node.type !== 'conditional')
    refuse('Each side of `and` and `or` needs a comparison, as in `temperature < 2 or temperature > 8`.');
  let [left, right] = written !== undefined && node.type === 'binary' ? [node.left, node.right] : [node, literal(0)];
  let operator: Operator = isNegated ? NEGATED[written ?? '!='] : (written ?? '!=');
  const inputsIn = (...nodes: ExpressionNode[]): Input[] =>
    [...new Set(nodes.flatMap(indexesIn))].map((index) => references[index] as Input);
  const isOwn = (side: ExpressionNode): boolean =>
    inputsIn(side).length > 0 && inputsIn(side).every(({ attribute }) => attribute);
  if (left.type === 'literal' || isOwn(left)) [left, right, operator] = [right, left, MIRRORED[operator]];
  else if (isEquality(operator) && right.type === 'reference' && references[right.index]?.device === undefined) {
    // A word after `==` is text, as in the simple syntax.
    const { metric, isQuantity } = references[right.index] as Input;
    if (!isQuantity && !isOwn(right)) right = literal(metric);
  }
  if (right.type === 'literal' && typeof right.value === 'string') {
    if (!isEquality(operator) || left.type === 'literal')
      refuse('Only == and != compare text. Write a metric name with spaces in backquotes: `air temp` > 5.');
    right = literal(comparable(right.value) ?? right.value.toLowerCase());
  }
  const inputs = inputsIn(left, right).filter(({ attribute }) => !attribute);
  const [first] = inputs;
  if (first === undefined) return refuse('A comparison needs a metric.');
  if (inputs.filter((input) => input.isQuantity).length > 1) refuse('A comparison can have one `any`.');
  if (inputs.some(isBatteryLow)) {
    if (node.type !== 'reference') refuse('`battery low` takes no comparison.');
    const { limit, hysteresis } = BATTERY_LOW;
    const check = { left, right: literal(limit), inputs, limit, isForAll: isNegated };
    return isNegated ? { ...check, operator: '>=', hysteresis: 0 } : { ...check, operator: '<', hysteresis };
  }
  const limit = left.type === 'reference' && right.type === 'literal' ? right.value : undefined;
  const hysteresis = left.type === 'reference' ? defaultHysteresis(first.metric, operator) : 0;
  const isForAll = isNegated && inputs.some(({ isQuantity }) => isQuantity);
  return { operator, left, right, inputs, limit, hysteresis, isForAll, ...(isOwn(right) && { isOwn: true }) };
}

export function defaultHysteresis(metric: string, operator: Operator): number {
  return isEquality(operator) ? 0 : (HYSTERESIS.get(quantityOf(metric)?.name ?? '') ?? 0);
}

function indexesIn(node: ExpressionNode): number[] {
  if (node.type === 'reference') return [node.index];
  if (node.type === 'unary') return indexesIn(node.operand);
  if (node.type === 'binary') return [node.left, node.right].flatMap(indexesIn);
  if (node.type === 'conditional') return [node.test, node.consequent, node.alternate].flatMap(indexesIn);
  return node.type === 'call' ? node.args.flatMap(indexesIn) : [];
}

export function isBatteryLow({ metric, isQuantity }: Input): boolean {
  return isQuantity === true && metric === BATTERY_LOW.metric;
}

export function isSameInput(a: Input, b: Input): boolean {
  return a.metric === b.metric && a.device === b.device && a.isQuantity === b.isQuantity;
}

export function refuse(problem: string | Part[]): never {
  throw new LatticeError('ALERT_RULE_INVALID', problem);
}
