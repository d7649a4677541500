import { isDeepStrictEqual } from 'node:util';
import type { AutomationReason, Obstacle } from '../../../../core/protocol/automations/automation-facts.ts';
import { finalState, runsOf } from '../../../../core/protocol/automations/automation-runs.ts';
import { type Alert, detect, type Observation } from '../../alerts/core/index.ts';
import { type Evaluation, fewInputs, thresholdOf } from './condition.ts';
import type { Action, Rule, Sample, Target } from './rule.ts';

/*
 * Decides the state of one output, as a pure function. In order of precedence:
 *
 *     maximum run time, manual override, pause or removal, lockout, minimum off time, loop stop, schedule, suspension,
 *     safe state, minimum on time, condition
 *
 * Times are monotonic unless they are named wall times. The timers follow the commanded state, never the reported one.
 */

/** A manual command. The highest serial wins. */
export interface Override {
  serial: number;
  target: Target;
  /** Undefined ends the previous override. */
  isOn?: boolean | undefined;
  untilMs: number;
  /** A single command, which expires at `untilMs` instead of being reverted. */
  isOnce: boolean;
  /** Replaces the rule's `deviceTimerMs`. */
  timerMs?: number | undefined;
  by: string;
}

export interface Control {
  /** The last rule that was applied. It is kept for its safe state and actions once it is removed. */
  rule?: Rule | undefined;
  target?: Target | undefined;
  /** `leaving`: a last command is repeated until the switch confirms it, or until `leaveMs`. */
  mode: 'idle' | 'rule' | 'override' | 'leaving';
  leaveMs: number;
  serial: number;
  isOn?: boolean | undefined;
  changedMs: number;
  reasonFact: AutomationReason;
  /** True if the enter actions ran more recently than the exit actions. */
  isEntered: boolean;
  /** The devices for which the condition holds: pending until `forMs` has passed, then firing until it clears. */
  breaches: { device: string; sinceMs: number; isFiring: boolean }[];
  /** The latest cron run. */
  run?: { startWallMs: number; untilMs: number } | undefined;
  /** How long the switch had been on when a gateway that was losing control turned it off. It counts towards the maximum run time. */
  ranMs?: number | undefined;
  /** The last event that met the condition. */
  occurrence?: string | undefined;
  isLockedOut: boolean;
  isStopped: boolean;
  /** The times at which the rule switched the output within the last LOOP.withinMs, for detecting a loop. */
  changesMs: number[];
}

export interface Situation extends Evaluation {
  rule: Rule | undefined;
  override: Override | undefined;
  nowMs: number;
  /** The wall time and the schedule's state; undefined while the time is unknown. Of overlapping cron runs, it has the last to end. */
  time: { wallMs: number; isInWindow: boolean; startWallMs: number | undefined; endWallMs: number } | undefined;
  reported: boolean | undefined;
  /** The inputs that are events, whether or not they are occurring. */
  events?: Sample[];
  /** Whether the switch has taken the last command, and no action is left to run. */
  isSettled: boolean;
  /** Why the gateway is about to lose control of the switch, which must therefore be in its safe state. */
  suspension?: Obstacle | undefined;
}

interface Demand {
  isOn: boolean;
  reason: AutomationReason;
  /** True if the demand is the rule's safe state, because an input is missing or the gateway is losing control of the switch. */
  isSafe?: boolean;
}

export const NEW_CONTROL: Control = {
  mode: 'idle',
  leaveMs: 0,
  serial: 0,
  changedMs: 0,
  reasonFact: { kind: 'notStarted' },
  isEntered: false,
  breaches: [],
  isLockedOut: false,
  isStopped: false,
  changesMs: [],
};
/** A person can press a button far more often than a sensor crosses a limit, so a rule on events has a limit of its own. */
export const LOOP = { changes: 20, occurrences: 60, withinMs: 60_000 };
/** How long a last command is repeated. A late `off` is harmless, unlike a late `on`. */
const LEAVE_MS = { on: 10_000, off: 3_600_000 };
/** A switch may stay on after a run or an override. Its own timer lasts this much longer, so that the next command arrives in time. */
const HANDOVER_MS = 1_000;
/** After the clock was set back by less than this, cron runs are not repeated. */
const SET_BACK_MS_MAX = 86_400_000;

