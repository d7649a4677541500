import { ALERT_SEVERITIES } from '../../../core/protocol/alert-selection.ts';
import type { Alerts, Observation } from './machine.ts';
import { type Rule, severityOf } from './rule.ts';
import { selects } from './selector.ts';
import type { SiteContacts } from './silent-sites.ts';
import { subjectOf } from './subject.ts';

/** A site's further alerts share one, so that no site can fill the rule. */
const PER_SITE_MAX = 100;

/**
 * Evaluates `site alert`. Each alert of a site is one at the hub, with the key `SITE/ID.GENERATION`. It is timed from when the hub
 * learns of it, and recovers only when the branch that reported it is in contact and no longer does.
 */
export function siteAlerts(rule: Rule, alerts: Alerts, sites: SiteContacts, atMs: number): Observation[] {
  if (sites === undefined) return [];
  const observations: Observation[] = [];
  const bySite = Map.groupBy(alerts, ([key]) => subjectOf(key).device);
  const severities = ALERT_SEVERITIES.slice(0, ALERT_SEVERITIES.indexOf(severityOf(rule)) + 1);
  for (const name of new Set([...sites.keys(), ...bySite.keys()])) {
    const site = selects(rule.selector, name) ? sites.get(name)?.alerts() : undefined;
    const [known, suffix] = [bySite.get(name) ?? [], `.${site?.generation}`];
    const [present, due] = [new Set<string>(), new Map<string, Pick<Observation, 'detail' | 'severity'>>()];
    let room = PER_SITE_MAX - known.length;
    for (const [id, { severity = 'critical', isSilenced, ack, text }] of site?.firing ?? []) {
      const key = `${name}/${id}${suffix}`;
      present.add(key);
      if (!severities.includes(severity) || isSilenced || (ack && rule.forMs > 0)) continue;
      if (alerts.has(key) || room-- > 0) due.set(key, { detail: text, severity });
      else due.set(`${name}/more${suffix}`, { detail: `${-room} more alerts than the hub follows` });
    }
    for (const [device, what] of due) observations.push({ device, level: 'breach', atMs, ...what });
    for (const [device, { phase, ack }] of known) {
      if (phase === 'over' || due.has(device)) continue;
      if (site === undefined) observations.push({ device, level: 'gone', atMs, detail: 'is no longer watched' });
      else if (!device.endsWith(suffix)) {
        if (ack) observations.push({ device, level: 'gone', atMs, detail: 'was reinstalled or restored' });
      } else if (present.has(device) ? phase === 'pending' : site.isCurrent)
        observations.push({ device, level: 'clear', atMs, isLate: true });
    }
  }
  return observations;
}
