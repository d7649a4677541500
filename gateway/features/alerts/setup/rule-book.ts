import type { z } from 'zod';
import type { SiteKeyRing } from '../../../../core/auth/index.ts';
import { LatticeError, messageOf } from '../../../../core/base/errors/index.ts';
import type { Clock } from '../../../../core/base/time/index.ts';
import { ALERTS } from '../../../../core/operations/alerts.ts';
import {
  ALERT_RULES_MAX,
  type AlertSilence,
  type AlertSilenceRequest,
  type AlertUnsilence,
  type alertRuleChangeSchema,
  type alertRuleRequestSchema,
  type RecurringSilence,
} from '../../../../core/protocol/alerts/alert-rules.ts';
import {
  ACK_FOR_MS,
  type Audience,
  isAmong,
  type SilenceTarget,
  silenceTarget,
} from '../../../../core/protocol/alerts/alert-selection.ts';
import { fnv1a } from '../../../../core/protocol/index.ts';
import type { Act } from '../../../cluster/audit-log/index.ts';
import type { Collection, Target } from '../../../collections/index.ts';
import { decryptDestinations, describeDestinations, encryptDestinations } from '../../notifications/index.ts';
import {
  isAboutDevices,
  isAboutSites,
  isInForce,
  type Machines,
  type RuleRecord,
  ruleOf,
  SYNTAX,
  selectorText,
  settingsOf,
  withParts,
} from '../core/index.ts';
import { ownTargets } from '../core/silences.ts';
import type { Mirror } from '../state/mirror.ts';

const SILENCES_MAX = 100;
const DESTINATIONS_MAX = 8;

export type RuleRequest = z.output<typeof alertRuleRequestSchema>;
export type RuleChange = z.output<typeof alertRuleChangeSchema>;

type Policy = Audience & Pick<RuleRequest, 'label' | 'severity' | 'repeatMs' | 'ackForMs'>;
export type Draft = Parameters<Parameters<Collection<RuleRecord>['change']>[2]>[1];
type Silence = SilenceTarget & { between?: string };

export interface RuleBookOptions {
  rules: Collection<RuleRecord>;
  mirror: Mirror;
  keys: SiteKeyRing;
  clock: Clock;
  machines?: Machines | undefined;
  newId: () => string;
  /** Adds writes to the transaction that replaces or removes a rule. */
  onReplace: (name: string, next: RuleRecord | undefined, draft: Draft) => Promise<void>;
}

/** Changes alert rules. Each change commits in one transaction with its audit log entry; `by` is the user who made it. */
export class RuleBook {
  readonly #options: RuleBookOptions;

  constructor(options: RuleBookOptions) {
    this.#options = options;
  }