export function step(before: Control, situation: Situation): { control: Control; actions: Action[] } {
  const { rule, override, nowMs, suspension, levels, events = [] } = situation;
  const control = { ...before, rule: rule ?? before.rule, target: rule?.target ?? override?.target ?? before.target };
  const active = rule?.isPaused === false ? rule : undefined;
  if (rule === undefined || rule.resumeId !== before.rule?.resumeId)
    Object.assign(control, { isLockedOut: false, isStopped: false, changesMs: [] });
  if (rule?.maxRunMs === undefined) control.isLockedOut = false;
  // The switch's state while nothing controlled it is unknown, so its run time counts from now.
  if (
    before.mode === 'idle' &&
    control.isOn &&
    (active || (override && override.serial !== before.serial && !override.isOnce))
  )
    control.isOn = undefined;
  // A run of the old schedule must not outlast an edit.
  if (rule && rule !== before.rule && !isDeepStrictEqual(runsOf(rule), runsOf(before.rule ?? {})))
    control.run = undefined;
  if (active === undefined) control.ranMs = undefined;
  control.breaches = keptBreaches(before, active);
  const demand = active && demandOf(control, active, situation);
  const isMet = [...levels.values()].includes('breach');
  const occurring = events.filter(({ occurrence }) => isMet && occurrence).sort((a, b) => b.atMs - a.atMs);
  control.occurrence = occurring[0]?.occurrence ?? before.occurrence;
  const hasOccurred = control.occurrence !== before.occurrence;
  const command = (isOn: boolean, reason: AutomationReason): void => {
    // The first `off` command does not start the minimum off time, unless the switch has reported that it is on.
    const isNoChange = control.isOn === undefined && !isOn && situation.reported !== true;
    if (suspension && control.isOn && !isOn) control.ranMs = (control.ranMs ?? 0) + nowMs - control.changedMs;
    if (isOn !== control.isOn) control.changedMs = nowMs - (isNoChange ? (rule?.minOffMs ?? 0) : 0);
    [control.isOn, control.reasonFact] = [isOn, reason];
  };
  const leave = (isOn: boolean, reason: AutomationReason, leaveMs = nowMs + LEAVE_MS[isOn ? 'on' : 'off']): void => {
    command(isOn, reason);
    [control.mode, control.leaveMs] = ['leaving', leaveMs];
  };
  const isOver = override?.serial === before.serial && before.mode !== 'override';
  const manual = override && !isOver && nowMs < overrideEndMs(override, control, rule) ? override : undefined;
  control.serial = override?.serial ?? before.serial;
  if (manual?.isOn !== undefined && !manual.isOnce) {
    control.mode = 'override';
    // If the gateway is about to lose control of the switch (`suspension`), it overrules a manual `on`, since it could not turn the switch
    // off when the override expires. A manual `off` stays, since someone may be working on the machine.
    if (suspension && manual.isOn && !isLeftOn(rule)) command(false, { kind: 'suspended', obstacle: suspension });
    else command(manual.isOn, { kind: 'manual', by: manual.by });
  } else if (active !== undefined && demand !== undefined) {
    control.mode = 'rule';
    const { isOn, reason } = limited(control, active, demand, nowMs);
    // Losing and regaining control is not the rule's doing, so it is no sign of a loop.
    const isByRule = suspension === undefined && before.reasonFact.kind !== 'suspended';
    const isByEvent = events.length > 0 && (hasOccurred || !isOn);
    if (isByEvent ? hasOccurred && isOn : isOn !== control.isOn && isByRule)
      control.changesMs = [...control.changesMs.filter(isWithinLoop(nowMs)), nowMs];
    control.isStopped ||= control.changesMs.length >= (events.length > 0 ? LOOP.occurrences : LOOP.changes);
    command(isOn, reason);
  } else if (manual?.isOn !== undefined && manual.serial !== before.serial) {
    leave(manual.isOn, { kind: 'manual', by: manual.by }, manual.untilMs);
  } else if (before.mode === 'rule') {
    leave(isLeftOn(control.rule), { kind: rule === undefined ? 'removed' : 'paused' });
  } else if (before.mode === 'override') {
    leave(isLeftOn(rule), { kind: 'overrideEnded' });
  } else if (situation.isSettled || nowMs >= control.leaveMs) {
    [control.mode, control.rule] = ['idle', rule];
  }
  control.isEntered = active !== undefined && (control.mode === 'rule' ? control.isOn === true : before.isEntered);
  const isAgain = hasOccurred && control.isEntered && control.mode === 'rule';
  return { control, actions: isAgain || control.isEntered !== before.isEntered ? actionsOf(control) : [] };
}

