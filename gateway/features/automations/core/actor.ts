import { isDeepStrictEqual } from 'node:util';
import { oneLine } from '../../../../core/base/command/output.ts';
import type {
  AutomationFact,
  AutomationReason,
  Obstacle,
} from '../../../../core/protocol/automations/automation-facts.ts';
import type { AutomationEvent } from '../../../../core/protocol/automations/automations.ts';
import { actionsOf, type Control, deadlineMs, isLeftOn, NEW_CONTROL, type Situation, step } from './controller.ts';
import { Relay, type Report } from './relay.ts';
import {
  type Action,
  isProtected,
  type Message,
  type Now,
  onOff,
  type Rule,
  type Sample,
  switchName,
  type Target,
} from './rule.ts';
import { Schedule } from './schedule.ts';
import { type Output, revised, type Table } from './table.ts';
import { timerFor } from './timer.ts';

const HISTORY_MAX = 100;
/** A history entry's fact has at most this many readings, since every snapshot includes the whole history. */
const READINGS_MAX = 4;
/** The reasons for an output's state that can change with every reading. The history logs them only when the output switches. */
const PASSING: AutomationReason['kind'][] = ['condition', 'minOn', 'minOff'];
const REPEAT_MS = 60_000;
/** How often an action that waits for its device is retried. */
const RETRY_MS = 2_000;
/** Added to an output's version so that it wins the merge after a partition. It exceeds the changes that peers can make meanwhile. */
const VERSION_LEAD = 1_000_000;

export interface Command {
  target: Target;
  isOn: boolean;
  /** MQTT messages to send instead of the plain on/off command, in order to also arm or cancel the device's built-in auto-off timer. */
  messages?: Message[] | undefined;
  leaseMs?: number | undefined;
}

export interface Context {
  /** A rule is so new that the other gateways may not have sent its inputs yet. */
  isAwaitingInputs: boolean;
  /** The rules may have changed without this gateway's knowledge. */
  isCutOff: boolean;
  /** An action has not ended yet, and may still fail. */
  hasActionsInFlight: boolean;
  /** Set if this gateway is about to lose control of the switches, which must then go to their safe states. */
  suspension: Obstacle | undefined;
}

export interface Round {
  changed: [key: string, output: Output][];
  commands: Command[];
  actions: { key: string; output: Output; action: Action; isRetry?: true }[];
}

/**
 * Runs on the one gateway that is elected to run automations: advances each output's controller, and returns the commands to send. A new
 * Actor sends every controlled switch its command again.
 */
export class Actor {
  readonly #table: Table;
  #timeZone: string;
  readonly #relays = new Map<string, { relay: Relay; command: string }>();
  /** The outputs whose version was raised by VERSION_LEAD since this gateway lost the KV store, so that each is raised only once. */
  readonly #claimed = new Set<string>();
  #retriedMs = Number.NEGATIVE_INFINITY;
  #schedules = new WeakMap<Rule, Schedule>();

  constructor(table: Table, timeZone: string) {
    this.#table = table;
    this.#timeZone = timeZone;
  }

