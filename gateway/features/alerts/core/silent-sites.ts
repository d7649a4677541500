import type { SiteContacts } from '../../../../core/operations/sites.ts';
import type { Alerts, Observation } from './machine.ts';
import type { Rule } from './rule.ts';
import { selects } from './selector.ts';

const GATHER_MS_MAX = 60_000;

/**
 * Evaluates a `site silent` rule, which fires when a connected site stops contacting this hub. A breach is returned only after the rule's
 * `forMs`, with the length of the silence in ms as its `detail`. After the hub starts, a site's alert stays unchanged until the site has
 * made contact or has had time to.
 */
export function silentSites(rule: Rule, alerts: Alerts, sites: SiteContacts, atMs: number): Observation[] {
  if (sites === undefined) return [];
  const [ended, due]: [Observation[], Observation[]] = [[], []];
  let [isImminent, isOverdue] = [false, false];
  for (const [device, { phase }] of alerts) {
    if (phase !== 'over' && !(sites.has(device) && selects(rule.selector, device)))
      ended.push({ device, level: 'gone', atMs, reason: 'unwatched' });
  }
  for (const [device, { quietMs, limitMs, listenedMs }] of sites) {
    if (!selects(rule.selector, device)) continue;
    if (alerts.get(device)?.phase === 'firing' && alerts.get(device)?.end === undefined) {
      if (quietMs < Math.min(limitMs, listenedMs)) ended.push({ device, level: 'clear', atMs });
      continue;
    }
    const lateMs = Math.min(quietMs - Math.max(rule.forMs, limitMs), listenedMs - limitMs);
    const gatherMs = Math.min(limitMs / 4, GATHER_MS_MAX);
    const knownMs = Number.isFinite(quietMs) ? quietMs : listenedMs;
    if (lateMs >= 0) due.push({ device, level: 'breach', atMs, detail: String(Math.round(knownMs)) });
    isImminent ||= lateMs < 0 && lateMs > -gatherMs;
    isOverdue ||= lateMs >= gatherMs;
  }
  // Holds back breaches while other sites are about to breach too, so that sites cut off by one network outage are reported together.
  return isImminent && !isOverdue ? ended : [...ended, ...due];
}
