import { asBuffer } from '../base/bytes/index.ts';
import { LatticeError } from '../base/errors/index.ts';
import {
  assertPayloadSize,
  converterOf,
  type FieldIssue,
  foldNamedValues,
  fromCollectd,
  fromStation,
  isHeaderKey,
  isHumidity,
  isListed,
  isObject,
  isProbeMarker,
  isStationUpload,
  isValueKey,
  keyedById,
  limitHumidity,
  mergeIssues,
  metricOf,
  PAYLOAD_LIMITS,
  parsePairs,
  parsePayload,
  parseTimedValues,
  parseTimestamp,
  parseValue,
  readStatedUnits,
  rescalesMarker,
  senmlSamples,
  spend,
  splitSamples,
  storedName,
  timeKeysOf,
} from '../protocol/index.ts';
import { isThousandfold } from '../protocol/units/assumed.ts';
import { unpack } from './codec/unpack.ts';
import { BINARY_FORMATS, type InputRule } from './config.ts';
import type { Access } from './declarations.ts';
import { asObject, asText, type RoutedMessage } from './decoder.ts';
import { readingsOf } from './decoders/lorawan/measurements.ts';
import { type Field, leavesOf, type Report, reportOf } from './fields.ts';
import { parseLines, parseSeriesKey } from './line-protocol/index.ts';
import { fillTemplate, placeholdersOf, wildcardLevels } from './pattern.ts';
import { unmatchedOptions } from './unmatched.ts';

/** The fields of one instant, before the rule's options apply. A bare value has an empty source. */
interface Row {
  /** Replaces the rule's device. */
  device?: string | undefined;
  time: unknown;
  isTimeRelative?: boolean;
  isListed?: boolean;
  fields: Field[];
  /** The measurement and tags of a line in InfluxDB line protocol. */
  tags?: [string, string][];
  issues: FieldIssue[];
}

type FieldsOf = (name: { device: string }) => string[];

/** The captures that `input add` puts in place of each `+`, and the one by which a user marks a gateway. */
const WILDCARD_CAPTURE = /\{(?:level\d+|gateway)\}/g;
/** A gateway's name, or an id such as a MAC address. */
const GATEWAY = /gateway|bridge|receiver|(?<![a-z])(?:gw|hub|rx)|^!|[\da-f]{6}|(?:[\da-f]{2}[:-]){5}/i;
const CHANNEL = /^(?:l|ch|channel|phase|probe|port|relay|input|zone)[_:-]?(?:\d\d?|[a-d])$/i;

export function decodeByRule(rule: InputRule, message: RoutedMessage, access: Access, fieldsOf?: FieldsOf): Report[] {
  const rows = rowsOf(rule, message, fieldsOf);
  if (rows.length > PAYLOAD_LIMITS.readingsMax) {
    throw new LatticeError('READING_TOO_LARGE', `The message has more than ${PAYLOAD_LIMITS.readingsMax} readings.`);
  }
  const names = new Set<string>();
  const reports = rows.flatMap((row) => applyRule(rule, row, message, names, fieldsOf));
  const issues = unmatchedOptions(rule, [...names], reports.length > 0, access);
  const last = issues.at(-1);
  if (last === undefined) return reports;
  if (reports[0] === undefined) throw new LatticeError('READING_SCHEMA', `${last.field} ${last.reason}.`);
  return reports.with(0, { ...reports[0], issues: [...issues, ...(reports[0].issues ?? [])] });
}

function rowsOf(rule: InputRule, message: RoutedMessage, fieldsOf?: FieldsOf): Row[] {
  const { payload } = message;
  if (rule.format === 'line-protocol') return lineRows(payload);
  if (BINARY_FORMATS.includes(rule.format)) return unpackedRows(rule, message, fieldsOf);
  const issues: FieldIssue[] = [];
  const parsed = parsePayload(payload, issues);
  const json = (rule.format === 'json' && typeof parsed === 'string' && parsePairs(parsed)) || parsed;
  if (rule.format === 'senml') return senmlRows(json, message, issues);
  const { time, values } = parseTimedValues(json) ?? {};
  if (values) return [{ time, fields: leavesOf(values.length === 1 ? values[0] : values), issues }];
  if (rule.format === 'value') return [{ time: undefined, fields: leavesOf(json), issues }];
  if (typeof parseValue(json) === 'string') {
    throw new LatticeError(
      'READING_NOT_JSON',
      `The rule for ${rule.topic} expects JSON; text needs \`--format value\`.`,
    );
  }
  return jsonRows(rule, json, message, issues, fieldsOf);
}

