import { HISTORY_PREFIX } from '../../../core/inputs/index.ts';
import { CLOCK } from './device-clocks.ts';

/* Layout of a device's document in the CRDT state. Each field of a document (a "leaf") is a last-writer-wins register. */

/** Documents by `site/device`. */
export const DEVICES = 'device';

export const META_LEAF = '=meta';
export const AVAILABILITY_LEAF = '=availability';
/** The receive time of the last reading, in epoch ms. */
export const SEEN_LEAF = '=seen';
/** How often the device's metrics arrive; see freshness.ts. */
export const FRESHNESS_LEAF = '=fresh';
/** True while the device's values arrive late, so that their receive times do not show which readings are older. */
export const DELAYED_LEAF = '=delayed';
/** What alert rules have seen of the device; see gateway/features/alerts/no-data/reporting-log.ts. */
export const REPORTING_LEAF = '=reporting';
export const INPUT_LEAF = '=input';
/** Where the device takes switch commands. */
export const ADDRESS_LEAF = '=address';
/** A `CommandRoute`, as JSON. */
export const ROUTE_LEAF = '=route';
/** The account against whose quotas the device and its metric names count, if it is not the device's own account. */
export const ACCOUNT_LEAF = '=account';
export const ISSUES_LEAF = '=issues';
/** Maps each of the device's sensors to its assigned field name; see core/inputs/names.ts. */
export const NAMES_LEAF = '=names';
/** What decoders keep under the name that a device publishes with. These leaves do not make it a device, and stay after a rename. */
export const DECODER_LEAVES: readonly string[] = [NAMES_LEAF, `=${CLOCK}`, `=${HISTORY_PREFIX}${CLOCK}`];
export const UNIT_PREFIX = '=u.';
/** The unit that a known metric was sent in, before its conversion. */
export const SENT_UNIT_PREFIX = '=su.';
/** Set for a metric whose values did not fit another's in the guessed units. */
export const MISFIT_PREFIX = '=misfit.';
/** The topic of the input rule that reads the device. */
export const RULE_LEAF = '=rule';
export const LABEL_PREFIX = '=l.';
export const STATES_PREFIX = '=st.';
export const ROLE_PREFIX = '=r.';
/** `boolean` or `string`: the type that a metric had when it became unavailable. Absent for a number. */
export const TYPE_PREFIX = '=t.';
/** A metric's latest value before calibration and the range check. */
export const RAW_PREFIX = '=raw.';
/** Whether a battery metric is a percentage or a voltage, as a BatteryScale. */
export const BATTERY_PREFIX = '=bat.';
/** Whether a watched metric's probe has failed, and how long its value has stayed the same, as a ProbeState. */
export const PROBE_PREFIX = '=probe.';
/** The count of a metric's values outside its valid range, as a CountedIssue. */
export const OUT_OF_RANGE_PREFIX = '=out.';

const METRIC_PREFIX = '=m.';
const names = new Map<string, string>();
const NAMES_MAX = 4_096;

export function metricLeaf(metric: string): string {
  const known = names.get(metric);
  if (known !== undefined) return known;
  const leaf = METRIC_PREFIX + metric;
  if (names.size < NAMES_MAX) names.set(metric, leaf);
  return leaf;
}

export function metricOf(leaf: string): string | undefined {
  return leaf.startsWith(METRIC_PREFIX) ? leaf.slice(METRIC_PREFIX.length) : undefined;
}
