import { nextTurn } from '../../../core/collections/index.ts';
import type { Source } from '../../../core/history/index.ts';
import type { AutomationPreview } from '../../../core/protocol/automations.ts';
import { DAY_MS } from '../../../core/time/units.ts';
import type { DeviceEntry } from '../../devices/registry/index.ts';
import { readsField } from '../alerts/core/index.ts';
import { refuse } from './actions.ts';
import { type Directory, inputsFrom } from './core/condition.ts';
import { NEW_CONTROL, step } from './core/controller.ts';
import { Inputs } from './core/inputs.ts';
import type { Rule, Sample } from './core/rule.ts';
import { Schedule } from './core/schedule.ts';

/** The replay starts this much earlier, so that the day begins with known inputs and running timers. */
const LEAD_MS = 3 * 3_600_000;
const TICK_MS = 10_000;
const MAX = { devices: 20, samples: 200_000, runs: 2_000, stepsPerTurn: 100 };

export interface ReplayOptions {
  directory: Directory & { names(): string[] };
  source: Pick<Source, 'fields' | 'rows'>;
  timeZone: string;
  toMs: number;
  isCancelled(): boolean;
}

/** Runs the engine's controller over the stored readings of the day before `toMs`. Throws AUTOMATION_INVALID at a limit. */
export async function replay(rule: Rule, options: ReplayOptions): Promise<AutomationPreview> {
  const { directory, timeZone, toMs, isCancelled } = options;
  const day: AutomationPreview = { fromMs: toMs - DAY_MS, toMs, runs: [], unknownMs: 0 };
  let [nowMs, control] = [day.fromMs - LEAD_MS, NEW_CONTROL];
  const { entries, samples } = await historyOf(rule, nowMs, options);
  const now = () => ({ nowMs, wallMs: nowMs, isTimeKnown: true });
  const inputs = new Inputs({ ...directory, entry: (device) => entries.get(device) }, { rules: new Map(), now });
  const schedule = new Schedule(rule, timeZone);
  const undisturbed = { rule, override: undefined, reported: undefined, isSettled: true };
  for (let steps = 1; nowMs < toMs && !isCancelled(); steps++) {
    while (samples.at(-1)?.atMs === nowMs) {
      const sample = samples.pop() as Sample;
      const entry = entries.get(sample.device) as DeviceEntry;
      Object.assign(entry, { lastSeenMs: nowMs, metrics: { ...entry.metrics, [sample.metric]: sample.value } });
      inputs.note(sample);
    }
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

/** The rule's devices, and their samples with the newest first. */
async function historyOf(rule: Rule, fromMs: number, { directory, source, toMs }: ReplayOptions) {
  const [entries, samples] = [new Map<string, DeviceEntry>(), [] as Sample[]];
  for (const device of directory.names()) {
    const inputs = inputsFrom(rule, device, directory);
    const entry = inputs.length > 0 && directory.entry(device);
    if (!entry) continue;
    const metrics = Object.keys(entry.metrics).filter((name) => inputs.some((input) => readsField(input, name, entry)));
    if (metrics.length === 0) continue;
    // Availability is not stored. A device that reports it is assumed to have been online.
    entries.set(device, { ...entry, availability: entry.availability && 'online' });
    if (entries.size > MAX.devices) refuse(`It reads over ${MAX.devices} sensors.`);
    for (const field of (await source.fields(device)).keys()) {
      const metric = metrics.find((name) => field === name || field === `${name}_text`);
      if (metric === undefined) continue;
      const isBoolean = typeof entry.metrics[metric] === 'boolean';
      for await (const page of source.rows({ device, fields: [field], fromMs, toMs })) {
        for (const [atMs, value = null] of page)
          samples.push({ device, metric, atMs, value: isBoolean && typeof value === 'number' ? value !== 0 : value });
        if (samples.length > MAX.samples) refuse('Its sensors have too many readings.');
      }
    }
  }
  return { entries, samples: samples.sort((a, b) => b.atMs - a.atMs) };
}
