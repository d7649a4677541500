import { phrase } from '../../../../core/base/errors/index.ts';
import { isSameReference, windowId } from '../../../../core/protocol/expression/index.ts';
import type { Level } from './comparison.ts';
import { parseCondition } from './condition.ts';
import { checkHysteresis } from './hysteresis.ts';
import { type Input, refuse, type Test, type Threshold } from './threshold.ts';
import { verdictOf } from './verdict.ts';

/** A condition that starts with `when`, and lasts until `text` holds. Throws ALERT_RULE_INVALID. */
export function withUntil(when: Threshold, text: string | undefined): Threshold {
  if (text === undefined) return when;
  const until = parseCondition(text);
  if (until.kind !== 'threshold') return refuse(phrase`--until compares metrics, as in temperature < 27.`);
  const added = until.inputs.filter((input) => !when.inputs.some((each) => isSameReference(each, input)));
  const isPerField = when.isPerField && added.length === 0 && !until.checks.some(({ isForAll }) => isForAll);
  const attributes = until.attributes
    ? [...new Set([...(when.attributes ?? []), ...until.attributes])]
    : when.attributes;
  return { ...when, until, attributes, inputs: [...when.inputs, ...added], isPerField };
}

/** Checks the `until` and the hysteresis of a new or edited rule. Throws ALERT_RULE_INVALID. */
export function checkThreshold(threshold: Threshold, hysteresis: number | undefined): void {
  checkHysteresis(threshold, hysteresis);
  const { until, ...when } = threshold;
  if (until === undefined) return;
  for (const { metric, device, window } of until.inputs) {
    const isIt = (input: Input): boolean =>
      input.metric === metric && input.device === device && windowId(input.window) === windowId(window);
    const limits = [...when.checks, ...until.checks].flatMap(({ inputs, right }) =>
      inputs.some(isIt) && right.type === 'literal' ? right.value : [],
    );
    const numbers = limits.filter((limit) => typeof limit === 'number');
    const between = numbers.flatMap((a) => [...numbers.map((b) => (a + b) / 2), a - 1, a + 1]);
    const isOrdered = when.checks.some(({ inputs, operator }) => inputs.some(isIt) && /[<>]/.test(operator));
    for (const value of new Set([...limits, ...(isOrdered ? between : [])])) {
      const level = (of: Threshold, test: Test = of.test): Level | undefined =>
        verdictOf({ ...of, test }, 0, (input) => (isIt(input) ? [{ metric, value }] : [])).level;
      const starts = level(when) !== 'clear' && when.checks.some((check) => level(when, check) === 'breach');
      if (starts && level(until) === 'breach')
        refuse(
          `The condition would both start and end when ${metric} is ${value}. Leave a gap, as in above 30 until below 27.`,
        );
    }
  }
}
