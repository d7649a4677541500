import type { Problem } from '../../../core/protocol/verdict.ts';
import type { AlertService } from '../alerts/index.ts';
import type { Notifications } from '../notifications/index.ts';
import type { Sighting } from './tracker.ts';

/** For each problem code, the kind of alert rule that reports the same condition. */
const RULE_KINDS: Record<string, string> = {
  NODE_DOWN: 'node down',
  SINGLE_COPY: 'node down',
  DISK_FILLING: 'disk',
  DISK_FULL: 'disk',
  STORE_DOWN: 'store unreachable',
  READINGS_LOST: 'readings dropped',
  AUTOMATION_FAULT: 'automation fault',
};
/**
 * A disk alert counts as reporting DISK_FULL only if it began within this time. An older alert, such as for 80% usage, does not tell the
 * contact that the disk has since filled up.
 */
const DISK_RECENT_MS = 3_600_000;

/**
 * Returns a function that checks whether an alert rule already notifies `contact` of a problem, to avoid a second message. It returns
 * `told` if so, `pending` if the alert is silenced or has yet to fire or be delivered, and otherwise undefined.
 */
export function ruleCoverage(
  mirror: AlertService['state'],
  { host, contacts }: Notifications,
  contact: string,
  site: { nodeOf(part: string): string; nowMs: number },
): (problem: Problem) => Sighting['cover'] {
  const all = [...mirror.rules.values()];
  const rules = all.filter((rule) => contacts.targetsTo(contact, rule).length > 0);
  return ({ code, rule: name, automation, part }) => {
    if (code === 'ALERT_NO_DATA') return rules.some((rule) => rule.name === name) ? 'told' : undefined;
    if (code === 'ALERT_UNDELIVERED') {
      // Holds the notice back if the contact itself is unreachable, since it would only arrive together with the undelivered alert.
      const isBehind = [...host.mirror.queue.values()].some(({ notification, targets }) => {
        const rule = mirror.rules.get(notification.rule);
        return rule && contacts.targetsTo(contact, rule).some((target) => targets.includes(target));
      });
      return isBehind ? 'pending' : undefined;
    }
    if (code === 'AUTOMATION_UNCONFIRMED') {
      // The alert engine itself reports this problem (automations running from a saved copy, without a quorum). It notifies the targets of
      // the `automation fault` rules or, if there are none, the targets of all rules.
      const own = all.filter(({ condition }) => condition.kind === 'automation fault');
      return rules.some((rule) => own.length === 0 || own.includes(rule)) ? 'told' : undefined;
    }
    const subject = code === 'SINGLE_COPY' ? 'site' : (automation ?? part);
    const phases = rules
      .filter(({ condition }) => condition.kind === RULE_KINDS[code])
      .flatMap((rule) => [...mirror.alertsOf(rule)])
      .filter(([key]) => subject === undefined || site.nodeOf(key) === site.nodeOf(subject))
      .filter(([, { sinceMs }]) => code !== 'DISK_FULL' || site.nowMs - sinceMs < DISK_RECENT_MS)
      .map(([, { phase, isMuted }]) => (phase === 'firing' && isMuted ? 'pending' : phase));
    return phases.includes('firing') ? 'told' : phases.includes('pending') ? 'pending' : undefined;
  };
}
