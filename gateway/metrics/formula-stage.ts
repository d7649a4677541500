import type { Value } from '../../core/protocol/expression/index.ts';
import { isRescaled, rawFieldOf } from '../../core/protocol/index.ts';
import { Column, FLAGS, liveValue, NONE, type ReadingBatch, Reshape, Shape, type Stage } from '../series/index.ts';
import { corrected, type Formula, type FormulaBook, resultOf, windowOf } from './formulas.ts';
import type { Period } from './period.ts';
import { type Input, inputOf, type Moment, type Samples } from './samples.ts';
import type { MetricSettings } from './settings.ts';
import type { Windows } from './windows.ts';

export interface FormulaState {
  settings: MetricSettings;
  formulas: FormulaBook;
  samples: Samples;
  /** Without them, every window is unknown. */
  windows?: Windows | undefined;
  /** See `FormulaTasks.ready`. */
  ready?: () => Promise<void> | undefined;
}

/** A metric of the current reading: one that it came with, or a result. */
interface Slot {
  input: Input;
  /** Its position in the shape, or NONE. */
  field: number;
  /** Whether the reading has a value for it, or lists it as unavailable. */
  isPresent: boolean;
  value: Value;
}

interface Step {
  formula: Formula;
  isCyclic: boolean;
  /** For each of the formula's inputs; undefined for another device's. */
  slots: readonly (Slot | undefined)[];
  output: Slot;
  /** The result before calibration, if that is to be stored. */
  raw: number | undefined;
}

/** What the formulas do with the readings of one shape. */
interface Program {
  period: Period | undefined;
  watched: FormulaBook['watched'];
  read: readonly Slot[];
  /** Each follows the steps that it reads. */
  steps: readonly Step[];
  /** The slots that are kept as samples. */
  kept: readonly Slot[];
  /** By the steps' outcomes. `fields` has each step's value and raw field. */
  variants: Map<string, { reshape: Reshape; fields: number[] }>;
}
const PROGRAM = new Column<Shape, Program>(Shape);
const VARIANTS_MAX = 16;

/**
 * Adds the results of a device's formulas to its readings, so that there are no extra readings to account for. An input comes from the
 * reading itself if possible, or else from its sample.
 */
export class FormulaStage implements Stage {
  readonly #state: () => FormulaState | undefined;
  /** A fork reads the windows, and adds nothing to them. */
  readonly #isFork: boolean;

