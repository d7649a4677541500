import { type Clock, OnDemandTimer } from '../../core/base/time/index.ts';
import { meshTopic, shardOf } from '../../core/protocol/index.ts';
import type { FormulaState } from './formula-stage.ts';
import { type Formula, resultOf, windowOf } from './formulas.ts';

const INTERVAL_MS = 1_000;
/** The devices are searched for profiles' windows once a change applies, and then well before an unread window is dropped. */
const SWEEP_RUNS = { first: 2, next: 120 };

export interface FormulaTasksOptions {
  site: string;
  /** The name in a device's topics. */
  ownName: (device: string) => string;
  devices: () => Iterable<string>;
  state: FormulaState;
  /** Mesh time. */
  clock: Clock;
  owns: (shard: number) => boolean;
  publish: (topic: string, payload: string) => Promise<void>;
  /** Deletes a metric's latest value. */
  forget: (device: string, metric: string) => void;
}

/**
 * Formula tasks that no reading triggers. A virtual device has no readings to add results to, so its shard's owner publishes them
 * as a device would; the broker then journals and counts them like any others. The timer runs only while there is work.
 */
export class FormulaTasks {
  readonly #options: FormulaTasksOptions;
  readonly #timer: OnDemandTimer;
  /** For each virtual device, what its last published reading was computed from. */
  #published = new Map<string, string>();
  #runsUntilSweep = SWEEP_RUNS.first;

  constructor(options: FormulaTasksOptions) {
    this.#options = options;
    this.#timer = new OnDemandTimer(options.clock, INTERVAL_MS, () => this.#run());
    options.state.settings.onChange((key) => {
      if (key === options.state.settings.everyKey) this.#runsUntilSweep = SWEEP_RUNS.first;
      this.#timer.arm();
    });
    this.#timer.arm();
  }

  stop(): void {
    this.#timer.cancel();
  }

  /** Deletes a removed formula's latest value, unless that is the device's own. */
  forget({ output, collision }: Formula): void {
    const { site, state, forget } = this.#options;
    if (!output.key.startsWith(`${site}/`) || state.formulas.get(output) || state.samples.find(collision)) return;
    forget(output.key.slice(site.length + 1), output.metric);
  }

  #run(): void {
    const { site, state, clock, owns } = this.#options;
    const before = this.#published;
    this.#published = new Map();
    if (state.formulas.ofProfiles.some(({ hasWindows }) => hasWindows)) this.#keepWindowsOfProfiles();
    for (const [key, formulas] of state.formulas.latest) {
      this.#keepWindows(key, formulas.values());
      const virtual = [...formulas.values()].filter(
        (each) => each.setting.virtual && !state.samples.find(each.collision),
      );
      if (virtual.length === 0 || !key.startsWith(`${site}/`)) continue;
      this.#timer.arm();
      const device = key.slice(site.length + 1);
      // Waits until a change applies, or the earlier formula would take the result for the device's own value.
      const isPending = state.settings.at(key, clock.wallMs())?.untilMs !== Number.POSITIVE_INFINITY;
      if (!isPending && owns(shardOf(site, device))) this.#publish(device, virtual, before.get(device));
    }
    for (const formula of state.formulas.removed) {
      this.#timer.arm();
      // Waits for the readings that still get a result. A time far ahead comes from a wrong clock.
      const sinceMs = state.settings.latest(formula.output.key)?.sinceMs.get(formula.output.metric) ?? 0;
      if (Math.abs(clock.wallMs() - sinceMs) < 2 * INTERVAL_MS) continue;
      state.formulas.removed.delete(formula);
      this.forget(formula);
    }
  }

  /** Reads the formulas' windows, so that they are filled before a reading needs them, and stay while a slow sensor is quiet. */
  #keepWindows(key: string, formulas: Iterable<Formula>): void {
    const { site, state } = this.#options;
    for (const formula of formulas) {
      if (!formula.hasWindows || !key.startsWith(`${site}/`)) continue;
      this.#timer.arm();
      if (!state.windows?.isLocal(key.slice(site.length + 1))) continue;
      for (const [at, { window }] of formula.expression.references.entries())
        if (window) windowOf(formula, at, state.windows);
    }
  }

  #keepWindowsOfProfiles(): void {
    const { site, devices, state, clock } = this.#options;
    this.#timer.arm();
    if (--this.#runsUntilSweep > 0) return;
    this.#runsUntilSweep = SWEEP_RUNS.next;
    for (const device of devices()) {
      const key = `${site}/${device}`;
      if (state.windows?.isLocal(device))
        this.#keepWindows(key, state.formulas.of(key, state.settings.at(key, clock.wallMs())).values());
    }
  }

  /** Publishes when an input of a result has reported, and once when a result is lost. */
  #publish(device: string, formulas: readonly Formula[], last: string | undefined): void {
    const { site, state, clock, publish, ownName } = this.#options;
    const nowMs = clock.wallMs();
    const results = formulas.map((formula) => {
      const values = formula.inputs.map((input) => state.samples.valueAt(input, nowMs, formula.setting.maxAgeMs));
      const value = state.formulas.cycleOf(formula) ? undefined : resultOf(formula, (at) => values[at], state.windows);
      const times = value === undefined ? [] : formula.inputs.map((input) => state.samples.find(input)?.[1]);
      return [formula.output.metric, value ?? null, times] as const;
    });
    const basis = JSON.stringify(results);
    this.#published.set(device, basis);
    if (basis === last) return;
    const payload = JSON.stringify(Object.fromEntries(results.map(([metric, value]) => [metric, value])));
    publish(meshTopic(site, ownName(device), 'state'), payload).catch(() => this.#published.delete(device));
  }
}
