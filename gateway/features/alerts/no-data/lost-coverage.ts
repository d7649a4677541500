import type { DeviceFacts } from '../../../../core/protocol/index.ts';
import type { Move, Replacement } from '../../../edits/index.ts';
import { fieldsRead, missingKey } from '../core/coverage.ts';
import {
  dependsOnFacts,
  isSelected,
  keyOf,
  metricsLost,
  namesOnly,
  type Observation,
  type Rule,
  selects,
  subjectOf,
} from '../core/index.ts';
import type { NoDataOptions } from './no-data.ts';

/*
 * Finds the rules that stop watching a device because its location, attributes, model or firmware change, or it is replaced. This must happen at the time of the
 * change, since afterwards nothing shows that a rule once covered the device.
 */

export type CoverageSources = Pick<NoDataOptions, 'mirror' | 'directory' | 'detector'>;

export interface FactChange {
  device: string;
  /** Absent facts are the device's present ones. */
  before: DeviceFacts;
  after: DeviceFacts;
  /** The name under which rules have selected the device so far, if a merge changes it. */
  formerName?: string;
}

/**
 * Returns a "no data" breach for each rule that stops covering a device through a change, unless a rule of the same kind starts to cover
 * the same field.
 */
export function breachesOfMove(
  { mirror, directory, detector }: CoverageSources,
  { device, before, after, formerName = device }: FactChange,
  atMs: number,
): [Rule, Observation][] {
  const rules = [...mirror.rules.values()].filter(dependsOnFacts);
  const entry = rules.length === 0 || mirror.away.has(device) ? undefined : directory.entryOf(device);
  if (entry?.lastSeenMs === undefined) return [];
  const isMonitored = (field: string): boolean => detector()?.monitors(field) === true;
  const [from, to] = [before, after].map((facts) => ({ ...directory.factsOf(device), ...facts }));
  const read = (rule: Rule, name: string, facts?: DeviceFacts): string[] =>
    fieldsRead(rule, { ...entry, device: name }, selects(rule.selector, name, facts), isMonitored);
  const changes = rules.map((rule) => ({
    rule,
    was: read(rule, formerName, from),
    is: [formerName, device].flatMap((name) => read(rule, name, to)),
  }));
  const gains = changes.filter(({ was }) => was.length === 0);
  return changes.flatMap(({ rule, was: [field], is }): [Rule, Observation][] => {
    if (field === undefined || is.length > 0) return [];
    if (gains.some((gain) => gain.rule.condition.kind === rule.condition.kind && gain.is.includes(field))) return [];
    const noData = {
      cause: 'moved',
      selection: rule.selection,
      ...(from?.location === to?.location && { isChanged: true as const }),
    } as const;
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
  const [before, own] = [directory.factsOf(device), directory.factsOf(move.to)];
  const attributes = { ...before.attributes, ...own.attributes };
  const after = { location: own.location ?? before.location, attributes };
  const isMonitored = (field: string): boolean => detector()?.monitors(field) === true;
  const key = keyOf({ device: move.to, isMissing: true });
  const lacking = [...mirror.rules.values()].flatMap((rule): [Rule, Observation][] => {
    const open = [...mirror.alertsOf(rule)].flatMap(([each, { ack, end, noData }]) =>
      // The old sensor's alerts may already have been renamed, so both names count.
      !ack && !end && noData && [device, move.to].includes(subjectOf(each).device) ? noData : [],
    );
    // A sensor that has left the rule's location still belongs to the rule until someone accepts that move.
    const selector = open.some(({ cause }) => cause === 'moved') ? namesOnly(rule.selector) : rule.selector;
    const lost = metricsLost(
      rule,
      { device, isSelected: isSelected(selector, device, directory) },
      fields,
      isMonitored,
    );
    // If the old sensor was itself a replacement, carries over the missing metrics from its open alert.
    const earlier = open.flatMap(({ metrics }) => metrics ?? []);
    const metrics = [...new Set([...earlier.filter((metric) => !fields.present.includes(metric)), ...lost])];
    const noData = { cause: 'replaced', metrics, selection: rule.selection } as const;
    return lost.length === 0 ? [] : [[rule, { device: key, level: 'breach', atMs, noData }]];
  });
  return [...lacking, ...breachesOfMove(sources, { device: move.to, before, after, formerName: device }, atMs)];
}