  constructor(state: () => FormulaState | undefined, isFork = false) {
    [this.#state, this.#isFork] = [state, isFork];
  }

  ready(): Promise<void> | undefined {
    return this.#state()?.ready?.();
  }

  fork(): Stage {
    const state = this.#state();
    const forked = state && {
      settings: state.settings,
      formulas: state.formulas,
      samples: state.samples.fork(),
      windows: state.windows,
    };
    return new FormulaStage(() => forked, true);
  }

  apply(batch: ReadingBatch, index: number, seenMs: number): void {
    const state = this.#state();
    if (state === undefined) return;
    const shape = batch.shapes[index] as Shape;
    let program = PROGRAM.get(shape);
    const period = state.settings.at(shape.device.key, seenMs, program?.period);
    const { watched } = state.formulas;
    if (period === undefined && (watched.size === 0 || !watched.has(shape.device.key))) return;
    if (program?.watched !== watched || program.period !== period)
      program = PROGRAM.set(shape, programOf(shape, period, state.formulas));
    if (program.steps.length + program.kept.length === 0) return;
    const stepMs = batch.has(index, FLAGS.receiveTimed) ? seenMs - (batch.receivedMs[index] as number) : 0;
    const tsMs = Math.min((batch.tsMs[index] as number) + stepMs, seenMs);
    // A past reading neither reads nor replaces samples.
    const moment = batch.has(index, FLAGS.history | FLAGS.removed)
      ? undefined
      : { tsMs, seenMs, isLive: batch.has(index, FLAGS.live) };
    for (const slot of program.read) {
      const value = liveValue(batch, index, slot.field);
      slot.value = typeof value === 'boolean' ? Number(value) : value;
    }
    for (const step of program.steps) {
      if (!step.formula.hasWindows || this.#feed(step, state.windows, batch, index)) run(step, state, moment);
      else [step.output.isPresent, step.output.value, step.raw] = [false, undefined, undefined];
    }
    if (moment !== undefined)
      for (const slot of program.kept)
        if (slot.isPresent) state.samples.note(shape.device, slot.input, slot.value, moment);
    write(program, batch, index);
  }

  /** Adds a reading to a formula's windows. Returns false if the reading gets no result, since it is late or a window is being filled. */
  #feed({ formula, slots }: Step, windows: Windows | undefined, batch: ReadingBatch, index: number): boolean {
    const { device } = (batch.shapes[index] as Shape).device;
    let isReady = true;
    for (const [at, input] of formula.expression.references.entries()) {
      if (input.window === undefined) continue;
      const value = slots[at]?.isPresent && !this.#isFork ? slots[at].value : undefined;
      if (value !== undefined && windows?.stage(device, input, batch, index, value) === false) isReady = false;
      if (windowOf(formula, at, windows) === null) isReady = false;
    }
    return isReady;
  }
}

function run(step: Step, { samples, windows }: FormulaState, moment: Moment | undefined): void {
  const { formula, slots, output } = step;
  const { maxAgeMs } = formula.setting;
  // A reading with none of the device's own inputs gets no result, but shows whether the last one has lost an input.
  // A count also changes while its input is absent.
  const isDue = formula.hasCount || slots.some((slot) => slot?.isPresent) || slots.every((slot) => slot === undefined);
  const inputAt = (at: number): Value => {
    const [slot, input] = [slots[at], formula.inputs[at] as Input];
    if (slot?.isPresent) return slot.value;
    return (
      moment &&
      (isDue ? samples.valueAt(input, moment.tsMs, maxAgeMs) : samples.valueSeenAt(input, moment.seenMs, maxAgeMs))
    );
  };
  const raw = step.isCyclic ? undefined : resultOf(formula, inputAt, windows);
  output.isPresent =
    (isDue || (raw === undefined && moment !== undefined)) && samples.find(formula.collision) === undefined;
  output.value = output.isPresent ? corrected(formula, raw) : undefined;
  step.raw = output.isPresent && (isRescaled(formula.setting) || output.value === undefined) ? raw : undefined;
}

function write({ steps, variants }: Program, batch: ReadingBatch, index: number): void {
  if (!steps.some(({ output }) => output.isPresent)) return;
  const shape = batch.shapes[index] as Shape;
  let outcomes = '';
  for (const { output, raw } of steps)
    outcomes += Number(output.isPresent) + (output.value === undefined ? 0 : 2) + (raw === undefined ? 0 : 4);
  let variant = variants.get(outcomes);
  if (variant === undefined) {
    const names = (has: (step: Step) => boolean): string[] =>
      steps.filter(has).map(({ output }) => output.input.metric);
    const reshape = new Reshape(shape, {
      added: names(({ output }) => output.value !== undefined),
      unavailable: names(({ output }) => output.isPresent && output.value === undefined),
      raw: names(({ raw }) => raw !== undefined),
    });
    variant = {
      reshape,
      fields: names(() => true).flatMap((name) => [reshape.fieldOf(name), reshape.fieldOf(rawFieldOf(name))]),
    };
    if (variants.size >= VARIANTS_MAX) variants.clear();
    variants.set(outcomes, variant);
  }
  variant.reshape.apply(batch, index);
  const first = batch.valueAt[index] as number;
  for (const [at, { output, raw }] of steps.entries()) {
    if (output.value !== undefined) batch.values[first + (variant.fields[2 * at] as number)] = output.value as number;
    if (raw !== undefined) batch.values[first + (variant.fields[2 * at + 1] as number)] = raw;
  }
}

function programOf(shape: Shape, period: Period | undefined, book: FormulaBook): Program {
  const { key } = shape.device;
  const formulas = book.of(key, period);
  const names = shape.series.slice(0, shape.metricCount).map(({ name }) => name);
  const [slots, steps, kept] = [new Map<string, Slot>(), [] as Step[], [] as Slot[]];
  // A virtual device reports only its formulas' results, so another name shows that a real device has taken its name.
  const isReal = names.some((name) => !period?.sinceMs.has(name) && !book.get({ key, metric: name }));
  const slotOf = (metric: string): Slot => {
    const known = slots.get(metric);
    if (known !== undefined) return known;
    const field = names.indexOf(metric);
    const isPresent = field !== NONE || shape.unavailable?.includes(metric) === true;
    const slot: Slot = { input: inputOf(key, metric), field, isPresent, value: undefined };
    slots.set(metric, slot);
    const formula = formulas.get(metric);
    if (formula === undefined || (formula.setting.virtual && !(isPresent && isReal))) return slot;
    if (isPresent) kept.push({ input: formula.collision, field: NONE, isPresent, value: undefined });
    else {
      const own = formula.inputs.map((input) => (input.key === key ? slotOf(input.metric) : undefined));
      steps.push({
        formula,
        isCyclic: book.cycleOf(formula, formulas) !== undefined,
        slots: own,
        output: slot,
        raw: undefined,
      });
    }
    return slot;
  };
  for (const metric of formulas.keys()) slotOf(metric);
  // The book does not list the devices that have a formula from a profile.
  const ownInputs = [...formulas.values()].flatMap(({ inputs }) => inputs.filter((input) => input.key === key));
  for (const metric of new Set([...(book.watched.get(key) ?? []), ...ownInputs.map(({ metric }) => metric)]))
    kept.push(slotOf(metric));
  const read = [...slots.values()].filter(({ field }) => field !== NONE);
  return { period, watched: book.watched, read, steps, kept, variants: new Map() };
}
