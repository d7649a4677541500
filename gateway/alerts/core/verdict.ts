import { evaluate } from '../../../core/expression/index.ts';
import type { MetricValue } from '../../../core/protocol/index.ts';
import type { DeviceEntry } from '../../devices/registry/index.ts';
import { comparable, type Level, levelOf } from './comparison.ts';
import { own, quantityOf } from './quantity.ts';
import type { Check, Input, Test, Threshold } from './threshold.ts';

/** A field's latest value. That of a quantity is in the quantity's unit. */
export interface Sample {
  metric: string;
  value: MetricValue;
  /** The value may be outdated: it cannot cause a breach, but unless it is clear, it prevents a recovery. */
  isStale?: boolean;
}

/** The available values of an input: at most one, unless it is a quantity. */
export type Latest = (input: Input) => readonly Sample[];

export interface Verdict {
  /** Undefined if it depends on an unknown value. */
  level: Level | undefined;
  /** The comparisons that decided the level, each with a sample for each of its inputs. */
  causes: { check: Check; samples: Sample[] }[];
}

const UNKNOWN: Verdict = { level: undefined, causes: [] };
/** The first of these levels that a part has is the level of the whole. */
const PRIORITY = { or: ['breach', undefined, 'band', 'clear'], and: ['clear', 'band', undefined, 'breach'] } as const;

/**
 * A condition's level. `hysteresis` applies to each comparison; without it, each has its own default. `ifAbsent` is the level of
 * a comparison for which the device has no value.
 */
export function verdictOf(
  { test, references }: Threshold,
  hysteresis: number | undefined,
  latest: Latest,
  ifAbsent?: Level,
): Verdict {
  const compare = (check: Check, samples: Sample[]): Verdict => {
    const inputOf = (index: number): number | string | undefined =>
      comparable((samples[check.inputs.indexOf(references[index] as Input)] as Sample).value);
    const [value, limit] = [evaluate(check.left, inputOf), evaluate(check.right, inputOf)];
    if (value === undefined || limit === undefined) return UNKNOWN;
    const level = levelOf({ operator: check.operator, limit }, hysteresis ?? check.hysteresis, value);
    if (level !== 'clear' && samples.some(({ isStale }) => isStale)) return UNKNOWN;
    return { level, causes: [{ check, samples }] };
  };
  const visit = (node: Test): Verdict => {
    if ('join' in node) return joined(node.join, node.parts.map(visit));
    const rows = node.inputs.reduce<Sample[][]>(
      (before, input) => latest(input).flatMap((sample) => before.map((row) => [...row, sample])),
      [[]],
    );
    if (rows.length === 0) return node.inputs.some(({ device }) => device) ? UNKNOWN : { level: ifAbsent, causes: [] };
    return joined(
      node.isForAll ? 'and' : 'or',
      rows.map((samples) => compare(node, samples)),
    );
  };
  return visit(test);
}

function joined(join: 'and' | 'or', parts: Verdict[]): Verdict {
  const level = PRIORITY[join].find((each) => parts.some((part) => part.level === each));
  return { level, causes: parts.flatMap((part) => (part.level === level ? part.causes : [])) };
}

/** The values of an input in a device's live state. */
export function samplesIn(
  entry: Pick<DeviceEntry, 'metrics' | 'units' | 'roles' | 'settings'> | undefined,
  input: Input,
): Sample[] {
  if (!input.isQuantity) {
    const value = own(entry?.metrics, input.metric) ?? undefined;
    return value === undefined ? [] : [{ metric: input.metric, value }];
  }
  return Object.entries(entry?.metrics ?? {}).flatMap(([metric, raw]) => {
    if (typeof raw !== 'number') return [];
    const quantity = quantityOf(metric, entry);
    const value = quantity?.name === input.metric ? quantity.convert(raw) : undefined;
    return value === undefined ? [] : [{ metric, value }];
  });
}
