import { z } from 'zod';
import { oneLine } from '../../../../core/base/command/output.ts';
import { heartbeatCallsSchema } from '../../../../core/protocol/alerts/heartbeat.ts';
import { faultsSchema } from '../../../../core/protocol/automations/automation-facts.ts';
import type { GatewayStatus } from '../../../../core/protocol/index.ts';
import type { DeviceEntry } from '../../../devices/registry/index.ts';
import { hasOnlyEvents, isOptional } from '../../../devices/registry/quantity.ts';
import type { SiteFault } from '../../notifications/facts.ts';
import { type Level, levelOf } from './comparison.ts';
import { refersTo } from './coverage.ts';
import type { Alerts, Observation } from './machine.ts';
import { byMachine, type Machines } from './machines.ts';
import { conditionFor } from './own-limits.ts';
import { isAboutDevices, type Rule } from './rule.ts';
import { type FactSource, hasWildcard, isSelected, selects } from './selector.ts';
import { isSilenced } from './silences.ts';
import { silentSites } from './silent-sites.ts';
import { type SiteAlertsView, siteAlerts } from './site-alerts.ts';
import { keyOf, NO_DEVICE, subjectOf } from './subject.ts';

/* Evaluates the conditions that no reading triggers, such as `silent` and `node down`, from the site's state on the leader. */

/** The status report that each gateway sends to the others every second. */
export const reportSchema = z.object({
  gateway: z.string(),
  /** The shards that this gateway owns and whose readings it has evaluated up to the present. */
  currentShards: z.array(z.int()),
  brokers: z.array(z.object({ id: z.string(), isUp: z.boolean() })),
  /** The names of the unreachable stores. */
  storesDown: z.array(z.string()),
  /** A sentence for each broker that should replicate but acknowledges with one copy. */
  singleCopy: z.array(z.string()),
  diskPercent: z.number().optional(),
  /** The latest time at which a node lost readings. */
  losses: z.array(z.object({ node: z.string(), cause: z.string(), atMs: z.number() })),
  /** Some devices whose latest readings were too old to evaluate. */
  lagging: z.array(z.string()),
  role: z.enum(['leader', 'follower', 'alone']),
  isDiskFull: z.boolean(),
  /** The gateway has handed its devices to other gateways because its disk is failing. Its last-seen times for them may be stale. */
  hasHandedOver: z.boolean().optional(),
  heartbeat: heartbeatCallsSchema.optional(),
  /** The gateway has recently evaluated all rules. */
  isEvaluating: z.boolean(),
  /** Its queued observations are not getting written to the KV store. */
  isStuck: z.boolean(),
  upMs: z.number(),
  /** The last time at which the gateway is known to have run before its start. */
  lastRanMs: z.number().optional(),
  /** The faults of the gateway's automations by name, and the notice that it runs unconfirmed ones. */
  automations: z.object({ faults: z.array(z.tuple([z.string(), faultsSchema])), unconfirmed: z.string().optional() }),
});
export type Report = z.infer<typeof reportSchema>;

const REASON_LENGTH_MAX = 500;

export function automationFaults(problems: GatewayStatus['problems'] = []): Report['automations'] {
  const found = problems.filter(({ code }) => code === 'AUTOMATION_FAULT');
  const [first, ...others] = problems.filter(({ code }) => code === 'AUTOMATION_UNCONFIRMED');
  const more = others.length === 0 ? '' : ` Also unconfirmed: ${others.map((each) => each.automation).join(', ')}.`;
  return {
    faults: found.map(({ automation = 'site', automationFaults = [] }) => [automation, automationFaults]),
    unconfirmed: first && oneLine(first.reason + more, REASON_LENGTH_MAX),
  };
}

export interface SiteView extends SiteAlertsView {
  directory: FactSource & {
    isLoaded: boolean;
    entryOf(device: string): DeviceEntry | undefined;
  };
  gateways: readonly string[];
  machines?: Machines | undefined;
  /** Reports from the gateways that are up. */
  reports: readonly Report[];
  /** When each device last sent a reading. */
  seenMs: ReadonlyMap<string, number>;
  /** The most by which the times in `seenMs` may lag behind the devices' latest readings. */
  seenLagMs: number;
  /** False just after a start, when gateways and devices have yet to connect. */
  isWarm: boolean;
  /** While a large fleet reconnects after a start: the end of the previous run. Only silence until then counts. */
  listenedUntilMs?: number | undefined;
  /**
   * Whether to hold back new alerts of a `silent` or `store unreachable` rule, either because a `node down` rule already reports their
   * cause, or because this gateway's last-seen times for devices are out of date.
   */
  isCovered: (rule: Rule) => boolean;
  /** Whether the rule has reached its limit on alerts, and this device's breach was reported in the overflow alert instead. */
  isUntracked?: (rule: Rule, device: string) => boolean;
  /** Returns the observations that start or end a rule's "no data" alerts. Set only in the rounds that check for missing data. */
  noData?: ((rule: Rule, alerts: Alerts) => Observation[]) | undefined;
  isAway?: (device: string) => boolean;
  /** Present while this gateway is on its own. Noticing that takes time, so nodes count as down since `downSinceMs`. */
  alone?: { fault: SiteFault; text: string; downSinceMs: number | undefined } | undefined;
}