function senmlRows(json: unknown, { key, receivedMs }: RoutedMessage, issues: FieldIssue[]): Row[] {
  return senmlSamples(json, receivedMs, key).map((sample) => ({
    time: sample.time,
    isTimeRelative: sample.isRelative,
    fields: leavesOf(sample.values).map((field) => ({ ...field, unit: own(sample.units, field.source) })),
    issues: [...issues.splice(0), ...sample.issues],
  }));
}

export function isSenml(json: unknown): boolean {
  return Array.isArray(json) && json.some((each) => isObject(each) && ('n' in each || 'bn' in each) && 'v' in each);
}

function unpackedRows(rule: InputRule, message: RoutedMessage, fieldsOf?: FieldsOf): Row[] {
  return unpack(rule, message).flatMap((result) => {
    const { data, device, time, issues } = result;
    if (isSenml(data)) return senmlRows(data, message, issues).map((row) => ({ ...row, device }));
    // A codec's fields get the same names as in a network server's uplink.
    if (rule.codec && rule.time === undefined) {
      const names = (): string[] =>
        message.namesInUse?.(device ?? fillTemplate(rule.device, (name) => message.captures[name] ?? name)) ?? [];
      const rows = readingsOf(result, message.receivedMs, names);
      return (rows.length > 0 ? rows : [{ time, fields: [] }]).map(({ time, fields }): Row => {
        const isOnly = ({ name }: Field): boolean =>
          fields.filter((each) => (each.name ?? each.source) === name).length === 1;
        spend(fields.length ** 2 / 8, 'field names');
        const named = fields.map((field) => ({ ...field, source: (isOnly(field) && field.name) || field.source }));
        return { device, time, fields: named, issues: issues.splice(0) };
      });
    }
    return jsonRows(rule, data, message, issues, fieldsOf).map((row) => {
      // Protobuf's strings and enums are text, even `ON` and `OFF`.
      const isText = ({ value }: Field): true | undefined =>
        (rule.proto !== undefined && typeof value === 'string') || undefined;
      const fields = row.fields.map((field) => ({
        ...field,
        isText: isText(field),
        unit: result.units.get(field.source) ?? field.unit,
      }));
      return { ...row, device, time: row.time ?? time, fields };
    });
  });
}

