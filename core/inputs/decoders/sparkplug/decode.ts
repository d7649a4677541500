import { LatticeError } from '../../../base/errors/index.ts';
import { metricOf, spend } from '../../../protocol/index.ts';
import { joinLevels, type RoutedMessage } from '../../decoder.ts';
import { type Field, type Report, reportOf } from '../../fields.ts';
import { type Metric, metricValue, parseSparkplug } from './payload.ts';

/* https://sparkplug.eclipse.org/specification/. Only birth messages have the name, type and unit that belong to an alias. */

/** A metric as a birth message defines it. An absent alias or unit is an empty string. */
type Definition = [name: string, alias: string, datatype: number, unit: string];

interface Birth {
  definitions: Definition[];
  /** When an alias last changed its meaning. Data received earlier and replayed after a failover must not use these definitions. */
  sinceMs: number;
}

interface Session {
  /** The birth/death sequence number, which pairs a node's death message with its birth message. */
  bdSeq: string;
  devices: string[];
}

type NamedMetric = Metric & { name: string };

const CONTROL = /^(bdSeq$|(Node|Device) Control\/)/;
const TEMPLATE_DEPTH_MAX = 8;
/**
 * Caches two lookup tables for the metrics that a Sparkplug birth message defines: definitions by name, and names by alias. Without the
 * cache, every small data message would have to go through the whole list.
 */
const indexes = new WeakMap<Definition[], [Map<string, Definition>, Map<string | undefined, string>]>();

export function decodeSparkplug(message: RoutedMessage): Report[] {
  const { key, path, captures, payload, receivedMs, arrivedMs = receivedMs, declared } = message;
  const { group = '', device: child } = captures;
  const device = joinLevels(child === undefined ? [group, key] : [group, key, child]);
  const { timestamp, metrics, body } = parseSparkplug('Payload', payload);
  if (body?.length) throw new LatticeError('READING_SCHEMA', 'Compressed Sparkplug payloads are not supported.');
  const availability = path === 'DATA' ? [] : trackSession(message, device, metrics);
  if (path === 'DEATH') return availability;
  // Fall back to a later birth message, so that data that was rejected before the first birth can be replayed.
  const birth = declared.get<Birth>(`birth/${device}`) ?? declared.latest<Birth>(`birth/${device}`);
  const known = birth !== undefined && arrivedMs >= birth.sinceMs ? birth.definitions : [];
  const definitions = path === 'BIRTH' ? declareBirth(message, device, expand(metrics, new Map())) : known;
  const byName = indexes.get(definitions)?.[0] ?? new Map(definitions.map((each) => [each[0], each]));
  const aliases = indexes.get(definitions)?.[1] ?? aliasesOf(definitions);
  indexes.set(definitions, [byName, aliases]);
  const stored = expand(metrics, aliases).filter((one) => !one.isTransient && !CONTROL.test(one.name));
  const byTime = Map.groupBy(stored, (metric) => metric.timestamp ?? timestamp);
  return [...availability, ...[...byTime].flatMap(([time, some]) => readingReport({ device, time }, some, byName))];
}

function aliasesOf(definitions: readonly Definition[]): Map<string | undefined, string> {
  return new Map(definitions.filter(([, alias]) => alias !== '').map(([name, alias]) => [alias, name]));
}

/** Resolves aliases, and lists the members of template instances after each instance. */
function expand(
  metrics: Metric[],
  aliases: Map<string | undefined, string>,
  parents: NamedMetric[] = [],
): NamedMetric[] {
  if (parents.length > TEMPLATE_DEPTH_MAX) {
    throw new LatticeError('READING_TOO_LARGE', `Templates are nested more than ${TEMPLATE_DEPTH_MAX} deep.`);
  }
  const parent = parents.at(-1);
  return metrics.flatMap((metric) => {
    const name = metric.name ? (parent ? `${parent.name}/` : '') + metric.name : aliases.get(metric.alias);
    if (name === undefined) {
      const remedy = 'Restart the edge node or request a rebirth, then replay this message.';
      throw new LatticeError('READING_SCHEMA', `No birth message defines Sparkplug alias ${metric.alias}. ${remedy}`);
    }
    spend(name.length / 2, 'metric names');
    const named = { ...(parent?.timestamp && { timestamp: parent.timestamp }), ...metric, name };
    if (metric.template === undefined) return [named];
    const template = parseSparkplug('Template', metric.template);
    return template.isDefinition ? [] : [named, ...expand(template.metrics, aliases, [...parents, named])];
  });
}

