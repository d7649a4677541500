import { isDeepStrictEqual } from 'node:util';
import { z } from 'zod';
import { ALERTS } from '../../../core/operations/alerts.ts';
import { contactsOf, type SilenceTarget } from '../../../core/protocol/alerts/alert-selection.ts';
import type { Declaration, NameChange } from '../../collections/index.ts';
import {
  isAboutDevices,
  movedLocations,
  movedSelector,
  movedWhen,
  type Rule,
  type RuleRecord,
  ruleOf,
  SYNTAX,
  selectedRefs,
  selectorOf,
  settingsOf,
  severityOf,
} from './core/index.ts';
import { movedSilence } from './core/silences.ts';
import { type AwayRecord, awayKey, HEARTBEAT_KEY, ruleKey } from './state/records.ts';

/** A rule's record includes its silences. */
export const ALERT_RULES: Declaration<RuleRecord> = {
  name: 'alert rule',
  prefix: ruleKey(''),
  schema: z.custom<RuleRecord>((record) => {
    const { silences, selector } = ruleOf(record as RuleRecord);
    return [silences, selector.devices, selector.exclude, selector.locations].every(Array.isArray);
  }),
  configurationOf(record) {
    // A listing passes rules that it has already parsed.
    const rule = 'condition' in record ? (record as Rule) : ruleOf(record);
    const { id, isEdit, syntax, selection, silences, staffSilences, createdBy, createdAtMs, ...rest } = rule;
    const { condition, flapWindowMs, timeZone, factsOf, ...declared } = rest;
    // A save may spell out a default, and may encrypt an empty list of destinations again.
    const defaults = {
      severity: severityOf(rule),
      notifiesScopes: !!rule.notifiesScopes,
      contacts: rule.contacts ?? [],
      escalations: rule.escalations ?? [],
    };
    return {
      ...declared,
      ...defaults,
      selector: selectorOf(rule.selector),
      secret: rule.destinations[0] && rule.secret,
    };
  },
  auditsUnchanged: true,
  refs(record) {
    const { condition, selector } = ruleOf(record);
    const contacts = contactsOf(record).map((contact) => ({ contact }));
    return isAboutDevices(condition) ? [...selectedRefs(selector, condition), ...contacts] : contacts;
  },
  moved: movedRule,
  moveAct: ALERTS.edit.audit,
  moveDetails: (after, _, change) =>
    after && change?.kind === 'location'
      ? { locations: after.selector.locations, ...whereOf(after), keepsFrom: !!change.keepsFrom }
      : { ...(change?.replaced && { replaced: change.replaced }) },
  example: ({ device, metric, location, contact }) => ({
    ...settingsOf({ when: `${metric} > 5`, device, locations: [location] }),
    syntax: SYNTAX,
    name: 'example',
    id: '1',
    selection: 0,
    ackForMs: 0,
    createdBy: 'ada',
    createdAtMs: 0,
    secret: '',
    destinations: [],
    contacts: [contact],
    silences: [],
  }),
};

export const AWAY: Declaration<AwayRecord> = {
  name: 'device that is put away',
  prefix: awayKey(''),
  schema: z.object({ sinceMs: z.number(), offMs: z.number().exactOptional() }),
  auditsUnchanged: true,
  isKeyedByDevice: true,
  moveAct: ALERTS.away.audit,
  merged: (_, own) => own,
  removed: () => undefined,
  reused: () => undefined,
};

const heartbeatSchema = z.object({ host: z.string(), intervalMs: z.number(), idleMs: z.number(), secret: z.string() });
export type HeartbeatSetting = z.output<typeof heartbeatSchema>;

export const HEARTBEAT: Declaration<HeartbeatSetting> = {
  name: 'heartbeat',
  prefix: HEARTBEAT_KEY,
  schema: heartbeatSchema,
  auditsUnchanged: true,
};

function whereOf({ selector: { where } }: RuleRecord): { where?: string[] } {
  return where ? { where: [...where] } : {};
}

/** Updates a rule and its silences after a device or location is renamed or merged. The rule keeps its id, so its alerts stay open. */
function movedRule(record: RuleRecord, change: NameChange): RuleRecord {
  const { kind, from, to, site, isMerge } = change;
  const { when, until, selector, condition } = ruleOf(record);
  if (site !== undefined || !isAboutDevices(condition)) return record;
  const moved = selectorOf(
    kind === 'location' ? movedLocations(selector, change) : movedSelector(selector, from, to, isMerge),
  );
  const follow = <T extends SilenceTarget>(silences: T[]): T[] =>
    silences
      .flatMap((silence) => movedSilence(silence, change))
      .filter((silence, at, all) => all.findIndex((each) => isDeepStrictEqual(each, silence)) === at);
  const rule = {
    ...record,
    selector: moved,
    ...(record.recurringSilences && { recurringSilences: follow(record.recurringSilences) }),
    silences: follow(record.silences),
  };
  if (kind === 'location') return rule;
  return { ...rule, when: movedWhen(when, from, to), until: until && movedWhen(until, from, to) };
}
