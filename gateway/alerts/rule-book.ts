import type { z } from 'zod';
import type { SiteKeyRing } from '../../core/auth/index.ts';
import { LatticeError } from '../../core/errors/index.ts';
import { ALERTS } from '../../core/operations/alerts.ts';
import { ALERT_RULES_MAX, type AlertSilenceRequest, type alertRuleRequestSchema } from '../../core/protocol/index.ts';
import type { Clock } from '../../core/time/index.ts';
import { type Act, type AuditAuthor, auditedTransaction } from '../cluster/audit-log/index.ts';
import type { Coordinator } from '../cluster/coordination/index.ts';
import { describeDestinations, encryptDestinations } from './channels/index.ts';
import { isInForce, type RuleRecord, settingsOf } from './core/index.ts';
import type { Mirror } from './mirror.ts';
import { put, ruleKey } from './records.ts';

const SILENCES_MAX = 100;

export type RuleRequest = z.output<typeof alertRuleRequestSchema>;

export interface RuleBookOptions {
  group: Coordinator;
  mirror: Mirror;
  author: AuditAuthor;
  keys: SiteKeyRing;
  clock: Clock;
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
    const { mirror, keys, clock, newId } = this.#options;
    const { name } = request;
    const settings = settingsOf(request);
    const destinations = describeDestinations(request.destinations);
    return this.#change(name, { act: ALERTS.add.audit, details: { ...settings, destinations, by } }, (known) => {
      if (known !== undefined && !request.replace)
        throw new LatticeError('ALERT_RULE_EXISTS', `The rule ${name} exists.`);
      if (known === undefined && mirror.rules.size >= ALERT_RULES_MAX)
        throw new LatticeError('ALERT_RULE_INVALID', `A site can have at most ${ALERT_RULES_MAX} rules.`);
      const isSame = known?.when === settings.when && known.device === settings.device;
      const { id, createdAtMs } = isSame ? known : { id: newId(), createdAtMs: Math.floor(clock.wallMs()) };
      const secret = encryptDestinations(request.destinations, keys);
      return {
        name,
        id,
        ...settings,
        destinations,
        secret,
        silences: known?.silences ?? [],
        createdBy: by,
        createdAtMs,
      };
    });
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
      const others = rule.silences.filter((each) => isInForce(each, nowMs) && each.device !== device);
      if (others.length >= SILENCES_MAX)
        throw new LatticeError('ALERT_RULE_INVALID', `A rule can have at most ${SILENCES_MAX} silences.`);
      return { ...rule, silences: [...others, silence] };
    });
  }

  unsilence(name: string, by: string): Promise<RuleRecord> {
    const act = { act: ALERTS.unsilence.audit, details: { by } };
    return this.#change(name, act, (known) => ({ ...existing(name, known), silences: [] }));
  }

  noteTest(name: string, by: string): Promise<RuleRecord> {
    return this.#change(name, { act: ALERTS.test.audit, details: { by } }, (known) => existing(name, known));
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
