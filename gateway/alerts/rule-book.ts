import { isDeepStrictEqual } from 'node:util';
import type { z } from 'zod';
import type { SiteKeyRing } from '../../core/auth/index.ts';
import { LatticeError, messageOf } from '../../core/errors/index.ts';
import { ALERTS } from '../../core/operations/alerts.ts';
import {
  ALERT_RULES_MAX,
  type AlertSilenceRequest,
  type alertRuleChangeSchema,
  type alertRuleRequestSchema,
} from '../../core/protocol/alert-rules.ts';
import type { Clock } from '../../core/time/index.ts';
import { type Act, type AuditAuthor, auditedTransaction } from '../cluster/audit-log/index.ts';
import type { Coordinator, Operation } from '../cluster/coordination/index.ts';
import { decryptDestinations, describeDestinations, encryptDestinations } from './channels/index.ts';
import {
  isAboutDevices,
  isInForce,
  type Machines,
  matches,
  movedSelector,
  movedWhen,
  type RuleRecord,
  ruleOf,
  selectorText,
  settingsOf,
  storedWhen,
  withParts,
  writtenWhen,
} from './core/index.ts';
import type { Mirror } from './mirror.ts';
import { put, ruleKey } from './records.ts';

const SILENCES_MAX = 100;
const DESTINATIONS_MAX = 8;

export type RuleRequest = z.output<typeof alertRuleRequestSchema>;
export type RuleChange = z.output<typeof alertRuleChangeSchema>;

export interface RuleBookOptions {
  group: Coordinator;
  mirror: Mirror;
  author: AuditAuthor;
  keys: SiteKeyRing;
  clock: Clock;
  machines?: Machines | undefined;
  newId: () => string;
}

/** Changes alert rules. Each change commits in one transaction with its audit log entry; `by` is the user who made it. */
export class RuleBook {
  readonly #options: RuleBookOptions;

  constructor(options: RuleBookOptions) {
    this.#options = options;
  }

