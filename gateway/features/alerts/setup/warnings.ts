import { duration, oneLine } from '../../../../core/base/command/output.ts';
import { selectionText } from '../../../../core/protocol/alerts/alert-selection.ts';
import { isSameText, storedName } from '../../../../core/protocol/index.ts';
import { numberIn } from '../../../../core/protocol/units/attributes.ts';
import type { Detector } from '../../../analytics/anomalies/index.ts';
import type { DeviceEntry } from '../../../devices/registry/index.ts';
import { limitUnitOf } from '../../../devices/registry/quantity.ts';
import { fieldsRead, namesIn } from '../core/coverage.ts';
import {
  conditionFor,
  type FactSource,
  gaugeOf,
  hasWildcard,
  hysteresisOf,
  hysteresisWarnings,
  type Input,
  isAboutDevices,
  isAboutSites,
  isBatteryLow,
  isInVolts,
  isLithiumIon,
  isSelected,
  nodeLevels,
  quantityOf,
  type Rule,
  readsField,
  type SiteView,
  samplesIn,
  selectorText,
  selects,
  type Threshold,
  verdictOf,
} from '../core/index.ts';
import { converterFor } from '../core/own-limits.ts';

const NAMED_MAX = { names: 8, missed: 50 };
/** Warnings are computed from at most this many devices with the same fields and rules, since more would only repeat the findings. */
export const ALIKE_MAX = 1_000;

export interface WarningSources extends Pick<SiteView, 'gateways' | 'reports' | 'sites'>, FactSource {
  devices: { keys(): Iterable<string>; get(device: string): DeviceEntry | undefined };
  detector: Pick<Detector, 'monitors'> | undefined;
  hasScopedContact?: boolean;
}

export interface RuleCheck {
  warnings: string[];
  isUnmatched?: boolean;
}

export function checkRule(rule: Rule, sources: WarningSources): RuleCheck {
  const { devices } = sources;
  const warnings = warningsOf(rule, sources);
  if (warnings.length === 0 || !isAboutDevices(rule.condition)) return { warnings };
  const entries = [...namesIn(rule), ...devices.keys()].flatMap((name) => devices.get(name) ?? []);
  const isRead = (entry: DeviceEntry): boolean =>
    fieldsRead(rule, entry, isSelected(rule.selector, entry.device, sources), () => true).length > 0;
  return { warnings, isUnmatched: !entries.some(isRead) };
}

/** Why a rule cannot fire as its author expects. */
function warningsOf(rule: Rule, sources: WarningSources): string[] {
  const { condition } = rule;
  const unscoped =
    rule.notifiesScopes && !sources.hasScopedContact
      ? ['Nobody is responsible for a device yet: no user has both a scope and a contact.']
      : [];
  const hysteresis = condition.kind === 'threshold' ? hysteresisWarnings(condition, hysteresisOf(rule)) : [];
  if (isAboutDevices(condition)) return [...unscoped, ...hysteresis, ...deviceWarnings(rule, sources)];
  if (condition.kind === 'automation fault') return [];
  if (isAboutSites(rule.when)) {
    const limits = [...(sources.sites?.() ?? [])].flatMap(([name, { limitMs }]) =>
      selects(rule.selector, name) ? limitMs : [],
    );
    if (limits.length === 0) return [...unscoped, 'No connected site matches. See `lattice hub sites`.'];
    const limitMs = Math.max(...limits);
    if (rule.forMs >= limitMs || condition.kind === 'site alert') return unscoped;
    return [...unscoped, `An idle site calls rarely, so this rule fires only after ${duration(limitMs)}.`];
  }
  const nodes = [...nodeLevels(rule, sources, 0).keys()];
  if (nodes.some((node) => selects(rule.selector, node))) return [];
  return [`No broker or gateway matches ${selectionText(rule.selector)}. Names: ${listed(nodes)}.`];
}

