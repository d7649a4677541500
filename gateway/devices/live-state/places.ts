/*
 * Where things lie in the shared state. A device's document has its description, whether it is online, when it was heard last, and its
 * newest values, each a last-writer register of its own.
 */

/** Documents by `site/device`. */
export const DEVICES = 'device';

export const META_LEAF = '=meta';
export const AVAILABILITY_LEAF = '=availability';
/** When its last reading came, in ms since 1970. */
export const SEEN_LEAF = '=seen';
export const INPUT_LEAF = '=input';
export const ISSUES_LEAF = '=issues';
/** Which sensor has which field; see core/inputs/names.ts. */
export const NAMES_LEAF = '=names';
export const UNIT_PREFIX = '=u.';
export const LABEL_PREFIX = '=l.';
export const ROLE_PREFIX = '=r.';

const METRIC_PREFIX = '=m.';
const names = new Map<string, string>();
const NAMES_MAX = 4_096;

/** The leaf of a metric's newest value. */
export function metricLeaf(metric: string): string {
  const known = names.get(metric);
  if (known !== undefined) return known;
  const leaf = METRIC_PREFIX + metric;
  if (names.size < NAMES_MAX) names.set(metric, leaf);
  return leaf;
}

/** The metric whose newest value lies at a leaf. */
export function metricOf(leaf: string): string | undefined {
  return leaf.startsWith(METRIC_PREFIX) ? leaf.slice(METRIC_PREFIX.length) : undefined;
}
