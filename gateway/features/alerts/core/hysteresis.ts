import { phrase, textOf } from '../../../../core/base/errors/index.ts';
import type { ExpressionNode } from '../../../../core/protocol/expression/index.ts';
import { METRICS, metricOf } from '../../../../core/protocol/index.ts';
import { isQuantity, own, quantityOf } from '../../../devices/registry/quantity.ts';
import { isEquality } from './comparison.ts';
import { type Check, type Input, isBatteryLow, refuse, type Threshold } from './threshold.ts';

/* A rule has one hysteresis, in one unit. Decides whether it fits all of the rule's comparisons. */

const PLAUSIBLE_MAX = { temperature: 15, humidity: 30, moisture: 50, battery: 80, pressure: 50, co2: 1_000 };
/** Comparisons whose units may differ can use one hysteresis only if it is at most this fraction of each comparison's limit. */
const SHARE_MAX = 0.2;
const KEEPS_UNIT = /^(?:abs|min|max|avg|mean|round|floor|ceil|clamp)$/;
const ADVICE = phrase`Say when it ends with --until, as in ${{ advice: '--until ' }}'temperature < 27'.`;

/**
 * Names what an expression measures, to tell whether two comparisons have the same unit. The result is a known quantity, a metric's name
 * without its trailing number, or a text such as "a formula of power". It is empty for a constant.
 */
function kindOf(node: ExpressionNode, references: Input[]): string {
  const common = (nodes: readonly ExpressionNode[]): string =>
    [...new Set(nodes.map((each) => kindOf(each, references)))].filter(Boolean).join(', ');
  switch (node.type) {
    case 'literal':
      return '';
    case 'reference': {
      const { metric, attribute, window } = references[node.index] as Input;
      if (attribute) return '';
      if (window && (window.test || window.fn === 'count' || window.fn === 'rate')) return `${window.fn}(${metric})`;
      const name = quantityOf(metric)?.name;
      if (metricOf(name ?? metric)?.unit === METRICS.temperature.unit) return 'temperature';
      return name ?? metric.replace(/[_.-]?\d+$/, '');
    }
    case 'unary':
      return common([node.operand]);
    case 'conditional':
      return common([node.consequent, node.alternate]);
    case 'binary':
      return /[+-]/.test(node.operator)
        ? common([node.left, node.right])
        : `a formula of ${common([node.left, node.right])}`;
    case 'call':
      if (/^(?:dew_point|heat_index)$/.test(node.name)) return 'temperature';
      return KEEPS_UNIT.test(node.name) ? common(node.args) : `${node.name}(${common(node.args)})`;
  }
}

/** Whether a rule's hysteresis applies to a comparison. */
export function takesHysteresis({ operator, inputs }: Check): boolean {
  return !isEquality(operator) && !inputs.some(isBatteryLow);
}

function kindsOf({ checks, references }: Threshold): string[] {
  return [...new Set(checks.filter(takesHysteresis).map(({ left }) => kindOf(left, references)))];
}

const limitOf = ({ right }: Check): number => (right.type === 'literal' ? Number(right.value) : 0);

export function fitsAll(threshold: Threshold, hysteresis: number | undefined): boolean {
  if (!hysteresis || threshold.checks.length === 1) return true;
  const kinds = kindsOf(threshold);
  const isSmall = (check: Check): boolean => hysteresis <= SHARE_MAX * Math.abs(limitOf(check));
  return (
    kinds.length < 2 || (kinds.filter(isQuantity).length < 2 && threshold.checks.filter(takesHysteresis).every(isSmall))
  );
}

/** Validates the hysteresis of a new or edited rule against its condition. Throws ALERT_RULE_INVALID. */
export function checkHysteresis(threshold: Threshold, hysteresis: number | undefined): void {
  if (hysteresis !== undefined && threshold.until !== undefined)
    refuse(phrase`Give --until or --hysteresis, not both.`);
  if (hysteresis && !threshold.checks.some(takesHysteresis)) refuse('Hysteresis applies only to >, >=, < and <=.');
  if (!fitsAll(threshold, hysteresis))
    refuse(phrase`One hysteresis cannot serve ${kindsOf(threshold).join(' and ')}. ${ADVICE}`);
}

export function hysteresisWarnings(threshold: Threshold, hysteresis: number | undefined): string[] {
  const { until, isPerField, checks, references } = threshold;
  if (!isPerField && until?.checks.some(({ inputs, isForAll }) => !isForAll && inputs.some((i) => i.isQuantity)))
    return ['With `any`, one sensor is enough to end it. To wait for all, write it as `not any temperature > 27`.'];
  if (!hysteresis || until !== undefined) return [];
  const [kinds, subject] = [kindsOf(threshold), `The hysteresis of ${hysteresis}`];
  if (!fitsAll(threshold, hysteresis))
    return [`${subject} cannot serve ${kinds.join(' and ')}, so each uses its default. ${textOf(ADVICE)}`];
  if (kinds.length > 1) return [`${subject} applies to ${kinds.join(' and ')}. Check that they have the same unit.`];
  return checks.filter(takesHysteresis).flatMap((check) => {
    const kind = kindOf(check.left, references);
    const end = limitOf(check) + (check.operator.startsWith('>') ? -hysteresis : hysteresis);
    const isOutOfReach =
      (end < 0 && limitOf(check) > 0 && kind !== 'temperature') || (end > 100 && metricOf(kind)?.unit === '%');
    if (!isOutOfReach && hysteresis <= (own(PLAUSIBLE_MAX, kind) ?? Infinity)) return [];
    const at = `${Number(end.toPrecision(10))} ${metricOf(kind)?.symbol ?? ''}`.trim();
    const effect = check.limit === undefined ? '' : `: the condition ends only at ${at}`;
    return `${subject} is implausible for ${kind}${effect}. ${textOf(ADVICE)}`;
  });
}