export function deviceWarnings(
  rule: Pick<Rule, 'name' | 'when' | 'selector' | 'condition'>,
  site: Omit<WarningSources, 'gateways'>,
): string[] {
  const { devices, locationOf, detector, reports } = site;
  const { condition, selector } = rule;
  if (condition.kind === 'anomaly' && detector === undefined)
    return ['Anomaly detection is disabled (anomalies.enabled).'];
  const entries = (hasWildcard(selector) ? [...devices.keys()] : selector.devices)
    .filter((name) => isSelected(selector, name, site))
    .flatMap((name) => devices.get(name) ?? []);
  if (entries.length === 0) {
    if (selectorText(selector) === '*') return ['No device has reported yet.'];
    const known =
      selector.locations.length === 0
        ? ''
        : listed([...new Set([...devices.keys()].flatMap((name) => locationOf(name) ?? []))]);
    return [`No device that has reported matches ${selectionText(selector)}.${known && ` Locations: ${known}.`}`];
  }
  if (condition.kind !== 'threshold' && condition.kind !== 'anomaly') return [];
  const inputs: Input[] =
    condition.kind === 'threshold'
      ? condition.inputs
      : condition.metric === undefined
        ? []
        : [{ metric: condition.metric }];
  const lagging = reports
    .flatMap((report) => report.lagging)
    .filter(
      (name) =>
        isSelected(selector, name, site) &&
        (inputs.length === 0 || inputs.some((input) => has(devices.get(name), input))),
    );
  const warnings =
    lagging.length === 0
      ? []
      : [`Readings of ${listed(lagging)} arrive over 5 min old, so alerts may be late; check their clocks.`];
  const lacking = inputs.flatMap((input) => {
    const sources = input.device === undefined ? entries : [devices.get(input.device) ?? []].flat();
    if (sources.some((entry) => has(entry, input))) return [];
    const start = input.metric.slice(0, 3).toLowerCase();
    const similar = reportedBy(sources).filter((name) => name.toLowerCase().includes(start));
    const hint = listed(similar.length > 0 ? similar : reportedBy(sources));
    const subject = input.device === undefined ? 'No matching device reports' : `${input.device} does not report`;
    const what = isBatteryLow(input) ? 'a battery' : `${input.isQuantity ? 'any ' : ''}${input.metric}`;
    return `${subject} ${what}.${hint && ` They report: ${hint}.`}`;
  });
  if (condition.kind === 'anomaly') {
    const { metric } = condition;
    if (
      lacking.length === 0 &&
      !(metric === undefined ? reportedBy(entries) : [metric]).some((name) => detector?.monitors(name))
    )
      warnings.push(`The anomaly detector does not monitor ${metric ?? 'their metrics'}; see anomalies.metrics.`);
    return [...warnings, ...lacking];
  }
  const { until: _, ...when } = condition;
  const isKnown = (test: Threshold['test']): boolean =>
    entries.some(
      (entry) =>
        verdictOf({ ...when, test }, 0, (input) =>
          samplesIn(input.device === undefined ? entry : devices.get(input.device), input),
        ).level !== undefined,
    );
  const names = inputs.map(({ metric }) => metric).join(', ');
  if (
    lacking.length === 0 &&
    !when.attributes &&
    !when.checks.every((check) => check.inputs.some(({ window }) => window) || isKnown(check))
  )
    warnings.push(`The latest values of ${names} are text or unavailable.`);
  for (const { limit, inputs: read } of when.checks) {
    if (typeof limit === 'string' && entries.some(({ metrics }) => typeof metrics[read[0]!.metric] === 'boolean'))
      warnings.push(`${read[0]?.metric} is true or false, and never equals ${limit}.`);
  }
  if (
    inputs.length > 1 &&
    lacking.length === 0 &&
    !entries.some((entry) => inputs.every((input) => input.device !== undefined || has(entry, input))) &&
    'join' in condition.test &&
    condition.test.join === 'and'
  )
    warnings.push(`No device reports all of ${names}. Write METRIC@DEVICE for another device's metric.`);
  return [
    ...warnings,
    ...lacking,
    ...unsetWarnings(condition, entries, site),
    ...missedFields(rule, condition, entries),
    ...batteryWarnings(condition, entries),
  ];
}

/** Warns of the devices that have the rule's metrics, but no number in an attribute that it reads. */
function unsetWarnings(condition: Threshold, entries: readonly DeviceEntry[], source: FactSource): string[] {
  const unset = entries.filter(
    (entry) =>
      !conditionFor(condition, entry.device, source) &&
      condition.inputs.some((each) => each.device || has(entry, each)),
  );
  const causeOf = ({ device }: DeviceEntry): string => {
    const { attributes = {} } = source.factsOf(device);
    const convert = converterFor(condition, device, source);
    const key = condition.attributes?.find((each) => !Number.isFinite(numberIn(attributes, each, convert)));
    if (key === undefined) return 'the attributes give no limit';
    return `the attribute ${key} is ${Object.hasOwn(attributes, key) ? 'not a limit such as -15.5 or 41 °F' : 'not set'}`;
  };
  return Array.from(
    Map.groupBy(unset, causeOf),
    ([cause, all]) => `The rule does not watch ${listed(all.map(({ device }) => device))}: ${cause}.`,
  );
}

