import { type Clock, OnDemandTimer } from '../../core/base/time/index.ts';
import { meshTopic, SHARD_COUNT, shardOf } from '../../core/protocol/index.ts';
import type { FormulaState } from './formula-stage.ts';
import { type Formula, resultOf, windowOf } from './formulas.ts';

const INTERVAL_MS = 1_000;
/** How often the formulas' windows are read, so that they stay, and the longest that readings wait for them to be filled. */
const WINDOWS = { keepMs: 60_000, waitMs: 3_000 };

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
  /** The monotonic time at which the windows are next read. It is infinite if no formula has one. */
  #keepAtMs = -Infinity;
  /** For each shard, whether this gateway owned it at the last batch of readings. */
  readonly #owned: boolean[] = [];
  #filling: Promise<void> | undefined;

  constructor(options: FormulaTasksOptions) {
    this.#options = options;
    this.#timer = new OnDemandTimer(options.clock, INTERVAL_MS, () => this.#run());
    options.state.settings.onChange(() => {
      this.#keepAtMs = -Infinity;
      this.#timer.arm();
    });
    this.#timer.arm();
  }

  stop(): void {
    this.#timer.cancel();
  }

  /** After a start or the gain of a shard, resolves once the formulas' windows are filled, so that the first readings get results too. */
  ready(): Promise<void> | undefined {
    const { state, clock, owns } = this.#options;
    if (this.#keepAtMs === Infinity) return undefined;
    let hasGained = false;
    for (let shard = 0; shard < SHARD_COUNT; shard++) {
      const isOwned = owns(shard);
      hasGained ||= isOwned && !this.#owned[shard];
      this.#owned[shard] = isOwned;
    }
    if (hasGained && this.#keepWindows()) {
      const { promise, resolve } = Promise.withResolvers<void>();
      const timer = clock.setTimer(WINDOWS.waitMs, resolve);
      void Promise.resolve(state.windows?.idle()).then(resolve, () => resolve());
      this.#filling = promise.finally(() => {
        timer.cancel();
        this.#filling = undefined;
      });
    }
    return this.#filling;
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
    if (clock.monotonicMs() >= this.#keepAtMs) this.#keepWindows();
    if (this.#keepAtMs < Infinity) this.#timer.arm();
    for (const [key, formulas] of state.formulas.latest) {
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

  /** Reads the formulas' windows, so that they are filled before a reading needs them, and stay while a slow sensor is quiet. False without any. */
  #keepWindows(): boolean {
    const { site, state, clock, devices } = this.#options;
    const { settings, formulas, windows } = state;
    const isShared = formulas.ofProfiles.some((formula) => formula.hasWindows);
    const hasWindows = isShared || formulas.all().some((formula) => formula.hasWindows);
    this.#keepAtMs = hasWindows ? clock.monotonicMs() + WINDOWS.keepMs : Infinity;
    if (!hasWindows) return false;
    const shared = isShared ? Array.from(devices(), (name) => `${site}/${name}`) : [];
    for (const key of [...formulas.latest.keys(), ...shared]) {
      if (!key.startsWith(`${site}/`) || !windows?.isLocal(key.slice(site.length + 1))) continue;
      for (const formula of formulas.of(key, settings.latest(key)).values())
        for (const [at, { window }] of formula.expression.references.entries())
          if (window) windowOf(formula, at, windows);
    }
    return true;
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
