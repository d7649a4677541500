import { movedSelector, movedWhen } from '../alerts/core/index.ts';
import { conflictOf } from './checks.ts';
import type { Directory } from './core/condition.ts';
import type { Rule, Target } from './core/rule.ts';

/** The rename or merge of a device. */
export interface Move {
  from: string;
  to: string;
  isMerge: boolean;
  directory: Directory & { ownName(device: string): string };
  /** Resolves an output of `to` as the rule's switch. Throws if it has none. */
  targetOf: (rule: Rule, channel: string | undefined) => Target;
}

/** One of `rules`, with every mention of the device changed. */
export function movedRule(rule: Rule, rules: Rule[], move: Move): Rule {
  const { from, to, isMerge } = move;
  const { devices, exclude } = movedSelector(rule, from, to, isMerge);
  const movedInput = ([name, ms]: [string, number]): [string, number] => [
    name.endsWith(`@${from}`) ? name.slice(0, -from.length) + to : name,
    ms,
  ];
  return {
    ...rule,
    devices: [...new Set(devices)],
    exclude,
    when: rule.when && movedWhen(rule.when, from, to),
    until: rule.until && movedWhen(rule.until, from, to),
    staleMsByInput: rule.staleMsByInput && Object.fromEntries(Object.entries(rule.staleMsByInput).map(movedInput)),
    target: movedTarget(rule, rules, move),
    onEnter: rule.onEnter.map((action) => renamed(action, move)),
    onLeave: rule.onLeave.map((action) => renamed(action, move)),
  };
}

function renamed<T extends object>(part: T, { from, to }: Move): T {
  return 'device' in part && part.device === from ? { ...part, device: to } : part;
}

function movedTarget(rule: Rule, rules: Rule[], move: Move): Target | undefined {
  const { to, directory, targetOf } = move;
  const target = rule.target && renamed(rule.target, move);
  if (target?.device !== to || target.ownName === directory.ownName(to)) return target;
  // The switch was replaced. Its successor may run other firmware, with another name for its only output.
  const others = rules.filter(({ name }) => name !== rule.name);
  for (const channel of /^(relay|state)$/.test(target.output) ? [target.output, undefined] : [target.output]) {
    try {
      const next = targetOf(rule, channel);
      return conflictOf({ ...rule, target: next }, others, directory) === undefined ? next : target;
    } catch {
      // `list` warns of a rule that still drives the old switch.
    }
  }
  return target;
}