type Reading = Pick<Observation, 'value' | 'detail' | 'cause'> & { level: Level | undefined };

const LOSS_RECENT_MS = 300_000;
const SYNC_MS = 5_000;
const GATHER_MS_MAX = 60_000;

export function siteLevels(
  rule: Rule,
  alerts: Alerts,
  site: SiteView,
  nowMs: number,
  isSettled: boolean,
): Observation[] {
  if (!site.isWarm) return [];
  if (rule.condition.kind === 'site silent') return silentSites(rule, alerts, site.sites?.(), nowMs);
  if (rule.condition.kind === 'site alert') return siteAlerts(rule, alerts, site, nowMs);
  const nodes = isAboutDevices(rule.condition) ? undefined : nodeLevels(rule, site, nowMs);
  const isNodeDown = rule.condition.kind === 'node down';
  if (isNodeDown) {
    const singleCopy = site.reports.flatMap((report) => report.singleCopy);
    const detail = [...new Set([site.alone?.text ?? [], singleCopy].flat())].join('. ');
    const faults = [site.alone?.fault ?? [], singleCopy.length > 0 ? (['single copy'] as const) : []].flat();
    nodes?.set('site', faults.length === 0 ? { level: 'clear' } : { level: 'breach', detail, cause: { faults } });
  }
  // Clears an unreported automation fault only once `isSettled`, since no gateway reports these faults during a failover.
  for (const name of rule.condition.kind === 'automation fault' ? alerts.keys() : [])
    if (!nodes?.has(name)) nodes?.set(name, { level: isSettled ? 'clear' : undefined });
  const observations = site.noData?.(rule, alerts) ?? [];
  /** Ends both alerts of a missing probe, since its last value would keep the other one firing. */
  const isGivenUp = (device: string, metric: string | undefined): boolean => {
    const missing = metric === undefined ? undefined : alerts.get(keyOf({ device, metric, isMissing: true }));
    return missing?.phase === 'firing' && isOptional(site.directory.entryOf(device), metric as string);
  };
  for (const [key, { phase, lastMs, noData }] of alerts) {
    const { device, metric, isMissing } = subjectOf(key);
    // Waits before marking a device as gone, since a new device's first alert can reach the leader before its registry entry.
    if (
      phase === 'over' ||
      key === NO_DEVICE ||
      noData?.cause === 'absent' ||
      noData?.cause === 'replaced' ||
      (nodes === undefined && Math.abs(nowMs - lastMs) <= site.seenLagMs + SYNC_MS && !site.seenMs.has(device))
    )
      continue;
    if (!(nodes ?? site.seenMs).has(device)) observations.push({ device: key, level: 'gone', atMs: nowMs });
    else if (
      (nodes === undefined &&
        site.directory.isLoaded &&
        !covers(rule, site, device) &&
        !noData &&
        !(isMissing && refersTo(rule, device))) ||
      isGivenUp(device, metric)
    )
      observations.push({ device: key, level: 'gone', atMs: nowMs, reason: 'unwatched' });
  }
  if (rule.condition.kind === 'store unreachable' && alerts.get('store')?.phase !== 'firing' && site.isCovered(rule))
    nodes?.set('store', { level: 'clear' });
  const watched = new Map([...(nodes ?? [])].filter(([name]) => name === 'site' || selects(rule.selector, name)));
  const isMuted = (part: string): boolean => alerts.get(part)?.isMuted ?? isSilenced(rule, part, nowMs);
  const levels = isNodeDown && site.machines ? byMachine(watched, site.machines, alerts, isMuted) : watched;
  for (const [device, { level, ...rest }] of levels) {
    const sinceMs = isNodeDown && level === 'breach' ? site.alone?.downSinceMs : undefined;
    const atMs = sinceMs === undefined ? nowMs : Math.max(sinceMs, (alerts.get(device)?.lastMs ?? 0) + 1);
    // Sets `isLate`: node state is only sampled, so it may have changed long ago, for example before a site restart.
    if (level !== undefined) observations.push({ device, level, atMs, isLate: true, ...rest });
  }
  if (rule.condition.kind !== 'silent') return observations;
  return [...observations, ...silentLevels(rule, alerts, site, nowMs, isSettled)];
}

