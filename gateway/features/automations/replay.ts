import { nextTurn } from '../../../core/base/structures/index.ts';
import { DAY_MS } from '../../../core/base/time/units.ts';
import { periodsOf, type Source, WindowBuckets } from '../../../core/history/index.ts';
import type { AutomationPreview } from '../../../core/protocol/automations/automations.ts';
import type { DeviceEntry } from '../../devices/registry/index.ts';
import { isEvent, isOccurrence } from '../../devices/registry/quantity.ts';
import { windowTraits } from '../../latest/index.ts';
import { type Input, readsField } from '../alerts/core/index.ts';
import { storedSamples } from '../alerts/index.ts';
import { refuse } from './actions.ts';
import { type Directory, inputsFrom, thresholdOf } from './core/condition.ts';
import { NEW_CONTROL, step } from './core/controller.ts';
import { Inputs } from './core/inputs.ts';
import type { Rule, Sample } from './core/rule.ts';
import { Schedule } from './core/schedule.ts';
import { withWindows } from './windows.ts';

/** A rule's replay over a day of stored readings starts this long before that day, so that its inputs and timers are initialized. */
const LEAD_MS = 3 * 3_600_000;
const TICK_MS = 10_000;
const MAX = { runs: 2_000, stepsPerTurn: 100 };

export interface ReplayOptions {
  directory: Directory & { names(): string[] };
  source: Pick<Source, 'fields' | 'rows'>;
  timeZone: string;
  toMs: number;
  isCancelled(): boolean;
}

/**
 * Simulates a rule on the stored readings of the 24 hours before `toMs`. Throws AUTOMATION_INVALID if there are too many sensors or
 * readings, or if the rule turns on too often.
 */
export async function replay(rule: Rule, options: ReplayOptions): Promise<AutomationPreview> {
  const { directory, timeZone, toMs, isCancelled } = options;
  const day: AutomationPreview = { fromMs: toMs - DAY_MS, toMs, runs: [], unknownMs: 0 };
  let [nowMs, control] = [day.fromMs - LEAD_MS, NEW_CONTROL];
  const spans = thresholdOf(rule)?.inputs.flatMap(({ window }) => window?.span ?? []) ?? [];
  const { entries, samples } = await storedSamples(
    (device) => inputsFrom(rule, device, directory),
    nowMs - Math.max(0, ...spans.map((span) => (span === 'today' ? DAY_MS : span))),
    options,
    refuse,
  );
  const now = () => ({ nowMs, wallMs: nowMs, isTimeKnown: true });
  const inputs = new Inputs({ ...directory, entry: (device) => entries.get(device) }, { rules: new Map(), now });
  const schedule = new Schedule(rule, timeZone);
  const undisturbed = { rule, override: undefined, reported: undefined, isSettled: true };
  const windows = spans.length > 0 && pastWindows(rule, options, () => nowMs);
  for (let steps = 1; nowMs < toMs && !isCancelled(); steps++) {
    while ((samples.at(-1)?.atMs ?? Infinity) <= nowMs) {
      const sample = samples.pop() as Sample;
      const entry = entries.get(sample.device) as DeviceEntry;
      Object.assign(entry, { lastSeenMs: nowMs, metrics: { ...entry.metrics, [sample.metric]: sample.value } });
      const hasOccurred = isEvent(entry, sample.metric) && isOccurrence(sample.value);
      inputs.note(hasOccurred ? { ...sample, occurrence: String(nowMs) } : sample);
      if (windows) windows.add(sample);
    }
    if (windows) for (const sample of inputs.all()) inputs.note(withWindows(sample, [rule], { directory, windows }));
    const evaluation = inputs.evaluate(rule, now());
    ({ control } = step(control, { ...undisturbed, ...evaluation, nowMs, time: schedule.at(nowMs) }));
    const due = [nowMs - (nowMs % TICK_MS) + TICK_MS, samples.at(-1)?.atMs ?? 0, control.run?.untilMs ?? 0];
    const [startMs, last] = [Math.max(nowMs, day.fromMs), day.runs.at(-1)];
    nowMs = Math.min(toMs, ...due.filter((atMs) => atMs > nowMs));
    if (steps % MAX.stepsPerTurn === 0) await nextTurn();
    if (nowMs <= startMs) continue;
    if (rule.when !== undefined && evaluation.levels.size === 0) day.unknownMs += nowMs - startMs;
    if (control.isOn && last?.[1] === startMs) last[1] = nowMs;
    else if (control.isOn && day.runs.push([startMs, nowMs]) > MAX.runs) refuse(`It has over ${MAX.runs} runs a day.`);
  }
  return day;
}

/** A rule's windows, filled with stored readings in the order of their time. */
function pastWindows(rule: Rule, { directory, timeZone }: ReplayOptions, nowMs: () => number) {
  const [all, days] = [new Map<string, WindowBuckets>(), periodsOf('1d', timeZone)];
  const bucketsOf = (device: string, field: string, { window, isQuantity }: Input): WindowBuckets =>
    all.getOrInsertComputed(`${device} ${window?.key} ${field}`, () => {
      const traits = windowTraits(field, directory.entry(device));
      return new WindowBuckets(
        window!,
        isQuantity ? traits : { ...traits, convert: undefined },
        (atMs) => days.at(atMs).fromMs,
      );
    });
  return {
    add({ device, metric, value, atMs }: Sample): void {
      const read = inputsFrom(rule, device, directory).filter(
        (input) => input.window && readsField(input, metric, directory.entry(device) ?? {}),
      );
      for (const buckets of new Set(read.map((input) => bucketsOf(device, metric, input))))
        if (value !== null) buckets.add(atMs, value);
    },
    read: (device: string, field: string, input: Input) =>
      bucketsOf(device, field, input).valueAt(input.window!.fn, nowMs()),
  };
}