/** The actions that belong to the present state. */
export const actionsOf = ({ isEntered, rule }: Control): Action[] => (isEntered ? rule?.onEnter : rule?.onLeave) ?? [];

/** When the present run reaches the maximum run time. That does not apply to a switch which a pause leaves on. */
function maxRunEndMs({ isOn, changedMs, ranMs = 0 }: Control, rule: Rule | undefined): number {
  const isLimited = isOn && rule?.maxRunMs !== undefined && !(rule.isPaused && isLeftOn(rule));
  return isLimited ? changedMs + (rule.maxRunMs as number) - ranMs : Number.POSITIVE_INFINITY;
}

export function overrideEndMs({ isOn, isOnce, untilMs }: Override, control: Control, rule: Rule | undefined): number {
  return isOn && !isOnce ? Math.min(untilMs, maxRunEndMs(control, rule)) : untilMs;
}

/** The time by which a switch that is on must be off, unless it gets another command. */
export function deadlineMs(
  control: Control,
  rule: Rule | undefined,
  override: Override | undefined,
  windowEndMs = Number.POSITIVE_INFINITY,
): number {
  const scheduledMs = Math.min(control.run?.untilMs ?? windowEndMs, windowEndMs);
  const endMs = override?.untilMs ?? Math.max(scheduledMs, control.changedMs + (rule?.minOnMs ?? 0));
  return Math.min(endMs + (rule?.isPaused === false ? HANDOVER_MS : 0), maxRunEndMs(control, rule));
}

/** The breaches that carry over to `rule`: none if its condition was edited. After a device's rename, its breach gets the new name. */
function keptBreaches({ rule: old, breaches }: Control, rule: Rule | undefined): Control['breaches'] {
  if (rule === undefined || (rule.id !== old?.id && rule.when !== old?.when)) return [];
  const { moved } = rule;
  if (moved === undefined || (moved.from === old?.moved?.from && moved.to === old.moved.to)) return breaches;
  return breaches.map((each) => (each.device === moved.from ? { ...each, device: moved.to } : each));
}

export const isLeftOn = (rule: Rule | undefined): boolean => rule !== undefined && finalState(rule) === 'on';

const isWithinLoop = (nowMs: number) => (atMs: number) => nowMs - atMs < LOOP.withinMs;

/** What the schedule and the condition ask for. Advances `control.breaches` and `control.run`. */
function demandOf(control: Control, rule: Rule, { levels, unknown, time, nowMs, suspension }: Situation): Demand {
  // The default hysteresis only keeps a run from flapping. Whether a run starts at all depends on the exact limit.
  const isExact =
    rule.cron && (rule.hysteresis ?? rule.until) === undefined && !(control.run && nowMs < control.run.untilMs);
  const exact = isExact && new Map([...levels].map(([device, level]) => [device, level === 'band' ? 'clear' : level]));
  control.breaches = breachesOf(control, rule, exact || levels, nowMs);
  // The run may have begun before a power cut of unknown length.
  if (time === undefined) control.run = undefined;
  const safe = (reason: AutomationReason, isOn = isLeftOn(rule)): Demand => ({ isOn, reason, isSafe: true });
  if (control.isStopped) return safe({ kind: 'loop', changes: Math.max(LOOP.changes, control.changesMs.length) });
  if (rule.cron !== undefined || rule.between.length > 0) {
    if (time === undefined) return safe({ kind: 'noTime' });
    const { wallMs, startWallMs, endWallMs, isInWindow } = time;
    const lastMs = control.run?.startWallMs ?? 0;
    if (startWallMs !== undefined && (startWallMs > lastMs || lastMs - startWallMs > SET_BACK_MS_MAX))
      control.run = { startWallMs, untilMs: nowMs + endWallMs - wallMs };
    const isRunning = rule.cron === undefined || (control.run !== undefined && nowMs < control.run.untilMs);
    if (!isInWindow || !isRunning)
      return { isOn: false, reason: { kind: 'offSchedule' }, isSafe: suspension !== undefined };
  }
  if (suspension !== undefined) return safe({ kind: 'suspended', obstacle: suspension });
  if (rule.when === undefined) return { isOn: true, reason: { kind: 'onSchedule' } };
  if (levels.size === 0) return safe({ kind: 'noInput', ...fewInputs(unknown) }, rule.safe === 'on');
  const isOn = control.breaches.some(({ isFiring }) => isFiring);
  const state = isOn ? 'holds' : control.breaches.length > 0 ? 'pending' : 'clear';
  return { isOn, reason: { kind: 'condition', state } };
}