function covers({ selector, condition }: Rule, { directory }: SiteView, device: string): boolean {
  return isSelected(selector, device, directory) && conditionFor(condition, device, directory) !== undefined;
}

/** Finds silent and recovered devices. A breach briefly waits for devices that are nearly due, so an outage fires as one group. */
function silentLevels(rule: Rule, alerts: Alerts, site: SiteView, nowMs: number, isSettled: boolean): Observation[] {
  const limitMs = rule.forMs + site.seenLagMs;
  const gatherMs = Math.min(limitMs / 2, GATHER_MS_MAX);
  const recovered: Observation[] = [];
  const due: Observation[] = [];
  let longestMs = 0;
  let isImminent = false;
  const devices = hasWildcard(rule.selector) ? site.seenMs.keys() : rule.selector.devices;
  for (const device of devices) {
    const seenMs = site.seenMs.get(device);
    if (seenMs === undefined || site.isAway?.(device)) continue;
    const alert = alerts.get(device);
    const silentMs = Math.min(nowMs, site.listenedUntilMs ?? nowMs) - seenMs;
    if (alert?.phase === 'firing' && alert.end === undefined) {
      if (seenMs > alert.sinceMs && nowMs - seenMs < limitMs) recovered.push({ device, level: 'clear', atMs: seenMs });
    } else if (silentMs >= limitMs - gatherMs && !site.isUntracked?.(rule, device) && covers(rule, site, device)) {
      const entry = rule.selector.devices.includes(device) ? undefined : site.directory.entryOf(device);
      // A button that nobody presses is not silent, unless the rule names it.
      if (entry && hasOnlyEvents(entry)) continue;
      // Times the breach just after the previous alert's last observation, or the state machine would discard it as old.
      if (silentMs >= limitMs)
        due.push({ device, level: 'breach', atMs: Math.max(seenMs, (alert?.lastMs ?? 0) + 0.001) });
      else isImminent = true;
      longestMs = Math.max(longestMs, silentMs);
    }
  }
  const isWaiting =
    !isSettled || (due.length > 0 && site.isCovered(rule)) || (isImminent && longestMs < limitMs + gatherMs);
  return isWaiting ? recovered : [...recovered, ...due];
}

/**
 * Evaluates a condition such as `node down` for each node. If the result (`level`) is undefined, the node's alert state is
 * unchanged.
 */
export function nodeLevels(
  { condition, hysteresis }: Rule,
  { gateways, reports }: Pick<SiteView, 'gateways' | 'reports'>,
  nowMs: number,
): Map<string, Reading> {
  const brokers = reports.flatMap((report) => report.brokers);
  const reportOf = (name: string): Report | undefined => reports.find(({ gateway }) => gateway === name);
  const each = (names: readonly string[], read: (name: string) => Reading): Map<string, Reading> =>
    new Map(names.map((name) => [name, read(name)]));
  const nodes = [...gateways, ...brokers.map(({ id }) => id)];
  if (condition.kind === 'disk') {
    return each(gateways, (name) => {
      const value = reportOf(name)?.diskPercent;
      return { level: value === undefined ? undefined : levelOf(condition, hysteresis, value), value };
    });
  }
  if (condition.kind === 'node down') {
    const isUp = (name: string): boolean =>
      reportOf(name) !== undefined || brokers.some((broker) => broker.id === name && broker.isUp);
    return each(nodes, (name) => ({ level: isUp(name) ? 'clear' : 'breach' }));
  }
  if (condition.kind === 'automation fault') {
    const faults = reports.flatMap(({ automations: { faults, unconfirmed } }) => [
      ...faults.map(([name, automation]) => ({ name, cause: { automation } })),
      ...(unconfirmed ? [{ name: 'site', detail: unconfirmed }] : []),
    ]);
    return new Map(faults.toReversed().map(({ name, ...fault }) => [name, { level: 'breach', ...fault }]));
  }
  if (condition.kind === 'readings dropped') {
    const losses = reports.flatMap((report) => report.losses);
    return each([...nodes, ...losses.map(({ node }) => node)], (name) => {
      const loss = losses.find(({ node, atMs }) => node === name && Math.abs(nowMs - atMs) < LOSS_RECENT_MS);
      return { level: loss === undefined ? 'clear' : 'breach', detail: loss?.cause };
    });
  }
  const cutOff = reports.filter(({ storesDown }) => storesDown.length > 0).map(({ gateway }) => gateway);
  return each(['store'], () => ({ level: cutOff.length > 0 ? 'breach' : 'clear', detail: cutOff.join(', ') }));
}
