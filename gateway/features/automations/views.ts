import type {
  AutomationFact,
  AutomationFault,
  AutomationReason,
} from '../../../core/protocol/automations/automation-facts.ts';
import { finalState } from '../../../core/protocol/automations/automation-runs.ts';
import type { Automation, SwitchView } from '../../../core/protocol/automations/automations.ts';
import { factText, faultsText, warningText } from '../../../core/protocol/wording/automation-text.ts';
import { revisionOf } from '../../collections/index.ts';
import { actionText } from './actions.ts';
import { AUTOMATION_RULES } from './collection.ts';
import { fewInputs } from './core/condition.ts';
import { overrideEndMs } from './core/controller.ts';
import { keyOf, onOff, type Rule, switchKey, switchName, switchOfRule, type Target } from './core/rule.ts';
import { timerFor } from './core/timer.ts';
import type { Engine } from './engine.ts';

/** Why the output under `key` needs attention. */
export function faultsOf(engine: Engine, key: string, now = engine.now()): AutomationFault[] {
  const { outputs, inputs } = engine.table;
  const { faultFact, isStopped, isLockedOut, missed = [], rule: last } = outputs.get(key) ?? {};
  const faults: AutomationFault[] = faultFact ? [faultFact] : [];
  for (const { action, ...failure } of missed)
    if (last) faults.push({ kind: 'actionMissed', ...subjectOf(last), action: action.kind, ...failure });
  const rule = engine.rules.get(key);
  if (rule === undefined || rule.isPaused) return faults;
  const [subject, missing, { obstacle }] = [subjectOf(rule), inputs.missing(rule, now), engine];
  if (obstacle) faults.push({ kind: 'notRunning', ...subject, obstacle });
  if (!now.isTimeKnown && (rule.cron ?? rule.between[0])) faults.push({ kind: 'scheduleUnknown', ...subject });
  if (missing.length > 0) faults.push({ kind: 'staleInput', ...subject, ...fewInputs(missing) });
  if (isStopped) faults.push({ kind: 'stopped', ...subject });
  if (isLockedOut) faults.push({ kind: 'lockedOut', ...subject, maxRunMs: rule.maxRunMs ?? 0 });
  return faults;
}

export const subjectOf = ({ name, label }: Rule): { automation: string; label?: string } => ({
  automation: name,
  ...(label && { label }),
});

const reasonFields = (reasonFact: AutomationReason): Pick<SwitchView, 'reason' | 'reasonFact'> => ({
  reason: factText(reasonFact),
  reasonFact,
});

export function problemFields(faults: AutomationFault[]): Pick<SwitchView, 'problem' | 'problemFacts'> {
  return faults.length > 0
    ? { problem: faultsText(faults), problemFacts: faults }
    : { problem: undefined, problemFacts: undefined };
}

/** The kinds of fact in a switch's view that cannot name another device. */
const SCOPED: AutomationFact['kind'][] = [
  'notStarted',
  'onSchedule',
  'offSchedule',
  'condition',
  'minOn',
  'minOff',
  'maxRun',
  'noTime',
  'loop',
  'suspended',
  'paused',
  'removed',
  'manual',
  'overrideEnded',
  'commandUnsent',
  'commandUnconfirmed',
];

/** The view for a user who is limited to some devices. */
export function scopedView({ reasonFact: fact, problemFacts = [], ...view }: SwitchView): SwitchView {
  const isShown = ({ kind }: AutomationFact): boolean => SCOPED.includes(kind);
  const hidden = fact.kind === 'noInput' ? 'hiddenInput' : 'hiddenReason';
  return {
    ...view,
    ...reasonFields(isShown(fact) ? fact : { kind: hidden }),
    ...problemFields(problemFacts.every(isShown) ? problemFacts : [{ kind: 'hiddenFault' }]),
  };
}

function stateView(engine: Engine, key: string, target: Target | undefined): Omit<SwitchView, 'switch'> {
  const { outputs, overrides, inputs } = engine.table;
  const { nowMs, wallMs } = engine.now();
  const [output, override] = [outputs.get(key), overrides.get(key)];
  const wallOf = (atMs: number): number => Math.round(wallMs + atMs - nowMs);
  const reported = target && inputs.reportOf(target, nowMs).isOn;
  return {
    ...(output?.isOn !== undefined && { state: onOff(output.isOn), sinceMs: wallOf(output.changedMs) }),
    ...reasonFields(output?.reasonFact ?? { kind: 'notStarted' }),
    ...(reported !== undefined && { reported: onOff(reported) }),
    ...problemFields(faultsOf(engine, key)),
    ...(output?.mode === 'override' &&
      override !== undefined && { overrideUntilMs: wallOf(overrideEndMs(override, output, engine.rules.get(key))) }),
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

export function ruleView(engine: Engine, rule: Rule, warnings: AutomationFault[]): Automation {
  const {
    id,
    resumeId,
    moved,
    formerNames,
    holdsStates,
    syntax,
    target,
    awaitedSwitch,
    onEnter,
    onLeave,
    ...settings
  } = rule;
  const { inputs } = engine.table;
  const named = inputs.named(target);
  return {
    ...settings,
    staleMs: inputs.longestStaleMs(rule),
    revision: revisionOf(rule, AUTOMATION_RULES),
    switch: switchOfRule(rule),
    onEnter: onEnter.map(actionText),
    onLeave: onLeave.map(actionText),
    ...stateView(engine, keyOf(rule), target),
    ...(awaitedSwitch && {
      isWaiting: true,
      ...reasonFields({ kind: 'awaitsSwitch', device: awaitedSwitch.split(':')[0]! }),
    }),
    offAfterMs: named && timerFor(named, inputs.entryOf(named), { rule }, rule.maxRunMs)?.ms,
    ...(engine.isUnconfirmed && { isUnconfirmed: true }),
    warnings: warnings.map((fact) => warningText(fact)),
    warningFacts: warnings,
  };
}
