import { isDeepStrictEqual } from 'node:util';
import { type Clock, OnDemandTimer } from '../../../core/base/time/index.ts';
import { windowId } from '../../../core/protocol/expression/index.ts';
import type { Windows } from '../../metrics/index.ts';
import { readsField } from '../alerts/core/index.ts';
import { type Directory, inputsFrom, thresholdOf } from './core/condition.ts';
import type { Rule, Sample } from './core/rule.ts';
import type { Engine } from './engine.ts';

/** After a restart or a shard move, a device that does not report gets its windows within this time. */
const SWEEP_MS = 10_000;

export const hasWindows = (rule: Rule): boolean => thresholdOf(rule)?.inputs.some(({ window }) => window) === true;

/** The sample with the values of the windows that the rules read. One that awaits its first refill keeps its value in `before`. */
export function withWindows(
  sample: Sample,
  rules: readonly Rule[],
  { directory, windows }: { directory: Directory; windows: Pick<Windows, 'read'> },
  before?: Sample,
): Sample {
  const { device, metric } = sample;
  const values = rules
    .flatMap((rule) => inputsFrom(rule, device, directory))
    .filter((input) => input.window && readsField(input, metric, (input.isQuantity && directory.entry(device)) || {}))
    .flatMap((input) => {
      const [id, read] = [windowId(input.window), windows.read(device, metric, input)];
      const value = read === null ? before?.windows?.[id] : read;
      return value === undefined ? [] : [[id, value]];
    });
  return { ...sample, windows: values.length > 0 ? Object.fromEntries(values) : undefined };
}

interface Options {
  clock: Clock;
  directory: Directory;
  windows: Windows;
  engine: Pick<Engine, 'rules' | 'table' | 'note'>;
}

/** Adds the windows' values to the samples of the devices that this gateway ingests, which reach the other gateways that way. */
export class SampleWindows {
  readonly #options: Options;
  readonly #timer: OnDemandTimer;
  #rules: Rule[] = [];

  constructor(options: Options) {
    this.#options = options;
    this.#timer = new OnDemandTimer(options.clock, SWEEP_MS, () => this.refresh());
    options.windows.onChange((device) => this.#update(options.engine.table.inputs.of(device)));
  }

  added(sample: Sample): Sample {
    if (this.#rules.length === 0) return sample;
    const before = this.#options.engine.table.inputs.get(sample.device, sample.metric);
    return withWindows(sample, this.#rules, this.#options, before);
  }

  /** Call when the rules have changed, or have been given samples without windows. */
  refresh(): void {
    const { engine } = this.#options;
    this.#rules = [...engine.rules.values()].filter(hasWindows);
    if (this.#rules.length === 0) return;
    this.#update(engine.table.inputs.all());
    this.#timer.arm();
  }

  stop(): void {
    this.#timer.cancel();
  }

  /** A sample keeps its time, so a window never makes a silent sensor look fresh. */
  #update(samples: Sample[]): void {
    const { engine, windows } = this.#options;
    const changed = (this.#rules.length === 0 ? [] : samples).flatMap((sample) => {
      const next = windows.isLocal(sample.device) ? this.added(sample) : sample;
      return isDeepStrictEqual(next.windows, sample.windows) ? [] : next;
    });
    if (changed.length > 0) engine.note(changed);
  }
}