function declareBirth(message: RoutedMessage, device: string, metrics: NamedMetric[]): Definition[] {
  const { declared, receivedMs, arrivedMs = receivedMs } = message;
  const definitions = metrics.map((one): Definition => [one.name, one.alias ?? '', one.datatype ?? 0, unitOf(one)]);
  const before = declared.get<Birth>(`birth/${device}`) ?? { definitions, sinceMs: 0 };
  if (arrivedMs < before.sinceMs) return definitions;
  const aliases = aliasesOf(definitions);
  const hasChanged = [...aliasesOf(before.definitions)].some(([alias, name]) => aliases.get(alias) !== name);
  // Delete the old birth first, so that its aliases are gone even if the new one exceeds a size limit.
  if (hasChanged) declared.set(`birth/${device}`, undefined);
  declared.set(`birth/${device}`, { definitions, sinceMs: hasChanged ? arrivedMs : before.sinceMs });
  return definitions;
}

function unitOf({ properties }: Metric): string {
  return properties?.values[properties.keys.indexOf('engUnit')]?.text ?? '';
}

function readingReport(report: Report, metrics: NamedMetric[], definitions: Map<string, Definition>): Report[] {
  const fields: Field[] = [];
  const issues: { field: string; reason: string }[] = [];
  for (const metric of metrics) {
    if (metric.template !== undefined) continue;
    const { name: source } = metric;
    const [, , datatype = 0, declaredUnit] = definitions.get(source) ?? [];
    const result = metricValue(metric, metric.datatype || datatype);
    const unit = unitOf(metric) || declaredUnit || undefined;
    if ('reason' in result) issues.push({ field: source, ...result });
    else fields.push({ source, name: unit && quantityName(source, definitions), unit, ...result });
  }
  return reportOf({ ...report, issues }, fields);
}

/** Lower-cases the last level if that gives a known quantity: `Tank/Temperature` becomes `Tank/temperature`. */
function quantityName(source: string, definitions: Map<string, Definition>): string | undefined {
  const at = source.lastIndexOf('/') + 1;
  const name = source.slice(0, at) + source.charAt(at).toLowerCase() + source.slice(at + 1);
  return metricOf(name) === undefined || definitions.has(name) ? undefined : name;
}

/** Reports availability for births and deaths. A node's death also covers its devices; an earlier connection's late will is ignored. */
function trackSession({ path, captures, declared }: RoutedMessage, device: string, metrics: Metric[]): Report[] {
  const name = `session/${captures['group']}`;
  const session = declared.get<Session>(name) ?? { bdSeq: '', devices: [] };
  const isNode = captures['device'] === undefined;
  const counter = metrics.find((metric) => metric.name === 'bdSeq');
  const bdSeq = String(counter?.long ?? counter?.int ?? '');
  if (path === 'BIRTH') {
    const devices = session.devices.includes(device) ? session.devices : [...session.devices, device];
    declared.set(name, { bdSeq: isNode ? bdSeq : session.bdSeq, devices });
    return [{ device, availability: 'online' }];
  }
  if (isNode && bdSeq !== '' && session.bdSeq !== '' && bdSeq !== session.bdSeq) return [];
  const dead = new Set([device, ...(isNode ? session.devices : [])]);
  return Array.from(dead, (each) => ({ device: each, availability: 'offline' }));
}
