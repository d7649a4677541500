import { getOrCreate } from '../../../../core/base/structures/index.ts';
import { type ExpressionNode, evaluate } from '../../../../core/protocol/expression/index.ts';
import type { Attributes } from '../../../../core/protocol/index.ts';
import { type Convert, numberIn, rounded, withAttributes } from '../../../../core/protocol/units/attributes.ts';
import { hourly, type Role, rolesIn, storedAmount } from '../../../../core/protocol/units/limits.ts';
import type { DeviceEntry } from '../../../devices/registry/index.ts';
import { limitUnitOf } from '../../../devices/registry/quantity.ts';
import type { Condition } from './condition.ts';
import { type Check, type Input, literal, type Test, type Threshold } from './threshold.ts';
import { checkThreshold } from './until.ts';

/* Fills a device's attributes into a condition such as `temperature > @max`, which then is evaluated like one with fixed limits. */

interface Source {
  factsOf?: ((device: string) => { attributes?: Attributes | undefined } | undefined) | undefined;
  entryOf?: (device: string) => Partial<DeviceEntry> | undefined;
}

/** Devices with equal values share their condition. A rule's cache is emptied when it has this many. */
const CACHED_MAX = 10_000;
const FILLED = new WeakMap<Threshold, Map<string, Threshold | undefined>>();
const ROLES = new WeakMap<Threshold, ReturnType<typeof attributeRoles>>();

export const readsAttributes = (condition: Condition): condition is Threshold & { attributes: string[] } =>
  condition.kind === 'threshold' && condition.attributes !== undefined;

/** The condition as it applies to a device. Undefined if an attribute is missing or gives no number, so that the device is not watched. */
export function conditionFor<T extends Condition>(condition: T, device: string, source: Source): T | undefined {
  if (!readsAttributes(condition)) return condition;
  const attributes = source.factsOf?.(device)?.attributes;
  const convert = converterFor(condition, device, source);
  const values = condition.attributes.map((key) => numberIn(attributes, key, convert));
  if (!values.every(Number.isFinite)) return undefined;
  const cache = FILLED.get(condition) ?? new Map();
  FILLED.set(condition, cache);
  if (cache.size >= CACHED_MAX) cache.clear();
  return getOrCreate(cache, values.join(), () =>
    filled(condition, (key) => values[condition.attributes.indexOf(key)] as number),
  );
}

/** Converts an attribute such as `41 °F` to the unit of the metric that the condition compares it with. */
export function converterFor(condition: Threshold, device: string, { entryOf }: Source): Convert {
  return (amount, key) => {
    const { subject, weight = 1 } = ROLES.getOrInsertComputed(condition, attributeRoles).get(key) ?? {};
    if (subject === undefined) return undefined;
    const { metric, isQuantity } = subject as Input;
    const entry = isQuantity ? undefined : entryOf?.(subject.device ?? device);
    const unit = limitUnitOf(
      metric,
      entry && Object.hasOwn({ ...entry.metrics, ...entry.units }, metric) ? entry : undefined,
    );
    return unit
      ? storedAmount(hourly(amount, { subject, weight }), unit, weight)
      : amount.symbol === '%'
        ? amount.value
        : undefined;
  };
}

function attributeRoles({ checks, references, until }: Threshold): Map<string | undefined, Role> {
  const own = checks.flatMap(({ operator, left, right }) =>
    Array.from(rolesIn({ type: 'binary', operator, left, right }, references), ([node, role]) => {
      return [node.type === 'reference' ? references[node.index]?.attribute : undefined, role] as const;
    }),
  );
  return new Map([...(until ? attributeRoles(until) : []), ...own]);
}

/** The text of a rule's condition with a device's numbers. Undefined if it reads no attributes, or the device lacks one. */
export function whenFor(
  rule: { when: string; condition: Condition },
  device: string,
  source: Source,
): string | undefined {
  if (!readsAttributes(rule.condition) || !conditionFor(rule.condition, device, source)) return undefined;
  return withAttributes(rule.when, source.factsOf?.(device)?.attributes, converterFor(rule.condition, device, source));
}

function filled(threshold: Threshold, numberOf: (key: string) => number): Threshold | undefined {
  const fill = (node: ExpressionNode): ExpressionNode => {
    const key = node.type === 'reference' ? threshold.references[node.index]?.attribute : undefined;
    if (key !== undefined) return literal(numberOf(key));
    if (node.type === 'unary') return { ...node, operand: fill(node.operand) };
    if (node.type === 'binary') return { ...node, left: fill(node.left), right: fill(node.right) };
    if (node.type === 'call') return { ...node, args: node.args.map(fill) };
    if (node.type !== 'conditional') return node;
    return { ...node, test: fill(node.test), consequent: fill(node.consequent), alternate: fill(node.alternate) };
  };
  const checks = threshold.checks.map((check): Check => {
    const [left, right] = [fill(check.left), fill(check.right)];
    if (!check.isOwn) return { ...check, left, right };
    const limit = rounded(Number(evaluate(right, () => undefined)));
    return { ...check, left, right: literal(limit), limit: left.type === 'reference' ? limit : undefined };
  });
  const testOf = (test: Test): Test =>
    'join' in test ? { ...test, parts: test.parts.map(testOf) } : (checks[threshold.checks.indexOf(test)] as Check);
  const { until, attributes: _, ...rest } = threshold;
  const [when, end] = [{ ...rest, checks, test: testOf(threshold.test) }, until && filled(until, numberOf)];
  if (checks.some(({ right }) => right.type === 'literal' && Number.isNaN(right.value))) return undefined;
  if (end === undefined) return when;
  try {
    checkThreshold({ ...when, until: end }, undefined);
    return { ...when, until: end };
  } catch {
    // With these values, `until` would end an alert that should start. The default hysteresis applies instead.
    return when;
  }
}
