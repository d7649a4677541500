import { type ExpressionNode, parseExpression } from '../expression/index.ts';
import { type MetricSetting, metricIn, metricOf } from '../index.ts';
import { CELSIUS, MARKS } from './display.ts';

/*
 * A value in °C is a temperature or a difference of two. Its weight is how far it moves when every temperature rises by one degree:
 * 1 for a temperature, 0 for a difference, NaN if that is unclear, and undefined for a number that involves no temperature.
 */
type Weight = number | undefined;

interface Device {
  units?: Readonly<Record<string, string>> | undefined;
  settings?: Readonly<Record<string, MetricSetting>> | undefined;
}

const DIFFERENCE =
  /delta|diff(?!user)|offset|calibration|correction|hysteresis|deadband|spread|superheat(?!er)|subcool|depression|deviation|(?:^|_)(?:dt|rise|drop|change)(?:_|$)/i;
const TEMPERATURE = /temp|dew_?point|setpoint/i;
const KEEPS_WEIGHT = ['min', 'max', 'avg', 'clamp', 'round', 'floor', 'ceil'];

/**
 * A metric's unit, to pass to `displayUnit`. °C gets the prefix `Δ` if the metric's formula or name shows that it is a temperature
 * difference, and `?` if it could be either a temperature or a difference. A known metric whose unit is unknown gets `?` alone.
 */
export function markedUnit(metric: string, device: Device = {}): string | undefined {
  const unit = unitOf(metric, device);
  if (unit === '' && metricOf(metric)?.symbol) return MARKS.unclear;
  const weight = CELSIUS.test(unit ?? '') ? weightOf(metric, device, new Map()) : 1;
  return weight === 1 ? unit : (weight === 0 ? MARKS.difference : MARKS.unclear) + unit;
}

/** The units that `markedUnit` marks as a difference or as unclear, by metric. The field is omitted if there are none. */
export function markedUnits(device: Device, metrics?: string[]): { markedUnits?: Record<string, string> } {
  const marked = (metrics ?? Object.keys({ ...device.units, ...device.settings }))
    .map((metric) => [metric, markedUnit(metric, device) as string] as const)
    .filter(([metric, unit]) => unit !== unitOf(metric, device));
  return marked.length > 0 ? { markedUnits: Object.fromEntries(marked) } : {};
}

function unitOf(metric: string, { units = {}, settings }: Device): string | undefined {
  const given = settings?.[metric]?.unit ?? (Object.hasOwn(units, metric) ? units[metric] : undefined);
  return given === '' ? given : (metricIn(metric, given)?.symbol ?? given);
}

function weightOf(metric: string, device: Device, known: Map<string, Weight>): Weight {
  const [unit, formula] = [unitOf(metric, device), device.settings?.[metric]?.formula];
  if (unit !== undefined && !CELSIUS.test(unit)) return unit.startsWith(MARKS.difference) ? 0 : undefined;
  const named = (isTemperature: unknown): number => (DIFFERENCE.test(metric) ? 0 : isTemperature ? 1 : Number.NaN);
  if (formula === undefined) return named(unit ?? TEMPERATURE.test(metric));
  if (known.has(metric)) return known.get(metric);
  // Store "unclear" first. That ends the recursion of circular formulas, and remains the result if the formula cannot be parsed.
  known.set(metric, Number.NaN);
  try {
    const { root, references } = parseExpression(formula);
    const inputs = references.map(({ metric, window, ...input }) => {
      const weight =
        window?.fn === 'count' || window?.test ? undefined : weightOf(metric, input.device ? {} : device, known);
      return weight !== undefined && (window?.fn === 'change' || window?.fn === 'rate') ? 0 : weight;
    });
    const weight = Number(weigh(root, inputs)?.toFixed(6));
    known.set(metric, weight === 0 || weight === 1 ? weight : named(metricOf(metric)));
  } catch {}
  return known.get(metric);
}

function weigh(node: ExpressionNode, inputs: Weight[]): Weight {
  const common = (nodes: ExpressionNode[]): Weight => {
    const weights = nodes.flatMap((each) => weigh(each, inputs) ?? []);
    return new Set(weights).size > 1 ? Number.NaN : weights[0];
  };
  // The weight after an operation such as negation or abs(): a temperature difference (0) stays one, but a temperature (1) becomes unclear
  // (NaN).
  const other = (weight: Weight): Weight => (weight ? Number.NaN : weight);
  if (node.type === 'literal') return undefined;
  if (node.type === 'reference') return inputs[node.index];
  if (node.type === 'unary') return other(weigh(node.operand, inputs));
  if (node.type === 'conditional') return common([node.consequent, node.alternate]);
  if (node.type === 'call' && node.name === 'dew_point') return 1;
  if (node.type === 'call') return KEEPS_WEIGHT.includes(node.name) ? common(node.args) : other(common(node.args));
  const [left, right] = [weigh(node.left, inputs), weigh(node.right, inputs)];
  const factor = (side: ExpressionNode): number => (side.type === 'literal' ? Number(side.value) : Number.NaN);
  if (left === undefined && right === undefined) return undefined;
  // With a constant, the result can be unclear: `temperature - 10` and `20 + difference` may each be a temperature or a difference.
  if (node.operator === '-') return Number(left) - Number(right);
  if (node.operator === '+') return (left ?? right) === 1 ? (left ?? 0) + (right ?? 0) : Number(left) + Number(right);
  if (node.operator === '*') return left === undefined ? factor(node.left) * Number(right) : left * factor(node.right);
  return node.operator === '/' ? Number(left) / factor(node.right) : Number.NaN;
}
