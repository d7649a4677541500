import { Cache } from '../../../core/base/structures/cache.ts';
import { rolesOf } from '../../../core/protocol/devices/field-kinds.ts';
import type { FieldRole, NumberKind } from '../../../core/protocol/index.ts';

/* Decides which of a device's metrics matter most. The server and the page both import this file. */

export type MetricKind = 'gauge' | 'counter' | 'state' | 'text' | 'event';

/** A DeviceRow, or a gateway's `metrics` and `roles`. A metric without a role gets one from its name. */
export interface Metrics {
  values: Readonly<Record<string, unknown>>;
  roles?: Readonly<Record<string, FieldRole | 'gauge'>> | undefined;
}

export interface OrderedMetric {
  metric: string;
  kind: MetricKind;
  group: 'main' | 'other' | 'diagnostic';
  /** Also true for the main metrics of a device that has only diagnostics. */
  isDiagnostic: boolean;
}

/** All of a device's relays and lights count as one. */
const MAIN_MAX = 3;
/** The names under which the decoders report switchable outputs. */
export const OUTPUT = /^(?:relay(?:_\d+)?|state(?:_\w+)?|(?:switch|fan)\.[^.]+|light[.:][^.]+(?:\.(?:state|output))?)$/;

/** Matches the end of a snake-case name without its channel number. */
const ending = (words: string): RegExp => new RegExp(`(?:^|_)(?:${words.replaceAll(' ', '|')})$`);

/** Most important first. A name that matches none ranks at `undefined`. */
const RANKS = [
  ending('power'),
  ending('temperature temp'),
  ending('contact door window occupancy motion presence leak smoke gas alarm lock position current_pos'),
  ending('co2 pm25 moisture level distance weight flow'),
  ending('humidity hum'),
  ending('energy wind_speed rain setpoint'),
  ending('pressure illuminance brightness tvoc voc pm10'),
  undefined,
];
/** Details are main metrics only if a device has nothing else. Tested first, as `apparent_power` is not `power`. */
const DETAIL = ending(
  'voltage volts? current frequency (?:apparent|reactive|tx|transmit)_?power factor dew_point raw period today yesterday ' +
    'colou?r_(?:temp|temperature|x|y) tamper child_lock margin calibration bat(?:_v|t)? node_control_.+',
);
const [DETAIL_RANK, DIAGNOSTIC_RANK] = [RANKS.length, 2 * RANKS.length];

/** A device's metrics, most important first. The order does not depend on the payload's. */
export function orderMetrics(row: Metrics): OrderedMetric[] {
  const { values, roles = {} } = row;
  const defaults = rolesOf(values);
  const ranked = Object.entries(values).map(([metric, value]) => {
    const role = [roles, defaults].find((each) => Object.hasOwn(each, metric))?.[metric];
    const isOutput = (typeof value === 'boolean' || value === null) && OUTPUT.test(metric);
    const isState = isOutput || typeof value === 'boolean' || role === 'state';
    const kind: MetricKind =
      role === 'event'
        ? role
        : typeof value === 'string'
          ? 'text'
          : isState
            ? 'state'
            : role === 'counter'
              ? 'counter'
              : 'gauge';
    // A text named `state` is a cover's or a lock's.
    const isFirst = isOutput || (kind === 'text' && metric === 'state');
    const isDiagnostic = role === 'diagnostic' || (metric === 'voltage' && Object.hasOwn(values, 'battery'));
    return {
      metric,
      kind,
      rank: isDiagnostic ? DIAGNOSTIC_RANK + rankOf(metric, kind) : isFirst ? -1 : rankOf(metric, kind),
    };
  });
  // Shorter names first, so that a total precedes its phases, and `relay_2` precedes `relay_10`.
  ranked.sort((a, b) => a.rank - b.rank || a.metric.length - b.metric.length || (a.metric < b.metric ? -1 : 1));
  const firstRank = ranked.find(({ kind }) => kind !== 'event')?.rank ?? 0;
  const mainRankEnd = [DETAIL_RANK, DIAGNOSTIC_RANK].find((end) => firstRank < end) ?? Number.POSITIVE_INFINITY;
  const mainCount = MAIN_MAX + Math.max(0, ranked.filter(({ rank }) => rank < 0).length - 1);
  return ranked.map(({ metric, kind, rank }, index) => ({
    metric,
    kind,
    group:
      index < mainCount && kind !== 'event' && rank < mainRankEnd
        ? 'main'
        : rank >= DIAGNOSTIC_RANK
          ? 'diagnostic'
          : 'other',
    isDiagnostic: rank >= DIAGNOSTIC_RANK,
  }));
}

/** The metric whose trend stands for the device: its first main gauge, or else its first main counter. */
export function trendMetricOf(row: Metrics): OrderedMetric | undefined {
  const main = orderMetrics(row).filter(({ group }) => group === 'main');
  return main.find(({ kind }) => kind === 'gauge') ?? main.find(({ kind }) => kind === 'counter');
}

export function mainCountersOf(row: Metrics): string[] {
  return orderMetrics(row).flatMap(({ metric, kind, group }) => (kind === 'counter' && group === 'main' ? metric : []));
}

/** A metric's name in snake case, without its channel number. */
export function nameWords(metric: string): string {
  return metric
    .replace(/[_.]\d+$/, '')
    .replace(/(?<=[a-z])(?=[A-Z])|[^\p{L}\d]/gu, '_')
    .toLowerCase();
}

/** Cached, since the console orders the metrics of every row at each update. */
const namedRanks = new Cache<string, number>(4_096);

function rankOf(metric: string, kind: MetricKind): number {
  let rank = namedRanks.get(metric);
  if (rank === undefined) {
    const words = nameWords(metric);
    rank = DETAIL.test(words) ? DETAIL_RANK : RANKS.findIndex((pattern) => pattern?.test(words) ?? true);
    namedRanks.set(metric, rank);
  }
  if (kind === 'event') return DIAGNOSTIC_RANK - 1;
  return kind === 'text' && RANKS[rank] === undefined ? DETAIL_RANK : rank;
}

/**
 * Chooses how to chart each metric that has an entry in `kinds`: a `measurement` as a gauge, and any other kind as a counter. Measurements
 * with the role `diagnostic` are omitted, so that they keep that role.
 */
export function chartRolesOf(
  kinds: Record<string, NumberKind | undefined> = {},
  roles: Readonly<Record<string, string>> = {},
): Record<string, 'counter' | 'gauge'> {
  const stated = Object.entries(kinds).filter(
    ([metric, kind]) =>
      kind && roles[metric] !== 'event' && !(kind === 'measurement' && roles[metric] === 'diagnostic'),
  );
  return Object.fromEntries(stated.map(([metric, kind]) => [metric, kind === 'measurement' ? 'gauge' : 'counter']));
}
