import { finalState } from '../../../core/protocol/automations/automation-runs.ts';
import type { Automation, SwitchView } from '../../../core/protocol/automations/automations.ts';
import { fnv1a } from '../../../core/protocol/index.ts';
import { span } from '../../../core/protocol/wording/automation-text.ts';
import { actionText } from './actions.ts';
import { unknownText } from './core/condition.ts';
import { keyOf, onOff, type Rule, switchKey, switchName, type Target } from './core/rule.ts';
import type { Engine } from './engine.ts';

/** Why the output under `key` needs attention. */
export function problemOf(engine: Engine, key: string, now = engine.now()): string | undefined {
  const { outputs, inputs } = engine.table;
  const { fault, isStopped, isLockedOut } = outputs.get(key) ?? {};
  const rule = engine.rules.get(key);
  if (rule === undefined || rule.isPaused) return fault;
  const { label: name = rule.name, maxRunMs = 0 } = rule;
  const missing = inputs.missing(rule, now);
  const resume = `then run \`lattice automation resume ${rule.name}\``;
  const problems = [
    fault,
    engine.obstacle && `${name} is not running: ${engine.obstacle}`,
    !now.isTimeKnown &&
      (rule.cron ?? rule.between[0]) &&
      `${name} cannot follow its schedule, since the time is not known`,
    missing.length > 0 && `${name} has ${unknownText(missing)}`,
    isStopped &&
      `${name} was stopped, because it switched too often, perhaps in a loop with another. Fix that, ${resume}`,
    isLockedOut && `${name} is locked out after its maximum run time of ${span(maxRunMs)}. Check why, ${resume}`,
  ];
  return problems.filter(Boolean).join('; ') || undefined;
}

function stateView(engine: Engine, key: string, target: Target | undefined): Omit<SwitchView, 'switch'> {
  const { outputs, overrides, inputs } = engine.table;
  const { nowMs, wallMs } = engine.now();
  const [output, override] = [outputs.get(key), overrides.get(key)];
  const wallOf = (atMs: number): number => Math.round(wallMs + atMs - nowMs);
  const reported = target && inputs.reportOf(target, nowMs).isOn;
  return {
    ...(output?.isOn !== undefined && { state: onOff(output.isOn), sinceMs: wallOf(output.changedMs) }),
    reason: output?.reason ?? 'not started',
    ...(reported !== undefined && { reported: onOff(reported) }),
    problem: problemOf(engine, key),
    ...(output?.mode === 'override' && override !== undefined && { overrideUntilMs: wallOf(override.untilMs) }),
  };
}

export function switchView(engine: Engine, target: Target): SwitchView {
  const key = switchKey(target);
  const rule = engine.rules.get(key);
  return {
    ...stateView(engine, key, target),
    switch: switchName(target),
    automation: rule?.name,
    automationLabel: rule?.label,
    ...(rule?.isPaused && { pausedState: finalState(rule) }),
  };
}

/**
 * Detects conflicting edits. It also changes with a rename, which keeps the rule's id, so that a stale edit cannot restore the old name.
 */
export const revisionOf = ({ id, formerNames = [], locations }: Rule): string =>
  `${id}.${formerNames.length}${locations.length > 0 ? `.${fnv1a(locations.join())}` : ''}`;

export function ruleView(engine: Engine, rule: Rule, warnings: string[]): Automation {
  const { id, moved, formerNames, holdsStates, target, onEnter, onLeave, ...settings } = rule;
  return {
    ...settings,
    revision: revisionOf(rule),
    switch: target && switchName(target),
    onEnter: onEnter.map(actionText),
    onLeave: onLeave.map(actionText),
    ...stateView(engine, keyOf(rule), target),
    deviceTimerMs: target?.timer?.ms,
    ...(engine.isUnconfirmed && { isUnconfirmed: true }),
    warnings,
  };
}