  setTimeZone(timeZone: string): void {
    if (timeZone !== this.#timeZone) [this.#timeZone, this.#schedules] = [timeZone, new WeakMap()];
  }

  /** The switches that have not yet confirmed their last command by reporting the commanded state. */
  get unsettled(): Target[] {
    return [...this.#relays].flatMap(
      ([key, { relay }]) => (!relay.isSettled && this.#table.outputs.get(key)?.target) || [],
    );
  }

  round(rules: ReadonlyMap<string, Rule>, now: Now, context: Context): Round {
    const { isCutOff, isAwaitingInputs, hasActionsInFlight, suspension } = context;
    const { outputs, overrides, inputs } = this.#table;
    const { nowMs, wallMs } = now;
    const round: Round = { changed: [], commands: [], actions: [] };
    if (!isCutOff) this.#claimed.clear();
    const mayRetry = !hasActionsInFlight && nowMs - this.#retriedMs >= RETRY_MS;
    if (mayRetry) this.#retriedMs = nowMs;
    // Handles switches without a rule first. If a rule was edited to control another switch, its `onLeave` actions for the old switch then
    // run before its `onEnter` actions for the new one, and cannot undo them.
    const unruled = [...outputs.keys(), ...overrides.keys()].filter((key) => !rules.has(key));
    for (const key of new Set([...unruled, ...rules.keys()])) {
      const before: Output = outputs.get(key) ?? { ...NEW_CONTROL, version: 0, history: [] };
      const [rule, override] = [rules.get(key), overrides.get(key)];
      if (!rule && before.mode === 'idle' && (override?.serial ?? 0) <= before.serial) continue;
      const target = inputs.named(rule?.target ?? override?.target ?? before.target, before.target);
      const report = target && inputs.reportOf(target, nowMs);
      const { fresh = [], levels = new Map(), unknown = [] } = (rule && inputs.evaluate(rule, now)) ?? {};
      if (rule && rule.id !== before.rule?.id && unknown.length > 0 && isAwaitingInputs && !suspension) continue;
      const hasActionsLeft =
        before.missed?.some(({ isWaiting }) => isWaiting || !target) ||
        (hasActionsInFlight && actionsOf(before).length > 0);
      const { control, actions } = step(before, {
        rule,
        override,
        nowMs,
        levels,
        unknown,
        events: fresh.filter(({ occurrence, isIdle }) => occurrence ?? isIdle),
        time: rule && this.timeOf(rule, now),
        reported: report?.isOn,
        isSettled: !hasActionsLeft && (target === undefined || (this.#relays.get(key)?.relay.isSettled ?? false)),
        suspension: rule && mayRunUnattended(rule, before) ? undefined : suspension,
      });
      const { isOn, reasonFact: fact, mode } = control;
      let output: Output = { ...before, ...control, target, missed: stillMissed(before, control) };
      if (isOn !== undefined) {
        const isPassing = PASSING.includes(fact.kind);
        const isSame = isDeepStrictEqual(fact, before.reasonFact);
        if (isOn !== before.isOn || !(isSame || isPassing))
          output = logged(output, onOff(isOn), fact, wallMs, isPassing ? fresh : undefined);
      }
      // Clears the fault when the command changes or ends, since it applied only to the previous command.
      if (mode === 'idle' || isOn !== before.isOn) output = withoutFault(output);
      output = this.#drive(key, output, rule, report, now, round.commands);
      // An enter action waits during an override, since someone may be working on the machine.
      if (mayRetry && (mode === 'rule' || !output.isEntered))
        for (const { action, isWaiting } of output.missed ?? [])
          if (isWaiting) round.actions.push({ key, output, action, isRetry: true });
      // While this gateway is cut off, its peers may have removed the rule and marked the output idle. Raises the version so that this
      // gateway's record wins when they reconnect. Otherwise no gateway would know of this command, and none would undo it.
      if (isCutOff && mode === 'rule' && (isOn === true) !== isLeftOn(rule) && !this.#claimed.has(key)) {
        output.version = Math.max(output.version + VERSION_LEAD, Math.floor(wallMs));
        this.#claimed.add(key);
      }
      if (isDeepStrictEqual(defined(output), defined(before))) continue;
      output = revised(output);
      outputs.set(key, output);
      round.changed.push([key, output]);
      round.actions.push(...actions.map((action) => ({ key, output, action })));
    }
    this.#table.trim();
    return round;
  }

  timeOf(rule: Rule, { wallMs, isTimeKnown }: Now): Situation['time'] {
    if (!isTimeKnown || (rule.cron === undefined && rule.between.length === 0)) return undefined;
    const schedule = this.#schedules.getOrInsertComputed(rule, () => new Schedule(rule, this.#timeZone));
    return schedule.at(wallMs);
  }

  /** Adds the output's command if it is due, and returns the output with its fault and timer updated. */
  #drive(
    key: string,
    given: Output,
    rule: Rule | undefined,
    report: Report | undefined,
    { nowMs, wallMs }: Now,
    commands: Command[],
  ): Output {
    const { target, isOn, mode, serial, release } = given;
    if (target === undefined || isOn === undefined || mode === 'idle') {
      this.#relays.delete(key);
      return given;
    }
    const override = mode === 'override' ? this.#table.overrides.get(key) : undefined;
    const timerOf = (leftMs?: number): Target['timer'] =>
      isOn && mode !== 'leaving'
        ? timerFor(target, this.#table.inputs.entryOf(target), { rule, override }, leftMs)
        : undefined;
    const timer = timerOf();
    const endMs = timer && deadlineMs(given, rule, override);
    const [known, command] = [
      this.#relays.get(key),
      `${isOn} ${serial} ${timer?.ms} ${endMs} ${rule?.between} ${target.route?.to}`,
    ];
    // Repeats at least four times per device timer period, so that two repeats in a row can be lost. An `off` for a target without command
    // topics is not repeated once confirmed, since repeated writes could wear out a Modbus unit's memory.
    const repeatMs = timer ? Math.min(REPEAT_MS, timer.ms / 4) : isOn || target.commands ? REPEAT_MS : Number.MAX_VALUE;
    const relay = known?.command === command ? known.relay : new Relay(isOn, nowMs, repeatMs);
    this.#relays.set(key, { relay, command });
    if (relay.poll(report, nowMs)) {
      const plain = target.commands?.[onOff(isOn)];
      const released = release && plain && (isOn ? [...release, plain] : [plain, ...release]);
      const windowLeftMs = (rule && this.#schedules.get(rule)?.windowLeftMs(wallMs)) ?? Number.POSITIVE_INFINITY;
      const armed = timer && timerOf(deadlineMs(given, rule, override, nowMs + windowLeftMs) - nowMs);
      commands.push({ target, isOn, ...(plain ? { messages: armed?.on ?? released } : { leaseMs: armed?.ms }) });
    }
    const output = { ...given, release: timer?.release ?? (relay.isSettled ? undefined : release) };
    // A replaced switch is usually unplugged. Like one that its device no longer has, it cannot confirm its last command.
    if (mode === 'leaving' && this.#table.inputs.isRetired(target)) return withoutFault(output);
    if (relay.isFaulty && output.faultFact === undefined) {
      const reported = report?.isOffline ? 'offline' : report?.isOn === undefined ? 'nothing' : onOff(report.isOn);
      const { device, output: name } = target;
      const faultFact = { kind: 'notObeying', device, output: name, state: onOff(isOn), reported } as const;
      return logged({ ...output, faultFact }, 'fault', faultFact, wallMs);
    }
    if (relay.isFaulty === false && output.faultFact !== undefined)
      return logged(withoutFault(output), 'recovered', { kind: 'recovered' }, wallMs);
    return output;
  }
}

/** A missed action is dropped when the state changes, or an edit removes it. A resume also drops those that are not retried. */
function stillMissed({ missed, isEntered, rule }: Output, control: Control): Output['missed'] {
  if (missed === undefined || control.mode === 'idle' || control.isEntered !== isEntered) return undefined;
  const isResumed = rule?.resumeId !== control.rule?.resumeId;
  const kept = missed.filter(
    ({ action, isWaiting }) =>
      (isWaiting || !isResumed) && actionsOf(control).some((each) => isDeepStrictEqual(each, action)),
  );
  return kept.length > 0 ? kept : undefined;
}

/**
 * Whether a rule can skip its safe state when the gateway is about to lose control. It must have no leave actions, and either no switch, or
 * a switch whose timer the user has set, and no schedule or time limit to enforce.
 */
export function mayRunUnattended(
  { target, onLeave, maxRunMs, minOffMs, cron, between }: Rule,
  { mode, faultFact }: Output,
): boolean {
  const hasLimits = maxRunMs !== undefined || minOffMs > 0 || cron !== undefined || between.length > 0;
  return (
    onLeave.length === 0 &&
    (target === undefined || (isProtected(target) && mode === 'rule' && !faultFact && !hasLimits))
  );
}

/** Adds an entry to the output's history. `samples` are the inputs that led to it. */
export function logged(
  output: Output,
  event: AutomationEvent['event'],
  fact: AutomationFact,
  wallMs: number,
  samples?: Sample[],
): Output {
  const readings = samples?.slice(0, READINGS_MAX).map(({ device, metric, value }) => ({
    device,
    metric,
    value: typeof value === 'string' ? oneLine(value) : value,
  }));
  const { rule, target, history } = output;
  const entry = {
    atMs: Math.floor(wallMs),
    automation: rule?.name,
    switch: target && switchName(target),
    event,
    reasonFact: { ...fact, ...(samples && { readings, more: Math.max(0, samples.length - READINGS_MAX) }) },
  };
  return { ...output, history: [...history.slice(1 - HISTORY_MAX), entry] };
}

const withoutFault = (output: Output): Output => ({ ...output, faultFact: undefined });

/** Drops undefined fields, so that an output compares equal to a copy that has lost them in JSON serialization. */
function defined(output: Output): object {
  return Object.fromEntries(Object.entries(output).filter(([, value]) => value !== undefined));
}
