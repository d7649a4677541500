import { getOrCreate } from '../../../core/collections/index.ts';
import { LatticeError } from '../../../core/errors/index.ts';
import {
  defaultHysteresis,
  type Level,
  levelOf,
  parseCondition,
  samplesIn,
  selects,
  type Threshold,
  verdictOf,
} from '../../alerts/core/index.ts';
import type { DeviceEntry } from '../../devices/registry/index.ts';
import type { Report } from './relay.ts';
import type { Rule, Sample, Target } from './rule.ts';

export const INPUT_DEVICES_MAX = 1_000;
/** Longer than the stored state takes to reach every gateway. */
const RECENT_MS = 30_000;

type Described = Pick<Rule, 'when' | 'devices' | 'exclude' | 'locations'>;

export interface Directory {
  entry(device: string): DeviceEntry | undefined;
  locationOf(device: string): string | undefined;
  /** The present name of the device that has this name in its topics. */
  nameOf(ownName: string): string;
}

const THRESHOLDS = new WeakMap<Described, Threshold>();

/** Throws ALERT_RULE_INVALID or AUTOMATION_INVALID. */
export function thresholdOf(rule: Described): Threshold | undefined {
  if (rule.when === undefined) return undefined;
  const known = THRESHOLDS.get(rule);
  if (known !== undefined) return known;
  const condition = parseCondition(rule.when);
  if (condition.kind !== 'threshold')
    throw new LatticeError('AUTOMATION_INVALID', "An automation's condition compares metrics, as in temperature > 30.");
  // A lone `air.temperature > 30` has no hysteresis as an alert, for compatibility. A relay would chatter.
  for (const check of condition.isSimple ? condition.checks : [])
    check.hysteresis = defaultHysteresis(check.inputs[0]?.metric ?? '', check.operator);
  THRESHOLDS.set(rule, condition);
  return condition;
}

/** The inputs of a rule's condition that come from a device. */
export function inputsFrom(rule: Described, device: string, directory: Directory): Threshold['inputs'] {
  const isSelected = selects(rule, device, rule.locations.length > 0 ? directory.locationOf(device) : undefined);
  return thresholdOf(rule)?.inputs.filter((input) => (input.device ?? (isSelected && device)) === device) ?? [];
}

/** The latest live values of the metrics that automations use. Every gateway has all of them. */
export class Inputs {
  /** Counts the devices that were forgotten at INPUT_DEVICES_MAX. */
  evicted = 0;
  readonly #devices = new Map<string, Map<string, Sample>>();
  readonly #directory: Directory;

  constructor(directory: Directory) {
    this.#directory = directory;
  }

  /** Ignores a sample that is not newer, by `marginMs`, than the known one. */
  note(sample: Sample, marginMs = 0): void {
    const metrics = getOrCreate(this.#devices, sample.device, () => new Map<string, Sample>());
    if (sample.atMs < (metrics.get(sample.metric)?.atMs ?? Number.NEGATIVE_INFINITY) + marginMs) return;
    metrics.set(sample.metric, sample);
    // Keeps the devices in the order of their last samples.
    this.#devices.delete(sample.device);
    this.#devices.set(sample.device, metrics);
    if (this.#devices.size <= INPUT_DEVICES_MAX) return;
    this.#devices.delete(this.#devices.keys().next().value as string);
    this.evicted++;
  }

  all(): Sample[] {
    return [...this.#devices.values()].flatMap((metrics) => [...metrics.values()]);
  }

  /** The rule's fresh samples. */
  freshFor(rule: Rule, nowMs: number): Sample[] {
    return [...this.#devices].flatMap(([device, metrics]) => {
      const inputs = inputsFrom(rule, device, this.#directory);
      const isUsed = ({ metric }: Sample): boolean => inputs.some((each) => each.isQuantity || each.metric === metric);
      if (inputs.length === 0) return [];
      return [...metrics.values()].filter(
        (each) => each.value !== null && nowMs - each.atMs < rule.staleMs && isUsed(each),
      );
    });
  }

  /** The condition's level for each device that the samples decide it for. Of two samples of one metric, the last counts. */
  levels(rule: Rule, samples: readonly Sample[]): Map<string, Level> {
    const levels = new Map<string, Level>();
    const threshold = thresholdOf(rule);
    if (threshold === undefined) return levels;
    const byDevice = Map.groupBy(samples, ({ device }) => device);
    const isOwn = (device: string): boolean => inputsFrom(rule, device, this.#directory).some((each) => !each.device);
    const subjects = [...byDevice.keys()].filter(isOwn);
    // Without a selected device, the inputs that name their device may still decide.
    for (const subject of subjects.length > 0 ? subjects : ['']) {
      const { level } = verdictOf(threshold, rule.hysteresis, (input) => {
        const device = input.device ?? subject;
        const metrics = Object.fromEntries((byDevice.get(device) ?? []).map(({ metric, value }) => [metric, value]));
        return samplesIn({ ...(input.isQuantity && this.#directory.entry(device)), metrics }, input);
      });
      if (level !== undefined) levels.set(subject, level);
    }
    return levels;
  }

  /** A switch under its present name. One that was replaced has lost its name, and its reports, to its successor. */
  named(target: Target | undefined): Target | undefined {
    return target && { ...target, device: this.#directory.nameOf(target.ownName) };
  }

  /** Without a recent sample it uses the device's stored state, since a switch is not watched all the time. */
  reportOf({ device, output, commands }: Target, nowMs: number): Report {
    const { value, atMs = Number.NEGATIVE_INFINITY } = this.#devices.get(device)?.get(output) ?? {};
    const entry = nowMs - atMs > RECENT_MS ? this.#directory.entry(device) : undefined;
    if (entry?.availability === 'offline') return { isOn: undefined, atMs, isOffline: true };
    const known = ((commands ?? entry?.meta?.poll) && entry?.metrics[output]) ?? value ?? undefined;
    const level = known === undefined ? undefined : levelOf({ operator: '>', limit: 0 }, 0, known);
    return { isOn: level && level === 'breach', atMs };
  }
}
