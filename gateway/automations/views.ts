import type { Automation, SwitchView } from '../../core/protocol/automations.ts';
import { actionText } from './actions.ts';
import { keyOf, onOff, type Rule, switchKey, switchName, type Target } from './core/rule.ts';
import type { Output } from './core/table.ts';
import type { Engine } from './engine.ts';

export function problemOf({ fault, isStopped, rule }: Output): string | undefined {
  if (!isStopped) return fault;
  const cause = 'it switched too often, perhaps in a loop with another';
  return `${rule?.name} was stopped, because ${cause}. Fix that, then run \`lattice automation resume ${rule?.name}\``;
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
    problem: output && problemOf(output),
    ...(output?.mode === 'override' && override !== undefined && { overrideUntilMs: wallOf(override.untilMs) }),
  };
}

export function switchView(engine: Engine, target: Target): SwitchView {
  const key = switchKey(target);
  return { ...stateView(engine, key, target), switch: switchName(target), automation: engine.rules.get(key)?.name };
}

export function ruleView(engine: Engine, rule: Rule, warnings: string[]): Automation {
  const { id, moved, target, onEnter, onLeave, ...settings } = rule;
  return {
    ...settings,
    switch: target && switchName(target),
    onEnter: onEnter.map(actionText),
    onLeave: onLeave.map(actionText),
    ...stateView(engine, keyOf(rule), target),
    warnings,
  };
}