function jsonRows(
  rule: InputRule,
  json: unknown,
  { key, receivedMs, captures }: RoutedMessage,
  issues: FieldIssue[],
  fieldsOf?: FieldsOf,
): Row[] {
  const placeholders = placeholdersOf(rule.device + (rule.metric ?? '')).filter((name) => !(name in captures));
  const rowKeys = placeholders.concat(rule.time ?? []);
  const isLiteral = readsLiterally(rule);
  const list: unknown[] | undefined = Array.isArray(json) && json.some(isObject) ? json : undefined;
  // Merge `{name, value}` items into objects, unless the rule reads the device, metric or time from fields that merging would
  // move.
  const isFolded = list !== undefined && !isLiteral && rowKeys.every(isHeaderKey);
  const lookUp = (name: string): string => captures[name] ?? asText(asObject(json)[name]) ?? name;
  const stored = (): string[] => fieldsOf?.({ device: fillTemplate(rule.device, lookUp) }) ?? [];
  const sent = isStationUpload(json) ? fromStation(json, stored(), optionNames(rule), rowKeys) : json;
  const items = isFolded
    ? foldNamedValues(optionNames(rule).length > 0 ? list : fromCollectd(list, key))
    : (list ?? samplesOf(rule, sent, placeholders, receivedMs, stored, issues));
  // A rule that reads the device or the metric from each entry tells them apart.
  if (list && placeholders.length === 0) issues.push(...mergeIssues(items));
  return items.map((entry) => {
    const item = keyedById(entry, () => [...optionNames(rule), ...rowKeys, ...stored()]);
    const stated = isObject(item) && (!isLiteral || sent !== json) ? readStatedUnits(item) : undefined;
    const leaves = leavesOf(stated?.values ?? item).map((leaf) => ({ ...leaf, unit: stated?.units[leaf.source] }));
    issues.push(...(stated?.issues ?? []));
    const timeKey = rule.time ?? (isObject(item) ? timeKeysOf(item)[0] : undefined);
    const time = leaves.find(({ source }) => source === timeKey);
    // A time in an object, such as `{value}`, has no leaf of its own.
    const whole = time || timeKey === undefined ? undefined : asObject(item)[timeKey];
    const wrapped = parseTimestamp(whole, 'UTC') ? whole : undefined;
    if (rule.time !== undefined && !(time ?? wrapped)) issues.push({ field: rule.time, reason: 'is missing' });
    const isPart = ({ source }: Field) => wrapped !== undefined && isListed(entry) && source.startsWith(`${timeKey}.`);
    const fields = leaves.filter((leaf) => leaf !== time && !isPart(leaf));
    return { time: time ? time.value : wrapped, isListed: isListed(entry), fields, issues: issues.splice(0) };
  });
}

export function optionNames({ pick = [], rename, units, scale, offset }: InputRule): string[] {
  return [...pick, ...Object.keys({ ...rename, ...units, ...scale, ...offset })];
}

/** Splits the lists of samples in a payload, unless the rule sets the time, or addresses something nested and so relies on its shape. */
function samplesOf(
  rule: InputRule,
  json: unknown,
  placeholders: string[],
  receivedMs: number,
  fieldsOf: () => string[],
  issues: FieldIssue[],
): unknown[] {
  if (!isObject(json) || rule.time !== undefined) return [json];
  if ([...optionNames(rule), ...placeholders].some((name) => typeof json[name.split('.')[0] as string] === 'object'))
    return [json];
  const shared = Object.fromEntries(placeholders.map((name) => [name, json[name]]));
  return splitSamples(json, receivedMs, fieldsOf, issues)?.map((sample) => ({ ...shared, ...sample })) ?? [json];
}

/** Whether the rule converts or addresses values itself, so that the payload's own names and units must not apply. */
function readsLiterally({ pick = [], rename, units, scale, offset }: InputRule): boolean {
  const names = [...pick, ...Object.keys({ ...rename, ...units })];
  return Object.keys({ ...scale, ...offset }).length > 0 || names.some((name) => name.split('.').some(isValueKey));
}

function lineRows(payload: Uint8Array): Row[] {
  assertPayloadSize(payload);
  const rows: Row[] = [];
  const issues: FieldIssue[] = [];
  parseLines(asBuffer(payload), {
    line({ key, names, values, stamp }) {
      const series = parseSeriesKey(key);
      if (typeof series === 'string') return series;
      const fields = names.map((source, at) => ({ source, value: values[at] }));
      rows.push({ time: stamp, fields, tags: [['measurement', series.measurement], ...series.tags], issues: [] });
      return undefined;
    },
    malformed: (fault) => issues.push({ field: '(line)', reason: `is invalid: ${fault.slice(-200)}` }),
  });
  if (rows[0] !== undefined) rows[0].issues = issues;
  else if (issues[0] !== undefined) throw new LatticeError('READING_SCHEMA', `The line ${issues[0].reason}.`);
  return rows;
}

