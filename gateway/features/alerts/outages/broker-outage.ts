import { isDeepStrictEqual } from 'node:util';
import type { SiteKeyRing } from '../../../../core/auth/index.ts';
import { hasNoRecipient } from '../../../../core/protocol/alerts/alert-selection.ts';
import { decryptDestinations } from '../../notifications/index.ts';
import { isSilenced, type Machines, machineOf, type Report, type Rule, selects } from '../core/index.ts';

/** After a broker outage, devices get their `silent` rule's duration to report again, but no longer than this. */
const GRACE_MS_MAX = 900_000;

function reportsDown(rule: Rule, part: string, nowMs: number): boolean {
  return rule.condition.kind === 'node down' && selects(rule.selector, part) && !isSilenced(rule, part, nowMs);
}

/** Suppresses the `silent` and `store unreachable` alerts whose cause `node down` rules report to the same destinations. */
export class BrokerOutage {
  readonly #keys: SiteKeyRing;
  #last: { atMs: number; reportedBy: Rule[] } | undefined;

  constructor(keys: SiteKeyRing) {
    this.#keys = keys;
  }

  note(reports: readonly Report[], rules: Iterable<Rule>, nowMs: number): void {
    const brokers = reports.flatMap((report) => report.brokers);
    if (brokers.length === 0 || brokers.some(({ isUp }) => isUp)) return;
    const reportedBy = [...rules].filter((rule) => brokers.some(({ id }) => reportsDown(rule, id, nowMs)));
    this.#last = { atMs: nowMs, reportedBy };
  }

  /** Whether a `silent` rule is suppressed, because `node down` rules report the broker outage to all of its destinations. */
  covers(rule: Rule, nowMs: number): boolean {
    const { atMs = 0, reportedBy = [] } = this.#last ?? {};
    if (reportedBy.length === 0 || Math.abs(nowMs - atMs) > Math.min(rule.forMs, GRACE_MS_MAX)) return false;
    return this.#reaches(rule, reportedBy);
  }

  /** Whether every unreachable store is on a machine whose failure `node down` rules report to all of the rule's destinations. */
  coversStores(
    rule: Rule,
    site: { machines?: Machines | undefined; reports: readonly Report[] },
    rules: Rule[],
    nowMs: number,
  ): boolean {
    const { machines = {}, reports } = site;
    const stores = reports.flatMap(({ storesDown }) => storesDown);
    return stores.every((store) => {
      const machine = machineOf(machines, store);
      const gateway = Object.keys(machines).find((part) => machines[part] === machine && part.startsWith('gateway'));
      if (gateway === undefined || reports.some((report) => report.gateway === gateway)) return false;
      const reportedBy = rules.filter((each) => reportsDown(each, gateway, nowMs));
      return reportedBy.length > 0 && this.#reaches(rule, reportedBy);
    });
  }

  #reaches(rule: Rule, reportedBy: readonly Rule[]): boolean {
    if (rule.notifiesScopes || (hasNoRecipient(rule) && !reportedBy.some(hasNoRecipient))) return false;
    if (rule.contacts?.some((name) => !reportedBy.some(({ contacts }) => contacts?.includes(name)))) return false;
    // A rule with its own reminders or escalations is never suppressed as a duplicate of the rules in `reportedBy`, since suppressing its alert
    // would drop those follow-up notifications too.
    if (rule.repeatMs || rule.escalations?.length) return false;
    try {
      const notified = reportedBy.flatMap(({ secret }) => decryptDestinations(secret, this.#keys));
      return decryptDestinations(rule.secret, this.#keys).every((own) =>
        notified.some((each) => isDeepStrictEqual(each, own)),
      );
    } catch {
      // Destinations that cannot be decrypted cannot be compared, so the rule is not suppressed.
      return false;
    }
  }
}
