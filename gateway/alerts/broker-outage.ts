import { isDeepStrictEqual } from 'node:util';
import type { SiteKeyRing } from '../../core/auth/index.ts';
import { decryptDestinations } from './channels/index.ts';
import { isSilenced, type Report, type Rule, selects } from './core/index.ts';

/** After a broker outage, devices get their `silent` rule's duration to report again, but no longer than this. */
const GRACE_MS_MAX = 900_000;

/** Suppresses `silent` alerts while every broker is down, if `node down` rules already notify the same destinations. */
export class BrokerOutage {
  readonly #keys: SiteKeyRing;
  #last: { atMs: number; reportedBy: Rule[] } | undefined;

  constructor(keys: SiteKeyRing) {
    this.#keys = keys;
  }

  note(reports: readonly Report[], rules: Iterable<Rule>, nowMs: number): void {
    const brokers = reports.flatMap((report) => report.brokers);
    if (brokers.length === 0 || brokers.some(({ isUp }) => isUp)) return;
    const reportedBy = [...rules].filter(
      (rule) =>
        rule.condition.kind === 'node down' &&
        brokers.some(({ id }) => selects(rule.selector, id) && !isSilenced(rule, id, nowMs)),
    );
    this.#last = { atMs: nowMs, reportedBy };
  }

  /** Whether a `silent` rule is suppressed, because `node down` rules report the broker outage to all of its destinations. */
  covers(rule: Rule, nowMs: number): boolean {
    const { atMs = 0, reportedBy = [] } = this.#last ?? {};
    if (reportedBy.length === 0 || Math.abs(nowMs - atMs) > Math.min(rule.forMs, GRACE_MS_MAX)) return false;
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
