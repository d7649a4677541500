import type { Move, Replacement } from '../../../edits/index.ts';
import { fieldsRead, missingKey } from '../core/coverage.ts';
import { keyOf, metricsLost, type Observation, type Rule, selectionOf, subjectOf } from '../core/index.ts';
import type { NoDataOptions } from './no-data.ts';

/*
 * Finds the rules that stop watching a device because a user changes its location or replaces it. This must happen at the time of the
 * change, since afterwards nothing shows that a rule once covered the device.
 */

export type CoverageSources = Pick<NoDataOptions, 'mirror' | 'directory' | 'detector'>;

export interface LocationChange {
  device: string;
  from: string | undefined;
  to: string | undefined;
  /** The name under which rules have selected the device so far, if a merge changes it. */
  formerName?: string;
}

/**
 * Returns a "no data" breach for each rule that stops covering a device when its location changes, unless a rule of the same kind starts to
 * cover the same field at the new location.
 */
export function breachesOfMove(
  { mirror, directory, detector }: CoverageSources,
  { device, from, to, formerName = device }: LocationChange,
  atMs: number,
): [Rule, Observation][] {
  const rules = [...mirror.rules.values()].filter(({ selector }) => selector.locations.length > 0);
  const entry = rules.length === 0 || mirror.away.has(device) ? undefined : directory.entryOf(device);
  if (entry?.lastSeenMs === undefined) return [];
  const isMonitored = (field: string): boolean => detector()?.monitors(field) === true;
  const changes = rules.map((rule) => ({
    rule,
    was: fieldsRead(rule, { ...entry, device: formerName }, from, isMonitored),
    is: [formerName, device].flatMap((name) => fieldsRead(rule, { ...entry, device: name }, to, isMonitored)),
  }));
  const gains = changes.filter(({ was }) => was.length === 0);
  return changes.flatMap(({ rule, was: [field], is }): [Rule, Observation][] => {
    if (field === undefined || is.length > 0) return [];
    if (gains.some((gain) => gain.rule.condition.kind === rule.condition.kind && gain.is.includes(field))) return [];
    const noData = { cause: 'moved', selection: selectionOf(rule) } as const;
    return [[rule, { device: missingKey(rule, device, field), level: 'breach', atMs, noData }]];
  });
}

/**
 * Returns a "no data" breach for each rule that loses an input when a sensor is merged with its replacement, because the replacement lacks
 * a metric or has another location. Call it before rules and labels have been moved to the new name.
 */
export function breachesOfMerge(
  sources: CoverageSources,
  move: Move,
  { device, fields }: Replacement,
  nowMs: number,
): [Rule, Observation][] {
  const { mirror, directory, detector } = sources;
  if (fields === undefined) return [];
  // `movedAlerts` ends the old sensor's alerts at `move.atMs + 1`. The new breaches must be later, or they would be ended too.
  const atMs = Math.max(nowMs, move.atMs + 2);
  const from = directory.locationOf(device);
  const to = directory.locationOf(move.to) ?? from;
  const isMonitored = (field: string): boolean => detector()?.monitors(field) === true;
  const key = keyOf({ device: move.to, isMissing: true });
  const lacking = [...mirror.rules.values()].flatMap((rule): [Rule, Observation][] => {
    const open = [...mirror.alertsOf(rule)].flatMap(([each, { ack, end, noData }]) =>
      // The old sensor's alerts may already have been renamed, so both names count.
      !ack && !end && noData && [device, move.to].includes(subjectOf(each).device) ? noData : [],
    );
    // A sensor that has left the rule's location still belongs to the rule until someone accepts that move.
    const location = open.some(({ cause }) => cause === 'moved') ? rule.selector.locations[0] : from;
    const lost = metricsLost(rule, { device, location }, fields, isMonitored);
    // If the old sensor was itself a replacement, carries over the missing metrics from its open alert.
    const earlier = open.flatMap(({ metrics }) => metrics ?? []);
    const metrics = [...new Set([...earlier.filter((metric) => !fields.present.includes(metric)), ...lost])];
    const noData = { cause: 'replaced', metrics, selection: selectionOf(rule) } as const;
    return lost.length === 0 ? [] : [[rule, { device: key, level: 'breach', atMs, noData }]];
  });
  return [...lacking, ...breachesOfMove(sources, { device: move.to, from, to, formerName: device }, atMs)];
}
