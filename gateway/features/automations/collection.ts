import { z } from 'zod';
import { automationRequestSchema } from '../../../core/protocol/automations/automations.ts';
import type { Declaration, NameChange, RestorePolicy } from '../../collections/index.ts';
import { movedLocations, movedSelector, movedWhen, SYNTAX, selectedRefs } from '../alerts/core/index.ts';
import { conflictOf } from './checks.ts';
import { type Directory, inputsFrom, thresholdOf } from './core/condition.ts';
import { type Rule, switchName, type Target } from './core/rule.ts';

const FORMER_NAMES_MAX = 50;
/**
 * A KV key that every rule change checks and writes in its transaction. This serializes the changes, so that two conflicting rules cannot
 * both be added concurrently.
 */
export const HEAD_KEY = 'lattice/automations/v1/head';

/** A running gateway's devices. */
export interface Switches {
  directory: Directory & { ownName(device: string): string };
  /** Resolves an output of a device as the rule's switch. Throws if it has none. */
  targetOf: (rule: Rule, device: string, channel: string | undefined) => Target;
}

export const AUTOMATION_RULES: Declaration<Rule> = {
  name: 'automation',
  prefix: 'lattice/automations/v1/rules/',
  head: HEAD_KEY,
  schema: z.custom<Rule>((rule) => Array.isArray((rule as Rule).onEnter)),
  configurationOf: ({ id, resumeId, moved, formerNames, holdsStates, syntax, createdBy, target, ...declared }) => ({
    ...declared,
    switch: target && switchName(target),
  }),
  refs(rule) {
    const threshold = thresholdOf(rule);
    const commanded = [rule.target, ...rule.onEnter, ...rule.onLeave].filter((part) => part && 'device' in part);
    const awaited = rule.awaitedSwitch ? [{ device: rule.awaitedSwitch.split(':')[0] }] : [];
    return [...(threshold ? selectedRefs(rule, threshold) : []), ...(commanded as { device: string }[]), ...awaited];
  },
  moved: movedRule,
  moveAct: 'automation.move',
  example: ({ device, metric, location }) => ({
    ...automationRequestSchema.parse({ name: 'example', when: `${metric} > 5`, devices: [device] }),
    id: '1',
    createdBy: 'ada',
    isPaused: false,
    holdsStates: true,
    syntax: SYNTAX,
    staleMs: 60_000,
    locations: [location],
    onEnter: [],
    onLeave: [],
  }),
};

export const automationsRestore: RestorePolicy = {
  prefix: AUTOMATION_RULES.prefix,
  review: () => 'Automations added since the backup are gone; check that their switches are off.',
  secretFiles: ['automations.json'],
};

/** Updates a rule after a device or location was renamed or merged. The rule keeps its id, so its switch keeps its state and timers. */
export function movedRule(rule: Rule, move: NameChange, rules: Rule[], switches?: Switches): Rule {
  const { kind, from, to, site, isMerge } = move;
  if (site !== undefined) return rule;
  if (kind === 'location') return movedLocations(rule, move);
  const renamed = <T extends object>(part: T): T =>
    'device' in part && part.device === from ? { ...part, device: to } : part;
  const target = rule.target && renamed(rule.target);
  const { devices, exclude } = movedSelector(rule, from, to, isMerge);
  const movedInput = ([name, ms]: [string, number]): [string, number] => [
    name.endsWith(`@${from}`) ? name.slice(0, -from.length) + to : name,
    ms,
  ];
  const next = {
    ...rule,
    devices: [...new Set(devices)],
    exclude,
    when: rule.when && movedWhen(rule.when, from, to),
    until: rule.until && movedWhen(rule.until, from, to),
    staleMsByInput: rule.staleMsByInput && Object.fromEntries(Object.entries(rule.staleMsByInput).map(movedInput)),
    target: switches && target?.device === to ? presentTarget(rule, target, rules, switches) : target,
    awaitedSwitch: rule.awaitedSwitch?.replace(/^[^:]*/, (device) => (device === from ? to : device)),
    onEnter: rule.onEnter.map(renamed),
    onLeave: rule.onLeave.map(renamed),
  };
  // Tries both of the device's names, since its location may already be stored under the new one.
  const locationOf = () => switches?.directory.locationOf(from) ?? switches?.directory.locationOf(to);
  const isRead = inputsFrom(rule, from, { locationOf }).length > 0;
  if (!isRead && JSON.stringify(next) === JSON.stringify(rule)) return rule;
  const formerNames = [...new Set([...(rule.formerNames ?? []), from])].slice(-FORMER_NAMES_MAX);
  return { ...next, moved: { from, to }, formerNames };
}

function presentTarget(rule: Rule, target: Target, rules: Rule[], { directory, targetOf }: Switches): Target {
  if (target.ownName === directory.ownName(target.device)) return target;
  // The switch was replaced. Its successor may run other firmware, with another name for its only output.
  const others = rules.filter(({ name }) => name !== rule.name);
  for (const channel of /^(relay|state)$/.test(target.output) ? [target.output, undefined] : [target.output]) {
    try {
      const next = targetOf(rule, target.device, channel);
      return conflictOf({ ...rule, target: next }, others, directory) === undefined ? next : target;
    } catch {
      // Tries the next channel. If none works, the rule keeps the old switch, and the list of automations warns about it.
    }
  }
  return target;
}
