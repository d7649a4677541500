import { isDeepStrictEqual } from 'node:util';
import { oneLine } from '../../../core/command/output.ts';
import type { AutomationEvent } from '../../../core/protocol/automations.ts';
import { NEW_CONTROL, type Situation, step } from './controller.ts';
import { Relay } from './relay.ts';
import { type Action, onOff, type Rule, type Sample, switchName, type Target } from './rule.ts';
import { Schedule } from './schedule.ts';
import type { Output, Table } from './table.ts';

const HISTORY_MAX = 100;
/** Reasons that come and go with every reading, and would fill the history. */
const PASSING = /^(the condition|minimum)/;

export interface Round {
  changed: [key: string, output: Output][];
  commands: { target: Target; isOn: boolean }[];
  actions: { key: string; output: Output; action: Action }[];
}

export interface Now {
  nowMs: number;
  wallMs: number;
  isTimeKnown: boolean;
}

/** The work of the acting gateway: steps every output, and says what to send. A new one sends each switch its state again. */
export class Actor {
  readonly #table: Table;
  readonly #timeZone: string;
  readonly #relays = new Map<string, { relay: Relay; serial: number }>();
  readonly #schedules = new WeakMap<Rule, Schedule>();

  constructor(table: Table, timeZone: string) {
    this.#table = table;
    this.#timeZone = timeZone;
  }

  round(rules: ReadonlyMap<string, Rule>, now: Now): Round {
    const { outputs, overrides, inputs } = this.#table;
    const { nowMs, wallMs } = now;
    const round: Round = { changed: [], commands: [], actions: [] };
    // A rule that moves to another switch must leave the old one first, or its leave actions would undo its enter actions.
    const unruled = [...outputs.keys(), ...overrides.keys()].filter((key) => !rules.has(key));
    for (const key of new Set([...unruled, ...rules.keys()])) {
      const before = outputs.get(key) ?? { ...NEW_CONTROL, version: 0, history: [] };
      const [rule, override] = [rules.get(key), overrides.get(key)];
      if (!rule && before.mode === 'idle' && (override?.serial ?? 0) <= before.serial) continue;
      const target = inputs.named(rule?.target ?? override?.target ?? before.target);
      const report = target && inputs.reportOf(target, nowMs);
      const samples = rule === undefined ? [] : inputs.freshFor(rule, nowMs);
      const { control, actions } = step(before, {
        rule,
        override,
        nowMs,
        levels: rule === undefined ? new Map() : inputs.levels(rule, samples),
        time: rule && this.timeOf(rule, now),
        reported: report?.isOn,
        isSettled: this.#relays.get(key)?.relay.isSettled ?? false,
      });
      let output: Output = { ...before, ...control, target };
      const { isOn, reason, mode, serial } = output;
      if (isOn !== undefined && (isOn !== before.isOn || (reason !== before.reason && !PASSING.test(reason)))) {
        const values = PASSING.test(reason) ? ` (${oneLine(samples.map(sampleText).join(', '))})` : '';
        output = logged(output, onOff(isOn), reason + values, wallMs);
      }
      // A fault is about one command.
      if (mode === 'idle' || isOn !== before.isOn) output.fault &&= undefined;
      if (target === undefined || isOn === undefined || mode === 'idle') this.#relays.delete(key);
      else {
        const known = this.#relays.get(key);
        const relay = known?.relay.isOn === isOn && known.serial === serial ? known.relay : new Relay(isOn, nowMs);
        this.#relays.set(key, { relay, serial });
        if (relay.poll(report, nowMs)) round.commands.push({ target, isOn });
        const state = report?.isOn === undefined ? 'reports no state' : `reports ${onOff(report.isOn)}`;
        const fault = `${switchName(target)} does not obey: it was switched ${onOff(isOn)}, but ${report?.isOffline ? 'is offline' : state}`;
        if (relay.isFaulty && !output.fault) output = logged({ ...output, fault }, 'fault', fault, wallMs);
        else if (relay.isFaulty === false && output.fault)
          output = logged({ ...output, fault: undefined }, 'recovered', 'the switch obeys again', wallMs);
      }
      if (isDeepStrictEqual(defined(output), defined(before))) continue;
      output.version++;
      outputs.set(key, output);
      round.changed.push([key, output]);
      round.actions.push(...actions.map((action) => ({ key, output, action })));
    }
    this.#table.trim();
    return round;
  }

  timeOf(rule: Rule, { wallMs, isTimeKnown }: Now): Situation['time'] {
    if (!isTimeKnown || (rule.cron === undefined && rule.between.length === 0)) return undefined;
    const schedule = this.#schedules.get(rule) ?? new Schedule(rule, this.#timeZone);
    this.#schedules.set(rule, schedule);
    return schedule.at(wallMs);
  }
}

export function logged(output: Output, event: AutomationEvent['event'], reason: string, wallMs: number): Output {
  const { rule, target, history } = output;
  const entry = {
    atMs: Math.floor(wallMs),
    automation: rule?.name,
    switch: target && switchName(target),
    event,
    reason,
  };
  return { ...output, history: [...history.slice(1 - HISTORY_MAX), entry] };
}

export function sampleText({ device, metric, value }: Sample): string {
  return `${metric}@${device} is ${value}`;
}

/** JSON drops undefined fields, and their absence is no change. */
function defined(output: Output): object {
  return Object.fromEntries(Object.entries(output).filter(([, value]) => value !== undefined));
}