/** Updates the devices' breaches, reusing the state machine of alert rules. A device without fresh inputs counts as removed. */
function breachesOf(
  { breaches }: Control,
  rule: Rule,
  levels: Situation['levels'],
  nowMs: number,
): Control['breaches'] {
  const condition = thresholdOf(rule);
  if (condition === undefined) return [];
  const longAgoMs = Number.NEGATIVE_INFINITY;
  const before = new Map<string, Alert>();
  for (const { device, sinceMs, isFiring } of breaches)
    before.set(device, { phase: isFiring ? 'firing' : 'pending', sinceMs, lastMs: longAgoMs });
  const observations = [...new Set([...before.keys(), ...levels.keys()])].map(
    (device): Observation => ({ device, level: levels.get(device) ?? 'gone', atMs: nowMs }),
  );
  const settings = {
    forMs: rule.forMs,
    createdAtMs: longAgoMs,
    silences: [],
    condition,
  };
  const { alerts } = detect(settings, before, { nowMs, observations, isSettled: true });
  return [...alerts].flatMap(([device, { phase, sinceMs, end }]) =>
    phase === 'over' || end !== undefined ? [] : { device, sinceMs, isFiring: phase === 'firing' },
  );
}

/** Applies the maximum run time and the minimum on and off times to a demand. Updates `control.isLockedOut` and `control.ranMs`. */
function limited(control: Control, rule: Rule, demand: Demand, nowMs: number): Demand {
  const heldMs = nowMs - control.changedMs;
  const maxRunMs = rule.maxRunMs ?? Number.POSITIVE_INFINITY;
  if (control.isOn && demand.isOn && heldMs + (control.ranMs ?? 0) >= maxRunMs) control.isLockedOut = true;
  // Neither a stale input nor a pending condition ends the lockout, or an unreliable sensor would restart the run.
  const isPending = control.breaches.length > 0 && demand.reason.kind !== 'offSchedule';
  const hasEnded = !demand.isOn && !demand.isSafe && !isPending;
  if (hasEnded) control.isLockedOut = false;
  // Forgets an interrupted run's time when the run is over, or once the switch has been off for `maxRunMs`, which counts as a full rest.
  if (hasEnded || control.isLockedOut || (!control.isOn && heldMs >= maxRunMs)) control.ranMs = undefined;
  if (control.isLockedOut) return { isOn: false, reason: { kind: 'maxRun' } };
  if (control.isOn === false && demand.isOn && heldMs < rule.minOffMs)
    return { isOn: false, reason: { kind: 'minOff' } };
  if (control.isOn && !demand.isOn && !demand.isSafe && heldMs < rule.minOnMs)
    return { isOn: true, reason: { kind: 'minOn' } };
  return demand;
}

/** Moves a control's times to another monotonic clock. */
export function shifted<T extends Control>(control: T, byMs: number): T {
  const { leaveMs, changedMs, breaches, run, changesMs } = control;
  return {
    ...control,
    leaveMs: leaveMs + byMs,
    changedMs: changedMs + byMs,
    breaches: breaches.map((each) => ({ ...each, sinceMs: each.sinceMs + byMs })),
    run: run && { ...run, untilMs: run.untilMs + byMs },
    changesMs: changesMs.map((atMs) => atMs + byMs),
  };
}