  /** Throws ALERT_RULE_INVALID, ALERT_RULE_EXISTS. */
  add(request: RuleRequest, by: string, revision?: string): Promise<RuleRecord> {
    const { mirror } = this.#options;
    const { name } = request;
    const { hasDefaultHysteresis: _, selector, ...settings } = settingsOf(request);
    const destinations = describeDestinations(request.destinations);
    return this.#change(
      { id: name, revision },
      {
        act: ALERTS.add.audit,
        details: plain({ ...settings, ...selector, ...policyOf(request), destinations, by }),
      },
      (known, draft) => {
        if (known !== undefined && !request.replace)
          throw new LatticeError('ALERT_RULE_EXISTS', `The rule ${name} exists.`);
        if (known === undefined && mirror.rules.size >= ALERT_RULES_MAX)
          throw new LatticeError('ALERT_RULE_INVALID', `A site can have at most ${ALERT_RULES_MAX} rules.`);
        return this.#replace(name, this.#record(request, known, by), draft);
      },
    );
  }

  /** Throws ALERT_RULE_INVALID, ALERT_RULE_UNKNOWN. */
  edit(
    name: string,
    { destinations: added, removeDestinations, ...change }: RuleChange,
    by: string,
    revision?: string,
  ): Promise<RuleRecord> {
    const details = { ...change, destinations: describeDestinations(added), removeDestinations, by };
    return this.#change({ id: name, revision }, { act: ALERTS.edit.audit, details: plain(details) }, (known, draft) => {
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
      // A setting that had the old condition's default gets the new condition's default.
      const defaults = settingsOf({ when: old.when });
      const isSimple = old.condition.kind !== 'threshold' || (old.condition.isSimple && !old.condition.attributes);
      const isDefault = old.hasDefaultHysteresis ?? (old.hysteresis === defaults.hysteresis && isSimple);
      const {
        when = old.when,
        forMs = old.forMs === defaults.forMs ? null : old.forMs,
        // `until` and `hysteresis` exclude each other, so setting one clears the other.
        until = typeof change.hysteresis === 'number' ? null : old.until,
        hysteresis = isDefault || until ? null : old.hysteresis,
        devices = old.selector.devices,
        exclude = old.selector.exclude,
        locations = old.selector.locations,
        where = old.selector.where?.slice(),
        label = old.label,
        severity = old.severity,
        contacts = old.contacts,
        notifiesScopes = old.notifiesScopes,
        repeatMs = old.repeatMs,
        ackForMs = old.ackForMs,
        escalations = old.escalations,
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
        where,
        destinations,
        label,
        severity,
        contacts,
        notifiesScopes,
        repeatMs: repeatMs ?? undefined,
        ackForMs,
        escalations,
      };
      const record = this.#record(request, known, by);
      // Alerts belong to a rule id, so keeping the id keeps them open. The leader ends the alerts of devices that are no longer covered.
      const isContinued = record.when === known?.when && (isAboutDevices(old.condition) || isAboutSites(old.when));
      return this.#replace(name, isContinued ? { ...record, id: old.id, createdAtMs: old.createdAtMs } : record, draft);
    });
  }

  /** Throws ALERT_RULE_UNKNOWN, as do the methods below. */
  async remove(name: string, by: string, revision?: string): Promise<void> {
    const act = { act: ALERTS.remove.audit, details: { by } };
    // Checks for existence by the KV revision, so that a damaged rule can be removed too.
    await this.#change({ id: name, revision }, act, (_, draft) => {
      existing(name, draft.modRevision || undefined);
      return this.#replace(name, undefined, draft);
    });
  }

  /** `devices` replaces the request's pattern, location and terms. `alongside` may change the record, and add writes to the transaction. */
  silence(
    name: string,
    request: AlertSilenceRequest,
    by: string,
    devices?: string[],
    alongside: (rule: RuleRecord, draft: Draft) => Promise<RuleRecord> = async (rule) => rule,
  ): Promise<RuleRecord> {
    const { forMs, between, days, reason } = request;
    const target = devices
      ? silenceTarget(request.device)
      : silenceTarget(request.device, request.location, request.where);
    if ((forMs === undefined) === (between === undefined) || (days && !between))
      throw new LatticeError(
        'ALERT_RULE_INVALID',
        'A silence needs either a duration, or times of day with optional days.',
      );
    const nowMs = Math.floor(this.#options.clock.wallMs());
    const note = { ...target, by, ...(reason !== undefined && { reason }) };
    const once = { ...note, sinceMs: nowMs, untilMs: request.untilMs ?? nowMs + (forMs ?? 0) };
    const recurring = between && { ...note, between, ...(days && { days }) };
    const details = plain({ ...(recurring || once), devices });
    return this.#change({ id: name }, { act: ALERTS.silence.audit, details }, async (known, draft) => {
      const rule = await alongside(existing(name, known), draft);
      const targets = devices ? ownTargets(devices) : this.#targetsOf(rule, target);
      const added = <T extends Silence>(silence: T, list: T[] = []): T[] => {
        const others = list.filter((each) => each.between !== between || !isAmong(targets, each));
        if (others.length + targets.length > SILENCES_MAX)
          throw new LatticeError('ALERT_RULE_INVALID', `A rule can have at most ${SILENCES_MAX} silences.`);
        return [...others, ...targets.map((each) => ({ ...silence, ...each }))];
      };
      if (recurring) return { ...rule, recurringSilences: added<RecurringSilence>(recurring, rule.recurringSilences) };
      const inForce = rule.silences.filter((each) => isInForce(each, nowMs));
      return { ...rule, silences: added<AlertSilence>(once, inForce) };
    });
  }

  /** With `devices`, ends only the silences that name one of them, or one of the whole `locations`. */
  unsilence(
    name: string,
    which: AlertUnsilence,
    by: string,
    devices?: string[],
    locations?: string[],
  ): Promise<RuleRecord> {
    const target =
      (which.device ?? which.location ?? which.where?.[0]) === undefined
        ? undefined
        : silenceTarget(which.device, which.location, which.where);
    const details = plain({ ...which, ...target, devices, locations, by });
    return this.#change({ id: name }, { act: ALERTS.unsilence.audit, details }, (known) => {
      const rule = existing(name, known);
      const targets = devices ? ownTargets(devices, locations) : target && this.#targetsOf(rule, target);
      const isKept = (silence: Silence): boolean =>
        silence.between !== which.between || (targets !== undefined && !isAmong(targets, silence));
      if (which.between !== undefined && (rule.recurringSilences ?? []).every(isKept))
        throw new LatticeError('ALERT_RULE_INVALID', `${name} has no silence at ${which.between} that you can end.`);
      if (which.between === undefined && which.location !== undefined && rule.silences.every(isKept))
        throw new LatticeError('ALERT_RULE_INVALID', `${name} has no such silence in ${which.location}.`);
      if (which.between === undefined && target?.where && rule.silences.every(isKept))
        throw new LatticeError('ALERT_RULE_INVALID', `${name} has no silence with exactly these terms.`);
      return {
        ...rule,
        silences: rule.silences.filter(isKept),
        recurringSilences: rule.recurringSilences?.filter(isKept),
      };
    });
  }

  #targetsOf(rule: RuleRecord, target: SilenceTarget): SilenceTarget[] {
    const { condition } = ruleOf(rule);
    if ((target.location ?? target.where) !== undefined && !isAboutDevices(condition))
      throw new LatticeError('ALERT_RULE_INVALID', 'Only a rule about devices can be silenced by location or terms.');
    const isAboutNodes =
      !isAboutDevices(condition) && !isAboutSites(condition.kind) && condition.kind !== 'automation fault';
    return isAboutNodes ? ownTargets(withParts(target.device, this.#options.machines)) : [target];
  }

  noteTest(name: string, by: string): Promise<RuleRecord> {
    return this.#change({ id: name }, { act: ALERTS.test.audit, details: { by } }, (known) => existing(name, known));
  }

  #record(request: Omit<RuleRequest, 'replace'>, known: RuleRecord | undefined, by: string): RuleRecord {
    const { keys, clock, newId } = this.#options;
    const settings = settingsOf(request, known);
    const selected = selectorText(settings.selector);
    const hasSameDevices = known !== undefined && selectorText(known.selector) === selected;
    const isSame = hasSameDevices && known.when === settings.when;
    const { id, createdAtMs } = isSame ? known : { id: newId(), createdAtMs: Math.floor(clock.wallMs()) };
    return {
      name: request.name,
      id,
      isEdit: isSame ? known.isEdit : known && true,
      ...settings,
      syntax: SYNTAX,
      selection: hasSameDevices ? known.selection : fnv1a(selected),
      destinations: describeDestinations(request.destinations),
      secret: encryptDestinations(request.destinations, keys, known?.secret),
      silences: known?.silences ?? [],
      recurringSilences: known?.recurringSilences,
      ...policyOf(request),
      ackForMs: request.ackForMs ?? known?.ackForMs ?? ACK_FOR_MS,
      createdBy: by,
      createdAtMs,
    };
  }

  async #replace<T extends RuleRecord | undefined>(name: string, next: T, draft: Draft): Promise<T> {
    if (draft.modRevision > 0) await this.#options.onReplace(name, next, draft);
    return next;
  }

  #destinationsOf({ secret }: RuleRecord): RuleRequest['destinations'] {
    try {
      return decryptDestinations(secret, this.#options.keys);
    } catch (error) {
      throw new LatticeError('ALERT_RULE_INVALID', `The rule cannot be edited: ${messageOf(error)}.`);
    }
  }

  #change<T extends RuleRecord | undefined>(
    target: Target,
    { act, details }: Act,
    next: (known: RuleRecord | undefined, draft: Draft) => T | Promise<T>,
  ): Promise<T> {
    return this.#options.rules.change(target, { act, details: { name: target.id, ...details } }, next);
  }
}

/** Drops undefined fields, which the audit log refuses. */
export function plain(details: object): Act['details'] {
  return JSON.parse(JSON.stringify(details));
}

function policyOf({ label, severity, contacts, notifiesScopes, repeatMs, ackForMs, escalations }: Policy): Policy {
  return { label: label || undefined, severity, contacts, notifiesScopes, repeatMs, ackForMs, escalations };
}

export function existing<T>(name: string, known: T | undefined): T {
  if (known === undefined) throw new LatticeError('ALERT_RULE_UNKNOWN', `There is no rule ${name}.`);
  return known;
}