/** Warns of the batteries that `any battery` cannot read, or for which `battery low` has to guess which voltage is low. */
function batteryWarnings({ inputs }: Threshold, entries: readonly DeviceEntry[]): string[] {
  const input = inputs.find(({ metric, isQuantity, device }) => isQuantity && !device && metric.startsWith('battery'));
  if (input === undefined) return [];
  const isDoubtful = (entry: DeviceEntry): boolean =>
    Object.entries(entry.metrics).some(([field, value]) => {
      const kind = isInVolts(field, value, entry) ? 'voltage' : gaugeOf(field, entry)?.kind;
      if (kind === undefined || value === null) return false;
      return (
        samplesIn(entry, input).length === 0 ||
        (kind === 'voltage' && isBatteryLow(input) && !isLithiumIon(field, entry))
      );
    });
  const names = listed(entries.filter(isDoubtful).map(({ device }) => device));
  if (names === '') return [];
  return isBatteryLow(input)
    ? [
        `The type of battery in ${names} is a guess: low is 1.2 V, 2.5 V or 11.8 V. Label a lithium-ion cell's field "Li-ion battery"; for another type, add a rule on its voltage.`,
      ]
    : [`The rule does not watch ${names}, whose battery is a flag, a level or a voltage. Use \`battery low\`.`];
}

/** Warns of the fields that measure the same quantity as one of the rule's metrics, but that the rule does not read. */
function missedFields(
  { name, when }: Pick<Rule, 'name' | 'when'>,
  { inputs, isSimple }: Threshold,
  entries: readonly DeviceEntry[],
): string[] {
  const local = inputs.filter(({ device }) => device === undefined);
  const isRead = (field: string, quantity: string): boolean =>
    local.some((input) => isSameText(input.metric, input.isQuantity ? quantity : field));
  const byQuantity = Map.groupBy(local, ({ metric, isQuantity }) =>
    isQuantity ? undefined : quantityOf(metric)?.name,
  );
  return [...byQuantity].flatMap(([quantity, [input]]) => {
    if (quantity === undefined) return [];
    const missed = entries.flatMap((entry) => {
      const fields = fieldsOf(entry, quantity).filter((field) => !isRead(field, quantity));
      return fields.length === 0 ? [] : `${entry.device} (${listed(fields)})`;
    });
    if (missed.length === 0) return [];
    const more =
      missed.length > NAMED_MAX.missed
        ? ` and ${missed.length < ALIKE_MAX ? '' : 'at least '}${missed.length - NAMED_MAX.missed} more devices`
        : '';
    // A limit on `temp_f` is in °F, but one on `any temperature` is in °C.
    const [unit, usual] = [input!.metric, `any ${quantity}`].map((metric) => limitUnitOf(metric));
    const suffix = unit !== usual && /[<>=]\s*-?[\d.]+$/.test(when) ? ` ${unit}` : '';
    const fix = isSimple
      ? `run: lattice alert edit ${name} --when 'any ${quantity} ${/[<>=!][^<>]*$/.exec(when.replaceAll("'", '"'))?.[0]}${suffix}'`
      : `write \`any ${quantity}\` for ${input?.metric}.`;
    return `The rule does not watch ${missed.slice(0, NAMED_MAX.missed).join(', ')}${more}. To watch every ${quantity}, ${fix}`;
  });
}

function fieldsOf(entry: DeviceEntry, quantity: string): string[] {
  const { metrics } = entry;
  return Object.keys(metrics).filter(
    (field) =>
      (metrics[field] === null || typeof metrics[field] === 'number') && quantityOf(field, entry)?.name === quantity,
  );
}

function has(entry: DeviceEntry | undefined, input: Input): boolean {
  const { metric, isQuantity } = input;
  if (isBatteryLow(input)) return Object.keys(entry?.metrics ?? {}).some((field) => readsField(input, field, entry));
  return (
    entry !== undefined &&
    (isQuantity ? fieldsOf(entry, metric).length > 0 : Object.hasOwn(entry.metrics, storedName(metric, entry.metrics)))
  );
}

function reportedBy(entries: readonly DeviceEntry[]): string[] {
  return [...new Set(entries.flatMap(({ metrics }) => Object.keys(metrics)))].sort();
}

function listed(names: readonly string[]): string {
  const shown = names.slice(0, NAMED_MAX.names).map((name) => oneLine(name, 64));
  return `${shown.join(', ')}${names.length > NAMED_MAX.names ? ', …' : ''}`;
}
