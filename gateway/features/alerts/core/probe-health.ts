import { DAY_MS, HOUR_MS } from '../../../../core/base/time/index.ts';
import { type Reference, referencesOf } from '../../../../core/protocol/expression/index.ts';
import { isErrorValue, type Measured, measuredBy } from '../../../devices/registry/error-values.ts';
import type { DeviceEntry } from '../../../devices/registry/index.ts';
import { own } from '../../../devices/registry/quantity.ts';

/**
 * A value is stuck once it has stayed the same `times` as long as it ever did, within these limits. Healthy sensors were flat for a day at
 * steps of 0.1 °C, and for 10.6 days at whole degrees. A sensor counts as coarse until it has taken `FINE.steps` small steps.
 */
const STUCK = { times: 3, fineDays: [4, 13], coarseDays: [13, 30] } as const;
const FINE = { stepMax: 0.3, steps: 50 };
/** Where a quantity never rests. Outside, it may: in fog, or at the lowest value that a sensor reports. */
const MOVING: Record<string, [above: number, below: number] | undefined> = {
  temperature: [-Infinity, Infinity],
  humidity: [20, 90],
  co2: [500, 2_000],
  pressure: [500, 1_100],
};
/**
 * After a start, a temperature without a saved value counts as having been that of ordinary air. So only one outside this range is saved,
 * whenever it has moved by `step` and a tenth. Within the range, `isAir` is saved once.
 */
const AIR = { usual: 20, min: -25, max: 60, step: 5 };
/** A sensor that starts outside this range may send hundredths of a degree, or be a kiln's that holds a value close to an error code. */
const ORDINARY_CEL = { min: -273, max: 800 };
const FORMULA_DEPTH_MAX = 4;

/** What survives a restart. */
export interface ProbeState {
  /** The last trusted value and its time. */
  value?: number;
  atMs: number;
  /** How long that value has stayed the same, and the longest such time that did not count as stuck. */
  flatMs: number;
  longestMs: number;
  fineSteps: number;
  hasFailed?: boolean;
  /** The sensor has measured the temperature of ordinary air. */
  isAir?: true;
}

export interface ProbeOptions {
  entryOf: (device: string) => DeviceEntry | undefined;
  /** Whether a device has been silent for too long for a formula's result to be trusted. */
  isUnheard?: ((entry: DeviceEntry) => boolean) | undefined;
  probes?:
    | {
        get(device: string, field: string): ProbeState | undefined;
        set(device: string, field: string, state: ProbeState): void;
      }
    | undefined;
}

/** Follows one field's values, to find out whether its probe sends an error value or is stuck. */
export class ProbeHealth {
  fault: 'failed' | 'stuck' | undefined;
  measured: Measured;
  readonly #device: string;
  readonly #field: string;
  readonly #options: ProbeOptions;
  readonly #state: ProbeState;
  #savedValue: number | undefined;
  #firstValue: number | undefined;
  #formula: string | undefined;
  #inputs: ProbeHealth[] | undefined;
  /** When the state was saved with the present value; NaN if it was not. */
  #savedMs = Number.NaN;