  /** Throws ALERT_RULE_INVALID, ALERT_RULE_EXISTS. */
  add(request: RuleRequest, by: string): Promise<RuleRecord> {
    const { mirror } = this.#options;
    const { name } = request;
    const { hasDefaultHysteresis: _, until, ...settings } = settingsOf(request);
    const destinations = describeDestinations(request.destinations);
    return this.#change(
      name,
      {
        act: ALERTS.add.audit,
        details: { ...settings, ...(until && { until }), when: writtenWhen(settings.when), destinations, by },
      },
      (known) => {
        if (known !== undefined && !request.replace)
          throw new LatticeError('ALERT_RULE_EXISTS', `The rule ${name} exists.`);
        if (known === undefined && mirror.rules.size >= ALERT_RULES_MAX)
          throw new LatticeError('ALERT_RULE_INVALID', `A site can have at most ${ALERT_RULES_MAX} rules.`);
        return this.#record(request, known, by);
      },
    );
  }

  /** Throws ALERT_RULE_INVALID, ALERT_RULE_UNKNOWN. */
  edit(
    name: string,
    { destinations: added, removeDestinations, ...change }: RuleChange,
    by: string,
  ): Promise<RuleRecord> {
    const details = { ...change, destinations: describeDestinations(added), removeDestinations, by };
    return this.#change(name, { act: ALERTS.edit.audit, details: JSON.parse(JSON.stringify(details)) }, (known) => {
      const old = ruleOf(existing(name, known));
      const labels = old.destinations.map(({ label }) => label);
      const unknown = removeDestinations.find((label) => !labels.includes(label));
      if (unknown !== undefined)
        throw new LatticeError(
          'ALERT_RULE_INVALID',
          `${name} has no such destination. It has: ${labels.join('; ') || 'none'}.`,
        );
      const kept = this.#destinationsOf(old).filter((_, at) => !removeDestinations.includes(labels[at] as string));
      const destinations = [...new Map([...kept, ...added].map((each) => [JSON.stringify(each), each])).values()];
      if (destinations.length > DESTINATIONS_MAX)
        throw new LatticeError('ALERT_RULE_INVALID', `A rule can have at most ${DESTINATIONS_MAX} destinations.`);
      // A setting at its default follows a new condition.
      const defaults = settingsOf({ when: old.when });
      const isDefault =
        old.hasDefaultHysteresis ?? (old.hysteresis === defaults.hysteresis && storedWhen(old.when) === old.when);
      const {
        when = old.when,
        forMs = old.forMs === defaults.forMs ? null : old.forMs,
        // Each of these two replaces the other.
        until = typeof change.hysteresis === 'number' ? null : old.until,
        hysteresis = isDefault || until ? null : old.hysteresis,
        devices = old.selector.devices,
        exclude = old.selector.exclude,
        locations = old.selector.locations,
      } = change;
      const request = {
        name,
        when,
        until: until ?? undefined,
        forMs: forMs ?? undefined,
        hysteresis: hysteresis ?? undefined,
        devices,
        exclude,
        locations,
        destinations,
      };
      const record = this.#record(request, known, by);
      // The alerts of the devices that are still covered continue; the leader ends the others.
      const isContinued = record.when === known?.when && isAboutDevices(old.condition);
      return isContinued ? { ...record, id: old.id, createdAtMs: old.createdAtMs } : record;
    });
  }

  /** Makes the rules and their silences treat `to` as they treated `from`. Their alerts on other devices continue. */
  async moveDevice(from: string, to: string, by: string, isMerge: boolean): Promise<void> {
    const moved = (record: RuleRecord): RuleRecord => {
      const { when, selector } = ruleOf(record);
      const silences = record.silences.flatMap((silence) =>
        !isMerge && matches(silence.device, from) && !matches(silence.device, to)
          ? [silence, { ...silence, device: to }]
          : [silence],
      );
      const device = selectorText(movedSelector(selector, from, to, isMerge));
      const until = record.until && { until: movedWhen(record.until, from, to) };
      return { ...record, ...until, when: storedWhen(movedWhen(when, from, to)), device, silences };
    };
    const { keyValues } = await this.#options.group.range({ prefix: ruleKey('') });
    for (const { value } of keyValues) {
      const record = JSON.parse(value) as RuleRecord;
      if (!isAboutDevices(ruleOf(record).condition) || isDeepStrictEqual(moved(record), record)) continue;
      await this.#change(
        record.name,
        { act: ALERTS.edit.audit, details: { from, to, by } },
        (known) => known && moved(known),
      );
    }
  }

  /** Throws ALERT_RULE_UNKNOWN, as do the methods below. */
  async remove(name: string, by: string): Promise<void> {
    await this.#change(name, { act: ALERTS.remove.audit, details: { by } }, (known) => void existing(name, known));
  }

  silence(name: string, { forMs, device = '*', reason }: AlertSilenceRequest, by: string): Promise<RuleRecord> {
    const nowMs = Math.floor(this.#options.clock.wallMs());
    const silence = { device, sinceMs: nowMs, untilMs: nowMs + forMs, by, ...(reason !== undefined && { reason }) };
    return this.#change(name, { act: ALERTS.silence.audit, details: silence }, (known) => {
      const rule = existing(name, known);
      const { condition } = ruleOf(rule);
      const isAboutNodes = !isAboutDevices(condition) && condition.kind !== 'automation fault';
      const patterns = isAboutNodes ? withParts(device, this.#options.machines) : [device];
      const others = rule.silences.filter((each) => isInForce(each, nowMs) && !patterns.includes(each.device));
      if (others.length + patterns.length > SILENCES_MAX)
        throw new LatticeError('ALERT_RULE_INVALID', `A rule can have at most ${SILENCES_MAX} silences.`);
      return { ...rule, silences: [...others, ...patterns.map((each) => ({ ...silence, device: each }))] };
    });
  }

  unsilence(name: string, by: string): Promise<RuleRecord> {
    const act = { act: ALERTS.unsilence.audit, details: { by } };
    return this.#change(name, act, (known) => ({ ...existing(name, known), silences: [] }));
  }

  noteTest(name: string, by: string): Promise<RuleRecord> {
    return this.#change(name, { act: ALERTS.test.audit, details: { by } }, (known) => existing(name, known));
  }

  #record(request: Omit<RuleRequest, 'replace'>, known: RuleRecord | undefined, by: string): RuleRecord {
    const { keys, clock, newId } = this.#options;
    const settings = settingsOf(request, known);
    const isSame = known?.when === settings.when && known.device === settings.device;
    const { id, createdAtMs } = isSame ? known : { id: newId(), createdAtMs: Math.floor(clock.wallMs()) };
    return {
      name: request.name,
      id,
      ...settings,
      destinations: describeDestinations(request.destinations),
      secret: encryptDestinations(request.destinations, keys),
      silences: known?.silences ?? [],
      createdBy: by,
      createdAtMs,
    };
  }

  #destinationsOf({ secret }: RuleRecord): RuleRequest['destinations'] {
    try {
      return decryptDestinations(secret, this.#options.keys);
    } catch (error) {
      throw new LatticeError('ALERT_RULE_INVALID', `The rule cannot be edited: ${messageOf(error)}.`);
    }
  }

  /** Commits writes outside the rules together with their audit log entry. */
  async commit(act: Act, operations: Operation[]): Promise<void> {
    const { group, mirror, author, clock } = this.#options;
    const result = await auditedTransaction({ group, clock, author }, act, { compare: [], operations });
    if (result.succeeded && operations.length > 0) await mirror.reach(result.revision);
  }

  async #change<T extends RuleRecord | undefined>(
    name: string,
    { act, details }: Act,
    next: (known: RuleRecord | undefined) => T,
  ): Promise<T> {
    const { group, mirror, author, clock } = this.#options;
    const key = ruleKey(name);
    for (;;) {
      const stored = await group.get(key);
      const rule = next(stored && (JSON.parse(stored.value) as RuleRecord));
      const result = await auditedTransaction(
        { group, clock, author },
        { act, details: { name, ...details } },
        {
          compare: [{ key, target: 'modRevision', op: '=', value: stored?.modRevision ?? 0 }],
          operations: [rule === undefined ? { op: 'delete', range: { key } } : put(key, rule)],
        },
      );
      if (!result.succeeded) continue;
      await mirror.reach(result.revision);
      return rule;
    }
  }
}

function existing(name: string, known: RuleRecord | undefined): RuleRecord {
  if (known === undefined) throw new LatticeError('ALERT_RULE_UNKNOWN', `There is no rule ${name}.`);
  return known;
}
