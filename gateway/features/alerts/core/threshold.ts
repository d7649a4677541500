import { LatticeError, messageOf, type Part } from '../../../../core/base/errors/index.ts';
import {
  type Expression,
  type ExpressionNode,
  parseExpression,
  type Reference,
} from '../../../../core/protocol/expression/index.ts';
import { attributeKeySchema, locationKey } from '../../../../core/protocol/index.ts';
import { isQuantity, quantityOf } from '../../../devices/registry/quantity.ts';
import { BATTERY_LOW } from './battery.ts';
import { comparable, isEquality, OPERATORS, type Operator } from './comparison.ts';

/* A condition on metrics, as a tree of `and` and `or` over comparisons. Each `not` is moved into the comparisons below it. */

/** An `attribute` is no input: it stands for a number that `conditionFor` fills in. */
export type Input = Reference;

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
  /** The condition is a plain `METRIC OPERATOR LIMIT`, on the latest value of one of the device's own metrics. */
  isSimple: boolean;
  /** The condition is about one quantity only, so that each of its fields can have an alert of its own. */
  isPerField: boolean;
}

/** Default hysteresis by metric, in the metric's unit: a little above the noise of common sensors. */
const HYSTERESIS = new Map(Object.entries({ temperature: 0.5, humidity: 2, pressure: 1, co2: 50 }));
const NEGATED = { '>': '<=', '>=': '<', '<': '>=', '<=': '>', '==': '!=', '!=': '==' } as const;
const MIRRORED = { '>': '<', '>=': '<=', '<': '>', '<=': '>=', '==': '==', '!=': '!=' } as const;

export const literal = (value: number | string): ExpressionNode => ({ type: 'literal', value });

function attributesIn(references: Input[]): string[] | undefined {
  const keys = new Set(references.flatMap(({ attribute }) => attribute ?? []));
  return keys.size > 0 ? [...keys] : undefined;
}

/** Throws ALERT_RULE_INVALID. */
export function parseThreshold(text: string): Threshold {
  const { root, references: named } = parsed(text);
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
  const [first] = checks as [Check];
  const isConstant = first.limit !== undefined || (first.isOwn === true && first.right.type === 'reference');
  const isPlain = inputs.every(({ device, isQuantity, window }) => !device && !isQuantity && !window);
  const isSimple =
    test === first &&
    isConstant &&
    isPlain &&
    root.type === 'binary' &&
    root.left.type === 'reference' &&
    root.left === first.left;
  const phrase = isSimple ? undefined : inputs.find(({ metric }) => /^(?:silent|anomaly)$/i.test(metric));
  if (phrase) refuse(`\`${phrase.metric}\` needs a rule of its own.`);
  return {
    kind: 'threshold',
    test,
    checks,
    inputs,
    references,
    attributes: attributesIn(references),
    isSimple,
    isPerField,
  };
}

function parsed(text: string): Expression {
  try {
    // A fault of the syntax is named before a unit that was not converted.
    parseExpression(text, 'typed');
    return parseExpression(text, 'condition');
  } catch (error) {
    return refuse(messageOf(error));
  }
}

function inputOf(reference: Reference): Input {
  const { metric } = reference;
  if (reference.attribute !== undefined) {
    const attribute = locationKey(reference.attribute);
    if (!attributeKeySchema.safeParse(attribute).success) refuse(`${metric} must name an attribute, such as @max.`);
    return { metric: `@${attribute}`, attribute };
  }
  if (!reference.isQuantity || isBatteryLow(reference)) return reference;
  if (metric === 'low') refuse('Write `battery low`, which covers every battery of a device.');
  if (!isQuantity(metric)) refuse(`${metric} is not a quantity, such as temperature, humidity, co2 or battery.`);
  return reference;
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
    // A word after `==` is text, as in `mode == eco`.
    const { metric, isQuantity, window } = references[right.index] as Input;
    if (!isQuantity && !window && !isOwn(right)) right = literal(metric);
  }
  if (right.type === 'literal' && typeof right.value === 'string') {
    if (!isEquality(operator) || left.type === 'literal')
      refuse(
        'Only == and != compare text. Write a limit as a number, and a name with spaces in backquotes: `air temp` > 5.',
      );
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
  // The default suits the metric's own values, and could be more than its whole change.
  const isLevel = !first.window || (/^m/.test(first.window.fn) && !first.window.test);
  const hysteresis = left.type === 'reference' && isLevel ? defaultHysteresis(first.metric, operator) : 0;
  const isForAll = isNegated && inputs.some(({ isQuantity }) => isQuantity);
  return { operator, left, right, inputs, limit, hysteresis, isForAll, ...(isOwn(right) && { isOwn: true }) };
}

function defaultHysteresis(metric: string, operator: Operator): number {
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

export function refuse(problem: string | Part[]): never {
  throw new LatticeError('ALERT_RULE_INVALID', problem);
}
