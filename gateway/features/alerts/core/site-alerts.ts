import type { SiteAlert, SiteContacts } from '../../../../core/operations/sites.ts';
import { ALERT_SEVERITIES } from '../../../../core/protocol/alerts/alert-selection.ts';
import type { Alerts, Observation } from './machine.ts';
import { type Rule, severityOf } from './rule.ts';
import { selects } from './selector.ts';
import { keyOf, subjectOf } from './subject.ts';

/** A site's alerts beyond this number are combined into one, so that no site can use up the rule's limit on alerts. */
const PER_SITE_MAX = 100;
const UNREADABLE: Partial<SiteAlert> = { text: 'An alert that the hub cannot read' };

export interface SiteAlertsView {
  sites?: (() => SiteContacts) | undefined;
  /** A bit mask of the rule's notification targets that a `site silent` rule already notifies when this site goes silent. */
  toldOfSilence?: (rule: Rule, site: string) => number;
}

const severitiesOf = (rule: Rule) => ALERT_SEVERITIES.slice(0, ALERT_SEVERITIES.indexOf(severityOf(rule)) + 1);

/** The events that a `site alert` rule passes on, with the key `SITE/ID`. A site keeps listing an event, so the caller drops repeats. */
export function siteEvents(rule: Rule, view: SiteAlertsView): Observation[] {
  const severities = severitiesOf(rule);
  return [...(view.sites?.() ?? [])].flatMap(([name, contact]) =>
    (selects(rule.selector, name) ? contact.alerts().events : [])
      .filter(([, { severity, atMs }]) => severities.includes(severity) && atMs >= rule.createdAtMs)
      .map(([id, { text: detail, ...rest }]) => ({
        device: `${name}/${id}`,
        level: 'breach',
        occurrence: id,
        detail,
        ...rest,
      })),
  );
}

/**
 * Evaluates `site alert`. Each alert of a site becomes an alert at the hub, with the key `SITE/ID`, timed from when the hub learns of it.
 * It recovers only when the branch (the installation or restored copy of the site) that last reported it is in contact and no longer lists
 * it.
 */
export function siteAlerts(rule: Rule, alerts: Alerts, view: SiteAlertsView, atMs: number): Observation[] {
  const sites = view.sites?.();
  if (sites === undefined) return [];
  const observations: Observation[] = [];
  const open = new Map([...alerts].filter(([, { phase }]) => phase !== 'over'));
  const bySite = Map.groupBy(open, ([key]) => subjectOf(key).device);
  const severities = severitiesOf(rule);
  for (const name of new Set([...sites.keys(), ...bySite.keys()])) {
    const [known, contact] = [bySite.get(name) ?? [], selects(rule.selector, name) ? sites.get(name) : undefined];
    if (contact === undefined) {
      for (const [device] of known) observations.push({ device, level: 'gone', atMs, reason: 'unwatched' });
      continue;
    }
    const [{ quietMs, limitMs, listenedMs }, site] = [contact, contact.alerts()];
    const [branch, due] = [`${site.generation}.`, new Map<string, Partial<Observation>>()];
    const isOfEnded = (key: string): boolean => open.get(key)?.episode?.startsWith(branch) === false;
    const firing = new Map<string, Partial<SiteAlert>>([
      ...site.unreadable.map((id) => [id, UNREADABLE] as const),
      ...site.firing,
    ]);
    let room = PER_SITE_MAX - known.length;
    for (const [id, { severity = 'critical', isSilenced, ack, text, firedAtMs = 0 }] of firing) {
      const key = `${name}/${id}`;
      const isContinued = isOfEnded(key) && open.get(key)?.phase === 'firing';
      if (!isContinued && (!severities.includes(severity) || isSilenced || (ack && rule.forMs > 0))) continue;
      if (open.has(key) || room-- > 0) due.set(key, { detail: text, severity, episode: branch + firedAtMs });
      else due.set(`${name}/more`, { detail: `${-room} more alerts than the hub follows`, episode: branch });
    }
    const isSilent = quietMs >= Math.max(limitMs, rule.forMs) && listenedMs >= limitMs;
    if (isSilent || site.statelessMs >= limitMs) {
      const noData = { cause: 'unknown', skipped: isSilent ? view.toldOfSilence?.(rule, name) : 0 } as const;
      due.set(keyOf({ device: name, metric: 'alerts', isMissing: true }), { noData });
    }
    for (const [device, what] of due)
      observations.push({ device, level: 'breach', atMs, severity: 'critical', ...what });
    for (const [device, { phase, ack }] of known) {
      if (due.has(device)) continue;
      if (phase === 'firing' && isOfEnded(device)) {
        if (ack) observations.push({ device, level: 'gone', atMs, reason: 'reinstalled' });
      } else if (firing.has(subjectOf(device).metric ?? '') ? phase === 'pending' : site.isCurrent)
        observations.push({ device, level: 'clear', atMs, isLate: true });
    }
  }
  return observations;
}
