import type { SiteContacts } from '../../../../core/operations/sites.ts';
import type { Alerts, Observation } from './machine.ts';
import type { Rule } from './rule.ts';
import { selects } from './selector.ts';

const GATHER_MS_MAX = 60_000;

export const isAboutSites = (when = ''): boolean => /^site\s+(?:silent|alert)$/i.test(when);

/**
 * Evaluates `site silent`. A breach has already lasted the rule's duration, and its `detail` says how long, in ms. After a start,
 * no alert changes until the site has been heard or has had time to call.
 */
export function silentSites(rule: Rule, alerts: Alerts, sites: SiteContacts, atMs: number): Observation[] {
  if (sites === undefined) return [];
  const [ended, due]: [Observation[], Observation[]] = [[], []];
  let [isImminent, isOverdue] = [false, false];
  for (const [device, { phase }] of alerts) {
    if (phase !== 'over' && !(sites.has(device) && selects(rule.selector, device)))
      ended.push({ device, level: 'gone', atMs, detail: 'is no longer watched' });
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
  // Waits briefly for sites that are nearly due, so that a carrier's outage fires as one group.
  return isImminent && !isOverdue ? ended : [...ended, ...due];
}
