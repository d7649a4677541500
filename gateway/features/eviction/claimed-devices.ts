import { deviceKey, METRICS, matchesPattern } from '../../../core/protocol/index.ts';
import type { Coordinator } from '../../cluster/coordination/index.ts';
import { SHADOWS } from '../../devices/shadows/index.ts';
import type { Needs } from '../../wiring/index.ts';

/*
 * A device is claimed, and so protected from eviction, if its name occurs anywhere in the site's records. A plain text search may protect a
 * device by accident, but covers the records of every feature.
 */

/** Lattice's keys, except for the alert history and the audit log. '0' follows '/' in ASCII. */
const RANGES = [
  ['lattice/', 'lattice/alerts/v1/events/'],
  ['lattice/alerts/v1/events0', 'lattice/ledger/'],
  ['lattice/ledger0', 'lattice0'],
] as const;
/** Two ways to find device names in a record's text: as a whole name or pattern, and as a name inside an expression. */
const WORDS = [/[\w.*-]+/g, /\w+(?:[.-]+\w+)*/g];
const PAGE_KEYS = 200;
/** A pattern or metric that matches more candidates than this, as `radio.*` may, is too broad to protect them from eviction. */
const PATTERN_MATCHES_MAX = 100;

type Given = Needs<'authenticator' | 'fleet' | 'readings' | 'state'>;

/**
 * The `devices` that must not be evicted because the site's records, such as rules, accounts, settings or open alerts, refer to them.
 * Rejects if the KV store has no quorum.
 */
export async function claimedAmong(site: Given, group: Coordinator, devices: readonly string[]): Promise<Set<string>> {
  const { config, state, authenticator, fleet, readings } = site;
  const words = new Set<string>();
  const read = (text: string): void => {
    for (const word of WORDS) for (const [found] of text.matchAll(word)) words.add(found);
  };
  for (const [first, to] of RANGES) {
    for (let from: string | undefined = first; from !== undefined;) {
      const page: Awaited<ReturnType<Coordinator['range']>> = await group.range({ from, to }, { limit: PAGE_KEYS });
      for (const { key, value } of page.keyValues) read(`${key} ${value}`);
      from = page.hasMore ? `${page.keyValues.at(-1)?.key}\0` : undefined;
    }
  }
  const { records, users, lockOuts } = authenticator.directory;
  const accounts = [...records].filter(([, { isRemoved }]) => !isRemoved);
  const rules = [config.inputs, readings.intake.addedRules];
  read(JSON.stringify([accounts, [...users], [...lockOuts], rules, fleet.names.renamed]));
  for (const key of state.settings.keys()) read(key);
  for (const { formula } of state.settings.formulaVersions(config.site)) read(formula);
  const isNamed = (device: string): boolean =>
    words.has(device) ||
    fleet.names.isRenamed(device) ||
    state.shared.state.doc(SHADOWS, deviceKey(config.site, device)) !== undefined;
  // Also protects devices with a non-standard metric that a record mentions. A leak sensor or a doorbell may be silent for years, and a
  // rule may select it by that metric without naming the device.
  const byMetric = new Map<string, string[]>();
  for (const device of devices)
    for (const metric of state.budget.metricsOf(deviceKey(config.site, device)))
      if (words.has(metric) && !Object.hasOwn(METRICS, metric)) byMetric.getOrInsert(metric, []).push(device);
  const matched = [...words]
    .filter((word) => word.includes('*') && /\w/.test(word))
    .map((pattern) => devices.filter((device) => matchesPattern(pattern, device)))
    .concat([...byMetric.values()])
    .filter((matches) => matches.length <= PATTERN_MATCHES_MAX);
  return new Set([...devices.filter(isNamed), ...matched.flat()]);
}
