import type { AutomationTest } from '../../../core/protocol/automations/automations.ts';
import { windowId } from '../../../core/protocol/expression/index.ts';
import { isSameText, parseValue } from '../../../core/protocol/index.ts';
import { factText, readingText } from '../../../core/protocol/wording/automation-text.ts';
import { readsField } from '../alerts/core/index.ts';
import { actionText, refuse } from './actions.ts';
import { Actor } from './core/actor.ts';
import { type Directory, evaluate, inputName, inputsFrom, type Samples, thresholdOf } from './core/condition.ts';
import { NEW_CONTROL, step } from './core/controller.ts';
import { type Action, keyOf, onOff, type Rule, type Sample } from './core/rule.ts';
import { timerFor } from './core/timer.ts';
import type { Engine } from './engine.ts';

/** What a rule would do next, apart from its timers, if its inputs had the given values. Throws AUTOMATION_INVALID. */
export function dryRun(
  given: Rule,
  values: [reference: string, value: string][],
  { engine, directory, timeZone }: { engine: Engine; directory: Directory; timeZone: string },
): Omit<AutomationTest, 'results'> {
  const rule = { ...given, isPaused: false, forMs: 0 };
  const now = engine.now();
  let samples = engine.table.inputs.samplesFor(rule, now);
  for (const [reference, text] of values) samples = assume(rule, samples, reference, parseValue(text), directory);
  const evaluation = evaluate(rule, samples, directory);
  // Within the hysteresis, the result depends on whether the condition holds at present.
  const { breaches = [] } = engine.table.outputs.get(keyOf(rule)) ?? {};
  const { isOn = false, reasonFact = { kind: 'notStarted' } } = step(
    { ...NEW_CONTROL, rule, breaches },
    {
      ...evaluation,
      rule,
      nowMs: now.nowMs,
      time: new Actor(engine.table, timeZone).timeOf(rule, now),
      override: undefined,
      reported: undefined,
      isSettled: false,
    },
  ).control;
  const levels = [...evaluation.levels.values()];
  const isInBand = reasonFact.kind === 'condition' && levels.includes('band') && !levels.includes('breach');
  return {
    state: onOff(isOn),
    reason: factText(isInBand ? { kind: 'inBand' } : reasonFact),
    inputs: samples.fresh.map((sample) => readingText(sample)),
    commands: [...commandsOf(rule, isOn, directory), ...(isOn ? rule.onEnter : rule.onLeave)].map(actionText),
  };
}

/**
 * Returns the samples with `value` substituted for the input `reference`, which is `METRIC` or `METRIC@DEVICE`. Without a device, it
 * applies to all sensors that the rule selects. If METRIC is a quantity, such as temperature, it replaces every field that measures it.
 */
function assume(
  rule: Rule,
  { fresh, stale }: Samples,
  reference: string,
  value: Sample['value'],
  directory: Directory,
): Samples {
  const all = thresholdOf(rule)?.inputs ?? [];
  const [metric = '', named] = all.some((each) => each.metric === reference) ? [reference] : reference.split('@');
  const known = [...fresh, ...stale];
  const notes = directory.entry(named ?? known.find((each) => each.metric === metric)?.device ?? '') ?? {};
  const inputs = (named === undefined ? all : inputsFrom(rule, named, directory)).filter((input) =>
    readsField(input, metric, notes),
  );
  const input = inputs.find(({ device }) => device === undefined) ?? inputs[0];
  if (input === undefined)
    return refuse(`The condition does not use ${reference}, but ${all.map(inputName).join(', ')}.`);
  if (named === undefined && inputs.some(({ device }) => device !== (input.device ?? device)))
    refuse(`Name one of ${inputs.map(inputName).join(', ')}.`);
  const isReplaced = (sample: Sample): boolean =>
    sample.device === (named ?? sample.device) &&
    inputsFrom(rule, sample.device, directory).includes(input) &&
    (isSameText(sample.metric, metric) ||
      (input.metric === metric && readsField(input, sample.metric, directory.entry(sample.device) ?? {})));
  const devices = new Set(known.filter(isReplaced).map(({ device }) => device));
  const selected = known.find(({ device }) => inputsFrom(rule, device, directory).includes(input))?.device;
  if (devices.size === 0) devices.add(named ?? input.device ?? selected ?? rule.devices[0]?.replaceAll('*', 'x') ?? '');
  const isKept = (sample: Sample): boolean => !isReplaced(sample);
  // The value also stands for each function over a window of the metric.
  const windows = Object.fromEntries(inputs.map(({ window }) => [windowId(window), Number(value ?? Number.NaN)]));
  const assumed = [...devices].map((device) => ({ device, metric, value, windows, atMs: 0 }));
  return { fresh: [...fresh.filter(isKept), ...assumed], stale: stale.filter(isKept) };
}

function commandsOf(rule: Rule, isOn: boolean, directory: Directory): Action[] {
  const { target } = rule;
  if (target === undefined) return [];
  const { device, output, commands } = target;
  const timer = isOn ? timerFor(target, directory.entry(device), { rule }, rule.maxRunMs) : undefined;
  if (commands === undefined)
    return [{ kind: 'call', device, method: 'gpio', params: { output, value: Number(isOn), leaseMs: timer?.ms } }];
  return (timer?.on ?? [commands[onOff(isOn)]]).map((message) => ({ kind: 'publish', ...message }));
}