/** Converts a row to a report, and adds to `names` every name by which the rule's options can refer to its fields. */
function applyRule(
  rule: InputRule,
  row: Row,
  { topic, captures }: RoutedMessage,
  names: Set<string>,
  fieldsOf?: FieldsOf,
): Report[] {
  const { time, isTimeRelative, fields, tags = [], issues } = row;
  const labels = [...Object.entries(captures), ...tags];
  const consumed = new Set<Field | undefined>();
  const lookUp = (name: string): string => {
    const label = labels.find(([key]) => key === name)?.[1];
    if (label !== undefined) return label;
    const field = fields.find(({ source }) => source === name);
    consumed.add(field);
    const text = asText(field?.value);
    if (text !== undefined) return text;
    throw new LatticeError('READING_SCHEMA', `The rule for ${rule.topic} needs a capture, field or tag "${name}".`);
  };
  const device = row.device ?? fillTemplate(rule.device, lookUp);
  // Captures and tags that do not name the device go into the field names, so that two series never merge.
  const isRelayed = (row.device !== undefined || consumed.size > 0) && namesRelay(rule, topic, device, row, fieldsOf);
  const unused = labels.filter(
    ([name]) =>
      !placeholdersOf(rule.device).includes(name) &&
      !(rule.codec && name === 'port') &&
      !(isRelayed && /^(?:level\d+|gateway)$/.test(name)),
  );
  const prefix =
    rule.metric === undefined ? unused.map(([, text]) => text).join('.') : fillTemplate(rule.metric, lookUp);
  spend((prefix.length + topic.length / 8) * fields.length, 'field names');
  const opened = isRelayed && !row.device ? withoutEnvelope(rule, fields, consumed, fieldsOf?.({ device })) : fields;
  for (const { source } of opened) names.add(source || 'value').add(prefixed(prefix, source));
  const stored = opened.flatMap((field) => (consumed.has(field) ? [] : transform(rule, prefix, field, issues)));
  // For a payload that is just `{value, unit}`, applies the unit if it is valid for the field's metric, as °F is for `temperature`. This
  // must follow `transform`, which assigns the field's name.
  const unit = readsLiterally(rule) ? undefined : asText(fields.find(({ source }) => source === 'unit')?.value);
  const bare = unit && stored.find(({ source, name = source }) => source === prefix && converterOf(name, unit));
  if (bare) bare.unit ??= unit;
  // Use the topic's wildcard levels to tell fields apart, except for line protocol (which names its own series), and except for
  // `+` levels if the rule sets `metric`.
  const hasLevels =
    !isRelayed && rule.format !== 'line-protocol' && (rule.metric === undefined ? /[+#]/ : /#/).test(rule.topic);
  const levels = hasLevels ? wildcardLevels(rule.topic, topic).filter((level) => level !== device) : undefined;
  const identified = stored.map((field) => identify(rule, field, levels?.join('.')));
  return reportOf({ device, time, isTimeRelative, isListed: row.isListed, issues }, identified);
}

/**
 * Whether the wildcard levels of a message that names its own device only say which gateway relayed it. Unless a codec named the device,
 * the last must look like a gateway, since `inlet` and `outlet` may be two sensors. They never do if they name a quantity, a channel or a
 * bare `value`, or if the device's fields or the rule's options already have them.
 */
function namesRelay(rule: InputRule, topic: string, device: string, row: Row, fieldsOf?: FieldsOf): boolean {
  const { fields } = row;
  const levels = wildcardLevels(rule.topic.replace(WILDCARD_CAPTURE, '+'), topic);
  const last = levels.findLast((level) => level !== device) ?? '';
  const isMarked = row.device !== undefined || /gateway/i.test(rule.topic);
  if (!isMarked && !GATEWAY.test(last)) return false;
  const keys = new Set(fields.map(({ source }) => source.split('.')[0] as string));
  if (levels.length === 0 || (rule.metric === undefined && fields.some(({ source }) => isValueKey(source))))
    return false;
  if (
    /^\d\d?$/.test(levels.at(-1) as string) ||
    levels.some((level) => metricOf(level.toLowerCase()) || CHANNEL.test(level))
  )
    return false;
  const hasLevels = (name: string): boolean =>
    !keys.has(name.split('.')[0] as string) && levels.every((level) => `.${name}.${device}.`.includes(`.${level}.`));
  return ![...optionNames(rule), ...(fieldsOf?.({ device }) ?? [])].some(hasLevels);
}

/** Takes a relayed message's readings out of its `payload`, unless the rule or the device's `stored` fields have them under that name. */
function withoutEnvelope(rule: InputRule, fields: Field[], kept: Set<unknown>, stored: string[] = []): Field[] {
  if (optionNames(rule).some((name) => /^payload\b/.test(name))) return fields;
  const taken = new Set(fields.map(({ source }) => source));
  return fields.map((field) => {
    const source = /^payload\.(\D.*)/.exec(field.source)?.[1];
    if (source === undefined || taken.has(source) || isHeaderKey(source) || kept.has(field)) return field;
    return stored.some((name) => name.endsWith(field.source)) ? field : { ...field, source };
  });
}

/** Gives an id to fields that would otherwise share a name: those from different topics, or renamed to the same name. */
function identify({ rename }: InputRule, field: Field, levels: string | undefined): Field {
  const { source, name = source } = field;
  if (name !== source && Object.values(rename).filter((each) => each === name).length > 1)
    return { ...field, id: levels ? `${levels}.${source}` : source };
  if (levels === undefined) return field;
  // Name a bare value after its topic levels. Only a series that is already stored as `value` keeps that name.
  if (levels === '' || name === 'value') return { ...field, name: levels || name, id: levels || name };
  return { ...field, source: `${levels}.${name}`, id: `${levels}.${name}` };
}

function prefixed(prefix: string, source: string): string {
  if (source === '' || source === 'value') return prefix || 'value';
  return prefix === '' ? source : `${prefix}.${source}`;
}

/** Applies a rule's options to one field. An option may name the field with its prefix, or without to match under every prefix. */
export function transform(
  rule: InputRule,
  prefix: string,
  { source: local, value, unit, isText, label, isSuperseded }: Field,
  issues: FieldIssue[],
): Field[] {
  const source = prefixed(prefix, local);
  const covers = (name: string): boolean =>
    [source, local].some((each) => `${each.normalize()}.`.startsWith(`${name.normalize()}.`));
  if (rule.pick?.some(covers) === false) return [];
  const option = <T>(table: Record<string, T>): T | undefined =>
    optionOf(table, source) ?? optionOf(table, local || 'value');
  const name = optionOf(rule.rename, source) ?? prefixed(prefix, option(rule.rename) ?? local);
  const field = { source, value, name, isText, label, isSuperseded, unit: option(rule.units) ?? unit };
  const [scale, offset] = [option(rule.scale), option(rule.offset)];
  if ((scale === undefined && offset === undefined) || parseValue(value) === null) return [field];
  // A rule that scales a current, a power or an energy has brought it to the metric's unit.
  if (isThousandfold(name)) field.unit ??= metricOf(name)?.symbol;
  // Leave a probe's error value, such as -127, unchanged: with an offset added, it would pass for a reading.
  if (isProbeMarker(name, parseValue(value), field.unit) && !rescalesMarker(scale)) return [field];
  const raw = Number(parseValue(value));
  const scaled = Number((raw * (scale ?? 1) + (offset ?? 0)).toPrecision(15));
  if (Number.isFinite(scaled)) {
    const limited = isHumidity(name) && (field.unit ?? '%').includes('%') ? limitHumidity(raw, scaled) : scaled;
    if (!Number.isNaN(limited)) return [{ ...field, value: limited }];
    issues.push({
      field: name,
      reason: "is unavailable: with the rule's scale and offset, it is far outside 0 to 100%",
    });
    return [{ ...field, value: null }];
  }
  issues.push({ field: source, reason: 'is not a number, so it cannot be scaled' });
  return [];
}

/** A field's entry in a rule's table, such as `units` or `scale`. Composed and decomposed Unicode spellings of the name both match. */
export function optionOf<T>(table: Record<string, T>, field: string): T | undefined {
  return own(table, storedName(field, table));
}

export function own<T>(table: Record<string, T>, key: string): T | undefined {
  return Object.hasOwn(table, key) ? table[key] : undefined;
}
