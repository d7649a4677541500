import { editConditions } from './conditions.ts';
import { editJson, editObject, type Stored } from './json.ts';
import type { KvMigration } from './kv-migration.ts';

/* Automations and their switches' state. 0.6.0 and 0.7.0 stored sentences beside facts, and earlier releases only the sentences. */

const STALE_MS_DEFAULT = 900_000;
const NOT_OBEYING =
  /^([\w.-]+):(.+) does not obey: it was switched (on|off), but (?:is|reports) (on|off|offline|no state)$/;
const FACTS = new Map<string, object>([
  ['not started', { kind: 'notStarted' }],
  ['on schedule', { kind: 'onSchedule' }],
  ['outside its schedule', { kind: 'offSchedule' }],
  ['minimum on time', { kind: 'minOn' }],
  ['minimum off time', { kind: 'minOff' }],
  ['locked out after the maximum run time', { kind: 'maxRun' }],
  ['the time is not known: safe state', { kind: 'noTime' }],
  ['paused: safe state', { kind: 'paused' }],
  ['removed: safe state', { kind: 'removed' }],
  ['the override ended', { kind: 'overrideEnded' }],
  ['the condition holds', { kind: 'condition', state: 'holds' }],
  ['the condition is pending', { kind: 'condition', state: 'pending' }],
  ['the condition does not hold', { kind: 'condition', state: 'clear' }],
  ['Lattice was stopped: safe state', { kind: 'suspended', obstacle: 'shutdown' }],
  ['the disk cannot be written: safe state', { kind: 'suspended', obstacle: 'diskFailed' }],
  ['no node can accept devices: safe state', { kind: 'suspended', obstacle: 'noBroker' }],
  ['the switch obeys again', { kind: 'recovered' }],
]);

/** The fact that a sentence states, or else the sentence as a note. */
function factIn(text: string): object {
  const [, device, output, state, reported] = NOT_OBEYING.exec(text) ?? [];
  if (device)
    return { kind: 'notObeying', device, output, state, reported: reported === 'no state' ? 'nothing' : reported };
  const by = /^switched by (.+)$/.exec(text)?.[1];
  return by ? { kind: 'manual', by } : (FACTS.get(text) ?? { kind: 'note', text });
}

/** 0.6.0 and 0.7.0 passed a sentence without facts on as a fact of the kind `released`. */
export const withoutReleasedKind = (fact: Stored): object => (fact.kind === 'released' ? factIn(fact.text) : fact);

/** A rule that 0.3.0 or 0.4.0 would misread had a condition that never holds, and its real one in `newerWhen` or `runsWhen`. */
function editRule(rule: Stored): void {
  if (!Array.isArray(rule.onEnter)) return;
  const written = rule.runsWhen ?? rule.newerWhen;
  if (written !== undefined) rule.when = written || undefined;
  delete rule.runsWhen;
  delete rule.newerWhen;
  editConditions(rule);
  // In 0.3.0 every state expired, and the author of a rule with its own `staleMs` may rely on that.
  rule.holdsStates ??= rule.staleMs === STALE_MS_DEFAULT;
}

function editOutput(output: Stored): void {
  if (output.rule) editRule(output.rule);
  for (const entry of output.history) {
    entry.reasonFact ??= factIn(entry.reason);
    delete entry.reason;
  }
  if (output.reason === undefined) return;
  // A gateway of 0.5.0 copied the facts unchanged into its own versions.
  const { reasonFact, faultFact } = output.factsVersion === output.version ? output : ({} as Stored);
  output.reasonFact = reasonFact ?? factIn(output.reason);
  output.faultFact = output.fault === undefined ? undefined : (faultFact ?? factIn(output.fault));
  for (const key of ['reason', 'fault', 'factsVersion']) delete output[key];
}

export const AUTOMATION_MIGRATIONS: readonly KvMigration[] = [
  { keys: 'lattice/automations/v1/rules/', migrate: editJson(editRule) },
];

/** Migrates `automations.json`. The versions of its outputs stay, since they order the gateways' copies. */
export function migratedAutomationsFile<T>(saved: T): T {
  return editObject(saved, ({ rules, outputs = [] }) => {
    for (const rule of rules) editRule(rule);
    for (const [, output] of outputs) editOutput(output);
  });
}