  constructor(device: string, field: string, options: ProbeOptions) {
    [this.#device, this.#field, this.#options] = [device, field, options];
    this.#state = { atMs: 0, flatMs: 0, longestMs: 0, fineSteps: 0, ...options.probes?.get(device, field) };
    if (this.#state.hasFailed) this.fault = 'failed';
    if (this.#state.value !== undefined) this.#savedMs = this.#state.atMs;
  }

  /** Call before the first value, and when the field's unit or formula may have changed. */
  describe(notes: Partial<DeviceEntry> | undefined): this {
    const formula = own(notes?.settings, this.#field)?.formula;
    if (formula !== this.#formula) this.#inputs = undefined;
    [this.measured, this.#formula] = [measuredBy(this.#field, notes), formula];
    return this;
  }

  note(value: number, raw: number | undefined, atMs: number, depth = 0): ProbeHealth['fault'] {
    const [state, before] = [this.#state, this.fault];
    const isComputed = this.#formula !== undefined;
    const isTemperature = this.measured?.name === 'temperature';
    const hasFailed = isComputed
      ? this.#hasFailedInput(atMs, depth)
      : isErrorValue(
          this.measured,
          value,
          raw,
          state.value ?? (isTemperature ? this.#assumedBefore(value) : undefined),
        );
    if (hasFailed || isComputed || MOVING[this.measured?.name ?? ''] === undefined) {
      this.fault = hasFailed ? 'failed' : undefined;
      if (!hasFailed) state.value = value;
      if (this.fault !== before) this.#save(state);
    } else if (value === state.value) {
      // An outage, or a step of the clock, counts for a day at most.
      state.flatMs += Math.min(Math.max(0, atMs - state.atMs), DAY_MS);
      state.atMs = atMs;
      this.fault = this.#isStuck() ? 'stuck' : undefined;
      const isDue = state.flatMs >= HOUR_MS && !(Math.abs(atMs - this.#savedMs) < 6 * HOUR_MS);
      if (isDue || this.fault !== before) this.#save(state);
    } else {
      const wasFlat = state.flatMs >= HOUR_MS;
      if (state.flatMs > state.longestMs && !this.#isStuck()) state.longestMs = state.flatMs;
      const isFine = this.measured?.name === 'co2' || Math.abs(value - (state.value ?? Number.NaN)) < FINE.stepMax;
      if (isFine && state.fineSteps < FINE.steps) state.fineSteps++;
      state.value = value;
      state.atMs = atMs;
      state.flatMs = 0;
      this.fault = undefined;
      if (isTemperature && (value < AIR.min || value > AIR.max)) {
        if (
          before ||
          wasFlat ||
          !(Math.abs(value - (this.#savedValue ?? Number.NaN)) < Math.max(AIR.step, Math.abs(value) / 10))
        )
          this.#save(state);
      } else if (before || this.#savedMs >= 0 || (isTemperature && !state.isAir)) {
        if (isTemperature) state.isAir = true;
        const { value: _value, ...rest } = state;
        this.#save(rest);
      }
    }
    return this.fault;
  }

  /** Stands in for the last trusted temperature. An unknown sensor's extreme value is trusted once it moves, which a code does not. */
  #assumedBefore(value: number): number | undefined {
    // Hundredths are whole numbers.
    const isExtreme = (value <= ORDINARY_CEL.min && Number.isInteger(value)) || value >= ORDINARY_CEL.max;
    if (!isExtreme || this.#state.isAir) return AIR.usual;
    this.#firstValue ??= value;
    return value !== this.#firstValue && value * this.#firstValue > 0 ? undefined : AIR.usual;
  }

  #save(state: ProbeState): void {
    this.#savedValue = state.value;
    this.#savedMs = state.value === undefined ? Number.NaN : state.atMs;
    this.#options.probes?.set(this.#device, this.#field, { ...state, hasFailed: this.fault === 'failed' });
  }

  #isStuck(): boolean {
    const { value = 0, flatMs, longestMs, fineSteps } = this.#state;
    if (flatMs < DAY_MS || this.measured === undefined) return false;
    const [{ name }, level = 0] = [this.measured, this.measured.convert(value)];
    const [above, below] = MOVING[name] ?? [0, 0];
    // Melting ice holds a probe near 0 °C for days. A pressure in coarse steps may be a pipe's, which is regulated.
    const isFine = fineSteps >= FINE.steps && Math.abs(level) > 0.5;
    if (level <= above || level >= below || (name === 'pressure' && !isFine)) return false;
    const [least, most] = isFine ? STUCK.fineDays : STUCK.coarseDays;
    return flatMs >= Math.min(Math.max(STUCK.times * longestMs, least * DAY_MS), most * DAY_MS);
  }

  /** A computed field has failed while one of its inputs has. */
  #hasFailedInput(atMs: number, depth: number): boolean {
    const { entryOf, isUnheard } = this.#options;
    if (depth === 0) this.describe(entryOf(this.#device));
    const follow = ({ metric, device = this.#device }: Reference): ProbeHealth =>
      new ProbeHealth(device, metric, this.#options);
    this.#inputs ??= depth < FORMULA_DEPTH_MAX ? referencesOf(this.#formula ?? '').map(follow) : [];
    const hasOwnAge = isUnheard && own(entryOf(this.#device)?.settings, this.#field)?.maxAgeMs !== undefined;
    const faults = this.#inputs.map((input) => {
      const entry = entryOf(input.#device);
      if (entry && !hasOwnAge && isUnheard?.(entry)) return 'failed';
      const [value, raw] = [own(entry?.metrics, input.#field), own(entry?.raw, input.#field)];
      return typeof value === 'number' && input.describe(entry).note(value, raw, atMs, depth + 1);
    });
    return faults.includes('failed');
  }
}
