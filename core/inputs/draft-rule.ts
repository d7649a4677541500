import { z } from 'zod';
import { LatticeError, type Part, phrase } from '../base/errors/index.ts';
import { parsePairs } from '../protocol/index.ts';
import { filterOf, withRules } from './added-rules.ts';
import { completeBinaryRule, withSourceFormat } from './codec/draft.ts';
import { FORMATS_OF, type InputRule, type InputsConfig, ruleSchema } from './config.ts';
import { tryParse } from './decoder.ts';
import { compilePattern, patternFault, placeholdersOf } from './pattern.ts';
import { createInputRouter } from './router.ts';
import { isSenml } from './rule.ts';
import type { UnreadTopic } from './unread-topics.ts';

export type RuleRequest = z.input<typeof ruleSchema>;

export interface DraftContext {
  config: InputsConfig;
  /** The rules added at run time, in order of precedence. */
  added: readonly InputRule[];
  /** Recent topics without a decoder, the latest first. */
  seen: readonly UnreadTopic[];
  /** The fields that a device has from a decoder or from Lattice's own topics. */
  fieldsOf: (device: string) => string[];
}

const RULE_CHARS_MAX = 4_096;
/** A last topic level that says nothing about the quantity, and so makes a poor field name. */
const GENERIC_LEVEL = /^(?:state|status|value|data|json|telemetry|sensors?|readings?)$/i;
const LINE_PROTOCOL = /^[^\s,={["]+(?:,[^\s=]+=\S+)? [^\s=]+=\S/;

const usage = (message: string | Part[]): LatticeError => new LatticeError('USAGE', message);

/** Completes a request with defaults from the rule that it replaces, or else from recent messages. Throws USAGE. */
export function draftRule(given: RuleRequest, context: DraftContext, isExact = false): InputRule {
  const fault = patternFault(given.topic);
  if (fault !== undefined) throw usage(`The topic ${fault}.`);
  const former = context.added.find(({ topic }) => filterOf(topic) === filterOf(given.topic));
  const request = withSourceFormat(given, context);
  const isDecoding = (format = former?.format): boolean => format !== 'ignore' && format !== 'refine';
  const isKept = former && former.format !== 'ignore' && isDecoding(request.format) === isDecoding();
  const drafted = isKept ? merged(former, request) : guessed(request, context);
  const parsed = ruleSchema.safeParse(isExact ? given : drafted);
  if (!parsed.success) throw usage(`The rule is invalid: ${z.prettifyError(parsed.error).replace(/^✖ /, '')}`);
  const rule = parsed.data;
  if (JSON.stringify({ ...rule, codec: '', proto: '' }).length > RULE_CHARS_MAX)
    throw usage(`A rule may have ${RULE_CHARS_MAX} characters.`);
  return completeBinaryRule(
    rule,
    context.seen.filter(({ topic }) => matches(rule, topic)),
  );
}

function merged(former: InputRule, request: RuleRequest): RuleRequest {
  const keys = ['rename', 'scale', 'offset', 'units'] as const;
  const tables = Object.fromEntries(keys.map((key) => [key, { ...former[key], ...request[key] }]));
  const topic = placeholdersOf(request.topic).length > 0 ? request.topic : former.topic;
  const { format = former.format } = request;
  const isObsolete = (key: string): boolean =>
    key === 'file'
      ? format !== former.format || (request.codec ?? request.proto) !== undefined
      : FORMATS_OF[key as 'time']?.includes(format) === false;
  const kept = Object.fromEntries(Object.entries(former).filter(([key]) => !isObsolete(key)));
  return { ...kept, ...request, ...tables, topic };
}

function guessed(request: RuleRequest, { config, added, seen, fieldsOf }: DraftContext): RuleRequest {
  const { topic, format, pick, rename, scale, offset, units } = request;
  if (format === 'refine') return request;
  // Build example topics that match the filter, because a decoder's regular expressions cannot be compared with a filter.
  const probes = ['x', 'SENSOR', 'x/SENSOR'].map((tail) => filterOf(topic).replaceAll('+', 'x').replace('#', tail));
  const configured = config.rules.find((rule) => rule.format !== 'refine' && matches(rule, probes[0] as string));
  if (configured) throw usage(`The rule for ${configured.topic} in the settings comes first; change it there.`);
  if (format === 'ignore') return request;
  const routeOf = createInputRouter(withRules(config, added));
  const route = probes.map(routeOf).find((each) => each !== undefined);
  const samples = seen.filter((each) => matches(request, each.topic));
  const [latest] = samples;
  const isFilter = /[+#{]/.test(topic);
  if (format === undefined && route?.input === 'rule')
    throw usage(
      phrase`The rule for ${route.rule.topic} reads this topic. Change that rule${{ advice: ', or add --format to override it' }}.`,
    );
  if (format === undefined && route !== undefined) {
    const hasOptions = [pick, rename, scale, offset, units].some((each) => each !== undefined);
    if (hasOptions && !request.device && !request.metric) return { ...request, format: 'refine' };
    throw usage(
      phrase`The decoder ${route.input} reads ${topic}.${{ advice: ' Refine its fields with --rename, --unit, --scale, --offset or --pick, or replace it with --format.' }}`,
    );
  }
  // Prefer a text sample when guessing the format, because the format `value` also reads objects, while `json` rejects text.
  const text = samples.find(({ sample = '{' }) => !hasFields(sample) && Number.isNaN(Number(sample)));
  const rule = { ...request, format: format ?? formatOf((text ?? latest)?.sample), topic: withCaptures(request) };
  // A rule with wildcards replaces decoders only on request: with a format, and a topic that names their topics or starts with a name.
  const isReplacing =
    format !== undefined && (!/^[^/]*[+#{]/.test(topic) || (route !== undefined && route.input !== 'rule'));
  if (isFilter && !isReplacing) rule.yields ??= true;
  if (rule.device === undefined && !placeholdersOf(rule.topic).includes('device')) {
    const accounts = [...new Set(samples.flatMap(({ account }) => account.replace(/^\$\w+\//, '') || []))];
    if (accounts.length !== 1) {
      const seenBy = accounts.length === 0 ? 'No unread message was seen on' : `${accounts.join(', ')} publish on`;
      throw usage(
        phrase`${seenBy} ${topic}. Name the device with --device, or with {device} for a level of the topic.`,
      );
    }
    rule.device = accounts[0];
  }
  const taken = fieldsOf(rule.device ?? '');
  if (isFilter && format === undefined && topic.endsWith('#') && taken.length > 0)
    throw usage(
      phrase`${topic} may include topics that a decoder reads. Name one topic${{ advice: ', or add --format to replace it' }}.`,
    );
  if (isFilter || request.metric !== undefined || (rule.format !== 'json' && rule.format !== 'value')) return rule;
  const siblings = seen.filter((each) => each.account === latest?.account && each.topic !== topic);
  const metrics = added.filter(({ device }) => device === rule.device).map(({ metric = '' }) => metric);
  const metric = metricFor(rule, siblings, [...metrics, ...taken, ...(taken.length > 0 ? [''] : [])]);
  return metric === '' ? rule : { ...rule, metric };
}

function matches({ topic: pattern }: Pick<RuleRequest, 'topic'>, topic: string): boolean {
  return compilePattern(pattern).test(topic);
}

/** Turns each `+` into a named capture, so that the matching topics stay apart. The first names the device, unless one is given. */
function withCaptures({ topic, device }: RuleRequest): string {
  const levels = topic.split('/');
  const deviceAt = device === undefined && !topic.includes('{device}') ? levels.indexOf('+') : -1;
  return levels
    .map((level, at) => (at === deviceAt ? '{device}' : level === '+' ? `{level${at + 1}}` : level))
    .join('/');
}

function formatOf(sample = '{'): InputRule['format'] {
  if (sample.includes('\ufffd'))
    throw usage(
      phrase`The payload is binary.${{ advice: ' Read it with --codec, --format cbor or --format protobuf.' }}`,
    );
  if (LINE_PROTOCOL.test(sample)) return 'line-protocol';
  if (isSenml(tryParse(Buffer.from(sample)))) return 'senml';
  return hasFields(sample) ? 'json' : 'value';
}

/** Whether a payload sample is JSON or key-value pairs. JSON is not parsed, because the sample may be truncated. */
function hasFields(sample: string): boolean {
  return /^\s*[{[]/.test(sample) || parsePairs(sample.trim()) !== undefined;
}

/** Builds a metric name from the fewest trailing topic levels that make it unique for the device. A JSON object may need none. */
function metricFor(rule: RuleRequest, siblings: readonly UnreadTopic[], taken: readonly string[]): string {
  const nameOf = (topic: string, count: number): string => {
    const levels = topic.split('/').filter((level) => level !== '');
    if (count < levels.length && GENERIC_LEVEL.test(levels.at(-1) as string)) levels.pop();
    return levels.slice(levels.length - count).join('.');
  };
  const rivals = siblings.filter(({ sample = '' }) => hasFields(sample) === (rule.format === 'json'));
  const { length } = rule.topic.split('/').filter((level) => level !== '');
  for (let count = rule.format === 'json' ? 0 : 1; count < length; count++) {
    const name = nameOf(rule.topic, count);
    if (!taken.includes(name) && !rivals.some(({ topic }) => nameOf(topic, count) === name)) return name;
  }
  return nameOf(rule.topic, length);
}
